//! Errors from reading or writing a backup.

use std::path::PathBuf;

#[derive(Debug, thiserror::Error)]
pub enum BackupError {
    /// A file operation failed.
    #[error("{}: {source}", .path.display())]
    File { path: PathBuf, source: std::io::Error },
    /// The file is not a backup, or is corrupt.
    #[error("the backup is damaged: {0}; use another one")]
    Damaged(String),
    /// The backup is intact, but has a format that this version cannot read.
    #[error("cannot read the backup: {0}; use the version that wrote it")]
    UnknownFormat(String),
    /// The backup's secrets cannot be encrypted or decrypted.
    #[error("{0}")]
    Sealed(String),
}
