//! Adds up the requests and errors of a site's load balancers, so that any two periods can be compared.

use crate::capacity::balancers::{ProbeResult, combined_errors, newest_errors};
use gslb_api::{BalancerLoad, LatestErrors, RequestTotals};
use gslb_model::{EndpointId, MonitorId};
use std::ops::{Add, Sub};

/// The number of errors above or below a limit that chance hardly explains.
pub(super) const CLEAR_ERRORS: f64 = 5.0;

/// The requests of a period, and the errors among them.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Flow {
    pub(super) seconds: f64,
    pub(super) requests: f64,
    pub(super) errors: f64,
}

impl Flow {
    pub(super) fn error_rate(self) -> f64 {
        self.errors / self.requests.max(1.0)
    }

    pub(super) fn successes(self) -> f64 {
        self.requests - self.errors
    }

    /// Returns the flow of a period of another length, at the same rates.
    pub(super) fn over(self, seconds: f64) -> Self {
        let factor = if self.seconds > 0.0 { seconds / self.seconds } else { 0.0 };
        Self { seconds, requests: self.requests * factor, errors: self.errors * factor }
    }

    /// Returns the number of errors beyond those that an error rate of `limit` allows.
    pub(super) fn excess(self, limit: f64) -> f64 {
        self.errors - self.requests * limit
    }

    /// Returns whether clearly more requests fail per second than in `earlier`, allowing for chance in both periods.
    pub(super) fn fails_more_than(self, earlier: Self) -> bool {
        let expected = earlier.over(self.seconds).errors;
        let scale = if earlier.seconds > 0.0 { self.seconds / earlier.seconds } else { 0.0 };
        let variance = expected + 1.0 + (earlier.errors + 1.0) * scale * scale;
        self.errors > expected * 1.25 + 2.0 * variance.sqrt()
    }
}

impl Add for Flow {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        let (seconds, requests) = (self.seconds + other.seconds, self.requests + other.requests);
        Self { seconds, requests, errors: self.errors + other.errors }
    }
}

impl Sub for Flow {
    type Output = Self;

    fn sub(self, other: Self) -> Self {
        let (seconds, requests) = (self.seconds - other.seconds, self.requests - other.requests);
        Self { seconds, requests, errors: self.errors - other.errors }
    }
}

impl From<RequestTotals> for Flow {
    fn from(RequestTotals { requests, errors, span_ms }: RequestTotals) -> Self {
        Self { seconds: span_ms as f64 / 1e3, requests: requests as f64, errors: errors as f64 }
    }
}

/// The readings of one load balancer by one node. Each node has its own totals, so a meter stays with one node.
struct Stream {
    source: (u64, EndpointId, MonitorId),
    /// The totals up to which the meter has counted.
    counted: Flow,
}

#[derive(Default)]
pub(super) struct Meter {
    streams: Vec<Stream>,
    /// The current error rate, which follows a clear change at once. It is empty while reports are missing.
    pub(super) latest: LatestErrors,
    /// The requests that `latest` is based on.
    pub(super) present: Flow,
    /// All requests so far. The difference of two such values describes the period between them.
    pub(super) total: Flow,
    /// The newest requests whose errors have stayed within the limit, and those whose errors have stayed above it.
    /// Each starts again when that no longer holds (a CUSUM).
    pub(super) calm: Flow,
    pub(super) failing: Flow,
}

impl Meter {
    /// Reads the results of all nodes for each load balancer of the site. Missing reports stop the meter.
    pub(super) fn read(&mut self, balancers: &[Vec<&ProbeResult>], limit: f64) {
        let newest = |results: &Vec<&ProbeResult>| {
            let all = Vec::from_iter(results.iter().filter_map(|it| it.load));
            Some(BalancerLoad { latest_errors: newest_errors(&all), ..*all.first()? })
        };
        let loads = Vec::from_iter(balancers.iter().filter_map(newest));
        self.latest = combined_errors(&loads).unwrap_or_default();
        let windows = loads.iter().filter_map(|it| Some(it.latest_errors?.window.into()));
        self.present = side_by_side(&Vec::from_iter(windows));

        let (mut known, mut totals) = (std::mem::take(&mut self.streams), Vec::new());
        for results in balancers {
            let mut all = results.iter().filter_map(|it| {
                let total = it.load?.latest_errors?.total;
                (total.span_ms > 0).then_some((it, Flow::from(total)))
            });
            let continued = all.clone().find_map(|(it, total)| {
                let at = known.iter().position(|Stream { source, counted }| {
                    (source.0, &source.1, &source.2) == (it.node, &it.endpoint, &it.monitor)
                        && counted.seconds <= total.seconds
                });
                Some((known.swap_remove(at?), total))
            });
            let Some((stream, total)) = continued.or_else(|| {
                let (it, total) = all.next()?;
                let source = (it.node, it.endpoint.clone(), it.monitor.clone());
                Some((Stream { source, counted: total }, total))
            }) else {
                continue;
            };
            self.streams.push(stream);
            totals.push(total);
        }
        let added = self.streams.iter().zip(&totals).map(|(it, total)| *total - it.counted);
        let added = Vec::from_iter(added);
        if !added.is_empty() && added.iter().all(|it| it.seconds > 0.0) {
            self.streams.iter_mut().zip(totals).for_each(|(it, total)| it.counted = total);
            self.count(side_by_side(&added), limit);
        }
    }

    fn count(&mut self, added: Flow, limit: f64) {
        self.total = self.total + added;
        // Each side is forgotten once the other one is clear, so that a long past cannot hide a change.
        let (calm, failing) = (self.calm + added, self.failing + added);
        let is_failing = failing.excess(limit) > 0.0;
        let is_calm = calm.excess(limit) <= 0.0;
        let (keeps_calm, keeps_failing) = match added.excess(limit) > 0.0 {
            true => (is_calm && failing.excess(limit) < CLEAR_ERRORS, is_failing),
            false => (is_calm, is_failing && calm.excess(limit) > -CLEAR_ERRORS),
        };
        self.calm = if keeps_calm { calm } else { Flow::default() };
        self.failing = if keeps_failing { failing } else { Flow::default() };
    }
}

/// Combines flows that describe about the same time.
fn side_by_side(flows: &[Flow]) -> Flow {
    let all = flows.iter().filter(|it| it.seconds > 0.0);
    let seconds = all.map(|it| it.seconds).reduce(f64::min).unwrap_or(0.0);
    Flow { seconds, ..flows.iter().fold(Flow::default(), |sum, it| sum + it.over(seconds)) }
}
