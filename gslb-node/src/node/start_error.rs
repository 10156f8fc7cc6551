//! The errors that prevent a node from starting, and their exit codes.

use gslb_consensus::raft;
use gslb_identity::IdentityError;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use gslb_serve::ServeError;

#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{0}")]
    Log(String),
    #[error("cannot use the node's identity: {0}")]
    Identity(IdentityError),
    /// The node name in the configuration file differs from the name in the identity.
    #[error(
        "the configuration names node {file}, but the identity directory belongs to node {identity}"
    )]
    Name { file: String, identity: String },
    /// The configuration file has settings that do not fit the node's role as a member or an observer.
    #[error("{0}")]
    Role(&'static str),
    /// The configuration file of a witness has settings that only a serving node can use.
    #[error("{0}")]
    Witness(String),
    #[error("cannot write to the data directory {path}: {1}", path = .0.display())]
    Directory(PathBuf, io::Error),
    #[error("{what} at {address}: {reason}")]
    Listen { what: &'static str, address: SocketAddr, reason: String },
    #[error(transparent)]
    Dns(ServeError),
    #[error("cannot use the files of [dns.tls]: {0}")]
    DnsCertificate(String),
    #[error(transparent)]
    Cluster(raft::StartError),
    #[error("the operating system refused: {0}")]
    System(String),
}

impl StartError {
    /// Returns the exit code: 1 for a system error, 2 for an invalid configuration, 3 for a storage error.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Log(_)
            | Self::Identity(_)
            | Self::Name { .. }
            | Self::Role(_)
            | Self::Witness(_)
            | Self::DnsCertificate(_)
            | Self::Cluster(raft::StartError::Identity(_)) => 2,
            Self::Directory(..) | Self::Cluster(raft::StartError::Open(_)) => 3,
            Self::Listen { .. } | Self::Dns(_) | Self::Cluster(_) | Self::System(_) => 1,
        }
    }
}
