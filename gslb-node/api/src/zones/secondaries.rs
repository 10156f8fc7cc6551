//! Secondary servers that transfer zones from the nodes.

use crate::{ReadLabel, RevisionText};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};

/// The response to `GET /v1/secondaries`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SecondariesReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    pub secondaries: Vec<SecondaryLine>,
    /// The last transfer of each zone to each address. Only transfers that running nodes have recorded are listed.
    pub transfers: Vec<TransferLine>,
    /// The current serial of each zone.
    pub serials: BTreeMap<String, u32>,
    /// The zones that a secondary server did not follow at the queried member's last check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub lags: Vec<LagLine>,
}

/// A secondary server, with the settings that it was added with.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SecondaryLine {
    pub name: String,
    pub zones: Vec<String>,
    pub key: Option<String>,
    pub from: Vec<String>,
    pub notify: Vec<String>,
    pub place: Option<String>,
    pub without_steered: bool,
    pub tls_only: bool,
    pub follow_health: bool,
}

/// A zone transfer that a node sent to a secondary server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TransferLine {
    pub secondary: String,
    pub zone: String,
    pub address: IpAddr,
    pub serial: u32,
    pub node: String,
    pub at_ms: u64,
}

/// A zone that a secondary server does not follow.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LagLine {
    /// The name of the secondary.
    pub secondary: String,
    /// The name of the zone.
    pub zone: String,
    /// The server's NOTIFY address; null if the secondary has none.
    pub address: Option<SocketAddr>,
    /// The server's serial, from an SOA query or else from its last transfer; null if unknown.
    pub serial: Option<u32>,
    /// The time for which the queried member has waited for the server to catch up, in ms.
    pub lag_ms: u64,
    /// `pending` (within the time allowed for a transfer), `behind` (overdue), `ahead` (the server has a newer serial)
    /// or `key` (the server rejects the TSIG key).
    pub state: LagState,
}

string_enum! {
    /// The reason why a secondary server lags. See [`LagLine::state`].
    pub enum LagState {
        Pending = "pending",
        Behind = "behind",
        Ahead = "ahead",
        Key = "key",
    }
}
