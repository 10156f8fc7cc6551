//! The `gslbctl status` command.

use super::region_loss;
use super::status_check::{CheckResult, has_quorum};
use super::status_tables::{LIST_ROWS_MAX, balancers, down, nodes, regions};
use super::watch::Watch;
use crate::client::judge_signatures;
use crate::config::rollback::{print_blocked, print_pending};
use crate::latency::status as latency;
use crate::node::xdp;
use crate::print::{Output, Tone, ago, count, plural};
use crate::read::{Read, print_staleness};
use crate::traffic::{describe_override, target};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::GetStatus;
use gslb_api::{
    ClientsState, CriticalSite, DownEndpoint, NextStep, OverrideScope, StatusParams, StatusReply,
    WarningCode,
};
use gslb_model::AppId;
use std::collections::BTreeMap;

/// Show the overall health, warnings, regions and nodes.
#[derive(Debug, Args)]
#[command(after_help = "\
The output covers all nodes, and marks a node that has not responded for 5 s. The ANSWERS and SHARE columns count \
the answers for steered names in the last minute. They do not count clients, because resolvers cache each answer for \
its TTL.

Examples:
  gslbctl status
  gslbctl status --watch                     # refresh every 2 s
  gslbctl status --app shop --check          # judge only one app
  gslbctl status --wide                      # add revisions and GeoIP databases
  gslbctl status --json | jq '.warnings'
  gslbctl status --consistency linearizable  # fails without a quorum
  gslbctl status --check                     # as a Nagios or Icinga plugin")]
pub struct Status {
    #[command(flatten)]
    read: Read,
    #[command(flatten)]
    watch: Watch,
    /// Print a one-line summary and the warnings. The exit code is 0 (ok), 1 (warning), 2 (critical) or 3 (unknown).
    #[arg(long, conflicts_with = "watch")]
    check: bool,
    /// Show only the names and pools of this app. --check then ignores other apps and the nodes.
    #[arg(long)]
    app: Option<AppId>,
}

impl Status {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let params = StatusParams { consistency: self.read.params().consistency, app: self.app };
        if self.check {
            let reply = async { session.client()?.get_with(GetStatus, &params).await }.await;
            let verdict = reply.map_or_else(
                |error| CheckResult::unknown(&error),
                |status| CheckResult::from_status(&judge_signatures(status)),
            );
            return verdict.print(session.output);
        }
        let client = session.client()?;
        let show_once = async |o: Output| {
            let reply = judge_signatures(client.get_with(GetStatus, &params).await?);
            o.show(&reply, |o| print_status(&reply, o))
        };
        self.watch.run(session.output, show_once).await
    }
}

fn print_status(reply: &StatusReply, o: Output) {
    let is_bad = reply.has_failing_clients() || reply.codes.contains(&WarningCode::TransferHeld);
    let tone = match reply.warnings.is_empty() {
        _ if is_bad => Tone::Bad,
        true => Tone::Good,
        false => Tone::Strong,
    };
    o.paragraph(tone, &reply.summary);
    let clients = reply.clients.as_ref().filter(|clients| clients.state != ClientsState::Unknown);
    if let Some(clients) = clients
        && (o.wide()
            || clients.state != ClientsState::Well
            || clients.has_troubled_names()
            || reply.has_failing_requests())
    {
        o.paragraph(Tone::Plain, &format!("{}.", clients.describe(reply.has_partial_failures())));
    }
    if let Some(summary) = &reply.region_loss {
        region_loss::print_summary(summary, o);
    }
    if o.wide() {
        o.paragraph(Tone::Faint, &headline(reply));
    }
    if let Some(gain) = reply.latency.as_ref().and_then(latency::gain) {
        o.paragraph(Tone::Faint, &format!("Latency: {gain} (gslbctl latency status)."));
    }
    for rollback in reply.rollback.iter().chain(&reply.app_rollbacks) {
        o.line("");
        match has_quorum(reply) {
            true => print_pending(rollback, reply.now_ms, o),
            false => print_blocked(rollback, o),
        }
    }
    print_incidents(reply, o);
    print_warnings(reply, o);
    print_notes(reply, o);
    if !reply.down.is_empty() {
        o.line("");
        if reply.down.len() > LIST_ROWS_MAX {
            o.paragraph(Tone::Bad, &down_by_region(&reply.down));
        }
        o.table(&down(&reply.down, reply.now_ms));
    }
    if !reply.regions.is_empty() {
        o.table_below(&regions(&reply.regions, reply.now_ms));
    }
    if let Some(table) = balancers(&reply.regions) {
        o.table_below(&table);
    }
    if reply.app.is_some() {
        return print_staleness(o, reply.revision, &reply.read);
    }
    o.table_below(&nodes(&reply.nodes));
    if let Some(note) = CriticalSite::note(&reply.critical_sites) {
        o.paragraph(Tone::Plain, &format!("Note: {note}"));
    }
    let reports = reply.nodes.iter().filter(|node| node.heard).flat_map(|node| &node.report);
    let interfaces =
        reports.flat_map(|report| report.xdp.iter().map(|line| (report.name.as_str(), line)));
    if let Some(table) = xdp::table(interfaces) {
        o.table_below(&table);
    }
    print_staleness(o, reply.revision, &reply.read);
}

