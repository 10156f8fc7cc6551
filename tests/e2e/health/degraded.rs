//! Partial failures and cooldowns move traffic, but never to a failed endpoint.

use super::checks::base_file;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::{loopback, traffic, wait};
use std::time::Duration;

const FRA: &str = "192.0.2.1";
const IAD: &str = "192.0.2.2";

/// Returns a name that fails over from `fra` to `iad`.
fn standby_file([fra, iad]: &[Endpoint; 2], cooldown: &str) -> String {
    let mut file = base_file();
    file.region("iad");
    file.monitor("m", "http").interval("300ms").recheck("100ms").timeout("5s").cooldown(cooldown);
    file.pool("web").monitor("m");
    file.endpoint("web-fra", "fra").address(FRA).probe(fra.address());
    file.endpoint("web-iad", "iad").address(IAD).probe(iad.address());
    file.policy("p");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.name("www.shop.example", "web").policy("p");
    file.finish()
}

/// Runs the command that `status` suggests for the first incident, and returns its arguments.
fn run_next_step(operator: &Operator) -> String {
    let status = operator.json("status");
    let command = status["incidents"][0]["next_step"]["command"].as_str();
    let arguments =
        command.and_then(|it| it.strip_prefix("gslbctl ")).unwrap_or_else(|| panic!("{status}"));
    operator.run(arguments, &[]);
    arguments.to_owned()
}

#[test]
fn degraded_endpoint_is_avoided_while_a_healthy_one_can_serve() {
    let servers = [(); 2].map(|()| Endpoint::start(loopback::fresh()));
    let [fra, iad] = &servers;
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&standby_file(&servers, "0s"));
    let (operator, node) = (&cluster.operator, &cluster.nodes[0]);
    let expect = |address: &str| traffic::www().until(node.dns(), |it| it.data() == [address]);
    expect(FRA);

    // A degraded standby harms no client.
    iad.fail_every_second_request(true);
    let has_note = |status: &serde_json::Value| {
        list(&status["findings"]).iter().any(|it| it["code"] == "degraded")
    };
    let status = operator.until("a note on the standby", "status", has_note);
    assert_eq!(find(&status["findings"], "code", "degraded")["severity"], "note");
    iad.fail_every_second_request(false);
    operator.until("the standby to recover", "status", |status| !has_note(status));

    fra.fail_every_second_request(true);
    expect(IAD);
    let health = operator.json("health --state degraded");
    let [line] = list(&health["endpoints"]) else { panic!("{health}") };
    assert_eq!([&line["state"], &line["degraded"]["cause"]], ["up", "failed_probes"]);
    let status = operator.attempt("status --check", &[]).out;
    assert!(status.contains("get iad instead of fra: fra is degraded"), "{status}");
    let explained = operator.run("explain www.shop.example --client 192.0.2.9", &[]).out;
    assert!(explained.contains("degraded (failed probes)"), "{explained}");
    assert!(explained.contains("web-fra had a failure in the last minute"), "{explained}");
    let metric = r#"gslb_endpoint_degraded{endpoint="web-fra",pool="web",region="fra",cause="failed_probes"} 1"#;
    assert!(node.get("/metrics").1.contains(metric));

    iad.answer_with(503);
    expect(FRA);
    find(&operator.json("status")["findings"], "code", "degraded_served");
    iad.answer_with(200);
    expect(IAD);
    fra.fail_every_second_request(false);
    expect(FRA);

    // An endpoint in its cooldown is avoided too, until the other one fails.
    cluster.apply(&standby_file(&servers, "10m"));
    let first = || operator.json("health --region fra")["endpoints"][0].clone();
    fra.answer_with(503);
    wait::until_matches("fra to fail", first, |line| line["state"] == "down");
    fra.answer_with(200);
    wait::until_matches("the cooldown", first, |line| line["degraded"]["cause"] == "cooldown");
    expect(IAD);
    iad.answer_with(503);
    expect(FRA);
}

#[test]
fn bad_probe_of_one_node_shortens_all_ttls_and_lets_the_others_probe() {
    let servers = [(); 2].map(|()| Endpoint::start(loopback::fresh()));
    let (fra, mut cluster) = (&servers[0], Cluster::form(&Setup::default()));
    let file = standby_file(&servers, "0s")
        .replace("300ms", "1h")
        .replace("\"100ms\"", "\"1s\"\nfall = 10");
    cluster.apply(&file);
    wait::until_matches("the first probes", || fra.requests(), |count| *count >= 3);
    let has_passed = |text: &String| text.contains("gslb_probe_up{endpoint=\"web-fra\"} 1");
    for node in &cluster.nodes {
        wait::until_matches("a verdict", || node.get("/metrics").1, has_passed);
    }

    // Only the restarted node probes within the hour, and a lapse makes it continue.
    fra.answer_with(0);
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    wait::until_matches("a failed probe", || fra.failed_at().len(), |count| *count > 0);
    fra.answer_with(200);
    wait::until_matches("a verdict", || cluster.nodes[0].get("/metrics").1, has_passed);
    traffic::www().until(cluster.nodes[0].dns(), |it| it.answers[0].contains(" 30 A "));

    fra.answer_with(503);
    for node in &cluster.nodes {
        traffic::www()
            .until(node.dns(), |it| it.data() == [FRA] && it.answers[0].contains(" 10 A "));
    }
    let health = cluster.operator.json("health --region fra");
    assert!(list(&health["endpoints"][0]["votes"]).iter().all(|it| it["up"] == true), "{health}");
    traffic::www().until(cluster.nodes[2].dns(), |it| it.data() == [IAD]);
}

