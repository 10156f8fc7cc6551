//! Errors that prevent a node from joining a cluster.

use gslb_identity::IdentityError;
use gslb_model::Faults;

#[derive(Debug, thiserror::Error)]
pub enum JoinError {
    #[error(transparent)]
    Config(Faults),
    /// The token file is invalid, or was issued for another cluster or node.
    #[error("cannot use the token file: {0}")]
    Token(String),
    #[error("cannot use the identity directory: {0}")]
    Identity(#[from] IdentityError),
    #[error("{0}")]
    File(String),
    #[error("cannot join through any node of the cluster: {0}")]
    Unreachable(String),
    #[error("the cluster refused this node: {0}")]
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