fn print_incidents(reply: &StatusReply, o: Output) {
    let listed_max = if o.screen().is_some() { LIST_ROWS_MAX } else { usize::MAX };
    if !reply.incidents.is_empty() {
        o.line("");
    }
    for incident in reply.incidents.iter().take(listed_max) {
        let tone = if incident.harms_clients() { Tone::Bad } else { Tone::Warn };
        let since = if incident.since_ms > 0 {
            format!(", {}", ago(incident.since_ms, reply.now_ms))
        } else {
            String::new()
        };
        o.paragraph(tone, &format!("Incident{since}: {}.", incident.text));
        let consequences = reply.warnings_under(Some(&incident.id));
        for warning in consequences.iter().take(listed_max) {
            o.paragraph(Tone::Warn, &format!("  ! {}", warning.text));
        }
        print_omitted(consequences.len().saturating_sub(listed_max), "--wide shows all", o);
        if let Some(NextStep { advice, command, runbook }) = &incident.next_step {
            o.paragraph(
                Tone::Plain,
                &format!(
                    "  Next ({runbook}): {advice}{}",
                    if command.is_some() { ":" } else { "." }
                ),
            );
            command.iter().for_each(|command| o.line(&format!("    {command}")));
        }
    }
    print_omitted(reply.incidents.len().saturating_sub(listed_max), "--wide shows all", o);
}

fn print_notes(reply: &StatusReply, o: Output) {
    let listed_max = if o.screen().is_some() { LIST_ROWS_MAX } else { usize::MAX };
    let notes = reply.notes(listed_max);
    if !notes.is_empty() {
        o.line("");
    }
    notes
        .iter()
        .take(listed_max)
        .for_each(|note| o.paragraph(Tone::Plain, &format!("Note: {note}")));
    print_omitted(notes.len().saturating_sub(listed_max), "--wide shows all", o);
}

/// Prints the number of lines that a list omits, if any, and a hint on how to see them.
fn print_omitted(omitted: usize, hint: &str, o: Output) {
    if omitted > 0 {
        o.paragraph(Tone::Faint, &format!("... {} more: {hint}", count(omitted)));
    }
}

/// Prints the warnings that belong to no incident, and the overrides of pools and endpoints.
fn print_warnings(reply: &StatusReply, o: Output) {
    let warnings = reply.warnings_under(None);
    let narrower: Vec<_> =
        reply.overrides.iter().filter(|entry| entry.scope != OverrideScope::Region).collect();
    if !(warnings.is_empty() && narrower.is_empty()) {
        o.line("");
    }
    let shown_count = |all: usize| {
        if o.screen().is_some() && all > LIST_ROWS_MAX + 1 { LIST_ROWS_MAX } else { all }
    };
    for warning in warnings.iter().take(shown_count(warnings.len())) {
        o.paragraph(Tone::Warn, &format!("! {}", warning.text));
    }
    for entry in narrower.iter().take(shown_count(narrower.len())) {
        o.paragraph(
            Tone::Plain,
            &format!("{} {}", target(entry), describe_override(entry, reply.now_ms)),
        );
    }
    print_omitted(warnings.len() - shown_count(warnings.len()), "--wide shows all", o);
    print_omitted(narrower.len() - shown_count(narrower.len()), "gslbctl overrides", o);
}

