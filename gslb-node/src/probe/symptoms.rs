//! Detects partial failures of an endpoint that is up: failed or slow probes, and a load balancer's failed requests.

use super::failure::Evidence;
use super::observation::{Observation, RequestCounts};
use gslb_model::document::units::format_ms;
use gslb_model::percent::format_per_mille;
use gslb_model::{Check, Monitor, Share};
use gslb_state::Degradation;
use std::time::{Duration, Instant};

/// Number of recent probes that are judged.
const WINDOW: u32 = 30;
/// Number of failed requests beyond `max_errors` that show that the limit is exceeded. At half the permitted error
/// rate, chance produces this many once in 300,000 tries.
const EXCESS_ERRORS: u64 = 10;

/// The symptoms of one target.
#[derive(Clone, Debug, Default)]
pub(super) struct Symptoms {
    probes: RecentProbes,
    requests: RecentRequests,
}

impl Symptoms {
    /// Records a probe result. `is_ignored` is set if the endpoint is degraded, but answers do not avoid it.
    pub(super) fn record(
        &mut self,
        probe: &Observation,
        monitor: &Monitor,
        is_ignored: bool,
        now: Instant,
    ) {
        self.probes.record(probe, monitor);
        match (monitor.degrade.errors_per_mille, probe.requests) {
            (None, _) => self.requests = RecentRequests::default(),
            (Some(limit), Some(counts)) => {
                self.requests.record(counts, limit.into(), monitor, is_ignored, now);
            }
            (Some(_), None) => {}
        }
    }

    pub(super) fn degradation(&self) -> Option<Degradation> {
        self.probes.degradation.or(self
            .requests
            .reason
            .as_ref()
            .map(|_| Degradation::RequestErrors))
    }

    /// Describes the degradation, if there is one.
    pub(super) fn reason(&self) -> Option<&String> {
        self.probes.degradation.map(|_| &self.probes.reason).or(self.requests.reason.as_ref())
    }

    /// Returns whether more results could soon change the degradation.
    pub(super) fn is_suspect(&self) -> bool {
        let RecentProbes { failed, slow, degradation, .. } = self.probes;
        let bad = failed | slow;
        // While the probes of a degraded endpoint stay bad, extra probes would only add to its load.
        (bad != 0 && (degradation.is_none() || bad & 1 == 0)) || self.requests.is_suspect()
    }
}

/// The last [`WINDOW`] probes, as bit sets whose lowest bit is the newest probe.
#[derive(Clone, Debug, Default)]
struct RecentProbes {
    failed: u32,
    slow: u32,
    degradation: Option<Degradation>,
    reason: String,
}

impl RecentProbes {
    fn record(&mut self, probe: &Observation, monitor: &Monitor) {
        // A heartbeat that is a little late, like a rate limit, shows no failure of the service.
        if monitor.check == Check::Push || (!probe.ok && probe.evidence == Evidence::TooSoon) {
            return;
        }
        let limits = monitor.degrade;
        let max_time = limits.response_time_ms.map(|ms| Duration::from_millis(ms.into()));
        let has_failed = !probe.ok && limits.bad_probes.is_some();
        let is_slow = probe.ok && max_time.is_some_and(|max| probe.took > max);
        let push = |bits: u32, is_set: bool| (bits << 1 | u32::from(is_set)) & ((1 << WINDOW) - 1);
        (self.failed, self.slow) = (push(self.failed, has_failed), push(self.slow, is_slow));

        // The `fall` failures of one clean outage must not degrade the endpoint after its recovery.
        let share = limits.bad_probes.unwrap_or(Share::FIFTH);
        let needed = (share.ceil_of(WINDOW as usize) as u32).max(u32::from(monitor.fall) + 1);
        let (failed, slow) = (self.failed.count_ones(), self.slow.count_ones());
        if failed + slow <= needed / 4 {
            self.degradation = None;
        } else if failed + slow >= needed && self.degradation.is_none() {
            let (cause, problem) = match slow > failed {
                true => (Degradation::SlowProbes, describe_slow(limits.response_time_ms, failed)),
                false if slow > 0 => (Degradation::FailedProbes, "failed or were slow".to_owned()),
                false => (Degradation::FailedProbes, format!("failed ({})", probe.reason)),
            };
            self.degradation = Some(cause);
            self.reason = format!("{} of the last {WINDOW} probes {problem}", failed + slow);
        }
    }
}

