//! Records how far cluster time is ahead of the voters' clocks, after those clocks have been set back.
//!
//! Durations are measured in cluster time, which never decreases. Rules that name a date or a weekday follow the
//! clocks.

use crate::command::change::{Change, Sender};
use crate::{Generation, OldFeature, Reply, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoteClockLead {
    pub lead_ms: u64,
}

impl Change for NoteClockLead {
    fn summary(&self, _: Generation) -> String {
        "the lead of cluster time".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let set_back_ms = self.lead_ms.saturating_sub(state.clock_lead_ms);
        state.clock_lead_ms = self.lead_ms;
        state.set_back_audit_cutoff(set_back_ms);
        // A weekly drill that was handled at a wrong, later date would suppress all drills until that date.
        let now_ms = state.calendar_ms(state.time_ms);
        if state.drills.schedules.values().any(|schedule| schedule.done_ms > now_ms + WEEK_MS) {
            for schedule in Arc::make_mut(&mut state.drills).schedules.values_mut() {
                schedule.done_ms = schedule.done_ms.min(now_ms);
            }
        }
        Ok(None)
    }
}

const WEEK_MS: u64 = 7 * 86_400_000;

impl State {
    /// Converts a current cluster time to the time of the voters' clocks.
    pub fn calendar_ms(&self, cluster_ms: u64) -> u64 {
        cluster_ms.saturating_sub(self.clock_lead_ms)
    }

    /// Converts a current cluster time to the date of an audit record or an event.
    pub fn record_ms(&self, cluster_ms: u64) -> u64 {
        if self.has(OldFeature::CalendarRecords) {
            self.calendar_ms(cluster_ms)
        } else {
            cluster_ms
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Command;
    use crate::audit_retention::{Limits, SetAuditRetention};
    use std::assert_matches;

    const DAY_MS: u64 = 86_400_000;
    const TODAY_MS: u64 = 20_000 * DAY_MS;

    #[test]
    fn restored_cluster_dates_its_first_records_by_the_clock() {
        let (generation, lead_ms) = (Generation::NINETEENTH, 365 * DAY_MS);
        let time_ms = TODAY_MS + lead_ms;
        let saved = State { generation, time_ms, clock_lead_ms: lead_ms, ..State::default() };
        let details = crate::RestoreDetails { at_ms: TODAY_MS + DAY_MS, ..Default::default() };
        let restored = saved.restored(2, 1, crate::bench::record("n1"), details);
        assert_eq!(restored.record_ms(restored.time_ms), TODAY_MS + DAY_MS);
    }

    #[test]
    fn records_and_retention_return_to_the_true_date_once_the_upgrade_is_finished() {
        let limits = Limits { max_records: None, max_age_ms: Some(400 * DAY_MS) };
        let set =
            || Command::SetAuditRetention(SetAuditRetention { limits, reason: "x".to_owned() });
        let lead_ms = 365 * DAY_MS;
        for (generation, ahead_ms) in
            [(Generation::NINETEENTH, 0), (Generation::EIGHTEENTH, lead_ms)]
        {
            let mut state = State { generation, time_ms: TODAY_MS + lead_ms, ..State::default() };
            for (command, seq) in
                [set(), set(), Command::NoteClockLead(NoteClockLead { lead_ms }), set()]
                    .into_iter()
                    .zip(1..)
            {
                let (actor, caller, stamp_ms) =
                    ("ann".to_owned(), Some(Default::default()), state.time_ms);
                let envelope = crate::Envelope {
                    client: 1,
                    seq,
                    actor,
                    caller,
                    stamp_ms,
                    proposal: command.into(),
                };
                assert_matches!(state.apply(seq, &envelope), Reply::Done { .. });
            }
            assert_eq!(state.audit.entries.back().unwrap().at_ms, TODAY_MS + ahead_ms);
            assert_eq!(state.audit_cutoff().before_ms, TODAY_MS + ahead_ms - 400 * DAY_MS);
            assert_eq!(state.audit.verify(), Ok(()));
        }
    }
}
