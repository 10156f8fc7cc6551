//! Looks at all nodes, again and again, and has every invariant judge what it sees.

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

/// Every so many looks whole logs are read; in between only what is not known to be committed.
const WHOLE: u64 = 40;

pub(crate) struct Seen {
    pub(crate) start: u64,
    /// What its Raft holds; none: Raft does not run.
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
    /// Whether it follows the feed: then the state has only what answers follow from.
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
    /// How far each node had committed, the start that it was in, and whether Raft ran.
    nodes: BTreeMap<u64, (u64, u64, bool)>,
    /// Under which vote somebody led last.
    led: Option<(u64, u64)>,
    /// Who voted, as the last that led told.
    voters: BTreeSet<u64>,
    purged: u64,
    /// Whether it showed that a node lost what it had confirmed.
    noticed: bool,
    /// Whom the observer followed last, and how often it had asked for all anew.
    followed: Option<String>,
    resyncs: u64,
}

impl Checker {
    pub(crate) fn new(lab: &Arc<Lab>) -> Arc<Self> {
        let judges = Mutex::new(invariants::all(&lab.plan));
        Arc::new(Self { lab: Arc::clone(lab), judges, past: Mutex::default() })
    }

    /// Looks until the tasks are dropped.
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
            // From where the last look ended, so that no entry is committed unseen.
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

    /// Counts what happens to the cluster, as far as it shows.
    fn count(&self, nodes: &BTreeMap<u64, Seen>, past: &mut Past) {
        let tally = &self.lab.tally;
        let sights = || nodes.values().filter_map(|seen| seen.sight.as_ref());
        if let Some(leader) = sights().filter(|sight| sight.leads).max_by_key(|sight| sight.vote) {
            if past.led.replace(leader.vote) != Some(leader.vote) {
                let (term, node) = leader.vote;
                self.lab.journal.tell(format_args!("node {node} leads in term {term}"));
                tally.note("new leader");
            }
            // While a change is under way it is not known yet what comes of it.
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
                let why = "a node is said to have lost entries, and no disk lied";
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
            tally.add("feed told all anew", u64::from(feed.resyncs > past.resyncs));
            past.resyncs = feed.resyncs;
        }
    }

    /// Shows every state that a node publishes, through all of its starts.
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

    /// Has all judge at the end, when the nodes agree.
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
