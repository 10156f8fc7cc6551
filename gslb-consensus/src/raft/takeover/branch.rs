//! Identifies the Raft log that a node belongs to.

use serde::{Deserialize, Serialize};

use gslb_identity::crypto::unique_number;
use gslb_state::State;
use gslb_state::takeover::TakeoverId;

/// The request header that carries the sender's branch. It is omitted for the original branch.
pub(crate) const BRANCH_HEADER: &str = "x-gslb-branch";

/// The ID of the takeover that started a Raft log, or 0 for the cluster's original log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Branch(pub(crate) u64);

impl Branch {
    pub(crate) const ORIGINAL: Self = Self(0);

    pub(crate) fn of(state: &State) -> Self {
        state.lineage().0.last().map_or(Self::ORIGINAL, |id| Self(id.0))
    }

    pub(super) fn random() -> Self {
        Self(unique_number().max(1))
    }

    pub(super) fn takeover_id(self) -> TakeoverId {
        TakeoverId(self.0)
    }

    /// Returns the value of [`BRANCH_HEADER`], which is empty for the original branch.
    pub(crate) fn header(self) -> String {
        if self == Self::ORIGINAL { String::new() } else { self.takeover_id().to_string() }
    }
}
