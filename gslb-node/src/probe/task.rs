//! The task of one target. It probes repeatedly or waits for heartbeats, and publishes each result.

use gslb_model::document::units::format_ms;
use gslb_state::{Feature, State, Subject};
use gslb_sync::IgnorePoison;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::sync::{Semaphore, SemaphorePermit, watch};
use tokio::time::{Instant, sleep_until, timeout};

use super::addresses::Addresses;
use super::board::OwnVerdict;
use super::check::{Checker, Prober};
use super::failure::Evidence;
use super::jitter::Jitter;
use super::observation::{Observation, Passed};
use super::pace::Pace;
use super::scheduler::Outlets;
use super::standbys::Suspicion;
use super::target::Target;
use super::tls::{TlsSettings, system_bundle};
use super::verdict::{Phase, Surroundings, Verdict};
use gslb_clock as clock;
use gslb_model::{Check, EndpointId};

/// The margin by which a probe may exceed its timeout. A longer delay means that this node was stalled, so the result
/// is discarded.
pub(super) const STALL_THRESHOLD: Duration = Duration::from_millis(500);

/// Maximum delay before the first probe of a new target, in ms.
const FIRST_PROBE_MAX_DELAY_MS: u64 = 1_000;

pub(super) struct Shared {
    pub(super) seed: u64,
    pub(super) outlets: Outlets,
    pub(super) tls: Arc<TlsSettings>,
    pub(super) checker: Option<Checker>,
    pub(super) permits: Semaphore,
    pub(super) hung: Semaphore,
    pub(super) pace: Pace,
    /// The latest committed state.
    pub(super) state: Mutex<Arc<State>>,
}

impl Shared {
    fn addresses(&self, target: &Target) -> Addresses {
        Addresses::new(target, |target| match &self.checker {
            Some(checker) => Prober::simulated(target, checker),
            None => Prober::new(target, &self.tls),
        })
    }

    /// Looks up the facts that a verdict needs for its next result.
    fn surroundings(&self, subject: &Subject, verdict: &Verdict, ok: bool) -> Surroundings {
        let (state, id) = (Arc::clone(&self.state.lock().ignore_poison()), &subject.endpoint);
        let can_degrade = subject.address.is_none() && state.has(Feature::DegradedState);
        let is_rising = can_degrade && ok && verdict.phase().up() == Some(false);
        let has_region_stayed_up = is_rising && state.has_region_stayed_up(id);
        Surroundings { can_degrade, has_region_stayed_up }
    }

