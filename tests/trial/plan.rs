//! The schedule of faults and operator actions, generated from the seed before the run starts.

use crate::stage::{ENDPOINTS, NODES, PER_REGION, REGIONS};
use gslb_tests::load::random::Random;
use std::fmt;
use std::time::Duration;

/// Time before the first fault, in ms.
const CALM_MS: u64 = 2_000;

/// Minimum time between two faults of the same endpoint, in ms. It keeps late effects of the first fault from being
/// attributed to the second.
const FAULT_GAP_MS: u64 = 12_000;

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) length_ms: u64,
    pub(crate) faults: Vec<Fault>,
    pub(crate) node_faults: Vec<Timed<NodeFault>>,
    pub(crate) acts: Vec<Timed<Action>>,
    seed: u64,
}

/// A scheduled event, with its start time relative to the run and its duration, both in ms.
#[derive(Clone, Debug)]
pub(crate) struct Timed<T> {
    pub(crate) at_ms: u64,
    pub(crate) for_ms: u64,
    pub(crate) event: T,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Fault {
    pub(crate) at_ms: u64,
    pub(crate) for_ms: u64,
    pub(crate) endpoint: usize,
    pub(crate) kind: FaultKind,
    /// The only node that is affected by the fault. `None` if all nodes are affected.
    pub(crate) seen_by: Option<usize>,
    /// Whether the fault is part of a simultaneous failure of all endpoints.
    pub(crate) everywhere: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum FaultKind {
    /// The endpoint stops listening. If only one node is affected, that node's packets are dropped instead.
    Gone,
    /// The endpoint accepts connections but never responds.
    Hung,
    /// The endpoint responds after the probe timeout.
    TooSlow,
    /// The endpoint responds slowly but within the probe timeout, so it must stay up.
    Slower,
    /// The endpoint alternates between healthy and failing.
    Flapping,
    Broken,
    Expired,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NodeFault {
    LeaderKilled,
    Killed(usize),
    Frozen(usize),
    CutOff(usize),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Action {
    DrainRegion(usize),
    DrainInPool(usize),
    ForceDown(usize),
    ForceUp(usize),
    Weight(usize, u64),
    Drill(usize),
}

/// A kind of fault to schedule. Faults are drawn at random, like cards from a shuffled deck.
#[derive(Clone, Copy, Debug)]
enum Card {
    One(FaultKind, bool),
    Region,
    Everywhere,
}

/// The deck, with one card for each kind of fault. A long run deals it repeatedly, shuffled each time.
const DECK: [Card; 13] = [
    Card::One(FaultKind::Gone, false),
    Card::One(FaultKind::Hung, false),
    Card::One(FaultKind::TooSlow, false),
    Card::One(FaultKind::Slower, false),
    Card::One(FaultKind::Flapping, false),
    Card::One(FaultKind::Broken, false),
    Card::One(FaultKind::Expired, false),
    Card::One(FaultKind::Gone, true),
    Card::One(FaultKind::Hung, true),
    Card::One(FaultKind::Broken, true),
    Card::One(FaultKind::Flapping, true),
    Card::One(FaultKind::Expired, true),
    Card::Region,
];

impl Plan {
    pub(crate) fn generate(seed: u64, duration: Duration) -> Self {
        let length_ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
        let mut random = Random::new(seed);
        let faults = Dealer::new(&mut random).faults(length_ms);
        let node_faults = node_faults(&mut random, length_ms);
        let acts = acts(&mut random, length_ms);
        Self { length_ms, faults, node_faults, acts, seed }
    }
}

/// Schedules faults from the deck, and tracks when each endpoint is free for the next fault.
struct Dealer<'a> {
    random: &'a mut Random,
    free_ms: [u64; ENDPOINTS],
    faults: Vec<Fault>,
}

impl<'a> Dealer<'a> {
    fn new(random: &'a mut Random) -> Self {
        Self { random, free_ms: [0; ENDPOINTS], faults: Vec::new() }
    }

    fn faults(mut self, length_ms: u64) -> Vec<Fault> {
        let mut at_ms = CALM_MS;
        for round in 1.. {
            let mut deck = DECK.to_vec();
            // The fault in which all endpoints fail takes a long time, so add it to the deck of faults only in every
            // third pass. Short runs end before it is first added.
            if round % 3 == 2 {
                deck.push(Card::Everywhere);
            }
            while !deck.is_empty() {
                let card = deck.swap_remove(self.random.below(deck.len()));
                at_ms = self.deal(card, at_ms);
                if at_ms + 8_000 >= length_ms {
                    return self.faults;
                }
            }
        }
        self.faults
    }

    /// Schedules the faults that `card` stands for, and returns the earliest time for the next fault.
    fn deal(&mut self, card: Card, at_ms: u64) -> u64 {
        match card {
            Card::One(kind, by_one) => {
                let is_eligible =
                    |endpoint: &usize| kind != FaultKind::Expired || is_tls(*endpoint);
                let (endpoint, at_ms) = self.pick_endpoint(at_ms, is_eligible);
                let seen_by = by_one.then(|| self.random.below(NODES));
                let for_ms = 6_000 + self.random.below(5_000) as u64;
                let is_long = kind == FaultKind::Flapping && !by_one;
                let for_ms = if is_long { for_ms * 2 } else { for_ms };
                self.add(Fault { at_ms, for_ms, endpoint, kind, seen_by, everywhere: false });
                at_ms + 1_000 + self.random.below(1_500) as u64
            }
            Card::Region => {
                let region = self.random.below(REGIONS.len());
                self.deal_to_all(at_ms, FaultKind::Gone, false, |endpoint| {
                    region_of(endpoint) == region
                })
            }
            // Fail all endpoints at the same time. The mass-failure brake counts failures within a one-minute window,
            // and this fault must be enough to engage it without other faults.
            Card::Everywhere => self.deal_to_all(at_ms, FaultKind::Broken, true, |_| true),
        }
    }

    /// Schedules the same fault for all eligible endpoints at once, after their earlier faults are over. Returns the
    /// earliest time for the next fault.
    fn deal_to_all(
        &mut self,
        at_ms: u64,
        kind: FaultKind,
        everywhere: bool,
        is_eligible: impl Fn(usize) -> bool,
    ) -> u64 {
        let wanted: Vec<usize> = (0..ENDPOINTS).filter(|endpoint| is_eligible(*endpoint)).collect();
        let free = wanted.iter().map(|endpoint| self.free_ms[*endpoint]).max().unwrap_or(0);
        let at_ms = at_ms.max(free);
        for endpoint in wanted {
            let fault = Fault { at_ms, for_ms: 8_000, endpoint, kind, seen_by: None, everywhere };
            self.add(fault);
        }
        at_ms + 3_000
    }

    /// Picks a random endpoint whose earlier faults are over, or else the endpoint whose faults end first. Returns the
    /// endpoint and the start time for its next fault.
    fn pick_endpoint(&mut self, at_ms: u64, is_eligible: impl Fn(&usize) -> bool) -> (usize, u64) {
        let eligible: Vec<usize> = (0..ENDPOINTS).filter(is_eligible).collect();
        let free: Vec<usize> =
            eligible.iter().copied().filter(|e| self.free_ms[*e] <= at_ms).collect();
        if !free.is_empty() {
            return (free[self.random.below(free.len())], at_ms);
        }
        let first =
            eligible.into_iter().min_by_key(|endpoint| self.free_ms[*endpoint]).expect("some");
        (first, self.free_ms[first])
    }

    fn add(&mut self, fault: Fault) {
        self.free_ms[fault.endpoint] = fault.at_ms + fault.for_ms + FAULT_GAP_MS;
        self.faults.push(fault);
    }
}

pub(crate) fn region_of(endpoint: usize) -> usize {
    endpoint / PER_REGION % REGIONS.len()
}

/// Returns whether an endpoint uses TLS, which is true for the endpoints of the second pool.
pub(crate) fn is_tls(endpoint: usize) -> bool {
    endpoint >= ENDPOINTS / 2
}

fn node_faults(random: &mut Random, length_ms: u64) -> Vec<Timed<NodeFault>> {
    let mut all = Vec::new();
    let mut at_ms = CALM_MS + 2_000;
    loop {
        let mut deck = vec![
            NodeFault::LeaderKilled,
            NodeFault::Killed(random.below(NODES)),
            NodeFault::Frozen(random.below(NODES)),
            NodeFault::CutOff(random.below(NODES)),
        ];
        while !deck.is_empty() {
            let event = deck.swap_remove(random.below(deck.len()));
            let for_ms = 2_000 + random.below(3_000) as u64;
            if at_ms + for_ms + 8_000 > length_ms {
                return all;
            }
            all.push(Timed { at_ms, for_ms, event });
            at_ms += for_ms + 3_000 + random.below(4_000) as u64;
        }
    }
}

fn acts(random: &mut Random, length_ms: u64) -> Vec<Timed<Action>> {
    let mut all = Vec::new();
    let mut at_ms = CALM_MS / 2;
    loop {
        let region = |random: &mut Random| random.below(REGIONS.len());
        let mut deck = vec![
            Action::DrainRegion(region(random)),
            Action::DrainInPool(region(random)),
            Action::ForceDown(random.below(ENDPOINTS)),
            Action::ForceUp(random.below(ENDPOINTS)),
            Action::Weight(region(random), 1 + random.below(100) as u64),
            Action::Drill(region(random)),
        ];
        while !deck.is_empty() {
            let event = deck.swap_remove(random.below(deck.len()));
            let for_ms = 3_000 + random.below(4_000) as u64;
            if at_ms + for_ms + 6_000 > length_ms {
                return all;
            }
            all.push(Timed { at_ms, for_ms, event });
            at_ms += for_ms + 500 + random.below(1_500) as u64;
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "seed {}, {} s", self.seed, self.length_ms / 1_000)?;
        let line = |at_ms: u64, for_ms: u64, description: String| (at_ms, for_ms, description);
        let faults = self.faults.iter().map(|fault| {
            let seen = fault.seen_by.map_or("all".to_owned(), |node| format!("n{} only", node + 1));
            let description = format!("endpoint {}: {:?}, for {seen}", fault.endpoint, fault.kind);
            line(fault.at_ms, fault.for_ms, description)
        });
        let node_faults =
            self.node_faults.iter().map(|m| line(m.at_ms, m.for_ms, format!("{:?}", m.event)));
        let acts = self.acts.iter().map(|a| line(a.at_ms, a.for_ms, format!("{:?}", a.event)));
        let mut lines: Vec<_> = faults.chain(node_faults).chain(acts).collect();
        lines.sort();
        for (at_ms, for_ms, description) in lines {
            writeln!(
                f,
                "  at {:>8.1} s for {:>4.1} s: {description}",
                seconds(at_ms),
                seconds(for_ms)
            )?;
        }
        Ok(())
    }
}

fn seconds(ms: u64) -> f64 {
    ms as f64 / 1_000.0
}
