//! The `gslbctl names` and `gslbctl pools` commands.

use super::watch::Watch;
use crate::print::{Cell, Output, Table, Tone, count};
use crate::read::{Read, print_staleness};
use crate::{Result, Session};
use clap::Args;
use gslb_api::operations::{ListNames, ListPools};
use gslb_api::{AnswerStatus, ClientOutcome, NamesParams, OutcomeState, PoolsReply, percent};
use gslb_model::AppId;
use std::collections::BTreeMap;

/// Number of answers that a table cell shows on a terminal.
const SHORT_ANSWERS_MAX: usize = 2;
const FILTERS: &str = "TEXT, --pool or --problems";

/// List the steered names with their answers, query rates and response codes.
#[derive(Debug, Args)]
#[command(after_help = "\
Names with problems come first. The ANSWERS column lists every address that some client currently gets; `gslbctl \
explain` shows the answer for one client. QUERIES/S and RESPONSES are sampled on all nodes and averaged over about a \
minute.

Examples:
  gslbctl names
  gslbctl names shop.example --watch
  gslbctl names --pool web --problems
  gslbctl names --json | jq '.names[] | select(.queries == 0) | .name'")]
pub struct Names {
    /// Show only the names that contain this text.
    #[arg(value_name = "TEXT")]
    contains: Option<String>,
    #[command(flatten)]
    options: ListOptions,
}

/// List the pools with their answers, query rates and response codes.
#[derive(Debug, Args)]
#[command(after_help = "\
Pools with problems come first. A pool shows the worst state of its names and the sum of their queries. The UP \
column counts the endpoints that are in service and are not failing their health checks; `gslbctl health` lists the \
endpoints.

Examples:
  gslbctl pools
  gslbctl pools --problems --watch")]
pub struct Pools {
    /// Show only the pools whose ID contains this text.
    #[arg(value_name = "TEXT")]
    contains: Option<String>,
    #[command(flatten)]
    options: ListOptions,
}

#[derive(Debug, Args)]
struct ListOptions {
    /// Show only this pool; repeatable, or as `web,api`.
    #[arg(long, value_name = "POOL", value_delimiter = ',')]
    pool: Vec<String>,
    /// Show only the rows of this app.
    #[arg(long)]
    app: Option<AppId>,
    /// Omit the rows whose state is ok.
    #[arg(long)]
    problems: bool,
    #[command(flatten)]
    read: Read,
    #[command(flatten)]
    watch: Watch,
}

impl ListOptions {
    fn params(&self, contains: Option<String>) -> NamesParams {
        NamesParams {
            consistency: self.read.params().consistency,
            contains: contains.unwrap_or_default(),
            pool: self.pool.join(","),
            problems: self.problems,
            app: self.app.clone(),
        }
    }
}

impl Names {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (client, params) = (session.client()?, self.options.params(self.contains));
        let once = async |output: Output| {
            let reply = client.get_with(ListNames, &params).await?;
            output.show(&reply, |o| {
                let has_active = reply.names.iter().any(|line| line.active.is_some());
                let mut table =
                    table(if has_active { &["NAME", "POOL", "ACTIVE"] } else { &["NAME", "POOL"] })
                        .if_empty("no matching steered names");
                for line in &reply.names {
                    let first = [Cell::from(&line.name), Cell::from(format_pools(line))];
                    let active = has_active.then(|| {
                        Cell::from(
                            line.active.as_ref().map_or("-".to_owned(), |it| it.regions.join(" ")),
                        )
                    });
                    table.cells(first.into_iter().chain(active).chain(status_cells(&line.status)));
                }
                print_table(o, &table, reply.complete);
                print_staleness(o, reply.revision, &reply.read);
            })
        };
        self.options.watch.run(session.output, once).await
    }
}

impl Pools {
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (client, params) = (session.client()?, self.options.params(self.contains));
        let once = async |output: Output| {
            let reply: PoolsReply = client.get_with(ListPools, &params).await?;
            output.show(&reply, |o| {
                let mut table = table(&["POOL", "NAMES", "UP"]).if_empty("no matching pools");
                for line in &reply.pools {
                    let up = format!("{}/{}", line.up, line.endpoints);
                    let first = [line.pool.clone(), count(line.names), up].map(Cell::from);
                    table.cells(first.into_iter().chain(status_cells(&line.status)));
                }
                print_table(o, &table, reply.complete);
                print_staleness(o, reply.revision, &reply.read);
            })
        };
        self.options.watch.run(session.output, once).await
    }
}

/// Creates a table with the columns in `first`, followed by the columns of [`status_cells`].
fn table(first: &[&str]) -> Table {
    let status = ["STATE", "CLIENTS", "QUERIES/S", "RESPONSES", "REGIONS", "ANSWERS", "PROBLEM"];
    let optional = ["REGIONS", "PROBLEM", "CLIENTS"];
    Table::new(&[first, &status[..]].concat()).optional(&optional).filters(FILTERS)
}

fn print_table(o: Output, table: &Table, is_complete: bool) {
    o.table(table);
    if !is_complete {
        o.paragraph(Tone::Warn, "! some nodes did not report their queries: the rates are too low");
    }
}

fn status_cells(status: &AnswerStatus) -> [Cell; 7] {
    [
        Cell::new(state_tone(status), state_word(status)),
        Cell::from(format_clients(status)),
        Cell::from(format_rate(status.queries)),
        Cell::from(or_dash(format_rcodes(&status.rcodes))),
        Cell::from(or_dash(status.regions.join(" "))),
        Cell::from(format_answers(status, usize::MAX)).or_short(short_answers(status)),
        Cell::from(status.problem.as_deref().unwrap_or_default()),
    ]
}

