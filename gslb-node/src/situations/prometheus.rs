//! Stores the scrapes of many clusters, and evaluates the shipped alert rules on them in one run of `promtool`.

use gslb_tools::tree;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::process::Command;

/// The interval of scrapes and of evaluations, as in the shipped `prometheus.yml`.
pub(super) const SCRAPE_INTERVAL_S: u64 = 15;

/// The value of each sample is the time of the query. The sample without labels shows that the query has run.
const FIRING_QUERY: &str = "group by (cluster, alertname) (ALERTS{alertstate=\"firing\",severity=\"critical\"}) \
     * time() or vector(time())";

/// The critical alerts of one cluster, by the second of the evaluation. Evaluations without any have no entry.
pub(super) type Firing = BTreeMap<u64, BTreeSet<String>>;

pub(super) struct Prometheus {
    rules: String,
    /// The words in the rules. Other metrics are not stored.
    words: BTreeSet<String>,
    /// The values of each series, by the number of the scrape.
    series: BTreeMap<String, BTreeMap<u64, f64>>,
    last_scrape: u64,
}

impl Prometheus {
    pub(super) fn new() -> Self {
        let rules = fs::read_to_string(tree::root().join("deploy/monitoring/alerts.yml")).unwrap();
        let is_separator = |letter: char| !letter.is_ascii_alphanumeric() && letter != '_';
        let words = rules.split(is_separator).map(str::to_owned).collect();
        Self { rules, words, series: BTreeMap::new(), last_scrape: 0 }
    }

    /// Stores one scrape of a node. `metrics` is `None` if the node is down.
    pub(super) fn store(
        &mut self,
        cluster: usize,
        node: usize,
        second: u64,
        metrics: Option<&str>,
    ) {
        let scrape = second / SCRAPE_INTERVAL_S;
        self.last_scrape = self.last_scrape.max(scrape);

        let target = format!("job=\"gslb\",cluster=\"{cluster}\",instance=\"n{node}\"");
        let up = if metrics.is_some() { "up 1" } else { "up 0" };
        let lines = metrics.unwrap_or_default().lines().filter(|line| !line.starts_with('#'));
        for line in lines.chain([up]) {
            let (series, value) = line.rsplit_once(' ').unwrap();
            let (name, labels) = series.split_once('{').unwrap_or((series, ""));
            if self.words.contains(name) {
                let series = format!("{name}{{{target},{}}}", labels.trim_end_matches('}'));
                self.series.entry(series).or_default().insert(scrape, value.parse().unwrap());
            }
        }
    }

    /// Returns the critical alerts of each cluster that has any.
    pub(super) fn critical_alerts(&self) -> BTreeMap<usize, Firing> {
        let output = self.run_promtool();
        let results = output.lines().filter_map(|line| line.trim_start().strip_prefix("got:"));

        let mut alerts = BTreeMap::<usize, Firing>::new();
        let mut evaluations = 0;
        for sample in results.flat_map(|result| result.split('{').skip(1)) {
            let (labels, value) = sample.split_once('}').unwrap();
            if labels.is_empty() {
                evaluations += 1;
                continue;
            }
            let second: f64 = value.trim_matches([' ', ',']).parse().unwrap();
            let firing = alerts.entry(label(labels, "cluster").parse().unwrap()).or_default();
            firing.entry(second as u64).or_default().insert(label(labels, "alertname").to_owned());
        }
        assert_eq!(evaluations, self.last_scrape + 1, "promtool has failed:\n{output}");
        alerts
    }

    /// Queries the alerts after each scrape. `promtool` prints only unexpected results, so each query expects nothing.
    fn run_promtool(&self) -> String {
        let input: Vec<Value> = self
            .series
            .iter()
            .map(|(series, values)| json!({ "series": series, "values": notation(values) }))
            .collect();
        let mut queries = Vec::new();
        for scrape in 0..=self.last_scrape {
            let time = format!("{}s", scrape * SCRAPE_INTERVAL_S);
            queries.push(json!({ "expr": FIRING_QUERY, "eval_time": time, "exp_samples": [] }));
        }
        let interval = format!("{SCRAPE_INTERVAL_S}s");
        let test =
            json!({ "interval": interval, "input_series": input, "promql_expr_test": queries });
        let file = json!({
            "rule_files": ["alerts.yml"],
            "evaluation_interval": interval,
            "tests": [test],
        });

        let directory = tempfile::tempdir().unwrap();
        fs::write(directory.path().join("alerts.yml"), &self.rules).unwrap();
        // JSON is valid YAML.
        fs::write(directory.path().join("tests.yml"), file.to_string()).unwrap();
        let mut promtool = Command::new("promtool");
        promtool.current_dir(directory.path()).args(["test", "rules", "tests.yml"]);
        let output = promtool.output().unwrap();
        String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned()
    }
}

/// Formats the values of a series for `promtool`. A series that a scrape lacks is marked as stale, as Prometheus does.
/// It would otherwise keep its last value for five minutes.
fn notation(values: &BTreeMap<u64, f64>) -> String {
    let end = values.keys().next_back().map_or(0, |last| last + 1);
    let mut words = Vec::new();
    let mut was_present = false;
    for scrape in 0..=end {
        let value = values.get(&scrape);
        words.push(match value {
            Some(value) => value.to_string(),
            None if was_present => "stale".to_owned(),
            None => "_".to_owned(),
        });
        was_present = value.is_some();
    }
    words.join(" ")
}

/// Returns the value of one label in a list such as `alertname="GslbRegionDown", cluster="7"`.
fn label<'l>(labels: &'l str, name: &str) -> &'l str {
    let prefix = format!("{name}=\"");
    let (_, rest) = labels.split_once(prefix.as_str()).unwrap();
    rest.split('"').next().unwrap()
}
