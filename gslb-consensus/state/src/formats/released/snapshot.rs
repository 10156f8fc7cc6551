//! Snapshot formats 4 and 11 to 13. Each format appends one struct to the format before it.

use super::codec::{WriteError, write as append};
use super::format_3::StateV3;
use super::take;
use crate::addresses::{Exclusions, HostHealth};
use crate::anycast::{Anycast, SiteDrills};
use crate::audit_retention::AuditRetention;
use crate::dnssec::{Disabling, KeptKey, KeyPlan, Rollover, SignedZone, SignedZones, ZoneSigning};
use crate::emergency::Emergencies;
use crate::geoip::GeoIpRollouts;
use crate::history::{AppliedConfigs, Inverses, PendingRollback};
use crate::hosts::PreviousTargets;
use crate::latency::Latency;
use crate::legacy::Legacy;
use crate::nodes::FormerNodes;
use crate::records::DynamicRecords;
use crate::safety::UnconfirmedLoss;
use crate::secondaries::{Secondaries, TransferDigests};
use crate::secondary_zones::{Dnames, HeldTransfer, SecondaryZone, ServedLoss};
use crate::sticky::StickySeeds;
use crate::takeover::{RecentChanges, Revocations, Takeovers};
use crate::traffic::{PlannedFailures, SlowStarts};
use crate::traffic::{RuntimeWeight, WeightExpiry, WeightKey};
use crate::tsig::TsigKeys;
use crate::{
    Access, Audit, AwaitingFailback, Brakes, DesiredRoles, Drills, Generation, HealthTable,
    HealthTransitions, Hosts, Joining, NodeRecord, ObserverRecord, Override, OverrideTarget,
    ProbePause, SafetyRule, Sessions, SharedMap, Staged, State, UnknownFormat, Weights,
};
use gslb_model::{Config, DnsName, EndpointId, RegionId, Zone};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::mem;
use std::sync::Arc;

/// Appends the snapshot in the format of the state's generation, without the data of later generations. Fails if an
/// optional field is set that no released format has.
pub(crate) fn write(state: &State, bytes: &mut Vec<u8>) -> Result<(), WriteError> {
    let format = state.generation.formats().state;
    if format == 3
        && let Some(v3) = StateV3::from_state(state)
    {
        return append(&(format, v3), bytes);
    }
    append(&(format.max(4), Format4::from_state(state)), bytes)?;
    if format >= 11 {
        append(&Format11::from_state(state), bytes)?;
    }
    if format >= 12 {
        append(&Format12::from_state(state), bytes)?;
    }
    if format >= 13 {
        append(&Format13::from_state(state), bytes)?;
    }
    Ok(())
}

pub(crate) fn read(format: u8, body: &mut &[u8]) -> Result<State, UnknownFormat> {
    let mut state = State::default();
    match format {
        3 => return take::<StateV3>(body).map(State::from),
        4 | 11..=13 => take::<Format4>(body)?.put_into(&mut state),
        _ => return Err(UnknownFormat { message: format!("it has the unknown format {format}") }),
    }
    if format >= 11 {
        take::<Format11>(body)?.put_into(&mut state);
    }
    if format >= 12 {
        take::<Format12>(body)?.put_into(&mut state);
    }
    if format >= 13 {
        take::<Format13>(body)?.put_into(&mut state);
    }
    Ok(state)
}

/// Defines frozen structs with their conversions. A field is copied from and to the state's field of the same name,
/// unless `= get, put` follows.
macro_rules! layouts {
    ($($name:ident { $($field:ident: $type:ty $(= $get:expr, $put:expr)?;)+ })+) => {$(
        #[derive(Serialize, Deserialize)]
        struct $name {
            $($field: $type,)+
        }

        impl $name {
            fn from_state(state: &State) -> Self {
                $(let $field: fn(&State) -> $type = layouts!(@or $($get,)? |state| state.$field.to_owned());)+
                Self { $($field: $field(state),)+ }
            }

            fn put_into(self, state: &mut State) {
                $(let put: fn(&mut State, $type) = layouts!(@or $($put,)? |state, value| state.$field = value);
                put(state, self.$field);)+
            }
        }
    )+};
    (@or $first:expr $(, $default:expr)?) => { $first };
}

