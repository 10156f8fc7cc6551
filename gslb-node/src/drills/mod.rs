//! Drills, which take a region or site out of service on purpose. `control::changes` starts and stops them.
//!
//! ```text
//! schedules -> leader: starts due drills, aborts on a condition, records each step -> Raft -> reports
//! ```

pub(crate) mod leader;
pub(crate) mod reports;
pub(crate) mod schedules;
