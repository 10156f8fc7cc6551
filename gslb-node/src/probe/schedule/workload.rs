//! The resources for probes, and whether they are enough to keep the intervals.

use super::Scheduler;
use super::check::CheckKey;
use super::turns::period;
use crate::probe::Measures;
use crate::probe::stopwatch::stretch;
use crate::probe::target::targets_of;
use gslb_api::ProbeTiming;
use gslb_model::Monitor;
use gslb_state::{ProbingNodes, State};
use rustix::process::{Resource, getrlimit};
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::runtime::{Builder, Runtime};
use tokio::sync::watch;
use tokio::time::Instant;

/// The probes per second that a core sustains through a site failure. `docs/performance.md` gives the method.
const PLAIN_PER_CORE: f64 = 2_700.0;
const TLS_PER_CORE: f64 = 1_000.0;
/// A delay counts if it occurs in two successive periods of at least this length, which a single stall does not cause.
const TIMING_PERIOD: Duration = Duration::from_secs(5);

/// Returns the number of threads for probes. The other cores remain for queries, Raft and the API.
fn threads() -> usize {
    std::thread::available_parallelism().map_or(1, |cores| (cores.get() / 2).clamp(1, 8))
}

/// Returns the maximum number of concurrent probes, which leaves half of the file descriptors to other work.
pub(crate) fn sockets_max() -> usize {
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

    pub(crate) async fn run(self, scheduler: Scheduler, states: watch::Receiver<Arc<State>>) {
        if let Some(runtime) = &self.0 {
            runtime.spawn(measure_stalls(Arc::clone(&scheduler.outlets.measures)));
            let _ = runtime.spawn(scheduler.run(states)).await;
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
    /// The `timeout` and `fall` of the monitor with the worst timing.
    confirmation: (Duration, u8),
    /// The share by which stalls have lengthened timeouts in the last two periods.
    stretch: [f64; 2],
}

/// Keeps measuring how stalls lengthen timeouts, which probes show only once an endpoint is silent.
pub(super) async fn measure_stalls(measures: Arc<Measures>) {
    loop {
        // A shorter timeout would wake the thread too often.
        let timeout = measures.timing().confirmation.0.max(Duration::from_secs(3));
        let (newest, mut timing) = (stretch(timeout, TIMING_PERIOD).await, measures.timing());
        timing.stretch = [newest, timing.stretch[0]];
    }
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
        let timing = ProbeTiming { delay_ms, detection_ms: monitor.verdict_spread_ms() + delay_ms };
        if timing > *current {
            (*current, self.confirmation) =
                (timing, (Duration::from_millis(monitor.timeout_ms), monitor.fall));
        }
    }

    pub(crate) fn current(&self) -> ProbeTiming {
        let [current, ..] = self.periods;
        let known = self.periods.into_iter().skip(1).filter(|it| it.detection_ms > 0);
        let timing = known.min_by_key(|it| it.delay_ms).unwrap_or(current);
        // A node that lags starts probes all the time.
        let is_idle = self.ends.is_none_or(|at| at.elapsed() > 2 * TIMING_PERIOD);
        let ((timeout, fall), [newest, last]) = (self.confirmation, self.stretch);
        let stalled_ms = (timeout.as_millis() as f64 * f64::from(fall) * newest.min(last)) as u64;
        let delay_ms = stalled_ms + if is_idle { 0 } else { timing.delay_ms };
        ProbeTiming { delay_ms, detection_ms: timing.detection_ms - timing.delay_ms + delay_ms }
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
        Some(if cores.0 > files.0 { cores } else { files }).filter(|(factor, _)| *factor > 1.1)
    }
}

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct OverloadNote {
    pub(crate) problem: String,
    pub(crate) advice: String,
}

/// Returns a note if this node probably cannot keep the probe intervals of `state` through a site failure.
pub(crate) fn overload_note(state: &State, node: u64) -> Option<OverloadNote> {
    note_within(state, node, threads(), sockets_max())
}

pub(super) fn note_within(
    state: &State,
    node: u64,
    threads: usize,
    sockets_max: usize,
) -> Option<OverloadNote> {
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
    let problem = format!(
        "the monitors need {:.0} probes per second, so this node may take {factor:.1} times as long to detect the \
         failure of a site",
        demand.per_second
    );
    let advice =
        format!("Give the nodes {remedy}, raise `interval`, or divide the probes with `vantages`");
    Some(OverloadNote { problem, advice })
}
