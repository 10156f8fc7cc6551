//! The probes that wait for their time, and the budget that admits them.

use super::turns::period;
use crate::probe::pace::{ADDRESS_RATE, Pace};
use crate::probe::target::Target;
use gslb_model::Check;
use std::collections::{BTreeSet, HashMap};
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;
use tokio::time::Instant;

/// The budget of a node in percent of its steady rate, and its minimum in probes per second.
const NODE_PERCENT: u64 = 125;
const NODE_RATE: u32 = 250;
const NODE_BURST: Duration = Duration::from_millis(200);
/// The limit of an address in percent of its steady rate. It admits a failure with the default `fall`.
const ADDRESS_PERCENT: u64 = 300;
/// Minimum wait for the budget, after which several probes can start together.
const BUDGET_WAIT: Duration = Duration::from_millis(25);

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct CheckId(u64);

/// The reasons for a probe, in the order in which the budget serves them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Priority {
    /// A verdict is about to change. These probes may exceed the node's budget, because `fall` limits their number.
    Confirmation,
    Regular,
    /// A regular probe after a timeout, which will probably hold its socket for long.
    Silent,
    Hint,
    Extra,
}

const PRIORITIES: [Priority; 5] =
    [Priority::Confirmation, Priority::Regular, Priority::Silent, Priority::Hint, Priority::Extra];

pub(super) enum Next {
    Start(CheckId),
    /// Nothing can start before this time, or before a running probe ends.
    Wait(Option<Instant>),
}

struct Entry {
    address: SocketAddr,
    per_hour: u64,
    recheck: Duration,
    reads_statistics: bool,
    /// The requested start for each priority. One probe serves all requests.
    due: [Option<Instant>; PRIORITIES.len()],
    stage: Stage,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    Idle,
    /// The probe has reserved a later slot of its address.
    Reserved,
    Running,
}

/// A rate limit that grows with the steady rate of its checks.
struct Limit {
    per_hour: u64,
    pace: Pace,
}

impl Limit {
    fn change(&mut self, per_hour: i64, percent: u64, minimum: u32) {
        self.per_hour = self.per_hour.saturating_add_signed(per_hour);
        self.pace.set_rate(minimum.max((self.per_hour * percent / 360_000) as u32));
    }
}

pub(super) struct Queue {
    entries: HashMap<CheckId, Entry>,
    last_id: u64,
    waiting: [BTreeSet<(Instant, CheckId)>; PRIORITIES.len()],
    node: Limit,
    addresses: HashMap<IpAddr, Limit>,
    /// The earliest time of the next extra probe of each load balancer, whose statistics are costly to render.
    statistics: HashMap<SocketAddr, Instant>,
    sockets: usize,
    sockets_max: usize,
}

impl Queue {
    pub(super) fn new(sockets_max: usize) -> Self {
        let node = Limit { per_hour: 0, pace: Pace::new(NODE_RATE, NODE_BURST) };
        let (entries, waiting, addresses, statistics) = Default::default();
        Self { entries, last_id: 0, waiting, node, addresses, statistics, sockets: 0, sockets_max }
    }

    /// Returns the ID for a new check. The queue ignores all requests of a check that sends no probes.
    pub(super) fn add(&mut self, target: &Target) -> CheckId {
        self.last_id += 1;
        if target.monitor.check.sends_probes() && !target.is_paused {
            let entry = Entry {
                address: target.address,
                per_hour: (3_600.0 / period(target.interval()).as_secs_f64()).ceil() as u64,
                recheck: target.recheck(),
                reads_statistics: matches!(target.monitor.check, Check::Balancer(_)),
                due: Default::default(),
                stage: Stage::Idle,
            };
            self.change_rates(entry.address.ip(), entry.per_hour as i64);
            self.entries.insert(CheckId(self.last_id), entry);
        }
        CheckId(self.last_id)
    }

    pub(super) fn remove(&mut self, id: CheckId) {
        self.enter(id, Stage::Idle);
        if let Some(entry) = self.entries.remove(&id) {
            self.change_rates(entry.address.ip(), -(entry.per_hour as i64));
            self.statistics.remove(&entry.address);
        }
    }

