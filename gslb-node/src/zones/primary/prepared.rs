//! Prepares the steered answers, keys and zones that are transferred to secondary servers.

use super::failover::with_failovers;
use crate::zones::Zones;
use gslb_data_path::compile::explain::client_in;
use gslb_data_path::compile::{Published, SteeredRecords, ZoneCopy, ZoneKeys};
use gslb_model::digest::sha256;
use gslb_model::zone::Records;
use gslb_model::{Config, DnsName};
use gslb_state::secondaries::{Client, Secondary};
use gslb_state::{Feature, State};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// An address that no GeoIP database contains.
const UNKNOWN_CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::UNSPECIFIED);

/// How long the steered answers and keys that were compiled for transfers are reused. They must expire because GeoIP
/// data changes without a new revision.
const REUSE_FOR: Duration = Duration::from_secs(10);

pub(crate) struct Prepared {
    made: Instant,
    /// The state as if all endpoints were healthy.
    pub(super) state: State,
    /// The configuration as it is served.
    config: Arc<Config>,
    keys: Arc<ZoneKeys>,
    pub(super) steered: BTreeMap<Client, SteeredRecords>,
}

impl Zones {
    /// Returns the steered answers and keys for zone transfers at `state`. The result is cached, and is reused for all
    /// zones while it stays valid. Blocks while it compiles.
    pub(crate) fn prepared(&self, state: &Arc<State>) -> Result<Arc<Prepared>, String> {
        let mut last = self.prepared.lock();
        let is_valid =
            |it: &&Arc<Prepared>| it.state.revision() == state.revision() || it.is_fresh_for(state);
        if let Some(known) =
            last.as_ref().filter(is_valid).filter(|it| !it.has_new_period(self, state))
        {
            return Ok(Arc::clone(known));
        }
        Ok(Arc::clone(last.insert(Arc::new(Prepared::new(self, state)?))))
    }
}

impl Prepared {
    /// Compiles the steered answers for all secondaries, as if all endpoints were healthy. Blocks while it compiles.
    pub(crate) fn new(zones: &Zones, state: &State) -> Result<Self, String> {
        let (state, config) = (state.if_all_healthy(), state.served_config());
        let (published, keys) = zones.serving.compile_detached(&state)?;
        let steered = answers(zones, &published, &state, &config)?;
        Ok(Self { made: Instant::now(), state, config, keys, steered })
    }

    /// Compiles the answers that the nodes give the client of each secondary in a state with other health.
    pub(super) fn answers_in(
        &self,
        zones: &Zones,
        state: &State,
    ) -> Result<BTreeMap<Client, SteeredRecords>, String> {
        let (published, _) = zones.serving.compile_detached(state)?;
        answers(zones, &published, state, &self.config)
    }

    /// Returns whether the signatures of these keys are outdated, because time has passed or the clocks were set.
    pub(super) fn has_new_period(&self, zones: &Zones, state: &State) -> bool {
        zones.serving.keys.has_new_period(state, &self.keys)
    }

    pub(super) fn is_fresh_for(&self, state: &State) -> bool {
        self.made.elapsed() < REUSE_FOR
            && Arc::ptr_eq(&self.state.transfer_digests, &state.transfer_digests)
            && has_same_inputs(&self.state, &state.if_all_healthy())
    }

    /// Returns the records of the steered names that `secondary` receives for a zone at `state`.
    pub(super) fn steered_records(
        &self,
        state: &State,
        apex: &DnsName,
        secondary: &Secondary,
    ) -> Cow<'_, Records> {
        match (self.steered(apex, secondary), secondary.steered) {
            (Some(usual), Some(client)) if secondary.follows_health => {
                Cow::Owned(with_failovers(usual, &state.failover_answers, apex, client))
            }
            (usual, _) => usual.map(Cow::Borrowed).unwrap_or_default(),
        }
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
        let steered = &self.steered_records(state, apex, secondary);
        ZoneCopy::new(zone, serial, steered, key.transpose()?, state.dnames_hide_names(apex))
            .map_err(|error| error.to_string())
    }

    /// Returns a digest of the usual answers and keys in the transfers of a zone, or `None` if there are none.
    /// Ordinary records are omitted, because changing them raises the serial anyway.
    pub(crate) fn digest(&self, apex: &DnsName) -> Option<[u8; 32]> {
        let mut bytes = Vec::new();
        for (name, secondary) in
            self.state.secondaries.iter().filter(|(_, secondary)| secondary.has(apex))
        {
            if let Some(records) = self.steered(apex, secondary) {
                bytes.extend(name.as_bytes());
                bytes.extend(sha256(records.packed()));
                bytes.extend(secondary.follows_health.then_some(1_u8));
            }
            if let Some(Some(key)) = self.keys.get(apex) {
                bytes.extend(key.digest());
            }
        }
        (!bytes.is_empty()).then(|| sha256(&bytes))
    }

    /// Returns the records of the steered names that `secondary` receives for a zone while all endpoints are healthy.
    pub(super) fn steered(&self, apex: &DnsName, secondary: &Secondary) -> Option<&Records> {
        self.steered.get(&secondary.steered?)?.get(apex)
    }
}

/// Returns the answers for the client of each secondary.
fn answers(
    zones: &Zones,
    published: &Published,
    state: &State,
    config: &Config,
) -> Result<BTreeMap<Client, SteeredRecords>, String> {
    let clients: BTreeSet<Client> =
        state.secondaries.values().filter_map(|secondary| secondary.steered).collect();

    let mut answers = BTreeMap::new();
    for client in clients {
        let address = match client {
            Client::Unknown => UNKNOWN_CLIENT,
            Client::In(country) => {
                client_in(&zones.geoip.table(), country).unwrap_or(UNKNOWN_CLIENT)
            }
            Client::At(address) => address,
        };
        let records = if state.has(Feature::FencedSecondaries) {
            let narrowed = published.within_fences(state, &zones.geoip.database(state), address);
            narrowed.map_err(|error| error.to_string())?.steered_records(config, address)
        } else {
            published.steered_records(config, address)
        };
        answers.insert(client, records);
    }
    Ok(answers)
}

/// Returns whether two states have the same secondaries and the same inputs of answers, apart from the serials.
pub(super) fn has_same_inputs(old: &State, new: &State) -> bool {
    let new = State { serials: Arc::clone(&old.serials), ..new.clone() };
    old.has_same_structure(&new) && old.has_same_traffic(&new) && old.secondaries == new.secondaries
}
