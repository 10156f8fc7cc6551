//! By default, a pool sheds the requests that a real HAProxy fails.

use super::instance::{HEALTHY_PORT, Haproxy};
use crate::health::checks::base_file;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::Operator;
use gslb_tests::{programs, traffic, wait};
use serde_json::{Value, json};
use std::net::IpAddr;

/// Returns the proxies of a load balancer that fails every second request.
fn half_broken(at: IpAddr) -> String {
    format!(
        "frontend www\n bind {at}:9000\n default_backend web\nbackend web\n server one {at}:{HEALTHY_PORT}\n \
         server broken {at}:9001\nfrontend broken\n bind {at}:9001\n http-request return status 500\n"
    )
}

/// Starts a node that prefers `fra` to `iad`, and probes both at the given intervals.
fn start_cluster(fra: &Haproxy, iad: &Haproxy, interval: &str, recheck: &str) -> Cluster {
    let mut file = base_file();
    file.region("iad");
    file.monitor("m", "haproxy").interval(interval).recheck(recheck).raw("backend = 'web'");
    file.pool("web").monitor("m");
    file.endpoint("web-fra", "fra").address(fra.address);
    file.endpoint("web-iad", "iad").address(iad.address);
    file.policy("p");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.name("www.shop.example", "web").policy("p");
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&file.finish());
    cluster
}

#[test]
fn errors_count_although_no_process_is_probed_twice() {
    shed_during_reloads(|_| {});
}

#[test]
fn errors_count_although_each_process_starts_with_its_backend_down() {
    // So it is with servers that HAProxy finds through DNS.
    shed_during_reloads(|haproxy| {
        for state in ["maint", "ready"] {
            haproxy.command(&format!(
                "set server web/one state {state}; set server web/broken state {state}"
            ));
        }
    });
}

fn shed_during_reloads(after_reload: fn(&Haproxy)) {
    programs::need(&["haproxy"]);
    let [mut fra, iad] = [(); 2].map(|()| Haproxy::start(half_broken));
    let cluster = start_cluster(&fra, &iad, "4s", "4s");

    wait::until_true("clients to move", || {
        fra.reload(&half_broken(fra.address));
        after_reload(&fra);
        // Each process has the same counters, so their differences show nothing.
        for _ in 0..40 {
            fra.request(9_000, "/");
        }
        traffic::www().ask(cluster.nodes[0].dns()).data() == [iad.address.to_string()]
    });
    let probes = cluster.operator.run("health --probes", &[]).out;
    assert!(!probes.contains("replicas"), "{probes}");
}

#[test]
fn pool_sheds_the_failing_share_until_the_region_is_forced_up_or_relearned() {
    programs::need(&["haproxy"]);
    let [fra, iad] = [(); 2].map(|()| Haproxy::start(half_broken));
    let cluster = start_cluster(&fra, &iad, "300ms", "100ms");

    let output = |command: &str| {
        (0..20).for_each(|_| _ = fra.request(9_000, "/"));
        cluster.operator.attempt(&format!("{command} --json"), &[]).out
    };
    let is_shedding = |text: &String| text.contains("of its requests failed");
    for command in ["status", "explain www.shop.example --client 192.0.2.9", "events"] {
        wait::until_matches(command, || output(command), is_shedding);
    }
    for address in [iad.address, fra.address] {
        traffic::www().until(cluster.nodes[0].dns(), |it| it.data() == [address.to_string()]);
    }
    let metrics = || cluster.nodes[0].get("/metrics").1;
    assert!(
        metrics().contains(r#"gslb_pool_kept_ratio{pool="web",region="fra",cause="errors"} 0."#)
    );
    assert!(output("names").contains("shedding traffic"));
    assert!(output("status").contains("Roll back the release or add capacity"));
    let forced = cluster.operator.json("force fra up --for 1h --reason test");
    assert_warns(&forced, "of the requests fail");
    wait::until_matches(
        "all traffic",
        || output("explain www.shop.example --client 192.0.2.9"),
        |it| it.contains("web-fra") && !is_shedding(it),
    );

    cluster.operator.run("clear fra", &[]);
    wait::until_matches("shedding", || output("status"), is_shedding);
    cluster.operator.run("relearn fra --wait", &[]);
    let probes =
        || cluster.operator.json("health --probes --region fra")["probes"][0]["probes"].as_u64();
    // Errors move traffic after 3 s, which are at most 30 probes.
    let end = probes().map(|count| count + 30);
    wait::until_matches("more probes", || (output("status"), probes()), |(_, count)| *count > end);
    assert!(!metrics().contains("gslb_pool_kept_ratio{"));

    return_after_a_drain_gets_a_warning(&cluster.operator);
    accepted_rate_is_listed_and_cleared(&cluster.operator);
}

/// Checks that a preview or reply starts with a warning about the requests in `fra`.
fn assert_warns(reply: &Value, expected: &str) {
    let start = "with this change, clients of www.shop.example get web-fra in fra, where ";
    let harm = reply["harm"].as_str().unwrap_or_default();
    assert!(harm.starts_with(start) && harm.contains(expected), "{reply}");
    assert_eq!(reply["notes"][0], harm);
}

fn return_after_a_drain_gets_a_warning(operator: &Operator) {
    let drained = operator.json("drain fra --for 1h --reason test");
    assert!(drained["harm"].is_null(), "{drained}");
    for command in ["clear fra --plan", "clear fra"] {
        assert_warns(&operator.json(command), "the last known rate");
    }
}

fn accepted_rate_is_listed_and_cleared(operator: &Operator) {
    let command = "gslbctl relearn fra --pool web --clear";
    for listing in ["overrides", "overrides --all", "clear fra --pool web"] {
        let printed = operator.attempt(listing, &[]);
        assert!(printed.out.contains(command) || printed.err.contains(command), "{listing}");
    }

    let accepted = || operator.json("overrides --accepted-errors");
    operator.run("relearn fra --pool web --clear --plan", &[]);
    assert_eq!(accepted()[0]["pool"], "web");
    operator.run("relearn fra --pool web --clear", &[]);
    assert_eq!(accepted(), json!([]));
}
