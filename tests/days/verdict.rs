//! Collects the failed cells of a day, and compares them with the cells that wait for a repair.

use gslb_tests::tree;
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
    rows: &'static [&'static str],
    aspect: Aspect,
    /// Whether the fault shows only in some runs.
    is_race: bool,
    fault: &'static str,
}

const LEADER_ROWS: &[&str] = &["elected-leader", "private-leader"];
const PUBLIC_LEADER: &[&str] = &["elected-leader"];
const PRIVATE_LEADER: &[&str] = &["private-leader"];
const ROWS_PROBED_BY_ALL: &[&str] = &[
    "active-standby",
    "apex-load-balancer",
    "blue-green",
    "canary",
    "data-residency",
    "database",
    "elected-leader",
    "fixed-split",
    "geo-default",
    "internal-clients",
    "kubernetes-clusters",
    "latency",
    "nearest-region",
    "script-check",
    "sticky-sessions",
    "team-website",
];

const fn waiting(
    day: Day,
    rows: &'static [&'static str],
    aspect: Aspect,
    fault: &'static str,
) -> Waiting {
    Waiting { day, rows, aspect, is_race: false, fault }
}

const fn race(
    day: Day,
    rows: &'static [&'static str],
    aspect: Aspect,
    fault: &'static str,
) -> Waiting {
    Waiting { is_race: true, ..waiting(day, rows, aspect, fault) }
}

const LOST_LEADER_STAYS: &str = "the last pass of a lost site outweighs the new leader";
const REPLICA_AFTER_REPAIR: &str = "a node that rejoins the others can return a replica";

/// The cells that wait for a repair. Each must still fail, unless it is a race. A release has none.
const WAITING: &[Waiting] = &[
    waiting(Day::Calm, LEADER_ROWS, Aspect::Warning, "a standby looks like a pending verdict"),
    waiting(Day::Calm, LEADER_ROWS, Aspect::Forecast, "the forecast expects no election"),
    waiting(Day::Calm, LEADER_ROWS, Aspect::Alert, "the forecast expects no election"),
    waiting(Day::Edits, LEADER_ROWS, Aspect::Refusal, "the probes before a change find no leader"),
    waiting(Day::Secondary, LEADER_ROWS, Aspect::Copy, "the copy lacks the name"),
    waiting(Day::DeadSite, PRIVATE_LEADER, Aspect::Answers, LOST_LEADER_STAYS),
    waiting(Day::DeadSite, PRIVATE_LEADER, Aspect::Screen, LOST_LEADER_STAYS),
    waiting(Day::DeadSite, PRIVATE_LEADER, Aspect::Events, LOST_LEADER_STAYS),
    race(Day::DeadSite, PUBLIC_LEADER, Aspect::Answers, REPLICA_AFTER_REPAIR),
    waiting(Day::BrokenLinks, PRIVATE_LEADER, Aspect::Answers, LOST_LEADER_STAYS),
    race(Day::BrokenLinks, PUBLIC_LEADER, Aspect::Answers, REPLICA_AFTER_REPAIR),
    waiting(
        Day::Maintenance,
        ROWS_PROBED_BY_ALL,
        Aspect::Alert,
        "a drained region pages when it stops",
    ),
    waiting(
        Day::Maintenance,
        &[WHOLE_CLUSTER],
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
            for row in cells.rows {
                match failed.remove(&(*row, *aspect)) {
                    Some(description) => println!("row {row}, day {day:?} waits, because {fault}: {description}"),
                    None if cells.is_race => {}
                    None => problems.push(format!(
                        "row {row}, day {day:?}, {aspect:?}: it passes now, so remove it from WAITING"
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
    let faults: Vec<&str> = WAITING.iter().map(|cells| cells.fault).collect();
    assert!(newest.ends_with("(unreleased)") || faults.is_empty(), "{faults:#?}");
}
