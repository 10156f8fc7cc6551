//! Rates by the counters of a load balancer, which grow for as long as it runs.

use gslb_api::BalancerLoad;
use gslb_sync::IgnorePoison;
use std::sync::Mutex;
use std::time::{Duration, Instant};

/// Rates are taken over this time to twice as long: a moment says little.
const HALF: Duration = Duration::from_secs(20);
/// Fewer requests say nothing of the errors among them.
const ENOUGH: u64 = 20;

/// What a load balancer has counted since it began.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Counted {
    pub(super) requests: u64,
    /// Those that ended with a server error.
    pub(super) errors: u64,
    /// How long all together took, ms; 0: it tells an average itself, or nothing.
    pub(super) time_ms: u64,
}

impl Counted {
    /// What came since an earlier look; none: it was started anew since.
    fn since(self, earlier: Self) -> Option<Self> {
        Some(Self {
            requests: self.requests.checked_sub(earlier.requests)?,
            errors: self.errors.checked_sub(earlier.errors)?,
            time_ms: self.time_ms.checked_sub(earlier.time_ms)?,
        })
    }
}

/// The looks that rates begin at: the older one counts, the newer one takes its place.
#[derive(Default)]
pub(super) struct EarlierLooks(Mutex<Option<[(Instant, Counted); 2]>>);

impl EarlierLooks {
    /// Adds to a load what the counters say now.
    pub(super) fn rates(&self, at: Instant, counted: Counted, load: &mut BalancerLoad) {
        let now = (at, counted);
        let mut looks = self.0.lock().ignore_poison();
        let [old, new] = looks.get_or_insert([now; 2]);
        if now.0.saturating_duration_since(new.0) >= HALF {
            (*old, *new) = (*new, now);
        }
        let Some(Counted { requests, errors, time_ms }) = counted.since(old.1) else {
            *looks = Some([now; 2]);
            load.response_ms = None;
            return;
        };
        let took = now.0.saturating_duration_since(old.0).as_secs();
        load.requests_per_second = requests.checked_div(took);
        if requests >= ENOUGH {
            load.errors_permille = u16::try_from(errors * 1_000 / requests).ok();
            load.response_ms = load.response_ms.or((time_ms > 0).then_some(time_ms / requests));
        } else {
            // An average that it tells itself may be of long ago.
            load.response_ms = None;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rates_are_of_the_last_half_minute_and_begin_anew_with_the_program() {
        let (looks, begin) = (EarlierLooks::default(), Instant::now());
        let rates = |at_s, requests, errors| {
            let mut load = BalancerLoad::default();
            let counted = Counted { requests, errors, time_ms: requests * 7 };
            looks.rates(begin + Duration::from_secs(at_s), counted, &mut load);
            (load.requests_per_second, load.errors_permille, load.response_ms)
        };
        assert_eq!(rates(0, 1_000, 900), (None, None, None), "nothing is known of the time before");
        assert_eq!(rates(10, 1_100, 902), (Some(10), Some(20), Some(7)));
        assert_eq!(rates(20, 1_110, 902), (Some(5), Some(18), Some(7)));
        assert_eq!(rates(40, 1_110, 902), (Some(0), None, None), "that long ago counts no longer");
        assert_eq!(rates(50, 30, 30), (None, None, None), "it was started anew");
    }
}
