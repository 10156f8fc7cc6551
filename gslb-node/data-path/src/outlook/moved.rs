//! Finds clients that are steered to a different region than they would be if everything were up.

use super::{ClientClass, Lineups, Outlook, Outlooks, SampleClient, Shares};
use super::{baseline_state, share_of};
use crate::compile::pool_view::PoolView;
use crate::compile::{Cause, Causes, Group, names_by_group};
use crate::steer::blend::WHOLE;
use gslb_model::{DnsName, PoolId, Region, RegionId};
use gslb_state::{ServedState, State};
use std::collections::{BTreeMap, BTreeSet};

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

/// Returns the clients that are steered away from their normal region, grouped by that region. The normal region is the
/// one that a client gets when everything is up and in service.
///
/// A region with a runtime weight of 0 counts as out of service. Any other runtime weight leaves the region in service.
pub fn moved(state: &ServedState) -> Vec<Moved<'_>> {
    let baseline = baseline_state(state);
    let lineups = Lineups::new(state);
    let mut usual = Outlooks::new(&baseline);
    let mut present = Outlooks::new(state);

    let mut losses: BTreeMap<&RegionId, Loss<'_>> = BTreeMap::new();
    for (group, names) in names_by_group(&state.config) {
        let reduced = reduced_regions(state, &lineups, group);
        if reduced.is_empty() {
            continue;
        }
        let Some(normal) = usual.get(group) else { continue };
        let Some(current) = present.get(group) else { continue };
        let causes = group.causes(state);

        for id in &reduced {
            let Some((id, region)) = state.config.regions.get_key_value(id) else { continue };
            let moves = moves_from(region, normal, current);
            if moves.is_empty() {
                continue;
            }

            let loss = losses.entry(id).or_default();
            loss.causes.extend(causes_of_loss(id, &causes, &group.shares(state)));
            loss.names.extend(names.iter().map(|name| &name.name));
            for client_move in &moves {
                loss.add_gains(client_move, names.len());
            }
        }
    }
    losses.into_iter().map(|(region, loss)| loss.into_moved(region)).collect()
}

/// The shares of the regions in the answers to one client, in the baseline and in the current state.
struct ClientMove {
    normal: Shares,
    current: Shares,
}

/// The clients that one region has lost, summed over all groups.
#[derive(Default)]
struct Loss<'s> {
    names: Vec<&'s DnsName>,
    /// The share that each other region gains, summed over the sample clients and the names.
    gains: BTreeMap<RegionId, f64>,
    causes: BTreeSet<Cause<'s>>,
}

impl<'s> Loss<'s> {
    /// Adds the shares that regions gain from a client who makes the same move in `name_count` names.
    fn add_gains(&mut self, client_move: &ClientMove, name_count: usize) {
        for (region, share) in client_move.current.iter() {
            let gain = share - share_of(&client_move.normal, region);
            if gain > SHARE_CHANGE_MIN {
                *self.gains.entry(region.clone()).or_default() += gain * name_count as f64;
            }
        }
    }

    fn into_moved(self, region: &'s RegionId) -> Moved<'s> {
        let mut gains: Vec<(RegionId, f64)> = self.gains.into_iter().collect();
        gains.sort_by(|(_, left), (_, right)| right.total_cmp(left));
        let instead = gains.into_iter().map(|(id, _)| id).collect();
        Moved { region, names: self.names, instead, causes: self.causes }
    }
}

/// Returns the moves away from a region that exceed [`SHARE_CHANGE_MIN`]. Of each list of sample clients, only the
/// first client that moves counts. Broken paths are ignored.
fn moves_from(region: &Region, normal: &Outlook, current: &Outlook) -> Vec<ClientMove> {
    let mut moves = Vec::new();
    for clients in SampleClient::of_region(current, region) {
        for client in &clients {
            // `detours` reports the moves of single continents.
            let class = ClientClass { continent: None, ..current.ranks(client) };
            let shares =
                ClientMove { normal: normal.shares(&class), current: current.shares(&class) };
            let lost = share_of(&shares.normal, &region.id) - share_of(&shares.current, &region.id);
            if lost > SHARE_CHANGE_MIN {
                moves.push(shares);
                break;
            }
        }
    }
    moves
}

/// Returns those `causes` of a group that explain why a region has lost clients. `pool_shares` has the usual share of
/// each pool in the group. If the region has no cause of its own, returns those of the other regions. Standby pools do
/// not count.
fn causes_of_loss<'s>(
    region: &RegionId,
    causes: &Causes<'s>,
    pool_shares: &[(&PoolId, f64)],
) -> Vec<Cause<'s>> {
    let mut own = Vec::new();
    let mut others = Vec::new();
    for (&(pool, id), in_region) in causes {
        // A failed standby pool has lost no clients.
        let has_clients = pool_shares.iter().any(|&(other, share)| other == pool && share > 0.0);
        if !has_clients {
            continue;
        }
        if id == region {
            own.push(in_region);
        } else {
            others.push(in_region);
        }
    }

    // A sound region loses its clients if other regions take its tier below `min_healthy`.
    let relevant = if own.is_empty() { others } else { own };
    relevant.into_iter().flatten().copied().collect()
}

/// Returns the reduced regions in all pools of a group, except in its standby pools.
fn reduced_regions(state: &State, lineups: &Lineups<'_>, group: Group<'_>) -> BTreeSet<RegionId> {
    let mut reduced = BTreeSet::new();
    let Some(lineup) = lineups.get(group) else { return reduced };
    for pool in &lineup.pools {
        if pool.share > 0.0 {
            reduced.extend(reduced_regions_of_pool(state, &pool.source.view));
        }
    }
    reduced
}

/// Returns the regions of a pool that may have lost clients. They are down, await failback, keep only part of their
/// traffic, have an avoided endpoint, or have the weight 0 only at runtime.
fn reduced_regions_of_pool(state: &State, view: &PoolView) -> Vec<RegionId> {
    // An elected leader has no normal region, and its standbys have lost no clients.
    if view.pool.expects_one() {
        return Vec::new();
    }

    let avoided = view.pool.endpoints.iter().filter(|endpoint| view.avoids(endpoint));
    let degraded: BTreeSet<&RegionId> = avoided.map(|endpoint| &endpoint.region).collect();

    let mut reduced = Vec::new();
    for (region, status) in view.regions.iter().zip(&view.status) {
        let is_reduced = !status.up
            || status.awaits_failback
            || status.kept_per_mille < WHOLE
            || degraded.contains(&region.id)
            || (status.weight == 0 && declared_weight(state, view, &region.id) > 0);
        if is_reduced {
            reduced.push(region.id.clone());
        }
    }
    reduced
}

/// Returns the weight that a pool declares for a region, or else the region's own weight.
fn declared_weight(state: &State, view: &PoolView, id: &RegionId) -> u16 {
    match state.pool_weights(&view.pool).get(id) {
        Some(weight) => *weight,
        None => state.config.regions.get(id).map_or(0, |region| region.weight),
    }
}
