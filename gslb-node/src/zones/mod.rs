//! Zone data that travels over DNS: dynamic updates, and zone transfers in both directions.
//!
//! ```text
//! DNS message -> requests -> signature (TSIG) -+-> update:    RFC 2136 -> Raft
//!                                              +-> primary:   AXFR and IXFR to secondary servers
//!                                              `-> secondary: NOTIFY -> the leader transfers the zone -> Raft
//! ```
//!
//! `exchange` and `schedule` serve the requests that this node sends in either role.

mod exchange;
pub(crate) mod primary;
pub(crate) mod requests;
pub(crate) mod routes;
mod schedule;
pub(crate) mod secondary;
mod signature;
pub(crate) mod update;
pub(crate) mod warnings;

pub(crate) use primary::prepared::{Prepared, has_other_transfers};
pub(crate) use primary::sent::{PEER_PATH as SENT_PATH, Taker};
pub(crate) use secondary::notify::PEER_PATH as NOTIFIED_PATH;

use crate::zones;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Default)]
pub(crate) struct Transfers {
    prepared: Mutex<Option<Arc<Prepared>>>,
    sent: Mutex<zones::primary::sent::Sent>,
    pub(crate) notified: zones::secondary::notify::Notified,
    /// Secondaries, with their addresses, that answer no NOTIFY of this node.
    silent: Mutex<BTreeSet<(String, SocketAddr)>>,
}

impl Transfers {
    pub(crate) fn silent(&self) -> MutexGuard<'_, BTreeSet<(String, SocketAddr)>> {
        lock(&self.silent)
    }
}

fn lock<T>(of: &Mutex<T>) -> MutexGuard<'_, T> {
    of.lock().unwrap_or_else(PoisonError::into_inner)
}
