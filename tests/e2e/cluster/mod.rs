//! Tests of cluster administration: membership, certificates, access, backups and upgrades.
//!
//! The tests change a running cluster with `gslbctl`, then check the state and the answers of its nodes.

mod access;
mod audit_trail;
mod backups;
mod backups_with_geoip;
mod certificates;
mod downgrade;
mod held_names;
mod joining;
mod lost_volumes;
mod members;
mod moves;
mod name_servers;
mod observers;
mod rolling_upgrades;
mod single_sign_on;
pub(crate) mod witness;
