//! Generates the plan of a run from a seed. A plan has one or two outages, each with these parts:
//!
//! ```text
//! a site is lost --> changes --> takeover --> changes, removals, further takeovers --> the nodes return one by one
//! ```

use super::change::{Change, Credential, LONG_MS, REGIONS};
use super::layout::Layout;
use super::plant::SitePlant;
use crate::network::NetworkConditions;
use gslb_consensus::raft::Timers;
use gslb_state::OverrideKind;
use gslb_tests::load::random::Random;
use std::fmt;

/// The errors of wrong clocks, in ms.
const SKEWS_MS: [i64; 6] = [-600_000, -20_000, -3_000, 3_000, 20_000, 600_000];

/// A directed link between two nodes.
pub(super) type Link = (u64, u64);

/// An operator's request to one node. Without an author, an admin who is never revoked sends it.
#[derive(Clone, Copy, Debug)]
pub(super) struct Order {
    pub(super) node: u64,
    pub(super) change: Change,
    pub(super) author: Option<Credential>,
    /// Whether the operator passes `--emergency`.
    pub(super) allows_emergency: bool,
}

#[derive(Clone, Debug)]
pub(super) enum Step {
    Pause {
        ms: u64,
    },
    /// Counts an event of the plan.
    Count(&'static str),
    Cut {
        links: Vec<Link>,
        refuses: bool,
    },
    Repair(Vec<Link>),
    Crash(Vec<u64>),
    Start(u64),
    /// Crashes a node shortly after it next pauses Raft for a takeover or a rejoin, and starts it again.
    CrashWhenPaused {
        node: u64,
        after_ms: u64,
        down_ms: u64,
    },
    SetClock {
        node: u64,
        ahead_ms: i64,
    },
    Send(Order),
    TakeOver {
        node: u64,
        author: Option<Credential>,
    },
    /// Chooses a side if a node reports a conflict.
    Choose,
    /// Waits for the replies to all earlier requests.
    AwaitReplies,
    Inject(SitePlant),
}

#[derive(Clone, Debug)]
pub(super) struct SitePlan {
    pub(super) seed: u64,
    pub(super) layout: Layout,
    pub(super) timers: Timers,
    pub(super) conditions: NetworkConditions,
    /// Number of log entries between snapshots.
    pub(super) log_entries: u64,
    pub(super) steps: Vec<Step>,
    /// The members whose side the admin tries to choose, in order of preference.
    pub(super) preference: Vec<u64>,
    pub(super) plant: Option<SitePlant>,
}

impl SitePlan {
    pub(super) fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed.wrapping_add(1).wrapping_mul(0xd6e8_feb8_6659_fd93));
        for _ in 0..4 {
            random.draw();
        }
        let layout = Layout::generate(&mut random);
        let removable_site = random.below(2);
        let mut planner = Planner { random, layout: &layout, removable_site, steps: Vec::new() };
        // Heartbeats take most of the CPU time, so most runs use the slower timers.
        let timers = match planner.random.below(8) {
            0 => Timers::Region,
            1..=3 => Timers::Global,
            _ => Timers::Continent,
        };
        let conditions = NetworkConditions {
            delay_ms: (1, if timers == Timers::Region { 5 } else { planner.pick(&[5, 40]) }),
            lost: planner.pick(&[0, 0, 10]),
            duplicated: planner.pick(&[0, 0, 30]),
        };
        let log_entries = planner.pick(&[10, 25, 2_000]);
        let preference = planner.shuffled(layout.serving_members());
        planner.changes(&layout.serving_members(), 3);
        planner.outage();
        if planner.one_in(4) {
            planner.pause(12_000);
            planner.steps.push(Step::Choose);
            planner.pause(6_000);
            planner.outage();
        }
        let steps = planner.steps;
        Self { seed, layout, timers, conditions, log_entries, steps, preference, plant: None }
    }

    /// Returns an upper bound for the difference between any two clocks, in ms.
    pub(super) fn clock_spread_ms(&self) -> u64 {
        let skew = |step: &Step| match step {
            Step::SetClock { ahead_ms, .. } => ahead_ms.unsigned_abs(),
            _ => 0,
        };
        self.steps.iter().map(skew).sum()
    }
}

impl fmt::Display for SitePlan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { layout, timers, conditions, log_entries, .. } = self;
        write!(f, "{layout}; {timers:?}; {conditions:?}; a snapshot every {log_entries} entries")
    }
}

