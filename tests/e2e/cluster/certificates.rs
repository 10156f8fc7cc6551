//! Tests that certificates can be replaced on running nodes without disruption.

use crate::failures::crashes::Load;
use crate::traffic;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{Operator, list};
use gslb_tests::wait;
use serde_json::Value;
use std::fs;
use std::path::PathBuf;
use std::time::SystemTime;

/// Returns each node's certificate report from the cluster status.
fn reports(cluster: &Cluster) -> Vec<Value> {
    let status = cluster.operator.json("status");
    list(&status["nodes"]).iter().map(|node| node["report"]["certificate"].clone()).collect()
}

/// Waits for the next second, then returns the certificate reports. Expiry times have a resolution of one second, and
/// a new CA must expire later than the old one.
fn reports_before(cluster: &Cluster) -> Vec<Value> {
    let second = || SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs();
    let began = second();
    wait::until_true("the next second", || second() > began);
    reports(cluster)
}

fn renew(cluster: &Cluster, node: usize) -> PathBuf {
    let out = cluster.directory().join(format!("new-{node}"));
    let name = &cluster.nodes[node].name;
    cluster.operator.run(&format!("node renew {name} --out"), &[&out.display().to_string()]);
    out
}

/// Copies the named files into a node's directory, in the given order.
fn install_files(cluster: &Cluster, node: usize, from: &std::path::Path, names: &[&str]) {
    for name in names {
        fs::copy(from.join(name), cluster.nodes[node].directory.join(name)).unwrap();
    }
}

fn term(cluster: &Cluster) -> Value {
    cluster.operator.json("status")["nodes"][0]["report"]["term"].clone()
}

/// Waits until every node reports a later expiry time of its CA than it did in `before`.
fn wait_for_new_ca(cluster: &Cluster, before: &[Value]) {
    let field = "authority_ends_s";
    let is_later = |(now, before): (&Value, &Value)| {
        now["refused"].is_null() && now[field].as_i64() > before[field].as_i64()
    };
    let all = |now: &Vec<Value>| now.iter().zip(before).all(is_later);
    wait::until_matches("every node to trust the new CA", || reports(cluster), all);
}

#[test]
fn certificates_are_replaced_under_load() {
    let mut cluster = Cluster::form(&Setup { timers: "global", ..Setup::default() });
    cluster.apply(&traffic::file(&[]));
    let term_before = term(&cluster);
    let load = Load::start(&cluster.nodes.iter().map(|n| n.dns()).collect::<Vec<_>>());

    // A new key without its certificate is rejected with a reason, and the node keeps working.
    let new = renew(&cluster, 1);
    install_files(&cluster, 1, &new, &["node.key"]);
    let status = cluster.operator.wait_for("status --wide", "rejected its new certificate files");
    assert!(status.contains("node.pem"), "{status}");
    assert!(cluster.nodes[1].get("/metrics").1.contains("gslb_certificate_stuck 1"));
    cluster.operator.run("set-weight iad 7 --wait", &[]);

    // Install the certificate that matches the new key, and give the other nodes new keys and certificates. SIGHUP
    // makes one node reload its files immediately.
    install_files(&cluster, 1, &new, &["node.pem"]);
    for node in [0, 2] {
        let new = renew(&cluster, node);
        install_files(&cluster, node, &new, &["node.key", "node.pem", "ca.pem"]);
    }
    cluster.nodes[2].process().signal("HUP");
    wait::until_true("every node to use the new certificate", || {
        cluster.nodes.iter().all(|node| node.log().contains("new certificate loaded"))
            && reports(&cluster).iter().all(|it| it["refused"].is_null())
    });
    for weight in [8, 9, 10] {
        cluster.operator.run(&format!("set-weight iad {weight} --wait"), &[]);
    }
    load.assert_all_answered(100);
    assert_eq!(term(&cluster), term_before, "no election must have happened");
    let metrics = cluster.nodes[0].get("/metrics").1;
    assert!(
        metrics.contains("gslb_certificate_left_seconds{of=\"node\"} 63"),
        "20 years: {metrics}"
    );
}

#[test]
fn ca_rotation_invalidates_old_certificates() {
    let cluster = Cluster::form(&Setup { nodes: 2, geoip_files: Vec::new(), ..Setup::default() });
    cluster.apply(&traffic::file(&[]));
    let dir = cluster.operator.context().parent().unwrap().to_owned();
    let old = cluster.directory().join("old-admin");
    cluster.operator.run("cluster add-admin ann --out", &[&old.display().to_string()]);
    let old = Operator::new(&old.join("ctl.toml"));
    let before = reports_before(&cluster);
    cluster.operator.run("cluster rotate-ca", &[]);
    let twice = cluster.operator.attempt("cluster rotate-ca", &[]);
    assert!(twice.code != 0 && twice.err.contains("already in progress"), "{twice:?}");
    fs::copy(dir.join("ca.pem"), old.context().with_file_name("ca.pem")).unwrap();
    // All nodes must trust both CAs before any node presents a certificate from the new CA.
    for node in [0, 1] {
        install_files(&cluster, node, &dir, &["ca.pem"]);
    }
    wait_for_new_ca(&cluster, &before);
    for node in [0, 1] {
        let new = renew(&cluster, node);
        install_files(&cluster, node, &new, &["node.key", "node.pem"]);
        cluster.operator.run(&format!("set-weight iad {node} --wait"), &[]);
        old.run("set-weight fra 7 --wait", &[]);
    }
    cluster.operator.run("cluster issuer", &[]);
    cluster.operator.run("cluster rotate-ca --retire", &[]);
    for node in [0, 1] {
        install_files(&cluster, node, &dir, &["ca.pem"]);
    }
    let status = || old.attempt("status", &[]);
    wait::until_matches("the old certificates to be refused", status, |output| output.code != 0);
    cluster.operator.run("set-weight iad 9 --wait", &[]);
    for node in reports(&cluster) {
        assert!(node["refused"].is_null(), "{node}");
    }
}
