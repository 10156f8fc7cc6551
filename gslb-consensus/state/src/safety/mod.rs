//! Safety rules, which forbid dangerous changes regardless of the sender.
//!
//! ```text
//!  command -> apply -> new state --is a rule violated more than before?--yes--> refused, state unchanged
//!                                                                      `--no--> accepted
//! ```
//!
//! Rules are checked inside `apply` with integer arithmetic, so no client, node or schedule can bypass them. A caller
//! can accept each [`Risk`] by itself, which is recorded in the audit trail. Probe reports are never
//! checked, so observed failures always take effect. A rule that is already violated blocks only changes that make the
//! violation worse. [`rule`] defines the kinds of rules, [`week`] the weekly times, and `remaining` computes which
//! regions of a pool remain without a given region.

pub mod rule;
pub mod week;

mod default_rules;
mod judge;
mod lost_answers;
mod pool_groups;
mod remaining;
mod risk;
mod set_rule;
mod split_steps;

#[cfg(test)]
mod judge_tests;
#[cfg(test)]
mod remaining_tests;
#[cfg(test)]
mod tests;

pub use default_rules::{DEFAULT_RULES, SetRules};
pub use lost_answers::{LossCause, LossDetails, LostAnswer, LostAnswers, UnconfirmedLoss};
pub use remaining::Remaining;
pub(crate) use remaining::has_single_region;
pub use risk::{Risk, Violation};
pub use rule::{Freeze, Rule, SafetyRule};
pub use set_rule::SetRule;
pub use week::{Offset, WeekSpan, WeekTime};
