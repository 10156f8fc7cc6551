//! Collects the failed cells of a day.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

/// The row of a failure that concerns no single recipe.
pub(crate) const WHOLE_CLUSTER: &str = "whole cluster";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Day {
    Calm,
    Edits,
    Secondary,
    Restore,
    Restart,
    FullDisk,
    DeadSite,
    BrokenLinks,
    TotalOutage,
    Maintenance,
}

/// The part of a cell that has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Aspect {
    Answers,
    /// The answers of a secondary server.
    Copy,
    Refusal,
    Warning,
    Incident,
    Alert,
    Webhook,
    Events,
    /// The output of `names` or `status --check`.
    Screen,
    Forecast,
    LogEntries,
}

/// The first failure of each aspect of each row. Clones share the same failures.
#[derive(Clone, Default)]
pub(crate) struct Verdict(Arc<Mutex<BTreeMap<(&'static str, Aspect), String>>>);

impl Verdict {
    pub(crate) fn fail(&self, row: &'static str, aspect: Aspect, description: String) {
        self.0.lock().entry((row, aspect)).or_insert(description);
    }

    /// Panics if a cell of the day has failed.
    pub(crate) fn judge(self, day: Day) {
        let mut problems = Vec::new();
        for ((row, aspect), description) in self.0.lock().iter() {
            problems.push(format!("row {row}, day {day:?}, {aspect:?}: {description}"));
        }
        assert!(problems.is_empty(), "\n{}", problems.join("\n"));
    }
}
