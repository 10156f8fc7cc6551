//! Tests that all nodes serve the changes that an operator makes.

use crate::traffic::{self, REGIONS, steers_to, www};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{find, list};
use gslb_tests::registers::only;
use gslb_tests::wait;
use serde_json::Value;
use std::collections::BTreeSet;

/// Waits until every node answers with `region`. Callers make their change with `--wait`, so this has to wait only for
/// a node that was unreachable during the change.
fn assert_all(cluster: &Cluster, query: &Query, region: usize) {
    cluster.wait_for_answer(&[0, 1, 2], query, steers_to(region));
}

/// Returns the distinct addresses with which a node answers `name` across many clients.
fn distinct_answers(node: &Node, name: &str) -> BTreeSet<String> {
    let clients = (0..240).map(|n| format!("10.{}.{n}.0/24", 1 + n % 36));
    let ask = |client: String| Query::new(name, "A").subnet(&client).ask(node.dns()).data();
    clients.flat_map(ask).collect()
}

/// A number of names that is large enough to make `gslbctl` send only the changed parts of a file.
const LARGE_NAME_COUNT: usize = 5_200;

#[test]
fn large_file_is_applied_incrementally() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let large = |gone: usize, nearest: usize| {
        let mut file = TrafficFile::extending(traffic::file(&[]));
        for name in (0..LARGE_NAME_COUNT).filter(|name| *name != gone) {
            let policy = if name == nearest { "nearest" } else { "first-fra" };
            file.name(format!("n{name}.shop.example."), "web").policy(policy);
        }
        file.finish()
    };
    cluster.apply(&large(LARGE_NAME_COUNT, LARGE_NAME_COUNT));
    let applied = cluster.apply(&large(17, 4_000));
    let paths: Vec<&str> = applied["changes"]
        .as_array()
        .unwrap()
        .iter()
        .filter_map(|change| change["path"].as_str())
        .collect();
    assert_eq!(paths, ["names[n17.shop.example.]", "names[n4000.shop.example.]"], "{applied}");
    let query =
        |name: &str| Query::new(name, "A").subnet("10.3.1.0/24").ask(cluster.nodes[0].dns());
    assert_eq!(query("n17.shop.example.").rcode, "NXDOMAIN");
    assert_eq!(query("n18.shop.example.").data(), [REGIONS[0].v4()]);
    assert_eq!(query("n4000.shop.example.").data(), query("near.shop.example.").data());
    let again = cluster.apply(&large(17, 4_000));
    assert_eq!(again["changes"], Value::Array(Vec::new()), "{again}");
}

fn metrics_and_readiness_are_served(cluster: &Cluster) {
    for node in &cluster.nodes {
        let (status, ready) = node.get("/readyz");
        assert!(status.contains("200"), "{status} {ready}");
        for line in ["[+]node ok", "[+]serving ok", "[+]leader ok", "[+]sync ok"] {
            assert!(ready.contains(line), "{line} in {ready}");
        }
        let (status, metrics) = node.get("/metrics");
        assert!(status.contains("200"), "{status}");
        assert!(metrics.contains("# TYPE gslb_") && metrics.ends_with("# EOF\n"), "{metrics}");
    }
    let (status, _) = cluster.nodes[0].get("/v1/status");
    assert!(status.contains("404"), "operators need a certificate: {status}");
}

fn reapplied_export_changes_nothing(cluster: &Cluster) {
    let first = cluster.operator.run("export", &[]).out;
    let applied = cluster.apply(&first);
    assert_eq!(applied["changes"], Value::Array(Vec::new()), "{applied}");
    assert_eq!(cluster.operator.run("export", &[]).out, first);
    let dry = cluster.apply_dry(&traffic::file(&[]).replace("weight = 60", "weight = 61"));
    assert_eq!(dry["changes"].as_array().map(Vec::len), Some(1), "{dry}");
    assert_eq!(cluster.operator.run("export", &[]).out, first, "a dry run changes nothing");
}

