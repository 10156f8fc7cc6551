//! The replicated state of a signed zone.

use super::{Disabling, KeptKey, KeyPlan, Rollover, ZoneSigning};
use crate::State;
use crate::formats::optional;
use gslb_model::{DnsName, SigningAlgorithm};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

pub type SignedZones = BTreeMap<DnsName, SignedZone>;

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedZone {
    pub algorithm: SigningAlgorithm,
    /// The public key, in the format of the DNSKEY record.
    pub public: Vec<u8>,
    /// The private key, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    pub since_ms: u64,
    /// Time at which all unsigned answers will have expired from caches, in ms of cluster time.
    pub unsigned_cached_until_ms: u64,
    /// Whether the parent may publish the DS record, because every node has served signatures for long enough.
    pub ds_allowed: bool,

    /// The second key during a KSK rollover.
    #[serde(with = "optional")]
    pub rollover: Option<Rollover>,
    /// Whether the zone uses NSEC3 instead of NSEC for denial of existence.
    #[serde(with = "optional")]
    pub hides_names: bool,
    /// The ZSKs, if the zone uses a separate key to sign its records.
    #[serde(with = "optional")]
    pub zone_signing: Option<ZoneSigning>,
    #[serde(with = "optional")]
    pub key_plan: Option<KeyPlan>,
    /// Set while DNSSEC is being disabled. The zone stays signed meanwhile, so that resolvers with cached keys can
    /// still validate it.
    #[serde(with = "optional")]
    pub disabling: Option<Disabling>,
    /// The keys of another side that has rejoined after a takeover.
    #[serde(with = "optional")]
    pub kept_keys: Vec<KeptKey>,
}

impl SignedZone {
    pub fn dnskey(&self) -> Vec<u8> {
        SigningAlgorithm::dnskey(&self.public)
    }

    /// Returns a copy for observers, with the public key and signing status but no private keys.
    pub(crate) fn for_observers(&self) -> Self {
        Self {
            algorithm: self.algorithm,
            public: self.public.clone(),
            since_ms: self.since_ms,
            unsigned_cached_until_ms: self.unsigned_cached_until_ms,
            ds_allowed: self.ds_allowed,
            ..Self::default()
        }
    }
}

impl State {
    pub(super) fn signed_zone_mut(&mut self, zone: &DnsName) -> Option<&mut SignedZone> {
        Arc::make_mut(&mut self.dnssec).get_mut(zone)
    }
}
