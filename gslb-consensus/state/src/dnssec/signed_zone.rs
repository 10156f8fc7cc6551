//! The agreed state of a signed zone.

use super::{Disabling, KeyPlan, Rollover, ZoneSigning};
use crate::State;
use gslb_model::{DnsName, SigningAlgorithm};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

pub type SignedZones = BTreeMap<DnsName, SignedZone>;

/// A signed zone. Observers are told of the first part alone, and in snapshots each field of the rest has a map of its own.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedZone {
    pub algorithm: SigningAlgorithm,
    /// The public key, as the DNSKEY record has it.
    pub public: Vec<u8>,
    /// The private key, sealed under the cluster key.
    pub sealed: Vec<u8>,
    pub since_ms: u64,
    /// When caches have forgotten the unsigned zone, ms of agreed time.
    pub forgotten_ms: u64,
    /// Whether the parent may have the DS record: every node has answered with signatures for long enough.
    pub ds_allowed: bool,

    /// The second key, while one is being replaced.
    #[serde(skip)]
    pub rollover: Option<Rollover>,
    /// Whether hashes of names prove what does not exist (NSEC3).
    #[serde(skip)]
    pub hides_names: bool,
    /// The keys of the records, if they have their own.
    #[serde(skip)]
    pub zone_signing: Option<ZoneSigning>,
    #[serde(skip)]
    pub key_plan: Option<KeyPlan>,
    /// Set while it is signed only until caches need it no more.
    #[serde(skip)]
    pub disabling: Option<Disabling>,
}

impl SignedZone {
    pub fn dnskey(&self) -> Vec<u8> {
        SigningAlgorithm::dnskey(&self.public)
    }

    /// What observers are told: that it is signed, and with which public key.
    pub(crate) fn for_observers(&self) -> Self {
        Self {
            algorithm: self.algorithm,
            public: self.public.clone(),
            since_ms: self.since_ms,
            forgotten_ms: self.forgotten_ms,
            ds_allowed: self.ds_allowed,
            ..Self::default()
        }
    }
}

impl State {
    pub(super) fn signed_zone(&mut self, zone: &DnsName) -> Option<&mut SignedZone> {
        Arc::make_mut(&mut self.dnssec).get_mut(zone)
    }
}
