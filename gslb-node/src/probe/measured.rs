//! Statistics about the probes of each target: response times, error rate and reported load.

use gslb_api::Shortage;
use gslb_api::{BalancerLoad, ProbeDigest};
use gslb_clock as clock;
use gslb_model::EndpointId;
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, HashMap};
use std::time::{Duration, Instant};

use super::error_rate::aged;
use super::failure::Evidence;
use super::observation::Observation;
use super::schedule::TaskId;
use super::schedule::workload::Timing;
use super::target::TargetId;
use super::verdict::Phase;
use std::net::IpAddr;

/// Number of recent results from which the percentiles and the error rate are computed.
const WINDOW_SIZE: usize = 64;

/// How long the load that a load balancer reported remains valid.
const LOAD_MAX_AGE: Duration = Duration::from_secs(120);

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measured {
    /// Moving average (EWMA, weight 1/8) of the response time of successful probes, in µs.
    pub rtt_us_ewma: u32,
    /// Median response time of the recent successful probes, in µs.
    pub rtt_us_p50: u32,
    /// 99th percentile of the response time of the recent successful probes, in µs.
    pub rtt_us_p99: u32,
    pub slow_above_ms: Option<u32>,
    /// Share of failures among the recent results, in thousandths.
    pub errors_permille: u16,
    /// Share of the last 32 results that failed outside an outage, in thousandths.
    pub lapses_permille: u16,
    pub probes: u64,
    pub phase: Phase,
    /// Number of times that the target has gone down since it was last stable.
    pub flaps: u32,
    pub reason: String,
    /// A warning that does not affect the verdict, such as a certificate that expires soon.
    pub warning: Option<String>,
    /// Share of the target's backend servers that are up, in percent, if the target reports it.
    pub level: Option<u8>,
    /// The load that a load balancer reported in the last probe.
    pub load: Option<BalancerLoad>,
    /// The start of the current series of inconclusive results.
    pub inconclusive_since: Option<Instant>,
    /// Whether the check of such a series has passed for another address of the family.
    pub passes_elsewhere: bool,
    pub addresses: BTreeMap<IpAddr, Self>,
}

/// The recent probe results of one target.
#[derive(Clone, Debug, Default)]
struct Window {
    /// A ring buffer of response times, in µs. `u32::MAX` marks a failure.
    results: Vec<u32>,
    next: usize,
    /// The failures outside an outage, as a bit set whose lowest bit is the newest result.
    lapses: u32,
    /// Time at which the load was last reported.
    load_reported_at: Option<Instant>,
    /// The time of the first probe in the current series of failures, in ms since 1970.
    failing_since_ms: Option<u64>,
    /// The time of the first bad probe that may lead to a degradation, and the number of probes at the last bad one.
    ailing: Option<(u64, u64)>,
    /// The probes since the last call of [`Measures::take_summaries`].
    summary: Option<ProbeDigest>,
    /// The latest values, except for those that are computed from `results` on demand.
    known: Measured,
}

const FAILURE: u32 = u32::MAX;
/// The number of good probes after which a bad one starts a new series.
const SERIES_GAP: u64 = 15;

impl Window {
    fn record(&mut self, observation: &Observation, phase: Phase, flaps: u32) {
        let took = u32::try_from(observation.took.as_micros()).unwrap_or(FAILURE - 1);
        let result = if observation.ok { took.min(FAILURE - 1) } else { FAILURE };
        let started_ms = || clock::unix_ms().saturating_sub(u64::from(took) / 1_000);
        self.failing_since_ms =
            (!observation.ok).then(|| self.failing_since_ms.unwrap_or_else(started_ms));
        let known = &mut self.known;
        if observation.ok {
            let step = (i64::from(result) - i64::from(known.rtt_us_ewma)) / 8;
            let moved = u32::try_from(i64::from(known.rtt_us_ewma) + step).unwrap_or(result);
            known.rtt_us_ewma = if known.rtt_us_ewma == 0 { result } else { moved };
        }
        match self.results.get_mut(self.next) {
            Some(slot) => *slot = result,
            None => self.results.push(result),
        }
        self.next = (self.next + 1) % WINDOW_SIZE;
        known.probes += 1;
        self.lapses = self.lapses << 1
            | u32::from(!observation.ok && observation.evidence != Evidence::TooSoon);
        if phase == Phase::Down {
            self.ailing = None;
            // Clear the newest run of failures, which has turned out to be an outage.
            self.lapses &= self.lapses.wrapping_add(1);
        }
        let judged = known.probes.min(u32::BITS.into()) as u32;
        known.lapses_permille = (self.lapses.count_ones() * 1_000 / judged) as u16;
        (known.phase, known.flaps) = (phase, flaps);
        (known.inconclusive_since, known.passes_elsewhere) = Default::default();
        known.reason.clone_from(&observation.reason);
        known.warning.clone_from(&observation.warning);
        known.level = observation.level.or(known.level);
        known.load = observation.load;
        self.load_reported_at = known.load.map(|_| clock::now());
    }

