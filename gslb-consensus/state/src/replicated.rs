//! The replicated state.

use crate::addresses::{Exclusions, HostHealth};
use crate::anycast::{Anycast, SiteDrills};
use crate::audit_retention::AuditRetention;
use crate::dnssec::SignedZones;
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
use crate::secondary_zones::SecondaryZones;
use crate::sticky::StickySeeds;
use crate::takeover::{RecentChanges, Revocations, Takeovers};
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

/// The state that Raft replicates to all nodes. Its parts are reference-counted, so clones are cheap.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct State {
    pub history: u32,
    /// Log index of the last command applied.
    pub index: u64,
    /// Cluster time, in ms since 1970. It never decreases.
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
    /// Invitations and the issuing key that let new nodes join on their own.
    pub joining: Arc<Joining>,
    pub generation: Generation,
    /// Observers by ID. Observers and nodes share one ID sequence.
    pub observers: Arc<BTreeMap<u64, ObserverRecord>>,
    /// Staged chunks of large objects that have not been applied yet.
    pub staged: Arc<Staged>,
    pub drills: Arc<Drills>,
    /// Safety rules by name. Commands that would violate a rule are refused.
    pub rules: Arc<BTreeMap<String, SafetyRule>>,
    /// Site names by node ID, for nodes that report a site.
    pub sites: Arc<BTreeMap<u64, String>>,
    pub brakes: Arc<Brakes>,
    pub health_transitions: Arc<HealthTransitions>,
    /// Share of its traffic that each overloaded region keeps, per mille. Regions that are not listed keep all traffic.
    pub load_shedding: Arc<BTreeMap<RegionId, u16>>,
    /// Regions that have failed over and wait for a manual failback.
    pub awaiting_failback: Arc<AwaitingFailback>,
    /// Regions in slow-start pools that are out of service or ramping up.
    pub slow_starts: Arc<SlowStarts>,
    /// Endpoints for which a probing node's vote differs from the committed health.
    pub disputed: Arc<BTreeSet<EndpointId>>,
    /// Endpoints that failed while an operator or a drill had taken them out of service, for example during a restart.
    /// These failures do not make a region await a manual failback.
    pub failed_while_out: Arc<BTreeSet<EndpointId>>,
    // Snapshots store the following fields separately, because old snapshot formats lack them.
    /// History of the most recently applied configurations.
    #[serde(skip)]
    pub applied: Arc<AppliedConfigs>,
    /// Commands that undo the most recent changes other than configurations.
    #[serde(skip)]
    pub inverses: Arc<Inverses>,
    /// The configuration change that is rolled back unless it is confirmed.
    #[serde(skip)]
    pub pending_rollback: Option<Arc<PendingRollback>>,
    #[serde(skip)]
    pub anycast: Arc<Anycast>,
    #[serde(skip)]
    pub dnssec: Arc<SignedZones>,
    #[serde(skip)]
    pub site_drills: Arc<SiteDrills>,
    /// For each zone, the time at which changed or removed records have expired from caches, in ms of cluster time.
    #[serde(skip)]
    pub replaced_until_ms: Arc<SharedMap<DnsName, u64>>,
    /// Endpoints whose probes omit the monitor's secret headers, because they were configured by a user without the
    /// right to change that monitor. See `access`.
    #[serde(skip)]
    pub secrets_withheld: Arc<BTreeSet<EndpointId>>,
    #[serde(skip)]
    pub probe_pauses: Arc<BTreeMap<RegionId, ProbePause>>,
    /// RTT measurements reported from load balancers.
    #[serde(skip)]
    pub latency: Arc<Latency>,
    #[serde(skip)]
    pub places: Arc<GeoIpRollouts>,
    /// Resolved addresses of endpoints that are configured by host name.
    #[serde(skip)]
    pub hosts: Arc<Hosts>,
    /// Endpoints that follow their previous target until their new host name resolves.
    #[serde(skip)]
    pub previous_targets: Arc<PreviousTargets>,
    /// The votes and verdicts on the addresses behind the host names of endpoints.
    #[serde(skip)]
    pub address_health: Arc<BTreeMap<EndpointId, HostHealth>>,
    /// The addresses that answers omit. They follow from `address_health`, which observers do not receive.
    #[serde(skip)]
    pub excluded_addresses: Arc<BTreeMap<EndpointId, Exclusions>>,
    /// Percentage of backend servers that are up behind each load balancer endpoint. Endpoints that are not listed have
    /// 100 %.
    #[serde(skip)]
    pub server_shares: Arc<BTreeMap<EndpointId, u8>>,
    /// Dynamic records, which are set outside the traffic file.
    #[serde(skip)]
    pub dynamic_records: Arc<DynamicRecords>,
    /// TSIG keys with which clients sign DNS updates.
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
    #[serde(skip)]
    pub former_nodes: Arc<FormerNodes>,
    /// The IDs of the members that only vote. See [`Self::is_serving_member`].
    #[serde(skip)]
    pub witnesses: Arc<BTreeSet<u64>>,
    #[serde(skip)]
    pub takeovers: Arc<Takeovers>,
    /// The newest changes that a takeover must not lose silently.
    #[serde(skip)]
    pub changes: Arc<RecentChanges>,
    #[serde(skip)]
    pub revocations: Arc<Revocations>,
    /// The recent applies that broke answers in use without confirmation, oldest first.
    #[serde(skip)]
    pub unconfirmed_losses: Arc<Vec<Arc<UnconfirmedLoss>>>,
    /// New endpoints that stay out of the answers until their first verdict. Their committed health is down meanwhile.
    #[serde(skip)]
    pub awaiting_verdict: Arc<BTreeSet<EndpointId>>,
    /// The pools and limits that keep the meaning that their settings had before format generation 15.
    #[serde(skip)]
    pub legacy: Arc<Legacy>,
    #[serde(skip)]
    pub emergencies: Arc<Emergencies>,
    #[serde(skip)]
    pub sticky: Arc<StickySeeds>,
    /// Whether an observer has skipped the large objects of the feed, such as zones. Snapshots do not store this.
    #[serde(skip)]
    pub is_partial: bool,
}

impl State {
    pub fn revision(&self) -> Revision {
        Revision { history: self.history, index: self.index }
    }

    /// Returns whether `id` belonged to a node or observer that has been removed. Its certificate may still be valid
    /// but must not be accepted.
    pub fn has_removed(&self, id: u64) -> bool {
        let was_assigned =
            !self.nodes.is_empty() && id <= self.last_node_id && !self.has_skipped(id);
        was_assigned && !self.nodes.contains_key(&id) && !self.observers.contains_key(&id)
    }
}
