//! Records the results that clients received: the outcome of every write, and the history of each register.

use crate::lab::REGIONS;
use gslb_tests::history::{Operation, RegisterOp};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Outcome {
    /// The write was applied at this log index.
    Done(u64),
    /// The write was refused or never reached a node, so nothing changed.
    NotApplied,
    Unknown,
}

#[derive(Default)]
pub(crate) struct Ledger {
    clock: AtomicU64,
    /// The outcome of each write, by the write's unique name.
    writes: Mutex<BTreeMap<String, Outcome>>,
    histories: Mutex<BTreeMap<usize, Vec<Operation>>>,
    fresh: [AtomicU64; REGIONS.len()],
    reads: AtomicU64,
}

impl Ledger {
    /// Returns a logical timestamp that is later than all previous ones.
    pub(crate) fn timestamp(&self) -> u64 {
        self.clock.fetch_add(1, Ordering::Relaxed)
    }

    pub(crate) fn next_value(&self, register: usize) -> u64 {
        self.fresh[register].fetch_add(1, Ordering::Relaxed) + 1
    }

    pub(crate) fn write(&self, name: String, outcome: Outcome) {
        let before = self.writes.lock().insert(name, outcome);
        assert_eq!(before, None, "two writes have the same name");
    }

    /// Records an operation on a register. An operation without an end time has an unknown outcome.
    pub(crate) fn record(&self, register: usize, operation: Operation) {
        if matches!(operation.action, RegisterOp::Read(_)) {
            self.reads.fetch_add(1, Ordering::Relaxed);
        }
        self.histories.lock().entry(register).or_default().push(operation);
    }

    pub(crate) fn writes(&self) -> BTreeMap<String, Outcome> {
        self.writes.lock().clone()
    }

    pub(crate) fn histories(&self) -> BTreeMap<usize, Vec<Operation>> {
        self.histories.lock().clone()
    }

    /// Returns the numbers of acknowledged writes, writes with an unknown outcome, and answered reads.
    pub(crate) fn counts(&self) -> (usize, usize, u64) {
        let writes = self.writes();
        let count = |wanted: fn(&Outcome) -> bool| {
            writes.values().filter(|outcome| wanted(outcome)).count()
        };
        (
            count(|outcome| matches!(outcome, Outcome::Done(_))),
            count(|outcome| *outcome == Outcome::Unknown),
            self.reads.load(Ordering::Relaxed),
        )
    }
}