layouts! {
    Format4 {
        history: u32;
        index: u64;
        time_ms: u64;
        config: Arc<Config>;
        config_index: u64;
        serials: Arc<SharedMap<DnsName, u32>>;
        weights: Arc<Weights> = plain_weights, |state, value| state.weights = value;
        overrides: Arc<BTreeMap<OverrideTarget, Override>>;
        health: Arc<HealthTable> = unconfirmed_health, |state, value| state.health = value;
        nodes: Arc<BTreeMap<u64, NodeRecord>>;
        last_node_id: u64;
        sessions: Arc<Sessions>;
        audit: Arc<Audit>;
        access: Arc<Access>;
        desired_roles: Arc<DesiredRoles>;
        joining: Arc<Joining> = plain_invites, |state, value| state.joining = value;
        generation: Generation;
        observers: Arc<BTreeMap<u64, ObserverRecord>>;
        staged: Arc<Staged>;
        drills: Arc<Drills>;
        rules: Arc<BTreeMap<String, SafetyRule>>;
        sites: Arc<BTreeMap<u64, String>>;
        brakes: Arc<Brakes>;
        health_transitions: Arc<HealthTransitions>;
        load_shedding: Arc<BTreeMap<RegionId, u16>>;
        awaiting_failback: Arc<AwaitingFailback>;
        slow_starts: Arc<SlowStarts>;
        disputed: Arc<BTreeSet<EndpointId>>;
        failed_while_out: Arc<PlannedFailures>;
    }
    Format11 {
        dials: Vec<(WeightKey, ())> = |state| state.weights.dials().into_iter().map(|key| (key, ())).collect(),
            |state, all| for_weights(state, all, |set, ()| set.is_dial = true);
        applied: Arc<AppliedConfigs>;
        inverses: Arc<Inverses>;
        anycast: Arc<Anycast>;
        dnssec: Arc<SignedZones> = plain_signed_zones, |state, value| state.dnssec = value;
        rollovers: ByZone<Rollover> = |state| by_zone(state, |zone| zone.rollover.clone()),
            |state, all| for_zones(state, all, |zone, value| zone.rollover = Some(value));
        site_drills: Arc<SiteDrills>;
        hiding_names: ByZone<()> = |state| by_zone(state, |zone| zone.hides_names.then_some(())),
            |state, all| for_zones(state, all, |zone, ()| zone.hides_names = true);
        zone_signing: ByZone<ZoneSigning> = |state| by_zone(state, |zone| zone.zone_signing.clone()),
            |state, all| for_zones(state, all, |zone, value| zone.zone_signing = Some(value));
        key_plans: ByZone<KeyPlan> = |state| by_zone(state, |zone| zone.key_plan),
            |state, all| for_zones(state, all, |zone, value| zone.key_plan = Some(value));
        replaced_until_ms: Arc<SharedMap<DnsName, u64>>;
    }
    Format12 {
        confirmations: Confirmations = confirmations, |state, all| confirm(&mut state.health, &all, true);
        secrets_withheld: Arc<BTreeSet<EndpointId>>;
        disabling: ByZone<Disabling> = |state| by_zone(state, |zone| zone.disabling),
            |state, all| for_zones(state, all, |zone, value| zone.disabling = Some(value));
        probe_pauses: Arc<BTreeMap<RegionId, ProbePause>>;
        latency: Latency = |state| Latency { rolled_back_ms: 0, ..Latency::clone(&state.latency) },
            |state, value| state.latency = Arc::new(value);
        places: Arc<GeoIpRollouts>;
        hosts: Arc<Hosts>;
        server_shares: Arc<BTreeMap<EndpointId, u8>>;
        dynamic_records: Arc<DynamicRecords>;
        tsig_keys: Arc<TsigKeys>;
        secondaries: Arc<Secondaries>;
        transfer_digests: Arc<TransferDigests>;
        secondary_zones: ByZone<SecondaryZone> = |state| split_zones(state, |zone, _| Some(zone)),
            |state, all| state.secondary_zones = Arc::new(all.into_iter().collect());
    }
    Format13 {
        audit_retention: AuditRetention;
        pending_rollback: Option<Arc<PendingRollback>>;
        zone_extras: ByZone<ZoneExtras> =
            |state| split_zones(state, |_, extras| (extras != ZoneExtras::default()).then_some(extras)), join_zones;
        previous_targets: Arc<PreviousTargets>;
        unconfirmed_losses: Arc<Vec<Arc<UnconfirmedLoss>>>;
        former_nodes: Arc<FormerNodes>;
        witnesses: Arc<BTreeSet<u64>>;
        witness_invites: Vec<String> = witness_invites,
            |state, names| names.iter().for_each(|name| state.mark_witness_invite(name));
        awaiting_verdict: Arc<BTreeSet<EndpointId>>;
        legacy: Arc<Legacy>;
        takeovers: Arc<Takeovers>;
        changes: Arc<RecentChanges>;
        revocations: Arc<Revocations>;
        kept_keys: ByZone<Vec<KeptKey>> =
            |state| by_zone(state, |zone| Some(zone.kept_keys.clone()).filter(|keys| !keys.is_empty())),
            |state, all| for_zones(state, all, |zone, keys| zone.kept_keys = keys);
        rolled_back_ms: u64 = |state| state.latency.rolled_back_ms,
            |state, value| Arc::make_mut(&mut state.latency).rolled_back_ms = value;
        emergencies: Arc<Emergencies>;
        sticky: Arc<StickySeeds>;
        address_health: Arc<BTreeMap<EndpointId, HostHealth>>;
        excluded_addresses: Arc<BTreeMap<EndpointId, Exclusions>>;
        weight_expiries: Vec<(WeightKey, WeightExpiry)> =
            |state| state.weights.expiries().map(|(key, expiry)| (key, expiry.clone())).collect(),
            |state, all| for_weights(state, all, |set, expiry| set.expiry = Some(Box::new(expiry)));
    }
}

