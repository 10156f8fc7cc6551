//! The timeline of recent events, which merges operator changes and health transitions.

use super::confirmation::undoable;
use super::steps::Steps;
use crate::client::Client;
use crate::console::failure::Failure;
use crate::console::serve::Console;
use crate::console::widgets::mark::Mark;
use crate::print::{format_timestamps, plural};
use crate::show::events;
use gslb_api::operations::{ListAudit, ListEvents, ListHistory, ListTransitions};
use gslb_api::{
    AuditLine, AuditParams, EventsReply, NodeStatus, PastEvent, PastEventKind, PeriodParams,
    StatusReply, TurnLine,
};

/// The time window, in ms, within which health transitions are merged into one event. Transitions with different
/// states or reasons are never merged.
const MERGE_WINDOW_MS: u64 = 3_000;
/// Maximum number of endpoints that one event lists by name.
const NAMED_ENDPOINTS_MAX: usize = 3;

/// Maximum number of stored events on the page of a name or an app, in addition to the steps of ramps and load shedding.
const STORED_EVENTS_MAX: usize = 50;
/// Number of audit records that are fetched. One ramp can have dozens.
const RECORDS_MAX: usize = 200;

pub(in crate::console) struct EventLine {
    pub(in crate::console) at_ms: u64,
    pub(in crate::console) mark: Mark,
    pub(in crate::console) what: String,
    pub(in crate::console) detail: String,
    /// The revision to pass to undo. `None` if the event cannot be undone.
    pub(in crate::console) undo: Option<String>,
    /// The earlier steps of the same ramp or period of load shedding, newest first.
    pub(in crate::console) earlier: Vec<Self>,
}

impl EventLine {
    /// Iterates over this event and its earlier steps.
    pub(in crate::console) fn steps(&self) -> impl Iterator<Item = &Self> {
        std::iter::once(self).chain(&self.earlier)
    }

    /// Returns an element ID that stays the same while steps are added, so that an expanded entry stays expanded.
    pub(in crate::console) fn id(&self) -> Option<String> {
        let first = self.earlier.last()?;
        let words = first.what.replace(|c: char| !c.is_ascii_alphanumeric(), "");
        Some(format!("steps-{}-{words}", first.at_ms))
    }
}

/// Fetches the latest changes and health transitions, newest first.
pub(super) async fn latest(console: &Console) -> Result<Vec<EventLine>, Failure> {
    let newest = AuditParams { limit: Some(RECORDS_MAX), ..AuditParams::default() };
    let (lines, audit, history) = tokio::join!(
        console.client.get(ListTransitions),
        console.client.get_with(ListAudit, &newest),
        console.client.get(ListHistory),
    );
    let (lines, audit, history) = (lines?.turns, audit?.entries, history?);
    let undoable = undoable(&history);
    let may_change = console.may_change();
    let changes = audit
        .iter()
        .rev()
        .map(|record| change(record, may_change && undoable.contains(&record.revision)));
    let mut events: Vec<EventLine> = transitions(&lines).into_iter().chain(changes).collect();
    events.sort_by_key(|event| std::cmp::Reverse(event.at_ms));
    Ok(Steps::find(&audit).fold(events))
}

/// Returns when each node last started, was lost and returned. Only times after `first_ms` are included.
pub(super) fn node_events(status: &StatusReply, first_ms: u64) -> Vec<EventLine> {
    let queried = status.nodes.iter().find(|line| line.node.id == status.asked);
    let links = queried.and_then(|line| line.report.as_ref()).map(|report| &report.ways);

    let mut events = Vec::new();
    for NodeStatus { node, heard, heard_ms_ago, report } in &status.nodes {
        let mut add = |at_ms: u64, mark: Mark, what: &str| {
            events.push(EventLine {
                at_ms,
                mark,
                what: format!("node {} {what}", node.name),
                detail: String::new(),
                undo: None,
                earlier: Vec::new(),
            });
        };

        if let Some(silence) = links.and_then(|links| links.get(&node.id)?.last_silence) {
            add(silence.from_ms, Mark::Down, "became unreachable");
            add(silence.until_ms, Mark::Up, "became reachable again");
        }
        let Some(age_ms) = heard_ms_ago else { continue };
        let heard_ms = status.now_ms.saturating_sub(*age_ms);
        if !heard {
            add(heard_ms, Mark::Down, "became unreachable");
        } else if let Some(report) = report {
            add(heard_ms.saturating_sub(report.uptime_ms), Mark::Warn, "started");
        }
    }

    events.retain(|event| event.at_ms > first_ms);
    events
}

fn change(record: &AuditLine, can_undo: bool) -> EventLine {
    // A record of the cluster can share its revision with the change that caused it.
    let is_manual = !record.role.is_empty();
    let mark = if is_manual { Mark::Hand } else { Mark::Plain };
    EventLine {
        at_ms: record.at_ms,
        mark,
        what: events::change(record),
        detail: format_timestamps(&record.reason),
        undo: (can_undo && is_manual).then(|| record.revision.to_string()),
        earlier: Vec::new(),
    }
}

