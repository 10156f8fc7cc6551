//! Tracks the open connections of a listener, and limits them per source and in total. At the total limit, the source
//! with the most connections loses one connection, preferably an idle one.
//!
//! ```text
//!  accepted  --> source at its limit? close its longest-idle connection, or refuse if none is idle
//!            --> total at the limit?  close the longest-idle connection of the source with the most
//! ```

use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::Arc;
use tokio::sync::Notify;

const CONNECTIONS_MAX: usize = 512;
/// Maximum number of connections from one source, as defined by [`source_of`].
const PER_SOURCE_MAX: usize = 128;

#[derive(Clone, Default)]
pub(crate) struct ConnectionSlots(Arc<Mutex<ConnectionTable>>);

#[derive(Default)]
struct ConnectionTable {
    /// Logical clock that advances with each connection and each request.
    clock: u64,
    open: HashMap<u64, OpenConnection>,
}

struct OpenConnection {
    source: IpAddr,
    /// Logical time at which the connection last began or finished a request.
    last_active: u64,
    active_requests: u32,
    end: Arc<Notify>,
}

/// A guard that counts one open connection against the connection limits until the guard is dropped.
pub(crate) struct ConnectionSlot {
    number: u64,
    slots: ConnectionSlots,
    end: Arc<Notify>,
}

pub(crate) struct RequestGuard(Arc<ConnectionSlot>);

impl ConnectionSlots {
    fn table(&self) -> MutexGuard<'_, ConnectionTable> {
        self.0.lock()
    }

    /// Admits a new connection, evicting another connection if a limit is reached. Returns `None` if the source is at
    /// its limit and all of its connections are busy.
    pub(crate) fn admit(&self, from: IpAddr) -> Option<ConnectionSlot> {
        let source = source_of(from);
        let mut table = self.table();
        let source_count = table.open.values().filter(|open| open.source == source).count();
        if source_count >= PER_SOURCE_MAX {
            let (number, is_busy) = table.eviction_candidate(source)?;
            if is_busy {
                return None;
            }
            table.evict(number);
        } else if table.open.len() >= CONNECTIONS_MAX {
            let (number, _) =
                table.largest_source().and_then(|largest| table.eviction_candidate(largest))?;
            table.evict(number);
        }
        table.clock += 1;
        let (number, end) = (table.clock, Arc::new(Notify::new()));
        table.open.insert(
            number,
            OpenConnection {
                source,
                last_active: number,
                active_requests: 0,
                end: Arc::clone(&end),
            },
        );
        Some(ConnectionSlot { number, slots: self.clone(), end })
    }
}

impl ConnectionTable {
    /// Returns the connection of `source` to evict first, and whether that connection is busy.
    fn eviction_candidate(&self, source: IpAddr) -> Option<(u64, bool)> {
        let connections = self.open.iter().filter(|(_, open)| open.source == source);
        let first =
            connections.min_by_key(|(_, open)| (open.active_requests > 0, open.last_active));
        first.map(|(number, open)| (*number, open.active_requests > 0))
    }

    /// Returns the source with the most connections. A tie goes to the source with the longest-idle connection.
    fn largest_source(&self) -> Option<IpAddr> {
        let mut counts: HashMap<IpAddr, (usize, u64)> = HashMap::new();
        for open in self.open.values() {
            let (count, last) = counts.entry(open.source).or_insert((0, u64::MAX));
            (*count, *last) = (*count + 1, open.last_active.min(*last));
        }
        let largest = counts.into_iter().max_by_key(|(_, (count, last))| (*count, u64::MAX - last));
        largest.map(|(source, _)| source)
    }

    fn evict(&mut self, number: u64) {
        if let Some(open) = self.open.remove(&number) {
            open.end.notify_one();
        }
    }

    fn record_activity(&mut self, number: u64, change: impl Fn(u32) -> u32) {
        self.clock += 1;
        let now = self.clock;
        if let Some(open) = self.open.get_mut(&number) {
            (open.last_active, open.active_requests) = (now, change(open.active_requests));
        }
    }
}

impl ConnectionSlot {
    /// Waits until this connection is evicted to make room for another connection.
    pub(crate) async fn evicted(&self) {
        self.end.notified().await;
    }

    /// Marks the connection as busy with a request until the returned guard is dropped.
    pub(crate) fn begin_request(self: &Arc<Self>) -> RequestGuard {
        self.slots.table().record_activity(self.number, |busy| busy.saturating_add(1));
        RequestGuard(Arc::clone(self))
    }
}

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.slots.table().record_activity(self.0.number, |busy| busy.saturating_sub(1));
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.slots.table().open.remove(&self.number);
    }
}

/// Returns the source that a client's limits apply to: its IPv4 address, or its IPv6 /64, since one machine can use a
/// whole /64.
pub fn source_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(v4) => v4.into(),
        IpAddr::V6(v6) => Ipv6Addr::from_bits(v6.to_bits() >> 64 << 64).into(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures::FutureExt;

    fn enter(slots: &ConnectionSlots, from: &str, count: usize) -> Vec<Arc<ConnectionSlot>> {
        let from = from.parse().unwrap();
        (0..count).map_while(|_| slots.admit(from)).map(Arc::new).collect()
    }

    fn count_evicted(slots: &[Arc<ConnectionSlot>]) -> usize {
        slots.iter().filter(|slot| slot.evicted().now_or_never().is_some()).count()
    }

    #[test]
    fn source_at_limit_evicts_only_its_own_connections() {
        let slots = ConnectionSlots::default();
        let other = enter(&slots, "2001:db8:1::1", 1);
        let own = enter(&slots, "2001:db8:2::1", PER_SOURCE_MAX);
        let requests: Vec<RequestGuard> =
            own.iter().skip(1).map(ConnectionSlot::begin_request).collect();
        let more = enter(&slots, "2001:db8:2::ffff", 1);
        assert_eq!((more.len(), count_evicted(&own[..1]), count_evicted(&other)), (1, 1, 0));
        let busy = more[0].begin_request();
        assert!(
            enter(&slots, "2001:db8:2::2", 1).is_empty(),
            "all connections of the source are busy"
        );
        drop((requests, busy));
        assert_eq!(enter(&slots, "2001:db8:2::2", 1).len(), 1);
    }

    #[test]
    fn largest_source_is_evicted_even_when_busy() {
        let slots = ConnectionSlots::default();
        let hung: Vec<Arc<ConnectionSlot>> = (1..=4)
            .flat_map(|last| enter(&slots, &format!("192.0.2.{last}"), CONNECTIONS_MAX / 4))
            .collect();
        let requests: Vec<RequestGuard> = hung.iter().map(ConnectionSlot::begin_request).collect();
        let good = enter(&slots, "198.51.100.1", 3);
        assert_eq!((good.len(), count_evicted(&hung), count_evicted(&good)), (3, 3, 0));
        drop((hung, requests));
        assert_eq!(slots.table().open.len(), 3);
    }
}
