//! The sampled queries of the last minutes, each with the number of queries that it represents.

use super::sampled_query::SampledQuery;
use std::collections::{HashMap, VecDeque};

/// Maximum number of sampled queries that are kept. With this many, the error of a share is below half a percentage
/// point.
pub const SAMPLE_MAX: usize = 65_536;
/// Maximum age of a sampled query, in seconds.
pub const WINDOW_S: u64 = 600;
/// Length of the period that determines the load, in seconds.
const CURRENT_S: u64 = 60;
/// Minimum number of samples for the load. A quiet node extends the period until it has as many.
const CURRENT_SAMPLES_MIN: usize = 100;

#[derive(Clone, Debug, Default)]
pub struct Sample {
    entries: VecDeque<Entry>,
    /// Start of the period that the sample covers completely, in seconds of the caller's clock.
    since_s: Option<u64>,
    until_s: u64,
    /// The first and the last second of the latest period in which answers had `ttl_min`.
    short_ttl: Option<(u64, u64)>,
    /// The share of the resolvers that do not query more often under a shorter TTL.
    unhurried: f64,
}

#[derive(Clone, Copy, Debug)]
struct Entry {
    at_s: u64,
    sampled: SampledQuery,
    queries: f32,
    /// The share of its name's TTL that the answer lacked.
    shortened: f32,
}

impl Sample {
    /// Adds the `samples` taken since the last call. `queries` is the total number of queries that they represent.
    ///
    /// `now_s` must never decrease. If `samples` is empty, the queries are not counted, but that happens only at very
    /// low rates.
    pub fn add(&mut self, now_s: u64, queries: u64, samples: &[SampledQuery]) {
        let each = if samples.is_empty() { 0.0 } else { queries as f32 / samples.len() as f32 };
        let entry = |sampled: &SampledQuery| Entry {
            at_s: now_s,
            sampled: *sampled,
            queries: each,
            shortened: 0.0,
        };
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

    /// Records the TTLs of the samples that were added last. `shortened` has the share of its TTL that each name lacks.
    ///
    /// Busy resolvers query three times as often at a third of the TTL, and quiet resolvers do not. To find the mix,
    /// this assumes that the clients stay the same in the first two minutes of a short TTL.
    pub fn note_short_ttls(&mut self, shortened: &HashMap<u64, f32>) {
        if shortened.is_empty() {
            return;
        }
        let now_s = self.until_s;
        for entry in self.entries.iter_mut().rev().take_while(|entry| entry.at_s == now_s) {
            entry.shortened = shortened.get(&entry.sampled.name).copied().unwrap_or(0.0);
        }
        let running = self.short_ttl.filter(|(_, last_s)| now_s <= last_s + CURRENT_S);
        let first_s = running.map_or(now_s.saturating_sub(1), |(first_s, _)| first_s);
        self.short_ttl = Some((first_s, now_s));
        let rate = |from_s: u64, to_s: u64, weight: fn(&Entry) -> f32| {
            let from_s = from_s.max(to_s.saturating_sub(CURRENT_S));
            let entries = self
                .after(from_s)
                .filter(|it| it.at_s <= to_s && shortened.contains_key(&it.sampled.name));
            let sum: f64 = entries.map(|entry| f64::from(entry.queries * weight(entry))).sum();
            sum / to_s.saturating_sub(from_s).max(1) as f64
        };
        if now_s <= first_s + 2 * CURRENT_S {
            let rise =
                rate(first_s, now_s, |_| 1.0) - rate(self.since_s.unwrap_or(0), first_s, |_| 1.0);
            let possible = rate(first_s, now_s, |entry| entry.shortened).max(f64::MIN_POSITIVE);
            self.unhurried = (1.0 - rise / possible).clamp(0.0, 1.0);
        }
    }

    /// Returns the load: the queries of the last minute, without those that only a short TTL has caused.
    pub(super) fn load(&self) -> Self {
        let oldest = self
            .entries
            .iter()
            .nth_back(CURRENT_SAMPLES_MIN)
            .map_or(0, |it| it.at_s.saturating_sub(1));
        let from_s = oldest.min(self.until_s.saturating_sub(CURRENT_S));
        let usual = |entry: &Entry| {
            let extra = entry.shortened * (1.0 - self.unhurried as f32);
            Entry { queries: entry.queries * (1.0 - extra), ..*entry }
        };
        let since_s = self.since_s.map(|since_s| since_s.max(from_s));
        Self { entries: self.after(from_s).map(usual).collect(), since_s, ..*self }
    }

    fn after(&self, from_s: u64) -> impl Iterator<Item = &Entry> {
        self.entries.range(self.entries.partition_point(|entry| entry.at_s <= from_s)..)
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

    /// Returns the load after some periods, each with its seconds, queries per second and lacking share of the TTL.
    fn load_after(periods: &[(u64, u64, f32)]) -> f64 {
        let client = crate::demand::ClientPrefix(1);
        let (mut sample, mut now_s) = (Sample::default(), 0);
        for &(seconds, queries, shortened) in periods {
            for _ in 0..seconds {
                now_s += 1;
                sample.add(
                    now_s,
                    queries,
                    &vec![
                        SampledQuery {
                            name: 1,
                            client,
                            qtype: 1,
                            region: 0,
                            source: crate::demand::ClientPrefix::from_address(
                                [192, 0, 2, 53].into()
                            )
                        };
                        queries.min(10) as usize
                    ],
                );
                sample.note_short_ttls(&HashMap::from_iter(
                    (shortened > 0.0).then_some((1, shortened)),
                ));
            }
        }
        sample.load().rates().map(|(_, rate)| rate).sum::<f64>().round()
    }

    #[test]
    fn load_follows_a_surge_within_a_minute() {
        assert_eq!(load_after(&[(600, 100, 0.0), (60, 900, 0.0)]), 900.0);
        assert_eq!(load_after(&[(600, 900, 0.0), (60, 100, 0.0)]), 100.0);
    }

    #[test]
    fn short_ttl_is_neither_more_nor_less_load() {
        // None, some or all of the resolvers query more often at a quarter of the TTL.
        for queries in [100, 250, 400] {
            for seconds in [10, 60, 900] {
                assert_eq!(load_after(&[(90, 100, 0.0), (seconds, queries, 0.75)]), 100.0);
            }
            assert_eq!(
                load_after(&[(90, 100, 0.0), (200, queries, 0.75), (60, 2 * queries, 0.75)]),
                200.0
            );
            assert_eq!(load_after(&[(90, 100, 0.0), (200, queries, 0.75), (30, 100, 0.0)]), 100.0);
        }
    }
}
