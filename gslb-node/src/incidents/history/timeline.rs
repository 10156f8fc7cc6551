//! Lists the events of a period for a name, an app or the whole cluster.

use super::excerpt::Excerpt;
use super::record::{Fact, Flapping, Record, Scope};
use super::store::Kind;
use super::{DAY_MS, History, Span};
use crate::context::text::{format_list, format_span, without_dot};
use crate::incidents::tracking::Phase;
use crate::outcomes::conditions::{Condition, Conditions};
use gslb_api::{EventsReply, PastAnswers, PastEvent, PastEventKind};
use gslb_model::moment::utc;
use gslb_model::{AppId, DnsName, RegionId};
use std::collections::{BTreeSet, HashMap, VecDeque};
use std::io;

/// Selects the names whose history is requested.
#[derive(Clone, Debug, Default)]
pub(super) struct Selection {
    pub(super) name: Option<DnsName>,
    pub(super) app: Option<AppId>,
}

impl Selection {
    pub(super) fn is_all(&self) -> bool {
        self.name.is_none() && self.app.is_none()
    }

    pub(super) fn includes(&self, name: &DnsName, condition: &Condition) -> bool {
        self.name.as_ref().is_none_or(|wanted| wanted == name)
            && (self.app.is_none() || self.app == condition.app)
    }
}

/// Returns the newest `limit` events, and whether any recorded name was selected.
pub(super) fn timeline(
    history: &Excerpt,
    selection: &Selection,
    limit: usize,
) -> io::Result<(EventsReply, bool)> {
    let (mut events, mut total) = (VecDeque::new(), 0);
    let mut add = |event| {
        total += 1;
        events.push_back(event);
        events.drain(..events.len().saturating_sub(limit));
    };
    let period = history.period;
    let mut gaps = history.gaps().into_iter().peekable();
    // The selected names keep their last condition after a removal, which later records may still concern.
    let (mut selected, mut listed) = (Conditions::new(), HashMap::new());
    let mut answers =
        AnswerHistory { name: selection.name.as_ref(), periods: VecDeque::new(), limit };
    // A change precedes the names that it adds to an app, so it may turn out to concern the selection.
    let mut undecided = Vec::<Record>::new();
    let mut regions = LastRegions::default();
    history.replay(|record| {
        while let Some(gap) = gaps.next_if(|gap| gap.0 <= record.at_ms) {
            add(describe_gap(history, gap));
            answers.start(gap.0, None);
        }
        answers.note(record.at_ms.max(period.0), &record.fact);
        let missed = regions.note(&record, selection).into_iter();
        missed.filter(|it| it.at_ms >= period.0).for_each(&mut add);
        undecided.retain(|it| it.at_ms == record.at_ms);
        if !concerns(&record.fact, selection, &mut selected) {
            undecided.extend(matches!(record.fact, Fact::Change { .. }).then_some(record));
        } else if record.at_ms >= period.0 && !is_repeated(&record, &mut listed) {
            let causes =
                Vec::from_iter(undecided.extract_if(.., |it| has_changed(&it.fact, &record.fact)));
            causes.into_iter().chain([record]).filter_map(describe).for_each(&mut add);
        }
    })?;
    for gap in gaps {
        add(describe_gap(history, gap));
        answers.start(gap.0, None);
    }
    let omitted = total - events.len();
    let answers = answers.since(events.front().filter(|_| omitted > 0).map_or(0, |it| it.at_ms));
    Ok((EventsReply { omitted, events: events.into(), answers }, !selected.is_empty()))
}

/// Returns the newest `limit` changes of leaders in a period.
///
/// Clients poll this list, so it reads only this node's files of changes, which are small, and reports no gaps.
pub(super) fn new_leaders(
    history: &History,
    period: Span,
    limit: usize,
) -> io::Result<EventsReply> {
    let Span(from_ms, to_ms) = period;
    let files = history.files(Kind::Changes);
    let mut events: Vec<PastEvent> = Vec::new();
    for day in from_ms.max(history.floor_ms()) / DAY_MS..=to_ms / DAY_MS {
        let mut records: Vec<Record> = files.read(day)?;
        records.retain(|record| {
            matches!(record.fact, Fact::Change { is_new_leader: true, .. })
                && (from_ms..to_ms).contains(&record.at_ms)
        });
        events.extend(records.into_iter().filter_map(describe));
    }

    // The records that were copied from other members are appended later.
    events.sort_by_key(|event| event.at_ms);
    let omitted = events.len().saturating_sub(limit);
    Ok(EventsReply { events: events.split_off(omitted), omitted, answers: Vec::new() })
}

