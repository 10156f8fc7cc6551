//! Tests that two sites and a witness survive the loss of either site, and that the witness does nothing but vote.

use crate::traffic::{self, steers_to, www};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::{DNS_PORT, Node};
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::{loopback, tree, wait};
use serde_json::json;
use std::net::{TcpListener, UdpSocket};

const WITNESS: usize = 2;
const GEOIP: &str = "place/lab/lab-city.mmdb";
const RISK: &str = "the quorum would be lost with site";

fn set_site(node: &Node, site: &str) {
    node.edit_config(|text| format!("site = \"{site}\"\n{text}"));
}

/// Returns the output of a command with its lines joined, because notes are wrapped.
fn output(operator: &Operator, line: &str, more: &[&str]) -> String {
    operator.attempt(line, more).out.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Checks that `cluster init`, `status` and `doctor` report two sites without a witness, with the usual exit codes.
fn assert_risk_is_reported(cluster: &Cluster) {
    let operator = &cluster.operator;
    let dir = cluster.directory().join("other").display().to_string();
    let init = "cluster init --name other --node a=127.0.0.1,site=x --node b=127.0.0.2,site=x \
                --node c=127.0.0.3,site=y --dir";
    assert!(output(operator, init, &[&dir]).contains(&format!("{RISK} x (2 of 3 voters): keep")));
    operator.until("both sites to be critical", "status", |status| {
        status["critical_sites"][1] == json!({ "site": "b", "voters": 1, "cluster_voters": 2 })
    });
    for command in ["status", "doctor --no-delegation"] {
        let text = output(operator, command, &[]);
        assert!(text.contains(&format!("{RISK} a (1 of 2 voters) or site b")), "{text}");
    }
    operator.retry("status --check", &[]);
}

pub(crate) fn add_witness(cluster: &mut Cluster) {
    let mut node = Node::new("w", cluster.directory().join("w"), loopback::fresh(), DNS_PORT);
    let out = node.directory.display().to_string();
    let addresses = ["--raft", &node.raft(), "--api", &node.api(), "--out", &out];
    cluster.operator.retry("node add w --witness", &addresses);
    let generated = std::fs::read_to_string(node.config()).unwrap();
    assert!(!generated.contains("[dns]") && !generated.contains("[backup]"), "{generated}");
    node.write_config(&[tree::data(GEOIP)]);
    node.start();
    assert_eq!(node.process().wait().code(), Some(2));
    assert!(
        node.log().contains("is a witness, which only votes: remove [place]"),
        "{}",
        node.log()
    );
    node.kill();
    node.write_config(&[]);
    set_site(&node, "c");
    node.start();
    cluster.nodes.push(node);
    cluster.wait_for_voters();
}

fn assert_witness_only_votes(cluster: &Cluster) {
    let (operator, witness) = (&cluster.operator, &cluster.nodes[WITNESS]);
    let status = operator.until("no risk and no warning", "status", |status| {
        status["critical_sites"].is_null() && list(&status["warnings"]).is_empty()
    });
    let line = find(&status["nodes"], "name", "w");
    assert!(line["witness"] == true && line["report"]["places"]["id"] == "", "{line}");
    assert!(UdpSocket::bind(witness.dns()).is_ok() && TcpListener::bind(witness.dns()).is_ok());
    assert!(witness.get("/readyz").1.contains("[+]witness ok"));
    let metrics = witness.get("/metrics").1;
    assert!(metrics.contains("gslb_raft_witness 1"), "{metrics}");
    assert!(!metrics.contains("gslb_probe_up{") && !metrics.contains("gslb_dns"), "{metrics}");
    assert!(output(operator, "node list", &[]).contains("voter, witness"));
    let doctor = output(operator, "doctor --no-delegation", &[]);
    assert!(!doctor.contains(RISK) && !doctor.contains("node w at"), "{doctor}");
    operator.retry("audit verify", &[]);

    let context = std::fs::read_to_string(operator.context()).unwrap();
    assert!(!context.contains(&witness.api()), "{context}");
    let only_witness = operator.context().with_file_name("witness.toml");
    let members = cluster.nodes.iter().take(WITNESS);
    let context = members.fold(context, |text, node| text.replace(&node.api(), &witness.api()));
    std::fs::write(&only_witness, context).unwrap();
    let refused = Operator::new(&only_witness).attempt("status", &[]);
    assert!(refused.err.contains("this node is a witness"), "{refused:?}");
}

#[test]
fn witness_keeps_the_quorum_when_either_site_is_lost() {
    let mut cluster = Cluster::init(&["a1", "b1"], &Setup::default());
    set_site(&cluster.nodes[0], "a");
    set_site(&cluster.nodes[1], "b");
    cluster.start();
    let (operator, servers) = (cluster.operator.clone(), traffic::servers());
    cluster.apply(&traffic::file(&[]));
    assert_risk_is_reported(&cluster);

    add_witness(&mut cluster);
    cluster.apply(&traffic::file(&servers));
    // A rollout becomes active once all serving members have built it.
    operator.run("geo rollout --wait", &[&tree::data(GEOIP).display().to_string()]);
    assert_witness_only_votes(&cluster);

    cluster.nodes[0].kill();
    operator.retry("drain fra --for 1h --wait --reason test", &[]);
    cluster.wait_for_answer(&[1], &www(), steers_to(1));
    // The witness now has a newer log than a1, so only the witness can win the next election.
    cluster.nodes[1].kill();
    cluster.nodes[0].start();
    operator.until("a1 to lead", "status", |status| status["leader"] == 1);
    cluster.wait_for_answer(&[0], &www(), steers_to(1));
    operator.retry("clear fra --wait --reason test", &[]);
    cluster.wait_for_answer(&[0], &www(), steers_to(0));
    servers[0].answer_with(503);
    cluster.wait_for_answer(&[0], &www(), steers_to(1));
    for change in ["drain", "demote", "remove"] {
        wait::until("the plan to predict the refusal", || {
            let plan = operator.attempt(&format!("node {change} a1 --plan"), &[]);
            let is_refused = plan.out.contains("this would be refused: without a1");
            if is_refused && plan.code == 1 { Ok(()) } else { Err(plan) }
        });
    }
    let refused = operator.attempt("node drain a1 --reason test", &[]);
    assert!(refused.err.contains("no voter could become leader"), "{refused:?}");

    let node = Node::new("w2", cluster.directory().join("w2"), loopback::fresh(), DNS_PORT);
    let token = cluster.directory().join("w2.token");
    let out = token.display().to_string();
    operator.run(
        "node invite w2 --witness",
        &["--raft", &node.raft(), "--api", &node.api(), "--out", &out],
    );
    cluster.start_with(node, token);
    operator.until("w2 to join as a witness", "status", |status| {
        let joined = list(&status["nodes"]).iter().find(|node| node["name"] == "w2");
        joined.is_some_and(|node| node["witness"] == true && node["report"]["places"]["id"] == "")
    });
}
