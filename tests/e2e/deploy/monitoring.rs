//! Tests the monitoring files with a real Prometheus: it scrapes a node, raises an alert, and has data for each
//! dashboard panel.

use super::alerts::rules;
use crate::traffic;
use gslb_slowdown::scaled_count;
use gslb_tests::client::Query;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree, wait};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

/// Panels that may be empty, because this test declares no capacity.
const EMPTY: [&str; 1] = ["Used capacity"];

#[test]
fn prometheus_scrapes_node_and_panels_have_data() {
    let Some(()) = programs::need(&["prometheus", "curl"]) else { return };
    let (cluster, servers) = traffic::probed(1);
    let node = &cluster.nodes[0];
    let dir = tempfile::tempdir().unwrap();
    let sample = fs::read_to_string(tree::root().join("deploy/monitoring/prometheus.yml")).unwrap();
    let token = dir.path().join("gslb").display().to_string();
    cluster.operator.run("token add prometheus --role viewer --out", &[&token]);
    // Use the sample configuration, with shorter intervals and no alert delays.
    let targets = r#""10.0.0.1:8053", "10.0.0.2:8053", "10.0.0.3:8053""#;
    assert!(sample.contains(targets), "{sample}");
    let config = sample.replace(targets, &format!("{:?}", node.api())).replace("15s", "1s");
    fs::write(dir.path().join("prometheus.yml"), config).unwrap();
    let rules = rules();
    let quick = rules.lines().filter(|line| !line.trim().starts_with("for:"));
    let quick = quick.collect::<Vec<_>>().join("\n");
    fs::write(dir.path().join("alerts.yml"), quick).unwrap();
    let address = format!("{}:9090", loopback::fresh());
    let mut command = Command::new("prometheus");
    command.args(["--config.file=prometheus.yml", "--storage.tsdb.path=db"]);
    command.current_dir(dir.path());
    command.arg(format!("--web.listen-address={address}"));
    let _prometheus = Process::start("prometheus", &mut command, &dir.path().join("log"));
    let run_query = |query: &str| -> Result<Vec<Value>, String> {
        let mut curl = Command::new("curl");
        curl.args([
            "--silent",
            "--max-time",
            &scaled_count(10).to_string(),
            "--get",
            "--data-urlencode",
        ]);
        curl.arg(format!("query={query}")).arg(format!("http://{address}/api/v1/query"));
        let out = curl.output().unwrap();
        let reply: Value =
            serde_json::from_slice(&out.stdout).map_err(|_| "no answer".to_owned())?;
        let result = reply["data"]["result"].as_array();
        result.cloned().ok_or_else(|| reply["error"].to_string())
    };
    // Ignore the slow-disk alert, because the test machine's disk may really be slow.
    let firing = || -> BTreeSet<String> {
        let query = r#"ALERTS{alertstate="firing",alertname!="GslbDiskSlow"}"#;
        let alerts = run_query(query).unwrap_or_default();
        alerts
            .iter()
            .map(|alert| alert["metric"]["alertname"].as_str().unwrap().to_owned())
            .collect()
    };
    let mut panels = Vec::new();
    for board in ["grafana-traffic.json", "grafana-nodes.json"] {
        let text = fs::read(tree::root().join("deploy/monitoring").join(board)).unwrap();
        let board: Value = serde_json::from_slice(&text).unwrap();
        for panel in board["panels"].as_array().unwrap() {
            let title = panel["title"].as_str().unwrap().to_owned();
            for target in panel["targets"].as_array().unwrap() {
                panels.push((title.clone(), target["expr"].as_str().unwrap().to_owned()));
            }
        }
    }
    assert_eq!(panels.len(), 18);
    for (title, query) in panels.iter().filter(|(title, _)| !EMPTY.contains(&title.as_str())) {
        wait::until(title, || {
            // Send a query, because the rate panels need traffic.
            let _ = Query::new("www.shop.example.", "A").ask(node.dns());
            run_query(query)
                .and_then(|shown| if shown.is_empty() { Err(query.clone()) } else { Ok(()) })
        });
    }
    wait::until_matches("no alert", firing, BTreeSet::is_empty);
    servers[0].answer_with(503);
    let expected = BTreeSet::from(["GslbRegionDown".to_owned()]);
    wait::until_matches("the region's alert", firing, |firing| *firing == expected);
    servers[0].answer_with(200);
    wait::until_matches("no alert again", firing, BTreeSet::is_empty);
}
