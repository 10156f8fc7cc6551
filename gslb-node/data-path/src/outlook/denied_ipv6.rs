//! Finds the names that a change makes answer AAAA queries with NODATA, because a region with a share lacks IPv6.

use super::Lineups;
use crate::compile::pool_view::Kind;
use crate::compile::{Group, Lineup, changed_pools, names_by_group};
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::{EndpointState, State};
use std::collections::{BTreeMap, BTreeSet};

/// The names that deny AAAA queries, by the regions that lack IPv6.
type Denials<'s> = BTreeMap<Vec<(PoolId, RegionId)>, BTreeSet<&'s DnsName>>;

/// Returns the names that deny AAAA queries in `after`, but not in `before`.
pub fn newly_denied_ipv6<'s>(before: &State, after: &'s State) -> Denials<'s> {
    let changed = changed_pools(before, after);
    let earlier = Lineups::new(before);
    let later = Lineups::new(after);

    let mut denials = Denials::new();
    for (group, names) in names_by_group(&after.config) {
        let is_unchanged = changed.as_ref().is_some_and(|pools| !group.uses_any(after, pools));
        if is_unchanged || !may_have_ipv6(after, group) {
            continue;
        }
        let Some(regions) = ipv6_denial(after, &later, group) else { continue };
        for name in names {
            if !is_denied(before, &earlier, &name.name) {
                denials.entry(regions.clone()).or_default().insert(&name.name);
            }
        }
    }
    denials
}

fn may_have_ipv6(state: &State, group: Group<'_>) -> bool {
    group.is_resolved || state.config.targets_in(group.pools(state), None).v6
}

/// Returns whether a name exists, and denies the AAAA queries of some resolvers.
fn is_denied(state: &State, lineups: &Lineups<'_>, name: &DnsName) -> bool {
    let Some(name) = state.config.names.get(name) else { return false };
    let mut groups = Group::all_of(name, state.config.resolves_aliases(name));
    groups.any(|group| ipv6_denial(state, lineups, group).is_some())
}

/// Returns the regions because of which a group withholds working IPv6 addresses, or `None` if it withholds none. A
/// group without IPv6 of its own inherits the denial of a steered name that it flattens.
pub(crate) fn ipv6_denial<'s>(
    state: &'s State,
    lineups: &Lineups<'_>,
    group: Group<'s>,
) -> Option<Vec<(PoolId, RegionId)>> {
    let mut pending = vec![group];
    let mut visited = BTreeSet::new();
    while let Some(next) = pending.pop() {
        let Some(lineup) = lineups.get(next) else { continue };
        if !lineup.regions_without_ipv6.is_empty() {
            return Some(lineup.regions_without_ipv6.clone());
        }
        if !group.is_resolved || has_ipv6_up(&lineup) {
            continue;
        }

        let pools = next.pools(state).filter_map(|id| state.config.pools.get(id));
        for endpoint in pools.flat_map(|pool| &pool.endpoints) {
            if let Some(target) = state.steered_target(endpoint)
                && let Some(inner) = state.config.names.get(target)
                && visited.insert(target)
            {
                pending.extend(Group::all_of(inner, state.config.resolves_aliases(inner)).next());
            }
        }
    }
    None
}

fn has_ipv6_up(lineup: &Lineup) -> bool {
    lineup.pools.iter().any(|pool| {
        let view = &pool.source.view;
        let mut entries = view.pool.endpoints.iter().zip(&view.states);
        entries.any(|(entry, state)| *state == EndpointState::Up && Kind::V6.matches(&entry.target))
    })
}
