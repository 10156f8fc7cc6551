//! Tracks the outstanding queries on one socket.

/// Number of slots, each of which tracks one outstanding query. Slots are reused in turn. The number is large enough
/// that a query still unanswered at that point can be counted as lost.
const SLOTS: usize = 2048;

/// The outstanding queries on one socket, by message ID.
#[derive(Clone, Debug)]
pub struct InFlight {
    slots: Vec<Slot>,
    next: u16,
    outstanding: usize,
}

/// One outstanding query. The slot is free if `sent_ns` is 0.
#[derive(Clone, Copy, Debug, Default)]
struct Slot {
    sent_ns: u64,
    fingerprint: u64,
    id: u16,
}

impl Default for InFlight {
    fn default() -> Self {
        Self { slots: vec![Slot::default(); SLOTS], next: 0, outstanding: 0 }
    }
}

impl InFlight {
    pub fn outstanding(&self) -> usize {
        self.outstanding
    }

    pub fn next_id(&self) -> u16 {
        self.next
    }

    /// Records that the next query is sent at `now_ns`, which must not be 0. `fingerprint` identifies the query's
    /// question.
    ///
    /// Returns the number of queries that now count as lost: 1 if the slot was still in use, otherwise 0.
    pub fn send(&mut self, now_ns: u64, fingerprint: u64) -> u64 {
        let id = self.next;
        self.next = id.wrapping_add(1);
        let slot = &mut self.slots[usize::from(id) % SLOTS];
        let lost = slot.sent_ns != 0;
        *slot = Slot { sent_ns: now_ns, fingerprint, id };
        self.outstanding += usize::from(!lost);
        u64::from(lost)
    }

    /// Removes the last `count` queries, because the kernel did not accept them.
    pub fn take_back(&mut self, count: usize) {
        for _ in 0..count {
            self.next = self.next.wrapping_sub(1);
            self.slots[usize::from(self.next) % SLOTS] = Slot::default();
            self.outstanding -= 1;
        }
    }

    /// Removes the query that matches a response's ID and fingerprint, and returns its send time. Returns `None` if no
    /// query matches.
    pub fn answer(&mut self, id: u16, fingerprint: u64) -> Option<u64> {
        let slot = &mut self.slots[usize::from(id) % SLOTS];
        if slot.sent_ns == 0 || slot.id != id || slot.fingerprint != fingerprint {
            return None;
        }
        let sent_ns = slot.sent_ns;
        *slot = Slot::default();
        self.outstanding -= 1;
        Some(sent_ns)
    }

    /// Removes the queries that were sent before `before_ns`, and returns their number.
    pub fn expire(&mut self, before_ns: u64) -> u64 {
        let mut lost = 0;
        for slot in self.slots.iter_mut().filter(|s| (1..before_ns).contains(&s.sent_ns)) {
            *slot = Slot::default();
            lost += 1;
        }
        self.outstanding -= lost;
        lost as u64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn answer_must_match_id_and_question() {
        let mut flight = InFlight::default();
        assert_eq!(flight.next_id(), 0);
        assert_eq!(flight.send(10, 77), 0);
        assert_eq!(flight.send(20, 78), 0);
        assert_eq!((flight.outstanding(), flight.next_id()), (2, 2));
        assert_eq!(flight.answer(0, 78), None);
        assert_eq!(flight.answer(SLOTS as u16, 77), None, "another id of the same slot");
        assert_eq!(flight.answer(0, 77), Some(10));
        assert_eq!(flight.answer(0, 77), None, "answered twice");
        assert_eq!(flight.outstanding(), 1);
    }

    #[test]
    fn taken_back_queries_are_forgotten() {
        let mut flight = InFlight::default();
        for n in 1..=3 {
            flight.send(n, n);
        }
        flight.take_back(2);
        assert_eq!((flight.outstanding(), flight.next_id()), (1, 1));
        assert_eq!(flight.answer(1, 2), None);
    }

    #[test]
    fn expired_and_overwritten_queries_count_as_lost() {
        let mut flight = InFlight::default();
        let lost: u64 = (1..=SLOTS as u64 + 5).map(|n| flight.send(n, 0)).sum();
        assert_eq!((lost, flight.outstanding()), (5, SLOTS));
        assert_eq!(flight.expire(11), 5);
        assert_eq!(flight.outstanding(), SLOTS - 5);
        assert_eq!(flight.expire(u64::MAX), SLOTS as u64 - 5);
        assert_eq!(flight.outstanding(), 0);
    }
}
