//! The status overview of the whole cluster.

use crate::{
    BalancerLoad, ClientsNow, ClientsState, Consistency, CriticalSite, DownEndpoint, DrillReport,
    EmergencyLine, Expiry, HealthState, IncidentLine, LossSummary, MeasuredLatency, NodeLine,
    NodeReport, OldMeaning, OverrideLine, ReadLabel, RegionLevel, RevisionText, RollbackLine,
    SplitLine, StatusVerdict, StayingNames,
};
use gslb_model::{AppId, PoolId, RegionId};
use gslb_state::{Generation, Revision};
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/status`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct StatusParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
    /// Limits the status to the names and pools of this app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

/// The response header of a status that changes whenever the node collects its measurements again, even if the entity
/// tag stays the same.
pub const MEASUREMENT_HEADER: &str = "gslb-measurement";

/// The response to `GET /v1/status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StatusReply {
    /// A one-sentence summary, which states either that all is well or how clients are affected.
    pub summary: String,
    /// The ID of the warning whose advice comes first. Absent if there is no warning, if the first incident has the
    /// next step, and on a node of version 0.9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub leading_finding: Option<String>,
    /// The state of `status --check`, and whether the queried node has a quorum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub verdict: Option<StatusVerdict>,
    /// The app to which the status is limited. Absent for the whole cluster.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
    /// The current failures, grouped by their cause, with the worst effect on clients first. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incidents: Vec<IncidentLine>,
    /// The health of the answers that clients currently get. Absent if there are no steered names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<ClientsNow>,
    /// Whether the cluster can lose any one region. It causes no warning. Absent if there are no steered names.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region_loss: Option<LossSummary>,
    /// The cluster's name.
    pub cluster: String,
    /// The ID of the queried node.
    pub asked: u64,
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The time of the last committed change, in ms since 1970.
    pub time_ms: u64,
    /// The current time on the queried node, in ms since 1970. It is never earlier than the time of the last committed
    /// change. Use it to compute ages.
    pub now_ms: u64,
    /// The ID of the leader; null if the leader is unknown.
    pub leader: Option<u64>,
    /// The revision of the last configuration change. Pass this value to `apply --expect`.
    #[serde(with = "RevisionText")]
    pub config: Revision,
    /// The format generation that the cluster writes. Features of later generations are refused.
    pub generation: Generation,
    /// The status of every node.
    pub nodes: Vec<NodeStatus>,
    /// The sites whose loss would lose the quorum. They cause no warning. Absent if there are none, and on observers.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub critical_sites: Vec<CriticalSite>,
    /// The status of every region.
    pub regions: Vec<RegionStatus>,
    /// All endpoints that fail their health checks, regardless of overrides and the mass-failure brake.
    pub down: Vec<DownEndpoint>,
    /// All active overrides.
    pub overrides: Vec<OverrideLine>,
    /// The split that is in effect in each pool. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub splits: Vec<SplitLine>,
    /// The active and conflicting emergency changes of the queried node, followed by the dropped changes that are not
    /// acknowledged. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub emergency: Vec<EmergencyLine>,
    /// The configuration change that is rolled back unless it is confirmed. Absent if there is none, and on observers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rollback: Option<RollbackLine>,
    /// The changes to apps that are rolled back unless they are confirmed. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub app_rollbacks: Vec<RollbackLine>,
    /// All running drills.
    pub drills: Vec<DrillReport>,
    /// A summary of the RTTs that load balancers measured. Absent if no load balancer reports RTTs.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency: Option<MeasuredLatency>,
    /// The names whose clients stay on a region that is taken out of service, because no other region can serve them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// The pools and limits that keep the meaning that their settings had before an upgrade. They need no action.
    /// Absent if there are none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub old_meaning: Option<OldMeaning>,
    /// The certificates and tokens that a person must renew, earliest first. Absent in the status of an app.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub expiries: Vec<Expiry>,
    /// The problems that need an operator's attention, starting with problems that affect clients. Empty if all is
    /// well.
    pub warnings: Vec<String>,
    /// A stable, machine-readable code for each entry of `warnings`, in the same order.
    pub codes: Vec<WarningCode>,
    /// The entries of `warnings` with their severity, followed by notes that need no urgent action.
    pub findings: Vec<StatusFinding>,
}

