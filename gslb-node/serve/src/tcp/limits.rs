//! Limits the number of TCP connections, in total and per source.
//!
//! At a limit, the connection that has been idle longest is closed to make room, so that silent connections cannot lock
//! out other clients. The idle time of a new connection starts when it is accepted.

use crate::config::TcpLimits;
use crate::cut_networks::network_of;
use gslb_data_path::answer::counters::Count;
use std::cell::{Cell, RefCell};
use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::net::IpAddr;
use std::rc::Rc;
use std::sync::Arc;
use tokio::sync::Notify;

/// Counters of TCP connection events. One thread writes them, and any thread may read them.
#[derive(Debug, Default)]
pub struct StreamCounters {
    pub accepted: Count,
    /// Connections that were closed immediately because a connection limit is 0.
    pub refused: Count,
    pub timed_out: Count,
    /// Idle connections that were closed to make room for new connections at a limit.
    pub displaced: Count,
    /// TLS handshakes that failed.
    pub handshake_failed: Count,
    /// Failed `accept` calls, for example because the process has no file descriptors left.
    pub accept_failed: Count,
}

/// Admits connections within the connection limits. Only the thread that accepts connections uses this type.
#[derive(Clone)]
pub(super) struct Gate {
    limits: TcpLimits,
    open: Rc<RefCell<OpenConnections>>,
    counters: Arc<StreamCounters>,
}

/// The open connections, ordered by a counter that increases with each use. A connection moves to the position of its
/// last use only when it is about to be evicted, which keeps that work off the query path.
#[derive(Default)]
struct OpenConnections {
    uses: u64,
    all: BTreeMap<u64, Rc<Connection>>,
    by_source: HashMap<Option<IpAddr>, BTreeSet<u64>>,
}

struct Connection {
    source: Option<IpAddr>,
    /// The key in [`OpenConnections`].
    position: Cell<u64>,
    last_use: Cell<u64>,
    end: Notify,
}

/// A guard that counts one admitted connection against the connection limits until the guard is dropped.
pub(super) struct Admission {
    open: Rc<RefCell<OpenConnections>>,
    connection: Rc<Connection>,
}

impl Gate {
    pub(super) fn new(limits: TcpLimits, counters: Arc<StreamCounters>) -> Self {
        Self { limits, open: Rc::default(), counters }
    }

    /// Admits a connection from `address`, evicting the longest-idle connection if a limit is reached.
    ///
    /// `address` is `None` for a proxy. A proxy serves many clients, so only the total limit applies to it.
    pub(super) fn admit(&self, address: Option<IpAddr>) -> Option<Admission> {
        if self.limits.connections == 0 || self.limits.connections_per_source == 0 {
            self.counters.refused.add();
            return None;
        }
        let source = address.map(network_of);
        let mut open = self.open.borrow_mut();
        while let Some(oldest) = open.excess(source, &self.limits).and_then(|at| open.remove(at)) {
            if oldest.position == oldest.last_use {
                oldest.end.notify_one();
                self.counters.displaced.add();
            } else {
                open.add(oldest);
            }
        }
        open.uses += 1;
        let (position, last_use, end) = (open.uses.into(), open.uses.into(), Notify::new());
        let connection = Rc::new(Connection { source, position, last_use, end });
        open.add(Rc::clone(&connection));
        self.counters.accepted.add();
        Some(Admission { open: Rc::clone(&self.open), connection })
    }
}

impl OpenConnections {
    /// Returns the first position among the connections that leave no room for another one from `source`.
    fn excess(&self, source: Option<IpAddr>, limits: &TcpLimits) -> Option<u64> {
        match self.by_source.get(&source).filter(|_| source.is_some()) {
            Some(own) if own.len() >= limits.connections_per_source => own.first().copied(),
            _ if self.all.len() >= limits.connections => self.all.keys().next().copied(),
            _ => None,
        }
    }

    fn add(&mut self, connection: Rc<Connection>) {
        let position = connection.last_use.get();
        connection.position.set(position);
        self.by_source.entry(connection.source).or_default().insert(position);
        self.all.insert(position, connection);
    }

    fn remove(&mut self, position: u64) -> Option<Rc<Connection>> {
        let connection = self.all.remove(&position)?;
        if let Entry::Occupied(mut own) = self.by_source.entry(connection.source) {
            own.get_mut().remove(&position);
            if own.get().is_empty() {
                own.remove();
            }
        }
        Some(connection)
    }
}

impl Admission {
    /// Marks the connection as recently used.
    pub(super) fn touch(&mut self) {
        let mut open = self.open.borrow_mut();
        open.uses += 1;
        self.connection.last_use.set(open.uses);
    }

    /// Waits until this connection is evicted to make room for another connection.
    pub(super) fn evicted(&self) -> impl Future<Output = ()> + use<> {
        let connection = Rc::clone(&self.connection);
        async move { connection.end.notified().await }
    }
}

impl Drop for Admission {
    fn drop(&mut self) {
        self.open.borrow_mut().remove(self.connection.position.get());
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn gate(connections: usize, connections_per_source: usize) -> Gate {
        let limits = TcpLimits { connections, connections_per_source, ..TcpLimits::default() };
        Gate::new(limits, Arc::default())
    }

    #[test]
    fn longest_idle_connection_is_evicted_at_limit() {
        let gate = gate(3, 2);
        let at = |text: &str| gate.admit(text.parse().ok()).unwrap();
        let is_evicted = |admission: &Admission| admission.evicted().now_or_never().is_some();
        let mut first = at("192.0.2.1");
        let second = at("192.0.2.200");
        first.touch();
        let third = at("192.0.2.3");
        assert!(
            is_evicted(&second),
            "a third connection from one /24 evicts the least recently used one"
        );
        assert!(!is_evicted(&first) && !is_evicted(&third));
        drop(second);
        let fourth = at("2001:db8::1");
        let fifth = at("198.51.100.1");
        assert!(is_evicted(&first), "a fourth connection exceeds the total limit");
        first.touch();
        drop(first);
        assert!(!is_evicted(&third) && !is_evicted(&fourth) && !is_evicted(&fifth));
        let Gate { counters, open, .. } = &gate;
        assert_eq!((counters.accepted.get(), counters.displaced.get()), (5, 2));
        drop((third, fourth, fifth));
        assert!(open.borrow().all.is_empty() && open.borrow().by_source.is_empty());
    }

    #[test]
    fn zero_limit_refuses_all_connections() {
        let gate = gate(0, 2);
        assert!(gate.admit("192.0.2.1".parse().ok()).is_none());
        assert_eq!(gate.counters.refused.get(), 1);
    }
}
