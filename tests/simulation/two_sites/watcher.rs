//! Checks each state that one node publishes, and records it in the ledger and the journal.

use super::change::{Credential, POOLS, serial, takes_traffic};
use super::gaps::Gaps;
use super::lab::SiteLab;
use super::ledger::{Branch, audited, branch_of, request_number};
use super::operator::TAKEOVER_REASON;
use super::{Check, conflicts};
use crate::client::while_it_runs;
use crate::clock::sleep_ms;
use crate::node::Node;
use gslb_consensus::raft::Cluster;
use gslb_state::State;
use gslb_state::emergency::EmergencyView;
use std::sync::Arc;

/// Interval at which the conflicts are checked, in ms. They have no change notification.
const POLL_INTERVAL_MS: u64 = 1_000;

/// Watches a node across all its restarts, until the future is dropped.
pub(super) async fn run(lab: Arc<SiteLab>, node: Arc<Node>) {
    let mut watcher = Watcher {
        lab: &lab,
        id: node.id,
        previous: None,
        gaps: Gaps::default(),
        summary: String::new(),
    };
    let mut starts = node.watch();
    loop {
        let running = starts.borrow_and_update().clone();
        if let Some((start, cluster)) = running {
            while_it_runs(&node, start, watcher.watch(start, &cluster)).await;
        }
        if starts.changed().await.is_err() {
            return;
        }
    }
}

struct Watcher<'l> {
    lab: &'l SiteLab,
    id: u64,
    /// The last committed state, and the start number of the node at that time.
    previous: Option<(u64, Arc<State>)>,
    gaps: Gaps,
    /// The last description of the node in the journal.
    summary: String,
}

