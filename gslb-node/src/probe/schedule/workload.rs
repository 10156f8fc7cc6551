//! The resources for probes, and whether they are enough to keep the intervals.

use super::check::CheckKey;
use super::turns::period;
use crate::probe::target::targets_of;
use gslb_api::ProbeTiming;
use gslb_model::Monitor;
use gslb_state::{ProbingNodes, State};
use rustix::process::{Resource, getrlimit};
use std::collections::HashSet;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::time::Instant;

/// The probes per second that a core sustains through a site failure. `docs/requirements.md` gives the method.
const PLAIN_PER_CORE: f64 = 2_700.0;
const TLS_PER_CORE: f64 = 1_000.0;
/// A delay counts if it occurs in two successive periods of at least this length, which a single stall does not cause.
const TIMING_PERIOD: Duration = Duration::from_secs(5);

/// Returns the number of threads for probes. The other cores remain for queries, Raft and the API.
fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).clamp(1, 8))
}

/// Returns the maximum number of concurrent probes, which leaves half of the file descriptors to other work.
pub(super) fn sockets_max() -> usize {
    getrlimit(Resource::Nofile).current.map_or(usize::MAX, |files| (files / 2) as usize)
}

/// The threads that run the scheduler and its probes. Dropping the value stops them.
pub(crate) struct ProbeThreads(Option<Runtime>);

impl ProbeThreads {
    pub(crate) fn start() -> std::io::Result<Self> {
        let mut builder = Builder::new_multi_thread();
        builder
            .worker_threads(threads())
            .thread_name("probes")
            .on_thread_start(gslb_serve::leave_real_time_class);
        Ok(Self(Some(builder.enable_all().build()?)))
    }

    pub(crate) async fn run(self, task: impl Future<Output = ()> + Send + 'static) {
        if let Some(runtime) = &self.0 {
            let _ = runtime.spawn(task).await;
        }
    }
}

impl Drop for ProbeThreads {
    fn drop(&mut self) {
        self.0.take().into_iter().for_each(Runtime::shutdown_background);
    }
}

/// The worst timing of the probes in the current period, and in the two before it.
#[derive(Debug, Default)]
pub(crate) struct Timing {
    periods: [ProbeTiming; 3],
    ends: Option<Instant>,
}

impl Timing {
    /// Records that a probe starts `delay` after the end of its interval.
    pub(super) fn record(&mut self, monitor: &Monitor, delay: Duration, now: Instant) {
        if self.ends.is_none_or(|at| at <= now) {
            let [current, last, _] = self.periods;
            (self.periods, self.ends) =
                ([ProbeTiming::default(), current, last], Some(now + TIMING_PERIOD));
        }
        let ([current, ..], delay_ms) = (&mut self.periods, delay.as_millis() as u64);
        *current = ProbeTiming { delay_ms, detection_ms: monitor.verdict_spread_ms() + delay_ms }
            .max(*current);
    }

    pub(crate) fn current(&self) -> ProbeTiming {
        let [current, ..] = self.periods;
        let known = self.periods.into_iter().skip(1).filter(|it| it.detection_ms > 0);
        let timing = known.min_by_key(|it| it.delay_ms).unwrap_or(current);
        // A node that lags starts probes all the time.
        let is_idle = self.ends.is_none_or(|at| at.elapsed() > 2 * TIMING_PERIOD);
        if is_idle {
            ProbeTiming { delay_ms: 0, detection_ms: timing.detection_ms - timing.delay_ms }
        } else {
            timing
        }
    }
}

/// The resources that the probes of a state need while a third of the endpoints fail.
#[derive(Default)]
struct Demand {
    per_second: f64,
    cores: f64,
    sockets: f64,
}

impl Demand {
    fn of<'m>(monitors: impl Iterator<Item = &'m Monitor>) -> Self {
        let mut sum = Self::default();
        for monitor in monitors.filter(|it| it.check.sends_probes()) {
            let rate = 1.0 / period(Duration::from_millis(monitor.interval_ms)).as_secs_f64();
            sum.per_second += rate;
            sum.cores +=
                rate / if monitor.check.tls().is_some() { TLS_PER_CORE } else { PLAIN_PER_CORE };
            sum.sockets +=
                (rate * f64::from(monitor.fall) * monitor.timeout_ms as f64 / 1e3).min(1.0) / 3.0;
        }
        sum
    }

    /// Returns the factor by which probes would be late, with the remedy.
    fn excess(&self, threads: usize, sockets_max: usize) -> Option<(f64, String)> {
        let cores = (self.cores / threads as f64, format!("{} cores", self.cores.ceil() * 2.0));
        let files = (
            self.sockets / sockets_max as f64,
            format!("{} open files (LimitNOFILE)", self.sockets.ceil() * 2.0),
        );
        Some(if cores.0 > files.0 { cores } else { files }).filter(|(factor, _)| *factor > 1.0)
    }
}

/// Returns a note if this node probably cannot keep the probe intervals of `state` through a site failure.
pub(crate) fn overload_note(state: &State, node: u64) -> Option<String> {
    note_within(state, node, threads(), sockets_max())
}

pub(super) fn note_within(
    state: &State,
    node: u64,
    threads: usize,
    sockets_max: usize,
) -> Option<String> {
    let config = &state.config;
    let monitored =
        || config.endpoints().filter_map(|(pool, it)| Some((it, config.monitor_of(pool, it)?)));
    // Most files fit even if no check is shared, which is much faster to compute.
    Demand::of(monitored().flat_map(|(_, it)| config.leaves(it)).map(AsRef::as_ref))
        .excess(threads, sockets_max)?;
    let (among, mut seen) = (ProbingNodes::including(state, &[node]), HashSet::new());
    let own = monitored().filter(|(it, monitor)| among.probes(node, &it.id, monitor));
    let targets = own.flat_map(|(it, monitor)| targets_of(state, it, monitor));
    let targets = Vec::from_iter(targets.filter(|it| seen.insert(CheckKey::new(it))));
    let demand = Demand::of(targets.iter().map(|it| &*it.monitor));
    let (factor, remedy) = demand.excess(threads, sockets_max)?;
    Some(format!(
        "the monitors need {:.0} probes per second, so this node may take {factor:.1} times as long to detect the failure \
         of a site. Give the nodes {remedy}, raise `interval`, or divide the probes with `vantages`",
        demand.per_second
    ))
}
