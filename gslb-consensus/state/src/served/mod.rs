//! The state from which a node answers, and its health while the node cannot commit its votes.
//!
//! ```text
//! committed state + emergency changes + remembered failovers --+--> + LocalChanges --> ServedState
//!                                                              |         ^
//!        own probe results, lookups and clock --> survivor --> rules, on a copy, within the safeguards
//! ```
//!
//! The copy follows the rules that a leader applies. Only its differences are kept, so they can be laid over each later
//! committed state, stored for a restart, and sent to observers. They are never committed, and change no serial.

mod changes;
mod rules;
mod safeguards;
mod survivor;
mod verdicts;

#[cfg(test)]
mod tests;

pub use changes::LocalChanges;
pub use survivor::{Connectivity, Contact, Facts, Failure, OwnResult, OwnResults, Survivor};

use crate::State;
use std::ops::Deref;
use std::sync::Arc;

/// A state with everything that a node adds to the committed state. Only an
/// [`EmergencyView`](crate::emergency::EmergencyView) creates one, so its readers cannot forget a part.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServedState(pub(crate) Arc<State>);

impl Deref for ServedState {
    type Target = Arc<State>;

    fn deref(&self) -> &Arc<State> {
        &self.0
    }
}

impl From<ServedState> for Arc<State> {
    fn from(served: ServedState) -> Self {
        served.0
    }
}
