//! A queue of zones by due time.

use gslb_model::DnsName;
use std::collections::{BTreeMap, BTreeSet};
use tokio::time::Instant;

/// A queue of zones ordered by due time, which holds each zone at most once. Every operation takes logarithmic time.
#[derive(Default)]
pub(crate) struct Schedule {
    by_zone: BTreeMap<DnsName, Instant>,
    by_time: BTreeSet<(Instant, DnsName)>,
}

impl Schedule {
    /// Adds a zone, or changes its due time.
    pub(crate) fn set(&mut self, apex: &DnsName, due: Instant) {
        self.remove(apex);
        self.by_zone.insert(apex.clone(), due);
        self.by_time.insert((due, apex.clone()));
    }

    pub(crate) fn remove(&mut self, apex: &DnsName) {
        if let Some(due) = self.by_zone.remove(apex) {
            self.by_time.remove(&(due, apex.clone()));
        }
    }

    /// Returns the earliest due time.
    pub(crate) fn next_due(&self) -> Option<Instant> {
        self.by_time.first().map(|(due, _)| *due)
    }

    /// Removes and returns the earliest zone if it is due at `now`.
    pub(crate) fn pop_due(&mut self, now: Instant) -> Option<DnsName> {
        let (_, apex) = self.by_time.first().filter(|(due, _)| *due <= now)?.clone();
        self.remove(&apex);
        Some(apex)
    }
}
