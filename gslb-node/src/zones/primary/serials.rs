//! Raises the serial of a zone when the steered answers or signatures that secondary servers receive have changed.

use super::failover::wanted_answers;
use super::pacing::Pacing;
use super::prepared::has_same_inputs;
use crate::zones::{Prepared, Zones};
use gslb_state::secondaries::RaiseSerials;
use gslb_state::{Command, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, sleep, sleep_until};

/// Interval between checks while the state does not change. Signatures are renewed, and GeoIP data is loaded, without a
/// state change.
const POLL_INTERVAL: Duration = Duration::from_secs(60);
/// Minimum pause between checks, because each check compiles the steered names.
const PAUSE: Duration = Duration::from_millis(200);
/// Maximum number of answers in one log entry. The others follow in the next one.
const ANSWERS_MAX: usize = 20_000;

/// The results of the previous check.
#[derive(Default)]
struct Checker {
    last: Option<(Arc<State>, Prepared)>,
    pacing: Pacing,
    /// The time at which changes that are held back must be checked again.
    due: Option<Instant>,
}

pub(crate) async fn run(zones: &Arc<Zones>) {
    let (mut states, mut checker) = (zones.context.cluster.watch(), Checker::default());
    let mut corrections = zones.serving.keys.clock().corrections();
    loop {
        let (state, began) = (Arc::clone(&states.borrow_and_update()), Instant::now());
        if !has_work(&state) {
            // An old state keeps its configuration and its history in memory.
            drop((state, std::mem::take(&mut checker)));
            if states.wait_for(|now| has_work(now)).await.is_err() {
                return;
            }
            continue;
        }
        checker = checker.raise(zones, &state).await;
        sleep(PAUSE.max(began.elapsed())).await;
        let follows_health = state.secondaries.values().any(|it| it.follows_health);
        let inputs =
            if follows_health { State::without_gradual_moves } else { State::if_all_healthy };
        let checked = inputs(&state);
        // An entry of the previous leader can be applied after the check.
        let changed = states.wait_for(|now| {
            now.failover_answers != state.failover_answers
                || !has_same_inputs(&checked, &inputs(now))
        });
        tokio::select! {
            changed = changed => if changed.is_err() { return },
            Ok(()) = corrections.changed() => {}
            () = sleep_until(checker.due.unwrap_or(began + POLL_INTERVAL)) => {}
        }
    }
}

/// Returns whether there are secondaries, or data of removed ones that must be cleared.
fn has_work(state: &State) -> bool {
    !(state.secondaries.is_empty()
        && state.transfer_digests.is_empty()
        && state.failover_answers.is_empty())
}

impl Checker {
    /// Raises the serials of the zones whose transfers have changed.
    async fn raise(mut self, zones: &Arc<Zones>, state: &Arc<State>) -> Self {
        let (own, state) = (Arc::clone(zones), Arc::clone(state));
        // Ignore compile errors here. They are reported when the state is compiled for serving.
        let Ok((Ok(raise), mut checker)) =
            spawn_blocking(move || (self.changes(&own, state), self)).await
        else {
            return Self::default();
        };
        let is_empty = raise.digests.is_empty() && raise.answers.is_empty();
        if !is_empty && !zones.context.propose_automatic(Command::RaiseSerials(raise)).await {
            checker = Self { due: Some(Instant::now()), ..Self::default() };
        }
        checker
    }

    fn changes(&mut self, zones: &Zones, state: Arc<State>) -> Result<RaiseSerials, String> {
        let (last, usual) = self.last.take().unzip();
        let usual = usual
            .filter(|it| it.is_fresh_for(&state) && !it.has_new_period(zones, &state))
            .map_or_else(|| Prepared::new(zones, &state), Ok)?;
        let apexes = state.apexes().chain(state.transfer_digests.keys());
        let digests =
            apexes.map(|apex| (apex.clone(), usual.digest(apex).filter(|_| state.has_zone(apex))));
        let digests = BTreeMap::from_iter(
            digests.filter(|(apex, it)| state.transfer_digests.get(apex) != it.as_ref()),
        );

        let wanted = wanted_answers(zones, &usual, &state)?;
        let pending = Vec::from_iter(state.failover_answers.differing(&wanted));
        let is_urgent = last.is_some_and(|last| has_operator_acted(&last, &state));
        let (mut answers, mut waits) = (Vec::new(), Vec::new());
        for changes in pending.chunk_by(|a, b| a.key.zone == b.key.zone) {
            let paced = changes
                .first()
                .map(|it| &it.key.zone)
                .filter(|it| !is_urgent && !digests.contains_key(*it));
            match paced.map_or(Ok(()), |zone| self.pacing.admit(zone, Instant::now())) {
                Ok(()) => {
                    answers.extend(changes.iter().map(|it| (it.key.clone(), it.new.cloned())))
                }
                Err(until) => waits.push(until),
            }
        }
        answers.truncate(ANSWERS_MAX);
        self.pacing.retain(|zone| state.has_zone(zone));
        (self.due, self.last) = (waits.into_iter().min(), Some((state, usual)));
        Ok(RaiseSerials { digests, answers })
    }
}

/// Returns whether an apply, a runtime setting, a drill, a failback or a change of leader happened between two states.
fn has_operator_acted(old: &State, new: &State) -> bool {
    let settings =
        |it: &State| State { drills: it.without_gradual_moves().drills, ..it.if_all_healthy() };
    !(Arc::ptr_eq(&old.config, &new.config)
        && settings(old).has_same_traffic(&settings(new))
        && old.awaiting_failback.keys().all(|key| new.awaiting_failback.contains_key(key)))
}
