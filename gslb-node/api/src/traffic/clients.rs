//! The health of the answers that clients currently get, as shown by `status`, `top`, the console and the metrics.

use gslb_model::percent::Rounding;
use serde::{Deserialize, Serialize};

/// The overall quality of the answers that clients get, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
#[serde(rename_all = "snake_case")]
pub enum ClientsState {
    /// All clients get their usual region, with endpoints that pass their health checks or have none.
    Well,
    /// Some clients get a region other than their usual one.
    Moved,
    /// Some clients get failing endpoints, a fallback or no address.
    Failing,
    /// The queried node cannot determine the state, because it was removed or has lost its upstream nodes.
    Unknown,
}

/// A breakdown of the answers for steered names, in percent of the queries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "schema", derive(schemars::JsonSchema))]
pub struct ClientsNow {
    /// The state of the worst-affected clients.
    pub state: ClientsState,
    /// The percentage of queries answered with endpoints that pass their health checks.
    pub healthy: f64,
    /// The percentage of queries answered with endpoints that fail their health checks.
    pub failing: f64,
    /// The percentage of queries answered with endpoints that have no health check or no result yet.
    pub unchecked: f64,
    /// The percentage of queries answered with the policy's `fallback`, because no region is up.
    pub fallback: f64,
    /// The percentage of queries answered without an address (NODATA or SERVFAIL). In `GET /v1/status`, it is at least
    /// the measured percentage of all queries that got SERVFAIL.
    pub unanswered: f64,
    /// The percentage of queries routed away from their usual region. The usual region is the one chosen when
    /// everything is up and no manual changes are active.
    pub away: f64,
    /// True if the percentages are based on the queries of the last few minutes. If false, all names and countries have
    /// the same weight.
    #[serde(rename = "measured", with = "crate::traffic::basis::as_measured")]
    #[cfg_attr(feature = "schema", schemars(with = "bool"))]
    pub basis: crate::Basis,
    /// The number of names whose clients are harmed, by their answers or by failing requests.
    #[serde(default)]
    pub harmed_names: usize,
    /// The number of names that have no working address left in one address family.
    #[serde(default)]
    pub names_with_lost_family: usize,
    /// The present percentage of all counted requests that end with a server error. Absent unless load balancers count
    /// enough requests.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub failed_requests: Option<f64>,
}

impl ClientsNow {
    /// Describes the clients that get no healthy endpoint, such as `38 % get endpoints that fail, 2 % get no address`.
    pub fn describe_unhealthy(&self) -> String {
        let parts = [
            (self.failing, "get endpoints that fail"),
            (self.unchecked, "get endpoints without a health check result"),
            (self.fallback, "get the fallback"),
            (self.unanswered, "get no address"),
        ];
        let parts = parts.iter().filter(|(part, _)| *part > 0.0);
        let phrases = parts.map(|(part, label)| format!("{} {label}", percent(*part)));
        phrases.collect::<Vec<_>>().join(", ")
    }

    /// Formats the percentage of clients that get healthy endpoints.
    pub fn healthy_percent_text(&self) -> String {
        if self.unchecked >= 100.0 { "not checked".to_owned() } else { percent(self.healthy) }
    }

    /// Returns whether some names have a problem that the shares of the answers do not show.
    pub fn has_troubled_names(&self) -> bool {
        self.state != ClientsState::Failing && self.harmed_names + self.names_with_lost_family > 0
    }

    /// Describes the failed requests of all names, or returns `None` if none fail.
    pub fn describe_requests(&self) -> Option<String> {
        let failed = self.failed_requests.filter(|failed| *failed > 0.0)?;
        Some(format!("{} of all requests fail", percent(failed)))
    }

    /// Counts the harmed names, or returns `None` if there are none.
    pub fn describe_harmed_names(&self) -> Option<String> {
        match self.harmed_names {
            0 => None,
            1 => Some("1 name is harmed".to_owned()),
            names => Some(format!("{names} names are harmed")),
        }
    }

    /// Counts the names that have lost IPv4 or IPv6, or returns `None` if there are none.
    pub fn describe_lost_families(&self) -> Option<String> {
        match self.names_with_lost_family {
            0 => None,
            1 => Some("1 name has lost an address family".to_owned()),
            names => Some(format!("{names} names have lost an address family")),
        }
    }

    /// Summarizes the clients in one sentence. With `has_partial_failures`, the sentence starts with the failed requests,
    /// and endpoints that are up are not called healthy.
    pub fn describe(&self, has_partial_failures: bool) -> String {
        let mut parts = Vec::new();
        if has_partial_failures {
            parts.extend(self.describe_requests());
        }
        if self.has_troubled_names() {
            parts.extend(self.describe_harmed_names());
        }
        parts.extend(self.describe_lost_families());

        let endpoints = if has_partial_failures {
            "endpoints that are up, but some of those are slow or fail requests"
        } else if self.has_troubled_names() {
            "endpoints that are up"
        } else {
            "healthy endpoints"
        };
        if self.unchecked < 100.0 {
            parts.push(format!("{} of clients get {endpoints}", percent(self.healthy)));
        }
        parts.push(self.describe_unhealthy());
        if self.away > 0.0 {
            parts.push(format!("{} are away from their usual region", percent(self.away)));
        }

        parts.retain(|part| !part.is_empty());
        parts.join("; ")
    }
}

/// Formats a percentage, with one decimal place for fractional values below 10 or above 99.
pub fn percent(part: f64) -> String {
    Rounding::TenthsNearLimits.format(part)
}
