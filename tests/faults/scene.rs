//! The test environment: three nodes on separate hosts, continuous queries and changes, and checks of `gslbctl status`.

use crate::fault::Fault;
use crate::load::Load;
use crate::options::Options;
use crate::overlap::{LANES, Overlap};
use crate::report::{Report, Row};
use gslb_slowdown::scaled;
use gslb_state::Generation;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::Hosts;
use gslb_tests::operator::{Operator, list};
use gslb_tests::registers::{Client, Register, Registers, first, only};
use gslb_tests::traffic;
use gslb_tests::wait;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

pub(crate) const NODES: usize = 3;
/// Size of each node's data disk, in MiB. The nodes compact their log and give up leadership below 16 MiB of free
/// space, and stop Raft below 5 MiB.
const DISK_MIB: u32 = 40;
/// Number of clients that change and read weights. Each node is the first choice of two clients.
const CLIENTS: usize = 2 * NODES;
/// Interval between two operations of one client. Every write uses a weight value that was never used before. At this
/// rate, the available values last for ten minutes.
const STEP_INTERVAL: Duration = Duration::from_millis(400);
/// Factor by which recovery may exceed its guaranteed time before the test fails. It allows for a busy machine.
const TOLERANCE_FACTOR: u32 = 3;
/// A warning that is ignored when waiting for recovery, because it remains for a minute after the fault has ended.
const LINGERING_WARNING: &str = "its disk is slow";

/// The weights that the clients change. All are declared in the traffic file, and no written value disables a region.
const REGISTERS: [Register; 6] = [
    Register::region("fra"),
    Register::region("iad"),
    Register::region("sin"),
    Register { region: "fra", pool: Some("web") },
    Register { region: "iad", pool: Some("web") },
    Register { region: "sin", pool: Some("web") },
];

pub(crate) struct Scene<'a> {
    pub(crate) cluster: Cluster,
    pub(crate) hosts: Arc<Hosts>,
    pub(crate) timers: &'static str,
    load: Load,
    registers: &'a Registers,
    operators: Vec<Operator>,
    /// Time since which the cluster has had a majority, on the clock of `Registers`.
    majority_since: u64,
    seen_warnings: Vec<String>,
}

