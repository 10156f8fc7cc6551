//! The present rates of requests and errors of each load balancer, from the readings of its counters.
//!
//! The probes keep the latest requests however old they are, which suits the decision to move traffic. A present rate
//! must also show in the readings of the last 30 s, so it ends with its errors, however few requests follow.

use super::rate::RequestRate;
use crate::capacity::Capacity;
use crate::capacity::balancers::ProbeResult;
use crate::context::Context;
use gslb_api::{LatestErrors, RequestTotals};
use gslb_model::{EndpointId, MonitorId};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};

/// The time for which an error counts as present, in ms. It is just below 30 s, because the readings of a regular
/// schedule are a few milliseconds early or late.
pub(super) const PRESENT_MS: u64 = 29_500;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long the last reading of a load balancer counts, in ms. One failed probe must not end an incident.
const READING_MAX_AGE_MS: u64 = 30_000;
/// The throughput is measured over at least this time and this number of requests.
const SPAN_MS_MIN: u64 = 8_000;
const SPAN_REQUESTS_MIN: u64 = 5;
/// The share of failed requests that a working service can have.
const USUAL_RATIO_MAX: f64 = 0.01;
/// Errors have stopped once this many are missing at their earlier rate. Chance explains that once in 50 times.
const MISSING_ERRORS_MIN: f64 = 4.0;

/// The present requests of the load balancer of one endpoint. The times are in ms of a monotonic clock.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct BalancerRate {
    pub(crate) rate: RequestRate,
    /// The time of the latest reading.
    pub(crate) read_ms: u64,
    /// The time of the latest reading with new errors.
    pub(crate) last_error_ms: Option<u64>,
    /// Whether requests still fail more often than in a working service.
    pub(crate) has_errors: bool,
}

impl BalancerRate {
    /// Adds the counters that another monitor reads from the same endpoint.
    fn add(&mut self, other: Self) {
        self.rate += other.rate;
        self.read_ms = self.read_ms.min(other.read_ms);
        self.last_error_ms = self.last_error_ms.max(other.last_error_ms);
        self.has_errors |= other.has_errors;
    }
}

pub(crate) type BalancerRates = BTreeMap<EndpointId, BalancerRate>;

/// Publishes the rates, until the node stops.
pub(crate) async fn watch(
    context: Arc<Context>,
    capacity: Arc<Capacity>,
    published: watch::Sender<Arc<BalancerRates>>,
) {
    let started = Instant::now();
    let mut balancers = Balancers::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let state = context.cluster.served_state();
        let probes = capacity.balancer_counters(&state).await;
        let rates = balancers.rates(&state, &probes, started.elapsed().as_millis() as u64);
        published.send_replace(Arc::new(rates));
    }
}

/// The recent readings of each load balancer.
#[derive(Default)]
pub(crate) struct Balancers(BTreeMap<(EndpointId, MonitorId), Readings>);

impl Balancers {
    /// Takes the new probe results of any nodes, and returns the rates of the endpoints that are not down.
    pub(crate) fn rates(
        &mut self,
        state: &State,
        probes: &[ProbeResult],
        now_ms: u64,
    ) -> BalancerRates {
        // A new reading comes from the node that has counted for the longest time.
        let mut probes: Vec<&ProbeResult> = probes.iter().collect();
        probes.sort_by_key(|probe| {
            Reverse(probe.load.and_then(|load| Some(load.latest_errors?.total.span_ms)))
        });
        for probe in probes {
            self.read(probe, now_ms);
        }
        self.0.retain(|_, readings| now_ms <= readings.seen_ms + READING_MAX_AGE_MS);

        let mut rates = BalancerRates::new();
        for ((id, _), readings) in &self.0 {
            // The answers already show how an endpoint that is down affects clients.
            if state.health.is_up(id) {
                let rate = readings.rate();
                rates.entry(id.clone()).and_modify(|sum| sum.add(rate)).or_insert(rate);
            }
        }
        rates
    }

