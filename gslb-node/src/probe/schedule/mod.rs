//! The one scheduler of all probes of a node.
//!
//! ```text
//! state --[assignment]--> tasks --[equal targets]--> checks --[turns: slots]--> queue --[budget]--> probes
//!                           ^------------------------------------------------------------------------'
//!                           `--> outbox --[batches]--> board, suspects, hints for the other nodes
//! ```
//!
//! A **task** forms the verdict on one endpoint or address under one monitor. Tasks that would send the same probes
//! share a **check**.

mod assignment;
mod backoff;
mod check;
mod outbox;
mod queue;
mod task;
#[cfg(test)]
mod tests;
mod turns;
pub(crate) mod workload;

use super::board::Board;
use super::check::Checker;
use super::heartbeats::Heartbeats;
use super::hints::Hints;
use super::histories::Histories;
use super::measured::Measures;
use super::observation::Observation;
use super::tls::TlsSettings;
use assignment::TargetInputs;
use check::{CheckKey, SharedCheck, Sources};
use futures::future::OptionFuture;
use gslb_model::{EndpointId, MonitorId};
use gslb_state::{ManualSites, State, Subject};
use outbox::Outbox;
use queue::{CheckId, Next, Priority, Queue};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use task::Task;
use tokio::sync::watch;
use tokio::task::{JoinSet, yield_now};
use tokio::time::{Instant, sleep_until};
use turns::Turns;

/// Number of probes that start together. The next ones wait until these have run, so that a node that lacks CPU keeps
/// its backlog in the queue, where priorities apply.
const STARTS_MAX: usize = 32;

/// Identifies a task by its endpoint or address, and its monitor.
pub type TaskId = (Subject, MonitorId);

/// A callback for every probe result. It receives the endpoint, the observation and the resulting verdict.
pub type Watcher = Arc<dyn Fn(&EndpointId, &Observation, Option<bool>) + Send + Sync>;

/// The destinations of probe results, and the sources of heartbeats and hints.
#[derive(Clone, Default)]
pub struct Outlets {
    pub board: Arc<Board>,
    pub measures: Arc<Measures>,
    pub heartbeats: Arc<Heartbeats>,
    pub hints: Arc<Hints>,
    pub histories: Arc<Histories>,
    pub watcher: Option<Watcher>,
}

/// Runs the probes of every target. Dropping the scheduler stops them.
pub struct Scheduler {
    node: u64,
    outlets: Outlets,
    sources: Sources,
    state: Arc<State>,
    last_inputs: Option<TargetInputs>,
    manual_sites: ManualSites,
    tasks: BTreeMap<TaskId, CheckId>,
    checks: HashMap<CheckId, SharedCheck>,
    numbers: HashMap<Arc<CheckKey>, CheckId>,
    proven: task::ProvenChecks,
    /// The start of the latest probe that got a good reply.
    last_pass: Option<Instant>,
    turns: Turns,
    queue: Queue,
    running: JoinSet<(CheckId, Observation)>,
    outbox: Outbox,
}

impl Scheduler {
    pub fn new(node: u64, outlets: Outlets, tls: Arc<TlsSettings>) -> Self {
        Self {
            node,
            sources: Sources { tls, checker: None, heartbeats: Arc::clone(&outlets.heartbeats) },
            outlets,
            state: Arc::default(),
            last_inputs: None,
            manual_sites: ManualSites::new(),
            tasks: BTreeMap::new(),
            checks: HashMap::new(),
            numbers: HashMap::new(),
            proven: task::ProvenChecks::new(),
            last_pass: None,
            turns: Turns::new(node, gslb_clock::unix_ms()),
            queue: Queue::new(workload::sockets_max()),
            running: JoinSet::new(),
            outbox: Outbox::new(),
        }
    }

    /// Like `new`, but probes call `checker` instead of using the network, and the wall clock shows `unix_ms`.
    pub fn simulated(node: u64, outlets: Outlets, checker: Checker, unix_ms: u64) -> Self {
        let mut scheduler = Self::new(node, outlets, Arc::default());
        scheduler.sources.checker = Some(checker);
        Self { turns: Turns::new(node, unix_ms), queue: Queue::new(usize::MAX), ..scheduler }
    }

    /// Keeps the probes in line with the committed state, until the state's sender is dropped.
    pub async fn run(mut self, mut states: watch::Receiver<Arc<State>>) {
        let board = Arc::clone(&self.outlets.board);
        let mut renewals = board.renewals();
        loop {
            let wanted = renewals.borrow_and_update().wanted;
            if wanted > renewals.borrow().done {
                self.reset_all();
                board.renewed(wanted);
            }
            let state = Arc::clone(&states.borrow_and_update());
            self.reconcile(&state);
            board.set_targets_of(&state);
            tokio::select! {
                changed = states.changed() => if changed.is_err() { return },
                // This cannot fail, because the board outlives the loop.
                _ = renewals.changed() => {}
                () = self.probe() => {}
            }
        }
    }

    /// Probes until it is cancelled, which loses nothing.
    async fn probe(&mut self) {
        loop {
            while let Some(ended) = self.running.try_join_next() {
                ended.into_iter().for_each(|(id, result)| self.finish(id, &result));
            }
            let now = Instant::now();
            let next = [self.flush(now), self.start_due(now)].into_iter().flatten().min();
            if next.is_some_and(|at| at <= now) {
                yield_now().await;
                continue;
            }
            tokio::select! {
                biased;
                hints = self.outlets.hints.received.take() => hints.iter().for_each(|id| self.take_hint(id)),
                Some(ended) = self.running.join_next() => {
                    ended.into_iter().for_each(|(id, result)| self.finish(id, &result));
                }
                Some(()) = OptionFuture::from(next.map(sleep_until)) => {}
            }
        }
    }

    /// Starts some of the probes that are due. Returns the time of the next start.
    fn start_due(&mut self, now: Instant) -> Option<Instant> {
        for _ in 0..STARTS_MAX {
            match self.queue.next(now) {
                Next::Start(id) => self.start(id, now),
                Next::Wait(until) => return until,
            }
        }
        Some(now)
    }

    fn task(&self, id: &TaskId) -> Option<&Task> {
        self.checks.get(self.tasks.get(id)?)?.task(id)
    }

    /// Repeats a probe that was bad on another node.
    fn take_hint(&mut self, id: &TaskId) {
        let Some(&number) = self.tasks.get(id) else { return };
        let Some(check) = self
            .checks
            .get(&number)
            .filter(|it| it.key.sends_probes() && it.backoff.allows_extra())
        else {
            return;
        };
        // A hint would let an outage of a few seconds cause a switch that only an operator can reverse.
        if check.has_manual_failback(&self.manual_sites) {
            return;
        }
        let mut healthy = check.tasks.iter().filter(|it| it.verdict.takes_hints()).peekable();
        if healthy.peek().is_some() {
            healthy.for_each(|it| _ = self.outbox.set_suspect(&it.id, true));
            self.request(number, Priority::Hint);
        }
    }
}
