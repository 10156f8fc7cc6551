//! Weekly drill schedules. The leader starts each drill when it is due. If it is too late or the start is refused, the
//! drill is skipped, and the skip is recorded in the audit trail.
//!
//! ```text
//!  due --leader: StartDrill--> started        late or refused --> skipped and audited
//! ```
//!
//! The schedule records the last handled drill, so each week's drill is started or skipped exactly once, even after a
//! leader change.

use super::condition::Condition;
use super::start::StartDrill;
use crate::command::change::or_none;
use crate::formats::optional;
use crate::safety::{Offset, WeekSpan, WeekTime};
use crate::settings::SettingTarget;
use crate::{Reply, State};
use gslb_model::AppId;
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How late a scheduled drill may start, in ms, if its schedule has no time windows.
const START_DELAY_MS_MAX: u64 = 600_000;

/// The parameters of a weekly drill.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub at: WeekTime,
    /// UTC offset of the start time and the windows.
    pub offset: Offset,
    /// Time windows, one of which must contain the whole drill. If empty, the drill may start up to ten minutes late.
    pub windows: Vec<WeekSpan>,
    pub region: RegionId,
    /// The pool that the drill is limited to. `None` for all pools.
    pub pool: Option<PoolId>,
    /// Duration including both ramps, in ms.
    pub for_ms: u64,
    /// Duration of each ramp, in ms.
    pub ramp_ms: u64,
    pub abort_if: Option<Condition>,
    pub reason: String,
    /// Limits the drill to the pools of this app.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    pub plan: Plan,
    pub owner: String,
    /// Due time of the last drill that was started or skipped, in ms since 1970.
    pub done_ms: u64,
    pub last_outcome: Option<ScheduleOutcome>,
    /// See [`crate::settings::Origin`].
    #[serde(with = "optional")]
    pub is_protected: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ScheduleOutcome {
    /// The drill was started with this ID.
    Started(u64),
    Skipped(String),
}

impl Schedule {
    /// Returns the due time of the pending drill, or `None` if this week's drill has been handled.
    pub fn due_ms(&self, now_ms: u64) -> Option<u64> {
        let last = self.plan.at.last_before(now_ms, self.plan.offset);
        (last > self.done_ms).then_some(last)
    }

    /// Returns whether the drill that was due at `due_ms` may still start.
    pub fn is_in_time(&self, due_ms: u64, now_ms: u64) -> bool {
        self.plan.fits(due_ms, now_ms)
    }

    pub fn start(&self, name: &str, due_ms: u64) -> StartDrill {
        let Plan { region, pool, for_ms, ramp_ms, abort_if, reason, app, .. } = self.plan.clone();
        let due = Some((name.to_owned(), due_ms));
        StartDrill { region, pool, for_ms, ramp_ms, abort_if, reason, due, app }
    }
}

impl Plan {
    pub(crate) fn target(&self) -> SettingTarget {
        SettingTarget::in_region(&self.region, self.pool.as_ref(), self.app.as_ref())
    }

    /// Returns whether a scheduled drill may start now. If the schedule has time windows, the whole drill must fit into
    /// one of them. Otherwise the start must be within the maximum delay after the due time.
    pub(super) fn fits(&self, due_ms: u64, now_ms: u64) -> bool {
        if self.windows.is_empty() {
            return now_ms.saturating_sub(due_ms) <= START_DELAY_MS_MAX;
        }
        self.windows.iter().any(|window| window.contains(now_ms, self.for_ms, self.offset))
    }
}

impl State {
    /// Records the outcome of a weekly drill. Refuses if the drill has been handled already or is not due.
    pub(super) fn record_schedule_outcome(
        &mut self,
        name: &str,
        due_ms: u64,
        outcome: ScheduleOutcome,
    ) -> Result<(), Reply> {
        let now_ms = self.calendar_ms(self.time_ms);
        let schedule = Arc::make_mut(&mut self.drills).schedules.get_mut(name);
        match schedule.filter(|schedule| schedule.due_ms(now_ms) == Some(due_ms)) {
            Some(schedule) => {
                schedule.done_ms = due_ms;
                schedule.last_outcome = Some(outcome);
                Ok(())
            }
            None => {
                refuse!(Conflict, "no drill of schedule {name} is due")
            }
        }
    }

    /// Describes a drill schedule for the audit trail. Returns "none" if it does not exist.
    pub(super) fn describe_schedule(&self, name: &str) -> String {
        let describe = |schedule: &Schedule| {
            let Plan { at, offset, region, .. } = &schedule.plan;
            let (owner, done_ms) = (&schedule.owner, schedule.done_ms);
            format!("{at} {offset}, region {region}, by {owner}, dealt with up to {done_ms} ms")
        };
        or_none(self.drills.schedules.get(name).map(describe))
    }
}
