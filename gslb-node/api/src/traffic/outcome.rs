//! How the clients of one steered name are doing. Every screen, incident and metric takes this from the node.

use crate::{AddressFamily, percent};
use serde::{Deserialize, Serialize};

/// How the clients of a steered name are doing, judged by their answers and by the counters of the load balancers.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ClientOutcome {
    /// `harmed` if some clients get no working endpoint, or over 5 % of the requests have failed for 30 s. Otherwise
    /// `moved` if some clients are away from their usual region, and otherwise `well`.
    pub state: OutcomeState,
    /// The percentage of the clients that are harmed or moved. For `failing_requests`, that of the requests.
    pub percent: f64,
    /// The cause. Harm has `servfail`, `no_address`, `failing_endpoints`, `no_leader`, `fallback` or
    /// `failing_requests`. A move has `failure`, `degradation`, `load`, `failback`, `slow_start`, `override`, `drill` or
    /// `weight`. Absent if the clients are well.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<OutcomeCause>,
    /// Whether overrides, drills and weights are the only reasons.
    pub planned: bool,
    /// The present percentage of the requests that end with a server error. Absent unless load balancers count enough
    /// requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_requests: Option<f64>,
    /// Whether over 5 % of the requests fail now. The name is harmed once that has lasted for 30 s, and until 30 s
    /// after the last error.
    #[serde(default)]
    pub requests_fail: bool,
    /// The address family, `ipv4` or `ipv6`, of which the name returns no working address, unlike the other. The loss
    /// of IPv4 is harm. Absent if the name has lost no family.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost_family: Option<AddressFamily>,
}

string_enum! {
    /// See [`ClientOutcome::state`].
    pub enum OutcomeState {
        Harmed = "harmed",
        Moved = "moved",
        Well = "well",
    }
}

string_enum! {
    /// See [`ClientOutcome::cause`].
    pub enum OutcomeCause {
        Servfail = "servfail",
        NoAddress = "no_address",
        FailingEndpoints = "failing_endpoints",
        NoLeader = "no_leader",
        Fallback = "fallback",
        FailingRequests = "failing_requests",
        Failure = "failure",
        Degradation = "degradation",
        Load = "load",
        Failback = "failback",
        SlowStart = "slow_start",
        Override = "override",
        Drill = "drill",
        Weight = "weight",
    }
}

impl ClientOutcome {
    /// Clients that get working endpoints in their usual regions.
    pub const WELL: Self = Self {
        state: OutcomeState::Well,
        percent: 0.0,
        cause: None,
        planned: false,
        failed_requests: None,
        requests_fail: false,
        lost_family: None,
    };

    pub fn is_harmed(&self) -> bool {
        self.state == OutcomeState::Harmed
    }

    /// Returns whether the clients are harmed, their requests fail, or they have lost an address family.
    pub fn has_problem(&self) -> bool {
        self.is_harmed() || self.requests_fail || self.lost_family.is_some()
    }

    /// Describes the failing requests and the lost address family, unless [`Self::describe`] does.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        if self.requests_fail
            && self.cause != Some(OutcomeCause::FailingRequests)
            && let Some(failed) = self.failed_requests
        {
            warnings.push(format!("{} of the requests fail", percent(failed)));
        }
        if let Some(family) = &self.lost_family {
            warnings.push(format!("no working {} address", family.label()));
        }
        warnings
    }

    /// Describes the harm or the move, as in `31 % of the requests fail`. Returns `None` if the clients are well.
    pub fn describe(&self) -> Option<String> {
        let words = match self.cause.as_ref()? {
            OutcomeCause::Servfail => "of the clients get SERVFAIL",
            OutcomeCause::NoAddress => "of the clients get no address",
            OutcomeCause::FailingEndpoints => "of the clients get failing endpoints",
            OutcomeCause::NoLeader => "of the clients get a server that is not the leader",
            OutcomeCause::Fallback => "of the clients get the fallback",
            OutcomeCause::FailingRequests => "of the requests fail",
            OutcomeCause::Failure => "of the clients have left a failed region",
            OutcomeCause::Degradation => "of the clients have left a degraded region",
            OutcomeCause::Load => "of the clients have left a full region",
            OutcomeCause::Failback => "of the clients await a failback",
            OutcomeCause::SlowStart => "of the clients have yet to return in a slow start",
            OutcomeCause::Override => "of the clients were moved by an override",
            OutcomeCause::Drill => "of the clients were moved by a drill",
            OutcomeCause::Weight => "of the clients were moved by a weight",
            OutcomeCause::Other(_) => "of the clients are affected",
        };
        Some(format!("{} {words}", percent(self.percent)))
    }
}
