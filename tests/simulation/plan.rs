//! Generates the plan of a run from a seed: the cluster's shape, the network conditions and the faults.

use crate::endpoints::Endpoints;
use crate::network::NetworkConditions;
use crate::plant::Plant;
use gslb_consensus::raft::Timers;
use gslb_tests::load::random::Random;
use std::fmt;

/// Length of the period in which faults may begin, in simulated ms.
const PHASE_MS: u64 = 20_000;

/// Length of the period in which faults may begin, in ms, for plans with a disk that ignores syncs. In such plans,
/// these periods alternate with crashes of the node that has this disk.
const BETWEEN_MS: u64 = 6_000;

/// Duration of the client workload in a run with a planted fault, in ms.
const PLANTED_MS: u64 = 12_000;

/// A fault that is injected, and reverted some time later.
#[derive(Clone, Debug)]
pub(crate) enum Fault {
    /// Messages from the first node to the second are dropped, or refused if the flag is true.
    Cut(u64, u64, bool),
    Isolate(u64),
    /// The listed nodes are partitioned from all other nodes.
    Split(Vec<u64>),
    /// This many additional calls per 1,000 are dropped.
    Lossy(u64),
    /// Every link has this additional delay, in ms.
    Slow(u64),
    /// A node loses power, and restarts when the fault ends.
    Crash(u64),
    Blackout,
    Stop(u64),
    /// Each disk commit of a node takes this much longer, in ms.
    SlowDisk(u64, u64),
    DeadDisk(u64),
    /// A node's clock is ahead by this many ms, or behind if negative.
    Skew(u64, i64),
    Lead(u64),
    /// A voter is demoted to a learner, and promoted again when the fault ends.
    Demote(u64),
    /// The second node replaces the first as a voter, and the first becomes a learner.
    Replace(u64, u64),
    Drain(u64),
    /// A node's network traffic and disk are paused, while its clock keeps running.
    Freeze(u64),
    /// A node is removed permanently, unless the cluster refuses the removal.
    Remove(u64),
    /// A node is added, and becomes a voter once it has caught up.
    Add(u64),
}

impl Fault {
    /// Returns the name under which the fault is counted. `observer` is the ID of the cluster's observer.
    pub(crate) fn name(&self, observer: u64) -> &'static str {
        match self {
            Self::Isolate(id) if *id == observer => "observer cut off",
            Self::Crash(id) if *id == observer => "observer crash",
            Self::Cut(_, _, true) => "refused",
            Self::Cut(_, _, false) => "cut",
            Self::Isolate(_) => "isolated",
            Self::Split(_) => "split",
            Self::Lossy(_) => "lossy",
            Self::Slow(_) => "slow",
            Self::Crash(_) => "crash",
            Self::Blackout => "blackout",
            Self::Stop(_) => "stop",
            Self::SlowDisk(..) => "slow disk",
            Self::DeadDisk(_) => "dead disk",
            Self::Skew(..) => "skew",
            Self::Lead(_) => "lead",
            Self::Demote(_) => "demote",
            Self::Replace(..) => "replace",
            Self::Drain(_) => "drain",
            Self::Freeze(_) => "freeze",
            Self::Remove(_) => "remove",
            Self::Add(_) => "add",
        }
    }
}

/// A scheduled fault, with its start time relative to the round and its duration, both in ms.
#[derive(Clone, Debug)]
pub(crate) struct Event {
    pub(crate) at_ms: u64,
    pub(crate) for_ms: u64,
    pub(crate) fault: Fault,
}

