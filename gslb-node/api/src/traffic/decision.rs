//! The trace of a steering decision: the result of each filter, and the state of each region and endpoint.

use crate::DegradedCause;
use geo::Place;
use gslb_model::DnsName;
use gslb_model::percent::format_per_mille;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// The step-by-step trace of the steering decision for one client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct Explanation {
    /// The queried name.
    pub name: DnsName,
    /// The declared steered name that matches the query: the name itself or a wildcard.
    pub steered: DnsName,
    /// The zone that contains the name.
    pub zone: Option<DnsName>,
    /// The ID of the name's pool.
    pub pool: String,
    /// The ID of the name's policy; null if none is declared.
    pub policy: Option<String>,
    /// The TTL of the answer, in seconds.
    pub ttl: u32,
    /// The reason why the TTL is shorter than usual; null if it is not.
    pub ttl_why: Option<String>,
    /// The maximum number of endpoints in one answer.
    pub max_answers: u8,
    /// The client's address.
    pub client: IpAddr,
    /// The client's location according to the GeoIP data.
    pub place: Place,
    /// The prefix in the GeoIP data that provides the client's location.
    pub place_prefix: String,
    /// The client's location class, a group of locations that are steered alike for this name. It is 0 if the answer
    /// does not depend on location, or if the name has no precomputed location table.
    pub class: u16,
    /// The ECS scope prefix length of the answer to a query that carries the client's /24 or /56.
    pub scope: u8,
    /// The revision of the replicated state that the decision is based on.
    pub revision: Revision,
    /// One step for each filter of the policy, followed by a step for the weights.
    pub steps: Vec<ExplainedStep>,
    /// The endpoints that the answer is drawn from: `up` (normal), `all-sick` (failing endpoints, because nothing is
    /// up) or `all-out` (operators have taken everything out of service).
    pub basis: DecisionBasis,
    /// The action taken because no region is up: `all`, `last_good`, `fallback`, `nodata` or `servfail`; null if a
    /// region is up.
    pub all_down: Option<AllDownAction>,
    /// The regions of the pool, with the state that the decision used for each.
    pub regions: Vec<ExplainedRegion>,
    /// The fallback that is returned instead of the pool; null if no fallback is in use.
    pub fallback: Option<ExplainedFallback>,
    /// Whether each query draws one of several answers.
    pub varies: bool,
    /// The region and endpoint that a `sticky` filter assigns to this client. Absent if the answer is not sticky.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sticky: Option<StickyAssignment>,
    /// The effect of `fence` filters on this client. Absent if the client may get every region of the pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub fence: Option<ExplainedFence>,
    /// The choice among the name's pools. The other fields describe the most likely pool. Absent if the name has one pool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pools: Option<ExplainedPools>,
    /// Whether AAAA queries get NODATA, because the client's regions have no healthy IPv6 endpoint.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub denies_aaaa: bool,
}

/// The pools that can answer a client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExplainedPools {
    /// The source address of the query, which `sources` matches.
    pub resolver: IpAddr,
    /// Whether any entry of the name has `sources`.
    pub has_sources: bool,
    /// The longest prefix in `sources` that contains the resolver; null if there is none.
    pub source: Option<String>,
    /// The pools for this resolver. If there are none, the client gets NODATA.
    pub pools: Vec<ExplainedPool>,
}

impl ExplainedPools {
    /// Returns whether the client's answers come from several pools.
    pub fn is_split(&self) -> bool {
        self.pools.iter().filter(|pool| pool.share > 0.0).count() > 1
    }
}

/// One of the pools that can answer a client.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExplainedPool {
    /// The ID of the pool.
    pub pool: String,
    /// The pool's share of this client's answers, from 0 to 1.
    pub share: f64,
    /// The pool's share of its group while all pools are healthy, from 0 to 1. A standby has 0.
    pub usual_share: f64,
    /// The best service that the pool offers to this client.
    pub standing: PoolStanding,
    /// The main reason why the pool gets less than its usual share.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// The region and endpoint that a sticky client gets for the queried type.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct StickyAssignment {
    /// The prefix whose addresses count as one client: the client's subnet, or the network of its resolver.
    pub network: String,
    /// The ID of the region.
    pub region: String,
    /// The ID of the endpoint.
    pub endpoint: String,
    /// The address or alias in the answer.
    pub target: String,
}

/// The restriction of a client by `fence` filters.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExplainedFence {
    /// The IDs of the pool's regions that the client may get. May be empty.
    pub regions: Vec<String>,
    /// Whether only other regions have an address of the queried type, so that the client gets SERVFAIL.
    pub lacks_type: bool,
}

