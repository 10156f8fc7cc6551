//! Records the load of the regions each minute, and serves that history.

use super::Capacity;
use super::history_files::LoadMinute;
use crate::context::reports::{Reports, answers_by_region, known_nodes};
use crate::context::{ApiError, Params, Result};
use crate::probe::Measures;
use axum::Json;
use axum::http::StatusCode;
use gslb_api::{BalancerLoad, ErrorCode, LoadParams, LoadReply, PoolHistory, RegionHistory};
use gslb_clock as clock;
use gslb_data_path::demand::Loads;
use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;

const MINUTE_MS: u64 = 60_000;

/// Longest period that can be requested, in hours. The history files cover no more than that.
const HOURS_MAX: u32 = 192;

const POOLS_MAX: usize = 32;

/// How long to wait for the demand of the other nodes.
const DEMAND_TIMEOUT: Duration = Duration::from_secs(5);

const STEPS_MAX: u64 = 1_440;

impl Capacity {
    /// Records the load of the regions every minute. Never returns, and must be spawned only once.
    pub(crate) async fn record_load_history(self: Arc<Self>, reports: Arc<Reports>) {
        let mut failed = false;
        loop {
            let remaining_ms = MINUTE_MS - clock::unix_ms() % MINUTE_MS;
            tokio::time::sleep(Duration::from_millis(remaining_ms)).await;
            // Round to the nearest minute: the clock may have been adjusted, or the timer may have fired slightly
            // early.
            let ended = (clock::unix_ms() + MINUTE_MS / 2) / MINUTE_MS;
            let (state, raft) = (self.context.cluster.state(), self.context.cluster.status());
            let (mut nodes, observers) = known_nodes(&reports, &state, &raft).await;
            nodes.extend(observers);
            let answers = answers_by_region(&nodes, |counts| counts.last_minute as f64).into_iter();
            let answers = answers.map(|(region, count)| (region.to_owned(), count as u64));
            let answers: BTreeMap<_, _> = answers.filter(|(_, count)| *count > 0).collect();
            let rtt_us = response_times(&state, &self.probes.measures);
            let (at, pools) = (ended.saturating_sub(1) * 60, self.pools_last_minute(&state).await);
            let balancers = self.balancer_loads(&state).await.into_iter();
            let balancers: BTreeMap<_, _> = balancers
                .map(|(id, load)| (id.to_string(), BalancerLoad { latest_errors: None, ..load }))
                .collect();
            let minute = LoadMinute { at, answers, rtt_us, pools, balancers };
            self.losses.history.lock().add_minute(at, &minute.answers);
            let history = self.history.clone();
            let written = spawn_blocking(move || history.add(&minute)).await;
            let error = written.map_err(std::io::Error::other).flatten().err();
            if let Some(error) = error.as_ref().filter(|_| !failed) {
                tracing::warn!(%error, "cannot write the load history");
            }
            failed = error.is_some();
        }
    }

    /// Returns the answers per minute of the busiest pools, by pool and region. The counts are estimated from sampled
    /// queries.
    async fn pools_last_minute(
        &self,
        state: &Arc<State>,
    ) -> BTreeMap<String, BTreeMap<String, u64>> {
        let Some(cells) = self.recent_demand(DEMAND_TIMEOUT).await else { return BTreeMap::new() };
        let state = Arc::clone(state);
        let work = move || cells.loads_by_pool(&state, POOLS_MAX);
        let pools = spawn_blocking(work).await.unwrap_or_default();
        let count =
            |(region, load): (RegionId, f64)| (region.to_string(), (load * 60.0).round() as u64);
        let pool = |(pool, loads): (PoolId, Loads)| {
            let counts = loads.into_iter().map(count).filter(|(_, count)| *count > 0);
            (pool.to_string(), counts.collect())
        };
        pools.into_iter().map(pool).collect()
    }
}

