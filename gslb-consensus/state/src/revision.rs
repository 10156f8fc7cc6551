//! A position in the history of the replicated state.

use serde::{Deserialize, Serialize};
use std::fmt;
use std::str::FromStr;

/// An ordered version of the replicated state. A restore from a backup starts a higher history number.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Revision {
    /// History number, which increases each time the cluster is restored from a backup.
    pub history: u32,
    /// Raft log index of the last command.
    pub index: u64,
}

impl fmt::Display for Revision {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.history, self.index)
    }
}

impl FromStr for Revision {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "expected a revision, as 1.42";
        let (history, index) = text.split_once('.').ok_or(expected)?;
        Ok(Self {
            history: history.parse().map_err(|_| expected)?,
            index: index.parse().map_err(|_| expected)?,
        })
    }
}
