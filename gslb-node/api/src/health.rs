//! Endpoints by probing node.

use super::{FrozenPool, HealthState, OverrideWord, ProbeLine, ReadLabel, revision};
use gslb_state::Revision;
use serde::{Deserialize, Serialize};

/// The answer to `GET /v1/health`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct HealthReply {
    /// The agreed state that this was read from.
    #[serde(with = "revision")]
    pub revision: Revision,
    #[serde(flatten)]
    pub read: ReadLabel,
    /// Agreed time: that of the last change.
    pub time_ms: u64,
    /// The asked node's clock, but never before agreed time: ages are told by it.
    pub now_ms: u64,
    /// The nodes that probe.
    pub vantages: Vec<VantageLine>,
    /// Every endpoint.
    pub endpoints: Vec<EndpointHealth>,
    /// Every override.
    pub overrides: Vec<OverrideLine>,
    /// What the probes of each node measured, if that was asked for.
    #[serde(default)]
    pub probes: Vec<ProbeLine>,
    /// Pools whose verdicts are frozen.
    #[serde(default)]
    pub frozen: Vec<FrozenPool>,
}

/// A node that probes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VantageLine {
    /// Its number.
    pub node: u64,
    /// Its name.
    pub name: String,
    /// Whether its votes count.
    pub live: bool,
}

/// One endpoint and what every probing node says of it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndpointHealth {
    /// Its id.
    pub id: String,
    /// Its pool.
    pub pool: String,
    /// Its region.
    pub region: String,
    /// Its address or alias host.
    pub target: String,
    /// How it is.
    pub state: HealthState,
    /// Why it is in that state.
    pub why: String,
    /// What the probing nodes agree on, whatever an override says; none: nobody has voted.
    pub agreed_up: Option<bool>,
    /// Since when an operator says that state, or else they do.
    pub since_ms: Option<u64>,
    /// What the probing nodes saw that call it down, the most of them first; empty: none does.
    #[serde(default)]
    pub reason: String,
    /// What each probing node says.
    pub votes: Vec<VoteLine>,
}

/// An endpoint that the probes call down.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DownEndpoint {
    /// Its id.
    pub id: String,
    /// Its pool.
    pub pool: String,
    /// Its region.
    pub region: String,
    /// Its address or alias host.
    pub target: String,
    /// `failing` if clients are sent there all the same, else `down`, `drained` or `forced down`.
    pub state: HealthState,
    /// Since when it fails; none: not known.
    pub since_ms: Option<u64>,
    /// What the probing nodes saw, the most of them first.
    pub reason: String,
}

/// What one probing node says.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VoteLine {
    /// The node.
    pub node: u64,
    /// Its verdict.
    pub up: bool,
    /// Since when.
    pub since_ms: u64,
    /// What its last probe said.
    pub reason: String,
}

/// One override.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverrideLine {
    /// `region`, `pool` (of a region one pool only) or `endpoint`.
    pub scope: String,
    /// Its id; of a pool's the region.
    pub target: String,
    /// The pool, if it is about one only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// What is said.
    pub kind: OverrideWord,
    /// Why.
    pub reason: String,
    /// Who said it.
    pub owner: String,
    /// Since when.
    pub since_ms: u64,
    /// When it ends; none: when it is cleared.
    pub expires_ms: Option<u64>,
    /// Where it was set: what `--expect` takes.
    #[serde(with = "revision")]
    pub changed: Revision,
}

/// What to add to why an endpoint is down, if the probes of the nodes that call it down, by their phases, succeed again.
pub fn recovery<'p>(phases: impl Iterator<Item = Option<&'p str>>) -> &'static str {
    let phases: Vec<Option<&str>> = phases.collect();
    if phases.iter().all(|phase| *phase == Some("held")) {
        "; recovered, held down for the cooldown"
    } else if phases.iter().all(|phase| matches!(phase, Some("held" | "rising"))) {
        "; recovering, up after a few more good probes"
    } else {
        ""
    }
}
