//! Dynamic records, and the TSIG keys that sign DNS updates.

use crate::{ReadLabel, RevisionText};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The response to `GET /v1/records`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RecordsReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// All dynamic records, which are stored separately from the traffic file.
    pub records: Vec<RecordLine>,
}

/// A dynamic record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RecordLine {
    /// The zone that contains the record.
    pub zone: String,
    /// The owner name of the record.
    pub name: String,
    /// The TTL in seconds.
    pub ttl: u32,
    /// The record type, such as `TXT`.
    #[serde(rename = "type")]
    pub rtype: String,
    /// The record data, in zone file syntax.
    pub data: String,
    /// The reason why the record is not served; null if it is served.
    pub hidden: Option<String>,
}

/// The response to `GET /v1/keys`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KeysReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// All TSIG keys, without their secrets.
    pub keys: Vec<KeyLine>,
}

/// A TSIG key, without its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct KeyLine {
    /// The name of the key.
    pub name: String,
    /// The HMAC algorithm of the key.
    pub algorithm: String,
    /// The zones that the key may update.
    pub zones: Vec<String>,
    /// The names that the key may update. If empty, all names are allowed.
    pub names: Vec<String>,
    /// The record types that the key may update. If empty, all types are allowed.
    pub types: Vec<String>,
    /// Whether the key may transfer its zones (AXFR).
    pub transfer: bool,
    /// The user who added the key.
    pub by: String,
    /// The time at which the key was added, in ms since 1970.
    pub at_ms: u64,
}
