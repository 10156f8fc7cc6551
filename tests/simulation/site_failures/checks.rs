//! Compares the answers of the nodes, and the facts behind `status`, with the expected outcome.

use super::lab::{Lab, Timeline};
use super::table::Site::{self, Fra, Iad};
use super::table::{Answers, Event, Layout, Outcome};

/// The documented time until changes are possible again after the loss of a leader, with the timers `global`.
const ELECTION_MS: u64 = 12_000;

fn switches(timeline: &Timeline, name: fn(Answers) -> Site) -> usize {
    timeline.windows(2).filter(|pair| name(pair[0].1) != name(pair[1].1)).count()
}

/// Returns whether a site cannot distinguish a flapping link from repeated failures of the other site.
fn follows_flapping(lab: &Lab, site: Site) -> bool {
    (lab.cell.layout, lab.cell.event, site) == (Layout::TwoOne, Event::FlappingLink, Iad)
}

/// Checks the nodes at the end of the failure, and returns a summary.
pub(super) fn during_failure(lab: &Lab, since_ms: u64) -> String {
    let (cell, (interval_s, timeout_s)) = (lab.cell, lab.cell.monitor_s());
    let limit_ms = (interval_s + 3 * timeout_s) * 1_000 + ELECTION_MS;
    // After all regions have failed, the active one gets time to recover.
    let waits = cell.event == Event::PowerWhileStandbyRestarts && cell.layout != Layout::TwoOne;
    let limit_ms = limit_ms + u64::from(waits) * (2 * interval_s + 3 * timeout_s + 1) * 1_000;
    let mut longest_ms = 0;
    for (id, site) in cell.layout.serving_nodes() {
        let Some((_, cluster)) = lab.nodes[&id].running() else { continue };
        let timeline = lab.timelines()[&id].clone();
        let (at_ms, answers) = *timeline.last().unwrap();
        assert_eq!(answers, cell.outcome().answers_at(site), "node {id}");
        // A name with automatic failback may move briefly until the brake engages.
        let of_www =
            if cell.event.hits_only_servers() { 0 } else { switches(&timeline, |it| it.www) };
        let most = switches(&timeline, |it| it.db).max(of_www);
        if !follows_flapping(lab, site) {
            // A report that is lost with a flapping link delays the next one, so the node may use its own verdict
            // briefly. Both sites are healthy, and `db` must not move.
            let is_brief = |pair: &[(u64, Answers)]| {
                pair[0].1 == answers
                    || (pair[0].1.db == answers.db && pair[1].0 - pair[0].0 < 3_000)
            };
            let is_harmless =
                cell.event == Event::FlappingLink && timeline.windows(2).all(is_brief);
            assert!(most <= 1 || is_harmless, "node {id} has switched back");
            longest_ms = longest_ms.max(at_ms.saturating_sub(since_ms));
        }

        let has_quorum = cluster.status().quorum_age_ms.is_some_and(|age_ms| age_ms < 5_000);
        assert_eq!(has_quorum, cell.site_without_quorum() != Some(site), "the quorum of node {id}");
        let state = cluster.served_state();
        assert_eq!(!state.awaiting_failback.is_empty(), answers.db == Iad, "failback on node {id}");
        assert_eq!(!state.offline_regions.is_empty(), cell.event == Event::Uplink);
        if site == Iad {
            let is_bypassed = cell.layout != Layout::TwoOne && cell.event.cuts_one_link();
            assert_eq!(cluster.relay_to(1).is_some(), is_bypassed, "the relay of node {id}");
        }
    }
    assert!(longest_ms <= limit_ms, "the failover took {longest_ms} of {limit_ms} ms");
    format!("{:?} after {longest_ms} of {limit_ms} ms", cell.outcome())
}

pub(super) fn after_repair(lab: &Lab, since_ms: u64) {
    let outcome = lab.cell.outcome();
    let db = match outcome {
        Outcome::Stays | Outcome::ManualStays => Fra,
        Outcome::FailsOver => Iad,
        Outcome::Splits(winner) => winner,
    };
    for (id, site) in lab.cell.layout.serving_nodes() {
        let timeline = lab.timelines()[&id].clone();
        assert_eq!(
            timeline.last().unwrap().1,
            Answers { db, www: Fra },
            "node {id} after the repair"
        );
        let mut later = timeline.iter().filter(|(at_ms, _)| *at_ms >= since_ms);
        assert!(
            outcome != Outcome::FailsOver || later.all(|it| it.1.db == Iad),
            "node {id} starts with the old primary"
        );
        let allowed = 1 + usize::from((outcome, site) == (Outcome::Splits(Fra), Iad));
        assert!(
            switches(&timeline, |it| it.db) <= allowed || follows_flapping(lab, site),
            "db has switched back on node {id}"
        );

        let state = lab.nodes[&id].running().unwrap().1.state();
        assert_eq!(!state.awaiting_failback.is_empty(), db == Iad, "the committed failback");
        assert!(
            state
                .active_sites
                .values()
                .all(|it| it.regions.iter().all(|id| id.as_str() == db.name())),
            "the active site"
        );
        let reports_split = state.settled_failovers.values().any(|it| it.overruled.is_some());
        assert_eq!(reports_split, outcome == Outcome::Splits(Fra), "the report of a split");
    }
}
