//! Forecasts the effect of losing each region, now and over the next 24 hours.
//!
//! ```text
//! state + measured demand --[exposure, survivors: steer each group without each region]--> cases -----------+
//! load history --[history: a typical day]--[growth: scaled to the current demand]--> growth factors ------+
//!                                                      worse: compares two forecasts <-- verdict <--------'
//! ```
//!
//! A **case** is the loss of one region. The **home** of a client class is the region that gets most of its queries
//! while everything is up. The history has only the load of regions, so a class follows the daily curve of its home.

mod cases;
mod exposure;
mod growth;
mod history;
mod survivors;
#[cfg(test)]
mod tests;
mod verdict;
mod worse;

pub use history::{DAY_S, HISTORY_DAYS, WeekLoads};
pub use worse::{new_single_region_pools, worsened_case};

use super::{Cells, Tally};
use crate::compile::prediction::{KnownResults, Reuse};
use cases::Cases;
use exposure::Exposure;
use gslb_api::RegionLossReply;
use gslb_state::State;
use std::collections::BTreeMap;
use std::sync::Arc;
use verdict::Judge;

/// The measurements that a forecast is based on.
#[derive(Clone, Debug, Default)]
pub struct LossInputs {
    pub tally: Tally,
    /// The number of members and observers whose queries are missing from `tally`.
    pub missing_nodes: usize,
    pub history: WeekLoads,
    pub now_ms: u64,
}

/// Forecasts the losses of several states from the same measurements. A state that is similar to the first one takes
/// little work.
pub struct LossForecaster {
    inputs: LossInputs,
    first: State,
    cells: Cells,
    exposures: Arc<KnownResults<Exposure>>,
}

impl LossForecaster {
    pub fn new(first: &State, inputs: LossInputs) -> Self {
        let first = without_temporary_shares(first);
        let cells = Cells::new(&inputs.tally, &first);
        let exposures = Arc::new(KnownResults::new(&first));
        Self { inputs, first, cells, exposures }
    }

    /// Forecasts the loss of each region of `state`.
    pub fn forecast(&self, state: &State) -> RegionLossReply {
        let state = without_temporary_shares(state);
        let has_same_classes = state.has_same_structure(&self.first)
            && state.continents_with_detours() == self.first.continents_with_detours();
        let cells =
            if has_same_classes { &self.cells } else { &Cells::new(&self.inputs.tally, &state) };

        let known = Reuse::new(&state, Some(Arc::clone(&self.exposures)));
        let cases = Cases::new(&state, cells, &known);
        Judge::new(&state, &self.inputs, cells, &cases).reply()
    }
}

/// Slow starts end soon, and the current load shedding does not fit the load after a loss.
fn without_temporary_shares(state: &State) -> State {
    state.without_slow_starts().with_load_shedding(BTreeMap::new())
}

/// Forecasts the loss of each region of a single state.
pub fn forecast_losses(state: &State, inputs: &LossInputs) -> RegionLossReply {
    LossForecaster::new(state, inputs.clone()).forecast(state)
}
