//! Finds the endpoints that get the clients of a move, under any policy and behind any alias.

use super::Outlook;
use crate::compile::Group;
use gslb_model::{EndpointId, PoolId, SteeredName};
use gslb_state::{Degradation, Degraded, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The least growth of an endpoint's share of the answers to a client that counts.
const GAIN_MIN: f64 = 0.005;

/// Returns the endpoints that gain clients if `moved` replaces `stayed`, in the names that lead to `pool`. Both states
/// must have the same configuration.
pub fn receivers(stayed: &State, moved: &State, pool: &PoolId) -> BTreeSet<EndpointId> {
    let (config, mut pools) = (&*moved.config, BTreeSet::from([pool.clone()]));
    moved.add_outer_pools(&mut pools);
    let names = config.names.values().filter(|it| it.pool_ids().any(|id| pools.contains(id)));
    let mut open = Vec::from_iter(names.map(|name| (&**name, Some(stayed))));
    let mut found = BTreeSet::new();
    while let Some((name, before)) = open.pop() {
        for id in gaining(name, before, moved) {
            // An alias passes its new clients on to all endpoints that its steered name serves.
            let inner = config.endpoint(&id).and_then(|(_, it)| moved.steered_target(it));
            if found.insert(id) {
                open.extend(inner.and_then(|it| config.names.get(it)).map(|it| (&**it, None)));
            }
        }
    }
    found
}

/// Returns the endpoints of a name whose share grows for some client. Without `before`, all shares start at 0.
fn gaining(name: &SteeredName, before: Option<&State>, after: &State) -> BTreeSet<EndpointId> {
    let mut found = BTreeSet::new();
    for group in Group::all_of(name, after.config.resolves_aliases(name)) {
        let Some(after) = Outlook::for_group(after, group) else { continue };
        let before = before.and_then(|state| Outlook::for_group(state, group));
        for class in after.sample_ranks() {
            let mut gains = BTreeMap::<_, f64>::new();
            for (outlook, sign) in before.iter().map(|it| (it, -1.0)).chain([(&after, 1.0)]) {
                for (endpoint, share) in
                    outlook.answers(&class).into_iter().flat_map(|it| it.endpoints)
                {
                    *gains.entry(&endpoint.id).or_default() += sign * share;
                }
            }
            gains.retain(|_, gain| *gain > GAIN_MIN);
            found.extend(gains.into_keys().cloned());
        }
    }
    found
}

/// Returns the endpoints that get the clients of `slow`, which are endpoints of `pool`, while these are slow.
pub fn receivers_while_slow(
    state: &State,
    pool: &PoolId,
    slow: &[&EndpointId],
) -> BTreeSet<EndpointId> {
    let [stayed, moved] = [None, Some(Degradation::SlowProbes)].map(|cause| {
        let mut copy = State { undone_moves: Arc::default(), ..state.without_slow_starts() };
        for id in slow {
            Arc::make_mut(&mut copy.degraded_addresses).remove(*id);
            if let Some(health) = Arc::make_mut(&mut copy.health).agreed.get_mut(*id) {
                health.degraded = cause.map(|cause| Degraded { cause, since_ms: state.time_ms });
            }
        }
        copy
    });
    receivers(&stayed, &moved, pool)
}