#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) seed: u64,
    /// Number of initial voters, which have the IDs 1 to `voters`. One more node starts as a learner.
    pub(crate) voters: u64,
    pub(crate) timers: Timers,
    pub(crate) conditions: NetworkConditions,
    /// Minimum and maximum duration of a disk commit, in ms.
    pub(crate) disk_ms: (u64, u64),
    /// The node whose disk reports syncs as successful without performing them, if any.
    pub(crate) liar: Option<u64>,
    /// Number of log entries between snapshots. The same number of entries is retained for lagging nodes.
    pub(crate) log_entries: u64,
    /// The faults, grouped into rounds. The nodes must converge between two rounds.
    pub(crate) rounds: Vec<Vec<Event>>,
    /// Length of the fault phase, in ms. In a round with several faults, all faults begin during that phase.
    pub(crate) phase_ms: u64,
    pub(crate) endpoints: Endpoints,
    pub(crate) plant: Option<Plant>,
}

impl Plan {
    pub(crate) fn generate(seed: u64) -> Self {
        let mut random = Random::new(seed.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15));
        for _ in 0..4 {
            random.draw();
        }
        let mut draw = |limit: u64| random.below(limit as usize) as u64;
        let voters = if draw(3) == 0 { 5 } else { 3 };
        let timers = if draw(5) == 0 { Timers::Continent } else { Timers::Region };
        let far = if timers == Timers::Continent { 40 } else { 4 };
        let conditions = NetworkConditions {
            delay_ms: (draw(2), 1 + draw(far)),
            lost: if draw(2) == 0 { draw(15) } else { 0 },
            duplicated: if draw(2) == 0 { draw(40) } else { 0 },
        };
        let disk_ms = (0, [1, 3, 15][draw(3) as usize]);
        // The leader notices lost entries in only about half of these plans, so enough seeds must have one.
        let liar = (draw(8) < 2).then(|| 1 + draw(voters));
        let log_entries = [25, 50, 2_000][draw(3) as usize];
        let phase_ms = if liar.is_some() { BETWEEN_MS } else { PHASE_MS };
        let (rounds, plant) = (Vec::new(), None);
        let endpoints = Endpoints::generate(seed, voters + 1);
        let mut plan = Self {
            seed,
            voters,
            timers,
            conditions,
            disk_ms,
            liar,
            log_entries,
            rounds,
            phase_ms,
            endpoints,
            plant,
        };
        match liar {
            None => plan.rounds.push(plan.round(&mut draw)),
            // One node has a disk that ignores syncs, so it loses synced data when it crashes. Crash it in a round of
            // its own, because Raft guarantees nothing if such a loss coincides with another fault. Ignored syncs are
            // harmless until the crash, so the other rounds may contain any fault.
            Some(liar) => {
                for _ in 0..3 {
                    plan.rounds.push(plan.round(&mut draw));
                    let for_ms = 500 + draw(4_000);
                    plan.rounds.push(vec![Event { at_ms: 0, for_ms, fault: Fault::Crash(liar) }]);
                }
            }
        }
        plan
    }

    /// Builds a plan with a planted fault, which violates an invariant on purpose.
    pub(crate) fn planted(seed: u64, plant: Plant) -> Self {
        let plan = Self { liar: None, plant: Some(plant), ..Self::generate(seed) };
        let conditions = NetworkConditions { lost: 0, duplicated: 0, delay_ms: (1, 4) };
        let endpoints = Endpoints::generate(seed, 4).for_a_plant();
        Self {
            voters: 3,
            timers: Timers::Region,
            conditions,
            disk_ms: (0, 1),
            rounds: vec![Vec::new()],
            phase_ms: PLANTED_MS,
            endpoints,
            ..plan
        }
    }

    /// Returns the IDs of the initial members: the voters and one learner.
    pub(crate) fn first_members(&self) -> std::ops::RangeInclusive<u64> {
        1..=self.voters + 1
    }

    pub(crate) fn observer(&self) -> u64 {
        self.voters + 2
    }

    pub(crate) fn newcomer(&self) -> u64 {
        self.voters + 3
    }

    fn round(&self, draw: &mut impl FnMut(u64) -> u64) -> Vec<Event> {
        let mut events: Vec<Event> = Vec::new();
        let mut at_ms = 500 + draw(1_000);
        while at_ms < self.phase_ms {
            let longest = 1 << (8 + draw(6));
            let for_ms = 300 + draw(longest);
            let fault = self.fault(draw);
            if self.is_allowed(&fault, (at_ms, for_ms), &events) {
                events.push(Event { at_ms, for_ms, fault });
            }
            at_ms += 200 + draw(3_500);
        }
        events
    }

    /// Returns whether the cluster's guarantees still apply if this fault is added to the faults already planned.
    fn is_allowed(&self, fault: &Fault, (at_ms, for_ms): (u64, u64), events: &[Event]) -> bool {
        let planned = |is: fn(&Fault) -> bool| {
            let rounds = self.rounds.iter().flatten();
            rounds.chain(events).any(|event| is(&event.fault))
        };
        let overlaps_any = |is: fn(&Fault) -> bool| {
            let end_ms = |event: &Event| event.at_ms + event.for_ms;
            let overlaps = |e: &&Event| e.at_ms < at_ms + for_ms && at_ms < end_ms(e);
            events.iter().filter(overlaps).any(|event| is(&event.fault))
        };
        match fault {
            Fault::Crash(id) => self.liar != Some(*id),
            Fault::Blackout => self.liar.is_none(),
            // Plan at most one removal and one addition, because a removed node never returns and there is only one
            // spare node.
            Fault::Remove(_) => !planned(|f| matches!(f, Fault::Remove(_))),
            Fault::Add(_) => !planned(|f| matches!(f, Fault::Add(_))),
            // Skew only one clock at a time, so that most clocks stay correct.
            Fault::Skew(..) => !overlaps_any(|f| matches!(f, Fault::Skew(..))),
            _ => true,
        }
    }

    fn fault(&self, draw: &mut impl FnMut(u64) -> u64) -> Fault {
        let voters = self.voters;
        let node = 1 + draw(voters + 1);
        let voter = 1 + draw(voters);
        let any = 1 + draw(voters + 2);
        let other = 1 + (any + draw(voters + 1)) % (voters + 2);
        match draw(34) {
            0..=3 => Fault::Cut(any, other, draw(2) == 0),
            4..=6 => Fault::Isolate(any),
            7 | 8 => {
                let side = (1..=voters + 2).filter(|_| draw(2) == 0).collect();
                Fault::Split(side)
            }
            9 => Fault::Lossy(20 + draw(200)),
            10 => Fault::Slow(draw(120)),
            11..=13 => Fault::Crash(node),
            14 => Fault::Blackout,
            15 => Fault::Stop(node),
            16 => Fault::SlowDisk(node, 20 << draw(6)),
            17 => Fault::DeadDisk(node),
            18 | 19 => {
                let far = [1_500, 30_000, 86_400_000, 400 * 86_400_000][draw(4) as usize];
                Fault::Skew(voter, if draw(2) == 0 { far } else { -far })
            }
            20 | 21 => Fault::Lead(voter),
            22 => Fault::Demote(voter),
            23 => Fault::Replace(voter, voters + 1),
            24 => Fault::Drain(voter),
            25..=27 => Fault::Freeze(any),
            28 => Fault::Remove(node),
            29 => Fault::Add(self.newcomer()),
            30 | 31 => Fault::Crash(self.observer()),
            _ => Fault::Isolate(self.observer()),
        }
    }
}

impl fmt::Display for Plan {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seed, voters, timers, conditions, disk_ms, liar, log_entries, plant, .. } = self;
        writeln!(f, "seed {seed}: {voters} voters and one learner, timers {timers:?}")?;
        writeln!(f, "  {conditions:?}, a commit {disk_ms:?} ms, liar {liar:?}")?;
        writeln!(f, "  a snapshot every {log_entries} entries, planted {plant:?}")?;
        writeln!(f, "  {:?}", self.endpoints)?;
        for (number, round) in self.rounds.iter().enumerate() {
            for Event { at_ms, for_ms, fault } in round {
                writeln!(f, "  round {number} at {at_ms:>6} ms for {for_ms:>5} ms: {fault:?}")?;
            }
        }
        Ok(())
    }
}
