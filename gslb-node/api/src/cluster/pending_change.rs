//! The state of a node that does not serve the latest revision in full.

use crate::revision;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The progress of a node that has not activated a large change yet.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PendingChange {
    /// The revision up to which it serves health, drains and weights.
    #[serde(with = "revision")]
    pub traffic_served: Revision,
    /// The parts whose latest version has killed the node twice. It serves their last versions that worked.
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub failed: BTreeSet<ServingPart>,
}

/// A part of the state that a node builds in the background.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum ServingPart {
    /// The traffic file.
    Configuration,
    /// The DNSSEC keys.
    Keys,
    /// The GeoIP files that were rolled out.
    Geoip,
    /// The table of measured latency.
    Latency,
    /// Dynamic records and the records of secondary zones.
    Records,
}
