//! The result of applying an emergency change to a state.

use serde::{Deserialize, Serialize};
use std::fmt;

/// The effect of an emergency change. The order of the variants is part of the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Applied,
    Expired,
    /// Later emergency changes have replaced every target.
    Superseded,
    /// The committed state takes precedence.
    Dropped(DropCause),
}

/// The reason why an emergency change is dropped. The order of the variants is part of the stored format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum DropCause {
    /// An operator changed the same target with a quorum.
    ChangedByOperator,
    PoolWithoutRegion,
    /// The author lacks the rights for the change.
    Forbidden,
    /// The configuration no longer has the target.
    TargetGone,
    /// A drill runs on the target.
    Drill,
    TooManyOverrides,
}

impl DropCause {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::ChangedByOperator => "changed_by_operator",
            Self::PoolWithoutRegion => "pool_without_region",
            Self::Forbidden => "forbidden",
            Self::TargetGone => "target_gone",
            Self::Drill => "drill",
            Self::TooManyOverrides => "too_many_overrides",
        }
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Applied => "applied",
            Self::Expired => "expired",
            Self::Superseded => "superseded",
            Self::Dropped(_) => "dropped",
        })
    }
}

/// An outcome with its explanation, which is empty for an applied change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Verdict {
    pub(super) outcome: Outcome,
    pub(super) detail: String,
}

impl Verdict {
    pub(super) fn applied() -> Self {
        Self { outcome: Outcome::Applied, detail: String::new() }
    }

    pub(super) fn expired() -> Self {
        let detail = "the change expired before it was committed".to_owned();
        Self { outcome: Outcome::Expired, detail }
    }

    pub(super) fn superseded() -> Self {
        let detail = "a later emergency change has replaced it".to_owned();
        Self { outcome: Outcome::Superseded, detail }
    }

    pub(super) fn dropped(cause: DropCause, detail: String) -> Self {
        Self { outcome: Outcome::Dropped(cause), detail }
    }
}
