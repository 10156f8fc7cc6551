//! Forecasts the effect of losing each region, now and over the next 24 hours.
//!
//! ```text
//! state + measured demand --[cases, survivors: steer without each region]--> moved load, unserved names --+
//! load history --[history: a typical day]--[growth: scaled to the current demand]--> growth factors ------+
//!                                                      worse: compares two forecasts <-- verdict <--------'
//! ```
//!
//! A **case** is the loss of one region. The **home** of a client class is the region that gets most of its queries
//! while everything is up. The history has only the load of regions, so a class follows the daily curve of its home.

mod cases;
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
use cases::Cases;
use gslb_api::RegionLossReply;
use gslb_state::State;
use std::collections::BTreeMap;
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

/// Forecasts the loss of each region of `state`.
pub fn forecast_losses(state: &State, inputs: &LossInputs) -> RegionLossReply {
    // Slow starts end soon, and the current load shedding does not fit the load after a loss.
    let state = state.without_slow_starts().with_load_shedding(BTreeMap::new());
    let cells = Cells::new(&inputs.tally, &state);
    let cases = Cases::new(&state, &cells);
    Judge::new(&state, inputs, &cells, &cases).reply()
}
