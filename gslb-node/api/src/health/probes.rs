//! Probe measurements, health transitions, frozen verdicts and heartbeats.

use crate::{Consistency, DegradedCause, HealthState, ReadLabel, RevisionText};
use gslb_model::AppId;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The recent timing of a node's probes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProbeTiming {
    /// The time by which probes exceed their interval, in ms.
    pub delay_ms: u64,
    /// The time that the node needs to detect a silent endpoint, including the delay, in ms.
    pub detection_ms: u64,
}

/// The parameters of `GET /v1/health`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct HealthParams {
    /// The consistency level of the read.
    #[serde(default)]
    pub consistency: Consistency,
    /// Whether to collect the probe measurements from every node.
    #[serde(default)]
    pub probes: bool,
    /// Returns only endpoints in these regions, separated by commas. If empty, all regions are included.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub region: String,
    /// Returns only endpoints in these pools, separated by commas.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub pool: String,
    /// Returns only endpoints in these states, separated by commas: `up`, `degraded`, `down`, `drained` or
    /// `forced-down`. `up` includes `degraded`, and `down` matches every endpoint that fails its probes, regardless of
    /// overrides.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub state: String,
    /// Returns only the endpoints of this app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub app: Option<AppId>,
}

impl HealthParams {
    pub fn has_filter(&self) -> bool {
        self.app.is_some()
            || [&self.region, &self.pool, &self.state].iter().any(|list| !list.is_empty())
    }
}

/// One node's probe measurements for one endpoint and monitor.
#[expect(clippy::use_self, reason = "the OpenAPI generator reads the type names")]
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ProbeLine {
    /// The ID of the probing node.
    pub node: u64,
    /// The ID of the endpoint.
    pub endpoint: String,
    /// The ID of the monitor.
    pub monitor: String,
    /// The phase of the node's verdict: `up`, `falling` (still up, but probes fail), `down`, `rising` (still down, but
    /// probes succeed), `held` (down until the cooldown ends) or `unknown`.
    pub phase: ProbePhase,
    /// The number of times that the endpoint went down without a stable period in between.
    pub flaps: u32,
    /// The number of probes sent since probing began.
    pub probes: u64,
    /// The moving average of the response time of successful probes, in µs.
    pub rtt_us_ewma: u32,
    /// The median response time over the last 64 results, in µs.
    pub rtt_us_p50: u32,
    /// The 99th percentile of the response time over the last 64 results, in µs.
    pub rtt_us_p99: u32,
    /// The learned or configured response time above which a probe counts as slow, in ms. Absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slow_above_ms: Option<u32>,
    /// The share of failures among the last 64 results, per mille.
    pub errors_permille: u16,
    /// The share of failures among the last 32 results, per mille, without the failures that made the endpoint count as
    /// down.
    pub lapses_permille: u16,
    /// The result of the last probe.
    pub reason: String,
    /// A warning from a successful probe, for example about a certificate that expires soon; null if there is none.
    pub warning: Option<String>,
    /// The percentage of a load balancer's backend servers that are up. Absent if the endpoint does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub servers_up: Option<u8>,
    /// The load reported by a load balancer. Absent if the endpoint does not report it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<BalancerLoad>,
    /// The time for which the node has been unable to probe the endpoint, in ms. `warning` has the reason.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inconclusive_ms: Option<u64>,
    /// Whether a probe without a result has the same check and address family as one that passed on this node.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub passes_elsewhere: bool,
    /// The measurements of each address behind a host name, if clients get these addresses.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub addresses: BTreeMap<String, ProbeLine>,
}

/// The load that a load balancer reports. Metrics that it does not report are null. For a region, the values cover all
/// of its load balancers.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct BalancerLoad {
    /// The number of backend servers that are up.
    pub servers_up: Option<u64>,
    /// The total number of backend servers.
    pub servers: Option<u64>,
    /// The number of open client connections, including idle ones. In a region whose `limits.connections` has the old
    /// meaning, the number of connections that backend servers are working on.
    pub connections: Option<u64>,
    /// The part of `connections` that is not specific to the monitor's `backend`. A region counts this part once for each
    /// load balancer. Absent if there is no such part, and for a region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shared_connections: Option<u64>,
    /// The number of requests that are waiting for a backend server.
    pub queue: Option<u64>,
    /// The requests per second, averaged over about the last 30 s.
    pub requests_per_second: Option<u64>,
    /// The share of recent requests that ended with a server error, per mille; null if there were too few requests.
    pub errors_permille: Option<u16>,
    /// The response time of the backend servers, in ms.
    pub response_ms: Option<u64>,
    /// The error rate on which error limits act. Absent if the load balancer counts no requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latest_errors: Option<LatestErrors>,
    /// The recent requests that clients abandoned before any response. Absent if the load balancer does not show them,
    /// or if there were too few requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub abandoned: Option<AbandonedRequests>,
}

