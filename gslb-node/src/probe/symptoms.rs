//! Detects partial failures of an endpoint that is up: failed or slow probes, and a load balancer's failed requests.

use super::alternatives::{Alternatives, is_clearly_faster};
use super::error_rate::{IDLE_AFTER, clearly_exceeds_limit, has_just_changed};
use super::failure::Evidence;
use super::observation::Observation;
use super::usual_time::{UsualTime, millis};
use super::verdict::Surroundings;
use gslb_api::LatestErrors;
use gslb_model::document::units::format_ms;
use gslb_model::monitor::DegradeLimits;
use gslb_model::percent::format_per_mille;
use gslb_model::{Check, Monitor, Share};
use gslb_state::Degradation;
use gslb_state::health::RoughTime;
use std::time::{Duration, Instant};

/// Number of recent probes that are judged.
const WINDOW: u32 = 30;
/// The time for which probes must exceed a learned limit. Most stalls are shorter.
const SLOW_SPAN_MS: u64 = 20_000;
/// Number of extra probes after a single slow one, with a learned limit. Healthy endpoints have such outliers.
const OUTLIER_PROBES: u32 = 5;
/// Number of separate errors among the last 128 probes that degrade an endpoint with `"auto"`.
const RARE_ERRORS: u32 = 6;
/// The number of good probes after which extra probes check whether occasional errors have ended.
const RARE_PASSES: u32 = 6;
/// The number of such checks that may fail in a row. If only extra probes fail, they probably trip a rate limit.
const RARE_CHECKS_MAX: u8 = 12;
/// The `max_errors` of a load balancer with `"auto"`, per mille. Load hardly explains such a rate, so the endpoint is
/// degraded, which also works without a quorum. Pools shed lower rates.
const BROKEN_PER_MILLE: u16 = 800;
/// The error rate at which such an endpoint recovers. Passing health checks dilute the errors of its trial.
const REPAIRED_PER_MILLE: u16 = 100;

/// The symptoms of one target.
#[derive(Clone, Debug, Default)]
pub(super) struct Symptoms {
    probes: RecentProbes,
    /// `None` without recent errors, which saves memory.
    rare: Option<Box<RareErrors>>,
    requests: RecentRequests,
    /// Whether the error rate has just changed, and is above the limit for shedding.
    has_new_errors: bool,
    /// Whether the error rate of the load balancer is changing, which the limits of its region must follow too.
    pub(super) is_changing: bool,
}

impl Symptoms {
    pub(super) fn with_history(history: Option<UsualTime>) -> Self {
        let probes = RecentProbes { usual: history.map(Box::new), ..RecentProbes::default() };
        Self { probes, ..Self::default() }
    }

    pub(super) fn history(&self) -> Option<&UsualTime> {
        self.probes.usual.as_deref()
    }