    fn measured(&self) -> Measured {
        let mut times = self.results.clone();
        times.retain(|time| *time != FAILURE);
        times.sort_unstable();
        let at = |percent: usize| {
            let rank = (times.len() * percent).div_ceil(100).max(1);
            times.get(rank - 1).copied().unwrap_or(0)
        };
        let failures = self.results.len() - times.len();
        let permille = failures * 1_000 / self.results.len().max(1);
        Measured {
            rtt_us_p50: at(50),
            rtt_us_p99: at(99),
            errors_permille: u16::try_from(permille).unwrap_or(1_000),
            load: self.load(),
            ..self.known.clone()
        }
    }

    /// Returns the last reported load, unless it is outdated, as it is while probes are paused.
    fn load(&self) -> Option<BalancerLoad> {
        let load = self.known.load?;
        let age = clock::now().saturating_duration_since(self.load_reported_at?);
        let latest_errors = load.latest_errors.map(|errors| aged(errors, age));
        (age < LOAD_MAX_AGE).then_some(BalancerLoad { latest_errors, ..load })
    }
}

#[derive(Debug, Default)]
pub struct Measures {
    targets: Mutex<HashMap<TaskId, Window>>,
    timing: Mutex<Timing>,
    /// The targets whose last probe could not open a socket.
    shortages: Mutex<HashMap<TaskId, Shortage>>,
}

