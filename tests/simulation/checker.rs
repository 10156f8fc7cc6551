//! Samples all nodes periodically, and checks every invariant against each sample.

use crate::clock::sleep;
use crate::invariants::{self, Invariant};
use crate::lab::Lab;
use crate::node::Node;
use crate::plant::Plant;
use gslb_consensus::raft::simulation::{RaftObservation, observe_raft};
use gslb_state::State;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

/// Number of samples between two reads of the complete Raft logs. The other samples read only entries that are not yet
/// known to be committed.
const FULL_LOG_EVERY: u64 = 40;

pub(crate) struct NodeSample {
    pub(crate) start: u64,
    /// The node's Raft state, or `None` if Raft is not running on the node.
    pub(crate) raft: Option<RaftObservation>,
}

pub(crate) struct ClusterSample<'a> {
    pub(crate) at_ms: u64,
    pub(crate) nodes: &'a BTreeMap<u64, NodeSample>,
}

pub(crate) struct Published<'a> {
    pub(crate) at_ms: u64,
    pub(crate) node: u64,
    pub(crate) start: u64,
    /// Whether the node is an observer. An observer's state has only the parts that affect answers.
    pub(crate) is_observer: bool,
    pub(crate) state: &'a State,
}

pub(crate) struct Checker {
    lab: Arc<Lab>,
    invariants: Mutex<Vec<Box<dyn Invariant>>>,
    previous: Mutex<Previous>,
}

#[derive(Default)]
struct Previous {
    /// For each node: how often it has been started, its commit index, and whether Raft was running.
    nodes: BTreeMap<u64, (u64, u64, bool)>,
    /// The Raft vote (term and node) of the most recent leader.
    leader_vote: Option<(u64, u64)>,
    /// The set of voters, according to the most recent leader.
    voters: BTreeSet<u64>,
    purged: u64,
    /// Whether any node has reported that a member lost acknowledged log entries.
    has_lost_entries: bool,
    /// The observer's most recent upstream node.
    upstream: Option<String>,
    resyncs: u64,
}

impl Checker {
    pub(crate) fn new(lab: &Arc<Lab>) -> Arc<Self> {
        let invariants = Mutex::new(invariants::all(&lab.plan));
        Arc::new(Self { lab: Arc::clone(lab), invariants, previous: Mutex::default() })
    }

    /// Spawns the checker's tasks, which run until `tasks` is dropped.
    pub(crate) fn start(self: &Arc<Self>, tasks: &mut JoinSet<()>) {
        for node in self.lab.all() {
            tasks.spawn(Arc::clone(self).check_published_states(Arc::clone(node)));
        }
        let checker = Arc::clone(self);
        tasks.spawn(async move {
            let mut round = 0;
            loop {
                round += 1;
                checker.sample(round % FULL_LOG_EVERY == 0);
                sleep(SAMPLE_INTERVAL).await;
            }
        });
    }

    pub(crate) fn sample(&self, full_log: bool) {
        let mut nodes = BTreeMap::new();
        let mut previous = self.previous.lock();
        for (id, node) in &self.lab.nodes {
            let Some((start, cluster)) = node.running() else { continue };
            let before = previous.nodes.get(id).filter(|(known, ..)| *known == start).copied();
            // Continue from the previous sample's commit index, so that every committed entry is seen.
            let from = before.map_or(0, |(_, committed, _)| committed.saturating_sub(1));
            let mut sight = observe_raft(&cluster, if full_log { 0 } else { from });
            let runs = sight.is_some();
            if runs && before.is_some_and(|(_, _, ran)| !ran) {
                self.lab.tally.note("raft started again");
            }
            let committed = sight.as_ref().and_then(|sight| sight.committed);
            let committed = committed.map_or(0, |line| line.index);
            previous.nodes.insert(*id, (start, committed, runs));
            if let (Some(sight), Some(Plant::CommitBack), 2) =
                (&mut sight, self.lab.plan.plant, *id)
                && committed.is_multiple_of(16)
                && let Some(line) = &mut sight.committed
            {
                line.index = line.index.saturating_sub(3);
                sight.applied = sight.committed;
            }
            nodes.insert(*id, NodeSample { start, raft: sight });
        }
        self.count_events(&nodes, &mut previous);
        drop(previous);
        let moment = ClusterSample { at_ms: self.lab.journal.ms(), nodes: &nodes };
        self.check_invariants(|invariant| invariant.check_sample(&moment));
    }

