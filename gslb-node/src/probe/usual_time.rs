//! Learns the response times of a check over about the last two days. The usual time is their 90th percentile.

use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// The number of samples from which there is a limit.
const SAMPLES_MIN: u16 = 5;
/// The number of samples of a history that adapts within minutes, but not to one or two outliers.
const SAMPLES_SHORT: u16 = 30;
const SAMPLES_MAX: u16 = 65_000;
/// The least delay that counts as slow. A lost SYN adds a second, so packet loss exceeds it.
const MARGIN_MS: u32 = 500;
const DAY: Duration = Duration::from_secs(86_400);
/// The time after which slowness becomes usual while the endpoint keeps its clients. Otherwise it takes a day.
const SERVED_SLOW_MAX: Duration = Duration::from_secs(1_800);

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct UsualTime {
    /// A histogram from 1 ms to 65 s, with one bucket for each doubling up to 16 ms, and four from there on. It
    /// has two halves, because serde stores no longer array.
    counts: [[u16; 26]; 2],
    /// The 90th percentile. Slow samples change it only once a normal one follows.
    usual_ms: Option<u16>,
    /// The slow samples that count once they have turned out not to be part of a degradation. The lowest bit is the
    /// newest probe.
    #[serde(skip)]
    pending: u32,
    #[serde(skip)]
    sampled_at: Option<Instant>,
    /// The start of the degradation, and the last time since then at which clients avoided the endpoint.
    #[serde(skip)]
    slow_since: Option<Box<(Instant, Instant)>>,
}

pub(super) fn millis(time: Duration) -> u16 {
    time.as_millis().try_into().unwrap_or(u16::MAX)
}

fn bucket_of(ms: u16) -> usize {
    let doublings = f64::from(ms).log2();
    doublings.max(doublings * 4.0 - 12.0) as usize
}

fn middle_ms(bucket: usize) -> u16 {
    let middle = bucket as f64 + 0.5;
    middle.min((middle + 12.0) / 4.0).exp2() as u16
}

impl UsualTime {
    pub(super) fn starting_at(usual_ms: u16) -> Self {
        let mut history = Self { usual_ms: Some(usual_ms), ..Self::default() };
        history.add(usual_ms, SAMPLES_SHORT);
        history
    }

    pub(super) fn usual_ms(&self) -> Option<u16> {
        self.usual_ms
    }

    /// Returns the time above which a probe is slow. It is below the timeout, or else no probe could be slow.
    pub(super) fn limit_ms(&self, timeout_ms: u64) -> Option<u32> {
        let highest = u32::try_from(timeout_ms * 9 / 10).unwrap_or(u32::MAX);
        self.usual_ms.map(u32::from).map(|ms| (ms + ms.max(MARGIN_MS)).min(highest))
    }

    /// Returns the usual share of the probes that take longer than a limit. It errs upwards while there are few samples.
    pub(super) fn share_above(&self, limit_ms: u32) -> f64 {
        let first = bucket_of(limit_ms.try_into().unwrap_or(u16::MAX));
        let slower: u16 = self.counts.as_flattened().iter().skip(first).sum();
        (f64::from(slower) + 0.25) / (f64::from(self.total()) + 1.0)
    }

    /// Returns the share of the samples that are slow, and may still turn out to be part of a degradation.
    pub(super) fn pending_share(&self) -> f64 {
        f64::from(self.pending.count_ones()) / (f64::from(self.total()) + 1.0)
    }

    /// Returns a value that changes whenever the history has grown or shrunk enough to be stored again.
    pub(super) fn milestone(&self) -> Option<(u8, u8)> {
        let total = self.total();
        self.usual_ms.map(|_| (total.leading_zeros() as u8, (total >> 10) as u8))
    }

    /// Returns whether a stored history can be used.
    pub(super) fn is_valid(&self) -> bool {
        self.counts.as_flattened().iter().map(|it| u32::from(*it)).sum::<u32>() < SAMPLES_MAX.into()
    }

    /// Learns from one probe per `interval`, because extra probes follow problems. `slow_ms` is the time of the latest
    /// slow probe.
    pub(super) fn learn(
        &mut self,
        took: Duration,
        (is_slow, slow_ms): (bool, u16),
        interval: Duration,
        now: Instant,
    ) {
        let is_sample = self.sampled_at.is_none_or(|at| now >= at + interval * 3 / 4);
        if self.pending >> 31 == 1 {
            self.add(slow_ms, 1);
        }
        self.pending = self.pending << 1 | u32::from(is_sample && is_slow);
        self.sampled_at = if is_sample { Some(now) } else { self.sampled_at };
        if is_sample && !is_slow {
            self.add(millis(took), 1);
            self.update_usual_time();
        }
        let total = self.total();
        if total >= SAMPLES_MAX - 2
            || (total > 2 * SAMPLES_SHORT && interval * total.into() >= DAY * 2)
        {
            self.scale_to(total / 2);
        }
    }

    /// Sets the usual time to the 90th percentile. It rises only slowly, so that creeping latency reaches the limit.
    fn update_usual_time(&mut self) {
        let (total, mut slower) = (self.total(), 0);
        let bucket = self.counts.as_flattened().iter().rposition(|count| {
            slower += count;
            slower > total / 10
        });
        let highest = self.usual_ms.map_or(u16::MAX, |ms| ms.saturating_add(10 + ms / 50));
        if total >= SAMPLES_MIN || self.usual_ms.is_some() {
            self.usual_ms = bucket.map(|it| middle_ms(it).min(highest));
        }
    }

    /// Records a slow probe of a degraded endpoint, and accepts its time as usual if the slowness has lasted.
    pub(super) fn record_slowness(&mut self, took: Duration, keeps_clients: bool, now: Instant) {
        self.pending = 0;
        let (since, avoided_at) =
            &mut **self.slow_since.get_or_insert_with(|| Box::new((now, now)));
        if !keeps_clients {
            *avoided_at = now;
        }
        if now >= (*since + DAY).min(*avoided_at + SERVED_SLOW_MAX) {
            *self = Self::starting_at(millis(took));
        }
    }

    /// Shortens the history after slowness, because a deployment may have changed the usual time.
    pub(super) fn record_recovery(&mut self) {
        if self.slow_since.take().is_some() && self.total() > SAMPLES_SHORT {
            self.scale_to(SAMPLES_SHORT);
        }
    }

    fn add(&mut self, ms: u16, samples: u16) {
        if let Some(count) = self.counts.as_flattened_mut().get_mut(bucket_of(ms)) {
            *count += samples;
        }
    }

    fn total(&self) -> u16 {
        self.counts.as_flattened().iter().sum()
    }

    /// Scales the histogram down. Remainders carry over to the next bucket, so that its tail survives.
    fn scale_to(&mut self, samples: u16) {
        let (total, mut remainder) = (u32::from(self.total()), 0);
        for count in self.counts.as_flattened_mut() {
            let scaled = u32::from(*count) * u32::from(samples) + remainder;
            (*count, remainder) = ((scaled / total) as u16, scaled % total);
        }
    }
}
