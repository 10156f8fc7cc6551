//! Tests the scrape configuration with a real Prometheus, which scrapes a node and raises an alert.

use super::alerts::rules;
use crate::traffic;
use gslb_slowdown::scaled_count;
use gslb_tests::cluster::Cluster;
use gslb_tests::operator::list;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

pub(super) struct Prometheus {
    _process: Process,
    address: String,
}

impl Prometheus {
    /// Starts Prometheus with the sample configuration, but with another interval and without alert delays. It scrapes
    /// the first node.
    pub(super) fn start(cluster: &Cluster, interval: &str) -> Self {
        let dir = cluster.directory();
        let sample =
            fs::read_to_string(tree::root().join("deploy/monitoring/prometheus.yml")).unwrap();
        let token = dir.join("gslb").display().to_string();
        cluster.operator.run("token add prometheus --role viewer --out", &[&token]);
        let targets = r#""10.0.0.1:8053", "10.0.0.2:8053", "10.0.0.3:8053""#;
        assert!(sample.contains(targets), "{sample}");
        let config = sample.replace(targets, &format!("{:?}", cluster.nodes[0].api()));
        cluster.write("prometheus.yml", config.replace("15s", interval));
        let rules = rules();
        let quick = rules.lines().filter(|line| !line.trim().starts_with("for:"));
        cluster.write("alerts.yml", quick.collect::<Vec<_>>().join("\n"));
        let address = format!("{}:9090", loopback::fresh());
        let mut command = Command::new("prometheus");
        command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=db"]);
        command.current_dir(dir).arg(format!("--web.listen-address={address}"));
        Self {
            _process: Process::start("prometheus", &mut command, &dir.join("prometheus.log")),
            address,
        }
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

#[test]
fn prometheus_scrapes_node_and_raises_alert() {
    let Some(()) = programs::need(&["prometheus", "curl"]) else { return };
    let (cluster, servers) = traffic::probed(1);
    let prometheus = Prometheus::start(&cluster, "1s");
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
    servers[0].answer_with(200);
    wait::until_matches("no alert again", firing, BTreeSet::is_empty);
}
