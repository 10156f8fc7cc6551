//! Counts the answers of each region over the last minute and the last five seconds.

use super::server::Dns;
use gslb_api::Answers;
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior, interval};

pub(crate) const MINUTE: Duration = Duration::from_secs(60);
/// The time window over which the current answer rate is measured.
pub(crate) const CURRENT_WINDOW: Duration = Duration::from_secs(5);

/// Samples of monotonic counters, taken once per second and kept for one minute.
#[derive(Default)]
pub(crate) struct Rates {
    samples: Mutex<VecDeque<(Instant, BTreeMap<String, u64>)>>,
}

impl Rates {
    pub(crate) fn sample(&self, now: Instant, counters: BTreeMap<String, u64>) {
        let mut samples = self.samples.lock();
        samples.push_back((now, counters));
        // Keep one sample that is at least a minute old. It is the baseline for the increase over the last minute.
        while samples.get(1).is_some_and(|(at, _)| now.duration_since(*at) >= MINUTE) {
            samples.pop_front();
        }
    }

    /// Returns the increase of each counter during the last `window`. If the baseline sample is older than `window`,
    /// the increase is scaled down, assuming a constant rate.
    pub(crate) fn within(
        &self,
        window: Duration,
        now: Instant,
        counters: &BTreeMap<String, u64>,
    ) -> BTreeMap<String, u64> {
        let samples = self.samples.lock();
        let is_old = |at: &Instant| now.saturating_duration_since(*at) >= window;
        let before = samples.iter().rev().find(|(at, _)| is_old(at)).or(samples.front());
        let since = before.map_or(window, |(at, _)| now.saturating_duration_since(*at));
        let fraction = (window.as_secs_f64() / since.as_secs_f64().max(f64::MIN_POSITIVE)).min(1.0);
        let before =
            |region: &str| before.and_then(|(_, sample)| sample.get(region)).copied().unwrap_or(0);
        let increase = |(region, n): (&String, &u64)| {
            let delta = n.saturating_sub(before(region)) as f64 * fraction;
            (region.clone(), delta.round() as u64)
        };
        counters.iter().map(increase).collect()
    }
}

impl Dns {
    /// Samples the answer counters each second, until the node stops.
    pub(crate) async fn sample_answer_rates(self: Arc<Self>) {
        let mut tick = interval(Duration::from_secs(1));
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tick.tick().await;
            self.rates.sample(Instant::now(), self.answers());
        }
    }

    /// Returns the steered answers of each region: in total, in the last minute and in the last 5 seconds.
    pub(crate) fn answer_rates(&self) -> BTreeMap<String, Answers> {
        let answers = self.answers();
        let within = |window| self.rates.within(window, Instant::now(), &answers);
        let (last_minute, last_5_s) = (within(MINUTE), within(CURRENT_WINDOW));
        let region_answers = |(region, total): (&String, &u64)| {
            let last_minute = last_minute.get(region).copied().unwrap_or(0);
            let last_5_s = last_5_s.get(region).copied().unwrap_or(0);
            (region.clone(), Answers { total: *total, last_minute, last_5_s })
        };
        answers.iter().map(region_answers).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn counters(n: u64) -> BTreeMap<String, u64> {
        BTreeMap::from([("fra".to_owned(), n)])
    }

    #[test]
    fn window_excludes_older_answers() {
        let (rates, start) = (Rates::default(), Instant::now());
        assert_eq!(rates.within(MINUTE, start, &counters(7)), counters(7));
        for second in 0..=90 {
            rates.sample(start + Duration::from_secs(second), counters(second * 10));
        }
        let end = start + Duration::from_secs(90);
        assert_eq!(rates.within(MINUTE, end, &counters(900)), counters(600));
        assert_eq!(rates.within(CURRENT_WINDOW, end, &counters(900)), counters(50));
        // The window starts between two samples, so the increase since the older sample is scaled down to the length of
        // the window.
        let later = end + Duration::from_millis(900);
        assert_eq!(rates.within(CURRENT_WINDOW, later, &counters(909)), counters(50));
    }
}
