//! The result of checking the files of an audit trail.

use serde::{Deserialize, Serialize};

/// The result of verifying a node's audit trail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TrailVerification {
    /// Number of records in the files.
    pub records: u64,
    /// Number of files.
    pub files: u64,
    /// Number of the oldest record in the files, or 0 if there is none. A node that joined later lacks earlier records.
    pub first: u64,
    /// The number of records before `first` that have expired under the retention setting.
    #[serde(default)]
    pub expired: u64,
    /// Number of the newest record in the files.
    pub last: u64,
    /// Number of audit records that are also stored in the replicated state.
    pub in_state: u64,
    /// Hash of the newest record in the state, which is equal on all nodes at the same revision.
    pub head: String,
    /// The first record that fails verification, if any.
    pub broken: Option<Broken>,
}

/// An audit record that fails verification.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Broken {
    /// The record number, or 0 if the record cannot be read.
    pub number: u64,
    /// The record's location: `the state`, or a file and line.
    pub place: String,
    /// Description of the problem.
    pub why: String,
}
