//! Tests that a returning node fetches the audit trail from its peers, and that old records expire. The node has missed
//! more audit records than the replicated state holds.

use crate::traffic;
use futures::{StreamExt as _, stream};
use gslb_identity::AdminIdentity;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::find;
use gslb_tests::wait;
use serde_json::Value;
use std::fs;
use std::net::SocketAddr;
use std::os::unix::fs::FileExt as _;

/// Number of changes to make. The replicated state holds only the most recent audit records, and this number exceeds
/// that limit.
const CHANGES: u64 = 1_150;

/// Number of audit records to retain. It is lower than `CHANGES`, but higher than the number of recent records that the
/// replicated state holds.
const RETAINED: u64 = 1_030;

/// Number of concurrent change requests.
const CONCURRENCY: usize = 8;

/// Makes `CHANGES` changes by repeatedly setting a weight.
fn make_many_changes(cluster: &Cluster, node: usize) {
    let identity = AdminIdentity::load(cluster.operator.context().parent().unwrap()).unwrap();
    let host = format!("n{}.lab.gslb.internal", node + 1);
    let address: SocketAddr = cluster.nodes[node].api().parse().unwrap();
    let client = reqwest::Client::builder()
        .tls_backend_preconfigured(identity.client_config().unwrap())
        .no_proxy()
        .resolve(&host, address)
        .build()
        .unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let url = format!("https://{host}:{}/v1/weights", address.port());
    runtime.block_on(stream::iter(0..CHANGES).for_each_concurrent(CONCURRENCY, async |number| {
        let weight = number % 900;
        let body = format!("{{\"region\":\"iad\",\"weight\":{weight},\"reason\":\"CHG\"}}");
        loop {
            let request = client.post(&url).header("content-type", "application/json");
            let answer = request.body(body.clone()).send().await.unwrap();
            match answer.status().as_u16() {
                200 => break,
                // Retry, because the cluster has no quorum if one voter stalls briefly while the third voter is down.
                429 | 503 | 504 => tokio::task::yield_now().await,
                _ => panic!("{}", answer.text().await.unwrap()),
            }
        }
    }));
}

/// Restarts a node with a low-disk-space threshold above its free space, so that it purges its Raft log.
fn purge_at_start(cluster: &mut Cluster, node: usize) {
    let node = &mut cluster.nodes[node];
    node.restart_with(|text| text.to_owned() + "\n[space]\nlow_mib = 1000000\n");
    let is_compacted = |log: &String| log.contains("log compacted");
    wait::until_matches("the log to be compacted", || node.log(), is_compacted);
}

/// Overwrites the reason of one record in a node's audit file. It writes in place, because the node may be appending.
fn overwrite_reason(node: &Node, number: u64, reason: &[u8; 3]) {
    const KEY: &str = "\"reason\":\"";
    let path = node.directory.join("data/audit/00000001.jsonl");
    let text = fs::read_to_string(&path).unwrap();
    let record = text.find(&format!("{{\"number\":{number},")).unwrap();
    let offset = record + text[record..].find(KEY).unwrap() + KEY.len();
    let file = fs::File::options().write(true).open(&path).unwrap();
    file.write_all_at(reason, offset as u64).unwrap();
}

/// Returns the result of `audit verify` for the named node.
fn verify_result(cluster: &Cluster, name: &str) -> Value {
    let all = cluster.operator.attempt("audit verify --json", &[]).json();
    find(&all, "node", name).clone()
}

