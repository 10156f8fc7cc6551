//! The result of checking the files of an audit trail.

use serde::{Deserialize, Serialize};

/// What came of checking a node's trail.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Verdict {
    /// Records in the files.
    pub records: u64,
    /// Files.
    pub files: u64,
    /// The number of the oldest record in the files; a node that joined later has none before; 0: none.
    pub first: u64,
    /// The number of records before `first` that have expired under the retention setting.
    #[serde(default)]
    pub expired: u64,
    /// The number of the newest.
    pub last: u64,
    /// Records that the state holds as well.
    pub in_state: u64,
    /// The hash of the newest record of the state: equal on all nodes at one revision.
    pub head: String,
    /// The first record that does not hold.
    pub broken: Option<Broken>,
}

/// A record that does not hold.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Broken {
    /// Its number; 0: it cannot be read.
    pub number: u64,
    /// Where it stands: `the state`, or a file with the line.
    pub place: String,
    /// What is wrong.
    pub why: String,
}
