//! A check, whose probes serve all tasks with the same target, request and timers.

use super::backoff::{Backoff, Probe};
use super::queue::{CheckId, Priority};
use super::task::{Reading, Task};
use super::turns::{period, shared_hash};
use super::{Scheduler, TaskId};
use crate::probe::addresses::Addresses;
use crate::probe::alternatives::Alternatives;
use crate::probe::check::{Checker, Prober};
use crate::probe::failure::{Evidence, Failure};
use crate::probe::heartbeats::{Heartbeats, wait_for_heartbeat};
use crate::probe::observation::Observation;
use crate::probe::target::Target;
use crate::probe::tls::{Bundle, TlsSettings, system_bundle};
use crate::probe::verdict::Phase;
use futures::FutureExt;
use gslb_model::monitor::QuorumRule;
use gslb_model::{Check, Monitor, MonitorId};
use gslb_state::ManualSites;
use gslb_state::Vote;
use std::collections::{BTreeMap, VecDeque};
use std::hash::{Hash, Hasher};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use tokio::time::Instant;

/// A target that is compared only by the properties that determine its probes.
pub(super) struct CheckKey {
    target: Target,
    hash: u64,
}

impl CheckKey {
    pub(super) fn new(target: &Target) -> Self {
        let check = &target.monitor.check;
        let sender = (*check == Check::Push).then_some(&target.endpoint);
        let hash =
            shared_hash((target.address, &target.host, sender, serde_json::to_vec(check).ok()));
        Self { target: target.clone(), hash }
    }

    fn properties(&self) -> impl Eq {
        let Target { endpoint, address, host, monitor, is_paused, needs_ipv4, legacy, .. } =
            &self.target;
        let Monitor { check, invert, interval_ms, timeout_ms, recheck_ms, allow, .. } = &**monitor;
        let sender = (*check == Check::Push).then_some(endpoint);
        (
            address,
            host,
            sender,
            is_paused,
            needs_ipv4,
            legacy,
            matches!(check, Check::Balancer(_)) && monitor.degrade.declares_auto(),
            check,
            invert,
            allow,
            [interval_ms, timeout_ms, recheck_ms],
        )
    }

    pub(super) fn sends_probes(&self) -> bool {
        self.target.monitor.check.sends_probes() && !self.target.is_paused
    }
}

impl PartialEq for CheckKey {
    fn eq(&self, other: &Self) -> bool {
        self.properties() == other.properties()
    }
}

impl Eq for CheckKey {}

impl Hash for CheckKey {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        hasher.write_u64(self.hash);
    }
}

pub(super) struct Sources {
    pub(super) tls: Arc<TlsSettings>,
    pub(super) checker: Option<Checker>,
    pub(super) heartbeats: Arc<Heartbeats>,
}

#[derive(Clone)]
pub(super) enum Source {
    Probes(Arc<Addresses>, Bundle),
    Heartbeats(watch::Receiver<u64>),
}

impl Sources {
    pub(super) fn open(&self, target: &Target) -> Source {
        if target.monitor.check == Check::Push {
            return Source::Heartbeats(self.heartbeats.watch(&target.endpoint));
        }
        let addresses = Addresses::new(target, |target| match &self.checker {
            Some(checker) => Prober::simulated(target, checker),
            None => Prober::new(target, &self.tls),
        });
        Source::Probes(Arc::new(addresses), bundle_of(target))
    }
}

fn bundle_of(target: &Target) -> Bundle {
    target.monitor.check.tls().and_then(|_| system_bundle())
}

pub(super) struct SharedCheck {
    pub(super) key: Arc<CheckKey>,
    /// Sorted by ID.
    pub(super) tasks: VecDeque<Task>,
    source: Source,
    running: Option<AbortHandle>,
    /// The start of the latest probe, and of the one before it.
    started: [Option<Instant>; 2],
    /// The end of the latest probe, or the time at which the check was created.
    idle_since: Instant,
    /// The evidence of the latest probe, and whether that probe counted.
    latest: (Evidence, bool),
    /// The time from which the failure of an active site needs a new probe of this standby.
    pub(super) wanted_since: Option<Instant>,
    /// The start of the last probe that showed no failure.
    pub(super) last_pass: Option<Instant>,
    pub(super) backoff: Backoff,
}

impl SharedCheck {
    pub(super) fn new(key: Arc<CheckKey>, source: Source, idle_since: Instant) -> Self {
        let (tasks, latest) = (VecDeque::with_capacity(1), (Evidence::Doubtful, true));
        let (running, started, wanted_since, last_pass, backoff) = Default::default();
        Self {
            key,
            tasks,
            source,
            running,
            started,
            idle_since,
            latest,
            wanted_since,
            last_pass,
            backoff,
        }
    }

