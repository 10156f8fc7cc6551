//! Errors from reading or writing a backup.

use std::fmt;
use std::path::PathBuf;

#[derive(Debug)]
pub enum BackupError {
    /// A file operation failed.
    File { path: PathBuf, source: std::io::Error },
    /// The file is not a backup, or is corrupt.
    Damaged(String),
    /// The backup is intact, but has a format that this version cannot read.
    UnknownFormat(String),
    /// The backup's secrets cannot be encrypted or decrypted.
    Sealed(String),
}

impl fmt::Display for BackupError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, source } => write!(f, "{}: {source}", path.display()),
            Self::Damaged(reason) => write!(f, "the backup is damaged: {reason}; use another one"),
            Self::Sealed(reason) => f.write_str(reason),
            Self::UnknownFormat(reason) => {
                write!(f, "cannot read the backup: {reason}; use the version that wrote it")
            }
        }
    }
}

impl std::error::Error for BackupError {}
