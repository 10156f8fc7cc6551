//! The runtime state of pools, and the names that depend on it.
//!
//! `pool_view` combines a pool with its health, weights, overrides and the `rulings` of a name.
//! `changed_pools` and `name_index` find the names that a change affects, and `declared_names`
//! rebuilds their tables. `addresses` resolves endpoints that have a host name, and `degraded` removes the
//! degraded endpoints that a region can do without.

pub(crate) mod addresses;
pub(super) mod changed_pools;
pub(super) mod declared_names;
#[cfg(test)]
mod declared_names_tests;
mod degraded;
#[cfg(test)]
mod degraded_tests;
pub(super) mod families;
mod name_index;
mod partial_weight;
pub mod pool_view;
pub(super) mod rulings;
pub(super) mod steered_records;
