//! Drills, which take a region out of the DNS answers for a planned time and restore it automatically. A drill ramps
//! the region's traffic down to zero, holds it there, and ramps it back up. An abort restores the traffic at once.
//!
//! ```text
//!  start --ramp--> hold --ramp--> ended: completed      keep: share of its normal traffic that the
//!    |               |                                   region gets, per mille: 1000 .. 0 .. 1000
//!    +--- stop, or something is wrong elsewhere --> ended: stopped, aborted (keep = 1000 at once)
//! ```
//!
//! A drill is one object in the state that holds all its future steps. Only cluster time advances it: any log entry
//! with a later timestamp executes the due steps, identically on every node. If a step is due and nothing else is
//! written, the leader writes `PassTime`, so the drill ends on time even after a leader change. [`plan`] computes the
//! steps, [`condition`] defines abort conditions, and `run` executes drills during `apply`.

pub mod condition;
pub mod plan;
pub mod record;
pub mod schedule;

mod abort_drill;
mod drills;
mod measure_drill;
mod note_drill;
mod run;
mod set_schedule;
mod skip_schedule;
mod start;
mod stop_drill;

#[cfg(test)]
mod schedule_tests;
#[cfg(test)]
mod tests;

pub use abort_drill::AbortDrill;
pub use condition::{Condition, Test};
pub use drills::Drills;
pub use measure_drill::{MeasureDrill, Measurement, Period};
pub use note_drill::NoteDrill;
pub use plan::PlannedStep;
pub use record::{Drill, End, Ended, Note, Phase, Refusal, TakenStep};
pub use schedule::{Plan, Schedule, ScheduleOutcome};
pub use set_schedule::SetSchedule;
pub use skip_schedule::SkipSchedule;
pub use start::StartDrill;
pub use stop_drill::StopDrill;

pub(crate) use start::pools_of;
