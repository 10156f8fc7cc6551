//! Errors from opening a data directory.

use std::path::PathBuf;

/// The reason why a data directory cannot be used. The messages include the remedy.
#[derive(Debug, thiserror::Error)]
pub enum OpenError {
    /// Another process is using the data directory.
    #[error("{}: another process uses this data directory", .dir.display())]
    Locked { dir: PathBuf },
    /// A file operation failed.
    #[error("{}: {source}", .path.display())]
    File { path: PathBuf, source: std::io::Error },
    /// The data directory belongs to another node or another cluster.
    #[error("{}: this data directory is not this node's: {reason}", .dir.display())]
    Foreign { dir: PathBuf, reason: String },
    /// The node has used this data directory before, but its log is missing.
    #[error("{}: the log is missing, although this node has been used; {QUARANTINE}", .path.display())]
    Missing { path: PathBuf },
    /// The log is an old copy that lacks a later vote or purge of this node.
    #[error("{}: the log is an old copy ({reason}); {QUARANTINE}", .path.display())]
    Older { path: PathBuf, reason: String },
    /// A file in the data directory is corrupt.
    #[error("{}: the log is damaged ({reason}); {QUARANTINE}", .path.display())]
    Damaged { path: PathBuf, reason: String },
}

/// Instructions for the operator of a node whose log cannot be trusted.
const QUARANTINE: &str = "the node could contradict its earlier votes, so it does not start. Move its data directory away, start it, and \
     run gslbctl node readmit. Or remove it (gslbctl node remove), empty its directories and add it again";
