//! Tests the region loss forecast as an operator sees it: in `status`, `region-loss`, metrics and previews.

use super::capacity::with_capacities;
use crate::failures::crashes::Load;
use crate::traffic;
use gslb_model::moment::utc;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::Operator;
use gslb_tests::wait;
use serde_json::json;
use std::fs::{self, OpenOptions};
use std::io::Write as _;

const DAY_S: u64 = 86_400;

/// Writes two days of history, in which `fra` gets 1,000 answers per second. For an hour each day, starting at the time
/// of day of `rush_s`, it gets 30,000.
fn write_history(node: &Node, now_s: u64, rush_s: u64) {
    let directory = node.directory.join("data/load");
    fs::create_dir_all(&directory).unwrap();
    for at in (now_s / 60 * 60 - 2 * DAY_S..now_s).step_by(60) {
        let rate = if (at + 3 * DAY_S - rush_s) % DAY_S < 3_600 { 30_000 } else { 1_000 };
        let path = directory.join(format!("{}.jsonl", &utc(at * 1_000)[..10]));
        let mut file = OpenOptions::new().create(true).append(true).open(path).unwrap();
        let line = json!({ "at": at, "answers": { "fra": rate * 60 } }).to_string();
        writeln!(file, "{line}").unwrap();
    }
}

fn file(iad_capacity: u64) -> String {
    with_capacities(&traffic::file(&[]), &[("fra", 90_000), ("iad", iad_capacity), ("sin", 10_000)])
}

#[test]
fn stored_history_gives_the_time_of_the_overload() {
    let mut cluster = traffic::cluster(1);
    let operator = cluster.operator.clone();
    operator.wait_for(
        "status --wide",
        "Can lose any one region: unknown (no region declares a capacity).",
    );
    let now_s = operator.json("status")["now_ms"].as_u64().unwrap() / 1_000;
    let rush_s = (now_s + 8 * 3_600).next_multiple_of(600);
    cluster.nodes[0].kill();
    write_history(&cluster.nodes[0], now_s, rush_s);
    cluster.nodes[0].start();
    cluster.wait_for_voters();
    let load = Load::start(&[cluster.nodes[0].dns()]);
    operator.until("enough queries", "set-weight fra 1 --plan", |plan| {
        plan["forecast"]["seen"].as_u64() > Some(150)
    });
    cluster.apply(&file(60_000));
    operator.wait_for(
        "status --wide",
        "yes, for the next 24 hours (without fra, iad would peak at 50 %",
    );
    let check_code = operator.attempt("status --check", &[]).code;

    let time = &utc(rush_s * 1_000)[11..16];
    previews_report_a_worse_case(&cluster, time);
    cluster.apply(&file(20_000));
    assert_ne!(operator.json("status")["region_loss"]["verdict"], "yes", "the verdict is outdated");
    let cause = "without fra, iad would peak at 150 % of its capacity";
    operator.wait_for(
        "status --wide",
        &format!("Can lose any one region: until {time} UTC ({cause})."),
    );
    assert_eq!(operator.json("status")["region_loss"]["until_ms"], rush_s * 1_000);
    assert_eq!(operator.attempt("status --check", &[]).code, check_code);
    let details = operator.run("region-loss fra", &[]).out;
    assert!(details.contains(&format!("30000/s at {time} UTC  from {time} UTC")), "{details}");
    let mistake = operator.attempt("region-loss ams", &[]);
    assert!(mistake.code == 1 && mistake.err.contains("in region ams"), "{mistake:?}");
    let metrics = cluster.nodes[0].get("/metrics").1;
    let series = "gslb_region_loss_safe_seconds{region=\"fra\",cause=\"overload\"} ";
    let seconds = metrics.lines().find_map(|line| line.strip_prefix(series)).unwrap();
    assert_eq!((seconds.parse::<f64>().unwrap() / 3_600.0).round(), 8.0);
    load.finish();
}

fn previews_report_a_worse_case(cluster: &Cluster, time: &str) {
    let operator = &cluster.operator;
    let apply = format!("apply -f {}", cluster.write("smaller.toml", file(20_000)));
    let note = format!("Can lose fra: until {time} UTC (before the change: yes, for the next 24");
    for change in ["drain iad --for 1h --reason test", "set-weight iad 0", &apply] {
        let line = format!("{change} --plan");
        operator.wait_for(&line, &note);
        operator.until("a plan that is not refused", &line, |reply| {
            reply.get("plan").unwrap_or(reply)["region_loss"]["after"]["verdict"] == "until"
        });
    }
    operator.until("a harmless plan", "set-weight sin 5 --plan", |plan| {
        plan["region_loss"].is_null() && !plan["notes"].to_string().contains("losing a region")
    });
}

#[test]
fn nodes_with_incomplete_data_report_unknown() {
    let mut cluster = traffic::cluster(2);
    let observer = cluster.add_observer("edge", &Setup::default(), &[cluster.nodes[0].raft()], &[]);
    let context = fs::read_to_string(cluster.operator.context()).unwrap();
    let context =
        cluster.nodes.iter().fold(context, |text, node| text.replace(&node.api(), &observer.api()));
    let path = cluster.operator.context().with_file_name("observer.toml");
    fs::write(&path, context).unwrap();
    Operator::new(&path).wait_for("status --wide", "unknown (only members that answer DNS queries");

    cluster.nodes[1].kill();
    cluster
        .operator
        .wait_for("status --wide", "Can lose any one region: unknown (without a quorum");
    wait::until_true("the metric to give the reason", || {
        cluster.nodes[0].get("/metrics").1.contains("region_loss_unknown{reason=\"no_quorum\"} 1")
    });
}
