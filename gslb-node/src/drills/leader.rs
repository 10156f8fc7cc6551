//! Leader task that starts scheduled drills, aborts drills that harm clients or meet their abort condition, and records
//! when each step was served.

use super::harm::abort_reason;
use crate::capacity::Capacity;
use crate::capacity::projection::exceeded_share;
use crate::context::peers::PEER_TIMEOUT;
use crate::context::{Context, Result, now_ms};
use crate::incidents::Incidents;
use crate::outcomes::Evidence;
use crate::outcomes::advice::Advisor;
use futures::future::BoxFuture;
use gslb_api::{Basis, ErrorCode, TrafficShares};
use gslb_clock as clock;
use gslb_model::{DnsName, RegionId};
use gslb_state::drill::{AbortDrill, Condition, Drill, Drills, NoteDrill, SkipSchedule, TakenStep};
use gslb_state::{Checks, Command, Revision, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

/// Interval at which abort conditions are re-evaluated while the served revision is unchanged, in seconds.
const REEVALUATE_AFTER_S: u64 = 5;
/// Poll interval of the leader task while the replicated state is unchanged.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The components of the node that the leader reads to supervise drills.
pub(crate) struct Supervisor<'a> {
    pub(crate) context: &'a Context,
    pub(crate) capacity: &'a Capacity,
    /// Checks and commits a change, as for an operator.
    pub(crate) propose: &'a (dyn Fn(Command) -> BoxFuture<'a, Result<()>> + Sync),
}

pub(crate) async fn watch(supervisor: &Supervisor<'_>, incidents: &Incidents) {
    let mut states = supervisor.context.cluster.watch();
    // Recompute the traffic shares when the served revision changes, and periodically because the demand may change.
    let mut last_evaluated = None;
    loop {
        let drills = Arc::clone(&states.borrow_and_update().drills);
        let served = (
            supervisor.context.served(),
            supervisor.context.started.elapsed().as_secs() / REEVALUATE_AFTER_S,
        );
        if last_evaluated != Some(served) && !drills.running.is_empty() {
            for drill in drills.running.values() {
                if let Some(reason) = harm_by(supervisor, incidents, drill).await {
                    abort(supervisor.context, drill, reason).await;
                } else {
                    check_abort_condition(supervisor, drill).await;
                }
            }
            last_evaluated = Some(served);
        }
        start_due_drills(supervisor, &drills, clock::unix_ms()).await;
        let ended = drills.ended.iter().rev().take(1).map(AsRef::as_ref);
        if let Some(drill) =
            drills.running.values().chain(ended).find(|drill| {
                unrecorded_step(drill, supervisor.context.cluster.time_ms()).is_some()
            })
        {
            record_step(supervisor, drill).await;
        }
        tokio::select! {
            changed = states.changed() => if changed.is_err() { return },
            () = sleep(POLL_INTERVAL) => {}
        }
    }
}

/// Starts the weekly drills that are due. A drill that is too late or is refused is recorded as skipped. Each
/// occurrence is started or skipped only once, even if the leader changes.
pub(crate) async fn start_due_drills(supervisor: &Supervisor<'_>, drills: &Drills, now_ms: u64) {
    for (name, schedule) in &drills.schedules {
        let Some(due_ms) = schedule.due_ms(now_ms) else { continue };
        let reason = if schedule.is_in_time(due_ms, now_ms) {
            let start = Command::StartDrill(schedule.start(name, due_ms));
            match (supervisor.propose)(start).await {
                Ok(()) => continue,
                // The drill is not due yet by cluster time, or another leader has already started it.
                Err(error) if error.body.code == ErrorCode::Conflict => continue,
                Err(error)
                    if error.status.is_server_error() || error.body.code == ErrorCode::Busy =>
                {
                    tracing::warn!(name, error = error.message(), "cannot start a scheduled drill");
                    continue;
                }
                Err(refusal) => refusal.body.message,
            }
        } else {
            "no leader could start it in time".to_owned()
        };
        tracing::warn!(name, reason, "scheduled drill skipped");
        let skip = SkipSchedule { name: name.clone(), due_ms, reason };
        supervisor.context.propose_automatic(Command::SkipSchedule(skip)).await;
    }
}

/// Aborts a drill if the traffic shares after its latest step meet its abort condition.
async fn check_abort_condition(supervisor: &Supervisor<'_>, drill: &Drill) {
    let Some(condition) = &drill.abort_if else { return };
    let (served, shares) = current_shares(supervisor).await;
    // Wait until this node serves the latest step, because earlier shares do not reflect that step.
    if drill.taken.last().is_none_or(|last| served < last.revision) {
        return;
    }
    if let Some(reason) = exceeded_share(Condition::tests(condition), &shares) {
        abort(supervisor.context, drill, reason).await;
    }
}