    fn position(&self, id: &TaskId) -> Option<usize> {
        self.tasks.binary_search_by(|it| it.id.cmp(id)).ok()
    }

    pub(super) fn task(&self, id: &TaskId) -> Option<&Task> {
        self.tasks.get(self.position(id)?)
    }

    pub(super) fn task_mut(&mut self, id: &TaskId) -> Option<&mut Task> {
        self.position(id).and_then(|at| self.tasks.get_mut(at))
    }

    pub(super) fn add(&mut self, task: Task) {
        self.tasks.insert(self.tasks.partition_point(|it| it.id < task.id), task);
    }

    pub(super) fn remove(&mut self, id: &TaskId) -> Option<Task> {
        self.position(id).and_then(|at| self.tasks.remove(at))
    }

    fn is_confirming(&self) -> bool {
        self.tasks.iter().any(|it| it.verdict.needs_confirmation())
    }

    /// `gap` is the time since the previous probe. `vote` is a vote since this node's start, if the first probe has failed.
    fn update_backoff(
        &mut self,
        result: &Observation,
        gap: Duration,
        was_rising: bool,
        vote: Option<&Vote>,
    ) {
        let target = &self.key.target;
        // The first probe closely follows those of `apply`.
        let follows_apply = vote.is_some_and(|it| {
            it.up && gslb_clock::unix_ms().abs_diff(it.since_ms) < target.monitor.interval_ms / 2
        });
        if follows_apply {
            self.backoff.rest();
        } else if was_rising && self.tasks.iter().all(|it| it.verdict.phase() == Phase::Up) {
            self.backoff.record_recovery();
        }
        let is_slow = self.tasks.iter().any(|it| it.verdict.was_slow());
        self.backoff.record(Probe {
            is_bad: !result.ok || is_slow,
            is_late: is_slow || result.evidence == Evidence::Silence,
            is_regular: !follows_apply && gap >= target.interval() * 2 / 3,
            delays_recovery: was_rising
                || follows_apply
                || self.tasks.iter().any(|it| it.verdict.is_degraded_by_probes()),
        });
    }

    pub(super) fn has_manual_failback(&self, sites: &ManualSites) -> bool {
        self.tasks.iter().any(|it| sites.contains_key(&it.target.endpoint))
    }
}

impl Drop for SharedCheck {
    fn drop(&mut self) {
        self.running.iter().for_each(AbortHandle::abort);
    }
}

impl Scheduler {
    /// Requests a probe as soon as the monitor's `recheck` allows.
    pub(super) fn request(&mut self, id: CheckId, priority: Priority) {
        let Some(SharedCheck { key, started: [last, _], idle_since, .. }) = self.checks.get(&id)
        else {
            return;
        };
        self.queue.request(id, priority, last.map_or(*idle_since, |at| at + key.target.recheck()));
    }

    /// Requests the next probes that the tasks of an idle check need.
    pub(super) fn plan(&mut self, id: CheckId) {
        let idle =
            self.checks.get(&id).filter(|it| it.running.is_none() && !it.key.target.is_paused);
        let Some(check @ &SharedCheck { started: [last, _], latest: (evidence, has_counted), .. }) =
            idle
        else {
            return;
        };
        if !check.key.sends_probes() {
            return self.start(id, Instant::now());
        } else if (has_counted && check.is_confirming() && !check.backoff.is_resting())
            || check.tasks.iter().any(Task::is_about_to_abstain)
        {
            return self.request(id, Priority::Confirmation);
        }
        let (target, from) = (&check.key.target, last.unwrap_or(check.idle_since));
        let period = period(target.interval());
        let gap = last.map_or(Duration::ZERO, |_| {
            if check.backoff.is_resting() { period * 3 / 4 } else { period / 3 }
        });
        // If one site decides alone, taking turns would catch more of the short outages.
        let is_alone = target.monitor.quorum.rule != QuorumRule::Majority
            && check.has_manual_failback(&self.manual_sites);
        let hash = if is_alone { shared_hash((check.key.hash, self.node)) } else { check.key.hash };
        let (priority, at) = match (evidence, self.turns.next(hash, period, from, gap)) {
            (Evidence::TooSoon, _) => (Priority::Regular, from + period),
            (Evidence::Silence, slot) => (Priority::Silent, slot),
            (_, slot) => (Priority::Regular, slot),
        };
        self.queue.request(id, priority, at);

        // Extra probes after an outage that was too short for a switch would let the next such outage cause one.
        let is_cautious = |it: &Task| {
            self.manual_sites.contains_key(&it.target.endpoint)
                && it.verdict.has_recovered()
                && self
                    .state
                    .health
                    .agreed
                    .get(&it.target.endpoint)
                    .is_none_or(|it| it.up && it.degraded.is_none())
        };
        let (tasks, now) = (
            check
                .tasks
                .iter()
                .filter(|it| has_counted && check.backoff.allows_extra() && !is_cautious(it)),
            gslb_clock::now(),
        );
        if check.wanted_since > last {
            self.request(id, Priority::Confirmation);
        } else if let Some(pause) =
            tasks.filter_map(|it| it.verdict.extra_pause(&target.monitor, now)).min()
        {
            self.queue.request(id, Priority::Extra, from + pause);
        }
    }

