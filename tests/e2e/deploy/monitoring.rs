//! Tests the samples with a real Prometheus, which scrapes a node and raises an alert, and a real Alertmanager.

use super::alerts::rules;
use crate::traffic;
use gslb_slowdown::scaled_count;
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::list;
use gslb_tests::process::Process;
use gslb_tests::receiver::{Receiver, Request};
use gslb_tests::{loopback, programs, tree, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

/// Labels of the target. Most have the name of a label of the metrics.
const TARGET_LABELS: &str = "region pool name app node zone cause state endpoint get kind team az";

pub(super) struct Prometheus {
    _process: Process,
    address: String,
}

impl Prometheus {
    /// Starts Prometheus with the sample configuration, but with another interval and without alert delays. It scrapes
    /// the first node, whose target has the [`TARGET_LABELS`].
    pub(super) fn start(cluster: &Cluster, interval: &str) -> Self {
        let dir = cluster.directory();
        let sample =
            fs::read_to_string(tree::root().join("deploy/monitoring/prometheus.yml")).unwrap();
        let token = dir.join("gslb").display().to_string();
        cluster.operator.run("token add prometheus --role viewer --out", &[&token]);
        let targets = r#""10.0.0.1:8053", "10.0.0.2:8053", "10.0.0.3:8053""#;
        assert!(sample.contains(targets), "{sample}");
        let config = sample.replace(targets, &format!("{:?}", cluster.nodes[0].api()));
        let labels = TARGET_LABELS.split(' ').map(|label| format!("\n          {label}: own"));
        let labels = format!("cluster: prod{}", labels.collect::<String>());
        let config = config.replace("cluster: prod", &labels);
        let address = format!("{}:9090", loopback::fresh());
        let config = config.replace("127.0.0.1:9093", &alertmanager_address(&address));
        cluster.write("prometheus.yml", config.replace("15s", interval));
        let rules = rules();
        let quick = rules.lines().filter(|line| !line.trim().starts_with("for:"));
        cluster.write("alerts.yml", quick.collect::<Vec<_>>().join("\n"));
        let mut command = Command::new("prometheus");
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=db"]);
        command.current_dir(dir).arg(format!("--web.listen-address={address}"));
        Self {
            _process: Process::start("prometheus", &mut command, &dir.join("prometheus.log")),
            address,
        }
    }

    /// Starts Alertmanager with the sample route, but without its delays. It sends pages and chat messages to `receiver`.
    fn start_alertmanager(&self, cluster: &Cluster, receiver: &Receiver) -> Process {
        let sample =
            fs::read_to_string(tree::root().join("deploy/monitoring/alertmanager.yml")).unwrap();
        let config = sample
            .replace("https://events.pagerduty.com/v2/enqueue", &receiver.url("/pager"))
            .replace("https://hooks.slack.com/services/YOUR/WEBHOOK", &receiver.url("/chat"));
        assert!(!config.contains("https://"), "{config}");
        cluster.write("alertmanager.yml", config.replace(": 10s", ": 0s").replace(": 1m", ": 1s"));
        let mut command = Command::new("prometheus-alertmanager");
        command.args([
            "--config.file=alertmanager.yml",
            "--storage.path=am",
            "--cluster.listen-address=",
        ]);
        command.arg(format!("--web.listen-address={}", alertmanager_address(&self.address)));
        let log = cluster.directory().join("alertmanager.log");
        Process::start("alertmanager", command.current_dir(cluster.directory()), &log)
    }

    /// Calls the HTTP API with parameters of the form `name=value`, and returns the data of the reply.
    pub(super) fn get(&self, path: &str, parameters: &[&str]) -> Result<Value, String> {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--max-time", &scaled_count(10).to_string(), "--get"]);
        curl.args(parameters.iter().flat_map(|parameter| ["--data-urlencode", parameter]));
        let out = curl.arg(format!("http://{}/api/v1/{path}", self.address)).output().unwrap();
        let mut reply: Value = serde_json::from_slice(&out.stdout).map_err(|_| "no answer")?;
        if reply["status"] == "success" {
            Ok(reply["data"].take())
        } else {
            Err(reply["error"].to_string())
        }
    }
}

fn alertmanager_address(prometheus: &str) -> String {
    prometheus.replace(":9090", ":9093")
}

#[test]
fn prometheus_scrapes_node_and_raises_alert() {
    programs::need(&["prometheus", "prometheus-alertmanager", "curl"]);
    let (cluster, servers) = traffic::probed(1);
    let prometheus = Prometheus::start(&cluster, "1s");
    let receiver = Receiver::start();
    let mut alertmanager = prometheus.start_alertmanager(&cluster, &receiver);
    alertmanager.wait_for("Listening");
    let wait_for_page = |action: &str| {
        let pages = || Vec::from_iter(receiver.requests("/pager").iter().map(Request::json));
        wait::until_matches(action, pages, |all| {
            all.iter().any(|page| page["event_action"] == action)
        })
    };
    let series = |query: &str| {
        let data = prometheus.get("query", &[&format!("query={query}")]).unwrap_or_default();
        list(&data["result"]).to_vec()
    };
    // Ignore the slow-disk alert, because the test machine's disk may really be slow.
    let firing = || -> BTreeSet<String> {
        let alerts = series(r#"ALERTS{alertstate="firing",alertname!="GslbDiskSlow"}"#);
        alerts
            .iter()
            .map(|alert| alert["metric"]["alertname"].as_str().unwrap().to_owned())
            .collect()
    };
    wait::until_true("the first scrape", || !series("gslb_region_up").is_empty());
    wait::until_matches("no alert", firing, BTreeSet::is_empty);
    servers[0].answer_with(503);
    let expected = BTreeSet::from(["GslbRegionDown".to_owned()]);
    wait::until_matches("the region's alert", firing, |firing| *firing == expected);
    let pages = wait_for_page("trigger");
    assert!(pages[0]["payload"]["summary"].as_str().unwrap().contains("fra"), "{pages:?}");
    servers[0].answer_with(200);
    wait::until_matches("no alert again", firing, BTreeSet::is_empty);
    assert!(wait_for_page("resolve").iter().all(|page| page["dedup_key"] == pages[0]["dedup_key"]));
}
