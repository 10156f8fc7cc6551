//! Tests nodes that are partitioned from each other or left without a quorum.

use crate::failures::linearizability;
use crate::traffic::{self, REGIONS};
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::history::{self, Operation, RegisterOp};
use gslb_tests::hosts::Hosts;
use gslb_tests::node::Node;
use gslb_tests::registers::{first, only};
use gslb_tests::wait;
use std::sync::Arc;

#[test]
fn isolated_node_never_passes_for_current() {
    let Some(()) = Hosts::enter(&[]) else { return };
    let hosts = Arc::new(Hosts::new(3));
    let mut cluster = Cluster::form(&Setup { hosts: Some(Arc::clone(&hosts)), ..Setup::default() });
    cluster.apply(&traffic::file(&[]));
    isolated_node_answers_and_reports_staleness(&cluster, &hosts);
    cluster.operator.run("set-weight fra --clear --wait", &[]);
    // Check that reads and writes of weights stay linearizable while the leader is repeatedly cut off.
    linearizability::check_with_disturbance(&mut cluster, |cluster, pass| {
        let leader = cluster.leader();
        hosts.cut(leader);
        pass();
        hosts.repair();
    });
}

#[test]
fn mtu_black_hole_stops_no_change_and_doctor_finds_it() {
    let Some(()) = Hosts::enter(&[]) else { return };
    let hosts = Arc::new(Hosts::new(2));
    hosts.black_hole(0, 1_280);
    let setup = Setup { nodes: 2, hosts: Some(hosts), geoip_files: Vec::new(), ..Setup::default() };
    let cluster = Cluster::form(&setup);
    let records = String::from_iter((0..100).map(|n| format!("r{n} 60 TXT {n:x<100}\n")));
    cluster.apply(&format!(
        "[[zones]]\nname = 'big.example'\nrecords = '''\n@ 60 SOA ns.example. h 1 7200 900 86400 60\n\
         @ 60 NS ns.example.\n{records}'''"
    ));
    let doctor = cluster.operator.attempt("doctor --no-delegation", &[]).out;
    let found = Vec::from_iter(doctor.lines().filter(|line| line.contains("MTU black hole")));
    assert!(matches!(found[..], [only] if only.contains("node n1 ")), "{doctor}");
}

fn isolated_node_answers_and_reports_staleness(cluster: &Cluster, hosts: &Hosts) {
    let cut = cluster.leader();
    let (alone, other) = (first(cluster, cut), first(cluster, (cut + 1) % 3));
    alone.run("set-weight fra 1", &[]);
    hosts.cut(cut);
    other.retry("set-weight fra 2 --json", &[]);
    // The node detects its isolation, reports it, and refuses requests that need a quorum.
    let status = alone.until("the node to detect its isolation", "status", |status| {
        status.to_string().contains("changes are refused")
    });
    assert_eq!(status["consistency"], "local");
    // An emergency change goes to the majority, although the context lists the isolated node first.
    let applied = alone.json("drain sin --for 1h --reason test --emergency");
    assert!(applied["emergency"].is_null(), "{applied}");
    // Use a context with only this node, because `gslbctl` would otherwise try the other nodes next.
    let only = only(cluster, cut);
    for line in ["weights --consistency linearizable --json", "set-weight fra 3 --json"] {
        let output = only.attempt(line, &[]);
        assert_eq!(output.code, 1, "{output:?}");
        let refused = ["no_quorum", "no_leader"].map(|code| format!("\"{code}\""));
        assert!(refused.iter().any(|code| output.err.contains(code)), "{output:?}");
    }
    // The node keeps answering from the last committed state.
    let answer = Query::new("www.shop.example.", "A").send(cluster.nodes[cut].dns()).unwrap();
    assert_eq!((answer.rcode.as_str(), answer.answers.len()), ("NOERROR", 1), "{answer:?}");
    // Local reads on the isolated node are stale and report their age. The linearizability checker must detect such a
    // read.
    let weights = only.run("weights --json", &[]).json();
    assert_eq!(weights["weights"][0]["weight"], 1, "{weights}");
    assert!(weights["age_ms"].as_u64().unwrap() > 0, "{weights}");
    let done = |from, ask| Operation { client: 0, from, to: Some(from + 1), action: ask };
    let mut history = vec![
        done(1, RegisterOp::Write(Some(1))),
        done(3, RegisterOp::Write(Some(2))),
        done(5, RegisterOp::Read(weights["weights"][0]["weight"].as_u64())),
    ];
    assert!(history::check(&history).is_err(), "the checker missed a stale read");
    hosts.repair();
    let weights = only.retry("weights --consistency linearizable --json", &[]).json();
    history[2].action = RegisterOp::Read(weights["weights"][0]["weight"].as_u64());
    assert_eq!(history::check(&history), Ok(()));
}

/// Restarts a node without any `when_stale`. Also raises `stale_after` to a day, so that the node's state never counts
/// as stale during the test.
fn enable_local_failover(node: &mut Node) {
    node.restart_with(|text| {
        let text = text.replace("stale_after = \"3s\"", "stale_after = \"1d\"");
        gslb_tests::node::with_failover(&text)
    });
}

#[test]
fn failover_without_quorum_ends_without_flap() {
    let servers = traffic::servers();
    let setup = Setup::default();
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&traffic::file(&servers));
    enable_local_failover(&mut cluster.nodes[2]);
    cluster.wait_for_voters();
    let members = [cluster.nodes[2].raft()];
    let mut edge = cluster.add_observer("edge", &setup, &members, &setup.geoip_files);
    let www = Query::new("www.shop.example.", "A");
    www.until(edge.dns(), |answer| !answer.answers.is_empty());
    enable_local_failover(&mut edge);
    let both = [cluster.nodes[2].dns(), edge.dns()];
    let gives = |answer: &Response, region: usize| {
        answer.data() == [REGIONS[region].v4()] && answer.extended_error.is_none()
    };
    let all_give = |region: usize| {
        wait::until("the node and its observer to answer with a region", || {
            let answers = both.map(|server| www.send(server).map_err(|error| error.to_string()));
            let fits = answers.iter().flatten().filter(|answer| gives(answer, region)).count();
            if fits == both.len() { Ok(()) } else { Err(format!("{answers:?} {}", edge.log())) }
        });
    };
    all_give(0);

    cluster.nodes[0].kill();
    cluster.nodes[1].kill();
    servers[0].answer_with(500);
    all_give(1);

    // Restore the quorum, so that the nodes commit the region's failure. The failed region must stay out of the answers
    // until then.
    cluster.nodes[1].start();
    wait::until("the failure to be committed", || {
        for server in both {
            let answer = www.ask(server);
            assert!(gives(&answer, 1), "{answer:?}");
        }
        let (_, metrics) = cluster.nodes[2].get("/metrics");
        let sample = metrics.lines().find(|line| line.starts_with("gslb_endpoints_subtracted"));
        let is_committed = sample.is_some_and(|line| line.ends_with(" 0.0"));
        if is_committed { Ok(()) } else { Err(format!("{sample:?}")) }
    });
}
