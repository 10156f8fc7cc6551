//! The metrics of automatic moves away from regions that are up.

use crate::telemetry::{Exposition, Labels};
use gslb_model::{PoolId, RegionId};
use gslb_state::State;
use gslb_state::traffic::Cause;
use std::collections::BTreeSet;
use std::fmt;

/// Returns each region that sheds traffic in a pool, with the label of the cause and the share that it keeps, per mille.
pub(crate) fn shed_shares(
    state: &State,
) -> impl Iterator<Item = (&PoolId, &RegionId, &'static str, u16)> {
    let mut shedding: BTreeSet<(&PoolId, &RegionId)> =
        state.error_shares.keys().map(|(pool, region)| (pool, region)).collect();
    for region in state.load_shedding.keys() {
        let pools = state.config.pools.values().filter(|pool| pool.reaches(region));
        shedding.extend(pools.map(|pool| (&pool.id, region)));
    }

    shedding.into_iter().flat_map(move |(pool, region)| {
        state.reductions(pool, region).filter_map(move |(cause, kept)| match cause {
            Cause::Errors(_) => Some((pool, region, "errors", kept)),
            Cause::Capacity => Some((pool, region, "load", kept)),
            Cause::Drill(_) | Cause::SlowStart => None,
        })
    })
}

fn labels(pool: &PoolId, region: &RegionId, more: Option<(&'static str, String)>) -> Labels {
    let mut labels = vec![("pool", pool.to_string()), ("region", region.to_string())];
    labels.extend(more);
    labels
}

pub(super) fn write(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let shares = shed_shares(state).map(|(pool, region, cause, kept)| {
        (labels(pool, region, Some(("cause", cause.to_owned()))), f64::from(kept) / 1e3)
    });
    let help = "Fraction of its movable traffic that a region keeps in a pool while it sheds traffic; other regions have no series";
    out.gauges("pool_kept_ratio", help, shares)?;

    let mut avoided = BTreeSet::new();
    for (pool, endpoint) in state.config.endpoints() {
        for (continent, _) in state.avoided_paths(&endpoint.id) {
            avoided.insert((&pool.id, &endpoint.region, continent));
        }
    }
    let paths = avoided.into_iter().map(|(pool, region, continent)| {
        (labels(pool, region, Some(("continent", continent.name().to_owned()))), 1.0)
    });
    let help = "1 while the clients of a continent avoid a region that they cannot reach";
    out.gauges("path_broken", help, paths)?;

    let lasting = state.undone_moves.iter().filter(|(_, undone)| !undone.is_over);
    let undone = lasting.map(|(pool, undone)| (labels(pool, &undone.from, None), 1.0));
    let help = "1 while a slow region keeps its clients, because moving them spread the problem";
    out.gauges("move_undone", help, undone)
}