    pub(super) fn start(&mut self, id: CheckId, now: Instant) {
        let Some(check) = self.checks.get_mut(&id) else { return };
        let ([last, _], monitor) = (check.started, &check.key.target.monitor);
        check.started = [Some(now), last];
        let probe = match check.source.clone() {
            Source::Probes(addresses, _) => {
                let due = (last.unwrap_or(check.idle_since) + check.key.target.interval())
                    .max(check.idle_since);
                // Confirmations overtake a backlog, so they would hide it.
                if !check.is_confirming() {
                    self.outlets.measures.timing().record(monitor, now - due, now);
                }
                async move { addresses.probe().await }.boxed()
            }
            Source::Heartbeats(beats) => wait_for_heartbeat(beats, Arc::clone(monitor)).boxed(),
        };
        let panicked = |_| {
            let reason = "the probe failed unexpectedly: see the node's log".to_owned();
            Observation::failed(Failure { reason, evidence: Evidence::NotTried }, Duration::ZERO)
        };
        let probe =
            AssertUnwindSafe(probe).catch_unwind().map(move |it| (id, it.unwrap_or_else(panicked)));
        check.running = Some(self.running.spawn(probe));
    }

    /// Returns the alternatives of the tasks of a check that need them for a result, by the position of the task.
    fn alternatives(&self, id: CheckId, result: &Observation) -> BTreeMap<usize, Alternatives> {
        let verdict_of =
            |subject, monitor: &MonitorId| Some(&self.task(&(subject, monitor.clone()))?.verdict);
        let tasks = self.checks.get(&id).into_iter().flat_map(|it| &it.tasks).enumerate();
        let found = tasks.filter_map(|(at, it)| {
            let own = (&it.id.0, &*it.target.monitor, &it.verdict);
            Some((at, Alternatives::find(&self.state, own, result, verdict_of)?))
        });
        found.collect()
    }

    /// Passes the result of a probe to the tasks of its check.
    pub(super) fn finish(&mut self, id: CheckId, result: &Observation) {
        let mut alternatives = self.alternatives(id, result);
        let Some(check) = self.checks.get_mut(&id) else { return };
        self.queue.finish(id);
        (check.running, check.idle_since) = (None, Instant::now());
        let ([mut started, before], target) = (check.started, &check.key.target);
        match &mut check.source {
            Source::Heartbeats(beats) if result.ok != target.monitor.invert => {
                beats.mark_unchanged();
                started = Some(check.idle_since);
            }
            // A new bundle may contain the CA that the probe lacked.
            Source::Probes(_, bundle) if !result.ok && *bundle != bundle_of(target) => {
                check.source = self.sources.open(target);
            }
            _ => {}
        }
        let gap = started.zip(before).map_or(Duration::MAX, |(at, before)| at - before);
        let is_early = gap < target.interval() / 2;
        let was_rising =
            check.tasks.iter().any(|it| matches!(it.verdict.phase(), Phase::Rising(_)));
        if result.ok && check.key.sends_probes() && !target.monitor.invert {
            self.last_pass = self.last_pass.max(started);
        }
        let reading = Reading {
            started,
            last_pass: self.last_pass,
            result,
            is_early,
            node: self.node,
            state: &self.state,
            outlets: &self.outlets,
        };
        let (mut has_counted, mut hint, mut failing) = (false, None, Vec::new());
        for (at, task) in check.tasks.iter_mut().enumerate() {
            let effect =
                task.record(&reading, alternatives.remove(&at), &mut self.outbox, &mut self.proven);
            has_counted |= effect.has_counted;
            if self.outbox.set_suspect(&task.id, effect.is_suspect && check.key.sends_probes()) {
                hint.get_or_insert_with(|| task.id.clone());
            }
            failing.extend(effect.is_first_failure.then(|| task.id.clone()));
        }
        if has_counted {
            let vote = (before.is_none() && !result.ok)
                .then(|| self.state.vote_on(&(&target.endpoint).into(), self.node))
                .flatten()
                .filter(|it| it.since_ms >= self.turns.started_ms());
            check.update_backoff(result, gap, was_rising, vote);
        }
        self.outlets.hints.found.add(hint);
        check.latest = (result.evidence, has_counted);
        if result.ok || !has_counted {
            check.last_pass = started;
        }
        failing.iter().for_each(|task| self.probe_standbys(task));
        self.plan(id);
    }
}
