//! Sheds load from regions that exceed their capacity or their limits, and commits the shares that they keep.

use super::drill_aborts::abort_overloading_drills;
use super::load_limits::LoadLimiter;
use super::shares::{
    SHARE_TOLERANCE, Shares, cap_shares, committed, differs, lowered_by_limits, normalized,
    share_of,
};
use crate::capacity::Capacity;
use crate::capacity::loads::Demand;
use gslb_data_path::demand::{Cells, KeptShares, KeptTraffic, capacities, spread};
use gslb_model::percent::format_per_mille;
use gslb_state::{Command, SetLoadShedding, State};
use std::iter::zip;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::{JoinError, spawn_blocking};
use tokio::time::{Instant, timeout};

/// Interval between checks while the state does not change.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum interval between changes of load shedding that are not urgent.
const CHANGE_INTERVAL_MIN: Duration = Duration::from_secs(60);
/// Ratio of demand to capacity above which a region sheds load immediately.
const URGENT_LOAD_RATIO: f64 = 1.02;

/// Keeps the committed shares within the capacities and limits, for as long as this node is the leader. Each round
/// takes the steps of the limits, and then aborts the drills that overload a region. It proposes new shares only if
/// there is no such drill.
pub(crate) async fn watch(capacity: &Capacity) {
    let mut states = capacity.context.cluster.watch();
    let mut last_change: Option<Instant> = None;
    let mut planner = Planner::default();
    let mut limiter = LoadLimiter::from_state(&states.borrow());
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let has_error_step = limiter.update(capacity, &state).await;
        if has_error_step {
            // The steps away from failed requests and back have their own pace.
            last_change = None;
        }

        let is_idle = capacities(&state).is_empty() && state.load_shedding.is_empty();
        if !is_idle || limiter.is_shedding() {
            // The end of a drill may remove the overload, so load shedding waits for the next state.
            let demand = capacity.demand().await;
            let has_aborted = abort_overloading_drills(capacity, &demand.cells, &state).await;
            if !has_aborted {
                let inputs = Inputs { state, demand, by_limits: limiter.shares() };
                let is_committed =
                    shed_load(capacity, inputs, &limiter, &mut planner, &mut last_change).await;
                if is_committed {
                    limiter.exceeded_limits = None;
                }
            }
        }

        if let Ok(Err(_closed)) = timeout(POLL_INTERVAL, states.changed()).await {
            return;
        }
    }
}

/// Proposes new traffic shares if they differ enough from the committed shares. A change that is not urgent waits for
/// the minimum interval between changes, unless it is a step of a region that exceeds a limit. Returns whether a
/// proposal succeeded.
async fn shed_load(
    capacity: &Capacity,
    inputs: Inputs,
    limiter: &LoadLimiter,
    planner: &mut Planner,
    last_change: &mut Option<Instant>,
) -> bool {
    let lowered = lowered_by_limits(&inputs.state, &inputs.by_limits);
    let state = Arc::clone(&inputs.state);
    let cells = Arc::clone(&inputs.demand.cells);
    let Ok(plan) = planner.plan(inputs).await else { return false };

    let is_due = last_change.is_none_or(|at| at.elapsed() > CHANGE_INTERVAL_MIN);
    if let Some(plan) = plan.filter(|plan| plan.is_urgent || is_due) {
        let is_committed = propose(capacity, &state, cells, plan.shares, limiter).await;
        if is_committed {
            *last_change = Some(Instant::now());
        }
        return is_committed;
    }

    // The limiter paces each region, so its decreases do not wait for the changes of other regions.
    let Some(lowered) = lowered else { return false };
    propose(capacity, &state, cells, lowered, limiter).await
}

/// Logs and proposes new shares. Returns whether they were committed.
async fn propose(
    capacity: &Capacity,
    state: &State,
    cells: Arc<Cells>,
    [kept, manual]: Shares,
    limiter: &LoadLimiter,
) -> bool {
    let mut reason = reason_for(&kept, limiter).to_owned();
    let planned = state.with_load_shedding(kept.clone());
    if let Ok(Some(staying)) = spawn_blocking(move || describe_staying(&cells, &planned)).await {
        reason = format!("{reason}; {staying}");
    }
    tracing::warn!(?kept, reason, "load shedding changed");

    // The command has a second share only for the regions in which the two differ.
    let mut manual_shares = KeptShares::new();
    for (region, share) in &kept {
        if manual.get(region) != Some(share) {
            manual_shares.insert(region.clone(), share_of(&manual, region));
        }
    }

    let command = Command::SetLoadShedding(SetLoadShedding { kept, reason, manual_shares });
    capacity.context.propose_automatic(command).await
}

