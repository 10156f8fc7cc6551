//! The load of the regions, by the demand of all nodes. A manual change that would overload one is refused.

use super::Capacity;
use super::projection::{after, without};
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

/// A node that does not tell what it was asked for within this time is not waited for.
pub(crate) const PATIENCE: Duration = Duration::from_millis(500);
/// How old what was gathered may be.
const FRESH: Duration = Duration::from_secs(5);
/// Queries from which on shares are told by them: a share is then known to within ten points.
const ENOUGH: f64 = 100.0;

#[derive(Clone)]
pub(crate) struct Demand {
    pub(crate) cells: Arc<Cells>,
    /// The same by name and place, for a configuration that tells them apart in another way.
    pub(crate) tally: Arc<Tally>,
    /// Which nodes the queries of each country reached.
    pub(crate) arrivals: Arc<Arrivals>,
    /// Whether all did: what is missing must not pass for nothing.
    pub(crate) is_whole: bool,
}

#[derive(Default)]
pub(crate) struct Gathered(Mutex<Option<(Instant, Demand)>>);

impl Capacity {
    /// What all nodes are asked for that tell it; at most 5 s old.
    pub(crate) async fn demand(&self) -> Demand {
        let state = self.context.cluster.state();
        let mut gathered = self.cached_demand.0.lock().await;
        if let Some((at, demand)) = gathered.as_ref()
            && at.elapsed() < FRESH
            && demand.cells.config_index == state.config_index
        {
            return demand.clone();
        }
        let asked = self.asked().await;
        let (is_whole, tally) = (asked.is_whole(), Arc::new(asked.tally));
        let told = Arc::clone(&tally);
        let cells = spawn_blocking(move || Cells::new(&told, &state)).await;
        let is_whole = is_whole && cells.is_ok();
        let (cells, arrivals) = (Arc::new(cells.unwrap_or_default()), Arc::new(asked.arrivals));
        let demand = Demand { cells, tally, arrivals, is_whole };
        *gathered = Some((Instant::now(), demand.clone()));
        demand
    }

    /// What is asked for by class of clients; none: nothing is, or it was not told in time.
    pub(crate) async fn asked_lately(&self, patience: Duration) -> Option<Arc<Cells>> {
        let cells = timeout(patience, self.demand()).await.ok()?.cells;
        (cells.queries() > 0.0).then_some(cells)
    }

    /// How the regions share in a state what is asked for, per mille; none: too few have asked lately.
    pub(crate) async fn asked_shares(&self, state: &State) -> Option<BTreeMap<String, u16>> {
        let Demand { cells, .. } = self.demand().await;
        is_representative(&cells).then(|| shares_per_mille(&cells, state))
    }

    /// Refuses a change by hand that would have a region asked for more than it can take.
    pub(crate) async fn refuse_overload(&self, proposal: &Proposal) -> Result<()> {
        let command = &proposal.command;
        let declares = |config: &Config| config.regions.values().any(|r| r.capacity.is_some());
        let state = self.context.cluster.state();
        let is_declared = match command {
            Command::PutConfig(put) => declares(&put.config),
            // What it comes to may declare other capacities than are declared now.
            Command::Revert(_) => true,
            _ => moves_clients(command) && declares(&state.config),
        };
        if proposal.overrides_safety() || !is_declared {
            return Ok(());
        }
        let Demand { cells, tally, .. } = self.demand().await;
        let proposal = proposal.clone();
        let work = move || {
            // A region that starts slowly will have all its answers, whatever is changed.
            let now = state.once_started();
            let then = aimed_at(&now, &proposal)?;
            let is_other = then.config_index != now.config_index;
            let after = if is_other { &Cells::new(&tally, &then) } else { &*cells };
            overload(
                Scenario { demand: &cells, state: &now },
                Scenario { demand: after, state: &then },
            )
        };
        // Much may be asked for, and declared: off the threads that answer requests.
        let overload = spawn_blocking(work).await.unwrap_or_default();
        overload.map_or(Ok(()), |what| {
            let hint = "--plan shows where traffic would go. Admins can use --override-safety with --reason";
            Err(ApiError::refused(RefusalCode::Overload, format!("{what}\n{hint}")))
        })
    }
}

/// Returns whether there were enough queries to estimate shares from them.
pub(crate) fn is_representative(cells: &Cells) -> bool {
    cells.queries() * (cells.covers_s as f64) >= ENOUGH
}

/// Returns each region's share of the demand in a state.
pub(crate) fn shares_per_mille(cells: &Cells, state: &State) -> BTreeMap<String, u16> {
    let (all, loads) = (cells.queries().max(f64::MIN_POSITIVE), cells.loads(state));
    let share = |region: &RegionId| {
        let load = loads.get(region).copied().unwrap_or_default();
        // At most the whole.
        (load / all * 1_000.0).round() as u16
    };
    state.config.regions.keys().map(|id| (id.to_string(), share(id))).collect()
}

/// The state that a change by hand is about; none: it is refused for itself, which the state tells.
fn aimed_at(now: &State, proposal: &Proposal) -> Option<State> {
    match &proposal.command {
        // A scheduled one is not due yet by the time that was agreed last.
        Command::StartDrill(start) => Some(without(now, 0, &start.region, start.pool.as_ref())),
        _ => after(now, proposal).ok(),
    }
}

/// Whether a change by hand leads clients elsewhere by itself.
pub(crate) fn moves_clients(command: &Command) -> bool {
    matches!(
        command,
        Command::StartDrill(_)
            | Command::SetWeight(_)
            | Command::SetOverride(_)
            | Command::ClearOverride(_)
            | Command::Resume(_)
    )
}

/// A state, and the demand that it steers.
pub(crate) struct Scenario<'a> {
    pub(crate) demand: &'a Cells,
    pub(crate) state: &'a State,
}

/// That a change has regions asked for more than they can take, a line each.
pub(crate) fn overload(now: Scenario<'_>, then: Scenario<'_>) -> Option<String> {
    let over = overloaded((now.demand, now.state), (then.demand, then.state));
    let line = |(region, [now, then, most]): (_, [f64; 3])| {
        let percent = 100.0 * then / most;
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
    fn a_drill_is_looked_into_though_it_is_not_due_by_the_time_that_was_agreed_last() {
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
        assert!(after(&State::default(), &proposal).is_err());
        assert_eq!(aimed_at(&State::default(), &proposal).unwrap().drills.running.len(), 1);
    }
}
