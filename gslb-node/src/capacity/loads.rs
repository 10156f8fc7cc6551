//! Computes the load of the regions from the demand of all nodes, and refuses manual changes that would overload a
//! region.

use super::Capacity;
use super::projection::{state_after, with_region_out};
use crate::context::{ApiError, Result};
use gslb_data_path::demand::{Arrivals, Cells, Tally, overloaded};
use gslb_model::{Config, RegionId};
use gslb_state::{Command, Proposal, RefusalCode, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout};

/// How long to wait for the demand of the other nodes.
pub(crate) const DEMAND_TIMEOUT: Duration = Duration::from_millis(500);
/// Maximum age of the cached demand.
const CACHE_MAX_AGE: Duration = Duration::from_secs(5);

#[derive(Clone)]
pub(crate) struct Demand {
    pub(crate) cells: Arc<Cells>,
    /// The demand by name and client location. It does not depend on the configuration, so it can be used to compute
    /// `cells` (the demand by group of clients) for another configuration.
    pub(crate) tally: Arc<Tally>,
    /// Which nodes the queries of each country reached.
    pub(crate) arrivals: Arc<Arrivals>,
    /// Whether all nodes reported their demand. A missing report must not be mistaken for zero demand.
    pub(crate) is_complete: bool,
}

#[derive(Default)]
pub(crate) struct DemandCache(Mutex<Option<(Instant, Demand)>>);

impl Capacity {
    /// Returns the demand of all nodes that report it. The result is cached for 5 s.
    pub(crate) async fn demand(&self) -> Demand {
        self.cached_demand_if(|_| true).await
    }

    /// Like [`Self::demand`], but includes the queries that the members have answered until now.
    pub(crate) async fn fresh_demand(&self) -> Demand {
        self.cached_demand_if(|_| false).await
    }

    /// Returns the demand for a safety check. A cached demand with too few queries would pass the check although
    /// traffic has arrived since, so it is collected again, unless that would wait for an unresponsive node.
    async fn demand_for_check(&self) -> Demand {
        self.cached_demand_if(|demand| demand.cells.is_representative() || !demand.is_complete)
            .await
    }

    /// Returns the cached demand if it is recent and usable. Otherwise collects the demand, and caches it.
    async fn cached_demand_if(&self, is_usable: fn(&Demand) -> bool) -> Demand {
        let state = self.context.cluster.state();
        let mut cached = self.cached_demand.0.lock().await;
        if let Some((at, demand)) = cached.as_ref()
            && at.elapsed() < CACHE_MAX_AGE
            && is_usable(demand)
            && demand.cells.config == state.config_revision()
        {
            return demand.clone();
        }
        let collected = self.collect_demand().await;
        let (is_complete, tally) = (collected.is_complete(), Arc::new(collected.tally));
        let shared_tally = Arc::clone(&tally);
        let cells = spawn_blocking(move || Cells::new(&shared_tally, &state)).await;
        let is_complete = is_complete && cells.is_ok();
        let (cells, arrivals) = (Arc::new(cells.unwrap_or_default()), Arc::new(collected.arrivals));
        let demand = Demand { cells, tally, arrivals, is_complete };
        *cached = Some((Instant::now(), demand.clone()));
        demand
    }

    /// Returns the recent demand by client class, which is a group of clients that a policy steers alike. Returns
    /// `None` if there were no queries or collecting the demand timed out.
    pub(crate) async fn recent_demand(&self, time_limit: Duration) -> Option<Arc<Cells>> {
        let cells = timeout(time_limit, self.demand()).await.ok()?.cells;
        (cells.queries() > 0.0).then_some(cells)
    }

    /// Returns each region's share of the recent demand in `state`, in per mille. Returns `None` if there were too few
    /// queries.
    pub(crate) async fn measured_shares(&self, state: &State) -> Option<BTreeMap<String, u16>> {
        let Demand { cells, .. } = self.demand_for_check().await;
        cells.is_representative().then(|| shares_per_mille(&cells, state))
    }

