//! The DNS listeners of this node, and the statistics of the queries that they answer.
//!
//! ```text
//! serving set, cookies -> server (gslb-serve) -> counters -> answer_rates, metrics, warnings, xdp
//!                                            `-> sampled queries -> sampler -> capacity, signing order, used_names
//!                                                                      `-> servfail -> node reports -> cluster_servfail
//! ```

pub(crate) mod answer_rates;
pub(crate) mod cluster_servfail;
pub(crate) mod cookies;
pub(crate) mod metrics;
mod pool_answers;
pub(crate) mod sampled_answers;
pub(crate) mod sampler;
pub(crate) mod server;
mod servfail;
pub(crate) mod used_names;
pub(crate) mod warnings;
pub(crate) mod xdp;
