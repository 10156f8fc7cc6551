//! DNSSEC: the keys of signed zones, their rollovers, and the signatures that this node serves.
//!
//! ```text
//! key_generation -> replicated state, encrypted -> keyring -> signatures -> serving -> served_keys -> node report
//!                         ^                                                                               |
//!                         `-- leader: takes the next of the steps once all nodes serve the keys <---------'
//!                               ^-- parent_watch: the DS records at the parents -> routes, warnings
//! ```

pub(crate) mod disable;
pub(crate) mod key_generation;
pub(crate) mod keyring;
pub(crate) mod leader;
pub(crate) mod parent_watch;
pub(crate) mod routes;
mod served_keys;
pub(crate) mod signatures;
pub(crate) mod steps;
pub(crate) mod warnings;