/// Describes why the shares change to `kept`.
fn reason_for<'l>(kept: &KeptShares, limiter: &'l LoadLimiter) -> &'l str {
    if kept.is_empty() {
        "load is within capacity and limits again"
    } else if let Some(exceeded) = &limiter.exceeded_limits {
        exceeded
    } else if limiter.is_shedding() {
        "traffic returns in steps, as far as it fits"
    } else {
        "full traffic would exceed their capacity"
    }
}

/// Describes the region that keeps the most traffic beyond its share in `planned`. The summary of the command has only
/// the shares, which apply to the clients that can move.
fn describe_staying(cells: &Cells, planned: &State) -> Option<String> {
    let traffic = KeptTraffic::new(cells, planned);
    let excesses = planned.load_shedding.iter().filter_map(|(region, set)| {
        Some((region, traffic.under_load(planned, region)?.checked_sub(*set)?))
    });
    let (region, excess) = excesses.max_by_key(|(_, excess)| *excess)?;
    if excess <= SHARE_TOLERANCE {
        return None;
    }

    let kept = format_per_mille(traffic.under_load(planned, region)?);
    Some(format!("some clients cannot move, so {region} keeps {kept} of its traffic"))
}

/// Everything that a [`Plan`] depends on.
struct Inputs {
    state: Arc<State>,
    demand: Demand,
    /// The largest shares that the limits allow.
    by_limits: Shares,
}

/// Keeps the last plan. The demand changes only every few seconds, and a plan examines every name in use.
#[derive(Default)]
struct Planner {
    last: Option<(Inputs, Option<Plan>)>,
}

impl Planner {
    /// Returns the result of [`Plan::new`], and computes it only if an input has changed.
    async fn plan(&mut self, inputs: Inputs) -> Result<Option<Plan>, JoinError> {
        if let Some((known, plan)) = &self.last
            && Arc::ptr_eq(&known.state, &inputs.state)
            && Arc::ptr_eq(&known.demand.cells, &inputs.demand.cells)
            && known.by_limits == inputs.by_limits
        {
            return Ok(plan.clone());
        }

        let (plan, inputs) = spawn_blocking(move || (Plan::new(&inputs), inputs)).await?;
        self.last = Some((inputs, plan.clone()));
        Ok(plan)
    }
}

/// The shares that fit the current demand.
#[derive(Clone)]
struct Plan {
    shares: Shares,
    /// Whether a region is clearly above its capacity with the committed shares.
    is_urgent: bool,
}

impl Plan {
    /// Computes the shares with which the demand fits the capacities, and which do not exceed `by_limits`. Returns
    /// `None` if they differ too little from the committed shares to be worth a proposal. This is too slow for an async
    /// task.
    ///
    /// If the demand cannot fit, the shares overload the regions by the same factor. While the demand is incomplete, no
    /// region with a capacity gets traffic back.
    fn new(Inputs { state, demand, by_limits }: &Inputs) -> Option<Self> {
        let largest = demand.cells.largest();
        let [ordinary_caps, manual_caps] = by_limits;
        let ordinary = fitting_shares(state, &largest, demand.is_complete, ordinary_caps);
        let manual = if manual_caps == ordinary_caps {
            ordinary.clone()
        } else {
            fitting_shares(state, &largest, demand.is_complete, manual_caps)
        };

        let shares = normalized(state, [ordinary, manual]);
        let before = committed(state);
        let is_different = zip(&shares, &before).any(|(planned, before)| differs(planned, before));
        is_different.then(|| Self { shares, is_urgent: has_urgent_overload(state, &demand.cells) })
    }
}

/// Returns the shares with which the demand in `cells` fits the capacities, or else overloads the regions evenly. They
/// do not exceed `caps`. Without complete demand, regions with a capacity keep at most their committed share.
fn fitting_shares(
    state: &State,
    cells: &Cells,
    is_demand_complete: bool,
    caps: &KeptShares,
) -> KeptShares {
    let kept = cap_shares(spread(cells, state, caps), caps);
    if is_demand_complete {
        return kept;
    }

    // Traffic returns only while all nodes report their queries.
    cap_shares(kept, &committed_by_capacity(state))
}

/// Returns the committed shares of the regions that shed load and have a declared capacity. They are taken from the
/// pools with manual failback, whose shares a failing share has not lowered.
fn committed_by_capacity(state: &State) -> KeptShares {
    let declared = capacities(state);
    let mut kept = state.manual_load_shedding();
    kept.retain(|region, _| declared.contains_key(region));
    kept
}

/// Returns whether the load of a region exceeds its capacity by more than `URGENT_LOAD_RATIO` allows.
fn has_urgent_overload(state: &State, cells: &Cells) -> bool {
    let loads = cells.loads(state);
    capacities(state).into_iter().any(|(region, capacity)| {
        loads.get(&region).is_some_and(|load| *load > capacity * URGENT_LOAD_RATIO)
    })
}