/// A warning or a note in the status.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StatusFinding {
    /// An ID that stays the same for as long as the problem lasts, although its text changes.
    #[serde(default)]
    pub id: String,
    /// The code and the kind of problem, such as `node/unreachable`. Findings of one kind differ only in their subject.
    #[serde(default)]
    pub kind: String,
    /// The area of the finding.
    pub code: WarningCode,
    /// The effect on `status --check`: none for `note`, at least 1 for `warning`, and 2 for `critical`.
    pub severity: FindingSeverity,
    /// The problem, the advice and the command in one line, for people.
    pub text: String,
    /// What is wrong, for people.
    #[serde(default)]
    pub problem: String,
    /// What to do, for people. It leads up to the command, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub advice: Option<String>,
    /// The names of the nodes that have the problem.
    pub nodes: Vec<String>,
    /// The pool that has the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolId>,
    /// The region that has the problem.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<RegionId>,
    /// The suggested command line, with which `text` ends.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub command: Option<String>,
    /// The ID of the incident of which the finding is a consequence.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incident: Option<String>,
}

string_enum! {
    /// The severity of a [`StatusFinding`]. An unknown value counts as a warning.
    pub enum FindingSeverity {
        Note = "note",
        Warning = "warning",
        Critical = "critical",
    }
}

impl WarningCode {
    /// Returns the usual severity of a warning with this code.
    pub fn severity(&self) -> FindingSeverity {
        match self {
            Self::ClusterSplit
            | Self::UnconfirmedLoss
            | Self::AllDown
            | Self::FenceDown
            | Self::Servfail
            | Self::VerdictsFrozen
            | Self::ParentDs
            | Self::InvalidSignatures
            | Self::UplinkDown
            | Self::TransferHeld => FindingSeverity::Critical,
            _ => FindingSeverity::Warning,
        }
    }
}

impl StatusReply {
    /// Returns the texts of the findings that have a severity.
    pub fn texts(&self, severity: &FindingSeverity) -> Vec<&String> {
        self.findings.iter().filter(|it| it.severity == *severity).map(|it| &it.text).collect()
    }

    /// Returns the warnings that are consequences of an incident, or for `None` those of no incident. Omits the states
    /// of regions, which `regions` has.
    pub fn warnings_under(&self, incident: Option<&str>) -> Vec<StatusFinding> {
        self.findings
            .iter()
            .filter(|finding| finding.severity != FindingSeverity::Note)
            .filter(|finding| finding.incident.as_deref() == incident)
            .filter(|finding| finding.code != WarningCode::RegionOut)
            .cloned()
            .collect()
    }

    /// Returns the notes, which name at most `listed_max` objects with an old meaning.
    pub fn notes(&self, listed_max: usize) -> Vec<String> {
        let old = self.old_meaning.iter().flat_map(|old| old.describe(listed_max));
        self.texts(&FindingSeverity::Note).into_iter().cloned().chain(old).collect()
    }

    /// Iterates over the nodes that answer DNS queries.
    pub fn serving_nodes(&self) -> impl Iterator<Item = &NodeStatus> {
        self.nodes.iter().filter(|status| status.node.serves())
    }

    /// Returns whether clients get endpoints that are up, but are slow or fail requests.
    pub fn has_partial_failures(&self) -> bool {
        [WarningCode::DegradedServed, WarningCode::BalancerErrors, WarningCode::RequestsFail]
            .iter()
            .any(|code| self.codes.contains(code))
    }

    /// Returns whether too many requests of some name fail now, even if they have only just begun to.
    pub fn has_failing_requests(&self) -> bool {
        self.codes.contains(&WarningCode::RequestsFail)
    }

    /// Returns whether some clients are harmed, get SERVFAIL, or have lost answers through an unconfirmed apply.
    pub fn has_failing_clients(&self) -> bool {
        self.clients.as_ref().is_some_and(|clients| {
            clients.state == ClientsState::Failing || clients.harmed_names > 0
        }) || self.codes.contains(&WarningCode::UnconfirmedLoss)
            || self.codes.contains(&WarningCode::Servfail)
    }
}

