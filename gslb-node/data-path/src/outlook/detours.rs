//! Finds the effect of broken paths on the clients of each continent.

use super::{ClientClass, Outlook, share_of};
use crate::compile::{Cause, Group, Reason, Service, names_by_group};
use geo::Continent;
use gslb_model::{DnsName, Endpoint, EndpointId, PoolId, RegionId, SteeredName};
use gslb_state::{ServedState, State};
use std::collections::{BTreeMap, BTreeSet};

/// The largest growth of a region's share that counts as a rounding error.
const ROUNDING_ERROR_MAX: f64 = 1e-6;

/// The effect of a broken path on a name, most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DetourEffect {
    /// Some clients still get an endpoint that they cannot reach.
    Stuck,
    /// Another region gains clients.
    Moved,
    /// Some clients lose an endpoint, but no region gains clients.
    MovedWithinRegion,
    /// No client of the continent loses an endpoint.
    Unused,
}

/// The names on which the broken paths from one continent to one region have the same effect.
#[derive(Clone, Debug)]
pub struct Detour<'s> {
    pub effect: DetourEffect,
    pub continent: Continent,
    /// The cause for the first of `endpoints`.
    pub cause: Cause<'s>,
    pub endpoints: BTreeSet<&'s EndpointId>,
    pub names: BTreeSet<&'s DnsName>,
    /// The regions that gain clients.
    pub instead: BTreeSet<RegionId>,
}

/// The detours by their effect, and by the reason and region of their cause. The reason includes the continent.
type Detours<'s> = BTreeMap<(DetourEffect, Reason, &'s RegionId), Detour<'s>>;

/// Returns the detours of the names that use one of `pools`, or of all names.
pub fn detours<'s>(state: &'s ServedState, pools: Option<&BTreeSet<PoolId>>) -> Vec<Detour<'s>> {
    let mut affected = pools_with_avoided_paths(state);
    if affected.is_empty() {
        return Vec::new();
    }
    state.add_outer_pools(&mut affected);

    let mut found = Detours::new();
    for (group, names) in names_by_group(&state.config) {
        if uses_any(state, group, &affected)
            && pools.is_none_or(|requested| uses_any(state, group, requested))
        {
            add_detours(state, group, &names, &mut found);
        }
    }
    found.into_values().collect()
}

/// Returns the pools that have an endpoint with a broken or recovering path.
fn pools_with_avoided_paths(state: &State) -> BTreeSet<PoolId> {
    let mut pools = BTreeSet::new();
    for (id, health) in state.health.agreed.iter() {
        if health.avoided_paths().next().is_some()
            && let Some((pool, _)) = state.config.endpoint(id)
        {
            pools.insert(pool.id.clone());
        }
    }
    pools
}

fn uses_any(state: &State, group: Group<'_>, pools: &BTreeSet<PoolId>) -> bool {
    group.pools(state).any(|id| pools.contains(id))
}

/// Adds the detours of a group and its `names` to `found`. A path that affects no client is added only while it is
/// broken, and only for its own pool.
fn add_detours<'s>(
    state: &'s State,
    group: Group<'s>,
    names: &[&'s SteeredName],
    found: &mut Detours<'s>,
) {
    let Some(outlook) = Outlook::for_group(state, group) else { return };

    for &continent in outlook.detours.keys() {
        let classes = outlook.classes_in(continent);
        for ((pool, region), mut causes) in group.causes_in(state, Some(continent)) {
            causes.retain(|cause| cause.reason.is_path());
            let Some(&cause) = causes.first() else { continue };
            let (effect, instead) = effect_on(&outlook, &classes, pool, region);

            // Report an unused path only while it is broken, and only for its own pool. A nested name that avoids the
            // endpoint by itself has its own entry.
            let is_own_broken_path =
                cause.pool == pool && cause.reason == Reason::Unreachable(continent);
            if effect == DetourEffect::Unused && !is_own_broken_path {
                continue;
            }

            let key = (effect, cause.reason, cause.region);
            let detour = found.entry(key).or_insert_with(|| Detour {
                effect,
                continent,
                cause,
                endpoints: BTreeSet::new(),
                names: BTreeSet::new(),
                instead: BTreeSet::new(),
            });
            detour.endpoints.extend(causes.iter().map(|cause| cause.endpoint));
            detour.names.extend(names.iter().map(|name| &name.name));
            detour.instead.extend(instead);
        }
    }
}

/// Returns the most urgent effect on the clients of one pool and region, and the regions that gain clients. If any of
/// the `classes` is stuck, no regions are returned.
fn effect_on(
    outlook: &Outlook,
    classes: &BTreeSet<ClientClass>,
    pool: &PoolId,
    region: &RegionId,
) -> (DetourEffect, Vec<RegionId>) {
    let mut has_moved = false;
    let mut instead = Vec::new();
    for class in classes {
        let served = served_in(outlook, class, pool, region);
        if let Some(detour) = outlook.detour(class)
            && served.iter().any(|endpoint| is_unreachable(detour, endpoint))
        {
            return (DetourEffect::Stuck, Vec::new());
        }

        // Without its continent, the class gets the answers that it would get if all paths worked.
        let usual_class = ClientClass { continent: None, ..class.clone() };
        let usually_served = served_in(outlook, &usual_class, pool, region);
        let keeps_all_targets =
            usually_served.iter().all(|old| served.iter().any(|new| new.target == old.target));
        if keeps_all_targets {
            continue;
        }

        has_moved = true;
        let usual_shares = outlook.shares(&usual_class);
        for (id, share) in outlook.shares(class).iter() {
            if *share > share_of(&usual_shares, id) + ROUNDING_ERROR_MAX {
                instead.push(id.clone());
            }
        }
    }

    let effect = if !has_moved {
        DetourEffect::Unused
    } else if instead.is_empty() {
        DetourEffect::MovedWithinRegion
    } else {
        DetourEffect::Moved
    };
    (effect, instead)
}

/// Returns the endpoints of one pool and region that a class gets.
fn served_in<'o>(
    outlook: &'o Outlook,
    class: &ClientClass,
    pool: &PoolId,
    region: &RegionId,
) -> Vec<&'o Endpoint> {
    let mut served = Vec::new();
    for answer in outlook.answers(class) {
        for (own_pool, endpoint, _) in answer.endpoints_in_pools() {
            if own_pool.id == *pool && endpoint.region == *region {
                served.push(endpoint);
            }
        }
    }
    served
}

/// Returns whether an endpoint is unreachable in `detour`, which is the outlook for one continent.
fn is_unreachable(detour: &Outlook, endpoint: &Endpoint) -> bool {
    detour.sources().any(|source| {
        matches!(source.view.rulings.grade(endpoint).service, Service::Unreachable { .. })
    })
}
