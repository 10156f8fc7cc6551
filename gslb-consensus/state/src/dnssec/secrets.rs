//! Access to the private DNSSEC keys, which the replicated state stores encrypted with the cluster key.

use crate::State;
use crate::dnssec::SignedZone;
use gslb_model::DnsName;
use std::sync::Arc;

impl State {
    /// Returns the public key and the encrypted private key of every key of every signed zone.
    pub fn zone_secrets<'s>(&'s self) -> Vec<(&'s [u8], &'s [u8])> {
        let keys = |signed: &'s SignedZone| {
            let second = signed.rollover.iter().map(|key| (&key.public[..], &key.sealed[..]));
            let zsks = signed.zone_signing.iter().flat_map(|signing| signing.keys());
            let zsks = zsks.map(|key| (&key.public[..], &key.sealed[..]));
            let kept = signed.kept_keys.iter();
            let kept = kept.filter_map(|key| Some((&key.public[..], key.sealed.as_deref()?)));
            let own = std::iter::once((&signed.public[..], &signed.sealed[..]));
            own.chain(second).chain(zsks).chain(kept)
        };
        self.dnssec.values().flat_map(keys).collect()
    }

    /// Re-encrypts every private key with `seal`, which receives the public key and the encrypted private key. If
    /// `seal` returns `None`, the key stays unchanged. Returns the zones in which at least one key could not be
    /// re-encrypted.
    pub fn seal_zone_secrets(
        &mut self,
        mut seal: impl FnMut(&[u8], &[u8]) -> Option<Vec<u8>>,
    ) -> Vec<DnsName> {
        let mut failed_zones = Vec::new();
        let mut each =
            |zone: &DnsName, public: &[u8], sealed: &mut Vec<u8>| match seal(public, sealed) {
                Some(resealed) => *sealed = resealed,
                None if failed_zones.last() == Some(zone) => {}
                None => failed_zones.push(zone.clone()),
            };
        for (zone, signed) in Arc::make_mut(&mut self.dnssec) {
            each(zone, &signed.public, &mut signed.sealed);
            if let Some(rollover) = &mut signed.rollover {
                each(zone, &rollover.public, &mut rollover.sealed);
            }
            for key in signed.zone_signing.iter_mut().flat_map(|signing| signing.keys_mut()) {
                each(zone, &key.public, &mut key.sealed);
            }
            for key in &mut signed.kept_keys {
                if let Some(sealed) = &mut key.sealed {
                    each(zone, &key.public, sealed);
                }
            }
        }
        failed_zones
    }
}