    fn change_rates(&mut self, address: IpAddr, per_hour: i64) {
        self.node.change(per_hour, NODE_PERCENT, NODE_RATE);
        let limit = self
            .addresses
            .entry(address)
            .or_insert(Limit { per_hour: 0, pace: Pace::for_address() });
        limit.change(per_hour, ADDRESS_PERCENT, ADDRESS_RATE);
        if limit.per_hour == 0 {
            self.addresses.remove(&address);
        }
    }

    /// Requests a probe by `at`. Does nothing if one is about to start or running.
    pub(super) fn request(&mut self, id: CheckId, priority: Priority, at: Instant) {
        let idle = self.entries.get(&id).filter(|it| it.stage == Stage::Idle);
        if idle
            .and_then(|it| it.due.get(priority as usize))
            .is_some_and(|due| due.is_none_or(|due| at < due))
        {
            self.set_due(id, priority, at);
        }
    }

    fn set_due(&mut self, id: CheckId, priority: Priority, at: Instant) {
        let due = self.entries.get_mut(&id).and_then(|it| it.due.get_mut(priority as usize));
        let Some((due, waiting)) = due.zip(self.waiting.get_mut(priority as usize)) else { return };
        if let Some(old) = due.replace(at) {
            waiting.remove(&(old, id));
        }
        waiting.insert((at, id));
    }

    pub(super) fn finish(&mut self, id: CheckId) {
        self.enter(id, Stage::Idle);
    }

    /// Changes the stage of a check, and drops its requests.
    fn enter(&mut self, id: CheckId, stage: Stage) {
        let Some(entry) = self.entries.get_mut(&id) else { return };
        self.sockets -= usize::from(entry.stage == Stage::Running);
        self.sockets += usize::from(stage == Stage::Running);
        entry.stage = stage;
        for (due, waiting) in entry.due.iter_mut().zip(&mut self.waiting) {
            if let Some(at) = due.take() {
                waiting.remove(&(at, id));
            }
        }
    }

    /// Takes the most important probe that is due and within all limits.
    pub(super) fn next(&mut self, now: Instant) -> Next {
        let mut until = None;
        for priority in PRIORITIES {
            let kept_free = if priority >= Priority::Silent { self.sockets_max / 3 } else { 0 };
            let free_at = match priority {
                _ if self.sockets + kept_free >= self.sockets_max => break,
                Priority::Confirmation => now,
                Priority::Regular | Priority::Silent => self.node.pace.free_at(now),
                Priority::Hint | Priority::Extra => self.node.pace.spare_at(now),
            };
            while let Some(&(due, id)) =
                self.waiting.get(priority as usize).and_then(BTreeSet::first)
            {
                let at = if free_at > now { due.max(free_at + BUDGET_WAIT) } else { due };
                if at > now {
                    until = Some(until.map_or(at, |known| at.min(known)));
                    break;
                } else if let Some(later) = self.wait_for_address(id, priority, now) {
                    self.set_due(id, priority, later);
                    continue;
                }
                // Confirmations take their budget only from hints and extra probes.
                if priority != Priority::Confirmation
                    || self.node.pace.spare_at(now) <= now + BUDGET_WAIT
                {
                    self.node.pace.reserve(now);
                }
                self.enter(id, Stage::Running);
                return Next::Start(id);
            }
        }
        Next::Wait(until)
    }

    /// Takes a slot of the probe's address. Returns the time until which the probe has to wait, if any.
    fn wait_for_address(
        &mut self,
        id: CheckId,
        priority: Priority,
        now: Instant,
    ) -> Option<Instant> {
        let entry = self.entries.get(&id).filter(|it| it.stage == Stage::Idle)?;
        let (pace, retry) =
            (&mut self.addresses.get_mut(&entry.address.ip())?.pace, now + entry.recheck);
        if priority >= Priority::Hint && pace.spare_at(now) > now {
            return Some(retry);
        } else if priority == Priority::Extra && entry.reads_statistics {
            let earliest = self.statistics.entry(entry.address).or_insert(now);
            if *earliest > now {
                return Some(*earliest);
            }
            *earliest = retry;
        }
        let later = Some(pace.reserve(now)).filter(|at| *at > now)?;
        self.enter(id, Stage::Reserved);
        Some(later)
    }
}
