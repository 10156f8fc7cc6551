//! Derives rates from a load balancer's cumulative counters.

use gslb_api::BalancerLoad;
use gslb_sync::IgnorePoison;
use std::sync::Mutex;
use std::time::{Duration, Instant};

use crate::probe::error_rate::{ErrorHistory, MIN_REQUESTS};

/// Rates are averaged over a window of one to two times this duration, because a short sample is too noisy.
const MIN_WINDOW: Duration = Duration::from_secs(20);

/// A load balancer's cumulative counters since it started.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct BalancerCounters {
    pub(super) requests: u64,
    /// Number of requests that ended with a server error.
    pub(super) errors: u64,
    /// Total duration of all requests, in ms. 0 if the balancer reports an average instead, or no times at all.
    pub(super) time_ms: u64,
}

impl BalancerCounters {
    /// Returns the increase since an earlier sample, or `None` if a restart has reset the counters.
    fn since(self, earlier: Self) -> Option<Self> {
        Some(Self {
            requests: self.requests.checked_sub(earlier.requests)?,
            errors: self.errors.checked_sub(earlier.errors)?,
            time_ms: self.time_ms.checked_sub(earlier.time_ms)?,
        })
    }
}

#[derive(Default)]
pub(super) struct CounterHistory {
    /// Two earlier samples of the counters. Rates are computed against the older sample. The newer sample periodically
    /// takes the place of the older one.
    samples: Mutex<Option<[(Instant, BalancerCounters); 2]>>,
    errors: Mutex<ErrorHistory>,
}

impl CounterHistory {
    /// Records a sample of the counters, and fills in the request rate, error rate and response time of `load`.
    pub(super) fn update_rates(
        &self,
        at: Instant,
        counters: BalancerCounters,
        load: &mut BalancerLoad,
    ) {
        let mut errors = self.errors.lock().ignore_poison();
        load.latest_errors = Some(errors.record(at, counters.requests, counters.errors));
        let now = (at, counters);
        let mut samples = self.samples.lock().ignore_poison();
        let [old, new] = samples.get_or_insert([now; 2]);
        if now.0.saturating_duration_since(new.0) >= MIN_WINDOW {
            (*old, *new) = (*new, now);
        }
        let Some(BalancerCounters { requests, errors, time_ms }) = counters.since(old.1) else {
            *samples = Some([now; 2]);
            load.response_ms = None;
            return;
        };
        let took = now.0.saturating_duration_since(old.0).as_secs();
        load.requests_per_second = requests.checked_div(took);
        if requests >= MIN_REQUESTS {
            load.errors_permille = u16::try_from(errors.saturating_mul(1_000) / requests).ok();
            load.response_ms = load.response_ms.or((time_ms > 0).then_some(time_ms / requests));
        } else {
            // There were too few recent requests, so drop the balancer's own average response time, which may be
            // outdated.
            load.response_ms = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_use_recent_window_and_reset_on_restart() {
        let (history, begin) = (CounterHistory::default(), Instant::now());
        let rates = |at_s, requests, errors| {
            let mut load = BalancerLoad::default();
            let counters = BalancerCounters { requests, errors, time_ms: requests * 7 };
            history.update_rates(begin + Duration::from_secs(at_s), counters, &mut load);
            (load.requests_per_second, load.errors_permille, load.response_ms)
        };
        assert_eq!(rates(0, 1_000, 900), (None, None, None), "the first sample has no baseline");
        assert_eq!(rates(10, 1_100, 902), (Some(10), Some(20), Some(7)));
        assert_eq!(rates(20, 1_110, 902), (Some(5), Some(18), Some(7)));
        assert_eq!(
            rates(40, 1_110, 902),
            (Some(0), None, None),
            "old samples have left the window"
        );
        assert_eq!(rates(50, 30, 30), (None, None, None), "a restart reset the counters");
    }
}
