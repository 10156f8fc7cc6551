//! The rules that only the log entries of older format generations need.
//!
//! ```text
//! old snapshot --> old entries, by the rules that wrote them --> raise to `Generation::FLOOR` --> present rules
//! ```
//!
//! A member that applied an old entry by a newer rule would diverge from one that has the entry in its snapshot. The
//! rules here therefore never change, and the recorded logs in `tests/data/logs` guard them. No node runs by them: it
//! serves from `State::raised_copy`, and proposes nothing until the log has the raise.
//!
//! A small difference stays beside the present rule, behind an [`OldFeature`]. A larger one has a file here.

mod config_limits;
pub(crate) mod default_texts;
mod dropped_overrides;
mod failback_by_order;
mod features;
pub(crate) mod load_shedding_texts;
mod undone_moves;

pub(crate) use features::OldFeature;
