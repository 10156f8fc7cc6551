//! A decision, step by step: what each filter left, and what counts of each region and endpoint.

use geo::Place;
use gslb_model::DnsName;
use gslb_state::Revision;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;

/// Why a client is answered as it is.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Explanation {
    /// The name that was asked for.
    pub name: DnsName,
    /// The declared name that answers it: itself, or a wildcard.
    pub steered: DnsName,
    /// The zone that it lies in.
    pub zone: Option<DnsName>,
    /// The pool.
    pub pool: String,
    /// The policy, if one is declared.
    pub policy: Option<String>,
    /// TTL, seconds.
    pub ttl: u32,
    /// Why it is shorter than usual, if it is.
    pub ttl_why: Option<String>,
    /// Most endpoints in one answer; 0: the node is too old to tell.
    #[serde(default)]
    pub max_answers: u8,
    /// The client.
    pub client: IpAddr,
    /// What the place data says of the client.
    pub place: Place,
    /// The prefix of the place data that says so.
    pub place_prefix: String,
    /// The client's class in the name's map; 0 where places play no part.
    pub class: u16,
    /// The scope of an answer to a query that carries the client's /24 or /56.
    pub scope: u8,
    /// The agreed state that this rests on.
    pub revision: Revision,
    /// One step a filter, then the weights.
    pub steps: Vec<ExplainedStep>,
    /// `up`, `all-sick` (nothing is up) or `all-out` (operators took everything out).
    pub basis: DecisionBasis,
    /// What was resorted to, if no region is up: `all`, `last_good`, `fallback`, `nodata` or `servfail`.
    pub all_down: Option<AllDownAction>,
    /// The regions of the pool, and what counts of each.
    pub regions: Vec<ExplainedRegion>,
    /// What is given instead of the pool.
    pub fallback: Option<ExplainedFallback>,
}

/// What is given instead of a pool that is down.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExplainedFallback {
    /// The pool that is given, if it is one.
    pub pool: Option<String>,
    /// Its regions.
    pub regions: Vec<ExplainedRegion>,
    /// The addresses that are given, if it is no pool.
    pub addresses: Vec<String>,
}

/// What one filter left.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExplainedStep {
    /// The filter's word.
    pub filter: StepFilter,
    /// Its tiers after this step, best first.
    pub tiers: Vec<Vec<String>>,
    /// Why, a line for each region that was set apart.
    pub notes: Vec<String>,
}

/// What counts of a region in the decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExplainedRegion {
    /// Its id.
    pub id: String,
    /// The weight that counts.
    pub weight: u16,
    /// Whether enough of its endpoints are up.
    pub up: bool,
    /// Its share of the answers to this client, 0 to 1.
    pub share: f64,
    /// Whether it was left, and waits for an operator where the policy says so.
    #[serde(default)]
    pub left: bool,
    /// The drill that is about it.
    pub drill: Option<u64>,
    /// What it keeps of its answers, per mille.
    #[serde(default = "whole")]
    pub kept_per_mille: u16,
    /// Why it is out or keeps only part of its traffic, for all clients; none: it keeps all.
    pub against: Option<String>,
    /// Its endpoints.
    pub endpoints: Vec<ExplainedEndpoint>,
}

/// What a region keeps that an older node says nothing of.
fn whole() -> u16 {
    1_000
}

/// What counts of an endpoint in the decision.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ExplainedEndpoint {
    /// Its id.
    pub id: String,
    /// What is answered.
    pub target: String,
    /// Its weight within the region.
    pub weight: u16,
    /// Its state and why.
    pub state: String,
    /// Whether it can be in the answer to this client.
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
