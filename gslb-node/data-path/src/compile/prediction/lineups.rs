//! Shares the decision for each group between all predictions of a node.
//!
//! The decision is most of the work of a prediction. The node keeps the lineups of its state in the state's memo, where
//! `status`, previews and the leader find them, also for a state that they have derived.

use super::reuse::{KnownResults, Reuse};
use crate::compile::{Group, Lineup};
use gslb_state::{Memo, State};
use parking_lot::Mutex;
use std::sync::Arc;

/// The content of a state's memo.
#[derive(Default)]
struct Remembered {
    lineups: Mutex<Option<Arc<KnownResults<Lineup>>>>,
    /// The memo of the baselines, which differ from the node's state in nearly every pool.
    baseline: Memo,
}

/// Starts to keep the lineups of `state`, and drops those of earlier states that no longer hold.
///
/// Results never depend on this call. Without it, each prediction decides every group again.
pub fn remember_lineups(state: &State) {
    carry_over(state, state);
}

/// Returns a planned state that keeps the lineups of its changed groups, for the several predictions of one preview.
pub fn with_own_lineups(planned: &State) -> State {
    let own = State { memo: Memo::default(), ..planned.clone() };
    carry_over(planned, &own);
    own
}

/// Gives the memo of `state` the lineups in the memo of `source` that hold in `state`, and likewise for its baseline.
fn carry_over(source: &State, state: &State) {
    let Some(remembered) = state.memo.get_or_default::<Remembered>() else { return };
    let earlier = source.memo.get::<Remembered>();
    remembered.start_from(earlier, state);

    let Some(usual) = remembered.baseline.get_or_default::<Remembered>() else { return };
    usual.start_from(earlier.and_then(|earlier| earlier.baseline.get()), &baseline_state(state));
}

impl Remembered {
    fn start_from(&self, earlier: Option<&Self>, state: &State) {
        let known = match earlier.and_then(|earlier| earlier.lineups.lock().clone()) {
            Some(earlier) => earlier.carry_over(state),
            None => KnownResults::new(state),
        };
        *self.lineups.lock() = Some(Arc::new(known));
    }
}

/// Returns the baseline of a state: everything is up, nothing is taken out of service, and the declared weights apply.
/// Switchovers, splits, shifts between pools and the server shares of load balancers stay.
/// Elected leaders stay, because any server may lead while all is well.
pub(crate) fn baseline_state(state: &State) -> State {
    let remembered = state.memo.get::<Remembered>();
    State {
        active_sites: Arc::new(state.chosen_sites_before_failures()),
        health: Arc::new(state.health_without_failures()),
        server_shares: Arc::clone(&state.server_shares),
        disputed: Arc::clone(&state.disputed),
        shifts: Arc::clone(&state.shifts),
        splits: Arc::clone(&state.splits),
        memo: remembered.map(|remembered| remembered.baseline.clone()).unwrap_or_default(),
        ..state.clone().with_traffic(State::default().traffic())
    }
}

/// The lineups of one state. Creating it compares two states, so use one value for many groups.
pub(crate) struct Lineups<'s> {
    state: &'s State,
    reuse: Reuse<'s, Lineup>,
}

impl<'s> Lineups<'s> {
    pub(crate) fn new(state: &'s State) -> Self {
        let remembered = state.memo.get::<Remembered>();
        let known = remembered.and_then(|remembered| remembered.lineups.lock().clone());
        Self { state, reuse: Reuse::new(state, known) }
    }

    /// Returns the same as [`Group::lineup`].
    pub(crate) fn get(&self, group: Group<'_>) -> Option<Arc<Lineup>> {
        let mut is_reused = true;
        let lineup = self.reuse.get_or(group, || {
            is_reused = false;
            group.lineup(self.state)
        });
        debug_assert!(
            !is_reused || lineup.as_deref() == group.lineup(self.state).as_ref(),
            "`changed_pools` has missed a change of {group:?}"
        );
        lineup
    }
}
