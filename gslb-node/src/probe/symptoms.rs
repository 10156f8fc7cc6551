//! Detects partial failures of an endpoint that is up: failed or slow probes, and a load balancer's failed requests.

use super::error_rate::{IDLE_AFTER, has_just_changed};
use super::failure::Evidence;
use super::observation::Observation;
use gslb_api::LatestErrors;
use gslb_model::document::units::format_ms;
use gslb_model::percent::format_per_mille;
use gslb_model::{Check, Monitor, Share};
use gslb_state::Degradation;
use std::time::Duration;

/// Number of recent probes that are judged.
const WINDOW: u32 = 30;
/// Number of failed requests beyond `max_errors` that degrade an endpoint. All nodes read the same counters, so their
/// quorum is no protection against chance.
const EXCESS_ERRORS: u64 = 8;

/// The symptoms of one target.
#[derive(Clone, Debug, Default)]
pub(super) struct Symptoms {
    probes: RecentProbes,
    requests: RecentRequests,
    /// Whether the error rate of the load balancer is changing, which the limits of its region must follow too.
    pub(super) is_changing: bool,
}

impl Symptoms {
    /// Returns the symptoms of an endpoint that has just become degraded.
    pub(super) fn restored(cause: Degradation, monitor: &Monitor) -> Self {
        let (mut symptoms, reason) = (Self::default(), format!("{cause} before this node started"));
        let (bad, degradation, limits) =
            ((1 << bad_needed(monitor).min(WINDOW)) - 1, Some(cause), monitor.degrade);
        match cause {
            _ if monitor.check == Check::Push => {}
            Degradation::FailedProbes if limits.bad_probes.is_some() => {
                symptoms.probes = RecentProbes { failed: bad, slow: 0, degradation, reason }
            }
            Degradation::SlowProbes if limits.response_time_ms.is_some() => {
                symptoms.probes = RecentProbes { failed: 0, slow: bad, degradation, reason }
            }
            Degradation::RequestErrors => {
                symptoms.requests.reason = Some(reason);
                symptoms.requests.blind_readings =
                    1 + IDLE_AFTER.as_millis() as u64 / monitor.interval_ms;
            }
            _ => {}
        }
        symptoms
    }

    pub(super) fn was_slow(&self) -> bool {
        self.probes.slow & 1 == 1
    }

    pub(super) fn is_growing(&self) -> bool {
        self.was_slow() || (self.requests.bad_readings > 0 && self.requests.last.1)
    }

    pub(super) fn record(&mut self, probe: &Observation, monitor: &Monitor) {
        self.probes.record(probe, monitor);
        self.is_changing = probe.load.as_ref().is_some_and(has_just_changed);
        match (monitor.degrade.errors_per_mille, probe.load.and_then(|load| load.latest_errors)) {
            (Some(limit), Some(latest)) => self.requests.record(latest, limit, monitor.fall),
            (Some(_), None) if !probe.ok => {}
            _ => self.requests = RecentRequests::default(),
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
        (bad != 0 && (degradation.is_none() || bad & 1 == 0))
            || self.is_changing
            || self.requests.is_suspect()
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

        let needed = bad_needed(monitor);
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

/// Returns the number of bad probes that degrade an endpoint. The `fall` failures of one clean outage are too few.
fn bad_needed(monitor: &Monitor) -> u32 {
    let share = monitor.degrade.bad_probes.unwrap_or(Share::FIFTH);
    (share.ceil_of(WINDOW as usize) as u32).max(u32::from(monitor.fall) + 1)
}

fn describe_slow(limit_ms: Option<u32>, failed: u32) -> String {
    let limit = format_ms(limit_ms.unwrap_or_default().into());
    format!("{}took over {limit}", if failed > 0 { "failed or " } else { "" })
}

/// The judgement of a load balancer's error rate.
#[derive(Clone, Debug, Default)]
struct RecentRequests {
    /// The last error rate, and whether its last change was a rise.
    last: (Option<u16>, bool),
    /// The readings since the rate exceeded the limit, except those at which it was falling.
    bad_readings: u8,
    /// The number of readings without requests that keep a restored degradation, because the node has no counters yet.
    blind_readings: u64,
    /// Set while the endpoint is degraded.
    reason: Option<String>,
}

impl RecentRequests {
    fn record(&mut self, latest: LatestErrors, limit: u16, fall: u8) {
        if latest.permille.is_none() && self.blind_readings > 0 {
            self.blind_readings -= u64::from(latest.is_idle);
            return;
        }
        self.blind_readings = 0;
        let is_rising = if latest.permille == self.last.0 {
            self.last.1
        } else {
            latest.permille > self.last.0
        };
        self.last = (latest.permille, is_rising);
        // A standby gets no requests that could show its recovery, so it is tried again after its cooldown.
        let rate = latest.permille.filter(|_| !latest.is_idle).unwrap_or(0);
        let excess = u64::from(rate.saturating_sub(limit)).saturating_mul(latest.requests) / 1_000;
        // A falling rate is high only because of earlier requests.
        self.bad_readings = match excess < EXCESS_ERRORS {
            true => 0,
            false => self.bad_readings.saturating_add(is_rising.into()),
        };
        if rate.saturating_mul(2) <= limit {
            self.reason = None;
        } else if self.bad_readings >= fall && self.reason.is_none() {
            let [rate, limit] = [rate, limit].map(format_per_mille);
            self.reason = Some(format!("{rate} of the requests failed, over the limit of {limit}"));
        }
    }

    fn is_suspect(&self) -> bool {
        self.reason.is_none() && self.bad_readings > 0
    }
}
