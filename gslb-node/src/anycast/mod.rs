//! Anycast: the node announces the service addresses to its routers while it answers there.
//!
//! ```text
//! own answers --> health (rise, fall) --> report --> agreed: which sites stay announced
//!                        |                                       |
//!                        '--------> decision <-------------------'
//!                                      |  ^
//!                                      |  '-- other sites: whether one of them stays
//!                        a BGP session to each router: announced, draining or withdrawn
//! ```
//!
//! IPv4 and IPv6 are checked and announced apart; the cluster agrees on nodes, which fail if both do.
//!
//! When the process ends, so do its TCP connections, and the routes with them. A lost leader, stale state and dead
//! endpoints are no reason to withdraw: only answers that fail are, and what operators set.

mod announcer;
mod arrivals;
mod bgp;
mod decision;
mod drain;
mod health;
pub(crate) mod leader;
mod levels;
mod other_sites;
mod own_addresses;
mod own_answers;
mod reporting;
mod routing;
pub(crate) mod status;
pub(crate) mod warnings;

pub use announcer::{Announcer, Parts};
pub use health::OwnHealth;
pub use reporting::forget_routes;
