//! Probe measurements, health transitions, frozen verdicts and heartbeats.

use super::{Consistency, ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The parameters of `GET /v1/health`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct HealthParams {
    /// Which state to read.
    #[serde(default)]
    pub consistency: Consistency,
    /// Whether every node is asked for what its probes measured.
    #[serde(default)]
    pub probes: bool,
    /// Only endpoints of these regions, with commas between; empty: of all.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub region: String,
    /// Only endpoints of these pools.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub pool: String,
    /// Only endpoints in these states: `up`, `down` (by their probes, whatever else is said), `drained`,
    /// `forced-down`.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub state: String,
}

impl HealthParams {
    pub fn is_for_some(&self) -> bool {
        [&self.region, &self.pool, &self.state].iter().any(|list| !list.is_empty())
    }
}

/// What the probes of one endpoint by one monitor measured on one node.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProbeLine {
    /// The node.
    pub node: u64,
    /// The endpoint.
    pub endpoint: String,
    /// The monitor.
    pub monitor: String,
    /// Where its verdict stands: `up`, `falling`, `down`, `rising`, `held` or `unknown`.
    pub phase: ProbePhase,
    /// How often it went down without a stable period in between.
    pub flaps: u32,
    /// Probes made since it is probed.
    pub probes: u64,
    /// Response time of successes, µs: a moving average.
    pub rtt_us_ewma: u32,
    /// Its median over the last 64 results.
    pub rtt_us_p50: u32,
    /// Its 99th percentile over the same.
    pub rtt_us_p99: u32,
    /// Failures among these, in thousandths.
    pub errors_permille: u16,
    /// What the last probe said.
    pub reason: String,
    /// What is to be said although it passed, as of a certificate that ends soon.
    pub warning: Option<String>,
    /// Which part of the servers behind it a load balancer has up, percent, if it says so.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub servers_up: Option<u8>,
    /// What a load balancer reports of its work.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub load: Option<BalancerLoad>,
}

/// What a load balancer reports of its work, as far as it does; of a region: all of its load balancers together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BalancerLoad {
    /// Servers that it has up.
    #[serde(default)]
    pub servers_up: Option<u64>,
    /// Servers that it has in all.
    #[serde(default)]
    pub servers: Option<u64>,
    /// Open connections of clients.
    pub connections: Option<u64>,
    /// Requests that wait for a server.
    pub queue: Option<u64>,
    /// Requests a second, over the last half minute or so.
    pub requests_per_second: Option<u64>,
    /// How many of these ended with a server error, in thousandths; none: there were too few.
    pub errors_permille: Option<u16>,
    /// How long servers took to answer, ms.
    pub response_ms: Option<u64>,
}

/// A pool whose verdicts are frozen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FrozenPool {
    /// The pool.
    pub pool: String,
    /// Since when.
    pub since_ms: u64,
    /// Endpoints that the probing nodes call down and that are given out all the same.
    pub held: Vec<String>,
}

/// The answer to `GET /v1/turns`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnsReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// The asked node's clock, but never before agreed time: ages are told by it.
    pub now_ms: u64,
    /// The health transitions, newest first.
    pub turns: Vec<TurnLine>,
}

/// One transition of agreed health.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TurnLine {
    /// Log index of the command that caused it.
    pub index: u64,
    /// When.
    pub at_ms: u64,
    /// The endpoint.
    pub endpoint: String,
    /// The new state.
    pub up: bool,
    /// Probing nodes that said up.
    pub ups: u16,
    /// Probing nodes that said down.
    pub downs: u16,
    /// The reason of the newest deciding vote.
    pub reason: String,
}

/// The answer to `POST /v1/pulses/{endpoint}`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PulseReply {
    /// The nodes that recorded it.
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
        Held = "held",
    }
}
