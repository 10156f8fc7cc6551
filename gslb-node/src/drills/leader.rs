//! Watches drills: starts those that are due, aborts them by their conditions, and notes when each step was served.

use crate::capacity::Capacity;
use crate::capacity::projection::exceeded;
use crate::context::Context;
use crate::context::peers::ASK_WITHIN;
use crate::serving::Serving;
use gslb_clock as clock;
use gslb_consensus::raft::Origin;
use gslb_model::RegionId;
use gslb_state::drill::{AbortDrill, Condition, Drill, Drills, NoteDrill, SkipSchedule, TakenStep};
use gslb_state::{Command, RefusalCode, Reply, Revision};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How often shares are looked at while nothing else is answered, seconds.
const ASK_ANEW_S: u64 = 5;
/// How often it looks while nothing changes.
const LOOK: Duration = Duration::from_millis(250);

/// The features that the leader reads to supervise drills.
pub(crate) struct Supervisor<'a> {
    pub(crate) context: &'a Context,
    pub(crate) capacity: &'a Capacity,
    pub(crate) serving: &'a Serving,
}

pub(crate) async fn watch(supervisor: &Supervisor<'_>) {
    let mut states = supervisor.context.cluster.watch();
    // Shares are worked out anew when something else is answered, or others may ask.
    let mut judged = None;
    loop {
        let drills = Arc::clone(&states.borrow_and_update().drills);
        let served = (
            supervisor.context.served(),
            supervisor.context.started.elapsed().as_secs() / ASK_ANEW_S,
        );
        if judged != Some(served) && !drills.running.is_empty() {
            for drill in drills.running.values() {
                judge(supervisor, drill).await;
            }
            judged = Some(served);
        }
        start_what_is_due(supervisor, &drills).await;
        let ended = drills.ended.iter().rev().take(1).map(AsRef::as_ref);
        if let Some(drill) =
            drills.running.values().chain(ended).find(|drill| unnoted(drill).is_some())
        {
            note_step(supervisor, drill).await;
        }
        tokio::select! {
            changed = states.changed() => if changed.is_err() { return },
            () = sleep(LOOK) => {}
        }
    }
}

/// Starts the weekly drills that are due; what is late, or has something against it, is skipped and
/// told. Both count once, whoever leads.
async fn start_what_is_due(supervisor: &Supervisor<'_>, drills: &Drills) {
    let now_ms = clock::unix_ms();
    for (name, schedule) in &drills.schedules {
        let Some(due_ms) = schedule.due_ms(now_ms) else { continue };
        let why = if schedule.is_in_time(due_ms, now_ms) {
            let start = Command::StartDrill(schedule.start(name, due_ms));
            if let Err(refused) = supervisor.capacity.refuse_overload(&start.clone().into()).await {
                skip(supervisor, name, due_ms, refused.message().to_owned()).await;
                continue;
            }
            match supervisor.context.cluster.propose(start, Origin::new("leader")).await {
                Ok(Reply::Done { .. }) => continue,
                // Not due yet by agreed time, or another leader was faster.
                Ok(Reply::Refused { code: RefusalCode::Conflict, .. }) => continue,
                Ok(Reply::Refused { message, .. }) => message,
                Err(error) => {
                    tracing::warn!(name, %error, "cannot start a scheduled drill");
                    continue;
                }
            }
        } else {
            "no leader could start it in time".to_owned()
        };
        skip(supervisor, name, due_ms, why).await;
    }
}

async fn skip(supervisor: &Supervisor<'_>, name: &str, due_ms: u64, why: String) {
    tracing::warn!(name, why, "scheduled drill skipped");
    let name = name.to_owned();
    supervisor
        .context
        .propose_as_leader(Command::SkipSchedule(SkipSchedule { name, due_ms, why }))
        .await;
}

