//! Collects the failed cells of a day, and compares them with the cells that wait for a repair.

use crate::rows::ROWS;
use gslb_tests::tree;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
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

/// The part of a cell that has failed. A cell that waits for one repair is still checked for everything else.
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

/// Cells that are known to fail.
struct Waiting {
    day: Day,
    rows: Rows,
    aspect: Aspect,
    fault: &'static str,
}

#[derive(Clone, Copy)]
enum Rows {
    /// The rows whose servers every node can probe.
    Public,
    WholeCluster,
}

impl Rows {
    fn ids(self) -> Vec<&'static str> {
        match self {
            Self::Public => ROWS.iter().filter(|row| row.is_public()).map(|row| row.id).collect(),
            Self::WholeCluster => vec![WHOLE_CLUSTER],
        }
    }
}

const fn waiting(day: Day, rows: Rows, aspect: Aspect, fault: &'static str) -> Waiting {
    Waiting { day, rows, aspect, fault }
}

/// The cells that wait for a repair. Each must still fail. A release has none.
const WAITING: &[Waiting] = &[
    waiting(Day::Maintenance, Rows::Public, Aspect::Alert, "a drained region pages when it stops"),
    waiting(
        Day::Maintenance,
        Rows::WholeCluster,
        Aspect::Alert,
        "a drained node pages when it stops",
    ),
];

/// The first failure of each aspect of each row. Clones share the same failures.
#[derive(Clone, Default)]
pub(crate) struct Verdict(Arc<Mutex<BTreeMap<(&'static str, Aspect), String>>>);

impl Verdict {
    pub(crate) fn fail(&self, row: &'static str, aspect: Aspect, description: String) {
        self.0.lock().entry((row, aspect)).or_insert(description);
    }

    /// Panics unless exactly the waiting cells of a day have failed.
    pub(crate) fn judge(self, day: Day) {
        let mut failed = self.0.lock().clone();
        let mut problems = Vec::new();
        for cells in WAITING.iter().filter(|cells| cells.day == day) {
            let Waiting { aspect, fault, .. } = cells;
            for row in cells.rows.ids() {
                match failed.remove(&(row, *aspect)) {
                    Some(description) => println!("row {row}, day {day:?} waits, because {fault}: {description}"),
                    None => problems.push(format!(
                        "row {row}, day {day:?}, {aspect:?}: it no longer fails; remove it from WAITING if this fault is repaired: {fault}"
                    )),
                }
            }
        }

        for ((row, aspect), description) in failed {
            problems.push(format!("row {row}, day {day:?}, {aspect:?}: {description}"));
        }
        assert!(problems.is_empty(), "\n{}", problems.join("\n"));
    }
}

#[test]
fn no_cell_waits_in_a_release() {
    let changelog = std::fs::read_to_string(tree::root().join("CHANGELOG.md")).unwrap();
    let newest = changelog.lines().find(|line| line.starts_with("## ")).unwrap();
    let faults: BTreeSet<&str> = WAITING.iter().map(|cells| cells.fault).collect();
    assert!(
        newest.ends_with("(unreleased)") || faults.is_empty(),
        "a release cannot have waiting cells; repair these faults: {faults:#?}"
    );
}
