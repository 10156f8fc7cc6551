//! Compares the CPU time per query of AF_XDP, of the node's sockets and of the bare responder, over veth.
//!
//! ```text
//! server core: NAPI thread, server, idle meter <-- one wire per server --> client core: reflector, busy polling
//! ```
//!
//! The cost is that of the whole server core, because the kernel receives frames outside the server's process.

mod idle;
mod reflector;
mod target;

use crate::options::Options;
use crate::{cpu, servers, world};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::load::quartiles::Quartiles;
use gslb_tests::node::DNS_PORT;
use gslb_tests::wire::Wire;
use reflector::Checksum;
use serde_json::{Value, json};
use std::fmt::Write as _;
use std::net::SocketAddr;
use target::Target;

/// The highest acceptable cost of AF_XDP, relative to the bare responder.
const GOAL: f64 = 0.55;
const ROUNDS_MIN: u64 = 5;

/// Returns the table, the JSON, and whether every query was answered correctly on the intended path.
pub(crate) fn run(options: &Options) -> (String, Value, bool) {
    let setup = Setup { nodes: 1, ..Setup::default() };
    let wires = [0, 1, 2].map(|number| Wire::new(number, 1));
    wires.iter().for_each(Target::enable_napi);
    let [bare, sockets, xdp] =
        wires.each_ref().map(|wire| SocketAddr::from((wire.server.v4, DNS_PORT)));
    cpu::pin(options.server_core());
    let mut cluster = Cluster::init(&["n1"], &setup);
    let old = format!("listen = [\"{}\"]", cluster.nodes[0].dns());
    let new = format!("listen = ['{sockets}', '{xdp}']\nxdp = ['{}']", wires[2].server.device);
    cluster.nodes[0].edit_config(|text| text.replace(&old, &new));
    cluster.start();
    let _bare = servers::start_bare(bare, cluster.directory());
    cpu::pin(options.client_core());
    cluster.apply(&world::traffic(1_000, &[]));
    cluster.operator.run("node xdp on n1", &[]);

    // A network card verifies checksums for sockets, but veth cannot. Only AF_XDP gets checksums to verify.
    let mut targets = [
        Target::new("bare responder", &wires[0], Checksum::Omitted, options),
        Target::new("node, sockets", &wires[1], Checksum::Omitted, options),
        Target::new("node, AF_XDP", &wires[2], Checksum::Valid, options),
    ];
    let rounds = (options.seconds * 1000 / options.slice_ms / 3).max(ROUNDS_MIN);
    for round in 0..rounds {
        // Reverse the order in every other round, so that a steady drift in machine speed favours no server.
        for index in if round % 2 == 0 { [0, 1, 2] } else { [2, 1, 0] } {
            targets[index].measure(options);
        }
    }
    let packets = cluster.operator.json("node xdp off n1")["interfaces"][0]["packets"].as_u64();
    let passed =
        packets >= Some(targets[2].answers()) && targets.iter().all(Target::is_all_correct);
    let (table, json) = report(&targets, rounds);
    (table, json, passed)
}

fn report(targets: &[Target; 3], rounds: u64) -> (String, Value) {
    let mut table = format!("\n{:<16} {:>13}  x bare (quartiles)\n", "server", "core ns/query");
    let mut rows = Vec::new();
    for target in targets {
        let pairs = target.ns_per_query.iter().zip(&targets[0].ns_per_query);
        let Quartiles { low, median, high } =
            Quartiles::from_values(pairs.map(|(own, bare)| own / bare).collect());
        let (name, ns) = (target.name, Quartiles::from_values(target.ns_per_query.clone()).median);
        let errors = if target.is_all_correct() { "" } else { "  WRONG OR MISSING ANSWERS" };
        let _ = writeln!(table, "{name:<16} {ns:>13.0}  {median:.2} ({low:.2}-{high:.2}){errors}");
        let over_bare = json!({ "low": low, "median": median, "high": high });
        rows.push(json!({ "server": name, "core_ns": ns, "over_bare": over_bare }));
    }
    let _ =
        writeln!(table, "Medians of {rounds} interleaved rounds. The goal for AF_XDP is {GOAL}.");
    (table, json!({ "kind": "xdp", "rounds": rounds, "servers": rows }))
}