/// A guard that stops the client threads, even if a fault scenario panics.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Injects the faults in order, repeats them until the time is up, and returns the report.
pub(crate) fn play(options: &Options, faults: &[&'static Fault]) -> Report {
    let hosts = Arc::new(Hosts::new(NODES));
    let setup = Setup {
        hosts: Some(Arc::clone(&hosts)),
        disk_mib: Some(DISK_MIB),
        timers: options.timers(),
        ..Setup::default()
    };
    let cluster = Cluster::form(&setup);
    cluster.apply(&traffic::file(&[]));
    // Wait until the cluster uses the newest format generation. Only then do nodes use a request's content to recognise
    // it as a retry.
    cluster.operator.until("the cluster to write the newest formats", "status", |status| {
        status["generation"] == Generation::NEWEST.number()
    });
    let operators: Vec<Operator> = (0..NODES).map(|node| only(&cluster, node)).collect();
    let registers = Registers::new(&REGISTERS);
    let ended = AtomicBool::new(false);
    let clients: Vec<Client<'_>> = (0..CLIENTS)
        .map(|number| Client::new(&registers, number, first(&cluster, number % NODES)))
        .collect();
    let overlap = Overlap::new(&cluster);
    let addresses: Vec<_> = cluster.nodes.iter().map(|node| node.dns()).collect();
    let load = Load::start(&addresses, options.rate);
    let mut scene = Scene {
        cluster,
        hosts,
        timers: options.timers(),
        load,
        registers: &registers,
        operators,
        majority_since: 0,
        seen_warnings: Vec::new(),
    };
    let rows = std::thread::scope(|scope| {
        let _stop = StopOnDrop(&ended);
        for mut client in clients {
            let ended = &ended;
            scope.spawn(move || {
                while !ended.load(Ordering::Relaxed) {
                    let next = Instant::now() + STEP_INTERVAL;
                    client.step();
                    std::thread::park_timeout(next.saturating_duration_since(Instant::now()));
                }
            });
        }
        for lane in 0..LANES {
            let (overlap, ended) = (&overlap, &ended);
            scope.spawn(move || overlap.run(lane, || ended.load(Ordering::Relaxed)));
        }
        scene.wait_for_recovery();
        scene.run_all(options, faults)
    });
    Report {
        rows,
        recovery_limit: options.recovery_limit(),
        linearizability: registers.check(),
        writes: registers.writes(),
        overlapping: overlap.check(),
    }
}

impl Scene<'_> {
    /// Injects every fault at least once, and repeats the list until the time is up.
    fn run_all(&mut self, options: &Options, faults: &[&'static Fault]) -> Vec<Row> {
        let begin = Instant::now();
        let mut rows = Vec::new();
        for round in 0.. {
            for fault in faults {
                if round > 0 && begin.elapsed() >= options.duration() {
                    return rows;
                }
                rows.push(self.run_fault(fault, options.recovery_limit()));
            }
            if begin.elapsed() >= options.duration() {
                break;
            }
        }
        rows
    }

    /// Injects one fault, waits for full recovery, and returns the statistics for that period.
    fn run_fault(&mut self, fault: &Fault, recovery_limit: Duration) -> Row {
        let (before, begin) = (self.load.tally(), Instant::now());
        self.seen_warnings.clear();
        self.mark_majority();
        (fault.run)(self);
        self.wait_for_recovery();
        let gap = self.registers.longest_gap(self.majority_since, self.registers.now());
        let queries = self.load.tally().since(&before);
        let row = Row {
            fault: fault.name,
            queries,
            gap,
            too_late: gap > scaled(recovery_limit * TOLERANCE_FACTOR),
            took: begin.elapsed(),
            warnings: std::mem::take(&mut self.seen_warnings),
        };
        eprintln!("{}", row.line());
        row
    }

    pub(crate) fn leader(&self) -> usize {
        self.cluster.leader()
    }

    /// Returns the indexes of the leader and of the two followers.
    pub(crate) fn roles(&self) -> (usize, (usize, usize)) {
        let leader = self.leader();
        (leader, ((leader + 1) % NODES, (leader + 2) % NODES))
    }

    /// Returns the indexes of the two followers.
    pub(crate) fn followers(&self) -> (usize, usize) {
        self.roles().1
    }

    pub(crate) fn name(&self, node: usize) -> String {
        self.cluster.nodes[node].name.clone()
    }

    /// Sets whether a node is expected to answer queries from now on.
    pub(crate) fn set_live(&self, node: usize, live: bool) {
        self.load.set_live(node, live);
    }

    /// Starts a node, waits for its first answer, and then marks it as live.
    pub(crate) fn start(&mut self, node: usize) {
        self.cluster.nodes[node].start();
        let query = gslb_tests::client::Query::new("www-static.shop.example.", "A");
        self.cluster.wait_for_answer(&[node], &query, |answer| answer.answers.len() == 1);
        self.set_live(node, true);
    }

    pub(crate) fn kill(&mut self, node: usize) {
        self.set_live(node, false);
        self.cluster.nodes[node].kill();
    }

    pub(crate) fn stop(&mut self, node: usize) {
        self.set_live(node, false);
        let code = self.cluster.nodes[node].stop();
        assert_eq!(code, Some(0), "{}", self.cluster.nodes[node].log());
    }

    /// Records that the cluster has a majority from now on, so changes must be accepted again soon.
    pub(crate) fn mark_majority(&mut self) {
        self.majority_since = self.registers.now();
    }

    pub(crate) fn wait_for_changes(&self) {
        let before = self.registers.writes();
        // Wait for two changes, because the first may have been committed before this call.
        wait::until_true("changes to be accepted", || self.registers.writes() > before + 1);
    }

    pub(crate) fn operator(&self, node: usize) -> &Operator {
        &self.operators[node]
    }

    /// Waits until `gslbctl status` on a node prints a warning that contains all `words`, and saves that warning for
    /// the report.
    pub(crate) fn expect_warning(&mut self, node: usize, words: &[&str]) {
        let line = wait::until(&format!("status of node {node} to warn about {words:?}"), || {
            let lines = self.warnings(node)?;
            let is_match = |line: &&String| words.iter().all(|word| line.contains(word));
            lines.iter().find(is_match).cloned().ok_or(lines)
        });
        if !self.seen_warnings.contains(&line) {
            self.seen_warnings.push(line);
        }
    }

    /// Returns the warnings that `gslbctl status` reports for a node, or its stderr if the command fails.
    fn warnings(&self, node: usize) -> Result<Vec<String>, Vec<String>> {
        let output = self.operators[node].attempt("status --json", &[]);
        if output.code != 0 {
            return Err(vec![output.err]);
        }
        let status = output.json();
        let warnings = list(&status["findings"])
            .iter()
            .filter(|finding| finding["severity"] != "note" && finding["code"] != "region_out");
        Ok(warnings.filter_map(|finding| finding["text"].as_str()).map(str::to_owned).collect())
    }

    /// Waits until no node reports a warning and changes are accepted.
    fn wait_for_recovery(&mut self) {
        for node in 0..NODES {
            wait::until("status to have no warnings", || {
                let mut lines = self.warnings(node)?;
                lines.retain(|line| !line.contains(LINGERING_WARNING));
                if lines.is_empty() { Ok(()) } else { Err(lines) }
            });
        }
        self.wait_for_changes();
    }
}
