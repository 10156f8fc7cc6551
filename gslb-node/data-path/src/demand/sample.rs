//! The sampled queries of the last minutes, each with the number of queries that it represents.

use super::sampled_query::SampledQuery;
use std::collections::VecDeque;

/// Maximum number of sampled queries that are kept. With this many, the error of a share is below half a percentage
/// point.
pub const SAMPLE_MAX: usize = 65_536;
/// Maximum age of a sampled query, in seconds.
pub const WINDOW_S: u64 = 600;
/// Length of the period that determines the current query rate, in seconds.
pub(super) const CURRENT_S: u64 = 60;

#[derive(Clone, Debug, Default)]
pub struct Sample {
    entries: VecDeque<Entry>,
    /// Start of the period that the sample covers completely, in seconds of the caller's clock.
    since_s: Option<u64>,
    until_s: u64,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    at_s: u64,
    sampled: SampledQuery,
    queries: f32,
}

impl Sample {
    /// Adds the `samples` taken since the last call. `queries` is the total number of queries that they represent.
    ///
    /// `now_s` must never decrease. If `samples` is empty, the queries are not counted, but that happens only at very
    /// low rates.
    pub fn add(&mut self, now_s: u64, queries: u64, samples: &[SampledQuery]) {
        let each = if samples.is_empty() { 0.0 } else { queries as f32 / samples.len() as f32 };
        let entry =
            |sampled: &SampledQuery| Entry { at_s: now_s, sampled: *sampled, queries: each };
        self.entries.extend(samples.iter().map(entry));
        self.until_s = now_s;
        let since = *self.since_s.get_or_insert(now_s.saturating_sub(1));
        let mut since = since.max(now_s.saturating_sub(WINDOW_S));
        while let Some(first) = self.entries.front() {
            let is_full = self.entries.len() > SAMPLE_MAX;
            if !is_full && first.at_s > since {
                break;
            }
            // When an entry is dropped, remove the whole second in which it was recorded from the period that the
            // sample covers.
            since = since.max(first.at_s);
            self.entries.pop_front();
        }
        self.since_s = Some(since);
    }

    pub fn covers_s(&self) -> u64 {
        self.since_s.map_or(0, |since| self.until_s.saturating_sub(since))
    }

    /// Returns the sampled queries, each with the queries per second that it represents.
    pub fn rates(&self) -> impl Iterator<Item = (SampledQuery, f64)> {
        let seconds = self.covers_s().max(1) as f64;
        self.entries.iter().map(move |entry| (entry.sampled, f64::from(entry.queries) / seconds))
    }

    /// Returns the queries per second of the last [`CURRENT_S`] seconds, minus the average of the whole sample.
    pub(super) fn rise(&self) -> f64 {
        if self.covers_s() <= CURRENT_S {
            return 0.0;
        }
        let current =
            self.entries.iter().rev().take_while(|entry| entry.at_s + CURRENT_S > self.until_s);
        let queries: f64 = current.map(|entry| f64::from(entry.queries)).sum();
        queries / CURRENT_S as f64 - self.represented_queries() as f64 / self.covers_s() as f64
    }

    /// Returns the total number of queries that the sample represents.
    pub fn represented_queries(&self) -> u64 {
        self.entries.iter().map(|entry| f64::from(entry.queries)).sum::<f64>().round() as u64
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::sampled_a_query;

    fn samples(name: u64, count: usize) -> Vec<SampledQuery> {
        vec![sampled_a_query(name, "192.0.2.1"); count]
    }

    fn rate(sample: &Sample, name: u64) -> f64 {
        sample.rates().filter(|(s, _)| s.name == name).map(|(_, rate)| rate).sum()
    }

    #[test]
    fn samples_represent_their_share_of_queries() {
        let mut sample = Sample::default();
        assert_eq!((sample.covers_s(), sample.is_empty()), (0, true));
        sample.add(100, 1_000, &[samples(1, 3), samples(2, 1)].concat());
        assert!((rate(&sample, 1) - 750.0).abs() < 1e-3 && (rate(&sample, 2) - 250.0).abs() < 1e-3);
        assert_eq!(sample.represented_queries(), 1_000);
        // The sample covers one second so far. Adding a second without queries doubles that period, so the rate is
        // halved.
        sample.add(101, 0, &[]);
        assert_eq!(sample.covers_s(), 2);
        assert!((rate(&sample, 1) - 375.0).abs() < 1e-3);
    }

    #[test]
    fn old_samples_expire() {
        let mut sample = Sample::default();
        sample.add(100, 50, &samples(1, 5));
        for second in 101..=100 + WINDOW_S {
            sample.add(second, 10, &samples(2, 1));
        }
        assert_eq!((sample.covers_s(), rate(&sample, 1)), (WINDOW_S, 0.0));
        assert!((rate(&sample, 2) - 10.0).abs() < 1e-2);
    }

    #[test]
    fn full_sample_shortens_window_and_keeps_rate() {
        let mut sample = Sample::default();
        for second in 1..=100 {
            sample.add(second, 5_000, &samples(1, 1_000));
        }
        assert!(sample.len() <= SAMPLE_MAX && sample.len() > SAMPLE_MAX - 1_000);
        assert_eq!(sample.covers_s(), 65);
        assert!((rate(&sample, 1) - 5_000.0).abs() < 1.0, "{}", rate(&sample, 1));
    }
}
