//! Keeps the sampled answers of the last minute with their exact times, for the reports of drills.

use super::answer_rates::MINUTE;
use gslb_data_path::answer::SampleRing;
use gslb_data_path::demand::SampledQuery;
use std::collections::VecDeque;
use std::sync::Arc;
use tokio::time::Instant;

#[derive(Clone, Copy, Debug)]
pub(crate) struct SampledAnswer {
    /// The statistics key of the name.
    pub(crate) name: u64,
    /// The index of the region, as in the counters.
    pub(crate) region: u16,
    /// The number of answers that the sample represents.
    pub(crate) answers: u32,
}

/// The only reader of the workers' samples of steered queries.
pub(super) struct SampledAnswers {
    /// The workers sample one in this many queries. 0 if they take no samples.
    interval: u32,
    /// The samples that have been collected since the last batch.
    pending: Vec<SampledQuery>,
    recent: VecDeque<(Instant, SampledAnswer)>,
}

impl Default for SampledAnswers {
    fn default() -> Self {
        Self { interval: 1, pending: Vec::new(), recent: VecDeque::new() }
    }
}

impl SampledAnswers {
    /// Returns the samples since the last batch, and makes the workers sample one in `interval` queries from now on.
    pub(super) fn next_batch(
        &mut self,
        rings: &[Arc<SampleRing>],
        interval: u32,
    ) -> Vec<SampledQuery> {
        self.collect(rings);
        self.interval = interval;
        for ring in rings {
            ring.sample_one_in(interval);
        }
        std::mem::take(&mut self.pending)
    }

    /// Returns the answers that were collected after `start`, or `None` if the node takes no samples.
    pub(super) fn since(&self, start: Instant) -> Option<Vec<SampledAnswer>> {
        let newer = self.recent.iter().rev().take_while(|(at, _)| *at > start);
        (self.interval > 0).then(|| newer.map(|(_, answer)| *answer).collect())
    }

    /// Empties the rings, and returns the time at which their samples count as collected.
    pub(super) fn collect(&mut self, rings: &[Arc<SampleRing>]) -> Instant {
        let known = self.pending.len();
        for ring in rings {
            ring.take(&mut self.pending);
        }

        let now = Instant::now();
        for &SampledQuery { name, region, .. } in self.pending.iter().skip(known) {
            self.recent.push_back((now, SampledAnswer { name, region, answers: self.interval }));
        }
        let expired = self.recent.partition_point(|(at, _)| now.duration_since(*at) > MINUTE);
        self.recent.drain(..expired);
        now
    }
}
