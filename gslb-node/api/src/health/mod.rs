//! JSON types for health checks and drills.
//!
//! `probes` has the measurements of each node, `endpoints` the results by endpoint, and `state` the resulting health
//! state. `drill` reports simulated failures.

mod drill;
mod endpoints;
mod probes;
mod schedule;
mod state;

pub use drill::*;
pub use endpoints::*;
pub use probes::*;
pub use schedule::*;
pub use state::*;
