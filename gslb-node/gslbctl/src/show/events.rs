//! The `gslbctl events` command, which lists health transitions, new leaders, changes and warnings in order of time.

use super::period::Period;
use crate::client::{Client, REQUEST_TIMEOUT};
use crate::print::{Output, Tone, format_timestamps, plural, utc};
use crate::read::Read;
use crate::{CtlError, Result, Session};
use clap::Args;
use gslb_api::StatusParams;
use gslb_api::operations::{ListAudit, ListEvents, ListTransitions};
use gslb_api::{
    AuditLine, AuditParams, EventsReply, FindingSeverity, HealthState, PastEventKind, PeriodParams,
    ReadParams, StatusFinding, StatusReply, TurnLine,
};
use gslb_model::AppId;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;
use tokio::time::{MissedTickBehavior, interval};

/// The interval at which the cluster is polled with `--follow`.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Number of past changes that each poll fetches.
const CHANGES_MAX: usize = 1_000;

/// The period in which each poll of `--follow` looks for new leaders. It bridges the polls that fail.
const FOLLOWED_PERIOD: &str = "10m";

/// How long the other events wait for the list of new leaders, which a node reads from its disk.
const LEADERS_TIMEOUT: Duration = Duration::from_secs(2);

/// Number of past events that are shown without `--limit`.
const DEFAULT_LIMIT: usize = 20;

/// Show health transitions, new leaders, changes and warnings in chronological order.
#[derive(Debug, Args)]
#[command(after_help = "\
With --json, each event is printed on one line. With --since, --until, --name or --app, the events come from the stored \
history of up to 400 days, which also has incidents and the answers of each name.

Examples:
  gslbctl events --name www.shop.example --since 2026-12-30T02:00 --until 1h
  gslbctl events --follow
  gslbctl events --follow --json | jq 'select(.kind == \"down\")'")]
pub struct Events {
    /// Keep printing new events until you press Ctrl-C.
    #[arg(long, short, conflicts_with = "period")]
    follow: bool,
    /// The maximum number of past events, 0 to 10000 [default: 20, or 10000 from the stored history].
    #[arg(long, value_parser = clap::value_parser!(u16).range(0..=10_000))]
    limit: Option<u16>,
    #[command(flatten)]
    period: Period,
    #[command(flatten)]
    read: Read,
}

/// The kind of an event. The variant names are part of the JSON output.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Kind {
    Up,
    /// The endpoint fails its health checks, but the mass-failure brake keeps it in the answers.
    Failing,
    Down,
    Change,
    Warning,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub(crate) struct Event {
    pub(crate) at_ms: u64,
    pub(crate) kind: Kind,
    pub(crate) what: String,
    detail: String,
}

/// Describes how many nodes voted for a health transition, and their reason.
pub(crate) fn votes(transition: &TurnLine) -> String {
    if transition.degraded.is_some() {
        return transition.reason.clone();
    }
    let agree =
        if transition.state() == HealthState::Up { transition.ups } else { transition.downs };
    format!("{agree} of {} nodes: {}", transition.ups + transition.downs, transition.reason)
}

/// Describes a change. The actor is omitted for changes that the nodes made automatically.
pub(crate) fn change(record: &AuditLine) -> String {
    let change = format_timestamps(&record.change);
    if record.role.is_empty() { change } else { format!("{}: {change}", record.actor) }
}

/// The result of polling the cluster once.
pub(crate) struct Observation {
    /// The recent health transitions and changes.
    pub(crate) events: BTreeSet<Event>,
    /// The active warnings, by the keys of [`finding_keys`].
    warnings: BTreeMap<String, Event>,
    pub(crate) status: StatusReply,
}