    async fn wait_for_turn(&self, of_address: &Pace, hangs: bool) -> Option<SemaphorePermit<'_>> {
        of_address.wait_for_slot().await;
        self.pace.wait_for_slot().await;
        let permits = if hangs { &self.hung } else { &self.permits };
        permits.acquire().await.ok()
    }

    fn note_pass(&self, subject: &Subject, target: &Target, started: Instant) {
        let task = (subject.clone(), target.monitor.id.clone());
        self.outlets.board.update_standbys(|it| it.note_pass(&task, started));
    }

    /// Starts to probe the standbys of an endpoint that has failed a probe.
    fn suspect(&self, target: &Target) -> Vec<Suspicion> {
        let (state, since) = (Arc::clone(&self.state.lock().ignore_poison()), Instant::now());
        let until = since
            + Duration::from_millis(target.monitor.verdict_spread_ms())
            + target.interval() * u32::from(target.monitor.fall);
        // A heartbeat cannot be requested, so only another heartbeat monitor waits for one.
        let is_push = |id: &EndpointId| {
            let all = state.config.monitor_by_endpoint(id).into_iter();
            all.flat_map(|it| state.config.leaves(it)).any(|it| it.check == Check::Push)
        };
        let suspicion = |mut standbys: Vec<Vec<EndpointId>>| {
            standbys.iter_mut().for_each(|all| {
                all.retain(|id| target.monitor.check == Check::Push || !is_push(id))
            });
            self.outlets.board.want(standbys.concat());
            Suspicion { since, until, standbys }
        };
        state.standbys_of(&target.endpoint).into_iter().map(suspicion).collect()
    }

    /// Updates the verdict with a probe result, and passes the result to the board, the measurements and the watcher.
    /// The result for a single address goes only to the board.
    fn record(
        &self,
        subject: &Subject,
        target: &Target,
        verdict: &mut Verdict,
        suspicions: &mut Vec<Suspicion>,
        observation: &Observation,
    ) {
        let around = self.surroundings(subject, verdict, observation.ok);
        if observation.ok {
            suspicions.clear();
        } else if matches!(verdict.phase(), Phase::Up | Phase::Unknown(0)) {
            *suspicions = self.suspect(target);
        }
        let changed = verdict.observe(observation, &target.monitor, around, clock::now());
        let Outlets { board, measures, watcher, .. } = &self.outlets;
        let (endpoint, monitor) = (&target.endpoint, &target.monitor.id);
        match changed {
            Some(up) => {
                let (reason, evidence) = (verdict.reason(observation), observation.evidence);
                let own = OwnVerdict { up, reason, evidence, degraded: verdict.degradation() };
                if !up && !suspicions.is_empty() {
                    board.standbys().withheld.insert(subject.clone(), std::mem::take(suspicions));
                }
                board.set_verdict(subject.clone(), monitor, own);
            }
            None if !observation.ok && subject.address.is_none() => {
                board.confirm_failure(endpoint, monitor, observation.evidence)
            }
            None => {}
        }
        if subject.address.is_none() {
            measures.record(target.id(), observation, verdict.phase(), verdict.flaps());
            watcher(&target.endpoint, observation, verdict.phase().up());
        }
    }
}

pub(super) async fn run_probes(
    shared: Arc<Shared>,
    pace: Arc<Pace>,
    subject: Subject,
    mut targets: watch::Receiver<Target>,
) {
    let mut target = targets.borrow_and_update().clone();
    let mut jitter = Jitter::new(shared.seed, &subject.to_string());
    let mut verdict = Verdict::new(clock::now());
    let (mut addresses, mut bundle) = (shared.addresses(&target), system_bundle());
    let first = target.interval().min(Duration::from_millis(FIRST_PROBE_MAX_DELAY_MS));
    let mut due = Instant::now() + jitter.within(first);
    // The time of the next probe if there are no extra probes.
    let mut regular = due;
    let (mut suspicions, mut is_woken) = (Vec::new(), false);
    let (mut hangs, mut has_passed, mut last) = (false, false, None::<Instant>);
    loop {
        tokio::select! {
            () = sleep_until(due), if !target.is_paused => {}
            changed = targets.changed() => {
                if changed.is_err() {
                    return;
                }
                let known = std::mem::replace(&mut target, targets.borrow_and_update().clone());
                let next = if known == target {
                    last.map_or(due, |last| last + target.recheck())
                } else {
                    addresses = shared.addresses(&target);
                    Instant::now() + jitter.shorten(verdict.pause(&target.monitor))
                };
                due = due.min(next);
                (regular, is_woken) = (due, true);
                continue;
            }
        }
        // Extra probes use only spare slots, so that they never delay the detection of another failure.
        if Instant::now() < regular && (pace.is_busy() || shared.pace.is_busy()) {
            due = regular.min(Instant::now() + target.recheck());
            continue;
        }
        let Some(permit) = shared.wait_for_turn(&pace, hangs).await else { return };
        let started = Instant::now();
        let since = last.replace(started).map(|last| started - last);
        let observation = addresses.probe().await;
        drop(permit);
        hangs = observation.took >= target.timeout();
        if observation.took > target.timeout() + STALL_THRESHOLD {
            due = Instant::now();
            continue;
        }
        let counts = is_conclusive(&observation, has_passed);
        has_passed |= observation.ok;
        // Ignore a rate limit response (HTTP 429) to a quick recheck. Even a healthy site rejects such a recheck if it
        // limits the rate per address.
        let is_early = since.is_some_and(|since| since < target.interval() / 2);
        let is_too_soon = is_early && observation.evidence == Evidence::TooSoon;
        if (observation.ok || !counts || is_too_soon) && std::mem::take(&mut is_woken) {
            shared.note_pass(&subject, &target, started);
        }
        if !counts || is_too_soon {
            if is_too_soon {
                verdict.respect_rate_limit();
            } else if subject.address.is_none() {
                shared.outlets.measures.record_inconclusive(target.id(), &observation.reason);
            }
            due = started + jitter.shorten(target.interval());
            continue;
        }
        shared.record(&subject, &target, &mut verdict, &mut suspicions, &observation);
        regular = started + jitter.shorten(verdict.pause(&target.monitor));
        let is_extra = verdict.wants_extra_probe(clock::now());
        let extra = is_extra.then(|| started + jitter.shorten(target.recheck()));
        due = extra.map_or(regular, |at| at.min(regular));
        // After a failure, reload the system's CA bundle if it has changed. The new bundle may contain the CA that the
        // probe lacked.
        if !observation.ok && bundle != system_bundle() {
            bundle = system_bundle();
            addresses = shared.addresses(&target);
        }
    }
}

