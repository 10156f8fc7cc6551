//! The health of endpoints, with the verdict of each probing node.

use crate::{FrozenPool, HealthState, OverrideWord, ProbeLine, ReadLabel, RevisionText};
use gslb_state::{Degradation, Revision, StateSource, VoteCause};
use serde::{Deserialize, Serialize};

/// The response to `GET /v1/health`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct HealthReply {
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
    /// The nodes that run probes.
    pub vantages: Vec<VantageLine>,
    /// The health of every endpoint.
    pub endpoints: Vec<EndpointHealth>,
    /// All active overrides.
    pub overrides: Vec<OverrideLine>,
    /// The probe measurements of each node. Empty unless the `probes` parameter was set.
    pub probes: Vec<ProbeLine>,
    /// The pools whose verdicts are frozen by the mass-failure brake.
    pub frozen: Vec<FrozenPool>,
    /// The endpoints with `enabled = false`, which are not in `endpoints`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub disabled: Vec<DisabledEndpoint>,
    /// The weights of the regions before runtime weights, if the request selects one pool that can be split.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool_weights: Option<std::collections::BTreeMap<gslb_model::RegionId, u16>>,
}

/// An endpoint that is neither probed nor served.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DisabledEndpoint {
    /// The ID of the endpoint.
    pub id: String,
    /// The ID of the endpoint's pool.
    pub pool: String,
    /// The ID of the endpoint's region.
    pub region: String,
    /// The address or host name.
    pub target: String,
}

/// A node that runs probes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct VantageLine {
    /// The ID of the node.
    pub node: u64,
    /// The name of the node.
    pub name: String,
    /// Whether the node's votes currently count.
    pub live: bool,
}

/// The health of an endpoint, with the vote of each probing node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct EndpointHealth {
    /// The ID of the endpoint.
    pub id: String,
    /// The ID of the endpoint's pool.
    pub pool: String,
    /// The ID of the endpoint's region.
    pub region: String,
    /// The ID of the region in which the endpoint physically is. Absent unless the endpoint declares a `site`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub site: Option<String>,
    /// The endpoint's IP address or alias host name.
    pub target: String,
    /// The health state of the endpoint.
    pub state: HealthState,
    /// The degradation of an endpoint that is up. Absent otherwise.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub degraded: Option<DegradedLine>,
    /// The input that determines the state, such as probes or an override.
    pub why: EndpointCause,
    /// The combined verdict of the probing nodes, regardless of overrides; null if no node has voted.
    pub agreed_up: Option<bool>,
    /// The time at which the override was set, in ms since 1970. Without an override, the time at which the combined
    /// verdict last changed.
    pub since_ms: Option<u64>,
    /// The errors reported by the nodes that consider the endpoint down, most common first. If no node considers it
    /// down: the warnings of its probes and a reduction by `partial_weight`, or an empty string.
    pub reason: String,
    /// The vote of each probing node.
    pub votes: Vec<VoteLine>,
    /// The health of each address behind the endpoint's host name. Absent unless answers contain these addresses and
    /// the nodes probe them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub addresses: Vec<AddressHealthLine>,
    /// The endpoint's part in the election. Absent unless its pool has `expect = "one"`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub election: Option<ElectionLine>,
}

impl EndpointHealth {
    /// Returns the state for people, which distinguishes degraded from up.
    pub fn condition(&self) -> HealthState {
        let state = if self.state == HealthState::Unknown && self.degraded.is_some() {
            HealthState::Up
        } else {
            self.state
        };
        state.or_degraded(self.degraded.is_some())
    }

    /// Returns whether a node finds that the endpoint replies, but does not pass as the leader.
    pub fn is_standby_for(&self, node: u64) -> bool {
        self.election.as_ref().is_some_and(|election| election.standby_votes.contains(&node))
    }

    /// Describes the part in the election, such as `standby: HTTP 503`. Returns `None` if the endpoint has none.
    pub fn role_with_reply(&self) -> Option<String> {
        let election = self.election.as_ref()?;
        let role = match election.role.as_ref()? {
            ElectionRole::Leader => return Some("leader".to_owned()),
            ElectionRole::LastLeader => "last leader",
            ElectionRole::Contender => "passes as the leader, but gets no clients",
            other => other.as_str(),
        };
        Some(match election.reply.as_str() {
            "" => role.to_owned(),
            reply => format!("{role}: {reply}"),
        })
    }
}

