//! Measures demand. Collects the query samples of the DNS workers every second, and adjusts their sampling rate.

use super::sampled_answers::{SampledAnswer, SampledAnswers};
use gslb_consensus::raft::Cluster;
use gslb_data_path::compile::Steered;
use gslb_model::SteeredName;
use gslb_state::{ServedState, State};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::Instant;

use super::server::Dns;
use crate::probe::{Suspects, with_suspects};
use gslb_clock as clock;
use gslb_data_path::answer::Counters;
use gslb_data_path::demand::{QuestionCounts, SAMPLE_MAX, Sample, UsedQuestion, WINDOW_S};

/// Interval at which the workers' samples are collected.
const COLLECT_INTERVAL: Duration = Duration::from_secs(1);
/// Number of queries to sample per second, so that `SAMPLE_MAX` queries are collected within the sampling window.
const SAMPLES_PER_SECOND: u64 = SAMPLE_MAX as u64 / WINDOW_S;
/// Maximum number of questions to sample per second. Up to this query rate, every query is counted.
const QUESTIONS_PER_SECOND: u64 = 4_096;

/// The query samples of this node. Clones share the samples.
#[derive(Clone, Default)]
pub(crate) struct Sampler {
    steered: Arc<Mutex<Sample>>,
    answers: Arc<Mutex<SampledAnswers>>,
    questions: Arc<Mutex<QuestionCounts>>,
    /// The listeners, and the time at which sampling started.
    source: Arc<OnceLock<(Weak<Dns>, Instant)>>,
}

impl Sampler {
    pub(crate) fn sample(&self) -> Sample {
        self.steered.lock().clone()
    }

    /// Returns the recent queries per hour for each [key](gslb_data_path::compile::Steered::key) of a steered name.
    pub(crate) fn queries_by_name(&self) -> HashMap<u64, u64> {
        let mut rates: HashMap<u64, f64> = HashMap::new();
        for (query, rate) in self.sample().rates() {
            *rates.entry(query.name).or_default() += rate;
        }
        rates.into_iter().map(|(name, rate)| (name, (rate * 3_600.0) as u64)).collect()
    }

    /// Returns the recent query rates by name, type and response code. Collects the pending samples first, so that a
    /// quiet node reports every query that it has answered. This call blocks.
    pub(crate) fn questions(&self) -> QuestionCounts {
        self.collect_questions().clone()
    }

    /// Replaces the counts with the questions that were in use before a restart.
    pub(super) fn restore_questions(&self, questions: BTreeSet<UsedQuestion>) {
        *self.questions.lock() = QuestionCounts::restored(questions);
    }

    /// Returns the present time, and the answers that were sampled from `start` until then. The answers are `None` if
    /// the node samples no clients.
    pub(crate) fn answers_since(
        &self,
        dns: &Dns,
        start: Instant,
    ) -> (Instant, Option<Vec<SampledAnswer>>) {
        let mut answers = self.answers.lock();
        let now = answers.collect(&dns.samples());
        (now, answers.since(start))
    }

