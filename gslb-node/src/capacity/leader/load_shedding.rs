//! Sheds load from regions that exceed their capacity, and aborts drills that overload a region.

use super::load_limits::LoadLimiter;
use crate::capacity::Capacity;
use crate::capacity::loads::{Demand, overload};
use crate::capacity::projection::with_region_out;
use gslb_data_path::demand::{Cells, KeptShares, capacities, spread};
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::RegionId;
use gslb_state::drill::{AbortDrill, Drill, Phase};
use gslb_state::{Command, Feature, SetLoadShedding, State};
use std::collections::BTreeMap;
use std::iter::zip;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

/// Interval between checks while the state does not change.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum interval between changes of load shedding that are not urgent.
const CHANGE_INTERVAL_MIN: Duration = Duration::from_secs(60);
/// Tolerance for a region's traffic share, in per mille. A new share is proposed only if it differs by more than this.
const SHARE_TOLERANCE: u16 = 20;
/// Ratio of demand to capacity above which a region sheds load immediately.
const URGENT_LOAD_RATIO: f64 = 1.02;

/// The kept shares in ordinary pools, and those in pools with manual failback.
pub(super) type Shares = [KeptShares; 2];

pub(crate) async fn watch(capacity: &Capacity) {
    let mut states = capacity.context.cluster.watch();
    let mut last_change: Option<Instant> = None;
    let mut limiter = LoadLimiter::from_state(&states.borrow());
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        if limiter.update(capacity, &state).await {
            // The steps away from failed requests and back have their own pace.
            last_change = None;
        }
        let is_idle = capacities(&state).is_empty() && state.load_shedding.is_empty();
        if !is_idle || limiter.is_shedding() {
            let demand = capacity.demand().await;
            if !abort_overloading_drills(capacity, &demand.cells, &state).await
                && shed_load(capacity, demand, &limiter, state, &mut last_change).await
            {
                limiter.exceeded_limits = None;
            }
        }
        if timeout(POLL_INTERVAL, states.changed()).await.is_ok_and(|changed| changed.is_err()) {
            return;
        }
    }
}

/// Aborts the drills that push a region over its capacity. Returns whether there was such a drill.
async fn abort_overloading_drills(capacity: &Capacity, cells: &Cells, state: &State) -> bool {
    let is_abortable = |drill: &&Drill| {
        !drill.overrules && matches!(drill.phase(), Phase::RampingDown | Phase::Holding)
    };
    let mut found = false;
    for drill in state.drills.running.values().filter(is_abortable) {
        let mut before = state.without_slow_starts();
        Arc::make_mut(&mut before.drills).running.remove(&drill.id);
        let with_drill = with_region_out(&before, drill.clone());

        let Some(reason) = overload((cells, &before), (cells, &with_drill)) else { continue };
        let taken = u32::try_from(drill.taken.len()).unwrap_or(u32::MAX);
        capacity
            .context
            .propose_automatic(Command::AbortDrill(AbortDrill { id: drill.id, taken, reason }))
            .await;
        found = true;
    }
    found
}

/// Proposes new traffic shares if they differ enough from the committed shares. A change that is not urgent waits for
/// the minimum interval between changes, unless it is a step of a region that exceeds a limit. Returns whether the
/// proposal succeeded.
async fn shed_load(
    capacity: &Capacity,
    demand: Demand,
    limiter: &LoadLimiter,
    state: Arc<State>,
    last_change: &mut Option<Instant>,
) -> bool {
    let (snapshot, by_limits, before) = (Arc::clone(&state), limiter.shares(), committed(&state));
    let lowered = lowered_by_limits(&state, &by_limits);
    let Demand { cells, is_complete: is_whole, .. } = demand;
    let work = move || {
        let (largest, loads) = (cells.largest(), cells.loads(&snapshot));
        let fitting = |caps: &KeptShares| {
            // An upgrade alone must move no traffic.
            let counted = if snapshot.has(Feature::ErrorShedding) { caps } else { &[].into() };
            let kept = cap_shares(spread(&largest, &snapshot, counted), caps);
            if is_whole { kept } else { cap_shares(kept, &by_capacity(&snapshot)) }
        };
        let [ordinary, manual] = &by_limits;
        let kept = fitting(ordinary);
        let manual = if manual == ordinary { kept.clone() } else { fitting(manual) };
        let is_over = |(region, limit): (_, f64)| {
            loads.get(&region).is_some_and(|load| *load > limit * URGENT_LOAD_RATIO)
        };
        (normalized(&snapshot, [kept, manual]), capacities(&snapshot).into_iter().any(is_over))
    };
    let Ok((shares, is_urgent)) = spawn_blocking(work).await else { return false };
    let is_due = last_change.is_none_or(|at| at.elapsed() > CHANGE_INTERVAL_MIN);
    let changes_all = (is_urgent || is_due) && zip(&shares, &before).any(|(a, b)| differs(a, b));
    let Some([kept, manual]) = changes_all.then_some(shares).or(lowered) else { return false };
    let reason = String::from(match &limiter.exceeded_limits {
        _ if kept.is_empty() => "load is within capacity and limits again",
        Some(exceeded) => exceeded,
        None if !limiter.is_shedding() => "full traffic would exceed their capacity",
        None => "traffic returns in steps, as far as it fits",
    });
    tracing::warn!(?kept, reason, "load shedding changed");
    let manual_shares = kept.keys().filter(|region| manual.get(*region) != kept.get(*region));
    let manual_shares: BTreeMap<_, _> =
        manual_shares.map(|id| (id.clone(), share(&manual, id))).collect();
    let command = Command::SetLoadShedding(SetLoadShedding { kept, reason, manual_shares });
    let is_committed = capacity.context.propose_automatic(command).await;
    if is_committed && changes_all {
        *last_change = Some(Instant::now());
    }
    is_committed
}