/// Returns the median probe RTT of each region's endpoints, in microseconds.
fn response_times(state: &State, measures: &Measures) -> BTreeMap<String, u64> {
    let mut times = BTreeMap::<&RegionId, Vec<u32>>::new();
    for ((id, _), probe) in measures.all().into_iter().filter(|(_, probe)| probe.rtt_us_ewma > 0) {
        if let Some((_, endpoint)) = state.config.endpoint(&id) {
            times.entry(&endpoint.region).or_default().push(probe.rtt_us_ewma);
        }
    }
    let median = |(region, mut times): (&RegionId, Vec<u32>)| {
        let middle = times.len() / 2;
        let (_, median, _) = times.select_nth_unstable(middle);
        (region.to_string(), u64::from(*median))
    };
    times.into_iter().map(median).collect()
}

/// The recorded minutes of one time interval.
#[derive(Clone, Default)]
struct Step<'m>(Vec<&'m LoadMinute>);

impl Step<'_> {
    fn answers(&self, region: &RegionId) -> Option<f64> {
        self.per_second(self.0.iter().filter_map(|it| it.answers.get(region.as_str())).sum())
    }

    fn per_second(&self, sum: u64) -> Option<f64> {
        (!self.0.is_empty()).then(|| hundredths(sum as f64 / (self.0.len() * 60) as f64))
    }

    /// Returns the mean RTT of the minutes that have one.
    fn rtt_ms(&self, region: &RegionId) -> Option<f64> {
        let rtts_us = self.0.iter().filter_map(|minute| minute.rtt_us.get(region.as_str()));
        let (minutes, sum) = (rtts_us.clone().count(), rtts_us.sum::<u64>());
        (minutes > 0).then(|| hundredths(sum as f64 / minutes as f64 / 1_000.0))
    }

    /// Returns the last load that the load balancers of a region reported.
    fn balancers(&self, region: &RegionId) -> Option<BalancerLoad> {
        self.0.iter().rev().find_map(|minute| minute.balancers.get(region.as_str())).copied()
    }

    /// Returns the number of answers of each pool in a region.
    fn pools(&self, region: &str) -> BTreeMap<&str, u64> {
        let mut pools = BTreeMap::new();
        for (pool, regions) in self.0.iter().flat_map(|minute| &minute.pools) {
            *pools.entry(pool.as_str()).or_default() += regions.get(region).unwrap_or(&0);
        }
        pools
    }
}

fn hundredths(number: f64) -> f64 {
    (number * 100.0).round() / 100.0
}

/// Handles the operation `GetLoad`.
pub(crate) async fn load(
    capacity: Arc<Capacity>,
    Params(params): Params<LoadParams>,
) -> Result<Json<LoadReply>> {
    if !(1..=HOURS_MAX).contains(&params.hours) || params.step_minutes == 0 {
        let message = format!("`hours` must be 1 to {HOURS_MAX}, and `step_minutes` at least 1");
        return Err(ApiError::bad_request(message));
    }
    let span_s = u64::from(params.hours) * 3_600;
    let step_s = (u64::from(params.step_minutes) * 60).max(span_s.div_ceil(STEPS_MAX));
    let step_s = step_s.min(span_s).next_multiple_of(60);
    // Align the time intervals so that the last one contains the current time and is still incomplete.
    let from_s =
        (clock::unix_ms() / 1_000 / step_s + 1) * step_s - span_s.div_ceil(step_s) * step_s;
    let history = capacity.history.clone();
    let read = spawn_blocking(move || history.between(from_s, from_s + span_s + step_s)).await;
    let minutes = read.map_err(std::io::Error::other).flatten().map_err(|error| {
        let message = format!("the load history cannot be read: {error}");
        ApiError::new(StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::Storage, message)
    })?;
    let mut steps = vec![Step::default(); span_s.div_ceil(step_s) as usize];
    for minute in &minutes {
        let number = (minute.at.saturating_sub(from_s) / step_s) as usize;
        if let Some(step) = steps.get_mut(number) {
            step.0.push(minute);
        }
    }
    let state = capacity.context.cluster.state();
    let balancers = |region: &RegionId| {
        let all: Vec<_> = steps.iter().map(|step| step.balancers(region)).collect();
        if all.iter().any(Option::is_some) { all } else { Vec::new() }
    };
    let history = |region: &gslb_model::Region| RegionHistory {
        balancers: balancers(&region.id),
        region: region.id.to_string(),
        answers_max: region.answers_max(),
        answers: steps.iter().map(|step| step.answers(&region.id)).collect(),
        rtt_ms: steps.iter().map(|step| step.rtt_ms(&region.id)).collect(),
    };
    let regions = state.config.regions.values().map(|region| history(region)).collect();
    let pools = params.region.map_or_else(Vec::new, |region| pool_histories(&steps, &region));
    Ok(Json(LoadReply { from_s, step_s, regions, pools }))
}

