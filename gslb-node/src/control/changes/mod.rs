//! What operators change: each request becomes one command, and the reply says what it did.

mod already_removed;
pub(crate) mod effect;
pub(crate) mod make;
pub(crate) mod plan;
mod prior_state;
pub(crate) mod routes;
pub(crate) mod safety_rule;
mod shared_addresses;
pub(crate) mod staying;
pub(crate) mod summaries;
mod weights_and_overrides;
