//! The retention of the audit trail: which records the nodes may delete from their files.
//!
//! Only the retention limits are replicated. Each node derives the same [`Cutoff`] from them and deletes its own old
//! records. The remaining records still link to the head of the hash chain in the state. The number or time of the
//! oldest remaining record proves that all earlier records had expired.

use crate::command::change::{Change, Sender, describe_both};
use crate::{AuditEntry, Generation, OldFeature, Reply, State};
use gslb_model::document::units::format_ms;
use gslb_model::limits::AUDIT_MAX;
use serde::{Deserialize, Serialize};
use std::fmt;

/// Minimum number of records to retain. The state holds this many records, and the files must contain them all.
pub const RECORDS_MIN: u64 = AUDIT_MAX as u64;

/// Minimum retention period: one day. If `6m` (six minutes) is mistyped for six months, it is refused instead of
/// deleting the trail.
pub const AGE_MS_MIN: u64 = 86_400_000;

/// A record expires when it exceeds either limit. Without limits, all records are kept.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Limits {
    pub max_records: Option<u64>,
    pub max_age_ms: Option<u64>,
}

impl Limits {
    pub const NEW_CLUSTER: Self = Self { max_records: Some(1_000_000), max_age_ms: None };
}

impl fmt::Display for Limits {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.max_records, self.max_age_ms.map(format_ms)) {
            (None, None) => f.write_str("keep all records"),
            (Some(records), None) => write!(f, "keep the newest {records} records"),
            (None, Some(age)) => write!(f, "keep records for {age}"),
            (Some(records), Some(age)) => write!(f, "keep at most {records} records for {age}"),
        }
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditRetention {
    pub limits: Limits,
    /// The expiry cutoff at the time when the retention limits last changed. It ensures that records that expired under
    /// earlier limits stay expired.
    reached: Cutoff,
}

/// The boundary between expired and retained audit records. By default, no record has expired.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cutoff {
    /// Records up to this number have expired.
    pub through: u64,
    /// Records older than this time (ms since 1970) have expired, provided that their number is at most
    /// `by_age_through`.
    pub before_ms: u64,
    pub by_age_through: u64,
}

impl Cutoff {
    /// Returns whether any record may have expired.
    pub fn is_set(&self) -> bool {
        self.through > 0 || self.by_age_through > 0
    }

    /// Returns whether `entry` proves that all records before it have expired, so that a trail may start with it.
    pub fn allows_start_at(&self, entry: &AuditEntry) -> bool {
        let previous = entry.number.saturating_sub(1);
        let is_too_old = entry.at_ms < self.before_ms && previous <= self.by_age_through;
        (previous <= self.through || is_too_old) && entry.hash == entry.computed_hash()
    }
}

impl State {
    /// Returns the current cutoff of the audit trail. It moves back only with the clocks.
    pub fn audit_cutoff(&self) -> Cutoff {
        let AuditRetention { limits, reached: mut cutoff } = self.audit_retention;
        if let Some(records) = limits.max_records {
            cutoff.through = cutoff.through.max(self.audit.count.saturating_sub(records));
        }
        if let Some(age_ms) = limits.max_age_ms {
            let oldest_ms = self.record_ms(self.time_ms).saturating_sub(age_ms);
            cutoff.before_ms = cutoff.before_ms.max(oldest_ms);
            cutoff.by_age_through = self.audit.count.saturating_sub(RECORDS_MIN);
        }
        cutoff
    }

    /// Corrects the stored cutoff after the clocks were set back, if the limits may have been set at the wrong date.
    pub(crate) fn set_back_audit_cutoff(&mut self, by_ms: u64) {
        let tomorrow_ms = self.record_ms(self.time_ms).saturating_add(AGE_MS_MIN);
        let was_changed = self.audit.entries.back().is_some_and(|it| it.at_ms > tomorrow_ms);
        if self.has(OldFeature::CalendarRecords) && was_changed {
            let reached = &mut self.audit_retention.reached;
            reached.before_ms = reached.before_ms.saturating_sub(by_ms);
        }
    }

