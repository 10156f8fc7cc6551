//! The state that the threads of a trial share, including the violations found.

use crate::plan::Kind;
use crate::revision::Revision;
use crate::stage::NODES;
use gslb_tests::tally::Tally;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

/// Maximum number of violations that are saved for the report.
const KEPT: usize = 8;

/// Interval at which a waiting thread checks whether the run has ended.
const LOOK: Duration = Duration::from_millis(20);

pub(crate) struct Board {
    pub(crate) tally: Tally,
    start: Instant,
    trace: bool,
    over: AtomicBool,
    broken: Mutex<Vec<String>>,
    nodes: [Seen; NODES],
    outs: Mutex<Vec<Arc<Out>>>,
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
struct Seen {
    /// A counter that is incremented whenever the node goes up or down. An odd value means that the node is live.
    life: AtomicU64,
    /// The revision that the node was last seen to serve, and the node's epoch at that time.
    served: Mutex<(u64, Revision)>,
}

pub(crate) struct Out {
    pub(crate) what: String,
    pub(crate) addresses: Vec<String>,
    pub(crate) since: Revision,
    /// Whether a drill caused the exclusion. A drill ends by itself, so whether it was still active is known only
    /// afterwards.
    pub(crate) is_drill: bool,
    pub(crate) ends: AtomicBool,
}

/// An injected fault that can explain a change of committed health.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Cause {
    pub(crate) endpoint: usize,
    pub(crate) kind: Kind,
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
            broken: Mutex::default(),
            nodes: Default::default(),
            outs: Mutex::default(),
            suspects: Mutex::default(),
            drill: AtomicBool::new(false),
            causes: Mutex::default(),
            frozen_ms: Mutex::default(),
            stalls_ms: Mutex::default(),
        }
    }

    pub(crate) fn tell(&self, what: &str) {
        if self.trace {
            eprintln!("{:>8.2} s  {what}", self.start.elapsed().as_secs_f64());
        }
    }

    pub(crate) fn breaks(&self, what: String) {
        self.tell(&what);
        let at = self.start.elapsed().as_secs_f64();
        let mut broken = lock(&self.broken);
        if broken.len() < KEPT {
            broken.push(format!("at {at:.2} s: {what}"));
        }
        drop(broken);
        self.end();
    }

    pub(crate) fn broken(&self) -> Option<String> {
        let broken = lock(&self.broken);
        (!broken.is_empty()).then(|| broken.join("\n"))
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
            std::thread::park_timeout(LOOK.min(until.saturating_duration_since(Instant::now())));
        }
        !self.is_over()
    }

    pub(crate) fn elapsed_ms(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    /// Sets whether a node is expected to answer queries from now on.
    pub(crate) fn set_live(&self, node: usize, live: bool) {
        if (self.life(node) % 2 == 1) != live {
            self.nodes[node].life.fetch_add(1, Ordering::SeqCst);
        }
    }

    pub(crate) fn life(&self, node: usize) -> u64 {
        self.nodes[node].life.load(Ordering::SeqCst)
    }

    pub(crate) fn note_served(&self, node: usize, life: u64, revision: Revision) {
        let before = std::mem::replace(&mut *lock(&self.nodes[node].served), (life, revision));
        if before.0 == life && before.1 > revision {
            self.breaks(format!("node {node} served {:?}, then {revision:?}", before.1));
        }
    }

    pub(crate) fn served(&self, node: usize, life: u64) -> Revision {
        let (of, revision) = *lock(&self.nodes[node].served);
        if of == life { revision } else { Revision::default() }
    }

    pub(crate) fn outs(&self, served: Revision) -> Vec<Arc<Out>> {
        let mut outs = lock(&self.outs);
        outs.retain(|out| !out.ends.load(Ordering::SeqCst));
        outs.iter().filter(|out| out.since <= served).cloned().collect()
    }

    pub(crate) fn take_out(&self, out: &Arc<Out>) {
        lock(&self.outs).push(Arc::clone(out));
    }

    /// Records an answer that is a violation unless the running drill had already ended at `at_ms`.
    pub(crate) fn suspect(&self, at_ms: u64, what: String) {
        lock(&self.suspects).push((at_ms, what));
    }

    /// Returns and clears the suspected violations, so that they can be checked once the drill's end time is known.
    pub(crate) fn take_suspects(&self) -> Vec<(u64, String)> {
        std::mem::take(&mut *lock(&self.suspects))
    }
}

pub(crate) fn lock<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().expect("the lock is not poisoned")
}

/// Returns the current time in ms since the Unix epoch. It is comparable with cluster time, which follows this
/// machine's clock.
pub(crate) fn unix_ms() -> u64 {
    let since = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(since.as_millis()).unwrap_or(u64::MAX)
}
