//! What a node knows of zone transfers beside the agreed state.
//!
//! ```text
//! state -> prepared: steered names by client, keys -> copy of a zone -> dns_requests::transfer -> sent: for the next IXFR
//! NOTIFY of a primary at any member -> notified, at the leader -> leader::secondary_zones
//! ```

mod notified;
mod prepared;
mod sent;

pub(crate) use notified::PEER_PATH as NOTIFIED_PATH;
pub(crate) use prepared::{Prepared, has_other_transfers};
pub(crate) use sent::{PEER_PATH as SENT_PATH, Taker};

use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

#[derive(Default)]
pub(crate) struct Transfers {
    prepared: Mutex<Option<Arc<Prepared>>>,
    sent: Mutex<sent::Sent>,
    pub(crate) notified: notified::Notified,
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
