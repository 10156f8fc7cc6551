//! Adds up the requests and errors of a site's load balancers, so that any two spans of time can be compared.

use super::flow::{CLEAR_ERRORS, Flow};
use crate::capacity::balancers::{ProbeResult, combined_errors, newest_errors};
use gslb_api::{BalancerLoad, LatestErrors};
use gslb_model::{EndpointId, MonitorId};

/// The requests and errors of all load balancers of a site.
#[derive(Default)]
pub(super) struct Meter {
    /// One stream for each load balancer that reports totals.
    streams: Vec<Stream>,
    /// The current error rate, which follows a clear change at once. It is empty while reports are missing.
    pub(super) latest: LatestErrors,
    /// The requests that `latest` is based on.
    pub(super) present: Flow,
    /// All requests so far. The difference of two such values describes the time between them.
    pub(super) total: Flow,
    /// The newest requests whose errors have stayed within the limit. It starts again when they do not (a CUSUM).
    pub(super) calm: Flow,
    /// Like `calm`, for the newest requests whose errors have stayed above the limit.
    pub(super) failing: Flow,
}

impl Meter {
    /// Reads the results of all nodes for each load balancer of the site. Missing reports stop the meter. `limit` is the
    /// highest acceptable error rate.
    pub(super) fn read(&mut self, balancers: &[Vec<&ProbeResult>], limit: f64) {
        self.read_error_rate(balancers);
        self.follow_streams(balancers);
        if let Some(added) = self.take_new_requests() {
            self.count(added, limit);
        }
    }

    /// Sets `latest` and `present` from the newest report of each load balancer.
    fn read_error_rate(&mut self, balancers: &[Vec<&ProbeResult>]) {
        let loads: Vec<BalancerLoad> =
            balancers.iter().filter_map(|results| load_with_newest_errors(results)).collect();
        self.latest = combined_errors(&loads).unwrap_or_default();

        let windows: Vec<Flow> = loads
            .iter()
            .filter_map(|load| load.latest_errors)
            .map(|errors| Flow::from(errors.window))
            .collect();
        self.present = Flow::side_by_side(&windows);
    }

    /// Continues or starts the stream of each load balancer, and drops all other streams.
    fn follow_streams(&mut self, balancers: &[Vec<&ProbeResult>]) {
        let mut known = std::mem::take(&mut self.streams);
        for results in balancers {
            if let Some(stream) = Stream::take_continued(&mut known, results) {
                self.streams.push(stream);
            } else if let Some(stream) = Stream::start(results) {
                self.streams.push(stream);
            }
        }
    }

    /// Returns the requests that are not counted yet, and marks them as counted. Returns `None` until every stream has
    /// a new reading.
    fn take_new_requests(&mut self) -> Option<Flow> {
        let added: Vec<Flow> =
            self.streams.iter().map(|stream| stream.reported - stream.counted).collect();
        let is_complete = !added.is_empty() && added.iter().all(|flow| flow.seconds > 0.0);
        if !is_complete {
            return None;
        }

        for stream in &mut self.streams {
            stream.counted = stream.reported;
        }
        Some(Flow::side_by_side(&added))
    }

    /// Adds new requests to `total`, `calm` and `failing`.
    fn count(&mut self, added: Flow, limit: f64) {
        self.total = self.total + added;
        let calm = self.calm + added;
        let failing = self.failing + added;

        // Each side is forgotten once the other one is clear, so that a long past cannot hide a change.
        let mut keeps_calm = calm.excess(limit) <= 0.0;
        let mut keeps_failing = failing.excess(limit) > 0.0;
        if added.excess(limit) > 0.0 {
            keeps_calm &= failing.excess(limit) < CLEAR_ERRORS;
        } else {
            keeps_failing &= calm.excess(limit) > -CLEAR_ERRORS;
        }

        self.calm = if keeps_calm { calm } else { Flow::default() };
        self.failing = if keeps_failing { failing } else { Flow::default() };
    }
}

/// Returns the first load that a node reports for a load balancer, with the newest error rate of all nodes.
fn load_with_newest_errors(results: &[&ProbeResult]) -> Option<BalancerLoad> {
    let loads: Vec<BalancerLoad> = results.iter().filter_map(|result| result.load).collect();
    let first = loads.first()?;
    Some(BalancerLoad { latest_errors: newest_errors(&loads), ..*first })
}

/// The readings of one load balancer by one node. Each node has its own totals, so a meter stays with one node.
struct Stream {
    node: u64,
    endpoint: EndpointId,
    monitor: MonitorId,
    /// The totals in the node's last report.
    reported: Flow,
    /// The totals up to which the meter has counted.
    counted: Flow,
}

impl Stream {
    /// Starts a stream from the first result that has totals. The requests so far do not count.
    fn start(results: &[&ProbeResult]) -> Option<Self> {
        results.iter().find_map(|result| {
            let totals = reported_totals(result)?;
            Some(Self {
                node: result.node,
                endpoint: result.endpoint.clone(),
                monitor: result.monitor.clone(),
                reported: totals,
                counted: totals,
            })
        })
    }

    /// Finds the first result that continues a `known` stream. Removes that stream, and returns it with the new totals.
    fn take_continued(known: &mut Vec<Self>, results: &[&ProbeResult]) -> Option<Self> {
        for result in results {
            let Some(totals) = reported_totals(result) else { continue };
            let position = known.iter().position(|stream| stream.is_continued_by(result, totals));
            if let Some(position) = position {
                return Some(Self { reported: totals, ..known.swap_remove(position) });
            }
        }
        None
    }

    /// Returns whether a result comes from the stream's source, and its `totals` have not started again.
    fn is_continued_by(&self, result: &ProbeResult, totals: Flow) -> bool {
        self.node == result.node
            && self.endpoint == result.endpoint
            && self.monitor == result.monitor
            && self.counted.seconds <= totals.seconds
    }
}

/// Returns all requests that a node has counted for a load balancer, or `None` if they span no time yet.
fn reported_totals(result: &ProbeResult) -> Option<Flow> {
    let totals = result.load?.latest_errors?.total;
    (totals.span_ms > 0).then(|| Flow::from(totals))
}
