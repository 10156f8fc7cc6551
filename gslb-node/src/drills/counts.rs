//! The task that feeds the [`Counter`] of this node, and keeps its results for the node's report.

use super::counter::{Counter, Interval};
use crate::context::Context;
use crate::dns::answer_rates::MINUTE;
use crate::dns::sampler::Sampler;
use crate::dns::server::Dns;
use gslb_api::DrillCount;
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

/// The longest interval between two readings. The answers of a step's last interval are not counted.
const INTERVAL_MAX: Duration = Duration::from_millis(50);
/// How long the node reports a count. A new leader can still record it after an election.
const REPORTED_FOR: Duration = Duration::from_secs(120);

/// The counts of the periods that have recently ended.
#[derive(Default)]
pub(crate) struct DrillCounts(Mutex<Vec<(Instant, DrillCount)>>);

impl DrillCounts {
    pub(crate) fn recent(&self) -> Vec<DrillCount> {
        let mut counts = self.0.lock();
        counts.retain(|(ended, _)| ended.elapsed() < REPORTED_FOR);
        counts.iter().map(|(_, count)| count.clone()).collect()
    }

    /// Counts the answers during drills, until the node stops.
    pub(crate) async fn run(
        self: Arc<Self>,
        context: Arc<Context>,
        dns: Arc<Dns>,
        sampler: Sampler,
    ) {
        let mut states = context.cluster.watch();
        let mut served = context.served.clone();
        let started = Instant::now();
        let mut reader =
            Reader { dns, sampler, totals: BTreeMap::new(), started, read_at: started };
        let mut counter = Counter::default();
        loop {
            if counter.is_idle() {
                if states.wait_for(|state| !state.drills.running.is_empty()).await.is_err() {
                    return;
                }
            } else if let Ok(Err(_)) = timeout(INTERVAL_MAX, served.changed()).await {
                return;
            }

            let revision = *served.borrow_and_update();
            let cluster = context.cluster.clone();
            // Finding the names of a pool is slow in a large configuration.
            let read = move || {
                let interval = reader.next_interval();
                let ended =
                    counter.advance(revision, &interval, &cluster.state(), || reader.last_minute());
                (reader, counter, ended)
            };
            let Ok((next_reader, next_counter, ended)) = spawn_blocking(read).await else { return };
            reader = next_reader;
            counter = next_counter;
            self.0.lock().extend(ended.into_iter().map(|count| (Instant::now(), count)));
        }
    }
}

/// Reads the counters and samples of the DNS workers.
struct Reader {
    dns: Arc<Dns>,
    sampler: Sampler,
    /// The counters at the previous reading.
    totals: BTreeMap<String, u64>,
    started: Instant,
    read_at: Instant,
}

impl Reader {
    fn next_interval(&mut self) -> Interval {
        let (now, sampled) = self.sampler.answers_since(&self.dns, self.read_at);
        let duration = now.duration_since(self.read_at);
        self.read_at = now;

        let previous = std::mem::replace(&mut self.totals, self.dns.answers());
        let increase = |(region, total): (&String, &u64)| {
            (region.clone(), total.saturating_sub(previous.get(region).copied().unwrap_or(0)))
        };
        Interval {
            duration_ms: duration.as_millis().try_into().unwrap_or(u64::MAX),
            answers: self.totals.iter().map(increase).collect(),
            sampled,
            regions: self.dns.regions(),
        }
    }

    fn last_minute(&self) -> Interval {
        let start = self.read_at.checked_sub(MINUTE).unwrap_or(self.read_at);
        let duration = self.read_at.duration_since(self.started).min(MINUTE);
        let rates = self.dns.answer_rates().into_iter();
        Interval {
            duration_ms: duration.as_secs() * 1_000,
            answers: rates.map(|(region, answers)| (region, answers.last_minute)).collect(),
            sampled: self.sampler.answers_since(&self.dns, start).1,
            regions: self.dns.regions(),
        }
    }
}
