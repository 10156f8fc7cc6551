//! Tests failover and failback when endpoints fail and recover.

use crate::traffic::{self, steers_to, www};
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{Operator, list};
use gslb_tests::wait;
use serde_json::Value;

const ALL: [usize; 3] = [0, 1, 2];

/// Returns whether a region has `count` endpoints in pool `web`, each with votes from all three nodes and in the given
/// state.
fn is_settled(health: &Value, region: &str, count: usize, state: &str) -> bool {
    let is_of_region = |e: &&Value| e["pool"] == "web" && e["region"] == region;
    let of_region: Vec<_> = list(&health["endpoints"]).iter().filter(is_of_region).collect();
    let is_settled = |e: &&Value| e["state"] == state && list(&e["votes"]).len() == 3;
    of_region.len() == count && of_region.iter().all(is_settled)
}

/// Waits until both endpoints of a region have votes from all nodes and are in the given state.
#[track_caller]
pub(crate) fn wait_for_all(cluster: &Cluster, region: &str, state: &str) {
    let label = format!("all nodes to find {region} {state}");
    cluster.operator.until(&label, "health", |health| is_settled(health, region, 2, state));
}

/// Waits until the mass-failure brake keeps all six endpoints from going down.
pub(crate) fn wait_for_brake(cluster: &Cluster) {
    cluster.operator.until("the brake to hold", "health", |health| {
        list(&health["frozen"][0]["held"]).len() == 6
    });
}

#[test]
fn failure_of_largest_region_does_not_engage_brake() {
    let servers = traffic::servers();
    let cluster = Cluster::form(&Setup::default());
    let mut file = TrafficFile::extending(traffic::file(&servers));
    for number in 0..12 {
        file.endpoint(format!("web-fra-big-{number}"), "fra")
            .address(format!("198.51.100.{}", 100 + number))
            .probe(servers[0].address());
    }
    cluster.apply(&file.finish());
    let www = www();
    let fra_is = |state: &str| {
        let label = format!("all nodes to find fra {state}");
        cluster.operator.until(&label, "health", |health| is_settled(health, "fra", 14, state))
    };
    fra_is("up");
    // The mass-failure brake stays off when 14 of 18 endpoints fail, because all 14 are in one region.
    servers[0].answer_with(500);
    let health = fra_is("down");
    assert_eq!(health["frozen"], Value::Array(Vec::new()), "{health}");
    cluster.wait_for_answer(&ALL, &www, steers_to(1));
    // The mass-failure brake also stays off when all regions but one have failed.
    servers[1].answer_with(500);
    cluster.wait_for_answer(&ALL, &www, steers_to(2));
    let transitions = cluster.operator.json("health --history")["turns"].to_string();
    assert!(!transitions.contains("failing"), "{transitions}");
}

/// Returns, for each endpoint, the IDs of the nodes that vote on it.
fn probing_nodes(operator: &Operator) -> Vec<Vec<u64>> {
    let health = operator.json("health");
    let votes = |endpoint: &Value| -> Vec<u64> {
        list(&endpoint["votes"]).iter().filter_map(|vote| vote["node"].as_u64()).collect()
    };
    list(&health["endpoints"]).iter().map(votes).collect()
}

#[test]
fn vantages_span_sites_and_replace_lost_node() {
    let servers = traffic::servers();
    let mut cluster = Cluster::form(&Setup::default());
    for (node, site) in cluster.nodes.iter_mut().zip(["ams", "ams", "waw"]) {
        node.restart_with(|text| format!("site = \"{site}\"\n{text}"));
    }
    cluster.wait_for_voters();
    let two = traffic::file(&servers)
        .replace("kind = \"http\"\n", "kind = \"http\"\nvantages = 2\nmin_regions = 2\n");
    cluster.apply(&two);
    let two_with = |node: u64| {
        move |seen: &Vec<Vec<u64>>| {
            seen.len() == 6 && seen.iter().all(|nodes| nodes.len() == 2 && nodes.contains(&node))
        }
    };
    let label = "two votes on each endpoint, one of them of the other site";
    let seen = wait::until_matches(label, || probing_nodes(&cluster.operator), two_with(3));
    let of_first = seen.iter().filter(|nodes| nodes.contains(&1)).count();
    // A hash decides which of a site's two nodes probes an endpoint.
    let lost = if of_first > 0 { 0 } else { 1 };
    let left = if lost == 0 { 2 } else { 1 };
    cluster.nodes[lost].kill();
    let others = gslb_tests::registers::only(&cluster, 2);
    wait::until("the site's other node to take over the probes", || {
        let seen = probing_nodes(&others);
        if two_with(left)(&seen) { Ok(()) } else { Err(seen) }
    });
}

