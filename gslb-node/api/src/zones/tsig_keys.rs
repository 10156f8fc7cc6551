//! The keys by which clients sign DNS updates.

use crate::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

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
