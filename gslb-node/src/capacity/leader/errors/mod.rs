//! Moves traffic away from failed requests, for as long as that helps the clients.
//!
//! ```text
//! degrade = "auto" -> pools ---+-> sites: when a move starts, and what a site remembers of earlier moves
//! limits.errors -> regions ----'     |-> meter: the requests and errors that load balancers have counted
//!                                    |-> receivers: whether other sites fail the moved requests too
//!                                    `-> shedding: the steps of one move, and its end
//! ```
//!
//! A *site* is a region in one pool for `"auto"`, and a whole region for `limits.errors`. Apart from `pools::watch`, all
//! of this is pure. Its memory lasts as long as the leader, and the next leader continues from the committed shares.

mod meter;
pub(crate) mod pools;
#[cfg(test)]
mod pools_tests;
mod receivers;
pub(super) mod regions;
#[cfg(test)]
pub(super) mod regions_tests;
mod shedding;
mod sites;
