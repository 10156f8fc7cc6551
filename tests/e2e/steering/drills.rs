//! Tests drills and safety rules on real nodes.

use crate::traffic::{self, REGIONS};
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::node::Node;
use gslb_tests::operator::{find, list};
use gslb_tests::registers::only;
use gslb_tests::wait;
use serde_json::Value;
use std::time::{SystemTime, UNIX_EPOCH};

const NAMES: [&str; 3] = ["www.shop.example.", "shares.shop.example.", "near.shop.example."];

/// Returns every address that a node serves for `NAMES`, across clients from all locations.
fn served_addresses(cluster: &Cluster, node: usize) -> Vec<String> {
    let clients = (0..36).map(|n| format!("10.{}.7.0/24", 1 + n));
    let ask = |(client, name): (String, &str)| {
        let query = Query::new(name, "A").subnet(&client);
        query.send(cluster.nodes[node].dns()).map(|answer| answer.data()).unwrap_or_default()
    };
    clients.flat_map(|client| NAMES.map(|name| (client.clone(), name))).flat_map(ask).collect()
}

fn gives(cluster: &Cluster, node: usize, region: usize) -> bool {
    served_addresses(cluster, node).contains(&REGIONS[region].v4())
}

fn wait_for_drill(cluster: &Cluster, id: u64, state: &str, fits: impl Fn(&Value) -> bool) -> Value {
    let (label, line) = (format!("drill {id} to be {state}"), format!("drill report {id}"));
    cluster.operator.until(&label, &line, fits)
}

fn is_over(drill: &Value) -> bool {
    !drill["ended"].is_null()
}

/// Waits until a node serves the drilled region again.
fn wait_until_back(cluster: &Cluster, node: usize) {
    let is_back = |given: &Vec<String>| given.contains(&REGIONS[0].v4());
    wait::until_matches("the region to be back", || served_addresses(cluster, node), is_back);
}

fn start(cluster: &Cluster, line: &str) -> u64 {
    let started = cluster.operator.json(&format!("drill start {line} --reason test"));
    started["id"].as_u64().unwrap()
}

fn outcome(drill: &Value) -> &str {
    drill["ended"]["how"].as_str().unwrap_or("runs")
}

/// Asserts that a drill lasted at least `for_ms` and at most `late_ms` longer, in cluster time.
fn assert_on_time(drill: &Value, for_ms: u64, late_ms: u64) {
    let [start, end] =
        [&drill["started_ms"], &drill["ended"]["at_ms"]].map(|v| v.as_u64().unwrap());
    assert!((for_ms..=for_ms + late_ms).contains(&(end - start)), "{} of {for_ms}", end - start);
}

fn revision(text: &str) -> (u64, u64) {
    let (history, index) = text.split_once('.').unwrap();
    (history.parse().unwrap(), index.parse().unwrap())
}

fn drill_blocks_conflicting_changes(cluster: &Cluster, id: u64) {
    let operator = &cluster.operator;
    for line in [
        "set-weight fra 5",
        "drain fra --for 1h --reason x",
        "force fra up --pool web --for 1h --reason x",
        "drill start iad --for 10s --reason x",
    ] {
        let output = operator.attempt(line, &["--json"]);
        assert!(output.code == 1 && output.err.contains("\"drill\""), "{line}: {output:?}");
        assert!(output.err.contains(&format!("drill {id}")), "{line}: {output:?}");
    }
    let status = operator.json("status");
    let fra = &status["regions"].as_array().unwrap()[0];
    assert_eq!(fra["state"], "drill", "{fra}");
    assert!(
        status["warnings"].to_string().contains("drill 1 is running on region fra: holding"),
        "{status}"
    );
    let explained = operator.run("explain www.shop.example. --client 10.28.0.9", &[]).out;
    assert!(explained.contains("drill 1: keeps 0.0 % of its traffic"), "{explained}");
    let (_, metrics) = cluster.nodes[1].get("/metrics");
    let kept = "gslb_drill_kept_ratio{drill=\"1\",region=\"fra\",pool=\"\"} 0";
    assert!(metrics.contains(kept), "{metrics}");
}

fn drill_report_is_complete(cluster: &Cluster, id: u64) {
    // Wait, because the restarted node reports outdated state until it has caught up.
    let report = wait_for_drill(cluster, id, "over and recorded", |d| {
        let is_recorded = |steps: &Vec<Value>| {
            steps.iter().any(|step| {
                step["kept_per_mille"] == 0
                    && step["basis"] == "measured"
                    && step["shares"]["fra"] == 0
            })
        };
        d["steps"].as_array().is_some_and(is_recorded)
            && d["record"].as_u64().is_some_and(|record| record > 0)
    });
    assert_eq!(report["refused"].as_array().map(Vec::len), Some(4), "{report}");
    let steps = report["steps"].as_array().unwrap();
    // At least one step must be reported as served by all three nodes. Do not require this of every step, because the
    // report omits a node that was busy during a step.
    let by_all = |step: &Value| step["served_ms"].as_object().is_some_and(|nodes| nodes.len() == 3);
    assert!(steps.iter().any(by_all), "{report}");
    // Wait for the report again, because the command may reach a node that lags behind.
    let shown = cluster.operator.wait_for(&format!("drill report {id}"), "did not report");
    for word in ["who      ", "SERVED", "refused during the drill", "completed", "|####"] {
        assert!(shown.contains(word), "{word} in {shown}");
    }
    cluster.operator.retry("audit verify", &[]);
}

