//! The present rates of requests and errors in each region of each pool, from the counters of its load balancers.

use crate::capacity::Capacity;
use crate::capacity::balancers::ProbeResult;
use crate::context::Context;
use gslb_api::RequestTotals;
use gslb_model::{EndpointId, MonitorId, PoolId, RegionId};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::ops::AddAssign;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::time::sleep;

/// The share of failed requests above which clients are harmed. `alerts.yml` has the same threshold.
const FAILED_RATIO_MAX: f64 = 0.05;
/// The number of failed requests beyond that share which chance hardly explains. `alerts.yml` has it too.
const EXCESS_ERRORS_MIN: f64 = 8.0;
/// The number of requests below which an error rate is not shown, unless it is clearly too high.
const COUNTED_MIN: u64 = 20;

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long the last reading of a load balancer counts, in ms. One failed probe must not end an incident.
const READING_MAX_AGE_MS: u64 = 30_000;
/// The throughput is measured over at least this time and this number of requests.
const SPAN_MS_MIN: u64 = 8_000;
const SPAN_REQUESTS_MIN: u64 = 5;
/// The time after which a few requests are enough.
const SPAN_MS_MAX: u64 = 60_000;

/// The present requests of one or more load balancers.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(crate) struct RequestRate {
    pub(crate) per_second: f64,
    pub(crate) failed_per_second: f64,
    /// The number of requests from which the share of failures was estimated.
    pub(crate) counted: u64,
}

impl RequestRate {
    /// Returns the share of the requests that fail, or `None` if there are too few requests to tell.
    pub(crate) fn failed_ratio(&self) -> Option<f64> {
        (self.counted >= COUNTED_MIN || self.fails_clearly()).then(|| self.ratio())
    }

    /// Returns whether over 5 % of the requests fail.
    pub(crate) fn fails(&self) -> bool {
        self.ratio() > FAILED_RATIO_MAX
    }

    /// Like [`Self::fails`], but with a margin for chance.
    pub(crate) fn fails_clearly(&self) -> bool {
        (self.ratio() - FAILED_RATIO_MAX) * self.counted as f64 > EXCESS_ERRORS_MIN
    }

    fn ratio(&self) -> f64 {
        if self.per_second > 0.0 { self.failed_per_second / self.per_second } else { 0.0 }
    }
}

impl AddAssign for RequestRate {
    fn add_assign(&mut self, other: Self) {
        self.per_second += other.per_second;
        self.failed_per_second += other.failed_per_second;
        self.counted = self.counted.saturating_add(other.counted);
    }
}

/// The rates of each pool in each of its regions. Regions without requests have no entry.
pub(crate) type RegionRates = BTreeMap<PoolId, BTreeMap<RegionId, RequestRate>>;

/// Publishes the rates, until the node stops.
pub(crate) async fn watch(
    context: Arc<Context>,
    capacity: Arc<Capacity>,
    published: watch::Sender<Arc<RegionRates>>,
) {
    let mut balancers = Balancers::default();
    loop {
        sleep(POLL_INTERVAL).await;
        let state = context.cluster.served_state();
        let probes = capacity.balancer_counters(&state).await;
        let rates = balancers.rates(&state, &probes, gslb_clock::unix_ms());
        if rates != **published.borrow() {
            published.send_replace(Arc::new(rates));
        }
    }
}

/// The last reading of each load balancer.
#[derive(Default)]
pub(crate) struct Balancers(BTreeMap<(EndpointId, MonitorId), Reading>);

impl Balancers {
    /// Takes the new probe results of any nodes, and returns the rates of the endpoints that are not down.
    pub(crate) fn rates(
        &mut self,
        state: &State,
        probes: &[ProbeResult],
        now_ms: u64,
    ) -> RegionRates {
        // A new reading comes from the node that has counted for the longest time.
        let mut probes: Vec<&ProbeResult> = probes.iter().collect();
        probes.sort_by_key(|probe| {
            Reverse(probe.load.and_then(|load| Some(load.latest_errors?.total.span_ms)))
        });
        for probe in probes {
            self.read(probe, now_ms);
        }
        self.0.retain(|_, reading| now_ms.abs_diff(reading.seen_ms) <= READING_MAX_AGE_MS);

        let mut rates = RegionRates::new();
        for ((id, _), reading) in &self.0 {
            let Some((pool, endpoint)) = state.config.endpoint(id) else { continue };
            // The answers already show how an endpoint that is down affects clients.
            if reading.per_second > 0.0 && state.health.is_up(id) {
                let regions = rates.entry(pool.id.clone()).or_default();
                *regions.entry(endpoint.region.clone()).or_default() += reading.rate();
            }
        }
        rates
    }

    fn read(&mut self, probe: &ProbeResult, now_ms: u64) {
        let Some(errors) = probe.load.and_then(|load| load.latest_errors) else { return };
        let first = Reading {
            node: probe.node,
            seen_ms: now_ms,
            latest: errors.window,
            span_start: errors.total,
            per_second: per_second(errors.window.requests, errors.window.span_ms),
        };
        let key = (probe.endpoint.clone(), probe.monitor.clone());
        let reading = self.0.entry(key).or_insert(first);

        // Each node has its own totals, so a reading stays with one node for as long as that node reports. A
        // restarted node counts as silent, because its empty totals would look like a recovery.
        let is_continued =
            reading.node == probe.node && reading.span_start.span_ms <= errors.total.span_ms;
        let is_abandoned = now_ms.abs_diff(reading.seen_ms) > READING_MAX_AGE_MS / 2;
        if is_continued {
            reading.seen_ms = now_ms;
            reading.latest = errors.window;
            reading.measure_throughput(errors.total);
        } else if is_abandoned {
            *reading = first;
        }
    }
}

/// The counters of one load balancer, as one node has read them.
#[derive(Clone, Copy)]
struct Reading {
    node: u64,
    seen_ms: u64,
    /// The requests since the last clear change of the error rate. They can be old, so they do not show the throughput.
    latest: RequestTotals,
    /// The node's totals at the start of the span over which the next throughput is measured.
    span_start: RequestTotals,
    per_second: f64,
}

impl Reading {
    fn measure_throughput(&mut self, total: RequestTotals) {
        let requests = total.requests.saturating_sub(self.span_start.requests);
        let span_ms = total.span_ms.saturating_sub(self.span_start.span_ms);
        if span_ms == 0 {
            return;
        }

        let is_enough = span_ms >= SPAN_MS_MIN && requests >= SPAN_REQUESTS_MIN;
        if is_enough || span_ms >= SPAN_MS_MAX {
            self.per_second = per_second(requests, span_ms);
            self.span_start = total;
        } else if self.per_second == 0.0 {
            self.per_second = per_second(requests, span_ms);
        } else if span_ms >= SPAN_MS_MIN {
            // The traffic may have left, and must not keep its weight until the span ends.
            self.per_second = self.per_second.min(per_second(SPAN_REQUESTS_MIN, span_ms));
        }
    }

    fn rate(&self) -> RequestRate {
        let failed_ratio = self.latest.errors as f64 / self.latest.requests.max(1) as f64;
        RequestRate {
            per_second: self.per_second,
            failed_per_second: self.per_second * failed_ratio,
            counted: self.latest.requests,
        }
    }
}

fn per_second(requests: u64, span_ms: u64) -> f64 {
    requests as f64 * 1e3 / span_ms.max(1) as f64
}