    /// Collects the workers' samples until the node stops. If `samples_clients` is false, only questions are sampled.
    pub(crate) async fn run(
        self,
        dns: Arc<Dns>,
        cluster: Cluster,
        suspects: watch::Receiver<Suspects>,
        samples_clients: bool,
    ) {
        let mut known: Option<(ServedState, Suspects)> = None;
        let mut shortened = HashMap::new();
        let (started, mut steered, mut all) = (Instant::now(), Rate::default(), Rate::default());
        self.source.get_or_init(|| (Arc::downgrade(&dns), started));
        let mut tick = clock::ticks(COLLECT_INTERVAL);
        loop {
            tick.tick().await;
            let now_s = started.elapsed().as_secs();
            let steered_queries = steered.count(dns.total(Counters::steered));
            let every = if samples_clients {
                steered.one_in(steered_queries, SAMPLES_PER_SECOND)
            } else {
                0
            };
            let batch = self.answers.lock().next_batch(&dns.samples(), every);
            if samples_clients {
                let state = cluster.served_state();
                let suspects = Arc::clone(&suspects.borrow());
                // The served state can change without a new revision.
                let is_known = known.as_ref().is_some_and(|(known_state, known_suspects)| {
                    Arc::ptr_eq(known_state, &state) && *known_suspects == suspects
                });
                if !is_known {
                    known = Some((state.clone(), Arc::clone(&suspects)));
                    let state = with_suspects(state, &suspects);
                    shortened =
                        spawn_blocking(move || shortened_ttls(&state)).await.unwrap_or_default();
                }
                let mut sample = self.steered.lock();
                sample.add(now_s, steered_queries, &batch);
                sample.note_short_ttls(&shortened);
            }
            let queries = all.count(dns.total(|counters| counters.by_type().map(|(_, n)| n).sum()));
            let every = all.one_in(queries, QUESTIONS_PER_SECOND);
            dns.questions().iter().for_each(|ring| ring.sample_one_in(every));
            let (sampler, dns, state) = (self.clone(), Arc::clone(&dns), cluster.served_state());
            let count = move || {
                drop(sampler.collect_questions());
                dns.pool_answers.lock().add(&state, steered_queries, &batch);
            };
            // Thousands of name lookups take some ms, so use the blocking pool.
            if let Err(error) = spawn_blocking(count).await {
                tracing::error!(%error, "cannot count the sampled queries");
            }
        }
    }

    /// Counts the pending questions, and returns the locked counts. The lock admits only one reader to the rings.
    fn collect_questions(&self) -> MutexGuard<'_, QuestionCounts> {
        let mut counts = self.questions.lock();
        if let Some((dns, started)) = self.source.get()
            && let Some(dns) = dns.upgrade()
        {
            let (now_s, mut questions) = (started.elapsed().as_secs(), Vec::new());
            dns.questions().iter().for_each(|ring| ring.take(&mut questions));
            let mut dry_run = dns.dry_run(None);
            counts.add(now_s, dry_run.published(), &questions);
            dns.failures.lock().add(now_s, &mut dry_run, &questions);
        }
        counts
    }
}

/// Returns the share of its TTL that each name with `ttl_min` in its answers lacks, by statistics key.
fn shortened_ttls(state: &State) -> HashMap<u64, f32> {
    let pools = state.config.pools.values().filter(|pool| state.unsettled(pool).is_some());
    let pools = BTreeSet::from_iter(pools.map(|pool| &pool.id));
    let names = state.config.names.values().take_while(|_| !pools.is_empty());
    // Check only the main pool of a name with several pools, which is an approximation.
    let short = names.filter(|name| name.ttl_min() < name.ttl && pools.contains(&name.pool));
    let lacking = |name: &SteeredName| 1.0 - name.ttl_min().max(1) as f32 / name.ttl as f32;

    short.map(|name| (Steered::key_of(name.name.wire()), lacking(name))).collect()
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

    /// Returns `n` such that sampling one in `n` queries yields at most `samples_max` samples per second. `n`
    /// rises immediately with the query rate, and decays slowly.
    fn one_in(&mut self, queries: u64, samples_max: u64) -> u32 {
        self.smooth = queries.max(self.smooth - self.smooth.div_ceil(8));
        u32::try_from(self.smooth.div_ceil(samples_max).max(1)).unwrap_or(u32::MAX)
    }
}

#[cfg(test)]
impl Sampler {
    /// Returns a sampler with a fixed sample of queries for steered names.
    pub(crate) fn with_sample(steered: Sample) -> Self {
        Self { steered: Arc::new(Mutex::new(steered)), ..Self::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sampling_rate_adapts_to_query_rate() {
        let mut rate = Rate::default();
        assert_eq!((rate.count(50), rate.count(50), rate.count(170)), (50, 0, 120));
        let mut one_in = |queries| rate.one_in(queries, SAMPLES_PER_SECOND);
        assert_eq!(one_in(0), 1);
        assert_eq!(one_in(SAMPLES_PER_SECOND), 1);
        assert_eq!(one_in(300_000), 2_753);
        // The estimated query rate decays slowly, so that a pause does not cause every query of the next burst to be
        // sampled.
        assert_eq!(one_in(0), 2_409);
        assert_eq!((0..99).map(|_| one_in(0)).min(), Some(1));
    }
}