    /// Refuses a manual change that would push a region over its capacity.
    pub(crate) async fn refuse_overload(&self, proposal: &Proposal) -> Result<()> {
        let command = &proposal.command;
        let declares = |config: &Config| config.regions.values().any(|r| r.capacity.is_some());
        let state = self.context.cluster.effective_state();
        let is_declared = match command {
            Command::PutConfig(put) => declares(&put.config),
            // Always check a rollback, because the restored configuration may declare capacities that the current
            // configuration lacks.
            Command::Revert(_) => true,
            _ => moves_clients(command) && declares(&state.config),
        };
        if proposal.overrides_safety() || !is_declared {
            return Ok(());
        }
        let Demand { cells, tally, .. } = self.demand_for_check().await;
        let proposal = proposal.clone();
        let work = move || {
            // Treat slow starts as finished: those regions will get their full traffic regardless of this change.
            let now = state.without_slow_starts();
            let then = resulting_state(&now, &proposal)?;
            let config_changed = then.config_index != now.config_index;
            let after = if config_changed { &Cells::new(&tally, &then) } else { &*cells };
            overload(
                Scenario { demand: &cells, state: &now },
                Scenario { demand: after, state: &then },
            )
        };
        // This is slow with high demand or a large configuration, so use the blocking pool.
        let overload = spawn_blocking(work).await.unwrap_or_default();
        overload.map_or(Ok(()), |message| {
            let hint = "--plan shows where traffic would go. Admins can use --override-safety with --reason";
            Err(ApiError::refused(RefusalCode::Overload, format!("{message}\n{hint}")))
        })
    }
}

/// Returns each region's share of the demand in a state.
pub(crate) fn shares_per_mille(cells: &Cells, state: &State) -> BTreeMap<String, u16> {
    let (all, loads) = (cells.queries().max(f64::MIN_POSITIVE), cells.loads(state));
    let share = |region: &RegionId| {
        let load = loads.get(region).copied().unwrap_or_default();
        // The load never exceeds the total, so the result is at most 1,000.
        (load / all * 1_000.0).round() as u16
    };
    state.config.regions.keys().map(|id| (id.to_string(), share(id))).collect()
}

/// Returns the state that a manual change leads to. Returns `None` if the state machine will refuse the change anyway.
fn resulting_state(now: &State, proposal: &Proposal) -> Option<State> {
    match &proposal.command {
        // Take the drill's region out of service directly. Applying the command would not start a scheduled drill: the
        // command uses the last committed cluster time, at which the drill is not due yet.
        Command::StartDrill(start) => {
            Some(with_region_out(now, 0, &start.region, start.pool.as_ref()))
        }
        _ => state_after(now, proposal).ok(),
    }
}

/// Returns whether a manual command other than a configuration change steers clients to other regions.
pub(crate) fn moves_clients(command: &Command) -> bool {
    matches!(
        command,
        Command::StartDrill(_)
            | Command::SetWeight(_)
            | Command::SetOverride(_)
            | Command::ClearOverride(_)
            | Command::OverrideAddresses(_)
            | Command::Resume(_)
    )
}

/// A replicated state, together with the query demand that is assumed for that state.
pub(crate) struct Scenario<'a> {
    pub(crate) demand: &'a Cells,
    pub(crate) state: &'a State,
}

/// Describes the regions that a change would overload, one per line. Returns `None` if there are none.
pub(crate) fn overload(now: Scenario<'_>, then: Scenario<'_>) -> Option<String> {
    let over = overloaded((now.demand, now.state), (then.demand, then.state));
    let line = |(region, [now, then, limit]): (_, [f64; 3])| {
        let percent = 100.0 * then / limit;
        format!(
            "{region} would get {then:.1} answers a second, {percent:.0} % of its capacity (now {now:.1})"
        )
    };
    let lines: Vec<String> = over.into_iter().map(line).collect();
    (!lines.is_empty()).then(|| lines.join("\n"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::drill::StartDrill;

    #[test]
    fn scheduled_drill_is_checked_before_it_is_due() {
        let start = StartDrill {
            region: "fra".parse().unwrap(),
            pool: None,
            for_ms: 60_000,
            ramp_ms: 1_000,
            abort_if: None,
            reason: "weekly".to_owned(),
            due: Some(("weekly".to_owned(), 1)),
        };
        let proposal = Proposal::from(Command::StartDrill(start));
        assert!(state_after(&State::default(), &proposal).is_err());
        assert_eq!(resulting_state(&State::default(), &proposal).unwrap().drills.running.len(), 1);
    }
}
