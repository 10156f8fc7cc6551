//! Samples all nodes periodically, and checks every invariant against each sample.

use crate::clock::pass;
use crate::invariants::{self, Invariant};
use crate::lab::Lab;
use crate::node::Node;
use crate::plant::Plant;
use gslb_consensus::raft::simulation::{Sight, look};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::task::JoinSet;

const ROUND: Duration = Duration::from_millis(50);

/// Number of samples between two reads of the complete Raft logs. The other samples read only entries that are not yet
/// known to be committed.
const WHOLE: u64 = 40;

pub(crate) struct Seen {
    pub(crate) start: u64,
    /// The node's Raft state, or `None` if Raft is not running on the node.
    pub(crate) sight: Option<Sight>,
}

pub(crate) struct Moment<'a> {
    pub(crate) at_ms: u64,
    pub(crate) nodes: &'a BTreeMap<u64, Seen>,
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
    judges: Mutex<Vec<Box<dyn Invariant>>>,
    past: Mutex<Past>,
}

#[derive(Default)]
struct Past {
    /// For each node: its start number, its commit index, and whether Raft was running.
    nodes: BTreeMap<u64, (u64, u64, bool)>,
    /// The Raft vote (term and node) of the most recent leader.
    led: Option<(u64, u64)>,
    /// The set of voters, according to the most recent leader.
    voters: BTreeSet<u64>,
    purged: u64,
    /// Whether any node has reported that a member lost acknowledged log entries.
    noticed: bool,
    /// The observer's most recent upstream node.
    followed: Option<String>,
    resyncs: u64,
}

impl Checker {
    pub(crate) fn new(lab: &Arc<Lab>) -> Arc<Self> {
        let judges = Mutex::new(invariants::all(&lab.plan));
        Arc::new(Self { lab: Arc::clone(lab), judges, past: Mutex::default() })
    }

    /// Spawns the checker's tasks, which run until `tasks` is dropped.
    pub(crate) fn start(self: &Arc<Self>, tasks: &mut JoinSet<()>) {
        for node in self.lab.all() {
            tasks.spawn(Arc::clone(self).follow(Arc::clone(node)));
        }
        let checker = Arc::clone(self);
        tasks.spawn(async move {
            let mut round = 0;
            loop {
                round += 1;
                checker.look(round % WHOLE == 0);
                pass(ROUND).await;
            }
        });
    }

    pub(crate) fn look(&self, whole: bool) {
        let mut nodes = BTreeMap::new();
        let mut past = self.past.lock().unwrap();
        for (id, node) in &self.lab.nodes {
            let Some((start, cluster)) = node.running() else { continue };
            let before = past.nodes.get(id).filter(|(known, ..)| *known == start).copied();
            // Continue from the previous sample's commit index, so that every committed entry is seen.
            let from = before.map_or(0, |(_, committed, _)| committed.saturating_sub(1));
            let mut sight = look(&cluster, if whole { 0 } else { from });
            let runs = sight.is_some();
            if runs && before.is_some_and(|(_, _, ran)| !ran) {
                self.lab.tally.note("raft started again");
            }
            let committed = sight.as_ref().and_then(|sight| sight.committed);
            let committed = committed.map_or(0, |line| line.index);
            past.nodes.insert(*id, (start, committed, runs));
            if let (Some(sight), Some(Plant::CommitBack), 2) =
                (&mut sight, self.lab.plan.plant, *id)
                && committed.is_multiple_of(16)
                && let Some(line) = &mut sight.committed
            {
                line.index = line.index.saturating_sub(3);
                sight.applied = sight.committed;
            }
            nodes.insert(*id, Seen { start, sight });
        }
        self.count(&nodes, &mut past);
        drop(past);
        let moment = Moment { at_ms: self.lab.journal.ms(), nodes: &nodes };
        self.judge(|judge| judge.look(&moment));
    }

    /// Counts the cluster events that are visible in a sample, such as new leaders and voter changes.
    fn count(&self, nodes: &BTreeMap<u64, Seen>, past: &mut Past) {
        let tally = &self.lab.tally;
        let sights = || nodes.values().filter_map(|seen| seen.sight.as_ref());
        if let Some(leader) = sights().filter(|sight| sight.leads).max_by_key(|sight| sight.vote) {
            if past.led.replace(leader.vote) != Some(leader.vote) {
                let (term, node) = leader.vote;
                self.lab.journal.tell(format_args!("node {node} is leader in term {term}"));
                tally.note("new leader");
            }
            // Skip joint configurations, because the outcome of a membership change is not known yet.
            if let [voters] = leader.voters.as_slice()
                && *voters != past.voters
            {
                let before = std::mem::replace(&mut past.voters, voters.clone());
                self.lab.journal.tell(format_args!("the voters are {voters:?}, were {before:?}"));
                tally.note("voters changed");
                tally.add("vote given", voters.difference(&before).count() as u64);
                tally.add("vote taken", before.difference(voters).count() as u64);
            }
        }
        let purged = sights().filter_map(|sight| sight.purged).map(|line| line.index).max();
        if purged.is_some_and(|purged| purged > past.purged) {
            past.purged = purged.unwrap_or(0);
            tally.note("log purged");
        }
        let noticed = self.lab.clusters().any(|(_, node)| !node.status().lost_entries.is_empty());
        if noticed && !std::mem::replace(&mut past.noticed, true) {
            self.lab.journal.tell(format_args!("a node is known to have lost entries"));
            tally.note("lost entries noticed");
            if self.lab.plan.liar.is_none() {
                let why = "a node is reported to have lost entries, but no disk dropped synced writes";
                self.lab.journal.break_with("true losses", why);
            }
        }
        let feed = self.lab.observer.running().and_then(|(_, cluster)| cluster.feed_status());
        let Some(feed) = feed else { return };
        if feed.upstream != past.followed {
            match (&past.followed, &feed.upstream) {
                (_, None) => {}
                (None, Some(_)) => tally.note("feed followed"),
                (Some(_), Some(_)) => tally.note("feed changed its node"),
            }
            let (now, failed) = (&feed.upstream, feed.failed.unwrap_or_default());
            self.lab.journal.tell(format_args!("the observer follows {now:?}: {failed}"));
            past.followed = feed.upstream;
        }
        if feed.resyncs != past.resyncs {
            tally.add("feed resynchronised", u64::from(feed.resyncs > past.resyncs));
            past.resyncs = feed.resyncs;
        }
    }

    /// Checks the invariants against every state that a node publishes, across all its restarts.
    async fn follow(self: Arc<Self>, node: Arc<Node>) {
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
                self.judge(|judge| judge.published(&published));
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
        self.look(true);
        let lab = Arc::clone(&self.lab);
        self.judge(|judge| judge.finish(&lab));
    }

    fn judge(&self, mut ask: impl FnMut(&mut dyn Invariant) -> Result<(), String>) {
        if self.lab.journal.broken().is_some() {
            return;
        }
        for judge in self.judges.lock().unwrap().iter_mut() {
            if let Err(why) = ask(judge.as_mut()) {
                self.lab.journal.break_with(judge.name(), &why);
            }
        }
    }
}
