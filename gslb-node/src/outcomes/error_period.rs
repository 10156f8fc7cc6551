//! Decides for how long the requests of a name or a region have failed. Alerts, drills and `status` all use the result.
//!
//! Time is measured between readings of the load balancers, and never by the clock alone. A reading can be old, and
//! waiting is no evidence that its errors continue.

use super::balancers::{BalancerRate, PRESENT_MS};
use super::rate::RequestRate;
use gslb_model::EndpointId;
use std::collections::{BTreeMap, BTreeSet};

/// The load balancers whose requests count for one name or region.
pub(super) type Sources<'r> = BTreeMap<&'r EndpointId, &'r BalancerRate>;

pub(super) fn total(sources: &Sources<'_>) -> RequestRate {
    sources.values().map(|source| source.rate).sum()
}

/// A period in which over 5 % of the requests fail. It ends 30 s after its last reading with new errors.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct ErrorPeriod {
    /// The cluster time of the start, in ms since 1970.
    pub(crate) since_ms: u64,
    /// The last share of failed requests that exceeded the threshold.
    pub(crate) failed_ratio: f64,
    /// The load balancers that exceeded the threshold then. Never empty.
    pub(crate) endpoints: BTreeSet<EndpointId>,
    /// Whether one of these load balancers still has errors.
    has_errors: bool,
    /// The times of the first and the last reading with new errors.
    first_error_ms: u64,
    last_error_ms: u64,
    /// Whether the present rate exceeds the threshold by more than chance explains.
    is_clear: bool,
    is_harm: bool,
}

impl ErrorPeriod {
    /// Returns the period that follows `before`, or `None` if the requests work. `now_ms` is the cluster time.
    pub(super) fn next(before: Option<&Self>, sources: &Sources<'_>, now_ms: u64) -> Option<Self> {
        let rate = total(sources);
        if !rate.fails() {
            return before?.without_new_errors(sources);
        }

        let mut failing = sources.clone();
        failing.retain(|_, source| source.rate.fails());
        let newest_ms = failing.values().filter_map(|source| source.last_error_ms).max()?;
        let first_error_ms = before.map_or(newest_ms, |before| before.first_error_ms);
        let last_error_ms = before.map_or(newest_ms, |before| before.last_error_ms.max(newest_ms));

        // The first errors are no longer part of the rate after 30 s, so a burst cannot supply the margin. Only the
        // start of the harm needs that margin, so that a rate near the threshold does not start and end all the time.
        let is_clear = rate.fails_clearly();
        let is_harm = before.is_some_and(Self::is_harm)
            || (is_clear && last_error_ms >= first_error_ms + PRESENT_MS);
        Some(Self {
            since_ms: before.map_or(now_ms, |before| before.since_ms),
            failed_ratio: rate.ratio(),
            endpoints: failing.keys().copied().cloned().collect(),
            has_errors: failing.values().any(|source| source.has_errors),
            first_error_ms,
            last_error_ms,
            is_clear,
            is_harm,
        })
    }

    /// Keeps the load balancers that still get clients, and have not yet been read 30 s after the last error.
    fn without_new_errors(&self, sources: &Sources<'_>) -> Option<Self> {
        let mut remaining = sources.clone();
        remaining.retain(|id, source| {
            self.endpoints.contains(*id) && source.read_ms < self.last_error_ms + PRESENT_MS
        });
        if remaining.is_empty() {
            return None;
        }

        Some(Self {
            endpoints: remaining.keys().copied().cloned().collect(),
            has_errors: remaining.values().any(|source| source.has_errors),
            is_clear: false,
            ..*self
        })
    }

    /// Returns whether the readings with new errors span 30 s, and chance does not explain them.
    pub(crate) fn is_harm(&self) -> bool {
        self.is_harm
    }

    /// Returns whether more errors than chance explains continue, even if they have only just begun.
    pub(crate) fn continues(&self) -> bool {
        self.has_errors && (self.is_clear || self.is_harm)
    }
}
