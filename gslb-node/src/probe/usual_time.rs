//! Learns the usual response time of a check, which is the 90th percentile of about the last two days.

use std::time::{Duration, Instant};

/// The number of samples from which there is a limit.
const SAMPLES_MIN: u16 = 5;
/// The number of samples of a history that adapts within minutes, but not to one or two outliers.
const SAMPLES_SHORT: u16 = 30;
/// The least delay that counts as slow. A lost SYN adds a second, so packet loss exceeds it.
const MARGIN_MS: u32 = 500;
const DAY: Duration = Duration::from_secs(86_400);
/// The time after which slowness becomes usual while the endpoint keeps its clients. Otherwise it takes a day.
const SERVED_SLOW_MAX: Duration = Duration::from_secs(1_800);

#[derive(Clone, Debug)]
pub(super) struct UsualTime {
    /// A histogram from 1 ms to 65 s, with one bucket for each doubling up to 16 ms, and four from there on.
    counts: [u16; 52],
    /// The 90th percentile. Slow samples change it only once a normal one follows.
    usual_ms: Option<u16>,
    sampled_at: Option<Instant>,
    /// The start of the degradation, and the last time since then at which clients avoided the endpoint.
    slow_since: Option<Box<(Instant, Instant)>>,
}

impl Default for UsualTime {
    fn default() -> Self {
        Self { counts: [0; 52], usual_ms: None, sampled_at: None, slow_since: None }
    }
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

    pub(super) fn limit_ms(&self) -> Option<u32> {
        self.usual_ms.map(u32::from).map(|ms| ms + ms.max(MARGIN_MS))
    }

    /// Learns from one probe per `interval`, because extra probes follow problems.
    pub(super) fn learn(
        &mut self,
        took: Duration,
        is_slow: bool,
        interval: Duration,
        now: Instant,
    ) {
        let total = self.total() + 1;
        if self.sampled_at.is_some_and(|at| now < at + interval * 3 / 4)
            || (is_slow && total <= SAMPLES_SHORT)
        {
            return;
        }
        self.sampled_at = Some(now);
        self.add(millis(took), 1);
        if total >= SAMPLES_MIN && !is_slow {
            let mut slower = 0;
            let bucket = self.counts.iter().rposition(|count| {
                slower += count;
                slower > total / 10
            });
            self.usual_ms = bucket.map(middle_ms);
        }
        if total == u16::MAX || (total > 2 * SAMPLES_SHORT && interval * total.into() >= DAY * 2) {
            self.scale_to(total / 2);
        }
    }

    /// Records a slow probe of a degraded endpoint, and accepts its time as usual if the slowness has lasted.
    pub(super) fn record_slowness(&mut self, took: Duration, keeps_clients: bool, now: Instant) {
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
        if let Some(count) = self.counts.get_mut(bucket_of(ms)) {
            *count += samples;
        }
    }

    fn total(&self) -> u16 {
        self.counts.iter().sum()
    }

    /// Scales the histogram down. Remainders carry over to the next bucket, so that its tail survives.
    fn scale_to(&mut self, samples: u16) {
        let (total, mut remainder) = (u32::from(self.total()), 0);
        for count in &mut self.counts {
            let scaled = u32::from(*count) * u32::from(samples) + remainder;
            (*count, remainder) = ((scaled / total) as u16, scaled % total);
        }
    }
}