fn invalid_file_is_refused_entirely(cluster: &Cluster) {
    let before = cluster.operator.run("export", &[]).out;
    let broken = traffic::file(&[])
        .replace("order = [\"fra\", \"iad\", \"sin\"]", "order = [\"fra\", \"nowhere\"]")
        .replace("pool = \"web\"\npolicy = \"nearest\"", "pool = \"none\"\npolicy = \"nearest\"");
    let output = cluster.operator.attempt("apply -f", &[&cluster.write("broken.toml", broken)]);
    assert_eq!(output.code, 2, "{output:?}");
    for word in ["broken.toml", "nowhere", "there is no pool none", "names[near.shop.example.]"] {
        assert!(output.err.contains(word), "{word} in {}", output.err);
    }
    assert_eq!(cluster.operator.run("export", &[]).out, before);
}

fn zero_weight_empties_region_until_cleared(cluster: &Cluster) {
    let name = "shares.shop.example.";
    assert_eq!(distinct_answers(&cluster.nodes[0], name).len(), 3);
    let set = cluster.operator.json("set-weight fra 0 --wait");
    assert!(set["revision"].as_str().is_some_and(|r| r.contains('.')), "{set}");
    let wait_until_in_answers = |given: bool| {
        let is_given = |node: &Node| distinct_answers(node, name).contains(&REGIONS[0].v4());
        wait::until_true("every node to serve the weight", || {
            cluster.nodes.iter().all(|node| is_given(node) == given)
        });
    };
    wait_until_in_answers(false);
    cluster.apply(&traffic::file(&[]));
    assert!(
        !distinct_answers(&cluster.nodes[1], name).contains(&REGIONS[0].v4()),
        "the runtime weight must survive an apply"
    );
    let status = cluster.operator.json("status");
    let fra = find(&status["regions"], "id", "fra");
    assert_eq!((&fra["weight"], &fra["declared"]), (&0.into(), &60.into()), "{fra}");
    cluster.operator.run("set-weight fra --clear --wait", &[]);
    wait_until_in_answers(true);
    cluster.operator.run("set-weight iad 0 --pool web --wait", &[]);
    assert!(!distinct_answers(&cluster.nodes[2], name).contains(&REGIONS[1].v4()));
    cluster.operator.run("set-weight iad --clear --pool web --wait", &[]);
    let refused = cluster.operator.attempt("set-weight nowhere 5", &[]);
    assert_eq!(refused.code, 1, "{refused:?}");
    assert!(refused.err.contains("nowhere"), "{refused:?}");
}

fn overrides_move_traffic_until_cleared(cluster: &Cluster) {
    let operator = &cluster.operator;
    for (change, region) in [
        ("force fra down --for 30m --wait --reason test", 1),
        ("drain iad --for 1h --wait --reason test", 2),
        ("clear iad --wait", 1),
        ("clear fra --wait", 0),
        ("drain web-fra-4 --permanent --wait --reason test", 0),
    ] {
        operator.run(change, &[]);
        if !change.starts_with("drain web") {
            assert_all(cluster, &www(), region);
        }
    }
    operator.run("clear web-fra-4 --wait", &[]);
    assert_all(cluster, &www(), 0);
    pool_override_affects_only_that_pool(cluster);
    let refused = operator.attempt("force fra down --for 73h --reason test", &[]);
    assert_ne!(refused.code, 0, "{refused:?}");
    assert_eq!(operator.json("clear fra")["change"], "no changes");
}

fn pool_override_affects_only_that_pool(cluster: &Cluster) {
    let operator = &cluster.operator;
    operator.run("drain fra --pool web --for 30m --reason test --wait", &[]);
    assert_all(cluster, &www(), 1);
    let listed = operator.json("overrides");
    assert_eq!((&listed[0]["scope"], &listed[0]["pool"]), (&"pool".into(), &"web".into()));
    let explained = operator.run("explain www.shop.example. --client 10.28.0.9", &[]).out;
    assert!(explained.contains("drained (override of its pool in its region)"), "{explained}");
    let output = operator.run("force fra up --pool web --for 30m --reason test --wait", &[]).out;
    assert!(output.contains("replaces the drain by admin ("), "{output}");
    assert_all(cluster, &www(), 0);
    // The more restrictive override wins: forcing the region down overrules an earlier force-up of its pool.
    operator.run("force fra down --for 30m --reason test --wait", &[]);
    assert_all(cluster, &www(), 1);
    let output = operator.run("force web-fra-4 up --for 30m --reason test", &[]).out;
    assert!(
        output.contains("it stays out: the force down on region fra takes precedence"),
        "{output}"
    );
    operator.run("clear web-fra-4 --wait", &[]);
    let (_, metrics) = cluster.nodes[1].get("/metrics");
    for line in ["gslb_overrides{kind=\"force_up\"} 1", "gslb_overrides{kind=\"force_down\"} 1"] {
        assert!(metrics.contains(line), "{line} in {metrics}");
    }
    for line in ["clear fra", "clear fra --pool web --wait"] {
        operator.run(line, &[]);
    }
    let nowhere = operator.attempt("drain fra --pool none --for 1h --reason test", &[]);
    assert!(nowhere.code == 1 && nowhere.err.contains("no pool none"), "{nowhere:?}");
    let endpoint = operator.attempt("drain web-fra-4 --pool web --for 1h --reason test", &[]);
    assert!(endpoint.err.contains("is an endpoint"), "{endpoint:?}");
}