/// A node, with the last report that the queried node received from it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct NodeStatus {
    #[serde(flatten)]
    pub node: NodeLine,
    /// Whether the node has reported within the last 5 s.
    pub heard: bool,
    /// The time since the node last reported, in ms; null if it has not reported since the queried node started.
    pub heard_ms_ago: Option<u64>,
    /// The node's last report; null if none has been received.
    pub report: Option<NodeReport>,
}

/// The status of a region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionStatus {
    /// The ID of the region.
    pub id: String,
    /// The health state of the region.
    pub state: HealthState,
    /// The state without the few pools that fail or are drained on their own. Absent if it equals `state`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site_state: Option<HealthState>,
    /// The condition of the region, which also considers its load and the actions of operators. From worst to best:
    /// `failing`, `unknown`, `down`, `partial`, `overloaded`, `nearly_full`, `manual`, `degraded`, `up` or `unused`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub level: Option<RegionLevel>,
    /// The region's effective weight in pools that have no pool-specific weight.
    pub weight: u16,
    /// The weight declared in the traffic file.
    pub declared: u16,
    /// The weight set at run time; null if none is set.
    pub runtime: Option<RuntimeWeightLine>,
    /// The operator's override of the region's health; null if there is none.
    pub overridden: Option<OverrideLine>,
    /// The status of the region in each pool.
    pub pools: Vec<RegionPool>,
    /// The number of steered answers that pointed to the region in the last minute, summed over all reachable nodes.
    pub answers_last_minute: u64,
    /// The region's steered answers per second, averaged over the last 5 s.
    pub answers_per_second: f64,
    /// The region's percentage of all steered answers in the last 5 s; null if there were no answers.
    pub share_percent: Option<f64>,
    /// The declared capacity of the region, in clients per second; null if none is declared.
    pub capacity: Option<u32>,
    /// The region's load over the last 5 s, as a percentage of its capacity.
    pub used_percent: Option<f64>,
    /// The share of its answers that the region keeps during load shedding, per mille; null if it sheds no load. It
    /// includes the clients that cannot move, for example because of a fence.
    pub kept_per_mille: Option<u16>,
    /// The load that the region's load balancers report. Absent if no monitor queries them, or if one of them does not
    /// respond.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub balancers: Option<BalancerLoad>,
    /// The reported load as a percentage of the region's `limits`. If there are several limits, this is the highest
    /// percentage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit_percent: Option<u32>,
    /// The present percentage of the requests that fail in the region's worst pool. Absent if its load balancers count
    /// too few requests, and on an observer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_requests: Option<f64>,
    /// The present percentage of the clients' requests that fail in the region's worst pool. Absent unless it is over
    /// 5 %.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failing_requests: Option<f64>,
    /// The pool to which `failed_requests` and `failing_requests` refer. Absent unless requests fail and several pools
    /// of the region count requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worst_pool: Option<String>,
    /// The typical time in which the region's endpoints answer their health checks, in ms. Absent if it is unknown.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub response_ms: Option<u64>,
}

impl RegionStatus {
    /// Returns the present share of the requests that fail in the worst pool, per mille. A node that does not measure
    /// it reports only the latest requests of the load balancers.
    pub fn errors_permille(&self) -> Option<u16> {
        let measured = self
            .failing_requests
            .or(self.failed_requests)
            .map(|percent| (percent * 10.0).round() as u16);
        measured.or_else(|| self.balancers?.present_errors())
    }

    /// Returns the state of the place itself, to which single applications make no difference.
    pub fn own_state(&self) -> HealthState {
        self.site_state.unwrap_or(self.state)
    }

    /// Returns the state for people, which is `Degraded` if requests fail in the region, or if it needs degraded
    /// endpoints to be up in a pool.
    pub fn condition(&self) -> HealthState {
        let needs_degraded =
            |pool: &RegionPool| pool.up.saturating_sub(pool.degraded) < pool.min_healthy.into();
        let is_degraded = self.pools.iter().any(|pool| pool.degraded > 0 && needs_degraded(pool));
        self.own_state().or_degraded(is_degraded || self.failing_requests.is_some())
    }
}