#[test]
fn status_notes_a_served_endpoint_that_keeps_failing_probes() {
    let servers = [(); 2].map(|()| Endpoint::start(loopback::fresh()));
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster
        .apply(&standby_file(&servers, "0s").replace("\"300ms\"", "\"100ms\"\ndegrade = \"off\""));
    servers[0].fail_every_second_request(true);
    let has_note = |status: &serde_json::Value| {
        list(&status["findings"]).iter().any(|it| it["code"] == "probe")
    };
    let status = cluster.operator.until("a note", "status", has_note);
    let note = find(&status["findings"], "code", "probe");
    assert!(note["severity"] == "note" && note.to_string().contains("endpoint web-fra:"), "{note}");
}

#[test]
fn slowness_is_learned_survives_a_restart_and_is_tolerated_once_it_spreads() {
    let servers = [(); 2].map(|()| Endpoint::start(loopback::fresh()));
    let [fra, iad] = &servers;
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let file = standby_file(&servers, "0s").replace("\"300ms\"", "\"300ms\"\ndegrade = \"auto\"");
    cluster.apply(&file);
    let dns = cluster.nodes[0].dns();
    let expect = |address: &str| traffic::www().until(dns, |it| it.data() == [address]);
    let has_limits = |health: &serde_json::Value| {
        let is_learned = |it: &&serde_json::Value| {
            it["probes"].as_u64() > Some(5)
                && matches!(it["slow_above_ms"].as_u64(), Some(500..700))
        };
        list(&health["probes"]).iter().filter(is_learned).count() == 2
    };
    cluster.operator.until("the limits", "health --probes", has_limits);

    // The slowness begins while the node is stopped.
    let stored = cluster.nodes[0].directory.join("data/response-times");
    let read = || std::fs::read_to_string(&stored).unwrap_or_default();
    wait::until_matches("the stored times", read, |it| {
        it.contains("web-fra") && it.contains("web-iad")
    });
    cluster.nodes[0].kill();
    fra.answer_after(Duration::from_millis(1_200));
    cluster.nodes[0].start();
    expect(IAD);

    // Neither a restart during an outage nor a new timeout makes the slowness normal.
    fra.answer_with(503);
    cluster
        .operator
        .until("fra to fail", "health --region fra", |it| it["endpoints"][0]["state"] == "down");
    cluster.nodes[0].kill();
    fra.answer_with(200);
    cluster.nodes[0].start();
    expect(IAD);
    cluster.operator.until("fra to be slow", "health --region fra", |it| {
        it["endpoints"][0]["degraded"]["cause"] == "slow_probes"
    });
    cluster.apply(&file.replace("\"5s\"", "\"4s\""));
    cluster.operator.until("the same limits", "health --probes", has_limits);
    cluster.apply(&file.replace("\"5s\"", "\"4s\"\npath = \"/new\""));
    cluster.operator.until("the same limits for a new path", "health --probes", has_limits);
    let shows = |cause: &str| {
        for command in ["status", "explain www.shop.example --client 192.0.2.9", "events"] {
            let output = || cluster.operator.attempt(&format!("{command} --json"), &[]).out;
            wait::until_matches(cause, output, |it| it.contains(cause));
        }
    };
    shows("slower than usual: ");
    assert!(run_next_step(&cluster.operator).starts_with("relearn fra "));
    iad.answer_after(Duration::from_millis(1_200));
    expect(FRA);
    shows("the move was undone for up to 10m, because iad became worse after fra was degraded");
    let (operator, node) = (&cluster.operator, &cluster.nodes[0]);
    assert!(node.get("/metrics").1.contains(r#"gslb_move_undone{pool="web",region="fra"} 1"#));
    assert!(run_next_step(operator).starts_with("set-weight "));

    operator.run("relearn fra --pool web --wait", &[]);
    assert!(!node.get("/metrics").1.contains("gslb_move_undone{"));
    operator.until("a higher limit", "health --probes --region fra", |health| {
        list(&health["probes"]).iter().any(|it| it["slow_above_ms"].as_u64() > Some(2_000))
    });
    assert!(operator.json("health --region fra")["endpoints"][0]["degraded"].is_null());
    assert_eq!(traffic::www().until(dns, |_| true).data(), [FRA]);
}
