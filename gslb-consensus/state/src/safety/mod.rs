//! Safety rules: what no command may bring about, whoever sends it.
//!
//! ```text
//!  command -> apply -> state after it --judge: worse by a rule than before?--> refused, nothing changed
//!                                            `--no--> kept
//! ```
//!
//! They are judged within `apply`, over integers of the state, so that no client, node or schedule gets
//! past them; only an admin does, by [`crate::Proposal::override_safety`], which the audit trail keeps. What
//! probes report is never judged: an observed death is followed. A rule that is broken already stands
//! in the way only of what makes it worse. [`rule`] has the kinds, [`week`] the times of the week,
//! `remaining` what is left of a pool without a region.

pub mod rule;
pub mod week;

mod judge;
mod remaining;
mod set_rule;
mod stuck_names;

#[cfg(test)]
mod judge_tests;
#[cfg(test)]
mod remaining_tests;
#[cfg(test)]
mod tests;

pub use remaining::{Family, Remaining};
pub use rule::{Freeze, Rule, SafetyRule};
pub use set_rule::SetRule;
pub use stuck_names::{StillGet, StuckNames};
pub use week::{Offset, WeekSpan, WeekTime};
