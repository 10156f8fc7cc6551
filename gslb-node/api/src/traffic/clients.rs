//! What clients get now, as `status`, `top`, the console and the metrics show it.

use gslb_model::percent::Rounding;
use serde::{Deserialize, Serialize};

/// How good it is, from the best to the worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientsState {
    /// All get their usual region, and what they get passes its health checks or has none.
    Well,
    /// Some get another region than usual.
    Moved,
    /// Some get endpoints that fail their health checks, a fallback or no address.
    Failing,
    /// The asked node cannot know it: it was removed, or has lost the nodes that it follows.
    Unknown,
}

/// What the answers for steered names lead to, in percent of the queries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientsNow {
    /// The worst that some clients get.
    pub state: ClientsState,
    /// Endpoints that pass their health checks.
    pub healthy: f64,
    /// Endpoints that fail them.
    pub failing: f64,
    /// Endpoints without a health check, or without a result yet.
    pub unchecked: f64,
    /// The `fallback` of the policy, while no region is up.
    pub fallback: f64,
    /// No address (NODATA or SERVFAIL).
    pub unanswered: f64,
    /// Of all that, what leads to another region than it would if all was up and nothing was set by hand.
    pub away: f64,
    /// Whether it rests on the queries of the last minutes; else every name and country counts alike.
    pub measured: bool,
}

impl ClientsNow {
    /// What clients get that get no healthy endpoint: `38 % get endpoints that fail, 2 % no address`.
    pub fn besides_healthy(&self) -> String {
        let parts = [
            (self.failing, "get endpoints that fail"),
            (self.unchecked, "get endpoints without a health check result"),
            (self.fallback, "get the fallback"),
            (self.unanswered, "get no address"),
        ];
        let parts = parts.iter().filter(|(part, _)| *part > 0.0);
        let told = parts.map(|(part, what)| format!("{} {what}", percent(*part)));
        told.collect::<Vec<_>>().join(", ")
    }

    /// How many get healthy endpoints, as a figure.
    pub fn figure(&self) -> String {
        if self.unchecked >= 100.0 { "not checked".to_owned() } else { percent(self.healthy) }
    }

    /// All of it in one sentence.
    pub fn in_words(&self) -> String {
        let healthy = match self.unchecked >= 100.0 {
            true => String::new(),
            false => format!("{} of clients get healthy endpoints", percent(self.healthy)),
        };
        let away = match self.away > 0.0 {
            true => format!("{} are away from their usual region", percent(self.away)),
            false => String::new(),
        };
        let parts = [healthy, self.besides_healthy(), away];
        parts.into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join("; ")
    }
}

/// With a digit behind the point where it says something.
pub fn percent(part: f64) -> String {
    Rounding::TenthsNearLimits.format(part)
}
