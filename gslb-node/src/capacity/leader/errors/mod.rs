//! Moves traffic away from failed requests, for as long as that helps the clients.
//!
//! ```text
//! degrade = "auto" -> pools ---+-> sites: the decisions that depend on other sites
//! limits.errors -> regions ----'     `-> site: whether one site fails, and what it remembers of earlier moves
//!                                          |-> meter, flow: the requests and errors that load balancers have counted
//!                                          |-> receivers: whether other sites fail the moved requests too
//!                                          `-> shedding: the steps of one move, and its end
//! ```
//!
//! A *site* is a region in one pool for `"auto"`, and a whole region for `limits.errors`. A *move* lasts from the first
//! step away from a site until all of its traffic is back. `docs/degradation-rules.md` describes the behaviour,
//! and `shedding` has the sizes of the steps.
//!
//! Apart from `pools::watch`, all of this is pure. Its memory lasts as long as the leader, and the next leader continues
//! from the committed shares.

mod flow;
mod meter;
pub(crate) mod pools;
#[cfg(test)]
mod pools_tests;
mod receivers;
pub(super) mod regions;
#[cfg(test)]
pub(super) mod regions_tests;
mod shedding;
mod site;
mod sites;

pub(crate) use shedding::is_trial_share;
