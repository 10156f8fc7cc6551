//! The replicated state, as one table of all its fields.

use crate::addresses::{DegradedAddresses, Exclusions, HostHealth};
use crate::anycast::{Anycast, SiteDrills};
use crate::apps::Apps;
use crate::audit_retention::AuditRetention;
use crate::dnssec::SignedZones;
use crate::emergency::Emergencies;
use crate::formats::{UnknownFormat, extensible};
use crate::geoip::GeoIpRollouts;
use crate::health::{HeldFailures, Relearned};
use crate::history::{AppliedConfigs, Inverses, PendingRollback};
use crate::hosts::{CnameTargets, KeptAddresses, OwnHosts, PreviousTargets};
use crate::latency::Latency;
use crate::legacy::Legacy;
use crate::nodes::{Budget, FormerNodes};
use crate::records::DynamicRecords;
use crate::safety::UnconfirmedLoss;
use crate::secondaries::{FailoverAnswers, Secondaries, TransferDigests};
use crate::secondary_zones::SecondaryZones;
use crate::sites::Unprobed;
use crate::sso::{Person, Provider};
use crate::sticky::StickySeeds;
use crate::takeover::{RecentChanges, Revocations, Takeovers};
use crate::traffic::slow_start::SlowStarts;
use crate::traffic::{AbsentSites, PlannedFailures, SettledFailovers};
use crate::tsig::TsigKeys;
use crate::webhooks::{Outboxes, Webhooks};
use crate::{
    Access, ActiveSites, Audit, AwaitingFailback, Brakes, DesiredRoles, Drills, Generation,
    HealthTable, HealthTransitions, Hosts, Joining, LogHash, NodeRecord, ObserverRecord, Override,
    OverrideTarget, ProbePause, Revision, SafetyRule, Sessions, SharedMap, Shifts, Staged, Weights,
};
use crate::{Credentials, ErrorShare, Splits, UndoneMove};
use geo::Continent;
use gslb_model::AppId;
use gslb_model::MonitorId;
use gslb_model::{Config, DnsName, EndpointId, PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

// Each line is `tag field: Type, restore;`. The tag identifies the section in snapshots, and is never reused. A restore
// from a backup either keeps or resets the field. If answers depend on only part of a field, a closure compares that
// part.
//
// A new control field needs only its line here. For a field that affects answers, the compiler then reports the two
// other places: `feed/changed_fields.rs`, and `compile/pool/changed_pools.rs` in the data path.
state! {
    structure {
        1 config: Arc<Config>, keep;
        2 serials: Arc<SharedMap<DnsName, u32>>, keep;
        3 dnssec: Arc<SignedZones>, keep;
        /// RTT measurements reported from load balancers.
        4 latency: Arc<Latency>, keep, |a, b| Arc::ptr_eq(&a.measured, &b.measured);
        5 places: Arc<GeoIpRollouts>, keep, |a, b| a.active.files == b.active.files;
        /// Resolved addresses of endpoints that are configured by host name.
        6 hosts: Arc<Hosts>, keep, PartialEq::eq;
        /// Endpoints that follow their previous target until their new host name resolves.
        7 previous_targets: Arc<PreviousTargets>, keep;
        /// The host names of endpoints in the cluster's own zones. Empty below format generation 16.
        80 own_hosts: Arc<OwnHosts>, keep;
        /// The deleted addresses that pools with `flatten` still serve.
        81 kept_addresses: Arc<BTreeMap<EndpointId, KeptAddresses>>, keep, PartialEq::eq;
        /// Dynamic records, which are set outside the traffic file.
        8 dynamic_records: Arc<DynamicRecords>, keep;
        9 secondary_zones: Arc<SecondaryZones>, keep;
        /// The pools and limits that keep the meaning that their settings had before format generation 15.
        10 legacy: Arc<Legacy>, keep;
        11 sticky: Arc<StickySeeds>, keep;
    }
    traffic {
        12 weights: Arc<Weights>, keep;
        73 shifts: Arc<Shifts>, keep;
        106 splits: Arc<Splits>, keep;
        13 overrides: Arc<BTreeMap<OverrideTarget, Override>>, keep;
        14 health: Arc<HealthTable>, keep, |a, b| a.agreed == b.agreed;
        15 drills: Arc<Drills>, keep, |a, b| a.running == b.running;
        16 brakes: Arc<Brakes>, reset;
        /// Share of its traffic that each overloaded region keeps, per mille. Regions that are not listed keep all
        /// traffic.
        17 load_shedding: Arc<BTreeMap<RegionId, u16>>, keep;
        /// The larger shares that some regions in `load_shedding` keep in pools with manual failback, per mille.
        70 manual_shares: Arc<BTreeMap<RegionId, u16>>, keep;
        /// Regions that have failed over and wait for a manual failback.
        18 awaiting_failback: Arc<AwaitingFailback>, keep;
        /// Regions in slow-start pools that are out of service or ramping up.
        19 slow_starts: Arc<SlowStarts>, keep;
        /// Endpoints for which a probing node's vote differs from the committed health.
        20 disputed: Arc<BTreeSet<EndpointId>>, reset;
        /// The addresses that answers omit. They follow from `address_health`, which observers do not receive.
        21 excluded_addresses: Arc<BTreeMap<EndpointId, Exclusions>>, keep;
        94 degraded_addresses: Arc<BTreeMap<EndpointId, DegradedAddresses>>, reset;
        /// Percentage of backend servers that are up behind each load balancer endpoint. Endpoints that are not listed
        /// have 100 %.
        22 server_shares: Arc<BTreeMap<EndpointId, u8>>, keep;
        /// The regions whose `uplink` has failed.
        61 offline_regions: Arc<BTreeSet<RegionId>>, reset;
        /// The endpoints that a node without a quorum has returned to its answers, each with the time until which its
        /// drains count as expired. Always empty in the committed state.
        62 rescued: Arc<BTreeMap<EndpointId, u64>>, reset;
        /// The names that a node without a quorum keeps at their site. Always empty in the committed state.
        110 holds: Arc<crate::served::Holds>, reset;
        /// The endpoints with a recent failure, each with the time until which answers have the short TTL.
        65 settling: Arc<BTreeMap<EndpointId, u64>>, reset;
        /// The failures that a mass-failure brake keeps from the committed health. They follow from the votes, and are
        /// stored only from format generation 17 on.
        87 held: Arc<HeldFailures>, reset;
        // Tag 92 was used by version 0.7, and must not be reused.
        /// The active site of each pool with manual failback, from format generation 17 on.
        89 active_sites: Arc<ActiveSites>, keep;
        95 undone_moves: Arc<BTreeMap<PoolId, UndoneMove>>, reset;
        96 error_shares: Arc<BTreeMap<(PoolId, RegionId), ErrorShare>>, reset;
        /// The external CNAME targets that have resolved, and whether they still exist.
        107 cname_targets: Arc<CnameTargets>, keep;
    }
    control {
        23 history: u32, keep;
        /// Log index of the last command applied.
        24 index: u64, keep;
        /// Cluster time, in ms since 1970. It never decreases.
        25 time_ms: u64, keep;
        /// How far cluster time is ahead of the voters' clocks, in ms. See [`Self::calendar_ms`].
        102 clock_lead_ms: u64, reset;
        /// Log index at which the configuration last changed.
        26 config_index: u64, keep;
        27 nodes: Arc<BTreeMap<u64, NodeRecord>>, keep;
        28 last_node_id: u64, keep;
        29 sessions: Arc<Sessions>, keep;
        30 audit: Arc<Audit>, keep;
        31 access: Arc<Access>, keep;
        /// The certificates and long-lived tokens that have been used.
        101 credentials: Arc<Credentials>, reset;
        32 desired_roles: Arc<DesiredRoles>, reset;
        /// Invitations and the issuing key that let new nodes join on their own.
        33 joining: Arc<Joining>, keep;
        /// Observers by ID. Observers and nodes share one ID sequence.
        34 observers: Arc<BTreeMap<u64, ObserverRecord>>, keep;
        /// Staged chunks of large objects that have not been applied yet.
        35 staged: Arc<Staged>, reset;
        /// Safety rules by name. Commands that would violate a rule are refused.
        36 rules: Arc<BTreeMap<String, SafetyRule>>, keep;
        /// Site names by node ID, for nodes that report a site.
        37 sites: Arc<BTreeMap<u64, String>>, reset;
        98 continents: Arc<BTreeMap<u64, Continent>>, reset;
        /// The times at which new broken paths are confirmed.
        100 path_confirmations: BTreeSet<u64>, reset;
        /// The monitors that have no live node at their `sites`.
        99 unprobed: Arc<BTreeMap<MonitorId, Unprobed>>, reset;
        38 health_transitions: Arc<HealthTransitions>, keep;
        /// Endpoints that failed while an operator or a drill had taken them out of service, for example during a
        /// restart. These failures do not make a region await a manual failback.
        39 failed_while_out: Arc<PlannedFailures>, keep;
        /// History of the most recently applied configurations.
        40 applied: Arc<AppliedConfigs>, keep;
        /// Commands that undo the most recent changes other than configurations.
        41 inverses: Arc<Inverses>, keep;
        /// The configuration change that is rolled back unless it is confirmed.
        42 pending_rollback: Option<Arc<PendingRollback>>, keep;
        43 anycast: Arc<Anycast>, keep;
        44 site_drills: Arc<SiteDrills>, keep;
        /// For each zone, the time at which changed or removed records have expired from caches, in ms of cluster time.
        45 replaced_until_ms: Arc<SharedMap<DnsName, u64>>, keep;
        /// Endpoints whose probes omit the monitor's secret headers, because they were configured by a user without the
        /// right to change that monitor. See `access`.
        46 secrets_withheld: Arc<BTreeSet<EndpointId>>, keep;
        47 probe_pauses: Arc<BTreeMap<RegionId, ProbePause>>, keep;
        90 app_probe_pauses: Arc<BTreeMap<(RegionId, AppId), ProbePause>>, keep;
        /// The votes and verdicts on the addresses behind the host names of endpoints.
        48 address_health: Arc<BTreeMap<EndpointId, HostHealth>>, keep;
        /// TSIG keys with which clients sign DNS updates.
        49 tsig_keys: Arc<TsigKeys>, keep;
        50 audit_retention: AuditRetention, keep;
        51 secondaries: Arc<Secondaries>, keep;
        52 transfer_digests: Arc<TransferDigests>, keep;
        91 failover_answers: FailoverAnswers, keep;
        53 former_nodes: Arc<FormerNodes>, keep;
        /// The UUIDs of the data directories that each member has lost. They never take part in Raft again.
        103 retired_directories: Arc<BTreeMap<u64, BTreeSet<String>>>, reset;
        /// The IDs of the members that only vote. See [`Self::is_serving_member`].
        54 witnesses: Arc<BTreeSet<u64>>, reset;
        55 takeovers: Arc<Takeovers>, reset;
        /// The newest changes that a takeover must not lose silently.
        56 changes: Arc<RecentChanges>, keep;
        57 revocations: Arc<Revocations>, keep;
        /// The recent applies that broke answers in use without confirmation, oldest first.
        58 unconfirmed_losses: Arc<Vec<Arc<UnconfirmedLoss>>>, reset;
        /// New endpoints that stay out of the answers until their first verdict. Their committed health is down
        /// meanwhile.
        59 awaiting_verdict: Arc<BTreeSet<EndpointId>>, keep;
        60 emergencies: Arc<Emergencies>, keep;
        /// Whether each node reaches its references. Nodes without usable references are not listed.
        63 uplinks: Arc<BTreeMap<u64, bool>>, reset;
        /// The node whose vote is enough by itself. Always `None` in the committed state.
        93 lone_voter: Option<u64>, reset;
        /// The time at which each slow or recently slow region lost its clients.
        97 slow_since: Arc<BTreeMap<(PoolId, RegionId), u64>>, reset;
        104 relearned: Arc<BTreeMap<(PoolId, RegionId), Relearned>>, reset;
        /// The sites of names with `single_site`, while the file lacks the name or the site.
        105 absent_sites: Arc<AbsentSites>, keep;
        64 settled_failovers: Arc<SettledFailovers>, keep;
        /// The hash over the log up to `index`. `None` below format generation 16.
        71 log_hash: Option<LogHash>, reset;
        /// The budget that each member last reported.
        72 budgets: Arc<BTreeMap<u64, Budget>>, reset;
        82 apps: Arc<Apps>, keep;
        83 webhooks: Arc<Webhooks>, keep;
        /// The open incidents and the undelivered messages of each webhook.
        84 outboxes: Arc<Outboxes>, reset;
        /// The OpenID Connect providers by name.
        85 providers: Arc<BTreeMap<String, Arc<Provider>>>, keep;
        /// The people who have signed in with a provider, by identity.
        86 people: Arc<BTreeMap<String, Person>>, keep;
    }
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