fn headline(reply: &StatusReply) -> String {
    let name = |id: u64| {
        let node = reply.nodes.iter().find(|n| n.node.id == id);
        node.map_or_else(|| format!("node {id}"), |n| n.node.name.clone())
    };
    let leader = reply.leader.map_or_else(|| "none".to_owned(), name);
    format!(
        "cluster {}  generation {}  revision {}  configuration {}  leader {leader}  asked {}",
        reply.cluster,
        reply.generation,
        reply.revision,
        reply.config,
        name(reply.asked)
    )
}

/// Summarizes the number of down endpoints per region, highest count first.
fn down_by_region(down: &[DownEndpoint]) -> String {
    let mut regions: BTreeMap<&str, usize> = BTreeMap::new();
    down.iter().for_each(|endpoint| *regions.entry(&endpoint.region).or_default() += 1);
    let mut regions: Vec<(&str, usize)> = regions.into_iter().collect();
    regions.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let parts: Vec<String> = regions
        .iter()
        .take(LIST_ROWS_MAX)
        .map(|(region, number)| format!("{} in {region}", count(*number)))
        .collect();
    let more = regions.len().saturating_sub(LIST_ROWS_MAX);
    let more =
        if more > 0 { format!(", and in {}", plural(more, "other region")) } else { String::new() };
    format!("{} down: {}{more}", plural(down.len(), "endpoint"), parts.join(", "))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_replies;
    use gslb_api::HealthState;

    #[test]
    fn status_fits_terminal_with_many_problems() {
        let down = |n: usize| DownEndpoint {
            id: format!("web-fra-{n}"),
            pool: "web".into(),
            region: if n == 7 { "iad" } else { "fra" }.into(),
            target: "192.0.2.1".into(),
            state: HealthState::Down,
            since_ms: Some(n as u64),
            reason: "Connection refused".into(),
            recovering: false,
        };
        for count in [1, 100, 20_000] {
            let mut reply = test_replies::status(&serde_json::json!({ "now_ms": 600_000 }));
            reply.summary =
                "Clients of www.shop.example get iad instead of fra: fra is down.".into();
            reply.down = (0..count).map(down).collect();
            reply.warnings =
                (0..count).map(|n| format!("thing {n} needs a look, and here is how")).collect();
            let finding = |text| serde_json::json!({ "code": "probe", "severity": "warning", "text": text, "nodes": [] });
            reply.findings =
                serde_json::from_value(reply.warnings.iter().map(finding).collect()).unwrap();
            let printed = |screen| {
                let (o, page) = Output::on_page(screen);
                print_status(&reply, o);
                page.take()
            };
            for columns in [80, 120] {
                let text = printed(Some((columns, 40)));
                let widest = text.lines().map(|line| line.chars().count()).max().unwrap();
                assert!(widest <= columns && text.lines().count() < 40, "{text}");
                assert!(text.starts_with("Clients of www.shop.example get iad"), "{text}");
                let newest = format!("web-fra-{} ", count - 1);
                assert!(text.contains(&newest) && !text.contains("generation"), "{text}");
                let by_region = "20,000 endpoints down: 19,999 in fra, 1 in iad";
                assert_eq!(text.contains(by_region), count == 20_000, "{text}");
            }
            let whole = printed(None);
            assert!(
                whole.contains(&format!("thing {} needs", count - 1)),
                "nothing is cut in a pipe"
            );
            assert!(whole.lines().filter(|line| line.starts_with("web-fra-")).count() == count);
        }
    }
}