    /// Returns the symptoms of an endpoint that has just become degraded. A history with a usual time stays.
    pub(super) fn restored(&self, cause: Degradation, monitor: &Monitor) -> Self {
        let mut symptoms =
            Self::with_history(self.history().filter(|it| it.usual_ms().is_some()).cloned());
        let reason = format!("{cause} before this node started");
        let (bad, degradation, limits) =
            ((1 << bad_needed(monitor).min(WINDOW)) - 1, Some(cause), monitor.degrade);
        match cause {
            _ if monitor.check == Check::Push => {}
            Degradation::FailedProbes if limits.bad_probes.is_some() => {
                symptoms.probes =
                    RecentProbes { failed: bad, degradation, reason, ..symptoms.probes }
            }
            Degradation::SlowProbes if limits.response_time_ms.is_some() => {
                symptoms.probes = RecentProbes { slow: bad, degradation, reason, ..symptoms.probes }
            }
            Degradation::SlowerThanUsual { usual, .. } if is_measured_by(cause, monitor) => {
                // A node without a history adopts the cluster's usual time, or it would learn the slow time as usual.
                let known = symptoms.probes.usual.take();
                let usual = known.or_else(|| Some(Box::new(UsualTime::starting_at(usual.ms()))));
                symptoms.probes = RecentProbes {
                    slow: bad,
                    degradation,
                    reason: cause.to_string(),
                    usual,
                    ..symptoms.probes
                }
            }
            Degradation::RareErrors => {
                // Assume an error in every 20th probe.
                let errors = (0..RARE_ERRORS).map(|at| 1 << (20 * at)).sum();
                symptoms.rare = Some(Box::new(RareErrors {
                    errors,
                    reason: Some(reason),
                    ..RareErrors::default()
                }));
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

    /// Ends slowness and occasional errors. The slow time becomes the usual one, so that a limit exists at once.
    pub(super) fn relearn(&mut self) {
        let probes = &mut self.probes;
        if probes.degradation.take_if(|it| it.is_mild()).is_some() {
            let has_time = probes.usual.is_some() && probes.last_slow_ms > 0;
            probes.usual = has_time.then(|| Box::new(UsualTime::starting_at(probes.last_slow_ms)));
        }
        (probes.slow, self.rare) = (0, None);
    }

    pub(super) fn without_failures(self) -> Self {
        let probes = match self.probes.degradation {
            Some(Degradation::SlowerThanUsual { .. }) => RecentProbes { failed: 0, ..self.probes },
            _ => RecentProbes { usual: self.probes.usual, ..RecentProbes::default() },
        };
        Self { probes, rare: self.rare, ..Self::default() }
    }

    pub(super) fn was_slow(&self) -> bool {
        self.probes.slow & 1 == 1
    }

    /// Returns whether the last probe exceeded the limit, even if it did not count as slow.
    pub(super) fn was_late(&self) -> bool {
        self.probes.was_late
    }

    pub(super) fn occasional_errors(&self) -> u32 {
        self.rare.as_ref().map_or(0, |it| it.errors.count_ones())
    }

    /// Returns whether extra probes could soon show that occasional errors have ended.
    pub(super) fn may_have_ended(&self) -> bool {
        self.rare.as_ref().is_some_and(|it| {
            it.reason.is_some()
                && it.errors.trailing_zeros() >= RARE_PASSES
                && it.failed_checks < RARE_CHECKS_MAX
        })
    }

    pub(super) fn is_growing(&self) -> bool {
        self.was_slow()
            || self.has_new_errors
            || (self.requests.bad_readings > 0 && self.requests.last.1)
    }

    /// Returns the response time above which a probe is slow, in ms.
    pub(super) fn slow_above_ms(&self, monitor: &Monitor) -> Option<u32> {
        self.probes.limit_ms(monitor)
    }

    pub(super) fn record(
        &mut self,
        probe: &Observation,
        monitor: &Monitor,
        around: Surroundings,
        now: Instant,
    ) {
        // A heartbeat that is a little late, like a rate limit, shows no failure of the service.
        if monitor.check != Check::Push && (probe.ok || probe.evidence != Evidence::TooSoon) {
            if !probe.ok || self.rare.is_some() {
                self.rare.get_or_insert_default().record(
                    probe,
                    monitor,
                    self.probes.failed & 1 == 1,
                    around.alternatives,
                );
                self.rare.take_if(|it| it.errors == 0);
            }
            // An overload after a move must show quickly, so that the move is undone.
            let waits = monitor.learns_response_time() && !around.alternatives.follows_move;
            let span_ms = if waits { SLOW_SPAN_MS.min(2 * monitor.interval_ms) } else { 0 };
            self.probes.record(
                probe,
                monitor,
                around.alternatives,
                Duration::from_millis(span_ms),
                now,
            );
            self.probes.learn(probe, monitor, around.keeps_clients, now);
        }
        let latest = probe.load.and_then(|load| load.latest_errors);
        self.is_changing = probe.load.as_ref().is_some_and(has_just_changed);
        self.has_new_errors = self.is_changing
            && monitor.sheds_errors()
            && latest.is_some_and(|it| it.permille > Some(DegradeLimits::AUTO_ERRORS_PER_MILLE));
        // In a region that sheds most of its clients, a few stray requests would look like a broken load balancer.
        let automatic = (monitor.sheds_errors() && !around.sheds_most).then_some(BROKEN_PER_MILLE);
        match (monitor.degrade.errors_per_mille.or(automatic), latest) {
            (Some(limit), Some(latest)) => self.requests.record(latest, limit, monitor),
            (Some(_), None) if !probe.ok => {}
            _ => self.requests = RecentRequests::default(),
        }
    }

    pub(super) fn degradation(&self) -> Option<Degradation> {
        self.worst().map(|(cause, _)| cause)
    }

    /// Describes the degradation, if there is one.
    pub(super) fn reason(&self) -> Option<&String> {
        self.worst().map(|(_, reason)| reason)
    }

    fn worst(&self) -> Option<(Degradation, &String)> {
        let all = [
            self.probes.degradation.zip(Some(&self.probes.reason)),
            Some(Degradation::RareErrors).zip(self.rare.as_ref().and_then(|it| it.reason.as_ref())),
            Some(Degradation::RequestErrors).zip(self.requests.reason.as_ref()),
        ];
        all.into_iter().flatten().max_by_key(|(cause, _)| cause.rank())
    }

    /// Returns whether recent probes degrade the endpoint, which extra probes could prolong.
    pub(super) fn has_bad_probes(&self) -> bool {
        self.probes.degradation.is_some()
    }

    /// Returns whether more results could soon change the degradation.
    pub(super) fn is_suspect(&self) -> bool {
        let RecentProbes { failed, slow, degradation, ref usual, slow_needed, .. } = self.probes;
        let bad = failed | slow;
        let was_outlier = usual.is_some()
            && failed == 0
            && slow.count_ones() <= u32::from(slow_needed / 4).max(1)
            && slow.trailing_zeros() >= OUTLIER_PROBES;
        // While the probes of a degraded endpoint stay bad, extra probes would only add to its load.
        let is_open = match degradation {
            Some(_) => bad & 1 == 0,
            None => !was_outlier && self.rare.as_ref().is_none_or(|it| it.reason.is_none()),
        };
        (bad != 0 && is_open) || self.is_changing || self.requests.is_suspect()
    }
}

fn checksum(monitor: &Monitor) -> [u8; 2] {
    (crc32fast::hash(monitor.id.as_str().as_bytes()) as u16).to_be_bytes()
}

/// Returns whether a degradation carries the usual response time of this monitor.
pub(super) fn is_measured_by(cause: Degradation, own: &Monitor) -> bool {
    matches!(cause, Degradation::SlowerThanUsual { monitor, .. } if monitor == checksum(own))
        && own.learns_response_time()
}

/// The last [`WINDOW`] probes, as bit sets whose lowest bit is the newest probe.
#[derive(Clone, Debug, Default)]
struct RecentProbes {
    failed: u32,
    slow: u32,
    /// The time of the first probe in the current series of bad ones.
    bad_since: Option<Instant>,
    last_slow_ms: u16,
    was_late: bool,
    /// The number of slow probes that chance does not explain, given their usual share.
    slow_needed: u8,
    usual: Option<Box<UsualTime>>,
    degradation: Option<Degradation>,
    reason: String,
}

impl RecentProbes {
    fn limit_ms(&self, monitor: &Monitor) -> Option<u32> {
        monitor
            .degrade
            .response_time_ms
            .or_else(|| self.usual.as_ref()?.limit_ms(monitor.timeout_ms))
    }

    /// Records a probe. Slow probes count once they have continued for `span`.
    fn record(
        &mut self,
        probe: &Observation,
        monitor: &Monitor,
        others: Alternatives,
        span: Duration,
        now: Instant,
    ) {
        let (limit_ms, took_ms) = (self.limit_ms(monitor), millis(probe.took));
        let has_failed = !probe.ok && monitor.degrade.bad_probes.is_some();
        self.was_late =
            probe.ok && limit_ms.is_some_and(|ms| probe.took > Duration::from_millis(ms.into()));
        let is_slow = self.was_late && is_clearly_faster(others.usual_ms, took_ms);
        if is_slow {
            let share = self
                .usual
                .as_ref()
                .zip(limit_ms)
                .map(|(it, ms)| it.share_above(ms).max(others.slow_share));
            (self.last_slow_ms, self.slow_needed) = (took_ms, share.map_or(0, unusual_count));
        }
        let earlier = self.failed | self.slow;
        if earlier.count_ones() <= 1 && earlier.trailing_zeros() >= OUTLIER_PROBES {
            self.bad_since = Some(now);
        }
        let push = |bits: u32, is_set: bool| (bits << 1 | u32::from(is_set)) & ((1 << WINDOW) - 1);
        (self.failed, self.slow) = (push(self.failed, has_failed), push(self.slow, is_slow));

        let needed = bad_needed(monitor);
        let (failed, slow) = (self.failed.count_ones(), self.slow.count_ones());
        // Slow probes need the larger number only if some of them are usual.
        let bad_needed = if slow > 0 { needed.max(self.slow_needed.into()) } else { needed };
        let has_lasted =
            (is_slow || has_failed) && self.bad_since.is_none_or(|at| at + span <= now);
        let has_new_cause = match self.degradation {
            None => failed >= needed || (failed + slow >= bad_needed && has_lasted),
            Some(Degradation::FailedProbes) => failed <= needed / 4 && slow >= bad_needed,
            Some(_) => failed >= needed,
        };
        if failed <= needed / 4 && failed + slow <= bad_needed / 4 {
            self.degradation = None;
        } else if has_new_cause {
            let recent =
                |problem: &str| format!("{} of the last {WINDOW} probes {problem}", failed + slow);
            let (cause, reason) = match self.usual.as_ref().and_then(|it| it.usual_ms()) {
                _ if slow == 0 => {
                    (Degradation::FailedProbes, recent(&format!("failed ({})", probe.reason)))
                }
                _ if failed >= slow.min(needed) => {
                    (Degradation::FailedProbes, recent("failed or were slow"))
                }
                Some(usual_ms) => {
                    let cause = Degradation::SlowerThanUsual {
                        usual: RoughTime::from_ms(usual_ms),
                        took: RoughTime::from_ms(self.last_slow_ms),
                        monitor: checksum(monitor),
                    };
                    (cause, cause.to_string())
                }
                None => (
                    Degradation::SlowProbes,
                    recent(&describe_slow(monitor.degrade.response_time_ms, failed)),
                ),
            };
            (self.degradation, self.reason) = (Some(cause), reason);
        }
    }

    /// Updates the usual response time with the probe that was just recorded.
    fn learn(&mut self, probe: &Observation, monitor: &Monitor, keeps_clients: bool, now: Instant) {
        if !monitor.learns_response_time() {
            // The learned limit no longer applies, and neither do its findings.
            if self.usual.take().is_some() && monitor.degrade.response_time_ms.is_none() {
                self.slow = 0;
            }
        } else if probe.ok {
            let (usual, is_slow) = (self.usual.get_or_insert_default(), self.slow & 1 == 1);
            match self.degradation {
                Some(_) if is_slow => usual.record_slowness(probe.took, keeps_clients, now),
                None => {
                    if self.slow.count_ones() < 3 {
                        usual.record_recovery();
                    }
                    usual.learn(
                        probe.took,
                        (is_slow, self.last_slow_ms),
                        Duration::from_millis(monitor.interval_ms),
                        now,
                    );
                }
                _ => {}
            }
        }
    }
}

/// The error replies among the last 128 probes, as a bit set whose lowest bit is the newest probe.
#[derive(Clone, Debug, Default)]
struct RareErrors {
    errors: u128,
    /// The errors in a row that came while extra probes checked for the end of the degradation.
    failed_checks: u8,
    /// Set while the endpoint is degraded.
    reason: Option<String>,
}

impl RareErrors {
    /// Records a probe. Consecutive errors are one short outage, and timeouts often come from this node's path.
    fn record(
        &mut self,
        probe: &Observation,
        monitor: &Monitor,
        follows_failure: bool,
        others: Alternatives,
    ) {
        let is_error = !probe.ok
            && !follows_failure
            && matches!(
                probe.evidence,
                Evidence::Refusal
                    | Evidence::ServerError
                    | Evidence::TlsAlert
                    | Evidence::Rejection
                    | Evidence::Doubtful
            );
        if is_error && self.reason.is_some() {
            let was_checking =
                self.errors.trailing_zeros() >= RARE_PASSES && self.failed_checks < RARE_CHECKS_MAX;
            self.failed_checks = if was_checking { self.failed_checks + 1 } else { 0 };
        }
        self.errors = self.errors << 1 | u128::from(is_error);
        let (count, passes) = (self.errors.count_ones(), self.errors.trailing_zeros());
        // Frequent errors are over once the earlier rate would have caused six more.
        let span = (u128::BITS - self.errors.leading_zeros()).saturating_sub(passes);
        let has_ended =
            count <= 1 || (passes >= WINDOW - 1 && passes * (count - 1) >= RARE_ERRORS * span);
        if !monitor.degrade.is_auto || (self.reason.is_some() && has_ended) {
            *self = Self::default();
        } else if count < 3 * others.errors {
            // The other regions get fewer probes, so their errors can show only after the clients have moved.
            self.reason = None;
        } else if is_error && count >= RARE_ERRORS + 2 * others.errors && self.reason.is_none() {
            self.reason = Some(format!(
                "occasional errors: {count} of the last {span} probes failed ({})",
                probe.reason
            ));
        }
    }
}

/// Returns the number of bad probes that degrade an endpoint. The `fall` failures of one clean outage are too few.
fn bad_needed(monitor: &Monitor) -> u32 {
    let share = monitor.degrade.bad_probes.unwrap_or(Share::FIFTH);
    (share.ceil_of(WINDOW as usize) as u32).max(u32::from(monitor.fall) + 1)
}

/// Returns the number of slow probes in the window that is five standard deviations above their usual share.
fn unusual_count(share: f64) -> u8 {
    let mean = f64::from(WINDOW) * share;
    (mean + 5.0 * (mean * (1.0 - share)).sqrt()).ceil().min(f64::from(WINDOW) * 0.6) as u8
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
    fn record(&mut self, latest: LatestErrors, limit: u16, monitor: &Monitor) {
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
        // A falling rate is high only because of earlier requests.
        self.bad_readings = match clearly_exceeds_limit(&latest, limit) {
            true => self.bad_readings.saturating_add(is_rising.into()),
            false => 0,
        };
        if rate <= monitor.degrade.errors_per_mille.map_or(REPAIRED_PER_MILLE, |it| it / 2) {
            self.reason = None;
        } else if self.bad_readings >= monitor.fall && self.reason.is_none() {
            let [rate, limit] = [rate, limit].map(format_per_mille);
            self.reason = Some(format!("{rate} of the requests failed, over the limit of {limit}"));
        }
    }

    fn is_suspect(&self) -> bool {
        self.reason.is_none() && self.bad_readings > 0
    }
}
