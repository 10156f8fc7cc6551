//! The AF_XDP state of a node's network interfaces.

use serde::{Deserialize, Serialize};

/// The path that the UDP queries of one network interface take.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct XdpLine {
    /// The name of the interface, from `xdp` in `node.toml`.
    pub interface: String,
    /// `zero_copy` or `copy` if AF_XDP is in use. `starting`, `off` or `failed` if the sockets answer.
    pub state: XdpState,
    /// The number of receive queues that use AF_XDP.
    pub queues: usize,
    /// The number of packets that the node has received through AF_XDP since it started.
    pub packets: u64,
    /// The reason why AF_XDP failed. Absent in the other states.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

string_enum! {
    /// The AF_XDP state of a network interface.
    pub enum XdpState {
        ZeroCopy = "zero_copy",
        Copy = "copy",
        Starting = "starting",
        Off = "off",
        Failed = "failed",
    }
}

/// The body of `PUT /v1/node/xdp`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct XdpRequest {
    /// Whether the node uses AF_XDP. The setting lasts until the node restarts.
    pub on: bool,
    /// The reason for the change, which the node writes to its log.
    #[serde(default)]
    pub reason: String,
}

/// The response to `PUT /v1/node/xdp`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct XdpReply {
    /// The name of the node.
    pub node: String,
    /// The state of each configured interface after the change.
    pub interfaces: Vec<XdpLine>,
}
