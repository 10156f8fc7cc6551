//! The `gslbctl status` command.
//!
//! ```text
//! summary        who is affected, and why
//! next step      of the worst incident, or else of the worst finding
//! problems       one block for each incident, and for each subject of the other findings
//! tables         the regions, the splits, and the nodes that need attention
//! ```
//!
//! `--wide` takes the same path, without grouping and without limits.

mod blocks;
mod problems;
#[cfg(test)]
mod tests;

use super::region_loss;
use super::status_check::CheckResult;
use super::status_tables::{balancers, down, nodes, regions};
use super::watch::Watch;
use crate::config::rollback::{print_blocked, print_pending};
use crate::latency::status as latency;
use crate::node::xdp;
use crate::print::{Output, Tone};
use crate::read::{Read, print_staleness};
use crate::traffic::weights::splits;
use crate::{Result, Session};
use clap::Args;
use gslb_api::{
    ClientsState, FindingSeverity, LossVerdict, MemberKind, NodeStatus, StatusParams, StatusReply,
    WarningCode,
};
use gslb_model::AppId;

/// The height of the terminal for which [`render_status`] formats.
const RENDERED_LINES: usize = 50;
/// Maximum number of splits in the table on a terminal.
const SPLIT_ROWS_MAX: usize = 5;

/// Show who is affected, why, and what to do next.
#[derive(Debug, Args)]
#[command(after_help = "\
The output is short, also in a pipe: it groups similar findings, and omits healthy nodes and empty columns. --wide \
shows everything. The SHARE and ANSWERS/S columns count the recent answers for steered names. They do not count \
clients, because resolvers cache each answer for its TTL.

Examples:
  gslbctl status
  gslbctl status --watch                     # refresh every 2 s
  gslbctl status --app shop --check          # judge only one app
  gslbctl status --wide                      # show every fact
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
            let reply = async { session.client()?.status_with(&params).await }.await;
            let verdict = reply.map_or_else(
                |error| CheckResult::unknown(&error),
                |status| CheckResult::from_status(&status),
            );
            return verdict.print(session.output);
        }
        let client = session.client()?;
        let show_once = async |o: Output| {
            let reply = client.status_with(&params).await?;
            o.show(&reply, |o| print_status(&reply, o))
        };
        self.watch.run(session.output, show_once).await
    }
}

/// Returns the text of `gslbctl status` on a terminal that is `columns` wide, without colours.
#[doc(hidden)]
pub fn render_status(reply: &StatusReply, columns: usize) -> String {
    let (o, page) = Output::on_page(Some((columns, RENDERED_LINES)));
    print_status(reply, o);
    page.take()
}

fn print_status(reply: &StatusReply, o: Output) {
    o.paragraph(summary_tone(reply), &reply.summary);
    problems::print(reply, o);
    print_outlook(reply, o);

    for rollback in reply.rollback.iter().chain(&reply.app_rollbacks) {
        o.line("");
        if reply.has_quorum() {
            print_pending(rollback, reply.now_ms, o);
        } else {
            print_blocked(rollback, o);
        }
    }

    print_regions(reply, o);
    if !reply.splits.is_empty() {
        let table = splits(&reply.splits, reply.now_ms).wide(&["SET AT", "SINCE"]);
        o.table_below(&table.at_most(SPLIT_ROWS_MAX));
    }
    if reply.app.is_none() {
        print_nodes(reply, o);
    }
    print_staleness(o, reply.revision, &reply.read);
}

fn summary_tone(reply: &StatusReply) -> Tone {
    if reply.has_failing_clients() || reply.codes.contains(&WarningCode::TransferHeld) {
        Tone::Bad
    } else if reply.warnings.is_empty() {
        Tone::Good
    } else {
        Tone::Strong
    }
}

/// Prints the shares of the clients and the forecasts. The short form has the shares only if clients have a problem.
fn print_outlook(reply: &StatusReply, o: Output) {
    if let Some(clients) = &reply.clients {
        let has_problem = clients.state == ClientsState::Failing
            || clients.has_troubled_names()
            || reply.has_failing_requests();
        if clients.state != ClientsState::Unknown && (o.wide() || has_problem) {
            let shares = clients.describe(reply.has_partial_failures());
            o.paragraph(Tone::Plain, &format!("{shares}."));
        }
    }

    if let Some(forecast) = &reply.region_loss {
        let is_useful = forecast.verdict != LossVerdict::Unknown && reply.incidents.is_empty();
        if o.wide() || is_useful {
            region_loss::print_summary(forecast, o);
        }
    }

    if o.wide() {
        if let Some(gain) = reply.latency.as_ref().and_then(latency::gain) {
            o.paragraph(Tone::Faint, &format!("Latency: {gain} (gslbctl latency status)."));
        }
        o.paragraph(Tone::Faint, &describe_cluster(reply));
    }
}

fn print_regions(reply: &StatusReply, o: Output) {
    if o.wide() && !reply.down.is_empty() {
        o.table_below(&down(&reply.down, reply.now_ms));
    }
    if !reply.regions.is_empty() {
        o.table_below(&regions(&reply.regions, reply.now_ms, o.wide()));
    }
    if o.wide()
        && let Some(table) = balancers(&reply.regions)
    {
        o.table_below(&table);
    }
}

fn print_nodes(reply: &StatusReply, o: Output) {
    let is_listed = |status: &NodeStatus| o.wide() || has_unreported_problem(reply, status);
    if let Some(table) = nodes(&reply.nodes, is_listed) {
        o.table_below(&table);
    }
    if !o.wide() {
        return;
    }

    let reports = reply.nodes.iter().filter(|node| node.heard).flat_map(|node| &node.report);
    let interfaces =
        reports.flat_map(|report| report.xdp.iter().map(|line| (report.name.as_str(), line)));
    if let Some(table) = xdp::table(interfaces) {
        o.table_below(&table);
    }
}

/// Returns whether a node is unhealthy, and no warning is about that node.
fn has_unreported_problem(reply: &StatusReply, status: &NodeStatus) -> bool {
    let node = &status.node;
    if status.heard && !node.too_old && node.member != MemberKind::Lost {
        return false;
    }
    !reply.findings.iter().any(|finding| {
        finding.severity != FindingSeverity::Note && finding.nodes.contains(&node.name)
    })
}

fn describe_cluster(reply: &StatusReply) -> String {
    let name = |id: u64| {
        let status = reply.nodes.iter().find(|status| status.node.id == id);
        status.map_or_else(|| format!("node {id}"), |status| status.node.name.clone())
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