    fn read(&mut self, probe: &ProbeResult, now_ms: u64) {
        let Some(errors) = probe.load.and_then(|load| load.latest_errors) else { return };
        let key = (probe.endpoint.clone(), probe.monitor.clone());
        let readings = self.0.entry(key).or_default();

        // Each node has its own totals, so the readings stay with one node for as long as that node reports. A
        // restarted node counts as silent, because its empty totals would look like a recovery.
        let is_continued =
            readings.node == Some(probe.node) && readings.total.span_ms <= errors.total.span_ms;
        let is_abandoned =
            readings.node.is_none() || now_ms > readings.seen_ms + READING_MAX_AGE_MS / 2;
        if is_continued {
            readings.add(errors, now_ms);
        } else if is_abandoned {
            readings.node = Some(probe.node);
            readings.total = errors.total;
            readings.seen_ms = now_ms;
        }
    }
}

/// The counters of one load balancer, as one node has read them.
#[derive(Default)]
struct Readings {
    node: Option<u64>,
    /// The time at which that node last reported a reading, even an old one.
    seen_ms: u64,
    read_ms: u64,
    total: RequestTotals,
    /// The requests since the last clear change of the error rate. They can be old.
    window: RequestTotals,
    /// The time and the new requests of each reading of the last 30 s, newest first.
    recent: VecDeque<(u64, RequestTotals)>,
    last_error_ms: Option<u64>,
    /// The time that the later readings cover.
    without_errors_ms: u64,
}

impl Readings {
    fn add(&mut self, errors: LatestErrors, now_ms: u64) {
        let added = RequestTotals {
            requests: errors.total.requests.saturating_sub(self.total.requests),
            errors: errors.total.errors.saturating_sub(self.total.errors),
            span_ms: errors.total.span_ms.saturating_sub(self.total.span_ms),
        };
        self.seen_ms = now_ms;
        self.read_ms = self.read_ms.max(now_ms.saturating_sub(errors.age_ms));
        self.total = errors.total;
        self.window = errors.window;

        if added != RequestTotals::default() {
            self.recent.push_front((self.read_ms, added));
        }
        self.recent.retain(|(at_ms, _)| self.read_ms < at_ms + PRESENT_MS);

        if added.errors > 0 {
            self.last_error_ms = Some(self.read_ms);
            self.without_errors_ms = 0;
        } else {
            self.without_errors_ms = self.without_errors_ms.saturating_add(added.span_ms);
        }
    }

    /// Adds up the recent readings, newest first, until the sum `is_enough`.
    fn newest(&self, is_enough: impl Fn(&RequestTotals) -> bool) -> RequestTotals {
        let mut sum = RequestTotals::default();
        for (_, added) in &self.recent {
            sum.requests = sum.requests.saturating_add(added.requests);
            sum.errors = sum.errors.saturating_add(added.errors);
            sum.span_ms = sum.span_ms.saturating_add(added.span_ms);
            if is_enough(&sum) {
                break;
            }
        }
        sum
    }

    fn rate(&self) -> BalancerRate {
        let window_ratio = failed_ratio(self.window);
        let present = self.newest(|sum| sum.requests >= self.window.requests);
        let has_stopped = self.have_errors_stopped(present);
        let ratio = if has_stopped { 0.0 } else { failed_ratio(present).min(window_ratio) };

        // A short span lets a region lose its weight as soon as its traffic leaves.
        let span =
            self.newest(|sum| sum.span_ms >= SPAN_MS_MIN && sum.requests >= SPAN_REQUESTS_MIN);
        let per_second = span.requests as f64 * 1e3 / span.span_ms.max(1_000) as f64;

        // A window with a much higher rate still holds a past burst, which is no evidence for the present rate.
        let is_window_evidence =
            span.requests > 0 && window_ratio <= 2.0 * ratio.max(USUAL_RATIO_MAX);
        let counted = if is_window_evidence { self.window.requests } else { present.requests };

        BalancerRate {
            rate: RequestRate { per_second, failed_per_second: per_second * ratio, counted },
            read_ms: self.read_ms,
            last_error_ms: self.last_error_ms,
            has_errors: !has_stopped && window_ratio > USUAL_RATIO_MAX,
        }
    }

    /// Returns whether the `present` requests have no errors, or too many are missing at their earlier pace.
    fn have_errors_stopped(&self, present: RequestTotals) -> bool {
        let with_errors_ms = present.span_ms.saturating_sub(self.without_errors_ms).max(1_000);
        let missing = present.errors as f64 * self.without_errors_ms as f64 / with_errors_ms as f64;
        present.errors == 0 || missing >= MISSING_ERRORS_MIN
    }
}

fn failed_ratio(totals: RequestTotals) -> f64 {
    totals.errors as f64 / totals.requests.max(1) as f64
}
