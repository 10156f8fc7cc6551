//! The cluster's role as the primary for other DNS servers.
//!
//! ```text
//! state -> prepared: steered answers, keys -> transfer -> messages -> sent: the base of the next IXFR
//!             `-> serials (leader): raises a serial -> notify: NOTIFY to each secondary, until it answers
//! ```

mod messages;
pub(crate) mod notify;
pub(crate) mod prepared;
pub(crate) mod sent;
pub(crate) mod serials;
pub(crate) mod transfer;
