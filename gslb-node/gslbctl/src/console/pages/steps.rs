//! Merges the automatic steps of a ramp or of a period of load shedding into one event.
//!
//! A step continues a series if its `before` equals the `after` of the last step. A series ends when its first value
//! returns. The values are only compared, so their wording does not matter.

use super::events::EventLine;
use gslb_api::AuditLine;
use std::collections::HashMap;

/// Maximum difference between the times of a change in the audit trail and in the stored history, in ms.
const RECORDING_DELAY_MS_MAX: u64 = 60_000;

/// The steps of all series, each with the number of its series.
pub(super) struct Steps<'a>(Vec<(usize, &'a AuditLine)>);

impl<'a> Steps<'a> {
    /// Finds the series in `records`, which start with the oldest.
    pub(super) fn find(records: &'a [AuditLine]) -> Self {
        let mut all: Vec<Vec<&AuditLine>> = Vec::new();
        for record in records.iter().filter(|it| it.role.is_empty() && it.before != it.after) {
            let continues = |series: &&mut Vec<&AuditLine>| {
                series.first().zip(series.last()).is_some_and(|(first, last)| {
                    last.actor == record.actor
                        && last.after == record.before
                        && last.after != first.before
                })
            };
            // Drills that run side by side pass the same values, and take their steps in turn.
            let candidates = all.iter_mut().filter(continues);
            match candidates.min_by_key(|series| series.last().map(|last| last.number)) {
                Some(series) => series.push(record),
                None => all.push(vec![record]),
            }
        }
        let all = all.into_iter().filter(|series| series.len() > 1).enumerate();
        Self(all.flat_map(|(id, series)| series.into_iter().map(move |it| (id, it))).collect())
    }

    pub(super) fn count(&self) -> usize {
        self.0.len()
    }

    /// Returns the series of an event. Stored events have no record number, so the text and time identify the record.
    fn series_of(&self, event: &EventLine) -> Option<usize> {
        let delay_ms = |record: &AuditLine| record.at_ms.abs_diff(event.at_ms);
        let same = self.0.iter().filter(|(_, record)| {
            delay_ms(record) <= RECORDING_DELAY_MS_MAX && record.change == event.what
        });
        same.min_by_key(|(_, record)| delay_ms(record)).map(|(id, _)| *id)
    }

    /// Moves the earlier steps of each series into its newest event. `events` start with the newest.
    pub(super) fn fold(&self, events: impl IntoIterator<Item = EventLine>) -> Vec<EventLine> {
        let (mut folded, mut indexes) = (Vec::<EventLine>::new(), HashMap::new());
        for event in events {
            let series = self.series_of(&event).filter(|_| event.undo.is_none());
            let index = series.map(|id| *indexes.entry(id).or_insert(folded.len()));
            match index.and_then(|index| folded.get_mut(index)) {
                Some(newest) => newest.earlier.push(event),
                None => folded.push(event),
            }
        }
        folded
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::console::widgets::mark::Mark;

    /// Folds records of the form `actor subject before after`, whose events are recorded `delay_ms` later.
    fn entries(records: &[&str], delay_ms: u64) -> Vec<String> {
        let record = |(number, line): (u64, &&str)| {
            let [actor, subject, before, after] = Vec::from_iter(line.split(' '))[..] else {
                panic!("{line}")
            };
            let role = if actor == "ann" { "operator" } else { "" };
            let record = serde_json::json!({ "number": number, "revision": "0.1", "at_ms": number * 1_000,
                "actor": actor, "role": role, "proof": "", "from": "", "change": format!("{subject}{after}"),
                "reason": "", "before": before, "after": after, "hash": "" });
            serde_json::from_value::<AuditLine>(record).unwrap()
        };
        let records = Vec::from_iter((1..).zip(records).map(record));
        let events = records.iter().rev().map(|it| EventLine {
            at_ms: it.at_ms + delay_ms,
            mark: Mark::Plain,
            what: it.change.clone(),
            detail: String::new(),
            undo: None,
            earlier: Vec::new(),
        });
        let texts = |event: &EventLine| Vec::from_iter(event.steps().map(|it| &*it.what)).join(" ");
        Steps::find(&records).fold(events).iter().map(texts).collect()
    }

    #[test]
    fn each_period_of_shedding_is_one_entry_and_manual_changes_stay_apart() {
        let records = [
            "leader s 0 5",
            "ann w 1 2",
            "leader s 5 3",
            "ann w 2 3",
            "leader s 3 0",
            "leader s 0 5",
            "leader s 5 0",
        ];
        assert_eq!(entries(&records, 0), ["s0 s5", "s0 s3 s5", "w3", "w2"]);
    }

    #[test]
    fn simultaneous_ramps_are_separate_entries() {
        let records = ["cluster a 9 5", "cluster b 9 5", "cluster a 5 0", "cluster b 5 0"];
        assert_eq!(entries(&records, 0), ["b0 b5", "a0 a5"]);
    }

    #[test]
    fn equal_text_at_another_time_is_no_step() {
        let records = ["leader s 0 5", "leader s 5 0"];
        assert_eq!(entries(&records, RECORDING_DELAY_MS_MAX), ["s0 s5"]);
        assert_eq!(entries(&records, RECORDING_DELAY_MS_MAX + 1), ["s0", "s5"]);
    }
}