    /// Counts the cluster events that are visible in a sample, such as new leaders and voter changes.
    fn count_events(&self, nodes: &BTreeMap<u64, NodeSample>, previous: &mut Previous) {
        let tally = &self.lab.tally;
        let sights = || nodes.values().filter_map(|seen| seen.raft.as_ref());
        if let Some(leader) = sights().filter(|sight| sight.leads).max_by_key(|sight| sight.vote) {
            if previous.leader_vote.replace(leader.vote) != Some(leader.vote) {
                let (term, node) = leader.vote;
                self.lab.journal.log(format_args!("node {node} is leader in term {term}"));
                tally.note("new leader");
            }
            // Record a voter change only once it is complete. While Raft is in a joint configuration with two voter
            // sets, the outcome is not known yet.
            if let [voters] = leader.voters.as_slice()
                && *voters != previous.voters
            {
                let before = std::mem::replace(&mut previous.voters, voters.clone());
                self.lab.journal.log(format_args!("the voters are {voters:?}, were {before:?}"));
                tally.note("voters changed");
                tally.add("vote given", voters.difference(&before).count() as u64);
                tally.add("vote taken", before.difference(voters).count() as u64);
            }
        }
        let purged = sights().filter_map(|sight| sight.purged).map(|line| line.index).max();
        if purged.is_some_and(|purged| purged > previous.purged) {
            previous.purged = purged.unwrap_or(0);
            tally.note("log purged");
        }
        let noticed = self.lab.clusters().any(|(_, node)| !node.status().lost_entries.is_empty());
        if noticed && !std::mem::replace(&mut previous.has_lost_entries, true) {
            self.lab.journal.log(format_args!("a node is known to have lost entries"));
            tally.note("lost entries noticed");
            if self.lab.plan.liar.is_none() {
                let reason =
                    "a node is reported to have lost entries, but no disk dropped synced writes";
                self.lab.journal.report_violation("true losses", reason);
            }
        }
        let feed = self.lab.observer.running().and_then(|(_, cluster)| cluster.feed_status());
        let Some(feed) = feed else { return };
        if feed.upstream != previous.upstream {
            match (&previous.upstream, &feed.upstream) {
                (_, None) => {}
                (None, Some(_)) => tally.note("feed followed"),
                (Some(_), Some(_)) => tally.note("feed changed its node"),
            }
            let (now, failed) = (&feed.upstream, feed.failed.unwrap_or_default());
            self.lab.journal.log(format_args!("the observer follows {now:?}: {failed}"));
            previous.upstream = feed.upstream;
        }
        if feed.resyncs != previous.resyncs {
            tally.add("feed resynchronised", u64::from(feed.resyncs > previous.resyncs));
            previous.resyncs = feed.resyncs;
        }
    }

    /// Checks the invariants against every state that a node publishes, across all its restarts.
    async fn check_published_states(self: Arc<Self>, node: Arc<Node>) {
        let mut watch = node.watch();
        loop {
            let running = watch.borrow_and_update().clone();
            let Some((start, cluster)) = running else {
                if watch.changed().await.is_err() {
                    return;
                }
                continue;
            };
            let mut states = cluster.watch();
            let is_observer = cluster.is_observer();
            drop(cluster);
            loop {
                let state = Arc::clone(&states.borrow_and_update());
                let at_ms = self.lab.journal.ms();
                let published =
                    Published { at_ms, node: node.id, start, is_observer, state: &state };
                self.check_invariants(|invariant| invariant.check_published(&published));
                tokio::select! {
                    biased;
                    _ = watch.changed() => break,
                    changed = states.changed() => if changed.is_err() { break },
                }
            }
        }
    }

    /// Runs the final check of every invariant, after the nodes have converged.
    pub(crate) fn finish(&self) {
        self.sample(true);
        let lab = Arc::clone(&self.lab);
        self.check_invariants(|invariant| invariant.finish(&lab));
    }

    fn check_invariants(&self, mut check: impl FnMut(&mut dyn Invariant) -> Result<(), String>) {
        if self.lab.journal.violation().is_some() {
            return;
        }
        for invariant in self.invariants.lock().iter_mut() {
            if let Err(reason) = check(invariant.as_mut()) {
                self.lab.journal.report_violation(invariant.name(), &reason);
            }
        }
    }
}
