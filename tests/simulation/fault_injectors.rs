//! What breaks the agreed state of a node, once the node has got so far.

use gslb_consensus::raft::simulation::FaultInjector;
use gslb_state::{Override, OverrideTarget, State};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

/// The entry from which on something is wrong: by then all nodes vote and clients work.
const FROM: u64 = 40;

/// Has the state go back to what it was some entries before, and stay there.
#[derive(Default)]
pub(crate) struct GoesBack(Mutex<Option<State>>);

impl FaultInjector for GoesBack {
    fn spoil(&self, state: &mut State) {
        let mut kept = self.0.lock().unwrap();
        match kept.as_ref() {
            None if state.index >= FROM => *kept = Some(state.clone()),
            Some(earlier) if state.index >= FROM + 10 => *state = earlier.clone(),
            _ => {}
        }
    }
}

/// Counts what this node alone has seen, and puts that into the state.
#[derive(Default)]
pub(crate) struct LocalApply(Mutex<u64>);

impl FaultInjector for LocalApply {
    fn spoil(&self, state: &mut State) {
        let mut count = self.0.lock().unwrap();
        *count += 1;
        if state.index >= FROM {
            state.config_index += *count;
        }
    }
}

/// Keeps every override that there ever was.
#[derive(Default)]
pub(crate) struct EndlessOverride(Mutex<BTreeMap<OverrideTarget, Override>>);

impl FaultInjector for EndlessOverride {
    fn spoil(&self, state: &mut State) {
        let mut kept = self.0.lock().unwrap();
        kept.extend(state.overrides.iter().map(|(target, one)| (target.clone(), one.clone())));
        let overrides = Arc::make_mut(&mut state.overrides);
        for (target, one) in kept.iter() {
            overrides.entry(target.clone()).or_insert_with(|| one.clone());
        }
    }
}

/// Calls every endpoint up, or else down, whatever the votes say.
pub(crate) struct HealthWithoutVotes;

impl FaultInjector for HealthWithoutVotes {
    fn spoil(&self, state: &mut State) {
        if state.index >= FROM {
            let agreed = &mut Arc::make_mut(&mut state.health).agreed;
            agreed.values_mut().for_each(|health| health.up = state.index.is_multiple_of(2));
        }
    }
}
