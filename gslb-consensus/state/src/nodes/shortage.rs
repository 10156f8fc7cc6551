//! The resources without which a node cannot open a socket.

use serde::{Deserialize, Serialize};

/// A resource that a node lacks, so that a failed connection shows nothing about the other end.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum Shortage {
    /// File descriptors.
    Descriptors,
    /// Ephemeral ports.
    Ports,
    /// Kernel memory for sockets.
    Memory,
    /// The kernel's support for IPv4 or IPv6, or a source address of that family.
    AddressFamily,
}

impl Shortage {
    /// Describes what is missing, as in "the node has ...".
    pub fn describe(self) -> &'static str {
        match self {
            Self::Descriptors => "no free file descriptor",
            Self::Ports => "no free port",
            Self::Memory => "no memory for sockets",
            Self::AddressFamily => "no usable address of one IP version, usually IPv6",
        }
    }
}
