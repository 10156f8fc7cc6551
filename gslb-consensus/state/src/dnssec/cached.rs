//! Computes how long resolvers may cache the answers of a zone.

use crate::config::changes::Changes;
use crate::{OldFeature, SharedMap, State};
use gslb_model::limits::CACHED_MS_MAX;
use gslb_model::signing::KEY_TTL;
use gslb_model::{Config, DnsName, Zone};
use std::sync::Arc;

impl State {
    /// Returns how long from now resolvers may cache the zone's current DNSKEY RRset, in ms.
    pub(super) fn keys_ttl_ms(&self, zone: &DnsName) -> u64 {
        let cached_ms = self.cache_lifetime_ms(zone, |config| {
            // The SOA record of a secondary zone is not in the configuration, so assume the maximum TTL.
            let ttl = |zone: &Arc<Zone>| zone.soa().map_or(KEY_TTL, |soa| soa.ttl);
            let soa = config.zones.get(zone).map_or(0, ttl);
            u64::from(soa.min(KEY_TTL)) * 1_000
        });
        cached_ms.min(u64::from(KEY_TTL) * 1_000)
    }

    /// Returns how long from now resolvers may cache any answer of the zone, in ms. This is the zone's longest TTL.
    pub fn longest_ttl_ms(&self, zone: &DnsName) -> u64 {
        let own =
            self.dynamic_records.at_and_below(zone, zone).flat_map(|(_, records)| records.iter());
        let transferred =
            self.secondary_zones.get(zone).and_then(|secondary| secondary.zone.as_ref());
        let own = own.chain(transferred.into_iter().flat_map(|zone| zone.records.iter()));
        let own_ms = own.map(|record| u64::from(record.ttl) * 1_000).max().unwrap_or(0);
        self.cache_lifetime_ms(zone, |config| longest_ttl_ms(config, zone))
            .max(own_ms.min(CACHED_MS_MAX))
    }

    /// Records that resolvers may cache removed data of the zone for another `ttl` seconds.
    pub(crate) fn note_cached(&mut self, zone: &DnsName, ttl: u32) {
        extend_cached(Arc::make_mut(&mut self.replaced_until_ms), zone, self.time_ms, ttl);
    }

    /// Returns the greater of the configured TTL and the remaining cache lifetime of recently replaced records, in ms.
    fn cache_lifetime_ms(&self, zone: &DnsName, ttl_ms: impl Fn(&Config) -> u64) -> u64 {
        let mut longest_ms = ttl_ms(&self.config);
        self.replaced_since(self.time_ms.saturating_sub(CACHED_MS_MAX), |at_ms, config| {
            let until_ms = at_ms.saturating_add(ttl_ms(config).min(CACHED_MS_MAX));
            longest_ms = longest_ms.max(until_ms.saturating_sub(self.time_ms));
        });
        // The list of earlier configurations may not reach back as far as the longest TTL. Therefore also use the
        // stored time at which the zone's replaced records expire from caches.
        let replaced_ms = self.replaced_until_ms.get(zone).copied().unwrap_or(0);
        longest_ms.max(replaced_ms.saturating_sub(self.time_ms))
    }

    /// Records when the old records of each zone expire from caches, after a new configuration has changed or removed
    /// them.
    pub(crate) fn note_replaced(&mut self, before: &Config, changes: &Changes) {
        if !self.has(OldFeature::Dnssec) {
            return;
        }
        let now_ms = self.time_ms;
        let cached = self.replaced_until_ms.iter().filter(|(_, until_ms)| *until_ms > now_ms);
        let mut replaced = cached.cloned().collect();
        let mut note = |zone: &DnsName, ttl: u32| extend_cached(&mut replaced, zone, now_ms, ttl);
        let old = changes.old_objects(before);
        for zone in old.zones.values() {
            let longest = zone.records.iter().map(|record| record.ttl).max();
            note(&zone.name, longest.unwrap_or(0));
        }
        for name in old.names.values() {
            if let Some(zone) = before.zone_of(&name.name) {
                note(&zone.name, name.ttl);
            }
        }
        self.replaced_until_ms = Arc::new(replaced);
    }
}

/// Records that caches may keep data of `zone` for `ttl` seconds from `now_ms`.
fn extend_cached(until_ms: &mut SharedMap<DnsName, u64>, zone: &DnsName, now_ms: u64, ttl: u32) {
    let cached_ms = (u64::from(ttl) * 1_000).min(CACHED_MS_MAX);
    let recorded_ms = until_ms.get(zone).copied().unwrap_or(0);
    until_ms.insert(zone.clone(), now_ms.saturating_add(cached_ms).max(recorded_ms));
}

fn longest_ttl_ms(config: &Config, zone: &DnsName) -> u64 {
    let own = |name: &DnsName| config.zone_of(name).is_some_and(|parent| parent.name == *zone);
    let steered =
        config.names.values().filter(|steered| own(&steered.name)).map(|steered| steered.ttl);
    let records = config.zones.get(zone).into_iter().flat_map(|zone| zone.records.iter());
    let longest = records.map(|record| record.ttl).chain(steered).max();
    u64::from(longest.unwrap_or(0)) * 1_000
}
