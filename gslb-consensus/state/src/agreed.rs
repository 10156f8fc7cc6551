//! The agreed state.

use crate::anycast::{Anycast, SiteDrills};
use crate::audit_retention::AuditRetention;
use crate::dnssec::SignedZones;
use crate::history::{AppliedConfigs, Inverses};
use crate::latency::Latency;
use crate::places::PlaceData;
use crate::records::SingleRecords;
use crate::secondaries::{Secondaries, TransferDigests};
use crate::secondary_zones::SecondaryZones;
use crate::traffic::slow_start::SlowStarts;
use crate::tsig::TsigKeys;
use crate::{
    Access, Audit, AwaitingFailback, Brakes, DesiredRoles, Drills, Generation, HealthTable,
    HealthTransitions, Hosts, Joining, NodeRecord, ObserverRecord, Override, OverrideTarget,
    ProbePause, Revision, SafetyRule, Sessions, SharedMap, Staged, Weights,
};
use gslb_model::{Config, DnsName, EndpointId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// All that the nodes agree on. Its parts are shared, so that a copy costs a few counters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub history: u32,
    /// Log index of the last command applied.
    pub index: u64,
    /// Agreed time, ms since 1970; never goes back.
    pub time_ms: u64,
    pub config: Arc<Config>,
    /// Log index at which the configuration last changed.
    pub config_index: u64,
    pub serials: Arc<SharedMap<DnsName, u32>>,
    pub weights: Arc<Weights>,
    pub overrides: Arc<BTreeMap<OverrideTarget, Override>>,
    pub health: Arc<HealthTable>,
    pub nodes: Arc<BTreeMap<u64, NodeRecord>>,
    pub last_node_id: u64,
    pub sessions: Arc<Sessions>,
    pub audit: Arc<Audit>,
    pub access: Arc<Access>,
    pub desired_roles: Arc<DesiredRoles>,
    /// How nodes come in by themselves.
    pub joining: Arc<Joining>,
    pub generation: Generation,
    /// The observers by id; they share the numbers of the nodes.
    pub observers: Arc<BTreeMap<u64, ObserverRecord>>,
    /// Chunks of configurations that are on their way.
    pub staged: Arc<Staged>,
    pub drills: Arc<Drills>,
    /// What no command may bring about, by name.
    pub rules: Arc<BTreeMap<String, SafetyRule>>,
    /// Where the nodes are, for those that tell it.
    pub sites: Arc<BTreeMap<u64, String>>,
    pub brakes: Arc<Brakes>,
    pub health_transitions: Arc<HealthTransitions>,
    /// What regions keep of their answers for their capacity, per mille; who is not named keeps all.
    pub load_shedding: Arc<BTreeMap<RegionId, u16>>,
    /// Regions that were left for another, and wait for an operator.
    pub awaiting_failback: Arc<AwaitingFailback>,
    /// Regions of pools with a slow start that are out or get their answers back.
    pub slow_starts: Arc<SlowStarts>,
    /// Endpoints of which a probing node says another thing than what is agreed.
    pub disputed: Arc<BTreeSet<EndpointId>>,
    /// Endpoints that fell while an operator or a drill kept them out, as by a restart: they were not lost.
    pub failed_while_out: Arc<BTreeSet<EndpointId>>,
    // What follows stands behind the others in a snapshot, for old formats have none of it.
    /// The newest configurations that were applied.
    #[serde(skip)]
    pub applied: Arc<AppliedConfigs>,
    /// What undoes the newest other changes.
    #[serde(skip)]
    pub inverses: Arc<Inverses>,
    #[serde(skip)]
    pub anycast: Arc<Anycast>,
    #[serde(skip)]
    pub dnssec: Arc<SignedZones>,
    #[serde(skip)]
    pub site_drills: Arc<SiteDrills>,
    /// When caches have forgotten what applied configurations changed or removed, by zone.
    #[serde(skip)]
    pub replaced_until_ms: Arc<SharedMap<DnsName, u64>>,
    /// Endpoints that were set by somebody who may not change their monitor: see `access`.
    #[serde(skip)]
    pub secrets_withheld: Arc<BTreeSet<EndpointId>>,
    #[serde(skip)]
    pub probe_pauses: Arc<BTreeMap<RegionId, ProbePause>>,
    /// What load balancers measured.
    #[serde(skip)]
    pub latency: Arc<Latency>,
    #[serde(skip)]
    pub places: Arc<PlaceData>,
    /// The addresses behind host names of endpoints.
    #[serde(skip)]
    pub hosts: Arc<Hosts>,
    /// Which part of its servers a load balancer has up, percent; who is not named has all.
    #[serde(skip)]
    pub server_shares: Arc<BTreeMap<EndpointId, u8>>,
    /// What was set beside the traffic file.
    #[serde(skip)]
    pub single_records: Arc<SingleRecords>,
    /// By which clients sign DNS updates.
    #[serde(skip)]
    pub tsig_keys: Arc<TsigKeys>,
    #[serde(skip)]
    pub audit_retention: AuditRetention,
    #[serde(skip)]
    pub secondaries: Arc<Secondaries>,
    #[serde(skip)]
    pub transfer_digests: Arc<TransferDigests>,
    #[serde(skip)]
    pub secondary_zones: Arc<SecondaryZones>,
    /// Whether an observer has skipped the large objects of the feed, such as zones. Snapshots do not store this.
    #[serde(skip)]
    pub is_partial: bool,
}

impl State {
    pub fn revision(&self) -> Revision {
        Revision { history: self.history, index: self.index }
    }

    /// Whether a number was given to a node or an observer that was removed since: its certificate may be
    /// valid still, and means nothing.
    pub fn has_removed(&self, id: u64) -> bool {
        let is_given = !self.nodes.is_empty() && id <= self.last_node_id;
        is_given && !self.nodes.contains_key(&id) && !self.observers.contains_key(&id)
    }
}
