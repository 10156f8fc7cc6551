//! Predicts the traffic shares while a region is out of service, using the same code that steers real queries.

use super::Capacity;
use crate::context::{ApiError, Result};
use gslb_api::{Basis, TrafficShares};
use gslb_state::drill::{Drill, Test};
use gslb_state::{Command, ServedState, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Returns a copy of the state in which a drill has taken its region out of service.
pub(crate) fn with_region_out(now: &State, drill: Drill) -> State {
    let mut state = now.clone();
    Arc::make_mut(&mut state.drills).running.insert(drill.id, Drill { keep: 0, ..drill });
    state
}

/// Returns the states before and after a change, once all slow starts have finished and a new drill has taken its region
/// out of service.
pub(crate) fn settled(
    before: &ServedState,
    after: &ServedState,
    command: &Command,
) -> [ServedState; 2] {
    let before = before.derive(|state| state.without_slow_starts());
    let after = match command {
        Command::StartDrill(start) => {
            before.derive(|state| with_region_out(state, start.effect(state)))
        }
        _ => after.derive(|state| state.without_slow_starts()),
    };
    [before, after]
}

impl Capacity {
    /// Returns each region's share of the load in `state`. With too few queries, every country counts equally.
    pub(crate) async fn project(&self, state: State) -> Result<TrafficShares> {
        let (measured, uniform) =
            (self.demand_for_check().await.cells, Arc::clone(&self.uniform_demand));
        let work = move || {
            let basis = Basis::of_prediction(measured.is_representative());
            let cells = if basis == Basis::Assumed { uniform.cells(&state) } else { measured };
            let (all, loads) = (cells.queries().max(f64::MIN_POSITIVE), cells.loads(&state));
            let share = |id| (loads.get(id).unwrap_or(&0.0) / all * 1_000.0).round() as u16;
            let shares: BTreeMap<_, _> =
                state.config.regions.keys().map(|id| (id.to_string(), share(id))).collect();
            TrafficShares::new(basis, shares)
        };
        spawn_blocking(work).await.map_err(ApiError::internal)
    }
}

/// Describes the first share condition whose threshold is exceeded, including the actual share.
pub(crate) fn exceeded_share(tests: &[Test], shares: &TrafficShares) -> Option<String> {
    let (basis, shares) = shares.parts();
    tests.iter().find_map(|test| {
        let Test::Share(region, threshold) = test else { return None };
        let share = shares.get(region.as_str()).copied().unwrap_or(0);
        let is_over = share > u16::from(*threshold) * 10;
        is_over.then(|| basis.label(&format!("{test}: it is {}.{}%", share / 10, share % 10)))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_state::drill::Condition;

    #[test]
    fn exceeded_share_is_reported_with_its_value() {
        let condition: Condition = "healthy(fra)<50% or share(iad)>60%".parse().unwrap();
        let shares = |iad: u16| {
            TrafficShares::new(Basis::Forecast, BTreeMap::from([("iad".to_owned(), iad)]))
        };
        assert_eq!(exceeded_share(condition.tests(), &shares(600)), None);
        let message = exceeded_share(condition.tests(), &shares(601));
        assert_eq!(
            message.as_deref(),
            Some("share(iad)>60%: it is 60.1% (forecast from sampled queries)")
        );
        assert_eq!(exceeded_share(condition.tests(), &TrafficShares::default()), None);
    }
}
