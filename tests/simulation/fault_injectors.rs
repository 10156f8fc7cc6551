//! Fault injectors that corrupt a node's replicated state once the node reaches a given log index.

use gslb_consensus::raft::simulation::FaultInjector;
use gslb_state::{Override, OverrideTarget, State};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The log index at which the corruption starts. By then all voters have joined and the clients are running.
const FIRST_CORRUPT_INDEX: u64 = 40;

/// A fault injector that reverts the state to the one from ten entries earlier, and keeps it there.
#[derive(Default)]
pub(crate) struct GoesBack(Mutex<Option<State>>);

impl FaultInjector for GoesBack {
    fn corrupt(&self, state: &mut State) {
        let mut saved = self.0.lock();
        match saved.as_ref() {
            None if state.index >= FIRST_CORRUPT_INDEX => *saved = Some(state.clone()),
            Some(earlier) if state.index >= FIRST_CORRUPT_INDEX + 10 => *state = earlier.clone(),
            _ => {}
        }
    }
}

/// A fault injector that adds a node-local counter to the state, which makes `apply` non-deterministic.
#[derive(Default)]
pub(crate) struct LocalApply(Mutex<u64>);

impl FaultInjector for LocalApply {
    fn corrupt(&self, state: &mut State) {
        let mut count = self.0.lock();
        *count += 1;
        if state.index >= FIRST_CORRUPT_INDEX {
            state.config_index += *count;
        }
    }
}

/// A fault injector that restores every override after it has expired or been cleared.
#[derive(Default)]
pub(crate) struct EndlessOverride(Mutex<BTreeMap<OverrideTarget, Override>>);

impl FaultInjector for EndlessOverride {
    fn corrupt(&self, state: &mut State) {
        let mut saved = self.0.lock();
        saved.extend(state.overrides.iter().map(|(target, entry)| (target.clone(), entry.clone())));
        let overrides = Arc::make_mut(&mut state.overrides);
        for (target, entry) in saved.iter() {
            overrides.entry(target.clone()).or_insert_with(|| entry.clone());
        }
    }
}

/// A fault injector that marks all endpoints up and down alternately, regardless of the votes.
pub(crate) struct HealthWithoutVotes;

impl FaultInjector for HealthWithoutVotes {
    fn corrupt(&self, state: &mut State) {
        if state.index >= FIRST_CORRUPT_INDEX {
            let agreed = &mut Arc::make_mut(&mut state.health).agreed;
            agreed.values_mut().for_each(|health| health.up = state.index.is_multiple_of(2));
        }
    }
}
