//! Signed zones.

use super::{ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// Signatures that end within this time, s, were not made anew in time.
pub const SIGNATURES_LOW_S: u64 = 7 * 86_400;

/// Longer than caches keep DS records of any top-level domain, s.
pub const DS_TTL_S: u32 = 2 * 86_400;

/// The answer to `GET /v1/dnssec`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DnssecReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// By the clock of the asked node.
    pub now_ms: u64,
    /// Every zone.
    pub zones: Vec<SignedZoneLine>,
}

/// A zone, as far as signatures go.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedZoneLine {
    /// Its name.
    pub zone: String,
    /// Whether it is in the traffic file; one that is not keeps its key.
    pub is_served: bool,
    /// Its key; none: it is not signed.
    pub key: Option<ZoneKeyLine>,
    /// What the asked node saw at the parent; none: it does not look there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<ParentLine>,
}

/// The DS records at the parent of a zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ParentLine {
    /// The tags of the keys that they name.
    pub keys: Vec<u16>,
    /// The longest TTL that they had, s.
    pub ttl_s: u32,
    /// When they were seen last, ms since 1970.
    pub seen_ms: u64,
    /// Why they were not seen since.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<String>,
}

/// The key of a signed zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneKeyLine {
    /// The tag by which signatures and DS records name it.
    pub tag: u16,
    /// `ecdsap256sha256` or `ed25519`.
    pub algorithm: String,
    /// Since when the zone is signed.
    pub since_ms: u64,
    /// When the parent can have the DS record, at the earliest: until then caches hold answers without signatures.
    pub ds_from_ms: u64,
    /// Whether the parent can have it now.
    pub ds_allowed: bool,
    /// The DS record as a line of a zone file.
    pub ds: String,
    /// The DNSKEY record as a line of a zone file: a trust anchor, too.
    pub dnskey: String,
    /// Whether the names of the zone are hidden by hashes (NSEC3).
    #[serde(default)]
    pub names_hidden: bool,
    /// The keys that sign the records in its place.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone_key: Option<ZoneSigningLine>,
    /// The other key, while one replaces the other.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollover: Option<RolloverLine>,
    /// Set while the zone is being disabled.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabling: Option<DisablingLine>,
    /// How often the cluster replaces the key by itself, ms; none: only when it is told to.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every_ms: Option<u64>,
    /// When it begins to replace it next.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_rollover_ms: Option<u64>,
}

/// The keys that sign the records of a zone, but not its keys; by their tags.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneSigningLine {
    /// The one that signs; none: the key of the zone does.
    pub tag: Option<u16>,
    /// The next one, which signs once caches know it.
    pub next: Option<u16>,
    /// The one before, which caches may still need.
    pub previous: Option<u16>,
    /// When the next step is due at the earliest; none: there is only the one that signs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// How often the cluster makes a new one, ms; none: only when it is told to.
    pub every_ms: Option<u64>,
    /// When it makes the next one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_ms: Option<u64>,
}

/// The key that is published beside the one that signs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RolloverLine {
    /// Its tag.
    pub tag: u16,
    /// `next`: it will sign once caches know it; `previous`: the parent still has its DS record; `retired`: caches may
    /// still need it. One of another algorithm signs all besides, before (`signing`) and after (`leaving`) it is published.
    pub stage: RolloverStage,
    /// Since when.
    pub since_ms: u64,
    /// Until when, at the earliest; none: until the parent has the DS record of the key that signs.
    pub until_ms: Option<u64>,
}

/// How far a zone is on its way to answers without signatures.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DisablingLine {
    /// Since when its parent is asked to remove the DS record (CDS).
    pub since_ms: u64,
    /// Until when it is signed: then caches have forgotten that record and the keys; none: the parent may still have it.
    pub until_ms: Option<u64>,
}

string_enum! {
    /// The stage of a KSK rollover. See [`RolloverLine::stage`].
    pub enum RolloverStage {
        Next = "next",
        Previous = "previous",
        Retired = "retired",
        Signing = "signing",
        Leaving = "leaving",
    }
}
