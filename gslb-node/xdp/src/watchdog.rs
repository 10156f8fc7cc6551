//! Detects a queue that has stopped working. Such a queue would lose queries that the sockets could answer.

use crate::sys::socket::{Monitor, Progress};
use std::sync::Arc;

/// Number of failed checks since the last sent answer after which a queue counts as stalled.
const STALLED_CHECKS: u32 = 3;

#[derive(Debug)]
pub(crate) struct Watchdog {
    pub(crate) monitor: Arc<Monitor>,
    history: History,
}

impl Watchdog {
    pub(crate) fn new(monitor: Arc<Monitor>) -> Self {
        Self { monitor, history: History::default() }
    }

    pub(crate) fn is_stalled(&mut self, has_carrier: bool) -> bool {
        // The queue holds the other reference, unless its thread has panicked.
        let is_abandoned = Arc::strong_count(&self.monitor) == 1;
        self.history.record(self.monitor.progress(), has_carrier) || is_abandoned
    }
}

#[derive(Debug, Default)]
struct History {
    last: Progress,
    failed_checks: u32,
}

impl History {
    /// Records the counts of one check, and returns whether the queue is stalled.
    fn record(&mut self, now: Progress, has_carrier: bool) -> bool {
        let last = std::mem::replace(&mut self.last, now);
        let cannot_receive = now.overflowed > last.overflowed && now.received == last.received;
        let has_tried = now.submitted > last.submitted || now.is_waiting;
        let cannot_send = has_tried && now.sent <= last.sent;
        if !has_carrier {
            // The sockets could not send either.
            self.failed_checks = 0;
        } else if cannot_receive || cannot_send {
            self.failed_checks += 1;
        } else if now.sent > last.sent {
            self.failed_checks = 0;
        }
        self.failed_checks >= STALLED_CHECKS
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the number of the first check that reports a stall, given the counts at each check.
    fn first_stall(counts: impl Fn(u64) -> Progress) -> Option<u64> {
        let mut history = History::default();
        (1..20).find(|check| history.record(counts(*check), true))
    }

    #[test]
    fn queue_without_progress_stalls_at_the_third_check() {
        let idle = Progress::default();
        assert_eq!(first_stall(|n| Progress { overflowed: n, ..idle }), Some(3));
        assert_eq!(first_stall(|n| Progress { received: n, submitted: n, ..idle }), Some(3));
        assert_eq!(first_stall(|_| Progress { submitted: 1, is_waiting: true, ..idle }), Some(3));
    }

    #[test]
    fn queue_without_carrier_does_not_stall() {
        let stuck = Progress { submitted: 1, is_waiting: true, ..Progress::default() };
        let mut history = History::default();
        for has_carrier in [true, true, false, false, false, true] {
            assert!(!history.record(stuck, has_carrier));
        }
    }

    #[test]
    fn idle_and_flooded_queues_do_not_stall() {
        let idle = Progress::default();
        assert_eq!(first_stall(|_| idle), None);
        assert_eq!(first_stall(|n| Progress { received: n, overflowed: n, ..idle }), None);
        let slow = |n| Progress {
            received: n,
            overflowed: n,
            submitted: n,
            sent: n / 2,
            is_waiting: true,
        };
        assert_eq!(first_stall(slow), None);
    }
}