/// Checks that every node accepts changes, because followers forward them to the leader.
fn every_node_takes_commands(cluster: &Cluster) {
    for (weight, node) in [31, 32, 30].into_iter().zip(0..) {
        let operator = only(cluster, node);
        operator.run(&format!("set-weight iad {weight} --wait"), &[]);
        let status = operator.json("status");
        assert_eq!(find(&status["regions"], "id", "iad")["weight"], weight, "by node {node}");
    }
}

fn status_and_explain_describe_the_cluster(cluster: &Cluster) {
    // Counts the distinct values of a field in the nodes' reports.
    let count_distinct = |status: &Value, field: fn(&Value) -> &Value| {
        list(&status["nodes"])
            .iter()
            .map(|n| field(&n["report"]).to_string())
            .collect::<BTreeSet<_>>()
            .len()
    };
    let status = cluster.operator.until("all to serve one revision", "status", |status| {
        list(&status["nodes"]).len() == 3 && count_distinct(status, |report| &report["served"]) == 1
    });
    let editions = count_distinct(&status, |report| &report["places"]["id"]);
    assert_eq!(editions, 1, "all nodes must use the same GeoIP data: {status}");
    for line in ["status", "health", "audit", "overrides", "node list"] {
        let output = cluster.operator.run(line, &[]);
        assert!(
            !output.out.is_empty() && !output.out.contains('\x1b'),
            "no colour in a pipe: {output:?}"
        );
    }
    let explain = cluster.operator.json("explain near.shop.example. --client 10.28.0.9");
    assert_eq!(explain["kind"], "steered", "{explain}");
    assert!(explain.to_string().contains("Jakarta"), "{explain}");
    assert!(explain["decision"].to_string().contains("sin"), "{explain}");
    let text = cluster.operator.run("explain near.shop.example. --client 10.28.0.9", &[]).out;
    for word in ["proximity", "sin", "Jakarta"] {
        assert!(text.contains(word), "{word} in {text}");
    }
    let nothing = cluster.operator.run("explain nothing.shop.example. --client 10.28.0.9", &[]).out;
    assert!(!nothing.is_empty());
}

fn a_and_aaaa_get_same_region_across_nodes(cluster: &Cluster) {
    let name = "shares.shop.example.";
    let mut differ = 0;
    for client in 0..60 {
        let prefix = format!("10.{}.{}.0/24", 1 + client % 36, 100 + client);
        let ask =
            |rtype: &str, node: &Node| Query::new(name, rtype).subnet(&prefix).ask(node.dns());
        let v4 = ask("A", &cluster.nodes[client % 3]).data();
        let v6 = ask("AAAA", &cluster.nodes[(client + 1) % 3]).data();
        let same = REGIONS.iter().any(|r| v4 == [r.v4()] && v6 == [r.v6()]);
        differ += usize::from(!same);
    }
    // Allow a few mismatches. The random draw changes every two seconds, which may happen between a client's A and AAAA
    // queries.
    assert!(differ <= 6, "{differ} of 60 pairs differ");
}

mod smoke {
    use super::*;

    #[test]
    fn all_nodes_serve_operator_changes() {
        let cluster = traffic::cluster(3);
        assert_all(&cluster, &www(), 0);
        reapplied_export_changes_nothing(&cluster);
        invalid_file_is_refused_entirely(&cluster);
        zero_weight_empties_region_until_cleared(&cluster);
        overrides_move_traffic_until_cleared(&cluster);
        every_node_takes_commands(&cluster);
        status_and_explain_describe_the_cluster(&cluster);
        a_and_aaaa_get_same_region_across_nodes(&cluster);
        metrics_and_readiness_are_served(&cluster);
    }
}
