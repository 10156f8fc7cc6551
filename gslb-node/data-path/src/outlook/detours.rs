//! Finds the effect of broken paths on the clients of each continent.

use super::{ClientClass, Outlook, share_of};
use crate::compile::{Cause, Reason, Service, names_by_group};
use geo::Continent;
use gslb_model::{DnsName, Endpoint, EndpointId, PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The effect of a broken path on a name, most urgent first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DetourEffect {
    /// Some clients still get an endpoint that they cannot reach.
    Stuck,
    Moved,
    MovedWithinRegion,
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

/// Returns the detours of the names that use one of `pools`, or of all names.
pub fn detours<'s>(state: &'s State, pools: Option<&BTreeSet<PoolId>>) -> Vec<Detour<'s>> {
    let broken = state.health.agreed.iter().filter(|(_, it)| it.avoided_paths().next().is_some());
    let mut wanted = BTreeSet::from_iter(
        broken.filter_map(|(id, _)| Some(state.config.endpoint(id)?.0.id.clone())),
    );
    if wanted.is_empty() {
        return Vec::new();
    }
    state.add_outer_pools(&mut wanted);
    let mut found = BTreeMap::new();
    for (group, names) in names_by_group(&state.config) {
        let uses = |all: &BTreeSet<PoolId>| group.pools(state).any(|id| all.contains(id));
        let outlook =
            (uses(&wanted) && pools.is_none_or(uses)).then(|| Outlook::for_group(state, group));
        let Some(outlook) = outlook.flatten() else { continue };
        for &continent in outlook.detours.keys() {
            let classes = outlook.classes_in(continent);
            for (home, mut causes) in group.causes_in(state, Some(continent)) {
                causes.retain(|it| it.reason.is_path());
                let Some(&cause) = causes.first() else { continue };
                let (effect, instead) = effect(&outlook, &classes, home);
                // A nested name that avoids the endpoint by itself has its own entry.
                if effect == DetourEffect::Unused
                    && (cause.pool != home.0 || cause.reason != Reason::Unreachable(continent))
                {
                    continue;
                }
                let new = Detour {
                    effect,
                    continent,
                    cause,
                    endpoints: [].into(),
                    names: [].into(),
                    instead: [].into(),
                };
                let detour = found.entry((effect, cause.reason, cause.region)).or_insert(new);
                detour.endpoints.extend(causes.iter().map(|it| it.endpoint));
                detour.names.extend(names.iter().map(|it| &it.name));
                detour.instead.extend(instead);
            }
        }
    }
    found.into_values().collect()
}

/// Returns the effect on the clients of one pool and region, and the regions that gain clients.
fn effect(
    outlook: &Outlook,
    classes: &BTreeSet<ClientClass>,
    home: (&PoolId, &RegionId),
) -> (DetourEffect, Vec<RegionId>) {
    let served = |class: &ClientClass| -> Vec<&Endpoint> {
        let answers = outlook.answers(class);
        let all = answers.iter().flat_map(|it| it.endpoints_in_pools());
        all.filter(|(pool, it, _)| (&pool.id, &it.region) == home).map(|(_, it, _)| it).collect()
    };
    let (mut effect, mut instead) = (DetourEffect::Unused, Vec::new());
    for class in classes {
        let usual = ClientClass { continent: None, ..class.clone() };
        let sources = outlook.detour(class).into_iter().flat_map(Outlook::sources);
        let (before, now) = (served(&usual), served(class));
        if now.iter().any(|it| {
            sources.clone().any(|source| {
                matches!(source.view.rulings.grade(it).service, Service::Unreachable { .. })
            })
        }) {
            return (DetourEffect::Stuck, Vec::new());
        } else if before.iter().any(|old| now.iter().all(|it| it.target != old.target)) {
            let (before, now) = (outlook.shares(&usual), outlook.shares(class));
            instead.extend(
                now.iter()
                    .filter(|(id, share)| *share > share_of(&before, id) + 1e-6)
                    .map(|(id, _)| id.clone()),
            );
            effect = if instead.is_empty() {
                DetourEffect::MovedWithinRegion
            } else {
                DetourEffect::Moved
            };
        }
    }
    (effect, instead)
}
