//! The runtime state of pools, and the names that depend on it.
//!
//! `pool_view` combines a pool with its health, weights and overrides; `subtract` adds the probe results of a node
//! that is cut off. `changed_pools` and `name_index` find the names that a change affects, and `declared_names`
//! rebuilds their tables. `shares` and `shortage` summarise the result for reports. `addresses` resolves
//! endpoints that have a host name.

pub(crate) mod addresses;
pub(super) mod changed_pools;
pub(super) mod declared_names;
mod name_index;
mod partial_weight;
pub mod pool_view;
pub(super) mod steered_records;
pub mod subtract;