/// The status of a region within one pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RegionPool {
    /// The ID of the pool.
    pub pool: String,
    /// The region's effective weight in this pool. Under a runtime weight, those of a pool with its own weights are
    /// scaled.
    pub weight: u16,
    /// The weight set at run time for this pool only; null if none is set.
    pub runtime: Option<RuntimeWeightLine>,
    /// The number of endpoints that are included in answers.
    pub up: usize,
    /// The number of endpoints that pass their health checks, regardless of overrides and drills.
    pub sound: usize,
    /// The number of endpoints that fail their health checks but are still included in answers.
    pub failing: usize,
    /// The number of endpoints that are up but degraded.
    pub degraded: usize,
    /// The number of endpoints that have no health check result yet.
    pub unknown: usize,
    /// The total number of endpoints.
    pub of: usize,
    /// The minimum number of endpoints that must be up for the region to be up.
    pub min_healthy: u16,
    /// Whether at least `min_healthy` endpoints are up.
    pub is_up: bool,
    /// The share of its answers that the region receives during slow start, per mille; null outside slow start.
    pub started_per_mille: Option<u16>,
}

/// A weight set at run time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RuntimeWeightLine {
    /// The value of the weight.
    pub weight: u16,
    /// The user who set the weight.
    pub actor: String,
    /// The time at which the weight was set, in ms since 1970.
    pub at_ms: u64,
    /// The revision at which the weight was set. Pass this value to `set-weight --expect`.
    #[serde(with = "RevisionText")]
    pub changed: Revision,
    /// The time at which a temporary weight expires, in ms since 1970. Observers do not report this field.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_ms: Option<u64>,
    /// The weight that applies after the expiry.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub returns_to: Option<u16>,
}

string_enum! {
    /// The subject of a warning in [`StatusReply::warnings`].
    pub enum WarningCode {
        Emergency = "emergency",
        EmergencyDropped = "emergency_dropped",
        Node = "node",
        UnconfirmedLoss = "unconfirmed_loss",
        AllDown = "all_down",
        FenceDown = "fence_down",
        Servfail = "servfail",
        BuildFailed = "build_failed",
        SecondaryZone = "secondary_zone",
        TransferHeld = "transfer_held",
        TransferLoss = "transfer_loss",
        SteeredHidden = "steered_hidden",
        RecordsHidden = "records_hidden",
        HostNames = "host_names",
        ParentDs = "parent_ds",
        VerdictsFrozen = "verdicts_frozen",
        SuspectChange = "suspect_change",
        PoolOut = "pool_out",
        RegionOut = "region_out",
        Degraded = "degraded",
        DegradedServed = "degraded_served",
        NamesStay = "names_stay",
        FamilyOut = "family_out",
        AddressDown = "address_down",
        PartialWeight = "partial_weight",
        Probe = "probe",
        RegionLeft = "region_left",
        Diverted = "diverted",
        TierShort = "tier_short",
        Capacity = "capacity",
        BalancerErrors = "balancer_errors",
        RequestsFail = "requests_fail",
        RequestsAbandoned = "requests_abandoned",
        RegionUnreachable = "region_unreachable",
        Leader = "leader",
        RateLimited = "rate_limited",
        ForcedUp = "forced_up",
        ClusterSplit = "cluster_split",
        LostNodes = "lost_nodes",
        DiscardedChanges = "discarded_changes",
        NameServer = "name_server",
        Anycast = "anycast",
        Freeze = "freeze",
        RollbackOverdue = "rollback_overdue",
        Drill = "drill",
        ProbesPaused = "probes_paused",
        DrillSkipped = "drill_skipped",
        Override = "override",
        OldWeight = "old_weight",
        SecretHeaders = "secret_headers",
        VantageOut = "vantage_out",
        ProbesDiffer = "probes_differ",
        PlacesMissing = "places_missing",
        PlacesRefused = "places_refused",
        PlacesDiffer = "places_differ",
        LateBuild = "late_build",
        OverBudget = "over_budget",
        Observer = "observer",
        Secondary = "secondary",
        SecondaryAnswers = "secondary_answers",
        ZoneKeys = "zone_keys",
        Certificate = "certificate",
        Expiry = "expiry",
        InvalidSignatures = "invalid_signatures",
        ClusterTime = "cluster_time",
        Xdp = "xdp",
        UpgradeUnfinished = "upgrade_unfinished",
        UplinkDown = "uplink_down",
        References = "references",
        SiteLoss = "site_loss",
        FailoverSplit = "failover_split",
        WitnessMemory = "witness_memory",
        Webhook = "webhook",
    }
}
