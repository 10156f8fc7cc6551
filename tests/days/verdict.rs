//! Collects the failed cells of a day, and compares them with the cells that wait for a repair.

use crate::rows::{ROWS, Row, Service};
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
    /// Whether the fault shows only in some runs.
    is_race: bool,
    fault: &'static str,
}

#[derive(Clone, Copy)]
enum Rows {
    /// The rows with an elected leader.
    Leaders,
    PublicLeaders,
    PrivateLeaders,
    /// The rows whose servers every node can probe.
    Public,
    WholeCluster,
}

impl Rows {
    fn ids(self) -> Vec<&'static str> {
        let is_included = |row: &&Row| {
            let has_leader = row.service == Service::ElectedLeader;
            match self {
                Self::Leaders => has_leader,
                Self::PublicLeaders => has_leader && row.is_public(),
                Self::PrivateLeaders => has_leader && !row.is_public(),
                Self::Public => row.is_public(),
                Self::WholeCluster => false,
            }
        };
        match self {
            Self::WholeCluster => vec![WHOLE_CLUSTER],
            _ => ROWS.iter().filter(is_included).map(|row| row.id).collect(),
        }
    }
}

const fn waiting(day: Day, rows: Rows, aspect: Aspect, fault: &'static str) -> Waiting {
    Waiting { day, rows, aspect, is_race: false, fault }
}

const fn race(day: Day, rows: Rows, aspect: Aspect, fault: &'static str) -> Waiting {
    Waiting { is_race: true, ..waiting(day, rows, aspect, fault) }
}

const LOST_LEADER_STAYS: &str = "the last pass of a lost site outweighs the new leader";
const REPLICA_AFTER_REPAIR: &str = "a node that rejoins the others can return a replica";

/// The cells that wait for a repair. Each must still fail, unless it is a race. A release has none.
const WAITING: &[Waiting] = &[
    waiting(Day::Calm, Rows::Leaders, Aspect::Warning, "a standby looks like a pending verdict"),
    waiting(Day::Calm, Rows::Leaders, Aspect::Forecast, "the forecast expects no election"),
    waiting(Day::Calm, Rows::Leaders, Aspect::Alert, "the forecast expects no election"),
    waiting(
        Day::Edits,
        Rows::Leaders,
        Aspect::Refusal,
        "the probes before a change find no leader",
    ),
    waiting(Day::Secondary, Rows::Leaders, Aspect::Copy, "the copy lacks the name"),
    waiting(Day::DeadSite, Rows::PrivateLeaders, Aspect::Answers, LOST_LEADER_STAYS),
    waiting(Day::DeadSite, Rows::PrivateLeaders, Aspect::Screen, LOST_LEADER_STAYS),
    waiting(Day::DeadSite, Rows::PrivateLeaders, Aspect::Events, LOST_LEADER_STAYS),
    race(Day::DeadSite, Rows::PublicLeaders, Aspect::Answers, REPLICA_AFTER_REPAIR),
    waiting(Day::BrokenLinks, Rows::PrivateLeaders, Aspect::Answers, LOST_LEADER_STAYS),
    race(Day::BrokenLinks, Rows::PublicLeaders, Aspect::Answers, REPLICA_AFTER_REPAIR),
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
                    None if cells.is_race => {}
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
