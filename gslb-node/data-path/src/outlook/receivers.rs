//! Finds the endpoints that get the clients of a move, under any policy and behind any alias.

use super::Outlook;
use crate::compile::Group;
use gslb_model::{EndpointId, PoolId, SteeredName};
use gslb_state::{Degradation, Degraded, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The least growth of an endpoint's share of the answers to a client that counts.
const GAIN_MIN: f64 = 0.005;

/// Returns the endpoints that gain clients if `moved` replaces `stayed`, in the names that use `pool` directly or
/// through aliases. Both states must have the same configuration. The result includes each gaining alias, and all
/// endpoints that its steered name serves.
pub fn receivers(stayed: &State, moved: &State, pool: &PoolId) -> BTreeSet<EndpointId> {
    let mut pools = BTreeSet::from([pool.clone()]);
    moved.add_outer_pools(&mut pools);

    // The names that remain to be examined, each with the state against which its gains are measured.
    let mut pending: Vec<(&SteeredName, Option<&State>)> = Vec::new();
    for name in moved.config.names.values() {
        if name.pool_ids().any(|id| pools.contains(id)) {
            pending.push((name, Some(stayed)));
        }
    }

    let mut found = BTreeSet::new();
    while let Some((name, before)) = pending.pop() {
        for id in gaining_endpoints(name, before, moved) {
            let nested = nested_name(moved, &id);
            let is_new = found.insert(id);
            // An alias passes its new clients on to all endpoints that its steered name serves.
            if is_new && let Some(nested) = nested {
                pending.push((nested, None));
            }
        }
    }
    found
}

/// Returns the steered name behind an endpoint, or `None` if the endpoint is no alias to a steered name.
fn nested_name<'s>(state: &'s State, id: &EndpointId) -> Option<&'s SteeredName> {
    let (_, endpoint) = state.config.endpoint(id)?;
    let target = state.steered_target(endpoint)?;
    state.config.names.get(target).map(Arc::as_ref)
}

/// Returns the endpoints of a name whose share grows by more than [`GAIN_MIN`] for some client. Without `old`, all
/// shares start at 0.
fn gaining_endpoints(name: &SteeredName, old: Option<&State>, new: &State) -> BTreeSet<EndpointId> {
    let mut found = BTreeSet::new();
    for group in Group::all_of(name, new.config.resolves_aliases(name)) {
        let Some(after) = Outlook::for_group(new, group) else { continue };
        let before = old.and_then(|state| Outlook::for_group(state, group));

        for class in after.sample_ranks() {
            let mut gains: BTreeMap<&EndpointId, f64> = BTreeMap::new();
            if let Some(before) = &before {
                for (endpoint, share) in before.endpoint_shares(&class) {
                    *gains.entry(&endpoint.id).or_default() -= share;
                }
            }
            for (endpoint, share) in after.endpoint_shares(&class) {
                *gains.entry(&endpoint.id).or_default() += share;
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
    let stayed = with_degradation(state, slow, None);
    let moved = with_degradation(state, slow, Some(Degradation::SlowProbes));
    receivers(&stayed, &moved, pool)
}

/// Returns a copy of a state in which `endpoints` are degraded by `cause`, or not at all. The copy has no undone moves
/// and no slow starts, because these would hide the move. The degradations of their single addresses are dropped too.
fn with_degradation(state: &State, endpoints: &[&EndpointId], cause: Option<Degradation>) -> State {
    let mut copy = State { undone_moves: Arc::default(), ..state.without_slow_starts() };
    for &id in endpoints {
        Arc::make_mut(&mut copy.degraded_addresses).remove(id);
        if let Some(health) = Arc::make_mut(&mut copy.health).agreed.get_mut(id) {
            health.degraded = cause.map(|cause| Degraded { cause, since_ms: state.time_ms });
        }
    }
    copy
}
