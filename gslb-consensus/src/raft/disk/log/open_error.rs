//! Errors from opening a data directory.

use std::fmt;
use std::path::PathBuf;

/// The reason why a data directory cannot be used. The messages include the remedy.
#[derive(Debug)]
pub enum OpenError {
    /// Another process is using the data directory.
    Locked { dir: PathBuf },
    /// A file operation failed.
    File { path: PathBuf, source: std::io::Error },
    /// The data directory belongs to another node or another cluster.
    Foreign { dir: PathBuf, reason: String },
    /// The node has used this data directory before, but its log is missing.
    Missing { path: PathBuf },
    /// The log is an old copy that lacks a later vote or purge of this node.
    Older { path: PathBuf, reason: String },
    /// A file in the data directory is corrupt.
    Damaged { path: PathBuf, reason: String },
}

/// Instructions for the operator of a node whose log cannot be trusted.
const QUARANTINE: &str = "the node could contradict its earlier votes, so it does not start. Remove it (gslbctl node remove), empty its \
     directories and add it again";

impl fmt::Display for OpenError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Locked { dir } => {
                write!(f, "{}: another process uses this data directory", dir.display())
            }
            Self::File { path, source } => write!(f, "{}: {source}", path.display()),
            Self::Foreign { dir, reason } => {
                write!(f, "{}: this data directory is not this node's: {reason}", dir.display())
            }
            Self::Missing { path } => {
                let path = path.display();
                write!(
                    f,
                    "{path}: the log is missing, although this node has been used; {QUARANTINE}"
                )
            }
            Self::Older { path, reason } => {
                let path = path.display();
                write!(f, "{path}: the log is an old copy ({reason}); {QUARANTINE}")
            }
            Self::Damaged { path, reason } => {
                let path = path.display();
                write!(f, "{path}: the log is damaged ({reason}); {QUARANTINE}")
            }
        }
    }
}

impl std::error::Error for OpenError {}
