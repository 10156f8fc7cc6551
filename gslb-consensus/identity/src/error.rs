//! Errors from creating, loading or using an identity.

use std::fmt;
use std::path::{Path, PathBuf};

#[derive(Debug)]
pub enum IdentityError {
    /// A file could not be read or written.
    File { path: PathBuf, source: std::io::Error },
    /// A file exists, but its content is invalid.
    Broken { path: PathBuf, reason: String },
    /// A name is not valid for use in a certificate.
    Name { given: String, rule: &'static str },
    /// A certificate was not issued by this cluster, or contains no role.
    Certificate(String),
    /// Creating a key, a certificate or a TLS configuration failed.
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

impl fmt::Display for IdentityError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File { path, source } => write!(f, "{}: {source}", path.display()),
            Self::Broken { path, reason } => write!(f, "{}: {reason}", path.display()),
            Self::Name { given, rule } => write!(f, "the name \"{given}\" {rule}"),
            Self::Certificate(reason) => write!(f, "certificate refused: {reason}"),
            Self::Crypto(reason) => write!(f, "keys or certificates: {reason}"),
        }
    }
}

impl std::error::Error for IdentityError {}
