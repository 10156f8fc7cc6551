//! Builds secondary zones as served: the primary's records, overridden by the steered names of the traffic file.

use crate::State;
use gslb_model::record::rtype;
use gslb_model::zone::{Records, RecordsBuilder, type_mnemonic};
use gslb_model::{Config, DnsName, RecordRef, SteeredName, Zone};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Minimum number of records in a large zone. To check the cost of a transfer, the node compiles a small zone
/// completely, but only the changes of a large zone.
const LARGE_ZONE_RECORDS: usize = 4_096;

impl State {
    /// Returns the configuration with the records of its secondary zones filled in. A zone without records is empty.
    /// Catalog zones are omitted because they must not be served (RFC 9432 6).
    pub fn with_secondary_zones(&self) -> Arc<Config> {
        if self.secondary_zones.is_empty() {
            return Arc::clone(&self.config);
        }
        let mut served = (*self.config).clone();
        for apex in self.secondary_zones.keys() {
            match self.served_secondary_zone(apex) {
                Some(zone) => served.zones.insert(apex.clone(), zone),
                None => served.zones.remove(apex),
            };
        }
        Arc::new(served)
    }

    /// Returns a secondary zone as it is served: empty if it has no records, `None` if it is a catalog.
    pub fn served_secondary_zone(&self, apex: &DnsName) -> Option<Arc<Zone>> {
        let known = self.secondary_zones.get(apex).filter(|_| !self.is_catalog(apex))?;
        let empty = || Arc::new(Zone::new(apex.clone(), Records::default()));
        Some(known.zone.as_ref().map_or_else(empty, |zone| self.under_steered_names(zone)))
    }

    /// Returns a state that answers queries as if `config` had been applied. Unlike a dry run, this checks and records
    /// nothing.
    pub fn with_config(&self, config: Arc<Config>) -> Self {
        let mut next = Self { config: Arc::clone(&config), ..self.clone() };
        next.reconcile_secondary_zones(&self.config);
        Arc::make_mut(&mut next.weights).reconcile(&config);
        for pool in self.splits.keys() {
            next.set_splits(pool, self.splits_after(pool, &config));
        }
        if !self.previous_targets.is_empty() {
            let target = |config: &Config, id: &_| Some(config.endpoint(id)?.1.target.clone());
            let previous = Arc::make_mut(&mut next.previous_targets);
            previous.retain(|id, _| target(&self.config, id) == target(&config, id));
        }
        next.resolve_own_hosts();
        if config.pools != self.config.pools || config.monitors != self.config.monitors {
            Arc::make_mut(&mut next.health).reconcile(&self.config, &config);
            next.inherit_elections(self);
            next.reconcile_elections(&self.config);
        }
        next
    }

    /// Returns a state that serves only the zone `apex`. The node compiles this state as a test, to check the cost of a
    /// transfer. `previous` is the state before the transfer.
    ///
    /// Other zones are omitted, so that they do not affect the cost. Steered names are omitted because they only make
    /// answers smaller.
    ///
    /// Returns `None` for a catalog, and for a change to a large zone, which is cheaper to compile incrementally.
    pub fn transferred_zone_alone(&self, previous: &Self, apex: &DnsName) -> Option<Self> {
        if previous.zone(apex).is_some_and(|zone| zone.records.len() >= LARGE_ZONE_RECORDS) {
            return None;
        }
        let zones = [(apex.clone(), self.served_secondary_zone(apex)?)].into();
        let signed = self.dnssec.get(apex).map(|signed| (apex.clone(), signed.clone()));
        Some(Self {
            config: Arc::new(Config { zones, ..Config::default() }),
            dnssec: Arc::new(signed.into_iter().collect()),
            ..Self::default()
        })
    }

    /// Returns this state with only the secondary zone `apex`, its steered names and their pools. Comparing two such
    /// states takes no longer in a cluster with many other zones.
    pub fn with_only_zone(&self, apex: &DnsName) -> Self {
        let all = &self.config;
        let mut config = Config { regions: all.regions.clone(), ..Config::default() };
        config.zones.extend(entry(&all.zones, apex));
        for name in all.steered_names_in(apex) {
            config.names.insert(name.name.clone(), Arc::clone(name));
            let policy = name.policy.as_ref().and_then(|id| entry(&all.policies, id));
            let fallback = policy.as_ref().and_then(|(_, policy)| policy.all_down.pool());
            for (id, pool) in name.pool_ids().chain(fallback).filter_map(|id| entry(&all.pools, id))
            {
                let monitors = pool.monitors().into_iter().chain(&pool.monitor);
                config.monitors.extend(monitors.filter_map(|id| entry(&all.monitors, id)));
                config.pools.insert(id, pool);
            }
            config.policies.extend(policy);
        }
        let known = self.secondary_zones.get(apex).map(|known| (apex.clone(), known.clone()));
        Self {
            config: Arc::new(config),
            secondary_zones: Arc::new(known.into_iter().collect()),
            dynamic_records: Arc::default(),
            ..self.clone()
        }
    }

    /// Returns a zone without the records that steered names replace.
    pub fn under_steered_names(&self, zone: &Arc<Zone>) -> Arc<Zone> {
        let mut replaced = RecordsBuilder::default();
        for name in self.config.steered_names_in(&zone.name) {
            let is_replaced =
                |record: &RecordRef<'_>| self.steered_name_replaces(name, record.rtype);
            let mut records = zone.records_of(&name.name).filter(is_replaced).peekable();
            // A hidden name is not steered, and its addresses may be the glue of the delegation.
            if records.peek().is_none() || self.occluder_of(zone, &name.name).is_some() {
                continue;
            }
            for record in records {
                // This cannot fail, because the records were packed before.
                let _ = replaced.push(record);
            }
        }
        let replaced = replaced.finish();
        if replaced.is_empty() {
            return Arc::clone(zone);
        }
        Arc::new(Zone::new(zone.name.clone(), zone.records.without(&replaced)))
    }

    pub(super) fn steered_name_replaces(&self, name: &SteeredName, record_type: u16) -> bool {
        self.config.families_of(name).alias
            || [rtype::A, rtype::AAAA, rtype::CNAME].contains(&record_type)
            || name.records.contains_key(&type_mnemonic(record_type))
    }
}

fn entry<K: Clone + Ord, V>(objects: &BTreeMap<K, Arc<V>>, id: &K) -> Option<(K, Arc<V>)> {
    objects.get(id).map(|object| (id.clone(), Arc::clone(object)))
}