struct Planner<'l> {
    random: Random,
    layout: &'l Layout,
    /// The only site whose nodes are removed. If two sides removed each other, they would never meet again.
    removable_site: usize,
    steps: Vec<Step>,
}

impl Planner<'_> {
    fn one_in(&mut self, count: usize) -> bool {
        self.random.below(count) == 0
    }

    fn pick<T: Copy>(&mut self, from: &[T]) -> T {
        from[self.random.below(from.len())]
    }

    fn shuffled(&mut self, mut nodes: Vec<u64>) -> Vec<u64> {
        for at in 1..nodes.len() {
            nodes.swap(at, self.random.below(at + 1));
        }
        nodes
    }

    fn pause(&mut self, max_ms: usize) {
        let ms = self.random.below(max_ms) as u64;
        self.steps.push(Step::Pause { ms });
    }

    fn outage(&mut self) {
        let lost_site = usize::from(self.one_in(4));
        let sites = &self.layout.sites;
        let (lost, kept) = (sites[lost_site].clone(), sites[1 - lost_site].clone());
        let mut links = self.lose(&lost, &kept);
        // If nobody works at the lost site, its nodes can usually rejoin by themselves.
        let is_lost_site_used = self.one_in(2);
        let mut used = kept.clone();
        if is_lost_site_used {
            self.steps.extend(lost.iter().copied().map(Step::Start));
            used.extend(&lost);
            if !self.one_in(3) {
                self.clashing_changes(&lost, &kept);
            }
        }
        self.changes(&used, 6);
        self.disturb();
        if !self.one_in(6) {
            self.take_over(&kept);
            self.changes(&used, 5);
        }
        if self.one_in(4) && (is_lost_site_used || lost_site == self.removable_site) {
            self.remove_nodes();
        }
        for site in [&lost, &kept] {
            if self.one_in(3) {
                self.take_over_alone(site);
            }
        }
        for node in self.shuffled(self.layout.nodes()) {
            let repaired: Vec<Link>;
            (repaired, links) = links.iter().partition(|(from, to)| node == *from || node == *to);
            if lost.contains(&node) && self.one_in(5) {
                let victim = self.pick(&self.layout.members());
                self.crash_when_paused(victim);
            }
            self.steps.extend([Step::Repair(repaired), Step::Start(node)]);
            self.pause(2_500);
            if self.one_in(4) {
                self.changes(&used, 1);
            }
        }
    }

    /// Separates the lost site from the kept site, and returns the links that are cut.
    fn lose(&mut self, lost: &[u64], kept: &[u64]) -> Vec<Link> {
        let (mut lost, mut kept) = (lost.to_vec(), kept.to_vec());
        // A witness or an observer shares the fate of either site, or still reaches both.
        for node in self.layout.witness.into_iter().chain(self.layout.observer) {
            match self.random.below(4) {
                0 | 1 => lost.push(node),
                2 => kept.push(node),
                _ => {}
            }
        }
        let mut pairs: Vec<Link> =
            lost.iter().flat_map(|from| kept.iter().map(move |to| (*from, *to))).collect();
        let kind = self.random.below(8);
        if kind == 0 {
            pairs.retain(|_| !self.one_in(4));
        }
        let reverse: Vec<Link> = pairs.iter().map(|(from, to)| (*to, *from)).collect();
        let (event, links) = match kind {
            0 => ("partial partition", [pairs, reverse].concat()),
            1 => ("one-way partition", if self.one_in(2) { pairs } else { reverse }),
            2..=4 => ("partition", [pairs, reverse].concat()),
            _ => {
                self.steps.push(Step::Crash(lost));
                ("site crash", [pairs, reverse].concat())
            }
        };
        let cut = Step::Cut { links: links.clone(), refuses: self.one_in(3) };
        self.steps.extend([cut, Step::Count(event)]);
        links
    }

    /// May restart a node, and may give a node a wrong clock.
    fn disturb(&mut self) {
        if self.one_in(4) {
            let (node, ahead_ms) = (self.pick(&self.layout.nodes()), self.pick(&SKEWS_MS));
            self.steps.extend([Step::SetClock { node, ahead_ms }, Step::Count("wrong clock")]);
        }
        if self.one_in(4) {
            let node = self.pick(&self.layout.nodes());
            self.steps.push(Step::Crash(vec![node]));
            self.pause(2_000);
            self.steps.push(Step::Start(node));
        }
    }

    fn crash_when_paused(&mut self, node: u64) {
        let limit = self.pick(&[10, 100, 600]);
        let after_ms = self.random.below(limit) as u64;
        let down_ms = self.pick(&[500, 3_000, 12_000]);
        self.steps.push(Step::CrashWhenPaused { node, after_ms, down_ms });
    }

    fn take_over(&mut self, site: &[u64]) {
        let is_interrupted = self.one_in(4);
        if is_interrupted {
            let victim = self.pick(site);
            self.crash_when_paused(victim);
        }
        // An admin repeats an interrupted takeover, and sometimes two admins act at once.
        for _ in 0..if is_interrupted || self.one_in(5) { 2 } else { 1 } {
            let (node, author) = (self.pick(site), self.one_in(3).then_some(Credential::Admin));
            self.steps.push(Step::TakeOver { node, author });
            if !self.one_in(4) {
                self.steps.push(Step::AwaitReplies);
            }
            self.pause(1_000);
        }
    }

    /// Lets one node take over while the rest of its site is down, which gives a rival or a repeated takeover.
    fn take_over_alone(&mut self, site: &[u64]) {
        let node = self.pick(site);
        let others = site.iter().copied().filter(|other| *other != node).collect();
        self.steps.extend([Step::AwaitReplies, Step::Crash(others), Step::Start(node)]);
        self.pause(2_000);
        self.take_over(&[node]);
        self.changes(&[node], 2);
    }

    /// Removes one node or all nodes of the removable site, through a node of the other site.
    fn remove_nodes(&mut self) {
        let sites = &self.layout.sites;
        let (removable, other) = (&sites[self.removable_site], &sites[1 - self.removable_site]);
        let (node, count) = (self.pick(other), self.pick(&[1, 1, removable.len()]));
        for id in self.shuffled(removable.clone()).into_iter().take(count) {
            let change = Change::RemoveNode(id);
            let order = Order { node, change, author: None, allows_emergency: false };
            self.steps.extend([Step::AwaitReplies, Step::Send(order)]);
        }
    }

    /// Drains a region at one site, and makes a change at the other site that conflicts with that drain.
    fn clashing_changes(&mut self, lost: &[u64], kept: &[u64]) {
        let force_up =
            Change::Override { region: "fra", kind: OverrideKind::ForceUp, for_ms: LONG_MS };
        let revoke = Change::Revoke(Credential::User);
        let clash = self.pick(&[Change::drain("iad"), force_up, revoke]);
        let orders = [(kept, Change::drain("fra"), Some(Credential::User)), (lost, clash, None)];
        for (site, change, author) in orders {
            let (node, allows_emergency) = (self.pick(site), change.target().is_some());
            self.steps.push(Step::Send(Order { node, change, author, allows_emergency }));
        }
        self.steps.push(Step::AwaitReplies);
    }

    /// Sends between one and `max` changes to the given nodes.
    fn changes(&mut self, nodes: &[u64], max: usize) {
        for _ in 0..=self.random.below(max) {
            let (node, change) = (self.pick(nodes), self.change());
            let author = match change {
                Change::DnsUpdate => Some(Credential::TsigKey),
                Change::Revoke(_) => None,
                _ => self.pick(&[None, None, Some(Credential::User), Some(Credential::Token)]),
            };
            let allows_emergency = change.target().is_some() && !self.one_in(5);
            self.steps.push(Step::Send(Order { node, change, author, allows_emergency }));
            self.pause(1_200);
        }
    }

    fn change(&mut self) -> Change {
        let region = REGIONS[self.pick(&[0, 0, 1, 1, 2])];
        let for_ms =
            if self.one_in(4) { 2_000 + self.random.below(15_000) as u64 } else { LONG_MS };
        match self.random.below(16) {
            0..=4 => Change::Override { region, kind: OverrideKind::Drain, for_ms },
            5 => {
                let kind = self.pick(&[OverrideKind::ForceUp, OverrideKind::ForceDown]);
                Change::Override { region, kind, for_ms }
            }
            6 | 7 => Change::Clear { region },
            8 => Change::Weight { region, weight: 0, for_ms },
            9 | 10 => Change::Weight { region, weight: 1 + self.random.below(99) as u16, for_ms },
            11..=13 => Change::DnsUpdate,
            _ => Change::Revoke(self.pick(&Credential::ALL)),
        }
    }
}
