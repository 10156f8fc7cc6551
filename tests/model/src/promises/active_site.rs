//! Checks the rules of manual failback right after each event, and again once it has settled.

use super::judge::Counts;
use super::plan::Event;
use super::servers::{Client, Server, Truth};
use super::world::World;
use gslb_model::{DnsName, RegionId, SteeredName};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// The active regions of each name with manual failback.
pub(super) type Sites = BTreeMap<DnsName, BTreeSet<RegionId>>;

pub(super) fn sites(world: &World) -> Sites {
    let state = world.served();
    let manual = state.config.names.values().filter(|it| state.active_regions_of(it).is_some());
    manual.map(|it| (it.name.clone(), state.active_sites[&it.pool].regions.clone())).collect()
}

/// Returns the servers of a region, for each of the name's pools that has any.
pub(super) fn servers_in<'w>(
    (world, settings): (&'w World, &'w State),
    name: &'w SteeredName,
    region: &RegionId,
) -> Vec<Vec<Server<'w>>> {
    let of = |client| {
        let mut all = Truth { world, settings, client }.servers(name, false);
        all.retain(|it| {
            (client != Client::Office || it.path.len() == 1)
                && !it.is_fallback()
                && it.path[0].endpoint.region == *region
        });
        Some(all).filter(|all| !all.is_empty())
    };
    [Client::American, Client::Office].into_iter().filter_map(of).collect()
}

/// Returns the rule that the sites have broken since `before`.
pub(super) fn broken_rule(world: &World, before: &Sites, event: &Event) -> Option<String> {
    let (state, names, now) = (&*world.served(), &world.config.names, sites(world));
    for (name, active) in &now {
        let (steered, was) = (&*names[name], &before[name]);
        if steered.pool_ids().any(|id| {
            state.active_sites[id].regions != *active
                || active.iter().any(|it| state.awaits_failback(id, it))
        }) {
            return Some(format!("the pools of {name} disagree about {active:?}"));
        } else if steered.single_site
            || matches!(event, Event::Failback | Event::Switchover(_) | Event::Edit(..))
        {
            continue;
        }
        let linked = || {
            now.keys()
                .map(|it| &*names[it])
                .filter(|it| it.pool_ids().any(|id| steered.uses_pool(id)))
        };
        let has_failure = |id| {
            linked().flat_map(|it| servers_in((world, state), it, id).concat()).any(|it| {
                it.is_paused
                    || ((it.is_dead() || it.is_deleted)
                        && (!it.is_drained || world.nodes.has_lost_site(id.as_str())))
            })
        };
        let works = |id| {
            servers_in((world, state), steered, id)
                .iter()
                .all(|pool| pool.iter().any(|it| !it.is_dead() || it.is_paused))
        };
        // The regions that the order omits form one tier, which needs only one working region.
        let order = world.config.policies[steered.policy.as_ref()?].failover()?;
        let is_listed = |id: &RegionId| order.regions().any(|it| it == id);
        if let Some(left) = was.difference(active).find(|id| !has_failure(id)) {
            return Some(format!("{name} leaves {left} without a failure"));
        } else if let Some(new) = active
            .difference(was)
            .find(|id| !works(id) && (is_listed(id) || !active.iter().any(works)))
        {
            return Some(format!("{name} switches to {new}, which does not work in every pool"));
        }
    }
    None
}

/// Returns whether a client gets only the active site, provided that this site works and nothing diverts its traffic.
pub(super) fn is_followed(
    truth: &Truth<'_>,
    name: &DnsName,
    is_ipv4: bool,
    permitted: &[Server<'_>],
    counts: &Counts,
) -> bool {
    let Some(active) = sites(truth.world).remove(name).filter(|_| {
        is_ipv4 && truth.world.own_network().is_none() && !permitted.iter().any(|it| it.is_paused)
    }) else {
        return true;
    };
    let here = Vec::from_iter(
        permitted
            .iter()
            .filter(|it| !it.is_fallback() && active.contains(&it.path[0].endpoint.region)),
    );
    // The file can contradict itself with a weight of 0 in only one of the pools.
    let has_weight =
        |it: &&Server<'_>| it.path[0].weights.get(&it.path[0].endpoint.region) != Some(&0);
    // An alias follows the public pools of its target, which is the exception `Alias`.
    let is_public = truth.client != Client::Office || here.iter().all(|it| it.path.len() == 1);
    let is_whole = active.len() == 1
        && is_public
        && here.iter().all(has_weight)
        && here.iter().any(|it| it.address.is_ipv4())
        && here.iter().all(|it| it.is_regular() && !it.is_turned_off && it.kept == 1_000);
    !is_whole || counts.keys().all(|got| here.iter().any(|it| Some(it.address) == *got))
}
