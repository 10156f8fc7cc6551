//! Keeps the serving set up to date, in two lanes.
//!
//! ```text
//! health, drains, weights --> fast lane: active structure + latest traffic state --> publish
//!                                  | clone                            ^ swap, with the current health
//!                                  v                                  |
//! configuration, records,  --> build lane: the whole serving set, on a background thread
//! keys, latency, GeoIP data
//! ```
//!
//! One loop ([`Lanes`]) runs the steps of the fast lane, and starts and activates the builds. It never waits for a
//! build, and it signs in small portions, so a failover waits for one short step at most.

mod build_lane;
mod compiled;
pub(crate) mod freshness;
mod inputs;
mod lanes;
mod signing_pace;
mod upkeep;
pub(crate) mod warnings;

pub(crate) use inputs::Sources;
pub(crate) use lanes::Lanes;
