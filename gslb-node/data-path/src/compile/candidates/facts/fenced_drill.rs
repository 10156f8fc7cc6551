//! A drill removes a region from its pool without regard to fences. The fenced clients that have no other region keep
//! it by failing open, unless their name declares an `all_down` answer. Such a name therefore takes the region back.

use super::{Facts, Role, UsedPool};
use crate::compile::pool::rulings::Grade;
use crate::compile::pool_view::Kind;
use gslb_model::{Endpoint, EndpointId, Policy, Pool, RegionId};
use gslb_state::{Dial, EndpointState, State, StateSource};
use std::collections::BTreeSet;

/// Returns the working endpoints that a drill has removed, but without which fenced clients would get `all_down`.
pub(in crate::compile::candidates) fn needed_by_fences<'s>(
    state: &State,
    pools: &[UsedPool<'s>],
    policy: Option<&Policy>,
) -> BTreeSet<&'s EndpointId> {
    let mut needed = BTreeSet::new();
    let Some(policy) = policy else { return needed };
    if state.drills.running.is_empty() || !policy.all_down.is_declared() {
        return needed;
    }

    // An election ignores drills.
    let own = pools.iter().filter(|used| used.role == Role::Regular && !used.pool.expects_one());
    for permitted in policy.audiences().into_iter().flatten() {
        if own.clone().any(|used| serves_ipv4(state, used.pool, permitted)) {
            continue;
        }
        for pool in own.clone().map(|used| used.pool) {
            for endpoint in &pool.endpoints {
                if permitted.contains(&endpoint.region) && is_only_drilled(state, pool, endpoint) {
                    needed.insert(&endpoint.id);
                }
            }
        }
    }
    needed
}

/// Returns whether one of the `permitted` regions of a pool is up, and has an IPv4 endpoint or an alias that is up.
fn serves_ipv4(state: &State, pool: &Pool, permitted: &[RegionId]) -> bool {
    pool.endpoints.iter().any(|endpoint| {
        permitted.contains(&endpoint.region)
            && !Kind::V6.matches(&endpoint.target)
            && state.endpoint_state(pool, endpoint).0 == EndpointState::Up
            && state.region_in(pool, &endpoint.region).is_up()
    })
}

/// Returns whether an endpoint would be up without a drill.
fn is_only_drilled(state: &State, pool: &Pool, endpoint: &Endpoint) -> bool {
    state.state_without_nesting(pool, endpoint).1 == StateSource::Drill
        && state.state_without_drill(pool, endpoint).0 == EndpointState::Up
}

impl Facts<'_> {
    /// Returns the facts for a drilled endpoint that is up again, with the runtime weight 0.
    pub(in crate::compile::candidates) fn as_last_resort(&self) -> Self {
        Self {
            entry_state: EndpointState::Up,
            role: Role::Regular,
            has_weight_0: true,
            grade: Grade { state: EndpointState::Up, dial: Dial::ZERO, ..self.grade },
            ..*self
        }
    }
}
