//! The cluster's role as the primary for other DNS servers.
//!
//! Nodes answer transfer requests, and keep the zone copies that they sent as the base for the next IXFR. The leader
//! raises a zone's serial when its steered answers or signatures change. Members then send a NOTIFY to each secondary.
//!
//! ```text
//! state -> prepared: steered answers, keys -> transfer -> messages -> sent: the base of the next IXFR
//!             `-> serials (leader): raises a serial -> notify: NOTIFY to each secondary, until it answers
//!                                                  `-> watch: checks that each secondary follows
//! ```
//!
//! For secondaries that follow health, the leader commits the answers of `failover` with the serial, as `pacing` allows.

mod drilled_copies;
pub(crate) mod failed_copies;
mod failover;
pub(crate) mod fenced_copies;
mod messages;
pub(crate) mod notify;
mod pacing;
pub(crate) mod prepared;
mod remote;
pub(crate) mod sent;
pub(crate) mod serials;
pub(crate) mod transfer;
pub(crate) mod watch;
