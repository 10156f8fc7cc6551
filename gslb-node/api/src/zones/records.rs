//! Dynamic records, and the TSIG keys that sign DNS updates.

use crate::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/records`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordsReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// Every record that was set beside the traffic file.
    pub records: Vec<RecordLine>,
}

/// One record.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordLine {
    /// The zone that it is in.
    pub zone: String,
    /// Its name.
    pub name: String,
    /// Its TTL, seconds.
    pub ttl: u32,
    /// Its type, as `TXT`.
    #[serde(rename = "type")]
    pub rtype: String,
    /// Its data, as in a zone file.
    pub data: String,
    /// Why it is not served; none: it is.
    pub hidden: Option<String>,
}

/// The answer to `GET /v1/keys`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeysReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// Every key, without its secret.
    pub keys: Vec<KeyLine>,
}

/// One key.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeyLine {
    /// Its name.
    pub name: String,
    /// Its algorithm.
    pub algorithm: String,
    /// The zones that it may change.
    pub zones: Vec<String>,
    /// The names there; none: all.
    pub names: Vec<String>,
    /// The types; none: all.
    pub types: Vec<String>,
    /// Whether it may read them by a transfer (AXFR).
    pub transfer: bool,
    /// Who added it.
    pub by: String,
    /// When.
    pub at_ms: u64,
}