/// The regions that the clients of each selected name got last.
#[derive(Default)]
struct LastRegions(HashMap<DnsName, BTreeSet<RegionId>>);

impl LastRegions {
    /// Notes a record. For a baseline, returns the moves that no record has, because they happened during a gap.
    fn note(&mut self, record: &Record, selection: &Selection) -> Vec<PastEvent> {
        let mut has_moved = |name: &DnsName, now: &Condition| {
            selection.includes(name, now)
                && self.0.get(name) != Some(&now.regions)
                && self.0.insert(name.clone(), now.regions.clone()).is_some()
        };
        match &record.fact {
            Fact::Name { name, condition: Some(now), .. } => _ = has_moved(name, now),
            Fact::Name { name, condition: None, .. } => _ = self.0.remove(name),
            Fact::Baseline(all) => {
                let moved = all.iter().filter(|(name, now)| has_moved(name, now));
                let describe = |(name, now): (_, &Condition)| PastEvent {
                    at_ms: record.at_ms,
                    kind: PastEventKind::Answers,
                    what: describe_condition(name, Some(now.clone())),
                    detail: "they moved while there was no complete data".to_owned(),
                };
                return moved.map(describe).collect();
            }
            _ => {}
        }
        Vec::new()
    }
}

/// Collects the newest periods in which the answers of the selected name stayed the same.
struct AnswerHistory<'n> {
    name: Option<&'n DnsName>,
    periods: VecDeque<PastAnswers>,
    limit: usize,
}

impl AnswerHistory<'_> {
    fn note(&mut self, at_ms: u64, fact: &Fact) {
        match fact {
            Fact::Baseline(all) => self.start(at_ms, self.name.and_then(|name| all.get(name))),
            Fact::Name { name, condition, .. } if self.name == Some(name) => {
                self.start(at_ms, condition.as_ref())
            }
            _ => {}
        }
    }

    fn start(&mut self, from_ms: u64, condition: Option<&Condition>) {
        let new = condition.map(|it| PastAnswers {
            from_ms: 0,
            state: Some(it.state.clone()),
            harm: it.effect().harm(),
            regions: it.regions.iter().cloned().collect(),
            pools: it.pools.difference(&it.idle).cloned().collect(),
        });
        let new = new.unwrap_or_default();
        self.periods.pop_back_if(|last| last.from_ms >= from_ms);
        if new != (PastAnswers { from_ms: 0, ..self.periods.back().cloned().unwrap_or_default() }) {
            self.periods.push_back(PastAnswers { from_ms, ..new });
            self.periods.drain(..self.periods.len().saturating_sub(self.limit + 1));
        }
    }

    fn since(self, from_ms: u64) -> Vec<PastAnswers> {
        let ended = self.periods.partition_point(|it| it.from_ms <= from_ms).saturating_sub(1);
        let clipped = |it: PastAnswers| PastAnswers { from_ms: it.from_ms.max(from_ms), ..it };
        self.periods.into_iter().skip(ended).map(clipped).collect()
    }
}

/// Returns whether a change covers the name of a later fact.
fn has_changed(change: &Fact, later: &Fact) -> bool {
    let Fact::Name { name, condition: Some(condition), .. } = later else { return false };
    matches!(change, Fact::Change { scope, .. } if scope.includes(name, condition))
}

/// Returns whether a fact concerns the selection, and keeps the `selected` names up to date.
fn concerns(fact: &Fact, selection: &Selection, selected: &mut Conditions) -> bool {
    let in_scope = |scope: &Scope| {
        selected.iter().any(|(name, condition)| scope.includes(name, condition))
            || selection.name.as_ref().is_some_and(|name| scope.names.contains(name))
    };
    match fact {
        _ if selection.is_all() => true,
        Fact::Incident { scope, .. } | Fact::Change { scope, .. } | Fact::Drill { scope, .. } => {
            in_scope(scope)
        }
        Fact::Endpoint { pool, .. } => {
            selected.values().any(|condition| condition.pools.contains(pool))
        }
        Fact::Name { name, condition: None, .. } => selected.contains_key(name),
        Fact::Name { name, condition: Some(condition), .. } => {
            match selection.includes(name, condition) {
                true => {
                    selected.insert(name.clone(), condition.clone());
                    true
                }
                false => selected.remove(name).is_some(),
            }
        }
        Fact::Baseline(all) => {
            let included =
                all.iter().filter(|(name, condition)| selection.includes(name, condition));
            selected.extend(included.map(|(name, condition)| (name.clone(), condition.clone())));
            false
        }
    }
}

