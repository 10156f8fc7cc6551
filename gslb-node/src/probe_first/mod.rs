//! Probes the new and changed endpoints of a configuration before it is committed.
//!
//! ```text
//! old and new state --> changed: endpoints, fallbacks --> sample --> round: every node probes --+
//!                   `-> names: the names that depend on them ----------------> judge <----------+
//!                                                                                |
//!                                  first verdicts, names that would fail <-- findings
//! ```
//!
//! `examine` runs these steps. No lock is held during a round, so other changes do not wait for it. `leaders`
//! has the rules of `judge` for pools with `expect = "one"`.

mod changed;
mod examine;
mod findings;
mod judge;
mod leaders;
mod names;
pub(crate) mod progress;
pub(crate) mod round;
mod routes;
mod sample;
#[cfg(test)]
mod tests;
pub(crate) mod untested;

pub(crate) use examine::{Mode, Proposed};

use crate::context::Context;
use crate::probe::OneOffProber;
use std::sync::{Arc, OnceLock};

pub(crate) struct ProbeFirst {
    context: Arc<Context>,
    /// Set when the node starts its probes. Observers never do.
    pub(crate) prober: OnceLock<OneOffProber>,
    rounds: progress::Rounds,
}

impl ProbeFirst {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { context, prober: OnceLock::new(), rounds: progress::Rounds::default() }
    }
}
