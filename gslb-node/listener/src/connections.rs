//! Tracks the open connections of a listener, and limits them per source and in total.
//!
//! ```text
//!  accepted  --> source at its limit? close its longest-idle connection, or refuse if none is idle
//!            --> total at the limit?  close the longest-idle connection of the source with the most
//! ```

use gslb_sync::IgnorePoison;
use std::collections::HashMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::{Arc, Mutex, MutexGuard};
use tokio::sync::Notify;

const CONNECTIONS_MAX: usize = 512;
/// Maximum number of connections from one source, as defined by [`source_of`].
const OF_ONE_MAX: usize = 128;

#[derive(Clone, Default)]
pub(crate) struct ConnectionSlots(Arc<Mutex<All>>);

#[derive(Default)]
struct All {
    /// Logical clock that advances with each connection and each request.
    turns: u64,
    open: HashMap<u64, Open>,
}

struct Open {
    source: IpAddr,
    /// Logical time at which the connection last began or finished a request.
    last: u64,
    busy: u32,
    end: Arc<Notify>,
}

/// The slot of one open connection. Dropping the slot frees it.
pub(crate) struct ConnectionSlot {
    number: u64,
    slots: ConnectionSlots,
    end: Arc<Notify>,
}

pub(crate) struct Asking(Arc<ConnectionSlot>);

impl ConnectionSlots {
    fn all(&self) -> MutexGuard<'_, All> {
        self.0.lock().ignore_poison()
    }

    /// Admits a new connection, evicting another connection if a limit is reached. Returns `None` if the source is at
    /// its limit and all of its connections are busy.
    pub(crate) fn enter(&self, from: IpAddr) -> Option<ConnectionSlot> {
        let source = source_of(from);
        let mut all = self.all();
        let own = all.open.values().filter(|open| open.source == source).count();
        if own >= OF_ONE_MAX {
            let (number, is_busy) = all.idlest(source)?;
            if is_busy {
                return None;
            }
            all.end(number);
        } else if all.open.len() >= CONNECTIONS_MAX {
            let (number, _) = all.most().and_then(|most| all.idlest(most))?;
            all.end(number);
        }
        all.turns += 1;
        let (number, end) = (all.turns, Arc::new(Notify::new()));
        all.open.insert(number, Open { source, last: number, busy: 0, end: Arc::clone(&end) });
        Some(ConnectionSlot { number, slots: self.clone(), end })
    }
}

impl All {
    /// Returns the connection of `source` to evict first, and whether that connection is busy.
    fn idlest(&self, source: IpAddr) -> Option<(u64, bool)> {
        let of_source = self.open.iter().filter(|(_, open)| open.source == source);
        let first = of_source.min_by_key(|(_, open)| (open.busy > 0, open.last));
        first.map(|(number, open)| (*number, open.busy > 0))
    }

    /// Returns the source with the most connections. A tie goes to the source with the longest-idle connection.
    fn most(&self) -> Option<IpAddr> {
        let mut counts: HashMap<IpAddr, (usize, u64)> = HashMap::new();
        for open in self.open.values() {
            let (count, last) = counts.entry(open.source).or_insert((0, u64::MAX));
            (*count, *last) = (*count + 1, open.last.min(*last));
        }
        let most = counts.into_iter().max_by_key(|(_, (count, last))| (*count, u64::MAX - last));
        most.map(|(source, _)| source)
    }

    fn end(&mut self, number: u64) {
        if let Some(open) = self.open.remove(&number) {
            open.end.notify_one();
        }
    }

    fn note(&mut self, number: u64, change: impl Fn(u32) -> u32) {
        self.turns += 1;
        let turn = self.turns;
        if let Some(open) = self.open.get_mut(&number) {
            (open.last, open.busy) = (turn, change(open.busy));
        }
    }
}

impl ConnectionSlot {
    /// Waits until this connection is evicted to make room for another connection.
    pub(crate) async fn ended(&self) {
        self.end.notified().await;
    }

    /// Marks the connection as busy with a request until the returned guard is dropped.
    pub(crate) fn ask(self: &Arc<Self>) -> Asking {
        self.slots.all().note(self.number, |busy| busy.saturating_add(1));
        Asking(Arc::clone(self))
    }
}

impl Drop for Asking {
    fn drop(&mut self) {
        self.0.slots.all().note(self.0.number, |busy| busy.saturating_sub(1));
    }
}

impl Drop for ConnectionSlot {
    fn drop(&mut self) {
        self.slots.all().open.remove(&self.number);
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
        (0..count).map_while(|_| slots.enter(from)).map(Arc::new).collect()
    }

    fn ended(slots: &[Arc<ConnectionSlot>]) -> usize {
        slots.iter().filter(|slot| slot.ended().now_or_never().is_some()).count()
    }

    #[test]
    fn a_source_that_has_its_share_only_takes_from_itself() {
        let slots = ConnectionSlots::default();
        let other = enter(&slots, "2001:db8:1::1", 1);
        let own = enter(&slots, "2001:db8:2::1", OF_ONE_MAX);
        let asking: Vec<Asking> = own.iter().skip(1).map(ConnectionSlot::ask).collect();
        let more = enter(&slots, "2001:db8:2::ffff", 1);
        assert_eq!((more.len(), ended(&own[..1]), ended(&other)), (1, 1, 0));
        let busy = more[0].ask();
        assert!(enter(&slots, "2001:db8:2::2", 1).is_empty(), "all connections of the source are busy");
        drop((asking, busy));
        assert_eq!(enter(&slots, "2001:db8:2::2", 1).len(), 1);
    }

    #[test]
    fn who_has_most_makes_room_for_others_even_if_all_of_theirs_hang() {
        let slots = ConnectionSlots::default();
        let hung: Vec<Arc<ConnectionSlot>> = (1..=4)
            .flat_map(|last| enter(&slots, &format!("192.0.2.{last}"), CONNECTIONS_MAX / 4))
            .collect();
        let asking: Vec<Asking> = hung.iter().map(ConnectionSlot::ask).collect();
        let good = enter(&slots, "198.51.100.1", 3);
        assert_eq!((good.len(), ended(&hung), ended(&good)), (3, 3, 0));
        drop((hung, asking));
        assert_eq!(slots.all().open.len(), 3);
    }
}