/// The part of an endpoint in the election of its pool.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ElectionLine {
    /// The role: `leader`, `last_leader` (no longer passes, and has no successor), `contender` (passes, but is forced
    /// down or another endpoint leads) or `standby`; null if any other endpoint is down or has no result.
    pub role: Option<ElectionRole>,
    /// The latest replies that did not pass the check, such as `HTTP 503`. Empty if `standby_votes` is empty.
    pub reply: String,
    /// The IDs of the nodes that vote the endpoint up because it replies, although it does not pass the check.
    pub standby_votes: Vec<u64>,
}

string_enum! {
    /// The role of an endpoint in a pool with `expect = "one"`.
    pub enum ElectionRole {
        Leader = "leader",
        LastLeader = "last_leader",
        Contender = "contender",
        Standby = "standby",
    }
}

/// A partial failure of an endpoint that is up.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DegradedLine {
    /// The cause: `failed_probes`, `slow_probes`, `failed_requests`, `cooldown` or `no_verdict`.
    pub cause: DegradedCause,
    /// The time at which the degradation began, in ms since 1970.
    pub since_ms: u64,
    /// Whether answers prefer healthy endpoints. False if too few healthy ones could take the clients.
    pub avoided: bool,
    /// The finding of a probing node.
    pub reason: String,
}

string_enum! {
    /// The cause of a degradation.
    pub enum DegradedCause {
        FailedProbes = "failed_probes",
        SlowProbes = "slow_probes",
        FailedRequests = "failed_requests",
        Cooldown = "cooldown",
        NoVerdict = "no_verdict",
    }
}

impl From<Degradation> for DegradedCause {
    fn from(cause: Degradation) -> Self {
        match cause {
            Degradation::FailedProbes | Degradation::RareErrors => Self::FailedProbes,
            Degradation::SlowProbes | Degradation::SlowerThanUsual { .. } => Self::SlowProbes,
            Degradation::RequestErrors => Self::FailedRequests,
            Degradation::Cooldown => Self::Cooldown,
            Degradation::NoVerdict | Degradation::StandbyVotes => Self::NoVerdict,
        }
    }
}

impl From<VoteCause> for DegradedCause {
    fn from(cause: VoteCause) -> Self {
        cause.degradation().map_or(Self::FailedProbes, Self::from)
    }
}

/// The health of one address behind the host name of an endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct AddressHealthLine {
    /// The IP address.
    pub address: String,
    /// The combined verdict of the probing nodes: `up`, `down`, or `unknown` if there is none yet.
    pub state: HealthState,
    /// Whether answers prefer the endpoint's other addresses, because this address is down or is new.
    pub excluded: bool,
    /// The cause, if the address is degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub degraded: Option<DegradedCause>,
    /// The time at which the combined verdict last changed, in ms since 1970; null if unknown.
    pub since_ms: Option<u64>,
    /// The error reported by a node that considers the address down or degraded. Empty if no node does.
    pub reason: String,
    /// The vote of each probing node that can reach the address family.
    pub votes: Vec<VoteLine>,
}

impl AddressHealthLine {
    /// Formats the address, followed by the reason for its failure if there is one.
    pub fn with_reason(&self) -> String {
        match self.reason.as_str() {
            "" => self.address.clone(),
            reason => format!("{} ({reason})", self.address),
        }
    }
}

/// An endpoint that fails its health checks.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct DownEndpoint {
    /// The ID of the endpoint.
    pub id: String,
    /// The ID of the endpoint's pool.
    pub pool: String,
    /// The ID of the endpoint's region.
    pub region: String,
    /// The endpoint's IP address or alias host name.
    pub target: String,
    /// The health state: `failing` if clients are still sent to the endpoint, otherwise `down`, `drained` or `forced
    /// down`.
    pub state: HealthState,
    /// The time since which the endpoint has been failing, in ms since 1970; null if unknown.
    pub since_ms: Option<u64>,
    /// The errors reported by the probing nodes, most common first.
    pub reason: String,
    /// Whether the probes of the queried node succeed again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub recovering: bool,
}

/// One probing node's verdict on an endpoint.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct VoteLine {
    /// The ID of the probing node.
    pub node: u64,
    /// Whether the node considers the endpoint up.
    pub up: bool,
    /// The cause, if the node considers the endpoint up but degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub degraded: Option<DegradedCause>,
    /// The time at which the node's verdict last changed, in ms since 1970.
    pub since_ms: u64,
    /// The result of the node's last probe.
    pub reason: String,
}