/// Returns whether a record only repeats the last text of its incident, as each node records the open incidents when it
/// starts. Keeps the `listed` text of each open incident up to date.
fn is_repeated(record: &Record, listed: &mut HashMap<String, String>) -> bool {
    let Fact::Incident { id, phase, text, .. } = &record.fact else { return false };
    let last = match phase {
        Phase::Resolved => listed.remove(id),
        _ => listed.insert(id.clone(), text.clone()),
    };
    *phase == Phase::Updated && record.flapping.is_none() && last.as_ref() == Some(text)
}

fn describe_gap(history: &Excerpt, gap: Span) -> PastEvent {
    let Span(at_ms, until_ms) = gap;
    let what = format!("no complete data until {}", utc(until_ms));
    let detail = if history.is_missing_everywhere(gap) {
        "no member was recording with a quorum".to_owned()
    } else {
        format!(
            "node {} has no records of that time, but another member may have them",
            history.node
        )
    };
    PastEvent { at_ms, kind: PastEventKind::Unknown, what, detail }
}

fn describe(Record { at_ms, fact, alone, flapping }: Record) -> Option<PastEvent> {
    let (kind, what, detail) = match fact {
        Fact::Baseline(_) => return None,
        Fact::Endpoint { id, is_failing: true, error, .. } => {
            (PastEventKind::Down, format!("{id} is down"), error)
        }
        Fact::Endpoint { id, error, .. } => (PastEventKind::Up, format!("{id} is up"), error),
        Fact::Name { name, condition, why, failover } => {
            let took = failover.and_then(|failover| failover.took_ms);
            let took = took
                .map(|ms| format!("; failover {:.1} s after the first bad probe", ms as f64 / 1e3));
            (
                PastEventKind::Answers,
                describe_condition(&name, condition),
                why + &took.unwrap_or_default(),
            )
        }
        Fact::Incident { id, phase, text, .. } => {
            let kind = if phase == Phase::Resolved {
                PastEventKind::Resolved
            } else {
                PastEventKind::Incident
            };
            (kind, text, format!("incident {id}"))
        }
        Fact::Change { text, reason, .. } => (PastEventKind::Change, text, reason),
        Fact::Drill { text, reason, .. } => (PastEventKind::Drill, text, reason),
    };
    let flapping = flapping.filter(|it| it.changes > 1).map(
        |Flapping { since_ms, changes, failed_ms, other_harm_ms, .. }| {
            let failed = format_span((failed_ms + other_harm_ms) / 1_000);
            format!(
                "flapping: the last of {changes} changes since {}, failing for {failed}",
                utc(since_ms)
            )
        },
    );
    let notes = [Some(detail), flapping, alone.then(|| "seen without a quorum".to_owned())];
    let notes = Vec::from_iter(notes.into_iter().flatten().filter(|note| !note.is_empty()));
    Some(PastEvent { at_ms, kind, what, detail: notes.join("; ") })
}

fn describe_condition(name: &DnsName, condition: Option<Condition>) -> String {
    let name = without_dot(name);
    let Some(condition) = condition else {
        return format!("{name} is no longer steered");
    };
    let effect = condition.effect();
    let Condition { regions, pools, idle, .. } = condition;
    let regions = match regions.is_empty() {
        true => String::new(),
        false => format!(" in {}", format_list(&Vec::from_iter(regions), "and", "regions")),
    };
    let used = format_list(&Vec::from_iter(pools.difference(&idle)), "and", "pools");
    let pools = if pools.len() > 1 && !used.is_empty() {
        format!(" of pool {used}")
    } else {
        String::new()
    };
    format!("clients of {name} get {}{pools}{regions}", effect.describe())
}
