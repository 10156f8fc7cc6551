//! Replays the timelines for targets with further labels, which must change no alert.

use super::timelines::{TIMELINES, Timeline};
use gslb_tests::alerts::{self, REPLAY_MINUTES};
use gslb_tests::programs;
use serde_json::{Value, json};

/// The result of a scrape if a target and a metric have the same label.
#[derive(Clone, Copy)]
enum Collision {
    /// With `honor_labels`.
    KeepsLabel,
    /// The metric's label gets the prefix `exported_`.
    RenamesLabel,
}

/// Adds a target's labels to a series such as `up{job="gslb"}`, as Prometheus does.
fn with_labels(series: &str, labels: &[&str], collision: Collision) -> String {
    let mut series = series.trim_end_matches('}').to_owned();
    for label in labels {
        let own = format!(",{label}=");
        match collision {
            Collision::KeepsLabel if series.contains(&own) => continue,
            Collision::KeepsLabel => {}
            Collision::RenamesLabel => {
                series = series.replace(&own, &format!(",exported_{label}="))
            }
        }
        series += &format!("{own}\"own\"");
    }
    series + "}"
}

fn replay_timelines(labels: &[&str], collision: Collision) {
    let mut input: Vec<Value> = TIMELINES.iter().flat_map(Timeline::input_series).collect();
    for item in &mut input {
        item["series"] = with_labels(item["series"].as_str().unwrap(), labels, collision).into();
    }

    let mut checks: Vec<Value> = TIMELINES.iter().map(Timeline::check).collect();
    let pages = "GslbRegionDown|GslbRegionFlapping|GslbRequestsFail|GslbMoveUndone";
    checks.push(json!({
        "expr": format!("group by (region) (ALERTS{{alertname=~{pages:?}}})"),
        "eval_time": format!("{REPLAY_MINUTES}m"),
        "exp_samples": [{ "labels": r#"{region="fra"}"#, "value": 1 }],
    }));
    alerts::replay(&input, &checks).unwrap_or_else(|output| panic!("{output}"));
}

#[test]
fn no_label_changes_an_alert_with_honor_labels() {
    programs::need(&["promtool"]);
    let labels =
        "region pool name app node api zone cause state get endpoint endpoints severity team";
    replay_timelines(&Vec::from_iter(labels.split(' ')), Collision::KeepsLabel);
}

#[test]
fn usual_labels_change_no_alert_without_honor_labels() {
    programs::need(&["promtool"]);
    let labels = ["region", "zone", "node", "app", "endpoint", "team"];
    replay_timelines(&labels, Collision::RenamesLabel);
}

#[test]
fn node_that_is_down_pages_under_any_job_name() {
    programs::need(&["promtool"]);
    let input = [
        json!({ "series": r#"up{job="dns",instance="node"}"#, "values": "1x9 0x60" }),
        json!({ "series": r#"gslb_build{job="dns",instance="node"}"#, "values": "1x9" }),
        json!({ "series": r#"up{job="dns",instance="other program"}"#, "values": "1x9 0x60" }),
    ];
    let check = json!({
        "expr": r#"group by (alertname, instance) (ALERTS{alertstate="firing"})"#,
        "eval_time": format!("{REPLAY_MINUTES}m"),
        "exp_samples": [{ "labels": r#"{alertname="GslbNodeDown",instance="node"}"#, "value": 1 }],
    });
    alerts::replay(&input, &[check]).unwrap_or_else(|output| panic!("{output}"));
}