#[test]
fn safety_rules_and_drills_hold_on_every_node() {
    let cluster = traffic::cluster(3);
    safety_rule_applies_on_every_node(&cluster);
    for region in ["fra", "sin"] {
        cluster.operator.run(&format!("clear {region} --wait"), &[]);
    }
    drill_ends_on_time_after_full_restart(cluster);
}

fn safety_rule_applies_on_every_node(cluster: &Cluster) {
    let operator = &cluster.operator;
    operator.run("rule add two --reason capacity", &["at-least 2 of fra,iad,sin"]);
    operator.run("drain sin --for 1h --reason test --wait", &[]);
    for node in 0..3 {
        let by_one = only(cluster, node);
        for line in [
            "drain fra --for 1h --reason test",
            "set-weight iad 0",
            "drill start fra --for 10s --reason test",
        ] {
            let output = by_one.attempt(line, &["--json"]);
            assert!(
                output.code == 1 && output.err.contains("\"safety_rule\""),
                "{line}: {output:?}"
            );
        }
    }
    assert_eq!(operator.retry("overrides --json", &[]).json().as_array().map(Vec::len), Some(1));
    let listed = operator.run("rule list", &[]).out;
    assert!(listed.contains("at-least 2 of fra,iad,sin"), "{listed}");
    operator
        .run("rule add xmas --reason holidays", &["freeze 2099-12-20T00:00Z/2100-01-02T00:00Z"]);
    let rules = operator.retry("rule list --json", &[]).json().to_string();
    assert!(rules.contains("freeze 2099-12-20 00:00:00Z / 2100-01-02 00:00:00Z"), "{rules}");
    operator.run("rule remove xmas --reason done", &[]);
    // An admin can override the rule, but only with a reason, and the override is audited.
    let without = operator.attempt("set-weight iad 0 --override-safety", &[]);
    assert!(without.err.contains("needs a reason"), "{without:?}");
    operator.run("drain fra --for 1h --override-safety --reason INC-1 --wait", &[]);
    let audit = operator.run("audit", &[]).out;
    assert!(audit.contains("drain region fra, with --override-safety"), "{audit}");
    operator.run("clear fra", &[]);
    operator.run("rule remove two --reason done", &[]);
    operator.run("drain fra --for 1h --reason test --wait", &[]);
}

fn drill_ends_on_time_after_full_restart(mut cluster: Cluster) {
    let id = start(&cluster, "fra --for 20s --wait");
    assert!((0..3).all(|node| !gives(&cluster, node, 0)));
    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes.iter_mut().for_each(Node::start);
    let ended = wait_for_drill(&cluster, id, "over", is_over);
    assert_eq!(outcome(&ended), "completed", "{ended}");
    assert_on_time(&ended, 20_000, 30_000);
    (0..3).for_each(|node| wait_until_back(&cluster, node));
}

#[test]
fn drill_aborts_on_problems_elsewhere() {
    let (cluster, servers) = traffic::probed(1);
    cluster.operator.until("the node to vote on all endpoints", "health", |health| {
        list(&health["endpoints"]).iter().all(|endpoint| list(&endpoint["votes"]).len() == 1)
    });
    // A drill is refused if taking its region out of service would itself trigger the abort condition.
    let line = "drill start fra --for 10m --reason test --abort-if";
    let refused = cluster.operator.attempt(line, &["share(iad)>1%"]);
    assert!(refused.err.contains("as soon as the region is out: share(iad)>1%"), "{refused:?}");
    // The leader aborts the drill when a weight change raises the share of region `sin` above the abort limit.
    let started = cluster.operator.run(line, &["share(sin)>95%", "--json"]).json();
    let id = started["id"].as_u64().unwrap();
    cluster.operator.run("set-weight iad 0 --wait", &[]);
    let ended = wait_for_drill(&cluster, id, "aborted", is_over);
    assert_eq!(outcome(&ended), "aborted", "{ended}");
    assert!(
        ended["ended"]["why"].as_str().unwrap().starts_with("share(sin)>95%: it is"),
        "{ended}"
    );
    cluster.operator.run("set-weight iad --clear --wait", &[]);
    // The drill is aborted when another region fails.
    let id = start(&cluster, "fra --for 10m --wait");
    assert!(!gives(&cluster, 0, 0));
    servers[1].answer_with(500);
    let ended = wait_for_drill(&cluster, id, "aborted", is_over);
    assert_eq!(outcome(&ended), "aborted", "{ended}");
    assert_eq!(ended["ended"]["why"], "region iad is down in pool web");
    wait_until_back(&cluster, 0);
    // While region `iad` is down, a drill starts only if an admin overrides the safety check. `drill stop` accepts the
    // name of the drilled region.
    let refused = cluster.operator.attempt("drill start fra --for 10m --reason test", &[]);
    assert!(refused.err.contains("region iad is down in pool web"), "{refused:?}");
    let id = start(&cluster, "fra --for 10m --override-safety");
    cluster.operator.run("drill stop fra --reason enough --wait", &[]);
    let ended = wait_for_drill(&cluster, id, "stopped", is_over);
    assert_eq!(outcome(&ended), "stopped", "{ended}");
}

