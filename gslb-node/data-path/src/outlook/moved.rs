//! Finds clients that are steered to a different region than they would be if everything were up.

use super::ClientClass;
use super::{Outlook, SampleClient, share_of};
use crate::compile::pool_view::PoolView;
use crate::compile::{Cause, names_by_group};
use crate::steer::RegionStatus;
use crate::steer::blend::WHOLE;
use gslb_model::{DnsName, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Smallest change in a region's share of a client's answers that counts as a move.
const SHARE_CHANGE_MIN: f64 = 0.01;

/// The clients of one region that are being steered to other regions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Moved<'s> {
    pub region: &'s RegionId,
    /// The affected names. Never empty.
    pub names: Vec<&'s DnsName>,
    /// The regions that the clients get instead, largest share first.
    pub instead: Vec<RegionId>,
    pub causes: BTreeSet<Cause<'s>>,
}

/// Returns the baseline of a state: everything is up, nothing is taken out of service, and the declared weights apply.
pub(crate) fn baseline_state(state: &State) -> State {
    State {
        active_sites: Arc::new(state.chosen_sites_before_failures()),
        server_shares: Arc::clone(&state.server_shares),
        disputed: Arc::clone(&state.disputed),
        shifts: Arc::clone(&state.shifts),
        ..state.clone().with_traffic(State::default().traffic())
    }
}

/// Returns the clients that are steered away from their normal region, grouped by that region. The normal region is the
/// one that a client gets when everything is up and in service.
///
/// A region with a runtime weight of 0 counts as out of service. Any other runtime weight leaves the region in service.
pub fn moved(state: &State) -> Vec<Moved<'_>> {
    let baseline = baseline_state(state);
    let mut found = BTreeMap::<_, (Vec<_>, BTreeMap<_, f64>, BTreeSet<_>)>::new();
    for (group, names) in names_by_group(&state.config) {
        let pools =
            group.lineup(state).into_iter().flat_map(|it| it.pools).filter(|it| it.share > 0.0);
        let short =
            BTreeSet::from_iter(pools.flat_map(|it| reduced_regions(state, &it.source.view)));
        if short.is_empty() {
            continue;
        }
        let outlooks = [&baseline, state].map(|state| Outlook::for_group(state, group));
        let [Some(baseline), Some(now)] = outlooks else { continue };
        let causes = group.causes(state);
        for (region, declared) in
            short.iter().filter_map(|id| state.config.regions.get_key_value(id))
        {
            let loss = |client: &SampleClient<'_>| {
                // `detours` reports the moves of single continents.
                let ranks = ClientClass { continent: None, ..now.ranks(client) };
                let (before, after) = (baseline.shares(&ranks), now.shares(&ranks));
                (share_of(&before, region) - share_of(&after, region) > SHARE_CHANGE_MIN)
                    .then_some((before, after))
            };
            let lists = SampleClient::of_region(&now, declared);
            let lost = Vec::from_iter(lists.iter().filter_map(|list| list.iter().find_map(loss)));
            if lost.is_empty() {
                continue;
            }
            let (affected_names, instead, known_causes) = found.entry(region).or_default();
            // A failed standby pool has lost no clients.
            let shares = group.shares(state);
            let usual = causes.iter().filter(|((pool, _), _)| {
                shares.iter().any(|(id, share)| id == pool && *share > 0.0)
            });
            // A sound region loses its clients if other regions take its tier below `min_healthy`.
            let is_sound = !usual.clone().any(|((_, id), _)| *id == region);
            known_causes.extend(
                usual.filter(|((_, id), _)| is_sound || *id == region).flat_map(|(_, all)| all),
            );
            affected_names.extend(names.iter().map(|name| &name.name));
            for (before, after) in lost {
                for (other, part) in after.iter() {
                    let more = part - share_of(&before, other);
                    if more > SHARE_CHANGE_MIN {
                        *instead.entry(other.clone()).or_default() += more * names.len() as f64;
                    }
                }
            }
        }
    }
    let moved = found.into_iter().map(|(region, (names, instead, causes))| {
        let mut instead: Vec<(RegionId, f64)> = instead.into_iter().collect();
        instead.sort_by(|a, b| b.1.total_cmp(&a.1));
        Moved {
            region,
            names,
            causes,
            instead: instead.into_iter().map(|(region, _)| region).collect(),
        }
    });
    moved.collect()
}

/// Returns the regions of a pool that are out of service, or may keep only part of their traffic.
fn reduced_regions(state: &State, view: &PoolView) -> Vec<RegionId> {
    let declared = |region: &RegionId| {
        let own = || state.config.regions.get(region).map_or(0, |region| region.weight);
        view.pool.weights.get(region).copied().unwrap_or_else(own)
    };
    let degraded = BTreeSet::from_iter(
        view.pool.endpoints.iter().filter(|it| view.avoids(it)).map(|it| &it.region),
    );
    let is_short = |(region, status): &(&RegionId, &RegionStatus)| {
        !status.up
            || status.awaits_failback
            || status.kept_per_mille < WHOLE
            || degraded.contains(region)
            || (status.weight == 0 && declared(region) > 0)
    };
    let regions = view.regions.iter().map(|it| &it.id).zip(&view.status);
    regions.filter(is_short).map(|(region, _)| region.clone()).collect()
}