/// Describes the harm that a drill does to the clients that it has moved. Returns `None` if there is none.
async fn harm_by(
    supervisor: &Supervisor<'_>,
    incidents: &Incidents,
    drill: &Drill,
) -> Option<String> {
    let open = incidents.sightings.borrow().open();
    let mut harmed: BTreeSet<DnsName> = BTreeSet::new();
    for incident in open.iter() {
        harmed.extend(incident.suffering_names().cloned());
    }
    if harmed.is_empty() {
        return None;
    }

    let state = supervisor.context.cluster.served_state();
    let probes = supervisor.capacity.balancer_probes(&state).await;
    let (requests, drill) = (incidents.requests(), drill.clone());
    let judging = spawn_blocking(move || {
        let checks = Checks::from_state(&state);
        let evidence = Evidence {
            state: &state,
            checks: &checks,
            requests: &requests,
            now_ms: now_ms(&state),
        };
        let advisor = Advisor::new(evidence, &probes);
        abort_reason(&advisor, &drill, &harmed)
    });
    judging.await.ok().flatten()
}

async fn abort(context: &Context, drill: &Drill, reason: String) {
    let taken = u32::try_from(drill.taken.len()).unwrap_or(u32::MAX);
    context
        .propose_automatic(Command::AbortDrill(AbortDrill { id: drill.id, taken, reason }))
        .await;
}

/// Records the results of a drill's first unrecorded step: when each node began to serve it, and the forecast of the
/// traffic shares.
async fn record_step(supervisor: &Supervisor<'_>, drill: &Drill) {
    let Some((position, step)) = unrecorded_step(drill, supervisor.context.cluster.time_ms())
    else {
        return;
    };
    let (served_ms, shares) =
        tokio::join!(served_ms(supervisor.context, step), shares_after(supervisor, step));
    // Record the traffic shares only for the drill's latest step. If a later step exists, the current shares already
    // reflect that later step.
    let later = drill.taken.get(position + 1).is_some();
    let note = NoteDrill {
        id: drill.id,
        step: u32::try_from(position).unwrap_or(u32::MAX),
        served_ms,
        shares: if later { BTreeMap::new() } else { shares },
    };
    supervisor.context.propose_automatic(Command::NoteDrill(note)).await;
}

/// Returns the delay from a drill step until each reachable node served it, in ms by node ID.
async fn served_ms(context: &Context, step: &TakenStep) -> BTreeMap<u64, u32> {
    let since = || {
        let ms = context.cluster.time_ms().saturating_sub(step.at_ms);
        u32::try_from(ms).unwrap_or(u32::MAX)
    };
    let revision = step.revision;
    let path = format!("/v1/node?at_least={revision}&wait_ms=1000");
    let state = context.cluster.state();
    let polls = state.serving_members().map(async |(id, _)| {
        let serves = if id == context.node_id() {
            serves(context, revision).await
        } else {
            context
                .fetch_report(id, &path, PEER_TIMEOUT)
                .await
                .is_some_and(|report| report.served >= revision)
        };
        serves.then(|| (id, since()))
    });
    futures::future::join_all(polls).await.into_iter().flatten().collect()
}

/// Returns the forecast of each region's share once this node serves a step. The result is empty after a timeout, and
/// if the shares would only be assumed.
async fn shares_after(supervisor: &Supervisor<'_>, step: &TakenStep) -> BTreeMap<RegionId, u16> {
    if !serves(supervisor.context, step.revision).await {
        return BTreeMap::new();
    }
    let (_, shares) = current_shares(supervisor).await;
    let (Basis::Forecast, shares) = shares.parts() else { return BTreeMap::new() };
    shares.iter().filter_map(|(id, share)| Some((id.parse().ok()?, *share))).collect()
}

/// Returns the served revision and each region's traffic share.
async fn current_shares(supervisor: &Supervisor<'_>) -> (Revision, TrafficShares) {
    let (served, state) =
        (supervisor.context.served(), State::clone(&supervisor.context.cluster.state()));
    (served, supervisor.capacity.project(state).await.unwrap_or_default())
}

/// Waits briefly for this node to serve a revision, and returns whether it does.
async fn serves(context: &Context, revision: Revision) -> bool {
    let mut served = context.served.clone();
    timeout(PEER_TIMEOUT, served.wait_for(|served| *served >= revision))
        .await
        .is_ok_and(|s| s.is_ok())
}

/// Returns the first step of a drill whose results are not recorded yet, ignoring steps that are too old to measure.
fn unrecorded_step(drill: &Drill, now_ms: u64) -> Option<(usize, &TakenStep)> {
    let is_fresh = |step: &TakenStep| now_ms.saturating_sub(step.at_ms) < STEP_AGE_MS_MAX;
    let mut steps = drill.taken.iter().enumerate();
    steps.find(|(_, step)| step.note.is_none() && is_fresh(step))
}

/// Maximum age of a drill step that is still measured, in ms. For an older step, it is too late to measure when the
/// nodes began to serve it.
const STEP_AGE_MS_MAX: u64 = 10_000;
