//! Checks that the committed health follows the quorum rule at every revision, and never changes without a cause.
//!
//! The rule is implemented here independently of the product. Among the live probing nodes that have voted, the
//! majority decides. If there is a tie or no vote, the previous verdict stays. The mass-failure brake keeps endpoints
//! from being marked down. If only some nodes probe an endpoint, the previous verdict may persist until all of those
//! nodes have voted. Old votes of silent nodes decide nothing by themselves, but can block a change.

use super::Invariant;
use crate::checker::Published;
use gslb_state::State;
use gslb_state::safety::Remaining;
use std::collections::BTreeMap;

#[derive(Default)]
pub(super) struct CommittedHealth {
    last: BTreeMap<u64, (u64, State)>,
}

impl Invariant for CommittedHealth {
    fn name(&self) -> &'static str {
        "agreed health"
    }

    fn check_published(&mut self, published: &Published) -> Result<(), String> {
        if published.is_observer {
            return Ok(());
        }
        let (node, start, state) = (published.node, published.start, published.state);
        let at = |message: String| format!("node {node} at {}: {message}", state.revision());
        follows_the_rule(state).map_err(at)?;
        let before = self.last.insert(node, (start, state.clone()));
        match before {
            // Check the cause of a health change only if this state directly follows the node's previous one. Otherwise
            // the cause may lie in a state that the checker did not see.
            Some((known, before)) if known == start && before.index + 1 == state.index => {
                changes_for_a_reason(&before, state).map_err(at)
            }
            _ => Ok(()),
        }
    }
}

fn follows_the_rule(state: &State) -> Result<(), String> {
    for (pool, endpoint) in state.config.endpoints() {
        let agreed = state.health.agreed.get(&endpoint.id).map(|health| health.up);
        let live = |node: &u64| state.health.probing_nodes.get(node).is_some_and(|v| v.live);
        let votes = state.health.votes.get(&endpoint.id).into_iter().flatten();
        let (old, current): (Vec<_>, Vec<_>) =
            votes.filter(|(node, _)| live(node)).partition(|(_, vote)| vote.is_old);
        let live_votes: Vec<bool> = current.iter().map(|(_, vote)| vote.up).collect();
        let ups = live_votes.iter().filter(|up| **up).count();
        let majority = match ups.cmp(&(live_votes.len() - ups)) {
            std::cmp::Ordering::Greater => true,
            std::cmp::Ordering::Less => false,
            std::cmp::Ordering::Equal => continue,
        };
        let agreeing = old.iter().chain(&current).filter(|(_, vote)| vote.up == majority).count();
        if agreeing * 2 < old.len() + current.len() {
            continue;
        }
        let is_held = !majority && agreed != Some(false) && state.brakes.since(&pool.id).is_some();
        let monitor = pool.monitor.as_ref().and_then(|id| state.config.monitors.get(id));
        let vantages = monitor.and_then(|monitor| monitor.vantages).map_or(0, usize::from);
        if agreed != Some(majority) && !is_held && live_votes.len() >= vantages {
            let id = &endpoint.id;
            return Err(format!(
                "the committed health of {id} is {agreed:?}, but {ups} of {} votes are up",
                live_votes.len()
            ));
        }
        let last =
            state.health_transitions.newest().find(|transition| transition.endpoint == endpoint.id);
        if let Some(transition) = last.filter(|transition| Some(transition.up) != agreed) {
            return Err(format!(
                "the committed health of {} is {agreed:?} after {transition:?}",
                endpoint.id
            ));
        }
    }
    Ok(())
}

/// Checks that any change of health coincides with a change of the votes, the live probing nodes, the mass-failure
/// brake or the configuration.
fn changes_for_a_reason(before: &State, state: &State) -> Result<(), String> {
    let changed = |id| {
        let health_in = |state: &State| state.health.agreed.get(id).map(|health| health.up);
        health_in(before) != health_in(state)
    };
    let mut endpoints = state.config.endpoints();
    let Some((pool, endpoint)) = endpoints.find(|(_, endpoint)| changed(&endpoint.id)) else {
        return Ok(());
    };
    let live = |state: &State| {
        let live_nodes =
            state.health.probing_nodes.iter().filter(|(_, probing_node)| probing_node.live);
        live_nodes.map(|(node, known)| (*node, known.is_silent)).collect::<Vec<_>>()
    };
    let voted = before.health.votes != state.health.votes || live(before) != live(state);
    let braked = before.brakes.since(&pool.id) != state.brakes.since(&pool.id);
    let declared = before.config_index != state.config_index;
    // A tie counts as up once overrides leave no other region.
    let lead: i32 = state
        .live_votes(&endpoint.id)
        .map(|(_, vote)| if vote.up && !vote.is_old { 1 } else { -1 })
        .sum();
    let is_last_resort = lead == 0
        && state.health.is_up(&endpoint.id)
        && before.remaining(pool, None) <= Remaining::Down;
    if voted || braked || declared || is_last_resort {
        return Ok(());
    }
    Err(format!(
        "{} changed its health without a change of votes, brake or configuration",
        endpoint.id
    ))
}