impl Events {
    /// Prints past events, and with `--follow` also new events as they occur.
    pub(crate) async fn run(self, session: &Session) -> Result<()> {
        let (client, output) = (session.client()?, session.output);
        if self.period.is_set() {
            let reply = self.period.fetch(&client, ListEvents, self.limit.map(usize::from)).await?;
            return print_stored(&reply, output);
        }
        let (read, limit) = (self.read.params(), self.limit.map_or(DEFAULT_LIMIT, usize::from));
        let mut last = observe(&client, &read, None, CHANGES_MAX, REQUEST_TIMEOUT).await?;
        let mut leaders = new_leaders(&client, None).await.unwrap_or_else(|error| {
            output.cut_note(&omitted_leaders(&error));
            BTreeSet::new()
        });
        last.events.extend(leaders.iter().cloned());
        let past = last.events.iter().rev().take(limit).collect::<Vec<_>>();
        if limit > 0 && last.events.len() > limit {
            output.cut_note("older events are omitted: raise --limit, or use --since");
        }
        past.into_iter()
            .rev()
            .try_for_each(|event| print_event(event, &utc(event.at_ms), output))?;
        // Warnings have no start time, so print "now" instead.
        last.warnings
            .values()
            .try_for_each(|event| print_event(event, &format!("{:<20}", "now"), output))?;
        if !self.follow {
            return Ok(());
        }
        let mut ticks = interval(POLL_INTERVAL);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            ticks.tick().await;
            let mut now = match observe(&client, &read, None, CHANGES_MAX, REQUEST_TIMEOUT).await {
                Ok(now) => now,
                // Keep polling until a node responds again.
                Err(error @ CtlError::Unreachable(_)) => {
                    output.progress(&error.to_string());
                    continue;
                }
                Err(error) => return Err(error),
            };
            let recent = new_leaders(&client, Some(FOLLOWED_PERIOD)).await.unwrap_or_default();
            now.events.extend(recent.difference(&leaders).cloned());
            leaders.extend(recent);
            let new = now.warnings.iter().filter(|(key, _)| !last.warnings.contains_key(*key));
            let mut new = now.events.difference(&last.events).chain(new.map(|(_, event)| event));
            new.try_for_each(|event| print_event(event, &utc(event.at_ms), output))?;
            last = now;
        }
    }
}

/// Fetches the new leaders of pools from the stored history. `since` is the start of the period, by default 30 days ago.
///
/// Observers refuse the request, but do have the other events.
async fn new_leaders(client: &Client, since: Option<&str>) -> Result<BTreeSet<Event>> {
    let params =
        PeriodParams { since: since.map(str::to_owned), leaders: true, ..PeriodParams::default() };
    let reply: EventsReply = client.call_within(ListEvents, &params, LEADERS_TIMEOUT).await?;
    let events = reply.events.into_iter().map(|event| Event {
        at_ms: event.at_ms,
        kind: Kind::Change,
        what: event.what,
        detail: event.detail,
    });
    Ok(events.collect())
}

/// Returns the note for a list without the new leaders, which would otherwise look as if no leader had changed.
fn omitted_leaders(error: &CtlError) -> String {
    let cause = match error {
        CtlError::Refused { status: 400, .. } => "observers do not list them".to_owned(),
        other => other.to_string(),
    };
    format!("new leaders of pools are omitted: {cause}")
}

/// Fetches the status, all stored health transitions and the latest `changes` audit records.
pub(crate) async fn observe(
    client: &Client,
    read: &ReadParams,
    app: Option<AppId>,
    changes: usize,
    timeout: Duration,
) -> Result<Observation> {
    let newest = AuditParams {
        limit: Some(changes),
        consistency: read.consistency,
        app: app.clone(),
        ..AuditParams::default()
    };
    let of_app = StatusParams { consistency: read.consistency, app };
    let (transitions, audit, status) = tokio::join!(
        client.call_within(ListTransitions, read, timeout),
        client.call_within(ListAudit, &newest, timeout),
        client.status_within(&of_app, timeout),
    );
    let transitions = transitions?.turns.into_iter().map(|transition| Event {
        at_ms: transition.at_ms,
        kind: match transition.state() {
            HealthState::Up => Kind::Up,
            HealthState::Failing | HealthState::Degraded => Kind::Failing,
            _ => Kind::Down,
        },
        what: format!("{} is {}", transition.endpoint, transition.state()),
        detail: votes(&transition),
    });
    let changes = audit?.entries.into_iter().map(|record| Event {
        at_ms: record.at_ms,
        kind: Kind::Change,
        what: change(&record),
        detail: format_timestamps(&record.reason),
    });
    let status = status?;
    let warnings = active_warnings(&status);
    Ok(Observation { events: transitions.chain(changes).collect(), warnings, status })
}

