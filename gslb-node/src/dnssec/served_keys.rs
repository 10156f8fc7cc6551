//! Tracks how long this node has served the current keys of each signed zone.

use gslb_api::{ServedZone, SigningReport};
use gslb_data_path::compile::{ZoneKeys, signing};
use gslb_model::DnsName;
use gslb_model::digest::{hex, sha256};
use gslb_model::limits::CACHED_MS_MAX;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// Maximum number of zones whose key age is reported individually. An unlisted zone has had its keys at least as long
/// as any listed zone.
const CHANGED_MAX: usize = 1_000;
/// Longest time for which any record is cached. Older key changes need not be reported individually.
const CACHE_TIME_MAX: Duration = Duration::from_millis(CACHED_MS_MAX);

/// The keys that are served, and the time since when each has been served.
#[derive(Default)]
pub(crate) struct ServedKeys {
    keys: Arc<ZoneKeys>,
    /// The start of the key age for all zones that are not listed in `changed`. These zones have been served with their
    /// current keys since this time. `None` before the first keys are served.
    since: Option<Instant>,
    /// The zones whose keys changed most recently, newest first.
    changed: VecDeque<(DnsName, Instant)>,
}

fn dnskey_bytes(key: Option<&signing::ZoneKey>) -> Vec<u8> {
    let Some(key) = key else { return Vec::new() };
    let others = key.zsk.iter().chain(key.second_full_signer());
    key.dnskeys().chain(others.map(|other| &*other.dnskey)).flatten().copied().collect()
}

impl ServedKeys {
    pub(crate) fn record(&mut self, keys: &Arc<ZoneKeys>, now: Instant) {
        let before = std::mem::replace(&mut self.keys, Arc::clone(keys));
        if self.since.is_none() {
            self.since = Some(now);
            return;
        }
        if Arc::ptr_eq(&before, keys) {
            return;
        }
        for (zone, key) in keys.iter() {
            let is_same = before.get(zone).is_some_and(|previous| {
                dnskey_bytes(previous.as_ref()) == dnskey_bytes(key.as_ref())
            });
            if !is_same {
                self.changed.retain(|(listed, _)| listed != zone);
                self.changed.push_front((zone.clone(), now));
            }
        }
        let is_old = |entry: Option<&(DnsName, Instant)>| {
            entry.is_some_and(|(_, at)| now.saturating_duration_since(*at) > CACHE_TIME_MAX)
        };
        while self.changed.len() > CHANGED_MAX || is_old(self.changed.back()) {
            self.since = self.changed.pop_back().map(|(_, at)| at);
        }
    }

    /// Returns the zones that have no key and are therefore answered with SERVFAIL.
    pub(crate) fn zones_without_key(&self) -> Vec<DnsName> {
        let without = self.keys.iter().filter(|(_, key)| key.is_none());
        without.map(|(zone, _)| zone.clone()).collect()
    }

    /// Returns the report about the served keys at `time_s`, in seconds since the Unix epoch. Returns `None` if no zone
    /// is signed.
    pub(crate) fn report(&self, time_s: u64, now: Instant) -> Option<SigningReport> {
        let ends_s = self.keys.values().flatten().map(|key| u64::from(key.expiration)).min()?;
        let mut hash_input = Vec::new();
        for (zone, key) in self.keys.iter() {
            hash_input.extend(zone.wire());
            hash_input.extend(dnskey_bytes(key.as_ref()));
        }
        let for_s = |at: Instant| now.saturating_duration_since(at).as_secs();
        let changed = self.changed.iter();
        let changed =
            changed.map(|(zone, at)| ServedZone { zone: zone.to_string(), for_s: for_s(*at) });
        Some(SigningReport {
            keys: hex(&sha256(&hash_input)),
            valid_from_s: self.keys.values().flatten().map(|key| key.inception.into()).max(),
            valid_until_s: ends_s,
            ends_in_s: ends_s.saturating_sub(time_s),
            for_s: self.since.map_or(0, for_s),
            changed: changed.collect(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dnssec::signatures::feed::FedSigner;

    fn key(dnskey: u16, expiration: u32) -> Option<signing::ZoneKey> {
        Some(signing::ZoneKey {
            dnskey: dnskey.to_be_bytes().as_slice().into(),
            inception: 0,
            expiration,
            cds: signing::Cds::None,
            uses_nsec3: false,
            signer: FedSigner::strict(&Arc::default()),
            second: None,
            zsk: None,
            published_zsk: None,
            kept: Vec::new(),
        })
    }

    fn zone(number: usize) -> DnsName {
        format!("z{number}.example").parse().unwrap()
    }

    #[test]
    fn key_age_is_per_zone_and_survives_resigning() {
        let begin = Instant::now();
        let at = |s: u64| begin + Duration::from_secs(s);
        let mut served = ServedKeys::default();
        assert_eq!(served.report(0, begin), None);
        let mut keys: ZoneKeys = (0..3_000).map(|number| (zone(number), key(1, 900))).collect();
        served.record(&Arc::new(keys.clone()), begin);
        let ages = |served: &ServedKeys, now| {
            let report = served.report(100, now).unwrap();
            [0, 1, 2].map(|number| report.served_for_s(&zone(number)))
        };
        assert_eq!(ages(&served, at(50)), [50, 50, 50]);
        keys.insert(zone(0), key(2, 900));
        served.record(&Arc::new(keys.clone()), at(60));
        keys.insert(zone(0), key(2, 500));
        keys.insert(zone(1), key(1, 500));
        served.record(&Arc::new(keys.clone()), at(70));
        assert_eq!(ages(&served, at(100)), [40, 100, 100]);
        assert_eq!(served.report(100, at(100)).unwrap().ends_in_s, 400);
        // Change the keys of more zones than the report can list. The report must never overstate the age of a key.
        (2..3_000).for_each(|number| drop(keys.insert(zone(number), key(3, 900))));
        served.record(&Arc::new(keys), at(100));
        let report = served.report(100, at(130)).unwrap();
        assert_eq!(report.changed.len(), CHANGED_MAX);
        assert!(
            (0..3_000).all(|number| report.served_for_s(&zone(number)) == 30),
            "the reported age is never too high"
        );
    }
}
