//! Keeps the keys of another side published, for resolvers that have cached its signatures or its DS record.

use crate::dnssec::{SignedZone, Zsk};
use crate::{OldFeature, State};
use gslb_model::limits::KEPT_KEYS_MAX;
use gslb_model::{DnsName, SigningAlgorithm};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A key that another side has published in a zone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct KeptKey {
    /// The public key, in the format of the DNSKEY record.
    pub public: Vec<u8>,
    pub is_ksk: bool,
    /// The private key of a KSK, encrypted with the cluster key. It signs the key RRsets, because the parent's DS record
    /// may refer to it. `None` for a ZSK, and if the other side had another cluster key.
    pub sealed: Option<Vec<u8>>,
    /// Whether the parent zone may still have a DS record for the key.
    pub awaits_parent: bool,
    /// Time at which the records that need the key have expired from caches, in ms of cluster time.
    pub until_ms: u64,
}

impl KeptKey {
    fn ksk(public: &[u8], sealed: &[u8]) -> Self {
        let (public, sealed) = (public.to_vec(), Some(sealed.to_vec()));
        Self { public, is_ksk: true, sealed, awaits_parent: true, until_ms: 0 }
    }

    fn zsk(key: &Zsk) -> Self {
        let public = key.public.clone();
        Self { public, is_ksk: false, sealed: None, awaits_parent: false, until_ms: 0 }
    }

    pub fn dnskey(&self) -> Vec<u8> {
        match self.is_ksk {
            true => SigningAlgorithm::dnskey(&self.public),
            false => Zsk { public: self.public.clone(), sealed: Vec::new() }.dnskey(),
        }
    }

    /// Returns whether the key is no longer needed at `now_ms`.
    pub fn has_expired(&self, now_ms: u64) -> bool {
        !self.awaits_parent && self.until_ms <= now_ms
    }
}

/// The keys that one side publishes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PublishedKeys {
    /// Identifies the certificate issuing key, which changes with every rotation of the cluster key.
    rotation: Option<u64>,
    zones: BTreeMap<DnsName, PublishedZone>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct PublishedZone {
    /// The zone with its active KSK. The optional parts are empty.
    signed: SignedZone,
    hides_names: bool,
    keys: Vec<KeptKey>,
    /// Time for which resolvers may cache the zone's answers, in ms.
    cached_ms: u64,
}

impl SignedZone {
    /// Returns the keys of the zone's DNSKEY RRset, except for the kept keys.
    fn own_published_keys(&self) -> Vec<KeptKey> {
        let second = self.rollover.iter().filter(|rollover| rollover.is_published());
        let mut keys = vec![KeptKey::ksk(&self.public, &self.sealed)];
        keys.extend(second.map(|key| KeptKey::ksk(&key.public, &key.sealed)));
        keys.extend(self.zone_signing.iter().flat_map(|signing| signing.keys()).map(KeptKey::zsk));
        keys
    }

    fn has_own_key(&self, public: &[u8]) -> bool {
        let mut zsks = self.zone_signing.iter().flat_map(|signing| signing.keys());
        self.public == public
            || self.rollover.as_ref().is_some_and(|rollover| rollover.public == public)
            || zsks.any(|key| key.public == public)
    }
}

impl State {
    fn key_rotation(&self) -> Option<u64> {
        let issuer = self.joining.issuer.as_ref()?;
        Some(if self.has(OldFeature::LongCertificates) { issuer.id() } else { issuer.ends_s })
    }

    /// Returns whether another side has this side's cluster key. That side may have an older format generation.
    fn can_decrypt(&self, other: &PublishedKeys) -> bool {
        [self.key_rotation(), self.joining.issuer.as_ref().map(|it| it.ends_s)]
            .contains(&other.rotation)
    }

    pub(crate) fn published_keys(&self) -> PublishedKeys {
        let zone = |(apex, signed): (&DnsName, &SignedZone)| {
            let published = PublishedZone {
                signed: SignedZone { sealed: signed.sealed.clone(), ..signed.for_observers() },
                hides_names: signed.hides_names,
                keys: [signed.own_published_keys(), signed.kept_keys.clone()].concat(),
                cached_ms: self.longest_ttl_ms(apex),
            };
            (apex.clone(), published)
        };
        PublishedKeys {
            rotation: self.key_rotation(),
            zones: self.dnssec.iter().map(zone).collect(),
        }
    }

    /// Publishes the keys that only another side has, in the zones that both sides sign.
    pub(crate) fn keep_keys(&mut self, other: &PublishedKeys) {
        let can_decrypt = self.can_decrypt(other);
        for (apex, theirs) in &other.zones {
            let Some(own) = self.dnssec.get(apex) else { continue };
            let keys: Vec<&KeptKey> =
                theirs.keys.iter().filter(|key| !own.has_own_key(&key.public)).collect();
            let until_ms = self.time_ms.saturating_add(theirs.cached_ms);
            for key in keys {
                let Some(SignedZone { kept_keys, .. }) = self.signed_zone_mut(apex) else { break };
                if let Some(kept) = kept_keys.iter_mut().find(|kept| kept.public == key.public) {
                    kept.until_ms = kept.until_ms.max(until_ms);
                } else if kept_keys.len() < KEPT_KEYS_MAX {
                    let sealed = key.sealed.clone().filter(|_| can_decrypt);
                    let until_ms = until_ms.max(key.until_ms);
                    kept_keys.push(KeptKey { sealed, until_ms, ..key.clone() });
                }
            }
        }
    }

    /// Signs the zones that only another side has signed, because their parents may already have a DS record. A zone
    /// that this side has deliberately unsigned stays unsigned.
    pub(crate) fn adopt_signed_zones(&mut self, other: &PublishedKeys) {
        // A zone whose key cannot be decrypted would not be served at all.
        if !self.can_decrypt(other) {
            return;
        }
        for (apex, theirs) in &other.zones {
            if self.dnssec.contains_key(apex) || self.has_unsigned(apex, theirs.signed.since_ms) {
                continue;
            }
            let signed = SignedZone {
                // This side has answered without signatures until now.
                unsigned_cached_until_ms: self.time_ms.saturating_add(self.longest_ttl_ms(apex)),
                hides_names: theirs.hides_names,
                ..theirs.signed.clone()
            };
            Arc::make_mut(&mut self.dnssec).insert(apex.clone(), signed);
        }
    }
}