mod smoke {
    use super::*;

    #[test]
    fn answers_follow_endpoint_failure_and_recovery() {
        let servers = traffic::servers();
        let cluster = Cluster::form(&Setup::default());
        // Raise the probe timeout to 60 s, so that failures up to two minutes apart count as one mass failure.
        let file = traffic::file(&servers);
        cluster.apply(&file.replace("timeout = \"2s\"", "timeout = \"60s\""));
        let www = www();
        cluster.wait_for_answer(&ALL, &www, steers_to(0));
        wait_for_all(&cluster, "fra", "up");

        // While a region's probes are paused, its health does not change.
        cluster.operator.run("pause-probes fra --for 1h --reason CHG-1 --wait", &[]);
        servers[0].answer_with(500);
        let so_far = servers[1].requests();
        let more = || servers[1].requests() - so_far;
        wait::until_matches("the other region to be probed a few times", more, |more| *more > 12);
        assert!(is_settled(&cluster.operator.json("health"), "fra", 2, "up"));
        let warnings = cluster.operator.json("status")["warnings"].to_string();
        assert!(warnings.contains("checks of region fra are paused for another"), "{warnings}");
        cluster.operator.run("pause-probes fra --clear", &[]);
        cluster.wait_for_answer(&ALL, &www, steers_to(1));
        wait_for_all(&cluster, "fra", "down");
        servers[1].answer_with(0);
        cluster.wait_for_answer(&ALL, &www, steers_to(2));

        // The last region fails within two minutes of the others, so the mass-failure brake engages. That region keeps
        // the clients, because only its check may be broken.
        servers[2].answer_with(404);
        wait_for_brake(&cluster);
        cluster.wait_for_answer(&ALL, &www, steers_to(2));
        let status = cluster.operator.json("status");
        let warnings = status["warnings"].to_string();
        assert!(warnings.contains("the health of pool web is frozen"), "{warnings}");
        assert!(is_settled(&cluster.operator.json("health"), "fra", 2, "failing"));
        assert_eq!(status["clients"]["healthy"], 0.0, "{status}");

        // Once an operator accepts the failures, no endpoint is up. The answer is still not empty, and has the region
        // that replies.
        cluster.operator.run("accept web --reason test --wait", &[]);
        cluster.operator.until("the brake to end", "status", |status| {
            !status["warnings"].to_string().contains("is frozen")
        });
        wait_for_all(&cluster, "fra", "down");
        wait_for_all(&cluster, "sin", "failing");
        cluster.wait_for_answer(&ALL, &www, steers_to(2));

        // An override takes precedence over the probes.
        cluster.operator.run("force iad up --for 5m --wait --reason test", &[]);
        cluster.wait_for_answer(&ALL, &www, steers_to(1));
        cluster.operator.run("clear iad --wait", &[]);

        servers[2].answer_with(200);
        cluster.wait_for_answer(&ALL, &www, steers_to(2));
        servers[0].answer_with(204);
        cluster.wait_for_answer(&ALL, &www, steers_to(0));
        wait_for_all(&cluster, "fra", "up");
        assert!(servers.iter().all(|s| s.requests() > 6), "every node probes every endpoint");

        let transitions =
            cluster.operator.json("health --history")["turns"].as_array().cloned().unwrap();
        let of_fra: Vec<(bool, &str)> = transitions
            .iter()
            .rev()
            .filter(|transition| transition["endpoint"] == "web-fra-4")
            .map(|transition| {
                (transition["up"] == true, transition["reason"].as_str().unwrap_or_default())
            })
            .collect();
        let [first, down, brake, accepted, back] = of_fra[..] else { panic!("{of_fra:?}") };
        assert!(first.0 && back.0 && !brake.0 && !down.0 && !accepted.0, "{of_fra:?}");
        assert!(down.1.contains("500") && brake.1.contains("health is frozen"), "{of_fra:?}");
        assert!(back.1.contains("204"), "{of_fra:?}");
        let are_all = |health: &Value| list(&health["probes"]).len() == 3 * 6;
        let health =
            cluster.operator.until("all nodes to report their probes", "health --probes", are_all);
        let is_timed = |probe: &Value| probe["rtt_us_ewma"].as_u64() > Some(0);
        assert!(list(&health["probes"]).iter().all(is_timed), "{health}");
    }
}
