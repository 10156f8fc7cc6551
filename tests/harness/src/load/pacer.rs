//! Schedules queries at a fixed rate.

/// An open-loop schedule: query `n` is due at `n / rate` seconds, whether or not earlier queries were answered.
///
/// A pause of the client shifts the rest of the schedule. Otherwise a burst would follow the pause, and distort the
/// server's measured latency.
#[derive(Clone, Debug)]
pub struct Pacer {
    rate: u64,
    start_ns: u64,
    sent: u64,
}

impl Pacer {
    pub fn new(rate: u64, start_ns: u64) -> Self {
        Self { rate: rate.max(1), start_ns, sent: 0 }
    }

    /// Returns the number of queries that are due at `now_ns` and have not been sent.
    pub fn due(&self, now_ns: u64) -> u64 {
        let Some(elapsed_ns) = now_ns.checked_sub(self.start_ns) else { return 0 };
        let slots = u128::from(elapsed_ns) * u128::from(self.rate) / 1_000_000_000;
        (slots as u64 + 1).saturating_sub(self.sent)
    }

    pub fn sent(&mut self, count: u64) {
        self.sent += count;
    }

    /// Shifts the remaining schedule by the length of a pause.
    pub fn pause(&mut self, ns: u64) {
        self.start_ns += ns;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_are_due_evenly() {
        let mut pacer = Pacer::new(1_000, 5_000);
        assert_eq!(pacer.due(4_999), 0);
        assert_eq!(pacer.due(5_000), 1);
        pacer.sent(1);
        assert_eq!(pacer.due(1_004_999), 0);
        assert_eq!(pacer.due(1_005_000), 1);
        assert_eq!(pacer.due(3_005_000), 3);
        pacer.sent(3);
        assert_eq!(pacer.due(3_005_000), 0);
    }

    #[test]
    fn no_burst_after_a_pause() {
        let mut pacer = Pacer::new(1_000, 0);
        pacer.sent(1);
        pacer.pause(50_000_000);
        assert_eq!(pacer.due(50_000_000), 0);
        assert_eq!(pacer.due(51_000_000), 1);
    }
}
