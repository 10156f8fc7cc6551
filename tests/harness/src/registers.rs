//! Concurrent clients that set and read runtime weights, and record the results for a linearizability check.
//!
//! ```text
//!  clients --- gslbctl set-weight, set-weight --expect, weights ---> the cluster
//!     |
//!     +--> a history of each register --> linearizable or not; the longest gap between two writes
//! ```

use crate::cluster::Cluster;
use crate::history::{self, Operation, RegisterOp, RegisterValue};
use crate::load::random::Random;
use crate::node::Node;
use crate::operator::{CommandOutput, Operator};
use parking_lot::{Mutex, MutexGuard};
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

/// The lowest weight that clients write. A weight below the regions' declared weights would change the answers.
const WEIGHT_MIN: u64 = 60;
const WEIGHT_MAX: u64 = 1000;

/// A runtime weight used as a register: the weight of a region, or of a region within one pool.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Register {
    pub region: &'static str,
    pub pool: Option<&'static str>,
}

impl Register {
    pub const fn region(region: &'static str) -> Self {
        Self { region, pool: None }
    }
}

/// The state that all clients share, including the history of every register.
#[derive(Debug)]
pub struct Registers {
    registers: Vec<Register>,
    start: Instant,
    /// The next weight to write to each register. Every write uses a different value.
    next_values: Vec<AtomicU64>,
    histories: Vec<Mutex<Vec<Operation>>>,
    /// The time at which each write was acknowledged, in roughly chronological order.
    acknowledged: Mutex<Vec<u64>>,
    done: AtomicUsize,
}

impl Registers {
    pub fn new(registers: &[Register]) -> Self {
        Self {
            registers: registers.to_vec(),
            start: Instant::now(),
            next_values: registers.iter().map(|_| AtomicU64::new(WEIGHT_MIN)).collect(),
            histories: registers.iter().map(|_| Mutex::default()).collect(),
            acknowledged: Mutex::default(),
            done: AtomicUsize::new(0),
        }
    }

    pub fn done(&self) -> usize {
        self.done.load(Ordering::Relaxed)
    }

    /// Returns the current time on the clock of the histories, in ns.
    pub fn now(&self) -> u64 {
        u64::try_from(self.start.elapsed().as_nanos()).unwrap_or(u64::MAX)
    }

    pub fn writes(&self) -> usize {
        self.acknowledged().len()
    }

    /// Returns the longest time without an acknowledged write between two timestamps from [`Self::now`].
    pub fn longest_gap(&self, from: u64, to: u64) -> Duration {
        let mut times: Vec<u64> = self.acknowledged().clone();
        times.retain(|at| (from..to).contains(at));
        times.extend([from, to]);
        times.sort_unstable();
        let gaps = times.windows(2).map(|pair| pair[1] - pair[0]);
        Duration::from_nanos(gaps.max().unwrap_or(0))
    }

    /// Returns the operations on one register, in no particular order.
    pub fn history(&self, register: usize) -> Vec<Operation> {
        self.histories[register].lock().clone()
    }

    pub fn check(&self) -> Result<(), String> {
        for (number, register) in self.registers.iter().enumerate() {
            history::check(&self.history(number))
                .map_err(|reason| format!("{register:?}: {reason}"))?;
        }
        Ok(())
    }

    fn acknowledged(&self) -> MutexGuard<'_, Vec<u64>> {
        self.acknowledged.lock()
    }

    fn record(
        &self,
        register: usize,
        client: usize,
        from: u64,
        to: Option<u64>,
        action: RegisterOp,
    ) {
        self.histories[register].lock().push(Operation { client, from, to, action });
    }
}

fn code(output: &CommandOutput) -> String {
    let text = if output.err.trim().is_empty() { &output.out } else { &output.err };
    let body: Value = serde_json::from_str(text).unwrap_or_default();
    body["code"].as_str().unwrap_or("none").to_owned()
}

#[derive(Debug)]
pub struct Client<'a> {
    number: usize,
    operator: Operator,
    shared: &'a Registers,
    random: Random,
    /// The last observed weight of each register, and the revision that set it.
    seen: Vec<(RegisterValue, String)>,
}

impl<'a> Client<'a> {
    pub fn new(shared: &'a Registers, number: usize, operator: Operator) -> Self {
        let seen = shared.registers.iter().map(|_| (None, "none".to_owned())).collect();
        Self { number, operator, shared, random: Random::new(number as u64), seen }
    }

    pub fn step(&mut self) {
        match self.random.below(10) {
            0..4 => self.read(),
            4..7 => self.write(),
            _ => self.swap(),
        }
        self.shared.done.fetch_add(1, Ordering::Relaxed);
    }

