//! Endpoints by probing node.

use super::{FrozenPool, HealthState, OverrideWord, ProbeLine, ProbePhase, ReadLabel, revision};
use gslb_state::{Revision, Why};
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
    pub why: EndpointCause,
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
    /// Whether the probes of the queried node succeed again. Older releases omit this field.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recovering: bool,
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
    pub scope: OverrideScope,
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

/// The progress of an endpoint that is still down although its probes succeed again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Recovery {
    /// More successful probes are needed.
    Rising,
    /// Only the cooldown remains.
    Held,
}

impl Recovery {
    /// Combines the probe phases of the nodes that consider an endpoint down.
    ///
    /// Returns `None` unless every phase is known and shows a recovery.
    pub fn from_phases<'p>(phases: impl Iterator<Item = Option<&'p ProbePhase>>) -> Option<Self> {
        let mut recovery = Self::Held;
        for phase in phases {
            match phase? {
                ProbePhase::Held => {}
                ProbePhase::Rising => recovery = Self::Rising,
                _ => return None,
            }
        }
        Some(recovery)
    }

    /// Returns the text to append to the reason why the endpoint is down.
    pub fn suffix(self) -> &'static str {
        match self {
            Self::Rising => "; recovering, up after a few more good probes",
            Self::Held => "; recovered, held down for the cooldown",
        }
    }
}

string_enum! {
    /// The kind of object that an override applies to.
    pub enum OverrideScope {
        Region = "region",
        Pool = "pool",
        Endpoint = "endpoint",
    }
}

string_enum! {
    /// The input that determines the state of an endpoint.
    pub enum EndpointCause {
        Probes = "by probes",
        NoVerdictYet = "no verdict yet",
        NoMonitor = "no monitor",
        OwnOverride = "override",
        RegionOverride = "override of its region",
        PoolOverride = "override of its pool in its region",
        Drill = "drill of its region",
        Frozen = "frozen by the brake",
    }
}

impl From<Why> for EndpointCause {
    fn from(cause: Why) -> Self {
        match cause {
            Why::Probes => Self::Probes,
            Why::NoVerdictYet => Self::NoVerdictYet,
            Why::NoMonitor => Self::NoMonitor,
            Why::OwnOverride => Self::OwnOverride,
            Why::RegionOverride => Self::RegionOverride,
            Why::PoolOverride => Self::PoolOverride,
            Why::Drill => Self::Drill,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn recovery_needs_every_probe_to_succeed() {
        let recovery = |phases: &[ProbePhase]| Recovery::from_phases(phases.iter().map(Some));
        assert_eq!(recovery(&[ProbePhase::Held]), Some(Recovery::Held));
        assert_eq!(recovery(&[ProbePhase::Rising, ProbePhase::Held]), Some(Recovery::Rising));
        assert_eq!(recovery(&[ProbePhase::Held, ProbePhase::Down]), None);
        assert_eq!(Recovery::from_phases([None].into_iter()), None);
    }
}
