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
    let loaded = state.load_shedding.keys().flat_map(move |region| {
        state
            .config
            .pools
            .values()
            .filter(move |it| it.reaches(region))
            .map(move |it| (&it.id, region))
    });
    let all = BTreeSet::from_iter(
        state.error_shares.keys().map(|(pool, region)| (pool, region)).chain(loaded),
    );
    all.into_iter().flat_map(move |(pool, region)| {
        state.reductions(pool, region).filter_map(move |(cause, kept)| match cause {
            Cause::Errors(_) => Some((pool, region, "errors", kept)),
            Cause::Capacity => Some((pool, region, "load", kept)),
            Cause::Drill(_) | Cause::SlowStart => None,
        })
    })
}

fn labels(pool: &PoolId, region: &RegionId, more: Option<(&'static str, String)>) -> Labels {
    [("pool", pool.to_string()), ("region", region.to_string())].into_iter().chain(more).collect()
}

pub(super) fn write(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let shares = shed_shares(state).map(|(pool, region, cause, kept)| {
        (labels(pool, region, Some(("cause", cause.to_owned()))), f64::from(kept) / 1e3)
    });
    let help = "Fraction of its traffic that a region keeps in a pool while it sheds traffic; other regions have no series";
    out.gauges("pool_kept_ratio", help, shares)?;
    let paths = state.config.endpoints().flat_map(|(pool, endpoint)| {
        state.avoided_paths(&endpoint.id).map(move |(from, _)| (&pool.id, &endpoint.region, from))
    });
    let paths = BTreeSet::from_iter(paths).into_iter().map(|(pool, region, from)| {
        (labels(pool, region, Some(("continent", from.name().to_owned()))), 1.0)
    });
    out.gauges(
        "path_broken",
        "1 while the clients of a continent avoid a region that they cannot reach",
        paths,
    )?;
    let undone = state.undone_moves.iter().filter(|(_, it)| !it.is_over);
    let undone = undone.map(|(pool, it)| (labels(pool, &it.from, None), 1.0));
    out.gauges(
        "move_undone",
        "1 while a slow region keeps its clients, because moving them spread the problem",
        undone,
    )
}