fn active_warnings(status: &StatusReply) -> BTreeMap<String, Event> {
    let mut warnings = BTreeMap::new();
    for (finding, key) in status.findings.iter().zip(finding_keys(&status.findings)) {
        if finding.severity == FindingSeverity::Note {
            continue;
        }
        let event = Event {
            at_ms: status.now_ms,
            kind: Kind::Warning,
            what: finding.text.clone(),
            detail: String::new(),
        };
        warnings.insert(key, event);
    }
    warnings
}

/// Returns a unique key for each finding, which stays the same while the finding's text changes.
pub(crate) fn finding_keys(findings: &[StatusFinding]) -> Vec<String> {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    let mut keys = Vec::new();
    for finding in findings {
        let count = counts.entry(&finding.id).or_default();
        *count += 1;
        keys.push(format!("{}/{count}", finding.id));
    }
    keys
}

fn print_stored(reply: &EventsReply, output: Output) -> Result<()> {
    if reply.omitted > 0 {
        let omitted = plural(reply.omitted, "older event");
        output.cut_note(&format!("{omitted} omitted: raise --limit, or use --until"));
    }
    if reply.events.is_empty() && reply.omitted == 0 && !output.json {
        output.line("no events in that period");
    }
    reply.events.iter().try_for_each(|event| {
        if output.json {
            return output.json_line(event);
        }
        print_line(stored_tone(&event.kind), &utc(event.at_ms), &event.what, &event.detail, output);
        Ok(())
    })
}

pub(crate) fn stored_tone(kind: &PastEventKind) -> Tone {
    match kind {
        PastEventKind::Up | PastEventKind::Resolved => Tone::Good,
        PastEventKind::Down | PastEventKind::Incident => Tone::Bad,
        PastEventKind::Unknown => Tone::Faint,
        _ => Tone::Plain,
    }
}

fn print_event(event: &Event, time: &str, output: Output) -> Result<()> {
    if output.json {
        return output.json_line(event);
    }
    let tone = match event.kind {
        Kind::Up => Tone::Good,
        Kind::Failing | Kind::Down => Tone::Bad,
        Kind::Warning => Tone::Warn,
        Kind::Change => Tone::Plain,
    };
    print_line(tone, time, &event.what, &event.detail, output);
    Ok(())
}

fn print_line(tone: Tone, time: &str, what: &str, detail: &str, output: Output) {
    let detail = if detail.is_empty() { String::new() } else { format!(" ({detail})") };
    output.paragraph(tone, &format!("{time}  {what}{detail}"));
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_replies;
    use serde_json::{Value, json};

    fn keys(findings: &[Value]) -> Vec<String> {
        let status = test_replies::status(&json!({ "findings": findings }));
        active_warnings(&status).into_keys().collect()
    }

    fn finding(id: &str, text: &str) -> Value {
        json!({ "id": id, "code": "node", "severity": "warning", "text": text, "nodes": [] })
    }

    #[test]
    fn warning_is_identified_by_its_id() {
        assert_eq!(keys(&[finding("n1", "for 59 s")]), keys(&[finding("n1", "for a minute")]));
        assert_ne!(keys(&[finding("n1", "n1 is slow")]), keys(&[finding("n2", "n2 is slow")]));
    }
}
