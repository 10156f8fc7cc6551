//! Commands that steer clients to other regions immediately: weights, overrides and failback.

mod active_settings;
pub(crate) mod clear;
pub(crate) mod drain;
pub(crate) mod failback;
pub(crate) mod force;
pub(crate) mod overrides;
pub(crate) mod pause_probes;
pub(crate) mod relearn;
pub(crate) mod set_weight;
pub(crate) mod shift;
mod target;
pub(crate) mod unfreeze;
pub(crate) mod weights;

pub(crate) use active_settings::active_settings;
pub(crate) use overrides::{describe_override, target, word};