pub(super) fn committed(state: &State) -> Shares {
    [KeptShares::clone(&state.load_shedding), state.manual_load_shedding()]
}

/// Returns shares that the state can hold. Pools with manual failback never keep less than other pools, and a region
/// without such a pool has only one share.
fn normalized(state: &State, [kept, manual]: Shares) -> Shares {
    let has_manual_pool = |region: &RegionId| {
        let mut pools = state.config.pools.values();
        pools.any(|pool| pool.reaches(region) && state.has_manual_failback(&pool.id))
    };
    let mut larger = kept.clone();
    larger.retain(|region, kept| {
        let own = share(&manual, region);
        if own > *kept && state.has(Feature::ErrorShedding) && has_manual_pool(region) {
            *kept = own;
        }
        *kept < WHOLE
    });
    [kept, larger]
}

/// Returns the committed shares with the decreases in `by_limits`, or `None` if there is no decrease. The limiter paces
/// each region, so these decreases do not wait for the changes of other regions.
fn lowered_by_limits(state: &State, [ordinary, manual]: &Shares) -> Option<Shares> {
    let [kept, kept_manual] = committed(state);
    let lowered = normalized(state, [cap_shares(kept, ordinary), cap_shares(kept_manual, manual)]);
    (lowered != committed(state)).then_some(lowered)
}

/// Returns the current shares of the regions that shed load and have a declared capacity. They are taken from the pools
/// with manual failback, whose shares a failing share has not lowered.
fn by_capacity(state: &State) -> KeptShares {
    let (declared, mut kept) = (capacities(state), state.manual_load_shedding());
    kept.retain(|region, _| declared.contains_key(region));
    kept
}

fn share(kept: &KeptShares, region: &RegionId) -> u16 {
    kept.get(region).copied().unwrap_or(WHOLE)
}

/// Caps each region's share at its value in `caps`. Used when the demand is incomplete, and to apply load limits.
pub(super) fn cap_shares(mut kept: KeptShares, caps: &KeptShares) -> KeptShares {
    for (region, cap) in caps {
        kept.entry(region.clone()).and_modify(|now| *now = (*now).min(*cap)).or_insert(*cap);
    }
    kept
}

/// Returns whether any region's share differs by more than `SHARE_TOLERANCE`, or load shedding starts or ends.
fn differs(one: &KeptShares, other: &KeptShares) -> bool {
    let differs = |region| share(one, region).abs_diff(share(other, region)) > SHARE_TOLERANCE;
    one.is_empty() != other.is_empty() || one.keys().chain(other.keys()).any(differs)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kept(parts: &[(&str, u16)]) -> KeptShares {
        parts.iter().map(|(region, kept)| (region.parse().unwrap(), *kept)).collect()
    }

    #[test]
    fn shares_do_not_grow_while_demand_is_incomplete() {
        let before = kept(&[("a", 500), ("b", 300)]);
        assert_eq!(cap_shares(kept(&[]), &before), before);
        let now = kept(&[("a", 400), ("b", 900), ("c", 700)]);
        assert_eq!(cap_shares(now, &before), kept(&[("a", 400), ("b", 300), ("c", 700)]));
    }

    #[test]
    fn only_decreases_by_limits_skip_the_interval() {
        let load_shedding = Arc::new(kept(&[("a", 800), ("b", 500)]));
        let state = State { load_shedding, ..State::default() };
        let both = |parts| [kept(parts), kept(parts)];
        assert_eq!(lowered_by_limits(&state, &both(&[("a", 900)])), None);
        let lowered = lowered_by_limits(&state, &both(&[("a", 900), ("c", 990)]));
        assert_eq!(lowered, Some(both(&[("a", 800), ("b", 500), ("c", 990)])));
    }

    #[test]
    fn only_regions_with_a_manual_pool_get_a_second_share() {
        let by_limits = [kept(&[("fra", 50)]), kept(&[("fra", 800)])];
        for (resume, manual) in [("auto", 50), ("manual", 800)] {
            let state = super::super::errors::regions_tests::two_regions(&[resume]);
            let lowered = lowered_by_limits(&state, &by_limits);
            assert_eq!(lowered, Some([kept(&[("fra", 50)]), kept(&[("fra", manual)])]));
        }
    }

    #[test]
    fn small_differences_ignored_unless_shedding_starts_or_ends() {
        for (one, other, expected) in [
            (kept(&[]), kept(&[]), false),
            (kept(&[("a", 500)]), kept(&[("a", 520)]), false),
            (kept(&[("a", 500)]), kept(&[("a", 521)]), true),
            (kept(&[("a", 500)]), kept(&[("a", 500), ("b", 979)]), true),
            (kept(&[("a", 990)]), kept(&[]), true),
            (kept(&[]), kept(&[("a", 990)]), true),
        ] {
            assert_eq!(differs(&one, &other), expected, "{one:?} {other:?}");
        }
    }
}
