//! Prepares the steered answers, keys and zones that are transferred to secondary servers.

use crate::zones::{Zones, lock};
use gslb_data_path::compile::explain::client_in;
use gslb_data_path::compile::{SteeredRecords, ZoneCopy, ZoneKeys};
use gslb_model::digest::sha256;
use gslb_model::zone::Records;
use gslb_model::{Config, DnsName};
use gslb_state::State;
use gslb_state::secondaries::{Client, Secondary};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// An address that no GeoIP database contains.
const UNKNOWN_CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// How long the steered answers and keys that were compiled for transfers are reused. They must expire because GeoIP
/// data and signature validity periods change without a new revision.
const REUSE_FOR: Duration = Duration::from_secs(10);

pub(crate) struct Prepared {
    made: Instant,
    state: Arc<State>,
    /// The configuration as it is served.
    config: Arc<Config>,
    keys: Arc<ZoneKeys>,
    steered: BTreeMap<Client, SteeredRecords>,
}

impl Zones {
    /// Returns the steered answers and keys for zone transfers at `state`. The result is cached, and is reused for all
    /// zones while it stays valid. Blocks while it compiles.
    pub(crate) fn prepared(&self, state: &Arc<State>) -> Result<Arc<Prepared>, String> {
        let mut last = lock(&self.prepared);
        if let Some(known) = last.as_ref().filter(|known| known.is_valid_for(state)) {
            return Ok(Arc::clone(known));
        }
        Ok(Arc::clone(last.insert(Arc::new(Prepared::new(self, state)?))))
    }
}

impl Prepared {
    /// Compiles the steered answers for all secondaries, as if all endpoints were healthy. Blocks while it compiles.
    pub(crate) fn new(zones: &Zones, state: &Arc<State>) -> Result<Self, String> {
        let (published, keys) = zones.serving.compile_detached(&state.if_all_healthy())?;
        let (config, geoip) = (state.served_config(), zones.geoip.table());
        let records = |client: Client| {
            let address = match client {
                Client::Unknown => UNKNOWN_CLIENT,
                Client::In(country) => client_in(&geoip, country).unwrap_or(UNKNOWN_CLIENT),
                Client::At(address) => address,
            };
            (client, published.steered_records(&config, address))
        };
        let clients: BTreeSet<Client> =
            state.secondaries.values().filter_map(|secondary| secondary.steered).collect();
        let steered = clients.into_iter().map(records).collect();
        Ok(Self { made: Instant::now(), state: Arc::clone(state), config, keys, steered })
    }

    fn is_valid_for(&self, state: &State) -> bool {
        let is_reusable = || {
            self.made.elapsed() < REUSE_FOR
                && Arc::ptr_eq(&self.state.dynamic_records, &state.dynamic_records)
                && self.state.record_rules() == state.record_rules()
                && Arc::ptr_eq(&self.state.transfer_digests, &state.transfer_digests)
                && !transfers_may_differ(&self.state, state)
        };
        self.state.revision() == state.revision() || is_reusable()
    }

    /// Returns the zone as `secondary` receives it at `state`. The prepared data must be valid for `state`. Blocks
    /// while it copies and signs.
    pub(crate) fn copy(
        &self,
        state: &State,
        apex: &DnsName,
        secondary: &Secondary,
    ) -> Result<ZoneCopy, String> {
        let transferred = state.served_secondary_zone(apex);
        let zone =
            transferred.as_ref().or(self.config.zones.get(apex)).ok_or("there is no such zone")?;
        let serial = state.serials.get(apex).copied().unwrap_or_default();
        let key = self.keys.get(apex).map(|key| key.as_ref().ok_or("its key cannot be opened"));
        let none = Records::default();
        let steered = self.steered(apex, secondary).unwrap_or(&none);
        ZoneCopy::new(zone, serial, steered, key.transpose()?, state.dnames_hide_names(apex))
            .map_err(|error| error.to_string())
    }

    /// Returns a digest of the steered answers and keys in the transfers of a zone, or `None` if there are none.
    /// Ordinary records are omitted, because changing them raises the serial anyway.
    pub(crate) fn digest(&self, apex: &DnsName) -> Option<[u8; 32]> {
        let mut bytes = Vec::new();
        for (name, secondary) in
            self.state.secondaries.iter().filter(|(_, secondary)| secondary.has(apex))
        {
            if let Some(records) = self.steered(apex, secondary) {
                bytes.extend(name.as_bytes());
                bytes.extend(sha256(records.packed()));
            }
            if let Some(Some(key)) = self.keys.get(apex) {
                bytes.extend(key.digest());
            }
        }
        (!bytes.is_empty()).then(|| sha256(&bytes))
    }

    fn steered(&self, apex: &DnsName, secondary: &Secondary) -> Option<&Records> {
        self.steered.get(&secondary.steered?)?.get(apex)
    }
}

/// Returns whether the steered answers or the keys in transfers may differ between two states.
pub(crate) fn transfers_may_differ(old: &State, new: &State) -> bool {
    !(Arc::ptr_eq(&old.config, &new.config)
        && Arc::ptr_eq(&old.weights, &new.weights)
        && Arc::ptr_eq(&old.overrides, &new.overrides)
        && old.has_same_hosts(new)
        && Arc::ptr_eq(&old.latency, &new.latency)
        && Arc::ptr_eq(&old.places, &new.places)
        && Arc::ptr_eq(&old.dnssec, &new.dnssec)
        && Arc::ptr_eq(&old.secondaries, &new.secondaries)
        && !secondary_zones_differ(old, new))
}

/// Returns whether the secondary zones changed in a way that may affect their transfer digests.
///
/// Adding or removing a secondary zone always counts. Changed records only count in a zone with steered names or
/// signatures, because the digests of other zones do not depend on their records.
fn secondary_zones_differ(old: &State, new: &State) -> bool {
    old.secondary_zones.differing(&new.secondary_zones).any(|changed| {
        let (Some(was), Some(is)) = (changed.old, changed.new) else { return true };
        let is_steered = new.config.steered_names_in(changed.key).next().is_some();
        (is_steered || new.dnssec.contains_key(changed.key)) && !was.serves_same_as(is)
    })
}