#[test]
fn returning_node_fetches_audit_trail_and_rejects_forgery() {
    let mut cluster = Cluster::form(&Setup::default());
    // Use no steered names, because every change would recompile them.
    cluster.apply(&traffic::base(traffic::ZONE));
    cluster.operator.run("set-weight iad 7 --wait", &[]);
    assert_eq!(cluster.nodes[2].stop(), Some(0));
    let leader = cluster.leader();
    make_many_changes(&cluster, leader);
    for node in [0, 1] {
        purge_at_start(&mut cluster, node);
    }
    // Both nodes have restarted, so retry until one of them is a stable leader.
    cluster.operator.retry("set-weight iad 8", &[]);
    // The order in which the returning node queries its peers depends on elections, so both have the forgery at first.
    for node in &cluster.nodes[..2] {
        overwrite_reason(node, 100, b"FOO");
    }
    cluster.nodes[2].start();
    let has_rejected = |log: &String| log.contains("rejected audit records from a node");
    wait::until_matches("n3 to reject the forgery", || cluster.nodes[2].log(), has_rejected);
    overwrite_reason(&cluster.nodes[1], 100, b"CHG");

    let third = || verify_result(&cluster, "n3");
    let whole = wait::until_matches("the audit trail of n3 to be complete", third, |verdict| {
        let is_whole = verdict["broken"].is_null() && verdict["missing"].is_null();
        is_whole && verdict["records"].as_u64() > Some(CHANGES)
    });
    assert_eq!(whole["first"], 1, "{whole}");
    assert_eq!(whole["records"], whole["last"], "{whole}");
    let own =
        fs::read_to_string(cluster.nodes[2].directory.join("data/audit/00000001.jsonl")).unwrap();
    assert!(!own.contains("\"number\":100,"), "n3 must not have its own copy of record 100: {own}");
    let status = cluster.operator.run("status --wide", &[]).out;
    assert!(!status.contains("lacks part of the audit trail"), "{status}");
    assert_eq!(
        verify_result(&cluster, "n1")["broken"]["number"],
        100,
        "the forged record must be reported"
    );
    expired_records_are_deleted_on_every_node(&mut cluster);
    deleted_records_are_reported_and_restored(&cluster);
}

/// Waits until a node has deleted its expired audit records, and the rest of its audit trail passes `audit verify`.
fn wait_for_shortened_trail(cluster: &Cluster, name: &str) {
    let is_shortened = |verdict: &Value| {
        let (first, expired) = (verdict["first"].as_u64(), verdict["expired"].as_u64());
        let is_intact = verdict["broken"].is_null() && verdict["missing"].is_null();
        is_intact && expired > Some(100) && first == expired.map(|last| last + 1)
    };
    let shortened =
        wait::until_matches("a shortened trail", || verify_result(cluster, name), is_shortened);
    assert!(shortened["records"].as_u64() >= Some(RETAINED), "{shortened}");
}

fn expired_records_are_deleted_on_every_node(cluster: &mut Cluster) {
    let operator = &cluster.operator;
    assert_eq!(operator.json("audit retention")["max_records"], 1_000_000);
    let refused = operator.attempt("audit retention --max-age 6m", &[]);
    assert!(refused.code != 0 && refused.err.contains("at least 1d"), "{refused:?}");
    operator.retry("rule remove max-removal --reason CHG", &[]);
    operator.retry(&format!("audit retention --max-records {RETAINED} --reason CHG"), &[]);
    cluster.add("n4", &Setup::default());
    cluster.wait_for_voters();
    for node in &cluster.nodes {
        wait_for_shortened_trail(cluster, &node.name);
    }
    let operator = &cluster.operator;
    let exported = operator.json("audit --limit 10000");
    assert!(exported["entries"][0]["number"].as_u64() > Some(100), "{}", exported["entries"][0]);
    let repeated = operator.retry("rule remove max-removal --reason CHG", &[]);
    assert!(repeated.out.contains("it is gone already"), "{repeated:?}");
    // After the retention limit is lifted, the records that have already expired must not be reported as missing.
    operator.retry("audit retention --keep-all --reason CHG", &[]);
    wait_for_shortened_trail(cluster, "n1");
}

fn deleted_records_are_reported_and_restored(cluster: &Cluster) {
    let first = verify_result(cluster, "n1")["first"].as_u64().unwrap();
    let path = cluster.nodes[0].directory.join("data/audit/00000001.jsonl");
    let text = fs::read_to_string(&path).unwrap();
    let mut lines: Vec<&str> = text.split_inclusive('\n').collect();
    lines.drain(1..=10);
    fs::write(&path, lines.concat()).unwrap();
    let shortened = verify_result(cluster, "n1");
    assert!(shortened["missing"].is_string() && shortened["expired"] == 0, "{shortened}");
    wait_for_shortened_trail(cluster, "n1");
    assert!(verify_result(cluster, "n1")["first"].as_u64() < Some(first + 10));
}
