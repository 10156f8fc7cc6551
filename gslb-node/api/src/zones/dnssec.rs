//! The DNSSEC status of zones.

use crate::{ReadLabel, RevisionText};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// Remaining signature validity, in seconds, below which re-signing is overdue.
pub const SIGNATURES_LOW_S: u64 = 7 * 86_400;

/// A DS TTL, in seconds, that is longer than any top-level domain uses.
pub const DS_TTL_S: u32 = 2 * 86_400;

/// The response to `GET /v1/dnssec`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DnssecReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970.
    pub now_ms: u64,
    /// The DNSSEC status of every zone.
    pub zones: Vec<SignedZoneLine>,
    /// True while key rollovers are paused, because nodes are lost since a takeover.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rollovers_paused: bool,
    /// The validity of the signatures that each reachable node serves.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub signatures: Vec<crate::SigningReport>,
    /// The warning of `status` about signatures that are invalid by the voters' clocks, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub invalid_signatures: Option<String>,
}

/// The DNSSEC status of a zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct SignedZoneLine {
    /// The name of the zone.
    pub zone: String,
    /// Whether the zone is in the traffic file. A zone that is removed from the file keeps its key.
    pub is_served: bool,
    /// The zone's KSK; null if the zone is not signed.
    pub key: Option<ZoneKeyLine>,
    /// The DS records that the queried node observed in the parent zone. Absent if the node does not monitor the
    /// parent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub parent: Option<ParentLine>,
}

/// The DS records observed in the parent of a zone.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ParentLine {
    /// The key tags of the DS records.
    pub keys: Vec<u16>,
    /// How resolvers judge the zone with these records: `secure`, `insecure` (they accept it as unsigned) or `bogus`
    /// (they reject every answer). A node of version 0.9 omits it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub validation: Option<DsValidation>,
    /// The tags of the keys that the records validate. Absent unless the zone is `secure`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub valid_keys: Vec<u16>,
    /// The longest observed TTL of the DS records, in seconds.
    pub ttl_s: u32,
    /// The time of the last successful lookup in the parent zone, in ms since 1970.
    pub seen_ms: u64,
    /// The error of the latest lookup. Absent if that lookup succeeded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed: Option<String>,
}

/// The KSK of a signed zone. It also signs the records, unless the zone has a separate ZSK.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ZoneKeyLine {
    /// The key tag, by which signatures and DS records identify the key.
    pub tag: u16,
    /// The algorithm of the key: `ecdsap256sha256` or `ed25519`.
    pub algorithm: String,
    /// The time since which the zone has been signed, in ms since 1970.
    pub since_ms: u64,
    /// The earliest time at which the parent may publish the DS record, in ms since 1970. Until then, caches may hold
    /// unsigned answers.
    pub ds_from_ms: u64,
    /// Whether the parent may publish the DS record now.
    pub ds_allowed: bool,
    /// The DS record, in zone file syntax.
    pub ds: String,
    /// The DNSKEY record, in zone file syntax. It can also be used as a trust anchor.
    pub dnskey: String,
    /// Whether the zone uses NSEC3, which hides its names behind hashes.
    pub names_hidden: bool,
    /// The ZSKs that sign the records instead of the KSK. Absent if the zone has a single key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone_key: Option<ZoneSigningLine>,
    /// The second KSK. Present only during a rollover.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollover: Option<RolloverLine>,
    /// The tags of the keys that stay published because the other side of a takeover had them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_tags: Vec<u16>,
    /// Those of `kept_tags` that also sign the DNSKEY RRset, so that a DS record for one of them is valid.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept_signing_tags: Vec<u16>,
    /// Present while DNSSEC is being disabled for the zone.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub disabling: Option<DisablingLine>,
    /// The interval between automatic KSK rollovers, in ms. Absent if rollovers are only started manually.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub every_ms: Option<u64>,
    /// The start time of the next automatic KSK rollover, in ms since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_rollover_ms: Option<u64>,
}

/// The key tags and rollover schedule of a zone's ZSKs.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ZoneSigningLine {
    /// The tag of the active ZSK; null if the KSK signs the records.
    pub tag: Option<u16>,
    /// The tag of the next ZSK, which starts signing once caches have it; null if there is none.
    pub next: Option<u16>,
    /// The tag of the previous ZSK, which caches may still need; null if there is none.
    pub previous: Option<u16>,
    /// The earliest time of the next rollover step, in ms since 1970. Absent if no ZSK rollover is in progress.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub until_ms: Option<u64>,
    /// The interval between automatic ZSK rollovers, in ms; null if rollovers are only started manually.
    pub every_ms: Option<u64>,
    /// The start time of the next automatic ZSK rollover, in ms since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_ms: Option<u64>,
}

/// The second KSK, which exists next to the active KSK during a rollover.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RolloverLine {
    /// The key tag of the second KSK.
    pub tag: u16,
    /// The stage of the second KSK: `next` (it starts signing once caches have it), `previous` (the parent still has
    /// its DS record) or `retired` (caches may still need it). An algorithm rollover adds two stages in which the key
    /// signs all records without being published: `signing` (before publication) and `leaving` (after withdrawal).
    pub stage: RolloverStage,
    /// The start time of the stage, in ms since 1970.
    pub since_ms: u64,
    /// The earliest end of the stage, in ms since 1970; null if the stage lasts until the parent publishes the DS
    /// record of the active key.
    pub until_ms: Option<u64>,
}

/// The progress of disabling DNSSEC for a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DisablingLine {
    /// The time since which a CDS record has requested that the parent remove the DS record, in ms since 1970.
    pub since_ms: u64,
    /// The time at which signing stops, in ms since 1970; null if the parent may still have the DS record. Signing
    /// stops once the DS record and keys have expired from caches.
    pub until_ms: Option<u64>,
}

string_enum! {
    /// The effect of the parent's DS records. See [`ParentLine::validation`].
    pub enum DsValidation {
        Secure = "secure",
        Insecure = "insecure",
        Bogus = "bogus",
    }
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
