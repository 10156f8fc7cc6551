//! Compares the forecasts before and after a planned change.

use super::verdict::{critical_use, first_overload_ms, summarize};
use gslb_api::{LossChange, LossVerdict, RegionLoss, RegionLossReply};
use gslb_state::State;
use std::collections::BTreeSet;

/// Smallest growth of a predicted overload that is reported, as a fraction of the capacity.
const OVERLOAD_GROWTH_MIN: f64 = 0.05;

/// Returns the weakest of the cases that a change makes worse. Both forecasts must have the same inputs.
pub fn worsened_case(now: &RegionLossReply, after: &RegionLossReply) -> Option<LossChange> {
    after.regions.iter().find_map(|new| {
        // A region that enters service has no earlier case, so compare it with the weakest one.
        let old =
            now.regions.iter().find(|old| old.region == new.region).or(now.regions.first())?;
        is_worse(old, new)
            .then(|| LossChange { now: summarize(old, now), after: summarize(new, after) })
    })
}

fn is_worse(old: &RegionLoss, new: &RegionLoss) -> bool {
    if new.unserved_names != old.unserved_names {
        return new.unserved_names > old.unserved_names;
    }
    match (first_overload_ms(old), first_overload_ms(new)) {
        _ if new.verdict == LossVerdict::Unknown => old.verdict == LossVerdict::Yes,
        (_, None) => false,
        (None, Some(_)) => true,
        (Some(old_ms), Some(new_ms)) => {
            new_ms < old_ms || critical_use(new) > critical_use(old) + OVERLOAD_GROWTH_MIN
        }
    }
}

/// Returns the pools in use in `state` that a change reduces to one region. No verdict shows that loss of redundancy.
pub fn new_single_region_pools<'a>(
    state: &State,
    now: &RegionLossReply,
    after: &'a RegionLossReply,
) -> Vec<&'a str> {
    let mut redundant: BTreeSet<&str> = state
        .config
        .names
        .values()
        .flat_map(|name| name.pool_ids())
        .map(|id| id.as_str())
        .collect();
    for single in &now.single_region_pools {
        redundant.remove(single.pool.as_str());
    }
    let pools = after.single_region_pools.iter().map(|single| single.pool.as_str());
    pools.filter(|pool| redundant.contains(pool)).collect()
}
