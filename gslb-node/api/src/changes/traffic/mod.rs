//! Requests that move traffic: weights, splits, shifts, overrides, failback, confirmations, GeoIP data and latency tables.
//!
//! Each file validates the fields of a request and converts them into a command for the replicated state.

pub(super) mod accept;
pub(super) mod acknowledge;
pub(super) mod clear;
pub(super) mod confirm;
pub(super) mod geoip;
pub(super) mod hold_latency;
pub(super) mod override_request;
pub(super) mod pause_probes;
pub(super) mod relearn;
pub(super) mod resume;
pub(super) mod shift;
pub(super) mod split;
mod unclear_weight;
pub(super) mod weight;