/// A drain or forced health state set by an operator.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct OverrideLine {
    /// The scope of the override: `region`, `pool` (one pool within a region) or `endpoint`.
    pub scope: OverrideScope,
    /// The ID of the region or endpoint. For the scope `pool`, this is the region.
    pub target: String,
    /// The pool that the override is limited to. Present only for the scope `pool`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool: Option<String>,
    /// The kind of override.
    pub kind: OverrideWord,
    /// The reason given for the override.
    pub reason: String,
    /// The user who set the override.
    pub owner: String,
    /// The time at which the override was set, in ms since 1970.
    pub since_ms: u64,
    /// The expiry time, in ms since 1970; null if the override lasts until it is cleared.
    pub expires_ms: Option<u64>,
    /// The revision at which the override was set. Pass this value to `--expect`.
    #[serde(with = "RevisionText")]
    pub changed: Revision,
    /// The overrides that other users have set on the same target. None of them outlasts this one.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stacked: Vec<StackedOverride>,
}

/// A drain or forced-down state on a target that has another one in force.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StackedOverride {
    /// The kind of override.
    pub kind: OverrideWord,
    /// The reason given for the override.
    pub reason: String,
    /// The user who set the override.
    pub owner: String,
    /// The time at which the override was set, in ms since 1970.
    pub since_ms: u64,
    /// The expiry time, in ms since 1970; null if the override lasts until it is cleared.
    pub expires_ms: Option<u64>,
    /// The revision at which the override was set. Pass this value to `clear --expect`.
    #[serde(with = "RevisionText")]
    pub changed: Revision,
}

impl From<&gslb_state::Override> for StackedOverride {
    fn from(set: &gslb_state::Override) -> Self {
        let gslb_state::Override { kind, reason, owner, since_ms, expires_ms, changed, .. } =
            set.clone();
        Self { kind: kind.into(), reason, owner, since_ms, expires_ms, changed }
    }
}

impl OverrideLine {
    /// Returns one line for this override, and one for each that is stacked with it.
    pub fn unstacked(&self) -> Vec<Self> {
        let top = Self { stacked: Vec::new(), ..self.clone() };
        let line = |stacked: &StackedOverride| {
            let StackedOverride { kind, reason, owner, since_ms, expires_ms, changed } =
                stacked.clone();
            Self { kind, reason, owner, since_ms, expires_ms, changed, ..top.clone() }
        };
        std::iter::once(top.clone()).chain(self.stacked.iter().map(line)).collect()
    }
}

/// The end of the reason why an endpoint is down, while all nodes that find it down see it recover.
pub const RECOVERING: &str = "; recovering, up after a few more good probes";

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
        SiteOverride = "override of its site",
        SitePoolOverride = "override of its pool in its site",
        Uplink = "uplink of its region",
        SiteWeight = "weight 0 of its site",
        Drill = "drill of its region",
        Frozen = "frozen by the brake",
        SteeredName = "its steered name has no healthy endpoint",
        AliasLoop = "loop of aliases",
        DeletedHost = "its host name no longer exists",
    }
}

impl From<StateSource> for EndpointCause {
    fn from(cause: StateSource) -> Self {
        match cause {
            StateSource::Probes | StateSource::Deleted | StateSource::NotLeader => Self::Probes,
            StateSource::NoVerdictYet => Self::NoVerdictYet,
            StateSource::NoMonitor => Self::NoMonitor,
            StateSource::OwnOverride => Self::OwnOverride,
            StateSource::RegionOverride => Self::RegionOverride,
            StateSource::PoolOverride => Self::PoolOverride,
            StateSource::SiteOverride => Self::SiteOverride,
            StateSource::SitePoolOverride => Self::SitePoolOverride,
            StateSource::Uplink => Self::Uplink,
            StateSource::SiteWeight => Self::SiteWeight,
            StateSource::Drill => Self::Drill,
            StateSource::SteeredName => Self::SteeredName,
            StateSource::AliasLoop => Self::AliasLoop,
            StateSource::DeletedHost => Self::DeletedHost,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn election_roles_keep_their_strings() {
        let roles = Vec::from_iter(ElectionRole::KNOWN.iter().map(ElectionRole::as_str));
        assert_eq!(roles, ["leader", "last_leader", "contender", "standby"]);
    }
}
