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
    Folder(PathBuf, io::Error),
    Listen {
        what: &'static str,
        address: SocketAddr,
        why: String,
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
            | Self::DnsCertificate(_)
            | Self::Cluster(raft::StartError::Identity(_)) => 2,
            Self::Folder(..) | Self::Cluster(raft::StartError::Open(_)) => 3,
            Self::Listen { .. } | Self::Dns(_) | Self::Cluster(_) | Self::System(_) => 1,
        }
    }
}

impl fmt::Display for StartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Log(why) => f.write_str(why),
            Self::Identity(error) => write!(f, "cannot use the node's identity: {error}"),
            Self::Name { file, identity } => {
                write!(
                    f,
                    "the configuration names node {file}, but the identity directory belongs to node {identity}"
                )
            }
            Self::Role(what) => f.write_str(what),
            Self::Folder(folder, error) => {
                write!(f, "cannot write to the data directory {}: {error}", folder.display())
            }
            Self::Listen { what, address, why } => write!(f, "{what} at {address}: {why}"),
            Self::Dns(error) => error.fmt(f),
            Self::DnsCertificate(why) => write!(f, "cannot use the files of [dns.tls]: {why}"),
            Self::Cluster(error) => write!(f, "{error}"),
            Self::System(why) => write!(f, "the operating system refused: {why}"),
        }
    }
}

impl std::error::Error for StartError {}
