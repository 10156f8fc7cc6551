//! Decides whether a region above its error limit has a region to which its traffic can move.
//!
//! Traffic moves only towards clearly fewer errors, so a failure that all regions share causes no oscillation.
//! Regions are probed at different times, so a shared failure also starts and ends at different times in their reports.
//! Two rates are therefore compared only if both describe the same situation.

use super::load_limits::HEADROOM_THRESHOLD;
use crate::capacity::balancers::{RegionLoads, highest_load_ratio};
use crate::probe::error_rate::Count;
use gslb_api::{BalancerLoad, LatestErrors};
use gslb_model::small_code::CollectMap;
use gslb_model::{Pool, RegionId};
use gslb_state::{Dial, State};
use std::collections::BTreeMap;

/// How a region above its error limit sheds traffic.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Relief {
    /// The region has no traffic, or no other region has clearly fewer errors.
    None,
    /// Only pools with manual failback have such a region.
    InSteps,
    AtOnce {
        failing_share: f64,
    },
}

/// Returns the regions above their error limit. `is_known` is false for a region that is disabled, or whose load
/// reports have stopped recently.
pub(super) fn failing_regions(
    state: &State,
    loads: &RegionLoads,
    is_known: impl Fn(&RegionId) -> bool,
) -> BTreeMap<RegionId, Relief> {
    let limits = |region: &RegionId| state.config.regions.get(region)?.limits;
    let relief = |(region, load): (&RegionId, &BalancerLoad)| {
        let (errors, limit) = (load.latest_errors?, limits(region)?.errors_per_mille?);
        let permille = errors.permille.filter(|permille| *permille > limit.max(1))?;
        let accepts = |other: &RegionId| {
            let Some(load) = loads.get(other) else { return true };
            let load_only = BalancerLoad { errors_permille: None, ..*load };
            let ratio = limits(other).and_then(|limits| highest_load_ratio(&limits, &load_only));
            ratio.is_none_or(|(ratio, _)| ratio < HEADROOM_THRESHOLD)
                && load.latest_errors.is_none_or(|other| has_fewer(&other, &errors, limit))
        };
        let has_target = |pool: &&Pool| {
            let regions = pool.regions();
            let is_usable = |other: &RegionId| is_known(other) || is_standby(state, pool, other);
            let mut others = regions.iter().filter(|other| **other != region && is_usable(other));
            regions.contains(region)
                && others.any(|other| accepts(other) && state.region_in(pool, other).is_up())
        };
        let mut pools =
            state.config.pools.values().map(AsRef::as_ref).filter(has_target).peekable();
        let relief = if errors.is_idle || pools.peek().is_none() {
            Relief::None
        } else if pools.all(|pool| state.has_manual_failback(&pool.id)) {
            Relief::InSteps
        } else {
            Relief::AtOnce { failing_share: f64::from(permille) / 1_000.0 }
        };
        Some((region.clone(), relief))
    };
    loads.iter().filter(|(region, _)| is_known(region)).filter_map(relief).collect_map()
}

/// Returns whether a region has the weight 0 in the traffic file, and not by an operator's command.
fn is_standby(state: &State, pool: &Pool, region: &RegionId) -> bool {
    let found = state.region_in(pool, region);
    found.weight == 0 && found.dial == Dial::WHOLE && found.has_full_traffic()
}

/// Returns whether `target` has clearly fewer errors than `source`, whose limit is `limit` per mille. A standby
/// without an error rate counts as free of errors.
pub(super) fn has_fewer(target: &LatestErrors, source: &LatestErrors, limit: u16) -> bool {
    let is_current = target.is_idle || source.changed_ms_ago.is_none_or(|ago| target.age_ms <= ago);
    let rate = target.permille.unwrap_or(0);
    let is_healthy = f64::from(rate) < f64::from(limit.max(1)) * HEADROOM_THRESHOLD;
    is_current
        && target.changed_ms_ago.is_none()
        && rate <= source.permille.unwrap_or(0) / 2
        && (is_healthy || Count::of(source).clearly_exceeds(Count::of(target)))
}
