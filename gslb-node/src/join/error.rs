//! Errors that prevent a node from joining a cluster.

use gslb_identity::IdentityError;
use gslb_model::Faults;
use std::fmt;

#[derive(Debug)]
pub enum JoinError {
    Config(Faults),
    /// The token file is invalid, or was issued for another cluster or node.
    Token(String),
    Identity(IdentityError),
    File(String),
    Unreachable(String),
    Refused(String),
}

impl JoinError {
    /// Returns the exit code: 1 if a later retry may succeed, 2 if the input is wrong.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Config(_) | Self::Token(_) | Self::Identity(_) => 2,
            Self::File(_) | Self::Unreachable(_) | Self::Refused(_) => 1,
        }
    }
}

impl fmt::Display for JoinError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Config(errors) => errors.fmt(f),
            Self::Token(reason) => write!(f, "cannot use the token file: {reason}"),
            Self::Identity(error) => write!(f, "cannot use the identity directory: {error}"),
            Self::File(reason) => f.write_str(reason),
            Self::Unreachable(reason) => {
                write!(f, "cannot join through any node of the cluster: {reason}")
            }
            Self::Refused(reason) => write!(f, "the cluster refused this node: {reason}"),
        }
    }
}

impl std::error::Error for JoinError {}

impl From<IdentityError> for JoinError {
    fn from(error: IdentityError) -> Self {
        Self::Identity(error)
    }
}