/// The fallback that is returned instead of a pool that is down.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExplainedFallback {
    /// The ID of the fallback pool; null if the fallback is a list of addresses.
    pub pool: Option<String>,
    /// The regions of the fallback pool.
    pub regions: Vec<ExplainedRegion>,
    /// The fallback addresses. Empty if the fallback is a pool.
    pub addresses: Vec<String>,
}

/// The result of one filter.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExplainedStep {
    /// The name of the filter.
    pub filter: StepFilter,
    /// The tiers of regions after this step, best first.
    pub tiers: Vec<Vec<String>>,
    /// One line for each region that the filter set apart, with the reason.
    pub notes: Vec<String>,
}

/// The state of a region in a steering decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExplainedRegion {
    /// The ID of the region.
    pub id: String,
    /// The region's effective weight. Under a runtime weight, those of a pool with its own weights are scaled.
    pub weight: u16,
    /// The region's weight in the pool's split or `weights`. Absent if the pool has neither.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub pool_weight: Option<u16>,
    /// Whether enough of the region's endpoints are up.
    pub up: bool,
    /// Whether an operator or a drill has drained all endpoints of the region.
    pub drained: bool,
    /// The region's share of the answers to this client, from 0 to 1. Under `sticky`, the region's share of the clients
    /// that rank the regions as this client does.
    pub share: f64,
    /// Whether traffic has failed over from the region. If the policy requires manual failback, the region waits for an
    /// operator.
    pub left: bool,
    /// The ID of the drill that affects the region; null if there is none.
    pub drill: Option<u64>,
    /// The share of its answers that the region keeps, per mille.
    pub kept_per_mille: u16,
    /// The share of its answers to this client that the region really keeps, per mille. It is larger if no other region
    /// takes the client. Absent if the client would not get the region anyway.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client_kept_per_mille: Option<u16>,
    /// The reason why the region is out of service or keeps only part of its traffic; null if nothing reduces it.
    pub against: Option<String>,
    /// The endpoints of the region.
    pub endpoints: Vec<ExplainedEndpoint>,
}

impl ExplainedRegion {
    /// Describes the share of its traffic that a region keeps. `set` results from the region's settings, and `kept`
    /// applies to the explained client. Both are in per mille.
    pub fn describe_kept(set: u16, kept: Option<u16>) -> String {
        const WHOLE: u16 = 1_000;
        let offered = format_per_mille(WHOLE.saturating_sub(set));
        match kept {
            Some(WHOLE) => format!(
                "keeps all of its traffic, because no other region takes the {offered} that it offers"
            ),
            Some(kept) => format!("keeps {} of its traffic", format_per_mille(kept)),
            None => format!("offers {offered} of its traffic to other regions"),
        }
    }
}

/// The state of an endpoint in a steering decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ExplainedEndpoint {
    /// The ID of the endpoint.
    pub id: String,
    /// The address or alias that answers contain for this endpoint.
    pub target: String,
    /// The endpoint's weight within its region.
    pub weight: u16,
    /// The endpoint's share of its region's clients for its record type, from 0 to 1. Absent if the shares are
    /// equal, under `all` and `sticky`, and from a node of version 0.9.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub share: Option<f64>,
    /// The endpoint's health state and its cause.
    pub state: String,
    /// Whether the endpoint is in service although it fails its health checks. Absent if false, and from a node of
    /// version 0.9.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub failing: bool,
    /// The cause, if the endpoint is up but degraded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub degraded: Option<DegradedCause>,
    /// Whether the endpoint can appear in the answer to this client.
    pub given: bool,
}

string_enum! {
    /// The set of endpoints that an answer is drawn from. See [`Explanation::basis`].
    pub enum DecisionBasis {
        Up = "up",
        AllSick = "all-sick",
        AllOut = "all-out",
    }
}

string_enum! {
    /// The best service that a pool offers to a client: `healthy`, `degraded`, `turned-off` (runtime weight 0),
    /// `failing`, `out` (drained or forced down) or `absent` (no endpoint that the client may get).
    pub enum PoolStanding {
        Healthy = "healthy",
        Degraded = "degraded",
        TurnedOff = "turned-off",
        Failing = "failing",
        Out = "out",
        Absent = "absent",
    }
}

string_enum! {
    /// The answer that clients get while no region of a pool is up.
    pub enum AllDownAction {
        All = "all",
        LastGood = "last_good",
        Fallback = "fallback",
        Nodata = "nodata",
        Servfail = "servfail",
    }
}

string_enum! {
    /// The filter of a step. Filters that need no special presentation are `Other`.
    pub enum StepFilter {
        Failover = "failover",
        Weighted = "weighted",
    }
}