/// Gives a drill up if what is answered by its last step is beyond its condition.
async fn judge(supervisor: &Supervisor<'_>, drill: &Drill) {
    let Some(condition) = &drill.abort_if else { return };
    let (served, shares) = shares(supervisor).await;
    // What is answered before its last step says nothing of it: soon another one is served.
    if drill.taken.last().is_none_or(|last| served < last.revision) {
        return;
    }
    if let Some(why) = exceeded(Condition::tests(condition), &shares) {
        let taken = u32::try_from(drill.taken.len()).unwrap_or(u32::MAX);
        supervisor
            .context
            .propose_as_leader(Command::AbortDrill(AbortDrill { id: drill.id, taken, why }))
            .await;
    }
}

/// Notes when each node served the first step of which that is not known yet.
async fn note_step(supervisor: &Supervisor<'_>, drill: &Drill) {
    let Some((position, step)) = unnoted(drill) else { return };
    let (served_ms, shares) =
        tokio::join!(served_ms(supervisor, step), shares_of(supervisor, step));
    // What is answered now follows a later step, if there is one.
    let later = drill.taken.get(position + 1).is_some();
    let note = NoteDrill {
        id: drill.id,
        step: u32::try_from(position).unwrap_or(u32::MAX),
        served_ms,
        shares: if later { BTreeMap::new() } else { shares },
    };
    supervisor.context.propose_as_leader(Command::NoteDrill(note)).await;
}

/// How long after a step each node served it, as far as they answer.
async fn served_ms(supervisor: &Supervisor<'_>, step: &TakenStep) -> BTreeMap<u64, u32> {
    let since = || {
        let ms = clock::unix_ms().saturating_sub(step.at_ms);
        u32::try_from(ms).unwrap_or(u32::MAX)
    };
    let at = step.revision;
    let path = format!("/v1/node?at_least={at}&wait_ms=1000");
    let state = supervisor.context.cluster.state();
    let asked = state.nodes.keys().map(async |id| {
        let serves = if *id == supervisor.context.node_id() {
            serves(supervisor, at).await
        } else {
            supervisor
                .context
                .ask(*id, &path, ASK_WITHIN)
                .await
                .is_some_and(|report| report.served >= at)
        };
        serves.then(|| (*id, since()))
    });
    futures::future::join_all(asked).await.into_iter().flatten().collect()
}

/// The shares once this node serves a step.
async fn shares_of(supervisor: &Supervisor<'_>, step: &TakenStep) -> BTreeMap<RegionId, u16> {
    if !serves(supervisor, step.revision).await {
        return BTreeMap::new();
    }
    let (_, shares) = shares(supervisor).await;
    let known = |(id, share): (String, u16)| Some((id.parse().ok()?, share));
    shares.into_iter().filter_map(known).collect()
}

/// The shares of now, and the revision by which: of what is asked for, or while too few ask of what is
/// decided, every class of a name alike.
async fn shares(supervisor: &Supervisor<'_>) -> (Revision, BTreeMap<String, u16>) {
    let (served, decided) = supervisor.serving.shares();
    let state = supervisor.context.cluster.state();
    (served, supervisor.capacity.asked_shares(&state).await.unwrap_or(decided))
}

/// Whether this node serves a revision, at once or soon.
async fn serves(supervisor: &Supervisor<'_>, at: Revision) -> bool {
    let mut served = supervisor.context.served.clone();
    timeout(ASK_WITHIN, served.wait_for(|served| *served >= at)).await.is_ok_and(|s| s.is_ok())
}

/// The first step that has no note; of those long gone none is made.
fn unnoted(drill: &Drill) -> Option<(usize, &TakenStep)> {
    let now_ms = clock::unix_ms();
    let is_fresh = |step: &TakenStep| now_ms.saturating_sub(step.at_ms) < FRESH_MS;
    let mut steps = drill.taken.iter().enumerate();
    steps.find(|(_, step)| step.note.is_none() && is_fresh(step))
}

/// After so long nobody can tell any more when a step was served.
const FRESH_MS: u64 = 10_000;
