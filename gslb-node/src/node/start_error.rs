//! The errors that prevent a node from starting, and their exit codes.

use gslb_consensus::raft;
use gslb_identity::IdentityError;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::path::PathBuf;

use gslb_serve::ServeError;

#[derive(Debug)]
pub enum StartError {
    Log(String),
    Identity(IdentityError),
    /// The node name in the configuration file differs from the name in the identity.
    Name {
        file: String,
        identity: String,
    },
    /// The configuration file has settings that do not fit the node's role as a member or an observer.
    Role(&'static str),
    /// The configuration file of a witness has settings that only a serving node can use.
    Witness(String),
    Directory(PathBuf, io::Error),
    Listen {
        what: &'static str,
        address: SocketAddr,
        reason: String,
    },
    Dns(ServeError),
    DnsCertificate(String),
    Cluster(raft::StartError),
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

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(reason) | Self::Witness(reason) => f.write_str(reason),
            Self::Identity(error) => write!(f, "cannot use the node's identity: {error}"),
            Self::Name { file, identity } => {
                write!(
                    f,
                    "the configuration names node {file}, but the identity directory belongs to node {identity}"
                )
            }
            Self::Role(message) => f.write_str(message),
            Self::Directory(directory, error) => {
                write!(f, "cannot write to the data directory {}: {error}", directory.display())
            }
            Self::Listen { what, address, reason } => write!(f, "{what} at {address}: {reason}"),
            Self::Dns(error) => error.fmt(f),
            Self::DnsCertificate(reason) => {
                write!(f, "cannot use the files of [dns.tls]: {reason}")
            }
            Self::Cluster(error) => write!(f, "{error}"),
            Self::System(reason) => write!(f, "the operating system refused: {reason}"),
        }
    }
}

impl std::error::Error for StartError {}
