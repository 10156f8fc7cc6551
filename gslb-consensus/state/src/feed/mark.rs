//! The position of a serving state in the feed.

use super::sum::Sum;
use crate::Revision;
use serde::{Deserialize, Serialize};

/// Where a serving state stands: its revision, and a hash of all that it holds.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    pub revision: Revision,
    /// Log index at which the configuration last changed.
    pub config_index: u64,
    pub time_ms: u64,
    pub sum: Sum,
}