/// Returns the weekday and time that is `seconds` from now, such as `tue 10:00:30`.
fn in_seconds(seconds: u64) -> String {
    let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() + seconds;
    // 1970 began on a Thursday.
    let day = ["thu", "fri", "sat", "sun", "mon", "tue", "wed"][(now_s / 86_400 % 7) as usize];
    let second_of_day = now_s % 86_400;
    format!(
        "{day} {:02}:{:02}:{:02}",
        second_of_day / 3_600,
        second_of_day / 60 % 60,
        second_of_day % 60
    )
}

#[test]
fn weekly_drill_starts_when_due_or_is_skipped() {
    let cluster = traffic::cluster(1);
    let operator = &cluster.operator;
    let add = |name: &str, region: &str, at: &str| {
        let line = format!("drill schedule add {name} {region} --for 3s --reason weekly --at");
        operator.run(&line, &[at]);
    };
    let wait_for_schedule = |name: &str, fits: &dyn Fn(&Value) -> bool| {
        let line = "drill schedule list";
        let listed = operator.until("the weekly drill to be started or skipped", line, |listed| {
            fits(find(&listed["schedules"], "name", name))
        });
        find(&listed["schedules"], "name", name).clone()
    };
    add("w", "fra", &in_seconds(15));
    let line = wait_for_schedule("w", &|line| !line["last_drill"].is_null());
    let ended = wait_for_drill(&cluster, line["last_drill"].as_u64().unwrap(), "over", is_over);
    assert_eq!((outcome(&ended), &ended["schedule"]), ("completed", &"w".into()), "{ended}");
    assert_eq!(
        operator.json("drill report").as_array().map(Vec::len),
        Some(1),
        "the drill must run only once"
    );
    operator.run("drain iad --for 1h --reason CHG-9", &[]);
    add("w", "iad", &in_seconds(15));
    let line = wait_for_schedule("w", &|line| !line["skipped"].is_null());
    assert!(line["skipped"].as_str().unwrap().contains("region iad has a drain"), "{line}");
    let status = operator.json("status");
    let expected = "the last drill of schedule w was skipped";
    assert!(status["warnings"].to_string().contains(expected), "{status}");
    operator.run("drill schedule remove w --reason over", &[]);
    operator.wait_for("drill schedule list", "no weekly drills");
}

mod smoke {
    use super::*;

    #[test]
    fn drill_empties_region_and_survives_leader_change() {
        let mut cluster = traffic::cluster(3);
        assert!(gives(&cluster, 0, 0));
        let id = start(&cluster, "fra --for 30s --ramp 4s");
        let held = wait_for_drill(&cluster, id, "holding", |d| d["phase"] == "holding");
        let last = held["steps"].as_array().unwrap().last().unwrap()["revision"].clone();
        // Once a node serves the revision of the drill's last step, it must no longer answer with the drilled region.
        let served = |node: &Value| {
            node["report"]["served"].as_str().map(revision)
                >= Some(revision(last.as_str().unwrap()))
        };
        cluster.operator.until("every node to serve the last step", "status", |status| {
            list(&status["nodes"]).iter().all(served)
        });
        for node in 0..3 {
            assert!(!gives(&cluster, node, 0), "node {node}");
        }
        drill_blocks_conflicting_changes(&cluster, id);
        let leader = cluster.leader();
        cluster.nodes[leader].kill();
        let survivors = [(leader + 1) % 3, (leader + 2) % 3];
        for node in survivors {
            assert!(!gives(&cluster, node, 0), "node {node} while there is no leader");
        }
        let ended = wait_for_drill(&cluster, id, "over", is_over);
        assert_eq!(outcome(&ended), "completed", "{ended}");
        // Allow the drill to end late by the duration of an election. The drill's steps add no further delay, because they
        // are scheduled by cluster time.
        assert_on_time(&ended, 30_000, 15_000);
        survivors.iter().for_each(|node| wait_until_back(&cluster, *node));
        cluster.nodes[leader].start();
        drill_report_is_complete(&cluster, id);
    }
}
