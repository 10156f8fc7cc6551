//! Measures demand. Collects the query samples of the DNS workers every second, and adjusts their sampling rate.

use gslb_sync::IgnorePoison;
use std::collections::HashMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::Instant;

use super::server::Dns;
use gslb_clock as clock;
use gslb_data_path::answer::Counters;
use gslb_data_path::demand::{SAMPLE_MAX, Sample, SampledQuery, WINDOW_S};

/// Interval at which the workers' samples are collected.
const COLLECT_INTERVAL: Duration = Duration::from_secs(1);
/// Number of queries to sample per second, so that `SAMPLE_MAX` queries are collected within the sampling window.
const SAMPLES_PER_SECOND: u64 = SAMPLE_MAX as u64 / WINDOW_S;

/// The query samples of this node. Clones share the samples.
#[derive(Clone, Default)]
pub(crate) struct Sampler {
    steered: Arc<Mutex<Sample>>,
    /// Sampled queries for names that are not steered, without client addresses.
    statics: Arc<Mutex<Sample>>,
}

impl Sampler {
    pub(crate) fn sample(&self) -> Sample {
        self.steered.lock().ignore_poison().clone()
    }

    /// Returns the recent queries per hour for each [key](gslb_data_path::compile::Steered::key) of a steered name.
    pub(crate) fn queries_by_name(&self) -> HashMap<u64, u64> {
        let mut rates: HashMap<u64, f64> = HashMap::new();
        for (query, rate) in self.sample().rates() {
            *rates.entry(query.name).or_default() += rate;
        }
        rates.into_iter().map(|(name, rate)| (name, (rate * 3_600.0) as u64)).collect()
    }

    /// Returns the sample of queries for names that are not steered.
    pub(crate) fn statics(&self) -> Sample {
        self.statics.lock().ignore_poison().clone()
    }

    /// Collects the workers' samples until the node stops. If `enabled` is false, no queries are sampled.
    pub(crate) async fn run(self, dns: Arc<Dns>, enabled: bool) {
        let (started, mut batch, mut rate) = (Instant::now(), Vec::new(), Rate::default());
        let mut others = Rate::default();
        let mut tick = clock::ticks(COLLECT_INTERVAL);
        loop {
            tick.tick().await;
            let steered = dns.total(Counters::steered);
            // Count queries for aliases too, because removing an alias affects the clients that query it.
            let all = dns.total(|counters| {
                let queries = counters.by_type().map(|(_, count)| count);
                queries.sum::<u64>() + counters.aliased.get()
            });
            let (queries, others) =
                (rate.count(steered), others.count(all.saturating_sub(steered)));
            let every = if enabled { rate.one_in(queries) } else { 0 };
            for ring in dns.samples() {
                ring.take(&mut batch);
                ring.sample_one_in(every);
            }
            let now_s = started.elapsed().as_secs();
            let add = |sample: &Mutex<Sample>, queries, batch: &mut Vec<SampledQuery>| {
                if enabled {
                    let mut sample = sample.lock().ignore_poison();
                    sample.add(now_s, queries, batch);
                }
                batch.clear();
            };
            add(&self.steered, queries, &mut batch);
            for names in dns.statics() {
                names.take(&mut batch);
                names.sample_one_in(every.min(1));
            }
            add(&self.statics, others, &mut batch);
        }
    }
}

/// Tracks the recent number of queries per second.
#[derive(Default)]
struct Rate {
    total: Option<u64>,
    smooth: u64,
}

impl Rate {
    /// Returns the number of queries since the last call, given the monotonic total.
    fn count(&mut self, total: u64) -> u64 {
        let since = self.total.replace(total).unwrap_or(0);
        total.saturating_sub(since)
    }

    /// Returns `n` such that sampling one in `n` queries yields at most `SAMPLES_PER_SECOND` samples per second. `n`
    /// rises immediately with the query rate, and decays slowly.
    fn one_in(&mut self, queries: u64) -> u32 {
        self.smooth = queries.max(self.smooth - self.smooth.div_ceil(8));
        u32::try_from(self.smooth.div_ceil(SAMPLES_PER_SECOND).max(1)).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
impl Sampler {
    /// Returns a sampler with a fixed sample of queries for steered names.
    pub(crate) fn with_sample(steered: Sample) -> Self {
        Self { steered: Arc::new(Mutex::new(steered)), statics: Arc::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sampling_rate_adapts_to_query_rate() {
        let mut rate = Rate::default();
        assert_eq!((rate.count(50), rate.count(50), rate.count(170)), (50, 0, 120));
        assert_eq!(rate.one_in(0), 1);
        assert_eq!(rate.one_in(SAMPLES_PER_SECOND), 1);
        assert_eq!(rate.one_in(300_000), 2_753);
        // The estimated query rate decays slowly, so that a pause does not cause every query of the next burst to be
        // sampled.
        assert_eq!(rate.one_in(0), 2_409);
        assert_eq!((0..99).map(|_| rate.one_in(0)).min(), Some(1));
    }
}
