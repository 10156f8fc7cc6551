//! Scrapes nodes as Prometheus does, and replays the scrapes in `promtool`, which evaluates the shipped alert rules in
//! simulated time.
//!
//! A scraped situation persists for the whole replay: gauges keep their values, and counters keep their measured rates.

use crate::node::Node;
use crate::tree;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use std::fs;
use std::process::Command;
use std::time::Instant;

/// Length of the replay, which exceeds the longest `for` of any rule.
pub const REPLAY_MINUTES: u32 = 62;

/// The alert that may fire in any situation, because the test machine's disk may really be slow.
pub const TOLERATED: &str = "GslbDiskSlow";

pub fn rules() -> String {
    fs::read_to_string(tree::root().join("deploy/monitoring/alerts.yml")).unwrap()
}

/// A metric's name, and its labels as they appear between the braces.
type Series = (String, String);

/// The samples of all nodes of a cluster at one time.
#[derive(Clone, Debug)]
pub struct Scrape {
    at: Instant,
    pub samples: BTreeMap<Series, f64>,
}

/// The labels of a firing alert, including `alertname` and `severity`.
pub type Alert = BTreeMap<String, String>;

impl Scrape {
    /// Scrapes the metrics that the alert rules mention. Adds the label `instance` and the series `up`.
    pub fn new(nodes: &[Node]) -> Self {
        let rules = rules();
        let mut samples = BTreeMap::new();
        for node in nodes {
            let instance = format!("instance={:?}", node.name);
            let metrics = node.metrics();
            samples.insert(("up".to_owned(), instance.clone()), f64::from(metrics.is_some()));

            for line in metrics.unwrap_or_default().lines().filter(|line| !line.starts_with('#')) {
                let Some((series, value)) = line.rsplit_once(' ') else { continue };
                let (name, labels) = series.split_once('{').unwrap_or((series, ""));
                if rules.contains(name) {
                    let labels = format!("{instance},{}", labels.trim_end_matches('}'));
                    samples.insert((name.to_owned(), labels), value.parse().unwrap());
                }
            }
        }
        Self { at: Instant::now(), samples }
    }

    /// Returns the values of all series of a metric.
    pub fn values(&self, metric: &str) -> Vec<f64> {
        let samples = self.samples.iter().filter(|((name, _), _)| name == metric);
        samples.map(|(_, value)| *value).collect()
    }

    /// Returns whether any series of a metric has a value that satisfies `predicate`.
    pub fn has(&self, metric: &str, predicate: impl Fn(f64) -> bool) -> bool {
        self.values(metric).into_iter().any(predicate)
    }

    pub fn is_set(&self, metric: &str) -> bool {
        self.has(metric, |value| value > 0.0)
    }

    pub fn is_behind(&self) -> bool {
        self.values("gslb_revision_applied") > self.values("gslb_revision_served")
    }

    /// Returns the input series of a replay, with the label `cluster`. `earlier` determines the rates of the counters.
    pub fn input_series(&self, earlier: &Self, cluster: &str) -> Vec<Value> {
        let minutes = self.at.duration_since(earlier.at).as_secs_f64() / 60.0;
        let series = self.samples.iter().map(|(key @ (metric, labels), value)| {
            let growth = value - earlier.samples.get(key).unwrap_or(&0.0);
            let step =
                if metric.ends_with("_total") && growth > 0.0 { growth / minutes } else { 0.0 };
            json!({
                "series": format!("{metric}{{job=\"gslb\",cluster={cluster:?},{labels}}}"),
                "values": format!("{value}+{step:.3}x{REPLAY_MINUTES}"),
            })
        });
        series.collect()
    }

    /// Returns the alerts that fire if the scraped situation persists.
    pub fn firing(&self, earlier: &Self) -> Vec<Alert> {
        // `promtool` prints the result of a query only if it differs from the expected one.
        let expr = format!("ALERTS{{alertstate=\"firing\",alertname!={TOLERATED:?}}}");
        let check =
            json!({ "expr": expr, "eval_time": format!("{REPLAY_MINUTES}m"), "exp_samples": [] });
        let Err(output) = replay(&self.input_series(earlier, "lab"), &[check]) else {
            return Vec::new();
        };

        let (_, samples) = output.split_once("got:").unwrap_or_else(|| panic!("{output}"));
        let label_sets = samples.split('{').skip(1).filter_map(|sample| sample.split('}').next());
        label_sets.map(parse_labels).collect()
    }
}

/// Parses labels such as `pool="web", region="fra"`.
fn parse_labels(text: &str) -> Alert {
    text.split("\", ")
        .filter_map(|label| label.split_once("=\""))
        .map(|(name, value)| (name.to_owned(), value.trim_end_matches('"').to_owned()))
        .collect()
}

/// Evaluates the rules on some series, and runs PromQL checks on the result.
///
/// # Errors
/// Returns the output of `promtool` if a check fails.
pub fn replay(input: &[Value], checks: &[Value]) -> Result<(), String> {
    let test = json!({ "interval": "1m", "input_series": input, "promql_expr_test": checks });
    let file =
        json!({ "rule_files": ["alerts.yml"], "evaluation_interval": "1m", "tests": [test] });
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("alerts.yml"), rules()).unwrap();
    // Write the file as JSON, which promtool accepts because JSON is valid YAML.
    fs::write(dir.path().join("tests.yml"), file.to_string()).unwrap();

    let mut promtool = Command::new("promtool");
    let out =
        promtool.current_dir(dir.path()).args(["test", "rules", "tests.yml"]).output().unwrap();
    let output = [out.stdout, out.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    if out.status.success() { Ok(()) } else { Err(output.concat()) }
}