fn describe_slow(limit_ms: Option<u32>, failed: u32) -> String {
    let limit = format_ms(limit_ms.unwrap_or_default().into());
    format!("{}took over {limit}", if failed > 0 { "failed or " } else { "" })
}

/// The requests of a load balancer. All nodes read the same counters, so their quorum is no protection against chance.
/// A cumulative sum (CUSUM) of the errors beyond the limit provides it instead, at any request rate.
#[derive(Clone, Debug, Default)]
struct RecentRequests {
    last: Option<RequestCounts>,
    /// The errors beyond the limit, in thousandths. Successful requests reduce it.
    excess: u64,
    /// The readings above the limit since `excess` was 0.
    bad_readings: u8,
    /// The requests since `excess` was 0, or while degraded, since the error rate was last too high.
    recent: RequestCounts,
    last_error_at: Option<Instant>,
    /// Set while the endpoint is degraded.
    reason: Option<String>,
}

impl RecentRequests {
    fn record(
        &mut self,
        counts: RequestCounts,
        limit: u64,
        monitor: &Monitor,
        is_ignored: bool,
        now: Instant,
    ) {
        let last = self.last.replace(counts);
        // A restart of the load balancer resets its counters.
        let new = last.and_then(|last| counts.since(last)).unwrap_or_default();
        self.recent.requests = self.recent.requests.saturating_add(new.requests);
        self.recent.errors = self.recent.errors.saturating_add(new.errors);
        // An idle standby that shares the failure of the other regions must not look recovered.
        if new.errors > 0 || is_ignored {
            self.last_error_at = Some(now);
        }
        if self.reason.is_some() {
            return self.test_recovery(limit, monitor, now);
        }
        let (errors, allowed) =
            (new.errors.saturating_mul(1_000), new.requests.saturating_mul(limit));
        self.excess =
            self.excess.saturating_add(errors).saturating_sub(allowed).min(EXCESS_ERRORS * 1_000);
        self.bad_readings = self.bad_readings.saturating_add(u8::from(errors > allowed));
        if self.excess == 0 {
            self.reset();
        } else if self.excess == EXCESS_ERRORS * 1_000 && self.bad_readings >= monitor.fall {
            let RequestCounts { requests, errors } = std::mem::take(&mut self.recent);
            let limit = format_per_mille(limit as u16);
            self.reason =
                Some(format!("{errors} of {requests} requests failed, over the limit of {limit}"));
        }
    }

    /// Ends the degradation once enough requests stay within half the limit, or none has failed for `hold`.
    fn test_recovery(&mut self, limit: u64, monitor: &Monitor, now: Instant) {
        let needed = (2_000 / limit.max(1)).max(20);
        let RequestCounts { requests, errors } = self.recent;
        let hold = Duration::from_millis(monitor.hold_ms.max(Monitor::HOLD_MS));
        if errors.saturating_mul(2_000) > requests.max(needed).saturating_mul(limit) {
            self.recent = RequestCounts::default();
        } else if requests >= needed || self.last_error_at.is_none_or(|at| now >= at + hold) {
            self.reset();
        }
    }

    fn reset(&mut self) {
        *self = Self { last: self.last, ..Self::default() };
    }

    fn is_suspect(&self) -> bool {
        self.reason.is_none() && self.excess * 2 >= EXCESS_ERRORS * 1_000
    }
}