/// Returns whether a result shows the state of the endpoint, and not a limitation of this node.
fn is_conclusive(observation: &Observation, has_passed: bool) -> bool {
    match observation.evidence {
        _ if observation.ok => true,
        Evidence::NotTried => false,
        Evidence::NoRoute | Evidence::Unable => has_passed,
        _ => true,
    }
}

/// Waits for the heartbeats of one target in a loop, and records a failure for each interval without one.
///
/// An endpoint that has never sent a heartbeat gets no verdict. Missing heartbeats only count once the endpoint has
/// sent one, which may have been to another node or before this node started.
pub(super) async fn await_heartbeats(
    shared: Arc<Shared>,
    mut targets: watch::Receiver<Target>,
    is_known: bool,
) {
    if targets.wait_for(|target| !target.is_paused).await.is_err() {
        return;
    }
    let mut target = targets.borrow_and_update().clone();
    let mut heartbeat = shared.outlets.heartbeats.watch(&target.endpoint);
    let mut verdict = Verdict::new(clock::now());
    let mut suspicions = Vec::new();
    let first = async {
        match timeout(target.interval(), heartbeat.changed()).await {
            Err(_) if is_known => Some(false),
            Err(_) => heartbeat.changed().await.is_ok().then_some(true),
            Ok(changed) => changed.is_ok().then_some(true),
        }
    };
    let Some(mut received) = first.await else { return };
    loop {
        let passed = Passed::with_reason("heartbeat");
        let observation = if received {
            Observation::passed(passed, Duration::ZERO)
        } else {
            let interval = format_ms(target.monitor.interval_ms);
            Observation::failed(format!("no heartbeat within {interval}"), Duration::ZERO)
        };
        let observation = if target.monitor.invert { observation.inverted() } else { observation };
        let subject = Subject::from(&target.endpoint);
        shared.record(&subject, &target, &mut verdict, &mut suspicions, &observation);
        if observation.ok {
            shared.note_pass(&subject, &target, Instant::now());
        }
        let mut since = Instant::now();
        received = loop {
            tokio::select! {
                changed = heartbeat.changed() => match changed {
                    Ok(()) => break true,
                    Err(_) => return,
                },
                () = sleep_until(since + target.interval()), if !target.is_paused => {
                    break false;
                }
                changed = targets.changed() => {
                    if changed.is_err() {
                        return;
                    }
                    // After a pause, the heartbeat interval starts again from the end of the pause.
                    if target.is_paused {
                        since = Instant::now();
                    }
                    target = targets.borrow_and_update().clone();
                }
            }
        };
    }
}