/// Converts health transitions to events, merging transitions that happened at about the same time.
pub(super) fn transitions(lines: &[TurnLine]) -> Vec<EventLine> {
    let is_together = |a: &TurnLine, b: &TurnLine| {
        a.state() == b.state()
            && a.reason == b.reason
            && a.at_ms.abs_diff(b.at_ms) < MERGE_WINDOW_MS
    };
    let event = |group: &[TurnLine]| {
        let first = group.first()?;
        let named: Vec<&str> =
            group.iter().take(NAMED_ENDPOINTS_MAX).map(|line| line.endpoint.as_str()).collect();
        let more = match group.len() - named.len() {
            0 => String::new(),
            more => format!(" and {more} more"),
        };
        let verb = if group.len() == 1 { "is" } else { "are" };
        let state = first.state();
        Some(EventLine {
            at_ms: first.at_ms,
            mark: Mark::of(state),
            what: format!("{}{more} {verb} {state}", named.join(", ")),
            detail: events::votes(first),
            undo: None,
            earlier: Vec::new(),
        })
    };
    lines.chunk_by(is_together).filter_map(event).collect()
}

/// The newest events of the last week, newest first.
pub(super) struct Timeline {
    pub(super) events: Vec<EventLine>,
    /// The number of older events in that week.
    pub(super) omitted: usize,
    pub(super) answers: Vec<gslb_api::PastAnswers>,
}

/// Merges the events of the names whose answers changed at the same time and for the same reason.
fn merge_names(events: &[PastEvent]) -> impl Iterator<Item = PastEvent> {
    let is_same_change = |one: &PastEvent, next: &PastEvent| {
        [&one.kind, &next.kind] == [&PastEventKind::Answers; 2]
            && (one.at_ms, &one.detail) == (next.at_ms, &next.detail)
    };
    events.chunk_by(is_same_change).filter_map(|group| {
        let (first, others) = group.split_first()?;
        let mut merged = first.clone();
        if !others.is_empty() {
            merged.what +=
                &format!(", and the answers of {} changed too", plural(others.len(), "more name"));
        }
        Some(merged)
    })
}

/// Makes the answers that a change has caused part of that change's entry.
fn merge_effects(events: impl Iterator<Item = PastEvent>) -> Vec<PastEvent> {
    let mut merged: Vec<PastEvent> = Vec::new();
    for event in events {
        let cause = merged.last_mut().filter(|last| {
            (&last.kind, &event.kind) == (&PastEventKind::Change, &PastEventKind::Answers)
                && last.at_ms == event.at_ms
                && event.detail.contains(&last.what)
        });
        match cause {
            Some(change) if change.detail.is_empty() => change.detail = event.what,
            Some(change) => change.detail += &format!("; {}", event.what),
            None => merged.push(event),
        }
    }
    merged
}

/// Fetches the stored history of the name or app in `subject`. Returns `None` if the node has none.
pub(super) async fn stored(client: &Client, subject: PeriodParams) -> Option<Timeline> {
    let newest = AuditParams { limit: Some(RECORDS_MAX), ..AuditParams::default() };
    // Without the audit trail, each step is an entry of its own.
    let audit = client.get_with(ListAudit, &newest).await;
    let audit = audit.map(|reply| reply.entries).unwrap_or_default();
    let steps = Steps::find(&audit);
    let limit = Some(STORED_EVENTS_MAX + steps.count());
    let params = PeriodParams { since: Some("7d".to_owned()), limit, ..subject };
    let EventsReply { events, omitted, answers } =
        client.get_with(ListEvents, &params).await.ok()?;
    let line = |PastEvent { at_ms, kind, what, detail }| {
        let is_manual = [PastEventKind::Change, PastEventKind::Drill].contains(&kind);
        let mark = if is_manual { Mark::Hand } else { Mark::of_tone(events::stored_tone(&kind)) };
        EventLine { at_ms, mark, what, detail, undo: None, earlier: Vec::new() }
    };
    let newest_first = merge_effects(merge_names(&events)).into_iter().rev();
    Some(Timeline { events: steps.fold(newest_first.map(line)), omitted, answers })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn change_and_its_answers_are_one_entry() {
        let event = |kind, what: &str, detail: &str| PastEvent {
            at_ms: 1,
            kind,
            what: what.to_owned(),
            detail: detail.to_owned(),
        };
        let events = [
            event(PastEventKind::Change, "ann: drain fra", "CHG-1"),
            event(PastEventKind::Answers, "a gets iad", "ann: drain fra"),
            event(PastEventKind::Answers, "b gets iad", "ann: drain fra"),
            event(PastEventKind::Answers, "c gets iad", "sin is down"),
        ];
        let details = merge_effects(merge_names(&events)).into_iter().map(|event| event.detail);
        let change = "CHG-1; a gets iad, and the answers of 1 more name changed too";
        assert_eq!(Vec::from_iter(details), [change, "sin is down"]);
    }

    #[test]
    fn simultaneous_failures_are_one_event() {
        let transition = |endpoint: &str, up, at_ms| TurnLine {
            degraded: None,
            index: 1,
            at_ms,
            endpoint: endpoint.to_owned(),
            up,
            failing: false,
            ups: u16::from(up) * 3,
            downs: u16::from(!up) * 3,
            reason: "connection refused".to_owned(),
        };
        let lines = [
            transition("a", true, 90_000),
            TurnLine { failing: true, ..transition("a", false, 11_000) },
            transition("a", false, 10_000),
            transition("b", false, 9_000),
            transition("c", false, 9_000),
            transition("d", false, 8_000),
            transition("e", false, 1_000),
        ];
        let texts: Vec<String> = transitions(&lines).into_iter().map(|event| event.what).collect();
        assert_eq!(texts, ["a is up", "a is failing", "a, b, c and 1 more are down", "e is down"]);
    }
}