impl Watcher<'_> {
    async fn watch(&mut self, start: u64, cluster: &Cluster) {
        let (mut states, mut held) = (cluster.watch(), cluster.watch_emergencies());
        loop {
            self.observe(start, cluster);
            tokio::select! {
                Ok(()) = states.changed() => {}
                Ok(()) = held.changed() => {}
                () = sleep_ms(POLL_INTERVAL_MS) => {}
            }
        }
    }

    fn observe(&mut self, start: u64, cluster: &Cluster) {
        let (view, state) = (cluster.emergency_view(), cluster.state());
        cluster.serving_reporter().set_served(Arc::clone(&view));
        // A node that has just started answers nothing until it has loaded a traffic file.
        if state.config.regions.is_empty() {
            return;
        }
        match self.previous.replace((start, Arc::clone(&state))) {
            Some((_, previous)) if Arc::ptr_eq(&previous, &state) => {}
            Some((previous_start, previous)) => {
                self.record(&previous, &state);
                self.check_step(&previous, &state, previous_start != start);
            }
            None => self.record(&state, &state),
        }
        self.log_summary(cluster, &view);
        self.check_regions(&view);
        if self.lab.is_observer(self.id) {
            return;
        }
        for pending in &view.changes {
            self.record_holder(request_number(&pending.change.reason, ""));
        }
        self.gaps.check(self.lab, self.id, &view);
        if let Some(conflict) = cluster.takeover_status().conflicts.first() {
            conflicts::check(self.lab, self.id, conflict);
        }
    }

    fn record_holder(&self, number: Option<usize>) {
        if let Some(number) = number {
            self.lab.ledger().requests[number].holders.insert(self.id);
        }
    }

    fn record(&self, previous: &State, state: &State) {
        let (lab, id, branch) = (self.lab, self.id, branch_of(state));
        if let Some(serial) = serial(state) {
            let mut ledger = lab.ledger();
            let highest = ledger.serials.entry(id).or_default();
            *highest = serial.max(*highest);
        }
        if lab.is_observer(id) {
            return;
        }
        self.record_branch(&branch, state);
        let was_lost = state.takeovers.records.last().is_some_and(|last| last.lost.contains(&id));
        if was_lost && branch_of(previous) != branch && state.takeovers.choices.is_empty() {
            lab.count("automatic rejoin");
        }
        for (number, entry) in audited(state) {
            self.record_holder(Some(number));
            let mut ledger = lab.ledger();
            ledger.branches.entry(branch.clone()).or_default().entry(number).or_insert_with(|| {
                let (at, change) = (entry.revision(), &entry.change);
                if entry.history == state.history {
                    lab.journal
                        .log(format_args!("node {id} audits change-{number} at {at}: {change}"));
                }
                lab.journal.ms()
            });
        }
    }

    fn record_branch(&self, branch: &Branch, state: &State) {
        let mut ledger = self.lab.ledger();
        if ledger.branches.contains_key(branch) {
            return;
        }
        // A choice also starts a branch, but has another reason.
        if state.takeovers.records.last().is_some_and(|last| last.by.reason == TAKEOVER_REASON) {
            self.lab.count("takeover");
            if branch.len() > 1 {
                self.lab.count("repeated takeover");
            }
            if ledger.branches.keys().any(|other| conflicts::are_rivals(other, branch)) {
                self.lab.count("rival takeovers");
            }
        }
        ledger.branches.entry(branch.clone()).or_default();
    }

    /// Checks that nothing goes back between two states. After a crash, a node may replay the end of its log.
    fn check_step(&self, before: &State, after: &State, has_restarted: bool) {
        let (id, from, to) = (self.id, before.revision(), after.revision());
        let report = |check: Check, change: String| {
            self.lab.report(check, &format!("node {id} went from {from} to {to}{change}"));
        };
        if to < from {
            let is_replay = has_restarted
                && (self.lab.is_observer(id) || branch_of(before) == branch_of(after));
            if !is_replay {
                report(Check::RevisionRises, String::new());
            }
            return;
        }
        let (old, new) = (serial(before), serial(after));
        if new < old {
            report(Check::SerialRises, format!(", and from serial {old:?} to {new:?}"));
        }
        let is_revived =
            |credential: &Credential| !credential.is_valid(before) && credential.is_valid(after);
        if let Some(credential) = Credential::ALL.into_iter().find(is_revived) {
            report(Check::StaysRevoked, format!(", where {credential:?} is valid again"));
        }
        // An observer may follow either side until the admin has chosen one.
        let revived = after.nodes.keys().find(|node| !before.nodes.contains_key(*node));
        if let Some(node) = revived.filter(|_| !self.lab.is_observer(id)) {
            report(Check::StaysRemoved, format!(", where node {node} is a member again"));
        }
    }

    fn check_regions(&self, view: &EmergencyView) {
        let state = &view.state;
        for (pool, regions) in POOLS {
            if !regions.iter().any(|region| takes_traffic(state, region)) {
                let (id, overrides, weights) = (self.id, &state.overrides, &state.weights.regions);
                let reason =
                    format!("pool {pool} has no region on node {id}: {overrides:?}, {weights:?}");
                self.lab.report(Check::RegionRemains, &reason);
            }
        }
    }

    fn log_summary(&mut self, cluster: &Cluster, view: &EmergencyView) {
        let summary = describe(cluster, view);
        if summary != self.summary {
            let (id, revision) = (self.id, view.state.revision());
            self.lab.journal.log(format_args!("node {id} at {revision}: {summary}"));
            self.summary = summary;
        }
    }
}

/// Describes a node for the journal, without the log index.
pub(super) fn describe(cluster: &Cluster, view: &EmergencyView) -> String {
    let (status, state) = (cluster.status(), &view.state);
    let branch: Vec<u64> = branch_of(state).iter().map(|id| id % 1_000).collect();
    let ids = |votes: bool| -> Vec<u64> {
        let members = status.members.iter().filter(|member| member.voter == votes);
        members.map(|member| member.id).collect()
    };
    let mut text = format!(
        "{:?} in history {} of branch {branch:?}, voters {:?}, learners {:?}, lost {:?}, serial {}",
        status.role,
        state.history,
        ids(true),
        ids(false),
        state.takeovers.lost,
        serial(state).unwrap_or_default(),
    );
    for pending in &view.changes {
        text += &format!("; holds {} {:?}", pending.change.id, pending.outcome);
    }
    if !cluster.is_observer() {
        for conflict in cluster.takeover_status().conflicts {
            text += &format!("; conflict {:?} with {:?}", conflict.reason, conflict.nodes.keys());
        }
    }
    text.extend(status.halted.map(|reason| format!("; halted: {reason}")));
    text
}
