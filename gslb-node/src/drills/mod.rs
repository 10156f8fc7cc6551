//! Drills, which take a region or site out of service on purpose. `control::changes` starts and stops them.
//!
//! ```text
//! schedules -> leader: starts due drills, aborts on a condition or harm, records each step -> Raft -> reports
//! each node: counts, counter -> node reports -> measurements: sums each period -> Raft -> result -> reports
//! ```

mod counted_names;
mod counter;
pub(crate) mod counts;
mod harm;
pub(crate) mod leader;
pub(crate) mod measurements;
pub(crate) mod reports;
mod result;
pub(crate) mod schedules;
pub(crate) mod warnings;

use crate::telemetry::Exposition;
use gslb_state::State;
use std::fmt;

pub(crate) fn write_metrics(state: &State, out: &mut Exposition<'_>) -> fmt::Result {
    let drills = state.drills.running.values().map(|drill| {
        let pool = drill.pool.as_ref().map_or_else(String::new, ToString::to_string);
        let (id, region) = (drill.id.to_string(), drill.region.to_string());
        let labels = vec![("drill", id), ("region", region), ("pool", pool)];
        (labels, f64::from(drill.keep) / 1_000.0)
    });
    let help = "Running drills, and the share of its traffic that the region keeps";
    out.gauges("drill_kept_ratio", help, drills)
}