impl BalancerLoad {
    /// Returns the present error rate, per mille. The average lags behind it, and counts only if a node reports nothing
    /// else.
    pub fn present_errors(&self) -> Option<u16> {
        match self.latest_errors {
            Some(latest) => latest.permille.filter(|_| !latest.is_idle),
            None => self.errors_permille,
        }
    }
}

/// The requests of about the last 30 s that clients abandoned before any response. They are not errors, and move no
/// traffic.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AbandonedRequests {
    /// The share of all requests that were abandoned, per mille.
    pub permille: u16,
    /// The number of abandoned requests.
    pub count: u64,
    /// The rate of all requests that `permille` is based on, including the abandoned ones.
    pub requests_per_second: u64,
}

/// The error rate of a load balancer's latest requests. It follows a clear change at once, and stays while there are no
/// requests.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct LatestErrors {
    /// The share of the requests that ended with a server error, per mille; null if there were too few requests.
    pub permille: Option<u16>,
    /// The number of requests that `permille` is based on.
    pub requests: u64,
    /// Whether there was no request in the last minute.
    pub is_idle: bool,
    /// The time since the counters were read, in ms.
    pub age_ms: u64,
    /// The time since a probe first saw a clear change of the rate, in ms; null if that was over 30 s before the
    /// counters were read.
    pub changed_ms_ago: Option<u64>,
    /// The requests that `permille` is based on. Empty for a region.
    pub window: RequestTotals,
    /// All requests that the node has counted since it began to read this load balancer. Empty for a region.
    pub total: RequestTotals,
}

/// The requests that a load balancer has counted in a period.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct RequestTotals {
    /// The number of requests.
    pub requests: u64,
    /// The number of requests that ended with a server error.
    pub errors: u64,
    /// The length of the period, in ms.
    pub span_ms: u64,
}

/// A pool whose verdicts are frozen by the mass-failure brake.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct FrozenPool {
    /// The ID of the pool.
    pub pool: String,
    /// The time at which the mass-failure brake engaged, in ms since 1970.
    pub since_ms: u64,
    /// The endpoints that fail their probes but are still included in answers.
    pub held: Vec<String>,
}

/// The response to `GET /v1/turns`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TurnsReply {
    /// The revision of the replicated state that was read.
    #[serde(with = "RevisionText")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The current time on the queried node, in ms since 1970. It is never earlier than the time of the last committed
    /// change. Use it to compute ages.
    pub now_ms: u64,
    /// The health transitions, newest first.
    pub turns: Vec<TurnLine>,
}

/// A change in the combined health verdict on an endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct TurnLine {
    /// The log index of the command that caused the transition.
    pub index: u64,
    /// The time of the transition, in ms since 1970.
    pub at_ms: u64,
    /// The ID of the endpoint.
    pub endpoint: String,
    /// Whether the endpoint is up after the transition.
    pub up: bool,
    /// Whether the endpoint fails its health checks, but the mass-failure brake keeps it in the answers. `up` is then
    /// false.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failing: bool,
    /// The cause, if the endpoint is up but degraded after the transition.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub degraded: Option<DegradedCause>,
    /// The number of probing nodes that voted up.
    pub ups: u16,
    /// The number of probing nodes that voted down.
    pub downs: u16,
    /// The reason given by the most recent deciding vote.
    pub reason: String,
}

impl TurnLine {
    /// Returns the state of the endpoint after the transition: up, degraded, failing or down.
    pub fn state(&self) -> HealthState {
        match self.up {
            _ if self.failing => HealthState::Failing,
            true => HealthState::Up.or_degraded(self.degraded.is_some()),
            false => HealthState::Down,
        }
    }
}

/// The response to `POST /v1/pulses/{endpoint}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct PulseReply {
    /// The IDs of the nodes that recorded the heartbeat.
    pub heard_by: Vec<u64>,
}

string_enum! {
    /// The state of one node's verdict on one endpoint.
    pub enum ProbePhase {
        Unknown = "unknown",
        Up = "up",
        Falling = "falling",
        Down = "down",
        Rising = "rising",
    }
}
