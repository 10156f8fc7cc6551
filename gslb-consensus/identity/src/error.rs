//! Errors from creating, loading or using an identity.

use std::fmt;
use std::path::{Path, PathBuf};

#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// A file could not be read or written.
    #[error("{}: {source}", .path.display())]
    File { path: PathBuf, source: std::io::Error },
    /// A file exists, but its content is invalid.
    #[error("{}: {reason}", .path.display())]
    Broken { path: PathBuf, reason: String },
    /// A name is not valid for use in a certificate.
    #[error("the name \"{given}\" {rule}")]
    Name { given: String, rule: &'static str },
    /// A certificate was not issued by this cluster, or contains no role.
    #[error("certificate refused: {0}")]
    Certificate(String),
    /// Creating a key, a certificate or a TLS configuration failed.
    #[error("keys or certificates: {0}")]
    Crypto(String),
}

impl IdentityError {
    /// Wraps an I/O error together with the path, which the system's error does not include.
    pub(crate) fn file(path: &Path, source: std::io::Error) -> Self {
        Self::File { path: path.to_path_buf(), source }
    }

    pub(crate) fn broken(path: &Path, reason: impl fmt::Display) -> Self {
        Self::Broken { path: path.to_path_buf(), reason: reason.to_string() }
    }
}

/// Wraps a library error about keys, certificates or TLS configuration.
pub(crate) fn crypto(error: impl fmt::Display) -> IdentityError {
    IdentityError::Crypto(error.to_string())
}

/// Returns the error for a rejected certificate.
pub(crate) fn refused(reason: impl fmt::Display) -> IdentityError {
    IdentityError::Certificate(reason.to_string())
}
