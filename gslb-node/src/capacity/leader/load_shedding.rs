//! Sheds load from regions that exceed their capacity, and aborts drills that overload a region.

use super::load_limits::LoadLimiter;
use crate::capacity::Capacity;
use crate::capacity::loads::{Demand, overload};
use crate::capacity::projection::with_region_out;
use gslb_data_path::demand::{Cells, KeptShares, capacities, spread};
use gslb_state::drill::{AbortDrill, Drill, Phase};
use gslb_state::{Command, SetLoadShedding, State};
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

pub(crate) async fn watch(capacity: &Capacity) {
    let mut states = capacity.context.cluster.watch();
    let mut last_change: Option<Instant> = None;
    let mut limiter = LoadLimiter::from_state(&states.borrow());
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        limiter.update(capacity, &state).await;
        let is_idle = capacities(&state).is_empty() && state.load_shedding.is_empty();
        if !(is_idle && limiter.shares.is_empty()) {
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
        let with_drill = with_region_out(&before, drill.id, &drill.region, drill.pool.as_ref());

        let Some(reason) = overload((cells, &before), (cells, &with_drill)) else { continue };
        let taken = u32::try_from(drill.taken.len()).unwrap_or(u32::MAX);
        capacity
            .context
            .propose_as_leader(Command::AbortDrill(AbortDrill { id: drill.id, taken, reason }))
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
    let (snapshot, by_limits) = (Arc::clone(&state), limiter.shares.clone());
    let lowered = lowered_by_limits(&state, &by_limits);
    let Demand { cells, is_complete: is_whole, .. } = demand;
    let work = move || {
        let (kept, loads) = (spread(&cells.largest(), &snapshot), cells.loads(&snapshot));
        let kept = if is_whole { kept } else { cap_shares(kept, &by_capacity(&snapshot)) };
        let kept = cap_shares(kept, &by_limits);
        let is_over = |(region, limit): (_, f64)| {
            loads.get(&region).is_some_and(|load| *load > limit * URGENT_LOAD_RATIO)
        };
        (kept, capacities(&snapshot).into_iter().any(is_over))
    };
    let Ok((kept, is_urgent)) = spawn_blocking(work).await else { return false };
    let is_due = last_change.is_none_or(|at| at.elapsed() > CHANGE_INTERVAL_MIN);
    let changes_all = differs(&kept, &state.load_shedding) && (is_urgent || is_due);
    let Some(kept) = changes_all.then_some(kept).or(lowered) else { return false };
    let reason = String::from(match &limiter.exceeded_limits {
        _ if kept.is_empty() => "load is within capacity and limits again",
        Some(exceeded) => exceeded,
        None if limiter.shares.is_empty() => "full traffic would exceed their capacity",
        None => "traffic returns in steps, as far as it fits",
    });
    tracing::warn!(?kept, reason, "load shedding changed");
    let command = Command::SetLoadShedding(SetLoadShedding { kept, reason });
    let is_committed = capacity.context.propose_as_leader(command).await;
    if is_committed && changes_all {
        *last_change = Some(Instant::now());
    }
    is_committed
}

/// Returns the committed shares with the decreases in `by_limits`, or `None` if there is no decrease. The limiter paces
/// each region, so these decreases do not wait for the changes of other regions.
fn lowered_by_limits(state: &State, by_limits: &KeptShares) -> Option<KeptShares> {
    let lowered = cap_shares(KeptShares::clone(&state.load_shedding), by_limits);
    (lowered != *state.load_shedding).then_some(lowered)
}

/// Returns the current shares of the regions that shed load and have a declared capacity.
fn by_capacity(state: &State) -> KeptShares {
    let declared = capacities(state);
    let kept = state.load_shedding.iter().filter(|(region, _)| declared.contains_key(*region));
    kept.map(|(region, kept)| (region.clone(), *kept)).collect()
}

/// Caps each region's share at its value in `caps`. Used when the demand is incomplete, and to apply load limits.
fn cap_shares(mut kept: KeptShares, caps: &KeptShares) -> KeptShares {
    for (region, cap) in caps {
        kept.entry(region.clone()).and_modify(|now| *now = (*now).min(*cap)).or_insert(*cap);
    }
    kept
}

/// Returns whether any region's share differs by more than `SHARE_TOLERANCE`, or load shedding starts or ends.
fn differs(one: &KeptShares, other: &KeptShares) -> bool {
    let full_share = 1_000;
    let share = |kept: &KeptShares, region| kept.get(region).copied().unwrap_or(full_share);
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
        assert_eq!(lowered_by_limits(&state, &kept(&[("a", 900)])), None);
        let lowered = lowered_by_limits(&state, &kept(&[("a", 900), ("c", 990)]));
        assert_eq!(lowered, Some(kept(&[("a", 800), ("b", 500), ("c", 990)])));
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