type ByZone<T> = BTreeMap<DnsName, T>;

/// The nodes that have confirmed the failure of each endpoint.
type Confirmations = BTreeMap<EndpointId, Vec<u64>>;

pub(super) fn plain_weights(state: &State) -> Arc<Weights> {
    let mut weights = Weights::default();
    state.weights.iter().for_each(|(key, set)| weights.put(key, Some(set.plain())));
    Arc::new(weights)
}

fn for_weights<T>(state: &mut State, all: Vec<(WeightKey, T)>, put: fn(&mut RuntimeWeight, T)) {
    for (key, value) in all {
        Arc::make_mut(&mut state.weights).update(key, |set| put(set, value));
    }
}

pub(super) fn unconfirmed_health(state: &State) -> Arc<HealthTable> {
    let mut health = Arc::clone(&state.health);
    confirm(&mut health, &confirmations(state), false);
    health
}

fn confirmations(state: &State) -> Confirmations {
    let confirmed = state.health.votes.iter().filter_map(|(endpoint, votes)| {
        let nodes = votes.iter().filter(|(_, vote)| vote.is_confirmed);
        let nodes: Vec<u64> = nodes.map(|(node, _)| *node).collect();
        (!nodes.is_empty()).then(|| (endpoint.clone(), nodes))
    });
    confirmed.collect()
}

fn confirm(health: &mut Arc<HealthTable>, all: &Confirmations, is_confirmed: bool) {
    for (endpoint, nodes) in all {
        let Some(votes) = Arc::make_mut(health).votes.get_mut(endpoint) else { continue };
        for (node, vote) in votes.iter_mut() {
            vote.is_confirmed = is_confirmed && nodes.contains(node);
        }
    }
}

fn plain_invites(state: &State) -> Arc<Joining> {
    let mut joining = Joining::clone(&state.joining);
    joining.invites.values_mut().for_each(|invite| invite.is_witness = false);
    Arc::new(joining)
}

fn witness_invites(state: &State) -> Vec<String> {
    let invites = state.joining.invites.iter().filter(|(_, invite)| invite.is_witness);
    invites.map(|(name, _)| name.clone()).collect()
}

fn plain_signed_zones(state: &State) -> Arc<SignedZones> {
    let mut zones = SignedZones::clone(&state.dnssec);
    for zone in zones.values_mut() {
        (zone.rollover, zone.hides_names, zone.zone_signing) = Default::default();
        (zone.key_plan, zone.disabling, zone.kept_keys) = Default::default();
    }
    Arc::new(zones)
}

fn by_zone<T>(state: &State, field: impl Fn(&SignedZone) -> Option<T>) -> ByZone<T> {
    let zones = state.dnssec.iter();
    zones.filter_map(|(apex, zone)| field(zone).map(|value| (apex.clone(), value))).collect()
}

fn for_zones<T>(state: &mut State, all: ByZone<T>, put: impl Fn(&mut SignedZone, T)) {
    for (apex, value) in all {
        if let Some(zone) = Arc::make_mut(&mut state.dnssec).get_mut(&apex) {
            put(zone, value);
        }
    }
}

/// The fields of a secondary zone that format 13 adds.
#[derive(Default, PartialEq, Serialize, Deserialize)]
struct ZoneExtras {
    held: Option<Arc<HeldTransfer>>,
    served_loss: Option<Arc<ServedLoss>>,
    refuses_older_serial: bool,
    expired: Option<Arc<Zone>>,
    dnames: Dnames,
}

impl ZoneExtras {
    fn swap(&mut self, zone: &mut SecondaryZone) {
        mem::swap(&mut self.held, &mut zone.held);
        mem::swap(&mut self.served_loss, &mut zone.served_loss);
        mem::swap(&mut self.refuses_older_serial, &mut zone.refuses_older_serial);
        mem::swap(&mut self.expired, &mut zone.expired);
        mem::swap(&mut self.dnames, &mut zone.dnames);
    }
}

fn split_zones<T>(
    state: &State,
    select: impl Fn(SecondaryZone, ZoneExtras) -> Option<T>,
) -> ByZone<T> {
    let zones = state.secondary_zones.iter().cloned().filter_map(|(apex, mut zone)| {
        let mut extras = ZoneExtras::default();
        extras.swap(&mut zone);
        Some((apex, select(zone, extras)?))
    });
    zones.collect()
}

fn join_zones(state: &mut State, all: ByZone<ZoneExtras>) {
    for (apex, mut extras) in all {
        if let Some(mut zone) = state.secondary_zones.get(&apex).cloned() {
            extras.swap(&mut zone);
            Arc::make_mut(&mut state.secondary_zones).insert(apex, zone);
        }
    }
}
