//! Access to the private DNSSEC keys, which the replicated state stores encrypted with the cluster key.

use crate::State;
use crate::dnssec::SignedZone;
use gslb_model::DnsName;
use std::sync::Arc;

impl State {
    /// Returns the public key and the encrypted private key of every key of every signed zone.
    pub fn zone_secrets<'s>(&'s self) -> Vec<(&'s [u8], &'s [u8])> {
        let keys = |of: &'s SignedZone| {
            let second = of.rollover.iter().map(|of| (&of.public[..], &of.sealed[..]));
            let records = of.zone_signing.iter().flat_map(|of| of.keys());
            let records = records.map(|of| (&of.public[..], &of.sealed[..]));
            std::iter::once((&of.public[..], &of.sealed[..])).chain(second).chain(records)
        };
        self.dnssec.values().flat_map(keys).collect()
    }

    /// Re-encrypts every private key with `seal`, which receives the public key and the encrypted private key. Keys for
    /// which `seal` returns `None` stay unchanged, and their zones are returned.
    pub fn seal_zone_secrets(
        &mut self,
        mut seal: impl FnMut(&[u8], &[u8]) -> Option<Vec<u8>>,
    ) -> Vec<DnsName> {
        let mut lacking = Vec::new();
        let mut each =
            |zone: &DnsName, public: &[u8], sealed: &mut Vec<u8>| match seal(public, sealed) {
                Some(anew) => *sealed = anew,
                None if lacking.last() == Some(zone) => {}
                None => lacking.push(zone.clone()),
            };
        for (zone, of) in Arc::make_mut(&mut self.dnssec) {
            each(zone, &of.public, &mut of.sealed);
            if let Some(of) = &mut of.rollover {
                each(zone, &of.public, &mut of.sealed);
            }
            for of in of.zone_signing.iter_mut().flat_map(|of| of.keys_mut()) {
                each(zone, &of.public, &mut of.sealed);
            }
        }
        lacking
    }
}
