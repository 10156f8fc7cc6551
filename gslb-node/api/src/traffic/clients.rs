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
    pub measured: bool,
    /// The number of names whose clients are harmed, by their answers or by failing requests.
    #[serde(default)]
    pub harmed_names: usize,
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

    /// Summarizes all percentages in one sentence. With `has_partial_failures`, endpoints that are up are not called
    /// healthy.
    pub fn describe(&self, has_partial_failures: bool) -> String {
        let endpoints = match has_partial_failures {
            true => "endpoints that are up, but some of those are slow or fail requests",
            false => "healthy endpoints",
        };
        let healthy = match self.unchecked >= 100.0 {
            true => String::new(),
            false => format!("{} of clients get {endpoints}", percent(self.healthy)),
        };
        let away = match self.away > 0.0 {
            true => format!("{} are away from their usual region", percent(self.away)),
            false => String::new(),
        };
        let parts = [healthy, self.describe_unhealthy(), away];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ")
    }
}

/// Formats a percentage, with one decimal place for fractional values below 10 or above 99.
pub fn percent(part: f64) -> String {
    Rounding::TenthsNearLimits.format(part)
}
