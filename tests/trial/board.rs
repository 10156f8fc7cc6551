//! The state that the threads of this fault injection test share, including the violations found.

use crate::plan::FaultKind;
use crate::revision::Revision;
use crate::stage::NODES;
use gslb_tests::tally::Tally;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Maximum number of violations that are saved for the report.
const VIOLATIONS_MAX: usize = 8;

/// Interval at which a waiting thread checks whether the run has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

pub(crate) struct Board {
    pub(crate) tally: Tally,
    start: Instant,
    trace: bool,
    over: AtomicBool,
    violations: Mutex<Vec<String>>,
    nodes: [NodeStatus; NODES],
    exclusions: Mutex<Vec<Arc<Exclusion>>>,
    suspects: Mutex<Vec<(u64, String)>>,
    /// Whether a drill may be running. A drill shifts traffic at random, so answers are then not compared between
    /// nodes.
    pub(crate) drill: AtomicBool,
    pub(crate) causes: Mutex<Vec<Cause>>,
    /// Times at which the mass-failure brake was seen to freeze verdicts, in ms since the Unix epoch.
    pub(crate) frozen_ms: Mutex<Vec<u64>>,
    /// Times at which the test process, and with it the mock endpoints, was paused, in ms since the Unix epoch.
    pub(crate) stalls_ms: Mutex<Vec<u64>>,
}

#[derive(Default)]
struct NodeStatus {
    /// A counter that is incremented whenever the node goes up or down. An odd value means that the node is live.
    epoch: AtomicU64,
    /// The value of `epoch` when the node was last seen, and the revision that the node served then.
    served: Mutex<(u64, Revision)>,
}

pub(crate) struct Exclusion {
    pub(crate) description: String,
    pub(crate) addresses: Vec<String>,
    pub(crate) since: Revision,
    /// Whether a drill is what excludes the addresses from answers. A drill ends by itself, so the test can determine
    /// only afterwards whether the drill was still active at a given time.
    pub(crate) is_drill: bool,
    pub(crate) is_ending: AtomicBool,
}

/// An injected fault that can explain a change of committed health.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cause {
    pub(crate) endpoint: usize,
    pub(crate) kind: FaultKind,
    pub(crate) by_all: bool,
    pub(crate) everywhere: bool,
    pub(crate) span: Span,
}

/// A time span in ms since the Unix epoch. `to_ms` is `None` while the span is still open.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Span {
    pub(crate) from_ms: u64,
    pub(crate) to_ms: Option<u64>,
}

impl Board {
    pub(crate) fn new(trace: bool) -> Self {
        Self {
            tally: Tally::default(),
            start: Instant::now(),
            trace,
            over: AtomicBool::new(false),
            violations: Mutex::default(),
            nodes: Default::default(),
            exclusions: Mutex::default(),
            suspects: Mutex::default(),
            drill: AtomicBool::new(false),
            causes: Mutex::default(),
            frozen_ms: Mutex::default(),
            stalls_ms: Mutex::default(),
        }
    }

    pub(crate) fn log(&self, message: &str) {
        if self.trace {
            eprintln!("{:>8.2} s  {message}", self.start.elapsed().as_secs_f64());
        }
    }

    pub(crate) fn report_violation(&self, message: String) {
        self.log(&message);
        let at = self.start.elapsed().as_secs_f64();
        let mut violations = self.violations.lock();
        if violations.len() < VIOLATIONS_MAX {
            violations.push(format!("at {at:.2} s: {message}"));
        }
        drop(violations);
        self.end();
    }

    pub(crate) fn violations(&self) -> Option<String> {
        let violations = self.violations.lock();
        (!violations.is_empty()).then(|| violations.join("\n"))
    }

    pub(crate) fn end(&self) {
        self.over.store(true, Ordering::SeqCst);
    }

    pub(crate) fn is_over(&self) -> bool {
        self.over.load(Ordering::SeqCst)
    }

    /// Waits until `until_ms` after the start of the run. Returns false if the run ends first.
    pub(crate) fn wait_ms(&self, until_ms: u64) -> bool {
        let until = self.start + Duration::from_millis(until_ms);
        while Instant::now() < until {
            if self.is_over() {
                return false;
            }
            std::thread::park_timeout(
                POLL_INTERVAL.min(until.saturating_duration_since(Instant::now())),
            );
        }
        !self.is_over()
    }

    pub(crate) fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Sets whether a node is expected to answer queries from now on.
    pub(crate) fn set_live(&self, node: usize, live: bool) {
        if (self.epoch(node) % 2 == 1) != live {
            self.nodes[node].epoch.fetch_add(1, Ordering::SeqCst);
        }
    }

    pub(crate) fn epoch(&self, node: usize) -> u64 {
        self.nodes[node].epoch.load(Ordering::SeqCst)
    }

    pub(crate) fn note_served(&self, node: usize, epoch: u64, revision: Revision) {
        let before = std::mem::replace(&mut *self.nodes[node].served.lock(), (epoch, revision));
        if before.0 == epoch && before.1 > revision {
            self.report_violation(format!("node {node} served {:?}, then {revision:?}", before.1));
        }
    }

    pub(crate) fn served(&self, node: usize, epoch: u64) -> Revision {
        let (served_epoch, revision) = *self.nodes[node].served.lock();
        if served_epoch == epoch { revision } else { Revision::default() }
    }

    pub(crate) fn exclusions(&self, served: Revision) -> Vec<Arc<Exclusion>> {
        let mut exclusions = self.exclusions.lock();
        exclusions.retain(|exclusion| !exclusion.is_ending.load(Ordering::SeqCst));
        exclusions.iter().filter(|exclusion| exclusion.since <= served).cloned().collect()
    }

    pub(crate) fn add_exclusion(&self, exclusion: &Arc<Exclusion>) {
        self.exclusions.lock().push(Arc::clone(exclusion));
    }

    /// Records a suspected violation: an answer at time `at_ms` that contained a drilled region. It counts as a
    /// violation only if the drill turns out to have still excluded the region then.
    pub(crate) fn suspect(&self, at_ms: u64, message: String) {
        self.suspects.lock().push((at_ms, message));
    }

    /// Returns and clears the suspected violations, so that they can be checked once the drill's end time is known.
    pub(crate) fn take_suspects(&self) -> Vec<(u64, String)> {
        std::mem::take(&mut *self.suspects.lock())
    }
}

/// Returns the current time in ms since the Unix epoch. It is comparable with cluster time, which follows this
/// machine's clock.
pub(crate) fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