    pub(crate) fn limit_audit_if_new(&mut self) {
        if self.is_new() {
            self.audit_retention.limits = Limits::NEW_CLUSTER;
        }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetAuditRetention {
    pub limits: Limits,
    pub reason: String,
}

impl Change for SetAuditRetention {
    fn summary(&self, _: Generation) -> String {
        format!("audit retention: {}", self.limits)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.audit_retention.limits.to_string())
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.limits.max_records.is_some_and(|records| records < RECORDS_MIN) {
            refuse!(Invalid, "the audit trail must keep at least {RECORDS_MIN} records");
        }
        if self.limits.max_age_ms.is_some_and(|age_ms| age_ms < AGE_MS_MIN) {
            refuse!(Invalid, "the audit trail must keep records for at least 1d");
        }
        state.audit_retention =
            AuditRetention { limits: self.limits, reached: state.audit_cutoff() };
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::bench::Bench;
    use crate::command::SetGeneration;
    use crate::{Command, RefusalCode};
    use std::sync::Arc;

    fn set(max_records: Option<u64>, max_age_ms: Option<u64>) -> Command {
        let limits = Limits { max_records, max_age_ms };
        Command::SetAuditRetention(SetAuditRetention { limits, reason: "x".to_owned() })
    }

    #[test]
    fn limits_below_the_minimum_are_refused() {
        let mut bench = Bench::empty(Generation::NEWEST);
        bench.done(set(Some(RECORDS_MIN), Some(AGE_MS_MIN)));
        for command in [set(Some(RECORDS_MIN - 1), None), set(None, Some(AGE_MS_MIN - 1))] {
            assert_eq!(bench.refused(command).0, RefusalCode::Invalid);
        }
    }

    #[test]
    fn cutoff_tracks_limits_and_never_moves_back() {
        let mut bench = Bench::empty(Generation::NEWEST);
        Arc::make_mut(&mut bench.state.audit).count = 4_999;
        assert!(!bench.state.audit_cutoff().is_set());
        bench.done(set(Some(2_000), Some(AGE_MS_MIN)));
        bench.state.time_ms += 3 * AGE_MS_MIN;
        let before_ms = bench.state.time_ms - AGE_MS_MIN;
        let cutoff = Cutoff { through: 3_000, before_ms, by_age_through: 4_000 };
        assert_eq!(bench.state.audit_cutoff(), cutoff);
        bench.done(set(None, None));
        bench.state.time_ms += AGE_MS_MIN;
        assert_eq!(bench.state.audit_cutoff(), cutoff);
        assert_eq!(State::decode(&bench.state.encode()).unwrap(), bench.state);
    }

    #[test]
    fn only_a_new_cluster_gets_the_default_limits() {
        let limits = |state: State, to| {
            let raised = state.dry_run(Command::SetGeneration(SetGeneration { to })).unwrap();
            raised.audit_retention.limits
        };
        let (new, newest) = (State::default, Generation::NEWEST);
        assert_eq!(limits(new(), newest), Limits::NEW_CLUSTER);
        assert_eq!(limits(new(), Generation::FOURTEENTH), Limits::default());
        for existing in [
            State { generation: Generation::FOURTEENTH, ..new() },
            State { config_index: 7, ..new() },
            State { history: 1, ..new() },
        ] {
            assert_eq!(limits(existing, newest), Limits::default());
        }
    }

    #[test]
    fn retention_requires_generation_15() {
        let command = set(Some(1_000), None);
        assert_eq!(command.kind(), 200);
        assert_eq!(command.append_to(Vec::new()), b"\x01\xe8\x07\x00\x01x");
        let format = |generation| State { generation, ..State::default() }.encode()[0];
        assert_eq!([Generation::FOURTEENTH, Generation::FIFTEENTH].map(format), [12, 13]);
    }
}
