//! The whole cluster at a glance.

use super::{
    BalancerLoad, ClientsNow, DownEndpoint, DrillReport, HealthState, MeasuredLatency, NodeLine,
    NodeReport, OverrideLine, ReadLabel, StayingNames, revision,
};
use gslb_state::{Generation, Revision};
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/status`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct StatusReply {
    /// In one sentence: that all is well, or what clients feel.
    #[serde(default)]
    pub summary: String,
    /// What clients get now; none: no name is steered.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub clients: Option<ClientsNow>,
    /// The cluster's name.
    pub cluster: String,
    /// The node that was asked.
    pub asked: u64,
    /// The agreed state that it has.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// Agreed time: that of the last change.
    pub time_ms: u64,
    /// The asked node's clock, but never before agreed time: ages are told by it.
    pub now_ms: u64,
    /// Who leads.
    pub leader: Option<u64>,
    /// Where the configuration last changed: what `apply --expect` takes.
    #[serde(with = "revision")]
    pub config: Revision,
    /// The generation of stored formats that is written; what a later one brings is refused.
    #[serde(default)]
    pub generation: Generation,
    /// Every node.
    pub nodes: Vec<NodeStatus>,
    /// Every region.
    pub regions: Vec<RegionStatus>,
    /// Every endpoint that the probes call down, whatever an operator or the brake makes of it.
    #[serde(default)]
    pub down: Vec<DownEndpoint>,
    /// Every override.
    pub overrides: Vec<OverrideLine>,
    /// Every drill that runs.
    #[serde(default)]
    pub drills: Vec<DrillReport>,
    /// What load balancers measured, if any report.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency: Option<MeasuredLatency>,
    /// Names that no other region can take over from one that is taken out.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stays: Vec<StayingNames>,
    /// What an operator should look at, what clients feel first; empty when all is well.
    pub warnings: Vec<String>,
    /// What each of them is about, for programs: in the same order, and of words that stay.
    #[serde(default)]
    pub codes: Vec<WarningCode>,
}

/// One node, as far as it was heard.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    #[serde(flatten)]
    pub node: NodeLine,
    /// Whether it was heard within the last 5 s.
    pub heard: bool,
    /// How long ago it was last heard; none: not since the asked node started.
    pub heard_ms_ago: Option<u64>,
    /// What it said then.
    pub report: Option<NodeReport>,
}

/// One region.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RegionStatus {
    /// Its id.
    pub id: String,
    /// How it is.
    pub state: HealthState,
    /// The weight that counts in pools without one of their own.
    pub weight: u16,
    /// What the file declares.
    pub declared: u16,
    /// The weight set at run time, if one is.
    pub runtime: Option<RuntimeWeightLine>,
    /// What an operator says over its health.
    pub overridden: Option<OverrideLine>,
    /// By pool.
    pub pools: Vec<RegionPool>,
    /// Steered answers within the last minute, of all nodes heard.
    pub answers_last_minute: u64,
    /// The same a second, over the last 5 s.
    #[serde(default)]
    pub answers_per_second: f64,
    /// Its part of all steered answers of the last 5 s, percent; none: there were none.
    pub share_percent: Option<f64>,
    /// Clients a second that it can take, as declared.
    pub capacity: Option<u32>,
    /// What the answers of the last 5 s are of that, percent.
    pub used_percent: Option<f64>,
    /// What it keeps of its answers for its capacity, per mille; none: all.
    pub kept_per_mille: Option<u16>,
    /// What its load balancers report; none: no monitor asks them, or one of them does not answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub balancers: Option<BalancerLoad>,
    /// What that is of its `limits`, percent, by the one that is exceeded first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub limit_percent: Option<u32>,
}

/// A region within one pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegionPool {
    /// The pool.
    pub pool: String,
    /// The weight that counts in it.
    pub weight: u16,
    /// The weight set at run time for this pool only, if one is.
    pub runtime: Option<RuntimeWeightLine>,
    /// Endpoints that are given out.
    pub up: usize,
    /// Endpoints that the probes call up, whatever an operator or a drill says.
    #[serde(default)]
    pub sound: usize,
    /// Endpoints that fail their health checks and are given out all the same.
    #[serde(default)]
    pub failing: usize,
    /// Endpoints without a health check result yet.
    #[serde(default)]
    pub unknown: usize,
    /// Endpoints.
    pub of: usize,
    /// How many must be up.
    pub min_healthy: u16,
    /// Whether as many are.
    pub is_up: bool,
    /// What it keeps of its answers while it starts slowly, per mille.
    pub started_per_mille: Option<u16>,
}

/// A weight set at run time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RuntimeWeightLine {
    /// The weight.
    pub weight: u16,
    /// Who set it.
    pub actor: String,
    /// When.
    pub at_ms: u64,
    /// Where it was set: what `set-weight --expect` takes.
    #[serde(with = "revision")]
    pub changed: Revision,
}

string_enum! {
    /// The subject of a warning in [`StatusReply::warnings`].
    pub enum WarningCode {
        Node = "node",
        AllDown = "all_down",
        BuildFailed = "build_failed",
        SecondaryZone = "secondary_zone",
        HostNames = "host_names",
        ParentDs = "parent_ds",
        VerdictsFrozen = "verdicts_frozen",
        RegionOut = "region_out",
        NamesStay = "names_stay",
        FamilyOut = "family_out",
        RegionLeft = "region_left",
        TierShort = "tier_short",
        Capacity = "capacity",
        RateLimited = "rate_limited",
        ForcedUp = "forced_up",
        Anycast = "anycast",
        Freeze = "freeze",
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
        ZoneKeys = "zone_keys",
        Certificate = "certificate",
    }
}
