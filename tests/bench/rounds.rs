//! Measures the node and the bare responder in short alternating time slices, and computes the ratio of each pair of
//! slices.

use crate::client::Pace;
use crate::options::Options;
use crate::report;
use crate::scenario::Scenario;
use crate::servers::{Server, Servers};
use crate::side::Side;
use crate::tally::Tally;
use crate::{cpu, world};
use gslb_tests::cluster::Setup;
use gslb_tests::load::quartiles::Quartiles;
use gslb_tests::load::verdict::Expected;
use serde_json::{Value, json};
use std::time::{Duration, Instant};

/// Warm-up time for both servers before each scenario.
const WARM_UP: Duration = Duration::from_millis(100);

pub(crate) struct Row {
    pub(crate) scenario: Scenario,
    /// CPU time of the node per answer, in ns.
    pub(crate) node_ns: Quartiles,
    pub(crate) bare_ns: Quartiles,
    pub(crate) over_bare: Quartiles,
    /// Ratio of the node's CPU time per answer to its CPU time in the `static` scenario, measured in adjacent slices.
    pub(crate) over_static: Quartiles,
    pub(crate) node: Tally,
    pub(crate) bare: Tally,
    /// Results of the node and the bare responder at the fixed rate. `None` with `--rate 0`.
    pub(crate) paced: Option<(Tally, Tally)>,
}

/// Runs the selected scenarios. Returns the table, the JSON, and whether every query was answered correctly.
pub(crate) fn run(options: &Options) -> (String, Value, bool) {
    let setup = Setup { nodes: 1, geoip_files: Vec::new(), ..Setup::default() };
    let mut servers = Servers::start(&setup, options.server_core());
    servers.cluster.apply(&world::traffic(options.names, &[]));
    let (node, bare) = (servers.node(0), servers.bare);
    // The current thread is pinned to the servers' core, so the client runs on a new thread that is pinned to the
    // client's core.
    let run_scenarios = |wanted: &[Scenario]| {
        std::thread::scope(|scope| {
            let client = scope.spawn(|| {
                cpu::pin(options.client_core());
                measure(options, wanted, node, bare)
            });
            client.join().expect("the client thread does not panic")
        })
    };
    let (signed, plain): (Vec<_>, Vec<_>) =
        options.scenarios().into_iter().partition(|scenario| scenario.is_signed());
    let mut rows = run_scenarios(&plain);
    if !signed.is_empty() {
        let line = format!("dnssec enable {} --wait --reason bench", world::ZONE);
        servers.cluster.operator.run(&line, &[]);
        rows.extend(run_scenarios(&signed));
    }
    let passed = rows.iter().all(|row| {
        let paced = row.paced.as_ref();
        row.node.is_all_correct() && paced.is_none_or(|(node, _)| node.is_all_correct())
    });
    let json = json!({
        "kind": "scenarios",
        "settings": report::settings(options),
        "scenarios": rows.iter().map(Row::json).collect::<Vec<_>>(),
    });
    (report::table(&rows, options), json, passed)
}

fn measure(options: &Options, wanted: &[Scenario], node: Server, bare: Server) -> Vec<Row> {
    let start = Instant::now();
    let mut rows = Vec::new();
    for (number, scenario) in wanted.iter().enumerate() {
        let elapsed_s = start.elapsed().as_secs_f64();
        eprintln!("{elapsed_s:5.1} s  {} ({} of {})", scenario.name(), number + 1, wanted.len());
        rows.push(Bench::new(options, *scenario, node, bare).run(options));
    }
    rows
}

struct Bench {
    scenario: Scenario,
    node: Side,
    bare: Side,
    /// A baseline client that sends the `static` scenario to the node. `None` if `static` is itself the scenario being
    /// measured.
    plain: Option<Side>,
}

impl Bench {
    fn new(options: &Options, scenario: Scenario, node: Server, bare: Server) -> Self {
        let plain = (scenario != Scenario::Static)
            .then(|| Side::new(options, Scenario::Static, node, options.names, Expected::Records));
        Self {
            scenario,
            node: Side::new(options, scenario, node, options.names, scenario.expected()),
            bare: Side::new(options, scenario, bare, options.names, Expected::Records),
            plain,
        }
    }

    fn run(mut self, options: &Options) -> Row {
        let pace = Pace::Closed { in_flight: options.in_flight as usize };
        for side in [&mut self.bare, &mut self.node] {
            side.client.run(pace, WARM_UP);
        }
        let turns = 2 + u64::from(self.plain.is_some());
        let rounds = (options.seconds * 1000 / options.slice_ms / turns).max(1);
        for round in 0..rounds {
            let mut sides: Vec<&mut Side> = vec![&mut self.bare, &mut self.node];
            sides.extend(&mut self.plain);
            // Reverse the order in every other round, so that a steady drift in machine speed favours neither server.
            if round % 2 == 1 {
                sides.reverse();
            }
            sides.into_iter().for_each(|side| side.slice(pace, options.slice()));
        }
        let paced = (options.rate > 0).then(|| self.paced(options));
        let over = |other: &[f64]| {
            let pairs = self.node.ns_per_answer.iter().zip(other);
            Quartiles::from_values(pairs.map(|(node, other)| node / other).collect())
        };
        Row {
            scenario: self.scenario,
            over_bare: over(&self.bare.ns_per_answer),
            over_static: over(
                self.plain.as_ref().map_or(&self.node.ns_per_answer, |plain| &plain.ns_per_answer),
            ),
            node_ns: Quartiles::from_values(self.node.ns_per_answer.clone()),
            bare_ns: Quartiles::from_values(self.bare.ns_per_answer),
            node: self.node.total,
            bare: self.bare.total,
            paced,
        }
    }

    fn paced(&mut self, options: &Options) -> (Tally, Tally) {
        let pace = Pace::Fixed { rate: options.rate };
        let (mut node, mut bare) = (Tally::default(), Tally::default());
        for _ in 0..(options.seconds * 250 / options.slice_ms).max(1) {
            bare.merge(&self.bare.client.run(pace, options.slice()));
            node.merge(&self.node.client.run(pace, options.slice()));
        }
        (node, bare)
    }
}

impl Row {
    fn json(&self) -> Value {
        let three = |q: &Quartiles| json!({ "low": q.low, "median": q.median, "high": q.high });
        json!({
            "scenario": self.scenario.name(),
            "node_cpu_ns": three(&self.node_ns),
            "bare_cpu_ns": three(&self.bare_ns),
            "over_bare": three(&self.over_bare),
            "over_static": three(&self.over_static),
            "node": self.node.json(),
            "bare": self.bare.json(),
            "node_paced": self.paced.as_ref().map(|(node, _)| node.json()),
            "bare_paced": self.paced.as_ref().map(|(_, bare)| bare.json()),
        })
    }
}