fn pool_histories(steps: &[Step<'_>], region: &str) -> Vec<PoolHistory> {
    let steps = Vec::from_iter(steps.iter().map(|step| (step, step.pools(region))));
    let answered = steps.iter().flat_map(|(_, pools)| pools).filter(|(_, count)| **count > 0);
    let pools: BTreeSet<&str> = answered.map(|(pool, _)| *pool).collect();
    let history = |pool: &str| {
        let rates = steps.iter().map(|(step, all)| step.per_second(*all.get(pool).unwrap_or(&0)));
        PoolHistory { pool: pool.to_owned(), answers: rates.collect() }
    };
    pools.into_iter().map(history).collect()
}

#[cfg(test)]
mod live {
    use super::*;
    use crate::capacity::history_files::LoadHistory;
    use crate::control::live::test_node::TestNode;

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn load_history_has_steps_and_gaps() {
        let node = TestNode::start().await;
        node.apply().await;
        let history = LoadHistory::new(&node.dir.path().join("load"));
        let (_, config) = node.request("GET", "/v1/status", "").await;
        let region = config["regions"][0]["id"].as_str().unwrap().to_owned();
        let hour = clock::unix_ms() / 3_600_000 * 3_600;
        for (at, count) in [(hour - 7_200, 120), (hour - 7_140, 360), (hour - 3_600, 60)] {
            let answers = BTreeMap::from([(region.clone(), count), ("gone".to_owned(), 9)]);
            let rtt_us = BTreeMap::from([(region.clone(), count * 10)]);
            let pools = BTreeMap::from([("web".to_owned(), answers.clone())]);
            let load = BalancerLoad { connections: Some(count), ..BalancerLoad::default() };
            let balancers = BTreeMap::from([(region.clone(), load)]);
            history.add(&LoadMinute { at, answers, rtt_us, pools, balancers }).unwrap();
        }
        let reply = node.request_ok("GET", "/v1/load?hours=4&step_minutes=60", "").await;
        let reply: LoadReply = serde_json::from_value(reply).unwrap();
        assert_eq!((reply.from_s, reply.step_s), (hour - 3 * 3_600, 3_600));
        let series = reply.regions.iter().find(|entry| entry.region == region).unwrap();
        assert_eq!(series.answers, [None, Some(4.0), Some(1.0), None]);
        assert_eq!(series.rtt_ms, [None, Some(2.4), Some(0.6), None]);
        let connections =
            series.balancers.iter().map(|step| step.and_then(|load| load.connections));
        assert_eq!(connections.collect::<Vec<_>>(), [None, Some(360), Some(60), None]);
        assert!(reply.regions.iter().all(|entry| entry.region != "gone") && reply.pools.is_empty());
        let path = format!("/v1/load?hours=4&step_minutes=60&region={region}");
        let reply: LoadReply =
            serde_json::from_value(node.request("GET", &path, "").await.1).unwrap();
        assert_eq!(reply.pools.len(), 1);
        assert_eq!(reply.pools[0].answers, [None, Some(4.0), Some(1.0), None]);
        for (query, steps) in [("", 1_440), ("?hours=192", 1_440), ("?hours=1&step_minutes=99", 1)]
        {
            let (_, reply) = node.request("GET", &format!("/v1/load{query}"), "").await;
            assert_eq!(reply["regions"][0]["answers"].as_array().unwrap().len(), steps, "{query}");
        }
        let (status, reply) = node.request("GET", "/v1/load?hours=193", "").await;
        assert_eq!(status, 400, "{reply}");
    }
}
