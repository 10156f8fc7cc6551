//! Tests of traffic steering.
//!
//! The tests set weights, GeoIP data, RTTs and capacities, then check which region each client receives.

mod by_address;
mod capacity;
mod dials;
mod drills;
pub(crate) mod geoip;
pub(crate) mod geoip_updates;
mod latency;
mod latency_reporter;
mod measured;
mod next_choice;
mod pools;
mod region_loss;
mod same_answer;
mod sticky;
mod table_cache;