impl Measures {
    pub(crate) fn timing(&self) -> MutexGuard<'_, Timing> {
        self.timing.lock()
    }

    pub(super) fn record(
        &self,
        target: TaskId,
        observation: &Observation,
        phase: Phase,
        flaps: u32,
        slow_above_ms: Option<u32>,
    ) {
        self.with(|targets| {
            let window = targets.entry(target).or_default();
            window.record(observation, phase, flaps);
            window.known.slow_above_ms = slow_above_ms;
            let rtt_us = u32::try_from(observation.took.as_micros()).unwrap_or(u32::MAX);
            let latest = ProbeDigest {
                rtt_us: if observation.ok { rtt_us } else { 0 },
                slow_above_ms: slow_above_ms.map(|ms| ms.try_into().unwrap_or(u16::MAX)),
                failed: !observation.ok,
            };
            window.summary = Some(latest.merged(window.summary));
        });
    }

    /// Notes that the last probe of a healthy target failed, was slow or reported failed requests.
    pub(super) fn record_symptom(&self, target: &TaskId) {
        self.with(|targets| {
            let Some(Window { ailing, known, failing_since_ms, .. }) = targets.get_mut(target)
            else {
                return;
            };
            let continued =
                ailing.filter(|(_, last)| known.probes - last <= SERIES_GAP).map(|(ms, _)| ms);
            let since_ms = continued.or(*failing_since_ms).unwrap_or_else(clock::unix_ms);
            *ailing = (known.phase != Phase::Down).then_some((since_ms, known.probes));
        });
    }

    /// Records, as a warning, why a probe result was inconclusive and did not count.
    pub(super) fn record_inconclusive(&self, target: TaskId, reason: &str, passes_elsewhere: bool) {
        self.with(|targets| {
            let known = &mut targets.entry(target).or_default().known;
            (known.warning, known.passes_elsewhere) = (Some(reason.to_owned()), passes_elsewhere);
            known.inconclusive_since.get_or_insert_with(clock::now);
        });
    }

    pub(super) fn set_shortage(&self, target: &TaskId, shortage: Option<Shortage>) {
        let mut all = self.shortages.lock();
        match shortage {
            Some(shortage) => all.insert(target.clone(), shortage),
            None => all.remove(target),
        };
    }

    pub(crate) fn shortage(&self) -> Option<Shortage> {
        self.shortages.lock().values().min().copied()
    }

    pub(super) fn forget(&self, target: &TaskId) {
        self.set_shortage(target, None);
        self.with(|targets| targets.remove(target));
    }

    pub fn all(&self) -> BTreeMap<TargetId, Measured> {
        self.of_endpoints(|_| true).into_iter().collect()
    }

    /// Returns the statistics of the selected endpoints, in no particular order.
    pub(crate) fn of_endpoints(
        &self,
        is_selected: impl Fn(&EndpointId) -> bool,
    ) -> Vec<(TargetId, Measured)> {
        let mut whole = Vec::new();
        let mut by_address: HashMap<TargetId, BTreeMap<IpAddr, Measured>> = HashMap::new();
        // Every probe needs this lock, so only the copying happens under it.
        self.with(|targets| {
            for ((subject, monitor), window) in targets.iter() {
                if !is_selected(&subject.endpoint) {
                    continue;
                }
                let id = (subject.endpoint.clone(), monitor.clone());
                match subject.address {
                    Some(address) => {
                        by_address.entry(id).or_default().insert(address, window.measured());
                    }
                    None => whole.push((id, window.measured())),
                }
            }
        });

        if !by_address.is_empty() {
            for (id, measured) in &mut whole {
                measured.addresses = by_address.remove(id).unwrap_or_default();
            }
        }
        whole
    }

    /// Returns whether the last probe of any target had no result.
    pub(crate) fn has_inconclusive(&self) -> bool {
        self.with(|targets| {
            targets.values().any(|window| window.known.inconclusive_since.is_some())
        })
    }

    /// Returns the load of each load balancer that this node reads. That is much cheaper than [`Self::all`].
    pub(crate) fn loads(&self) -> BTreeMap<TargetId, BalancerLoad> {
        self.with(|targets| {
            let mut loads = BTreeMap::new();
            for ((subject, monitor), window) in targets.iter() {
                if subject.address.is_none()
                    && let Some(load) = window.load()
                {
                    loads.insert((subject.endpoint.clone(), monitor.clone()), load);
                }
            }
            loads
        })
    }

    /// Returns a summary of each target's probes since the last call.
    pub(crate) fn take_summaries(&self) -> Vec<(EndpointId, ProbeDigest)> {
        let take = |((subject, _), window): (&TaskId, &mut Window)| {
            window.summary.take().map(|summary| (subject.endpoint.clone(), summary))
        };
        self.with(|targets| targets.iter_mut().filter_map(take).collect())
    }

    /// Returns the highest current error rate among some load balancers, or `None` if this node cannot read them all.
    pub(crate) fn highest_error_rate(
        &self,
        mut balancers: impl Iterator<Item = TaskId>,
    ) -> Option<u16> {
        self.with(|targets| {
            balancers.try_fold(0, |highest, id| {
                let errors = targets.get(&id)?.known.load?.latest_errors.filter(|it| !it.is_idle);
                Some(errors.and_then(|it| it.permille).unwrap_or(0).max(highest))
            })
        })
    }

    /// Returns the time at which the probes of each failing or degraded endpoint became bad, in ms since 1970.
    pub(crate) fn first_failures(&self) -> BTreeMap<EndpointId, u64> {
        let since = |((id, _), window): (&TaskId, &Window)| {
            let id = id.address.is_none().then_some(&id.endpoint)?;
            let ailing = window.ailing.filter(|(_, last)| window.known.probes - last <= SERIES_GAP);
            Some((id.clone(), ailing.map(|(ms, _)| ms).or(window.failing_since_ms)?))
        };
        let mut first = BTreeMap::new();
        for (id, at_ms) in self.with(|targets| Vec::from_iter(targets.iter().filter_map(since))) {
            first.entry(id).and_modify(|known| *known = at_ms.min(*known)).or_insert(at_ms);
        }
        first
    }

    fn with<T>(&self, act: impl FnOnce(&mut HashMap<TaskId, Window>) -> T) -> T {
        act(&mut self.targets.lock())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::probe::observation::Passed;

    fn task() -> TaskId {
        (target().0.into(), target().1)
    }

    fn target() -> TargetId {
        ("e".parse().unwrap(), "m".parse().unwrap())
    }

    #[test]
    fn statistics_cover_only_recent_results() {
        let measures = Measures::default();
        let passed = |us| Observation::passed(Passed::with_reason("ok"), Duration::from_micros(us));
        for us in 1..=100 {
            measures.record(task(), &passed(us), Phase::Up, 0, None);
        }
        let now = &measures.all()[&target()];
        // The last 64 probes took 37 to 100 µs.
        assert_eq!((now.rtt_us_p50, now.rtt_us_p99, now.errors_permille), (68, 100, 0));
        assert!((80..=100).contains(&now.rtt_us_ewma), "{now:?}");
        for _ in 0..16 {
            let failed = Observation::failed("HTTP 500", Duration::from_secs(1));
            measures.record(task(), &failed, Phase::Down, 3, None);
        }
        let now = &measures.all()[&target()];
        assert_eq!((now.errors_permille, now.probes, now.flaps), (250, 116, 3));
        assert_eq!((now.reason.as_str(), now.phase), ("HTTP 500", Phase::Down));
        assert!(now.rtt_us_p99 <= 100, "a failure has no response time");
        measures.forget(&task());
        assert!(measures.all().is_empty());
    }

    #[test]
    fn lapses_omit_the_failures_of_an_outage() {
        let mut window = Window::default();
        let (up, falling) = (Phase::Up, Phase::Falling(1));
        for phase in [up, falling, up, falling, Phase::Falling(2), Phase::Down, Phase::Down, up] {
            let failed = Observation::failed("refused".to_owned(), Duration::ZERO);
            window.record(
                &if phase == up {
                    Observation::passed(Passed::with_reason("ok"), Duration::ZERO)
                } else {
                    failed
                },
                phase,
                0,
            );
        }
        assert_eq!(window.measured().lapses_permille, 125);
    }

    #[test]
    fn first_bad_probe_is_kept_until_enough_good_ones_follow() {
        let measures = Measures::default();
        let passed = Observation::passed(Passed::with_reason("ok"), Duration::ZERO);
        measures.record(task(), &passed, Phase::Up, 0, None);
        measures.record_symptom(&task());
        for _ in 0..=SERIES_GAP {
            assert_eq!(measures.first_failures().len(), 1);
            measures.record(task(), &passed, Phase::Up, 0, None);
        }
        assert!(measures.first_failures().is_empty());
    }
}
