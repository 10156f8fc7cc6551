//! Tests the monitoring files with a real Prometheus: each alert fires only for its own failure, and each dashboard
//! panel has data.

use crate::traffic;
use gslb_slowdown::scaled_count;
use gslb_tests::client::Query;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, tree, wait};
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

/// The metric series of a healthy cluster, with one sample per minute for an hour.
const HEALTHY: [(&str, &str); 35] = [
    (r#"up{job="gslb",instance="n1"}"#, "1x60"),
    (r#"up{job="gslb",instance="n2"}"#, "1x60"),
    (r#"gslb_endpoint_up{pool="web",region="fra",endpoint="fra-1"}"#, "1x60"),
    (r#"gslb_endpoint_up{pool="web",region="fra",endpoint="fra-2"}"#, "0x60"),
    (r#"gslb_endpoint_up{pool="web",region="iad",endpoint="iad-1"}"#, "1x60"),
    (r#"gslb_endpoint_up{pool="api",region="fra",endpoint="api-1"}"#, "1x60"),
    (r#"gslb_region_up{pool="web",region="fra"}"#, "1x60"),
    (r#"gslb_region_up{pool="api",region="fra"}"#, "1x60"),
    (r#"gslb_clients_ratio{instance="n1",get="healthy"}"#, "1x60"),
    (r#"gslb_clients_ratio{instance="n1",get="failing"}"#, "0x60"),
    (r#"gslb_raft_leader_known{instance="n1"}"#, "1x60"),
    (r#"gslb_dns_rate_limited_total{instance="n1"}"#, "0x60"),
    (r#"gslb_raft_quorum_age_seconds{instance="n1"}"#, "0x60"),
    (r#"gslb_raft_quorum_age_seconds{instance="n2"}"#, "99x60"),
    (r#"gslb_stale{instance="n1"}"#, "0x60"),
    (r#"gslb_raft_halted{instance="n1"}"#, "0x60"),
    (r#"gslb_revision_applied{instance="n1"}"#, "0+1x60"),
    (r#"gslb_revision_served{instance="n1"}"#, "0+1x60"),
    (r#"gslb_dns_steered_total{instance="n1",region="fra"}"#, "0+2400x60"),
    (r#"gslb_dns_steered_total{instance="n2",region="fra"}"#, "0+2400x60"),
    (r#"gslb_region_capacity_answers{instance="n1",region="fra"}"#, "100x60"),
    (r#"gslb_region_kept_ratio{instance="n1",region="fra"}"#, "1x60"),
    (r#"gslb_health_frozen{instance="n1",pool="web"}"#, "0x60"),
    (r#"gslb_dns_receive_drops_total{instance="n1"}"#, "0x60"),
    (r#"gslb_dns_panics_total{instance="n1"}"#, "0x60"),
    (r#"gslb_data_space_level{instance="n1"}"#, "0x60"),
    (r#"gslb_log_slow{instance="n1"}"#, "0x60"),
    (r#"gslb_certificate_left_seconds{instance="n1",of="node"}"#, "9999999x60"),
    (r#"gslb_secondary_zones{state="current"}"#, "3x60"),
    (r#"gslb_dnssec_signatures_left_seconds{instance="n1"}"#, "950400x60"),
    (r#"gslb_place_data_stuck{instance="n1"}"#, "0x60"),
    (r#"gslb_overrides_forgotten{instance="n1"}"#, "0x60"),
    (r#"gslb_clock_apart_seconds{node="n3"}"#, "1x60"),
    (r#"gslb_anycast_announced{instance="n1",site="fra"}"#, "1x60"),
    (r#"gslb_anycast_session_up{instance="n1",router="10.0.0.254"}"#, "1x60"),
];

/// One failure scenario per alert: the alert's name, a metric series, and the values that must make the alert fire. The
/// series is added to those in `HEALTHY`, replacing any of the same name. Only this series fails: the same metric stays
/// healthy for another pool, region or node, and in a second cluster.
const FAILURES: [(&str, &str, &str); 24] = [
    ("GslbEveryRegionDown", r#"gslb_all_down_names{pool="web",all_down="nodata"}"#, "3x60"),
    ("GslbClientsGetFailing", r#"gslb_clients_ratio{instance="n1",get="failing"}"#, "0.3x60"),
    ("GslbRegionDown", r#"gslb_endpoint_up{pool="web",region="fra",endpoint="fra-1"}"#, "0x60"),
    ("GslbNoQuorum", r#"gslb_raft_quorum_age_seconds{instance="n1"}"#, "20+60x60"),
    ("GslbNodeDown", r#"up{job="gslb",instance="n2"}"#, "0x60"),
    ("GslbAnswersOutdated", r#"gslb_stale{instance="n1"}"#, "1x60"),
    ("GslbNodeStopped", r#"gslb_raft_halted{instance="n1"}"#, "1x60"),
    ("GslbChangeNotServed", r#"gslb_revision_served{instance="n1"}"#, "0x60"),
    (
        "GslbRegionNearCapacity",
        r#"gslb_dns_steered_total{instance="n2",region="fra"}"#,
        "0+3300x60",
    ),
    ("GslbLoadShedding", r#"gslb_region_kept_ratio{instance="n1",region="fra"}"#, "0.8x60"),
    ("GslbHealthFrozen", r#"gslb_health_frozen{instance="n1",pool="web"}"#, "1x60"),
    ("GslbAnswersLost", r#"gslb_dns_receive_drops_total{instance="n1"}"#, "0+600x60"),
    ("GslbAnswersCut", r#"gslb_dns_rate_limited_total{instance="n1"}"#, "0+600x60"),
    ("GslbQueryFailed", r#"gslb_dns_panics_total{instance="n1"}"#, "0x25 1x35"),
    ("GslbDiskFillsUp", r#"gslb_data_space_level{instance="n1"}"#, "1x60"),
    ("GslbDiskSlow", r#"gslb_log_slow{instance="n1"}"#, "1x60"),
    (
        "GslbCertificateExpires",
        r#"gslb_certificate_left_seconds{instance="n1",of="node"}"#,
        "900000x120",
    ),
    ("GslbSignaturesEnd", r#"gslb_dnssec_signatures_left_seconds{instance="n1"}"#, "500000x60"),
    ("GslbSecondaryZoneStale", r#"gslb_secondary_zones{state="stale"}"#, "1x60"),
    ("GslbClockWrong", r#"gslb_clock_apart_seconds{node="n3"}"#, "-7x60"),
    ("GslbPlaceDataRejected", r#"gslb_place_data_stuck{instance="n1"}"#, "1x60"),
    ("GslbOverrideForgotten", r#"gslb_overrides_forgotten{instance="n1"}"#, "2x120"),
    ("GslbAnycastWithdrawn", r#"gslb_anycast_announced{instance="n1",site="fra"}"#, "0x60"),
    (
        "GslbAnycastSessionDown",
        r#"gslb_anycast_session_up{instance="n1",router="10.0.0.254"}"#,
        "0x60",
    ),
];

/// Like `FAILURES`, but for nodes that have just started. Each series either restarts from zero or begins with missing
/// samples (`_`), and may show the failure from its first sample.
const FAILURES_AFTER_START: [(&str, &str, &str); 4] = [
    ("GslbNoQuorum", r#"gslb_raft_leader_known{instance="n1"}"#, "_x10 0x50"),
    ("GslbQueryFailed", r#"gslb_dns_panics_total{instance="n1"}"#, "_x25 1x35"),
    ("GslbRegionDown", r#"gslb_region_up{pool="api",region="fra"}"#, "_x20 0x40"),
    ("GslbAnswersCut", r#"gslb_dns_rate_limited_total{instance="n1"}"#, "9999x10 0+600x50"),
];

/// The times at which alerts are evaluated, in minutes. The later time is for alerts that wait an hour before firing.
const EVAL_MINUTES: [u64; 2] = [30, 70];

fn rules() -> String {
    fs::read_to_string(tree::root().join("deploy/monitoring/alerts.yml")).unwrap()
}

/// Returns the values of all lines in the rules that start with `key`.
fn values_of_key<'r>(rules: &'r str, key: &str) -> Vec<&'r str> {
    rules.lines().filter_map(|line| line.trim().strip_prefix(key)).map(str::trim).collect()
}

#[test]
fn each_alert_fires_only_for_its_failure() {
    let Some(()) = programs::need(&["promtool"]) else { return };
    let rules = rules();
    let names = values_of_key(&rules, "- alert:");
    assert_eq!(names, FAILURES.map(|(name, ..)| name), "FAILURES must list every alert, in order");
    for page in values_of_key(&rules, "runbook:") {
        assert!(tree::root().join(page).exists(), "{page}");
    }
    let late = ["GslbCertificateExpires", "GslbOverrideForgotten"];
    let case = |failure: Option<(&str, &str, &str)>| {
        let (fires, series, values) = failure.unwrap_or_default();
        let at = EVAL_MINUTES[usize::from(late.contains(&fires))];
        let mut all: Vec<(&str, &str)> =
            HEALTHY.iter().filter(|(name, _)| *name != series).copied().collect();
        all.extend(failure.map(|_| (series, values)));
        let in_cluster = |cluster: &str, (series, values): &(&str, &str)| {
            let series = series.replacen('{', &format!("{{cluster={cluster:?},"), 1);
            json!({"series": series, "values": values})
        };
        let input = all.iter().map(|entry| in_cluster("one", entry));
        let input: Vec<Value> =
            input.chain(HEALTHY.iter().map(|entry| in_cluster("two", entry))).collect();
        // Count the firing series by alert name. Their other labels do not matter, because an alert fires if any of its
        // series does.
        let expr = r#"count by (alertname) (ALERTS{alertstate="firing"})"#;
        let samples: Vec<Value> = failure
            .map(|_| json!({"labels": format!("{{alertname={fires:?}}}"), "value": 1}))
            .into_iter()
            .collect();
        let check = json!({"expr": expr, "eval_time": format!("{at}m"), "exp_samples": samples});
        json!({"name": fires, "interval": "1m", "input_series": input, "promql_expr_test": [check]})
    };
    let failures = FAILURES.into_iter().chain(FAILURES_AFTER_START).map(Some);
    let tests: Vec<Value> = [None].into_iter().chain(failures).map(case).collect();
    let dir = tempfile::tempdir().unwrap();
    fs::write(dir.path().join("alerts.yml"), &rules).unwrap();
    let file = json!({"rule_files": ["alerts.yml"], "evaluation_interval": "1m", "tests": tests});
    // Write the file as JSON, which promtool accepts because JSON is valid YAML.
    fs::write(dir.path().join("tests.yml"), file.to_string()).unwrap();
    let mut promtool = Command::new("promtool");
    let out = promtool.current_dir(dir.path()).args(["test", "rules", "tests.yml"]).output();
    let out = out.unwrap();
    let output = [out.stdout, out.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    assert!(out.status.success(), "{}", output.concat());
}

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
