//! Drills that are due each week.
//!
//! ```text
//!  due --leader: StartDrill--> started        late, or something stands against it --> skipped, and told
//! ```
//!
//! Each week's drill is started or skipped once, whoever leads: the schedule keeps which was the last.

use super::condition::Condition;
use super::start::StartDrill;
use crate::command::change::or_none;
use crate::safety::{Offset, WeekSpan, WeekTime};
use crate::{Reply, State};
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How late a drill without windows may begin, ms.
const LATE_MS: u64 = 600_000;

/// What is rehearsed each week.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Plan {
    pub at: WeekTime,
    /// How far that is from UTC.
    pub offset: Offset,
    /// Where the whole of it must lie; none: anywhere, and at most ten minutes late.
    pub windows: Vec<WeekSpan>,
    pub region: RegionId,
    /// Of this pool only.
    pub pool: Option<PoolId>,
    /// How long it lasts with both ramps, ms.
    pub for_ms: u64,
    /// How long going down takes, and coming back as well, ms.
    pub ramp_ms: u64,
    pub abort_if: Option<Condition>,
    pub reason: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Schedule {
    pub plan: Plan,
    pub owner: String,
    /// The last that is dealt with, by when it was due, agreed ms since 1970.
    pub done_ms: u64,
    pub came: Option<Came>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Came {
    /// It was started, under this number.
    Started(u64),
    Skipped(String),
}

impl Schedule {
    /// When the drill that is due now was due; none: there is nothing to do before the next week.
    pub fn due_ms(&self, now_ms: u64) -> Option<u64> {
        let last = self.plan.at.last_before(now_ms, self.plan.offset);
        (last > self.done_ms).then_some(last)
    }

    /// Whether it may still begin, or is too late.
    pub fn is_in_time(&self, due_ms: u64, now_ms: u64) -> bool {
        self.plan.fits(due_ms, now_ms)
    }

    pub fn start(&self, name: &str, due_ms: u64) -> StartDrill {
        let Plan { region, pool, for_ms, ramp_ms, abort_if, reason, .. } = self.plan.clone();
        let due = Some((name.to_owned(), due_ms));
        StartDrill { region, pool, for_ms, ramp_ms, abort_if, reason, due }
    }
}

impl Plan {
    /// Whether all of it lies in a window if it begins now; without windows, whether it is not late.
    pub(super) fn fits(&self, due_ms: u64, now_ms: u64) -> bool {
        if self.windows.is_empty() {
            return now_ms.saturating_sub(due_ms) <= LATE_MS;
        }
        self.windows.iter().any(|window| window.holds(now_ms, self.for_ms, self.offset))
    }
}

impl State {
    /// Takes down what came of a weekly drill, unless that is known or it is not due by agreed time.
    pub(super) fn settle_schedule(
        &mut self,
        name: &str,
        due_ms: u64,
        came: Came,
    ) -> Result<(), Reply> {
        let now_ms = self.time_ms;
        let schedule = Arc::make_mut(&mut self.drills).schedules.get_mut(name);
        match schedule.filter(|of| of.due_ms(now_ms) == Some(due_ms)) {
            Some(schedule) => {
                schedule.done_ms = due_ms;
                schedule.came = Some(came);
                Ok(())
            }
            None => {
                refuse!(Conflict, "no drill of schedule {name} is due")
            }
        }
    }

    /// A schedule of drills in words, or that there is none.
    pub(super) fn schedule_told(&self, name: &str) -> String {
        let told = |of: &Schedule| {
            let Plan { at, offset, region, .. } = &of.plan;
            let (owner, done_ms) = (&of.owner, of.done_ms);
            format!("{at} {offset}, region {region}, by {owner}, dealt with up to {done_ms} ms")
        };
        or_none(self.drills.schedules.get(name).map(told))
    }
}
