//! Replays scrapes in `promtool`, which evaluates the unchanged rules in simulated time.
//!
//! Each situation persists for the whole replay: gauges keep their scraped values, and counters keep their measured
//! rates. All situations are replayed together as clusters of one job, so the rules must also keep clusters apart.

use super::recording::Situation;
use serde_json::{Value, json};
use std::fs;
use std::process::Command;

/// Length of the replay, which exceeds the longest `for` of any rule.
const REPLAY_MINUTES: u32 = 62;

/// The alert that may fire in any situation, because the test machine's disk may really be slow.
const TOLERATED: &str = "GslbDiskSlow";

/// Checks that exactly the expected alerts fire in each situation. The error is the output of `promtool`.
pub(super) fn check_alerts(rules: &str, situations: &[Situation]) -> Result<(), String> {
    let input: Vec<Value> = situations.iter().flat_map(input_series).collect();
    let checks: Vec<Value> = situations.iter().map(check).collect();
    let test = json!({ "interval": "1m", "input_series": input, "promql_expr_test": checks });
    let file =
        json!({ "rule_files": ["alerts.yml"], "evaluation_interval": "1m", "tests": [test] });
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("alerts.yml"), rules).unwrap();
    // Write the file as JSON, which promtool accepts because JSON is valid YAML.
    fs::write(dir.path().join("tests.yml"), file.to_string()).unwrap();
    let mut promtool = Command::new("promtool");
    let out =
        promtool.current_dir(dir.path()).args(["test", "rules", "tests.yml"]).output().unwrap();
    let output = [out.stdout, out.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    if out.status.success() { Ok(()) } else { Err(output.concat()) }
}

fn input_series(Situation { name, earlier, scrape, .. }: &Situation) -> Vec<Value> {
    let minutes = scrape.at.duration_since(earlier.at).as_secs_f64() / 60.0;
    let series = scrape.samples.iter().map(|(key @ (metric, labels), value)| {
        let growth = value - earlier.samples.get(key).unwrap_or(&0.0);
        let step = if metric.ends_with("_total") && growth > 0.0 { growth / minutes } else { 0.0 };
        json!({
            "series": format!("{metric}{{job=\"gslb\",cluster={name:?},{labels}}}"),
            "values": format!("{value}+{step:.3}x{REPLAY_MINUTES}"),
        })
    });
    series.collect()
}

/// Returns the check of the alerts that fired at any time during the replay.
fn check(Situation { name, firing, .. }: &Situation) -> Value {
    let ignored = if firing.contains(TOLERATED) { "" } else { TOLERATED };
    let alerts = format!("ALERTS{{alertstate=\"firing\",cluster={name:?},alertname!={ignored:?}}}");
    let expr = format!("group by (alertname) (max_over_time({alerts}[{REPLAY_MINUTES}m]))");
    let sample = |alert: &&str| json!({ "labels": format!("{{alertname={alert:?}}}"), "value": 1 });
    let samples: Vec<Value> = firing.iter().map(sample).collect();
    json!({ "expr": expr, "eval_time": format!("{REPLAY_MINUTES}m"), "exp_samples": samples })
}