/// Returns the state of the answers, unless those work and the clients have a problem all the same.
pub(crate) fn state_word(status: &AnswerStatus) -> String {
    if status.state.is_healthy()
        && let Some(clients) = &status.clients
    {
        if clients.is_harmed() {
            return clients.state.to_string();
        }
        if clients.requests_fail {
            return "errors".to_owned();
        }
        if let Some(family) = &clients.lost_family {
            return format!("no-{family}");
        }
    }
    status.state.to_string()
}

pub(crate) fn state_tone(status: &AnswerStatus) -> Tone {
    if status.is_harmed() {
        Tone::Bad
    } else if status.has_problem() {
        Tone::Warn
    } else {
        Tone::Good
    }
}

/// Formats the outcome of the clients, as in `moved 40 % (override, planned)`.
pub(crate) fn format_clients(status: &AnswerStatus) -> String {
    let Some(clients) = &status.clients else { return "-".to_owned() };
    let ClientOutcome { state, cause, planned, .. } = clients;
    let mut parts = Vec::new();
    if *state != OutcomeState::Well {
        let cause = cause.as_ref().map_or("unknown", |cause| cause.as_str()).replace('_', " ");
        let planned = if *planned { ", planned" } else { "" };
        parts.push(format!("{state} {} ({cause}{planned})", percent(clients.percent)));
    }
    parts.extend(clients.warnings());
    if parts.is_empty() { state.to_string() } else { parts.join("; ") }
}

/// Formats the first answers and the number of other answers, for a narrow table cell.
pub(crate) fn short_answers(status: &AnswerStatus) -> String {
    format_answers(status, SHORT_ANSWERS_MAX)
}

fn format_answers(status: &AnswerStatus, listed_max: usize) -> String {
    let listed = status.answers.get(..listed_max).unwrap_or(&status.answers);
    match status.answers.len() - listed.len() + status.more_answers {
        0 => or_dash(listed.join(" ")),
        more => format!("{} +{}", listed.join(" "), count(more)),
    }
}

fn or_dash(text: String) -> String {
    if text.is_empty() { "-".to_owned() } else { text }
}

/// Formats queries per second. Only a rate of zero is shown as `0`.
pub(crate) fn format_rate(rate: f64) -> String {
    match rate {
        ..=0.0 => "0".to_owned(),
        ..0.1 => "<0.1".to_owned(),
        ..10.0 => format!("{rate:.1}"),
        _ => format!("{rate:.0}"),
    }
}

/// Formats the response codes, the most frequent first. Adds their shares if there are several.
pub(crate) fn format_rcodes(rcodes: &BTreeMap<String, f64>) -> String {
    let total: f64 = rcodes.values().sum();
    let mut codes: Vec<(&String, &f64)> = rcodes.iter().collect();
    codes.sort_by(|a, b| b.1.total_cmp(a.1));
    let describe = |(code, rate): (&String, &f64)| match rcodes.len() {
        1 => code.clone(),
        _ => {
            format!("{code} {}", percent((rate / total * 1_000.0).round().clamp(1.0, 999.0) / 10.0))
        }
    };
    codes.into_iter().map(describe).collect::<Vec<_>>().join(", ")
}

/// Formats the pools of a name with their shares, as in `blue 95 %, green 5 %, office (by source)`.
pub(crate) fn format_pools(line: &gslb_api::NameLine) -> String {
    let describe = |entry: &gslb_api::NamePool| match entry.sources.is_empty() {
        true => format!("{} {}", entry.pool, gslb_api::percent(entry.share * 100.0)),
        false => format!("{} (by source)", entry.pool),
    };
    match line.pools.is_empty() {
        true => line.pool.clone(),
        false => Vec::from_iter(line.pools.iter().map(describe)).join(", "),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn state_and_clients_follow_the_outcome() {
        let harmed = json!({ "state": "harmed", "percent": 30, "cause": "failing_requests",
            "planned": false, "failed_requests": 30, "requests_fail": true });
        let starting = json!({ "state": "well", "percent": 0, "planned": false,
            "failed_requests": 30, "requests_fail": true });
        let no_ipv6 =
            json!({ "state": "well", "percent": 0, "planned": false, "lost_family": "ipv6" });
        let moved = json!({ "state": "moved", "percent": 40, "cause": "weight", "planned": true });
        for (state, clients, tone, expected) in [
            ("ok", harmed, Tone::Bad, "harmed: harmed 30 % (failing requests)"),
            ("ok", starting, Tone::Warn, "errors: 30 % of the requests fail"),
            ("degraded", no_ipv6, Tone::Warn, "no-ipv6: no working IPv6 address"),
            ("ok", moved, Tone::Good, "ok: moved 40 % (weight, planned)"),
            ("ok", json!(null), Tone::Good, "ok: -"),
            ("failing", json!(null), Tone::Bad, "failing: -"),
        ] {
            let clients = serde_json::from_value(clients).unwrap();
            let status = AnswerStatus { state: state.into(), clients, ..AnswerStatus::default() };
            assert_eq!(format!("{}: {}", state_word(&status), format_clients(&status)), expected);
            assert_eq!(state_tone(&status), tone, "{expected}");
        }
    }

    #[test]
    fn rare_queries_and_rare_codes_are_not_rounded_to_zero() {
        assert_eq!([0.0, 0.002, 2.54, 120.4].map(format_rate), ["0", "<0.1", "2.5", "120"]);
        let mut rcodes = BTreeMap::from([("SERVFAIL".to_owned(), 0.001)]);
        assert_eq!(format_rcodes(&rcodes), "SERVFAIL");
        rcodes.insert("NOERROR".to_owned(), 500.0);
        assert_eq!(format_rcodes(&rcodes), "NOERROR 99.9 %, SERVFAIL 0.1 %");
    }
}
