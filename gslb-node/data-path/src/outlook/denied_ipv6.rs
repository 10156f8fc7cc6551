//! Finds the names that a change makes answer AAAA queries with NODATA, because a region with a share lacks IPv6.

use super::Lineups;
use crate::compile::{Group, changed_pools, names_by_group};
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::State;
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
        let Some(lineup) = later.get(group) else { continue };
        if lineup.regions_without_ipv6.is_empty() {
            continue;
        }
        for name in names {
            if !is_denied(before, &earlier, &name.name) {
                denials.entry(lineup.regions_without_ipv6.clone()).or_default().insert(&name.name);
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
    let groups = Group::all_of(name, state.config.resolves_aliases(name));
    groups
        .filter_map(|group| lineups.get(group))
        .any(|lineup| !lineup.regions_without_ipv6.is_empty())
}
