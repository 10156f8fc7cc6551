//! Validation of a whole configuration, beyond the checks of individual fields.
//!
//! Nodes of every version validate a committed configuration with [`check`], so that function must never become
//! stricter. Rules that apply only to new traffic files belong in [`check_new`].

mod elections;
mod equal_regions;
mod families;
mod fences;
mod held_fallbacks;
mod host_names;
mod idle_rules;
mod names;
mod pool_groups;
mod pool_weights;
mod probing_sites;
mod region_records;
mod risks;
mod same_endpoints;
mod single_site;
mod unmonitored_failover;
mod unmonitored_limits;
mod whole;

pub use idle_rules::{declared_weights, idle_rules};
pub use risks::{aliases_to_sources, opened_pools, risks};
pub use unmonitored_failover::{forgotten_monitors, unmonitored_failovers};
pub use whole::{check, check_new, check_next, notes, warnings};
