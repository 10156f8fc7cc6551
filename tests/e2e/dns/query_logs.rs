//! Tests the query log, `gslbctl queries`, and dnstap with third-party readers.

use crate::traffic;
use gslb_slowdown::scaled;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{CommandOutput, Operator, list};
use gslb_tests::process::Process;
use gslb_tests::{programs, wait};
use serde_json::{Value, json};
use std::net::UdpSocket;
use std::path::Path;
use std::process::Command;

fn www_from(client: &str) -> Query {
    traffic::www().source(client.parse().unwrap())
}

fn wait_for_zone(node: &Node) {
    Query::new("shop.example.", "SOA").until(node.dns(), |answer| answer.rcode == "NOERROR");
}

fn rows(sources: &Value) -> Value {
    list(&sources["listed"])
        .iter()
        .map(|source| json!([source["address"], source["queries"]]))
        .collect()
}

#[test]
fn queries_command_merges_logs_and_reports_gaps() {
    let setup = Setup { nodes: 2, ..Setup::default() };
    let mut cluster = Cluster::init(&["n1", "n2"], &setup);
    cluster.nodes[0].edit_config(|text| format!("{text}\n[query_log]\n"));
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    let mut edge = cluster.add_observer("o1", &setup, &[cluster.nodes[0].raft()], &[]);
    wait_for_zone(&edge);
    edge.restart_with(|text| format!("{text}\n[query_log]\n"));
    wait_for_zone(&edge);
    let (logging, silent) = (cluster.nodes[0].dns(), cluster.nodes[1].dns());
    for server in [logging, logging, silent, edge.dns()] {
        www_from("127.1.0.1").subnet("198.51.100.0/24").ask(server);
    }
    Query::new("WWW.Shop.Example.", "AAAA").source("127.2.0.1".parse().unwrap()).ask(logging);
    Query::new("none.shop.example.", "A").source("127.3.0.1".parse().unwrap()).ask(logging);

    let operator = &cluster.operator;
    let found =
        operator.until("all queries", "queries WWW.shop.example", |reply| reply["queries"] == 4);
    assert_eq!(rows(&found["resolvers"]), json!([["127.1.0.1", 3], ["127.2.0.1", 1]]));
    assert_eq!(rows(&found["subnets"]), json!([["198.51.100.0/24", 3]]));
    assert_eq!(found["complete"], false);
    let text = operator.wait_for("queries shop.example --below --since 10m", "127.3.0.1");
    for part in ["at 2 of 3 nodes", "! n2: the query log is off", "n1", "the node started then"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    let lines =
        std::fs::read_to_string(cluster.nodes[0].directory.join("data/queries/queries.jsonl"));
    let first: Value = serde_json::from_str(lines.unwrap().lines().next().unwrap()).unwrap();
    assert_eq!((&first["rcode"], &first["answers"]), (&json!("NOERROR"), &json!(["198.51.100.1"])));

    let token = |name: &str, role: &str| {
        let dir = cluster.directory().join(name);
        operator.run(&format!("token add {name} --role {role} --out"), &[dir.to_str().unwrap()]);
        Operator::new(&dir.join("ctl.toml"))
    };
    let (viewer, team) = (token("wall", "viewer"), token("team", "operator --zone shop.example"));
    let text = team.wait_for("queries www.shop.example", "127.2.0.1");
    assert!(text.contains("! o1: not counted: an observer answers only"), "{text}");
    for (caller, name) in [(viewer, "www.shop.example"), (team, "other.example")] {
        let refused = caller.attempt("queries", &[name]);
        assert!(refused.code == 1 && refused.err.contains("need the role operator"), "{refused:?}");
    }
}

fn counted(node: &Node, metric: &str) -> u64 {
    let (text, start) =
        (node.get("/metrics").1, format!("gslb_dns_{metric}_total{{log=\"dnstap\"}} "));
    text.lines().find_map(|line| line.strip_prefix(&start)).unwrap().parse().unwrap()
}

/// Returns the output of BIND's `dnstap-read` for a file.
fn read_by_bind(file: &Path, options: &[&str]) -> String {
    let output = CommandOutput::from_output(
        &Command::new("dnstap-read").args(options).arg(file).output().unwrap(),
    );
    assert_eq!((output.code, &*output.err), (0, ""), "{output:?}");
    output.out
}

/// Sends 1.3 kB queries until the reader's socket and the node's ring buffer are full. Every query must still be
/// answered.
fn query_until_log_drops(node: &Node) {
    let question = b"\0\x07\0\0\0\x01\0\0\0\0\0\x01\x04shop\x07example\0\0\x06\0\x01";
    let opt = b"\0\0\x29\x04\xd0\0\0\0\0\x05\x04\xfd\xe9\x05\0";
    let (query, before) =
        ([&question[..], opt, &[0; 1_280]].concat(), counted(node, "log_dropped"));
    let socket = UdpSocket::bind("127.0.0.1:0").unwrap();
    socket.set_read_timeout(Some(scaled(wait::DEFAULT_TIMEOUT))).unwrap();
    wait::until_true("queries to be dropped", || {
        for _ in 0..500 {
            socket.send_to(&query, node.dns()).unwrap();
            socket.recv(&mut [0; 512]).unwrap();
        }
        counted(node, "log_dropped") > before
    });
}

#[test]
fn dnstap_handles_late_and_stalled_readers_and_files() {
    programs::need(&["fstrm_capture", "dnstap-read"]);
    let mut cluster = Cluster::init(&["n1"], &Setup { nodes: 1, ..Setup::default() });
    let [socket, captured, log] =
        ["tap", "captured", "reader.log"].map(|name| cluster.directory().join(name));
    let to_socket = format!("socket = {socket:?}\n");
    cluster.nodes[0].edit_config(|text| format!("{text}\n[dnstap]\n{to_socket}"));
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    let node = &mut cluster.nodes[0];
    traffic::www().ask(node.dns());
    node.process().wait_for("cannot log queries");
    wait::until_true("the dropped query to be counted", || counted(node, "log_dropped") == 1);

    let mut reader = Command::new("fstrm_capture");
    reader.args(["-t", "protobuf:dnstap.Dnstap", "-u"]).arg(&socket).arg("-w").arg(&captured);
    let mut reader = Process::start("fstrm_capture", &mut reader, &log);
    wait::until_true("the node to connect to the reader", || {
        www_from("127.1.0.1").ask(node.dns());
        counted(node, "logged") > 0
    });
    reader.signal("STOP");
    query_until_log_drops(node);
    reader.signal("CONT");
    let total = |node: &Node| counted(node, "logged") + counted(node, "log_dropped");
    let received = |node: &Node| {
        let text = node.get("/metrics").1;
        let lines = text.lines().filter(|line| line.starts_with("gslb_dns_queries_total"));
        lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum::<u64>()
    };
    wait::until_true("each query to be logged or dropped", || total(node) == received(node));
    let logged = counted(node, "logged") as usize;
    node.restart_with(|text| text.replace(&to_socket, ""));
    wait::until_true("the reader to receive all messages", || {
        reader.signal("HUP");
        let read = Command::new("dnstap-read").arg(&captured).output().unwrap();
        CommandOutput::from_output(&read).out.lines().count() == 2 * logged
    });
    reader.stop();
    let text = read_by_bind(&captured, &[]);
    let mut lines = text.lines().filter(|line| line.ends_with(" www.shop.example/IN/A"));
    for kind in [" AQ 127.1.0.1:", " AR 127.1.0.1:"] {
        assert!(lines.next().is_some_and(|line| line.contains(kind)), "{kind}: {}", &text[..500]);
    }

    wait_for_zone(node);
    traffic::www().tcp().ask(node.dns());
    assert_eq!(node.stop(), Some(0));
    let text = read_by_bind(&node.directory.join("data/dnstap/dnstap.fstrm"), &["-y"]);
    for part in
        ["identity: n1", "AUTH_RESPONSE", "socket_protocol: TCP", "127.0.0.1", "IN A 198.51.100.1"]
    {
        assert!(text.contains(part), "{part}: {text}");
    }
}
