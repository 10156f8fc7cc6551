//! The text of `gslbctl status` for a calm cluster and for staged incidents.
//!
//! ```text
//! stage: state, node reports, requests -> the node's status reply -> gslbctl -> snapshots/*.txt
//! ```
//!
//! In each snapshot, the first three lines should show who is affected, why, and what to do.

mod stage;

use super::test_node::TestNode;
use gslb_state::OverrideKind;
use stage::{SITES, Stage, traffic_file};
use std::path::Path;

/// The environment variable that makes the test write the snapshots instead of checking them.
const WRITE: &str = "GSLB_WRITE_REFERENCE";

const TIMEOUT: &str = "no answer within 3s";
const UNAVAILABLE: &str = "HTTP 503";

fn calm() -> Stage {
    Stage::new(traffic_file(0))
}

/// Stops all endpoints in fra, and the node there.
fn dead_site(more_pools: usize) -> Stage {
    let mut stage = Stage::new(traffic_file(more_pools));
    stage.stop_node(3);
    stage.fail(&stage.endpoints_in("fra"), TIMEOUT);
    stage.answers_per_second = [0, 450, 450];
    stage.pass(120);
    stage
}

/// Fails one region after the other, so that the mass-failure brake stays off.
fn total_outage() -> Stage {
    let mut stage = calm();
    for site in SITES {
        stage.fail(&[format!("shop-{site}")], UNAVAILABLE);
        stage.pass(360);
    }
    stage
}

fn failing_requests() -> Stage {
    let mut stage = calm();
    stage.fail_requests([30, 30, 30]);
    stage
}

/// Fails many requests in iad, whose health checks still pass.
fn bad_release() -> Stage {
    let mut stage = calm();
    stage.fail_requests([0, 40, 0]);
    stage
}

fn rolled_back_release() -> Stage {
    let mut stage = bad_release();
    stage.pass(10);
    stage.read_balancers([0; 3]);
    stage
}

/// Drains iad, where a maintenance page then fails every request.
fn maintenance_page() -> Stage {
    let mut stage = calm();
    stage.scene.drain("iad");
    stage.answers_per_second = [450, 0, 450];
    stage.fail_requests([0, 100, 0]);
    stage
}

fn slow_region() -> Stage {
    let mut stage = calm();
    stage.slow_down("sin");
    stage.answers_per_second = [450, 450, 0];
    stage.pass(120);
    stage
}

fn frozen_pool() -> Stage {
    let mut stage = calm();
    stage.fail(&SITES.map(|site| format!("shop-{site}")), TIMEOUT);
    stage.pass(120);

    assert!(stage.scene.0.brakes.since(&"shop".parse().unwrap()).is_some());
    stage
}

fn lost_quorum() -> Stage {
    let mut stage = calm();
    stage.stop_node(2);
    stage.stop_node(3);
    stage.pass(120);
    stage
}

/// Returns a cluster whose pool `db` has had the leader `db-fra` for an hour.
fn elected_leader() -> Stage {
    let mut file = traffic_file(0);
    file.pool("db").monitor("m").string("expect", "one");
    for (at, site) in SITES.into_iter().enumerate() {
        file.endpoint(format!("db-{site}"), site).address(format!("198.19.{at}.1"));
    }
    file.name("db.g.example", "db");

    let mut stage = Stage::new(file);
    stage.stand_by(&["db-iad", "db-sin"], UNAVAILABLE);
    stage.pass(3_600);
    stage
}

fn no_leader() -> Stage {
    let mut stage = elected_leader();
    stage.fail(&["db-fra"], TIMEOUT);
    stage.pass(120);
    stage
}

fn awaited_failback() -> Stage {
    let mut file = traffic_file(0);
    file.policy("manual");
    file.filter("failover").strings("order", SITES).string("resume", "manual");
    file.pool("ledger").monitor("m");
    for (at, site) in SITES.into_iter().enumerate() {
        file.endpoint(format!("ledger-{site}"), site).address(format!("198.19.{at}.1"));
    }
    file.name("ledger.g.example", "ledger").policy("manual");

    let mut stage = Stage::new(file);
    stage.fail(&["ledger-fra"], UNAVAILABLE);
    stage.pass(600);
    stage.recover(&["ledger-fra"]);
    stage.pass(1_200);

    assert!(stage.scene.0.awaits_failback(&"ledger".parse().unwrap(), &"fra".parse().unwrap()));
    stage
}

fn forced_up() -> Stage {
    let mut stage = calm();
    stage.fail(&["shop-fra"], UNAVAILABLE);
    stage.pass(60);
    stage.scene.set_override("shop-fra", OverrideKind::ForceUp);
    stage.pass(120);
    stage
}

#[tokio::test(flavor = "multi_thread")]
async fn status_matches_the_snapshots() {
    let stages = [
        ("calm", calm()),
        ("dead-site", dead_site(0)),
        ("total-outage", total_outage()),
        ("failing-requests", failing_requests()),
        ("bad-release", bad_release()),
        ("rolled-back-release", rolled_back_release()),
        ("maintenance-page", maintenance_page()),
        ("slow-region", slow_region()),
        ("frozen-pool", frozen_pool()),
        ("lost-quorum", lost_quorum()),
        ("no-leader", no_leader()),
        ("awaited-failback", awaited_failback()),
        ("forced-up", forced_up()),
    ];
    let package = Path::new(env!("CARGO_MANIFEST_DIR"));
    let directory = package.join("src/control/live/status_texts/snapshots");
    let node = TestNode::start().await;

    let mut outdated = Vec::new();
    for (name, stage) in stages {
        let path = directory.join(format!("{name}.txt"));
        let text = stage.status_text(&node);
        if std::env::var_os(WRITE).is_some() {
            std::fs::create_dir_all(&directory).unwrap();
            std::fs::write(&path, text).unwrap();
        } else if std::fs::read_to_string(&path).unwrap_or_default() != text {
            outdated.push(format!("{} is outdated. The text is now:\n{text}", path.display()));
        }
    }
    assert!(outdated.is_empty(), "{}\nRun `cargo fixup`, and review the diff", outdated.join("\n"));
}

#[tokio::test(flavor = "multi_thread")]
async fn status_stays_within_its_line_limits() {
    let node = TestNode::start().await;
    for (stage, lines_max) in [(calm(), 8), (dead_site(0), 16), (dead_site(2_000), 40)] {
        let text = stage.status_text(&node);
        assert!(text.lines().count() <= lines_max, "more than {lines_max} lines:\n{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn switchover_is_calm_until_the_detection_time_ends() {
    let node = TestNode::start().await;
    let mut stage = elected_leader();
    stage.stand_by(&["db-fra"], UNAVAILABLE);
    stage.pass(3);
    let text = stage.status_text(&node);
    assert!(text.starts_with("All well"), "{text}");

    stage.pass(60);
    let text = stage.status_text(&node);
    assert!(text.starts_with("100 % of the clients of db.g.example"), "{text}");
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_node_is_planned_work_while_it_is_drained_and_there_is_a_quorum() {
    let node = TestNode::start().await;
    let mut stage = calm();
    stage.drain_node(3);
    stage.stop_node(3);
    stage.pass(120);
    let text = stage.status_text(&node);
    assert!(text.contains("\nNext: No action needed during the planned work."), "{text}");

    stage.stop_node(2);
    let text = stage.status_text(&node);
    assert!(text.starts_with("No quorum") && !text.contains("planned work"), "{text}");
}