    fn read(&mut self) {
        let from = self.shared.now();
        let output = self.operator.attempt("weights --consistency linearizable --json", &[]);
        let to = self.shared.now();
        if output.code != 0 {
            return;
        }
        let reply = output.json();
        let lines = reply["weights"].as_array().expect("a list of weights");
        let key = |line: &Value| {
            let text = |field: &str| line[field].as_str().map(str::to_owned);
            (text("region").expect("a region"), text("pool"))
        };
        let set: BTreeMap<_, &Value> = lines.iter().map(|line| (key(line), line)).collect();
        for (number, register) in self.shared.registers.iter().enumerate() {
            let line = set.get(&(register.region.to_owned(), register.pool.map(str::to_owned)));
            let value = line.map(|line| line["weight"].as_u64().expect("a weight"));
            let changed = line.map_or("none", |line| line["changed"].as_str().expect("a revision"));
            self.seen[number] = (value, changed.to_owned());
            self.shared.record(number, self.number, from, Some(to), RegisterOp::Read(value));
        }
    }

    fn write(&mut self) {
        let Some((register, new)) = self.next() else { return self.read() };
        let (from, output, to) = self.set(register, new, "");
        let action = RegisterOp::Write(Some(new));
        let record = |to, action| self.shared.record(register, self.number, from, to, action);
        match (output.code, code(&output).as_str()) {
            (0, _) => record(Some(to), action),
            (_, "unknown_outcome") => record(None, action),
            // Any other error means that the write was not applied, so there is nothing to record.
            _ => {}
        }
    }

    fn swap(&mut self) {
        let Some((register, new)) = self.next() else { return self.read() };
        let (seen, changed) = self.seen[register].clone();
        let (from, output, to) = self.set(register, new, &format!("--expect {changed}"));
        let action = |succeeded| RegisterOp::Swap { seen, new: Some(new), succeeded };
        let record = |to, action| self.shared.record(register, self.number, from, to, action);
        match (output.code, code(&output).as_str()) {
            (0, _) => record(Some(to), action(Some(true))),
            (_, "conflict") => record(Some(to), action(Some(false))),
            (_, "unknown_outcome") => record(None, action(None)),
            _ => {}
        }
    }

    /// Picks a random register and a weight that it has never had. Returns `None` once that register's weights are used
    /// up.
    fn next(&mut self) -> Option<(usize, u64)> {
        let register = self.random.below(self.shared.registers.len());
        let new = self.shared.next_values[register].fetch_add(1, Ordering::Relaxed);
        (new <= WEIGHT_MAX).then_some((register, new))
    }

    fn set(&self, register: usize, weight: u64, more: &str) -> (u64, CommandOutput, u64) {
        let Register { region, pool } = self.shared.registers[register];
        let pool = pool.map_or_else(String::new, |pool| format!("--pool {pool}"));
        let from = self.shared.now();
        let line = format!("set-weight {region} {weight} {pool} {more} --json");
        let output = self.operator.attempt(&line, &[]);
        let to = self.shared.now();
        if output.code == 0 {
            self.shared.acknowledged().push(to);
        }
        (from, output, to)
    }
}

/// Returns an operator whose context lists the node at index `number` first.
pub fn first(cluster: &Cluster, number: usize) -> Operator {
    let nodes = cluster.nodes.iter().cycle().skip(number).take(cluster.nodes.len());
    context(cluster, &format!("first-{number}"), nodes)
}

/// Returns an operator whose context lists only the node at index `number`.
pub fn only(cluster: &Cluster, number: usize) -> Operator {
    for_node(cluster, &cluster.nodes[number])
}

/// Returns an operator whose context lists only `node`, which may be an observer.
pub fn for_node(cluster: &Cluster, node: &Node) -> Operator {
    context(cluster, &format!("only-{}", node.name), std::iter::once(node))
}

fn context<'n>(cluster: &Cluster, name: &str, nodes: impl Iterator<Item = &'n Node>) -> Operator {
    let path = cluster.operator.context();
    let text = std::fs::read_to_string(path).expect("the context can be read");
    let servers: Vec<String> = nodes.map(|node| format!("\"https://{}\"", node.api())).collect();
    let begin = text.find("servers = ").expect("the context names the servers");
    let end = begin + text[begin..].find(']').expect("the servers are a list") + 1;
    let text = format!("{}servers = [{}]{}", &text[..begin], servers.join(", "), &text[end..]);
    let own = path.with_file_name(format!("ctl-{name}.toml"));
    std::fs::write(&own, text).expect("the context can be written");
    Operator::new(&own)
}
