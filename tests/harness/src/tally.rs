//! Counts the events of a test run. A run in which a required event never occurred has not tested everything that it
//! claims to.

use parking_lot::{Mutex, MutexGuard};
use std::collections::BTreeMap;
use std::fmt;

#[derive(Debug, Default)]
pub struct Tally(Mutex<BTreeMap<String, u64>>);

impl Tally {
    fn counts(&self) -> MutexGuard<'_, BTreeMap<String, u64>> {
        self.0.lock()
    }

    pub fn note(&self, event: &str) {
        self.add(event, 1);
    }

    pub fn add(&self, event: &str, times: u64) {
        if times > 0 {
            *self.counts().entry(event.to_owned()).or_default() += times;
        }
    }

    /// Adds the counts of another run.
    pub fn merge(&self, other: &Self) {
        other.counts().iter().for_each(|(event, times)| self.add(event, *times));
    }

    /// Returns the events in `required` that never occurred.
    pub fn missing<'w>(&self, required: &[&'w str]) -> Vec<&'w str> {
        let counts = self.counts();
        required.iter().copied().filter(|event| !counts.contains_key(*event)).collect()
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.counts().iter().try_for_each(|(event, count)| writeln!(f, "  {event:<44} {count:>8}"))
    }
}
