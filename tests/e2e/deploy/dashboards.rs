//! Runs the queries of the Grafana dashboards in a real Prometheus, which scrapes a node with 3,000 endpoints.

use super::monitoring::Prometheus;
use gslb_slowdown::scaled_count;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{find, list};
use gslb_tests::{loopback, programs, traffic, tree, wait};
use serde_json::{Value, json};
use std::process::Command;
use std::time::UNIX_EPOCH;

const REGIONS: usize = 60;
const POOLS: usize = 50;
/// The endpoints whose region and pool both have a lower number fail.
const FAILING: usize = 12;
const LINES_MAX: usize = 10;
const RANGE_S: u64 = 300;

/// The values of the dashboard variables.
#[derive(Clone, Copy)]
struct Selection {
    cluster: &'static str,
    region: &'static str,
    pool: &'static str,
}

const ALL: Selection = Selection { cluster: ".*", region: ".*", pool: ".*" };

impl Selection {
    fn expand(self, query: &Value) -> String {
        (query.as_str().unwrap())
            .replace("$cluster", self.cluster)
            .replace("$region", self.region)
            .replace("$pool", self.pool)
            .replace("$__range", &format!("{RANGE_S}s"))
            .replace("$__interval", "2s")
    }

    /// Runs the range query of a panel target or an annotation, and returns its time series.
    fn series(self, prometheus: &Prometheus, target: &Value) -> Result<Vec<Value>, String> {
        let now = UNIX_EPOCH.elapsed().unwrap().as_secs();
        let query = format!("query={}", self.expand(&target["expr"]));
        let (start, end) = (format!("start={}", now - RANGE_S), format!("end={now}"));
        let data = prometheus.get("query_range", &[&query, &start, &end, "step=2"])?;
        Ok(list(&data["result"]).to_vec())
    }
}

/// Fills a template such as `{{region}}` with the labels of each series, and sorts the results.
fn legends(series: &[Value], template: &str) -> Vec<String> {
    let fill = |series: &Value| {
        let labels = series["metric"].as_object().unwrap().iter();
        labels.fold(template.to_owned(), |text, (name, value)| {
            text.replace(&format!("{{{{{name}}}}}"), value.as_str().unwrap())
        })
    };
    let mut legends: Vec<String> = series.iter().map(fill).collect();
    legends.sort();
    legends
}

fn boards() -> [Value; 2] {
    ["grafana-traffic.json", "grafana-nodes.json"].map(|name| {
        let path = tree::root().join(format!("deploy/monitoring/{name}"));
        serde_json::from_slice(&std::fs::read(path).unwrap()).unwrap()
    })
}

fn traffic_file(healthy: &Endpoint, failing: &Endpoint, flaky: &Endpoint) -> String {
    let mut file = TrafficFile::extending(traffic::ZONE);
    for region in 0..REGIONS {
        file.region(format!("r{region}")).value("capacity", 1_000);
    }
    file.monitor("http", "http").path("/").interval("20s").timeout("10s").fall(1);
    file.monitor("fast", "http").interval("300ms").recheck("100ms").timeout("5s");
    for pool in 0..POOLS {
        file.pool(format!("p{pool}")).monitor("http");
        for region in 0..REGIONS {
            let server = if pool.max(region) < FAILING { failing } else { healthy };
            file.endpoint(format!("p{pool}-r{region}"), format!("r{region}"))
                .address(format!("198.18.{region}.{}", pool + 1))
                .probe(server.address());
        }
    }
    file.endpoint("flaky", "r59")
        .address("198.18.60.1")
        .probe(flaky.address())
        .string("monitor", "fast");
    file.name("www.shop.example.", "p20");
    file.finish()
}

#[test]
fn dashboards_stay_readable_and_mark_drains_and_drills() {
    programs::need(&["prometheus", "curl"]);
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let [healthy, failing, flaky] = [(); 3].map(|()| Endpoint::start(loopback::fresh()));
    failing.answer_with(503);
    cluster.apply(&traffic_file(&healthy, &failing, &flaky));
    let prometheus = Prometheus::start(&cluster, &format!("{}s", scaled_count(2)));
    let boards = boards();
    let totals = find(&boards[0]["panels"], "title", "Endpoints up and down");
    let failed = || {
        (0..20).for_each(|_| drop(traffic::www().ask(cluster.nodes[0].dns())));
        let series = ALL.series(&prometheus, &totals["targets"][1]).ok()?;
        list(&series.first()?["values"]).last()?[1].as_str()?.parse::<usize>().ok()
    };
    wait::until_matches("the failed endpoints", failed, |count| *count == Some(FAILING * FAILING));
    flaky.fail_every_second_request(true);
    cluster.operator.run("drill start r30 --pool p20 --for 1h --reason test", &[]);
    for board in &boards {
        annotation_shows(&prometheus, board, "Drills", &["Drill 1 in r30. gslbctl drill report 1"]);
    }
    // The drains come second, because they abort the drill.
    for change in ["drain r31", "drain r32 --pool p30", "drain 198.18.33.0/28", "force r34 down"] {
        cluster.operator.run(&format!("{change} --for 1h --reason test"), &[]);
    }
    for board in &boards {
        for panel in board["panels"].as_array().unwrap() {
            panel_has_few_lines(&prometheus, &cluster, panel);
        }
        let drains = [
            "Drain in r31. Scope: region",
            "Drain in r32. Scope: pool",
            "Drain in r33. Scope: endpoint",
        ];
        annotation_shows(&prometheus, board, "Drains", &drains);
    }
    variables_select_endpoints(&prometheus, &boards[0]);
    let lines = |board: &Value, title| {
        let target = &find(&board["panels"], "title", title)["targets"][0];
        let mut series = ALL.series(&prometheus, target).unwrap();
        series.retain(|series| list(&series["values"]).last().unwrap()[1] == "1");
        legends(&series, target["legendFormat"].as_str().unwrap())
    };
    assert_eq!(lines(&boards[0], "Degraded endpoints by region, top 10"), ["r59"]);
    wait::until_matches("no node down", || lines(&boards[1], "Nodes down"), Vec::is_empty);
    let node = cluster.nodes[0].api().to_string();
    cluster.nodes[0].kill();
    wait::until_matches("the dead node", || lines(&boards[1], "Nodes down"), |it| *it == [&*node]);
}

/// Evaluates the queries on samples that are 15 s apart, as in `prometheus.yml`. The failure lasts from 600 to 630 s.
#[test]
fn dashboards_resolve_a_failover_of_30_seconds() {
    programs::need(&["promtool"]);
    let [traffic, nodes] = boards();
    let (dip, peak) = ("1x40 0 0 1x20", "0x40 1 1 0x20");
    let input = [
        (r#"gslb_dns_steered_total{region="fra"}"#, "0+150x40 6000 6000 6150+150x20"),
        (r#"gslb_endpoint_up{region="fra",pool="web",endpoint="a"}"#, dip),
        (r#"gslb_endpoint_degraded{region="fra",pool="web",endpoint="b"}"#, "_x41 1 1 stale"),
        (r#"gslb_clients_ratio{get="failing"}"#, peak),
        (r#"up{job="gslb"}"#, dip),
    ];
    let check = |board: &Value, title, step: &str, at_s: u32, labels: &str, value: u32| {
        let query = find(&board["panels"], "title", title)["targets"][0]["expr"].as_str().unwrap();
        json!({ "expr": ALL.expand(&query.replace("$__interval", step).into()), "eval_time": format!("{at_s}s"),
            "exp_samples": [{ "labels": labels, "value": value }] })
    };
    let fra = r#"{region="fra"}"#;
    let mut checks =
        Vec::from([(600, 10), (615, 0), (630, 0), (645, 10)].map(|(at_s, rate)| {
            check(&traffic, "Answers by region, top 10", "15s", at_s, fra, rate)
        }));
    for (board, title, labels) in [
        (&traffic, "Endpoints down by region, top 10", fra),
        (&traffic, "Endpoints down by pool, top 10", r#"{pool="web"}"#),
        (&traffic, "Degraded endpoints by region, top 10", fra),
        (&traffic, "Clients by their answer", r#"{get="failing"}"#),
        (&nodes, "Nodes down", "{}"),
    ] {
        assert_eq!(board["time"]["from"], "now-1h");
        // With a range of a day, the failure lies between two points of the chart.
        checks.extend(
            [("15s", 630), ("2m", 720)]
                .map(|(step, at_s)| check(board, title, step, at_s, labels, 1)),
        );
    }
    let input = input.map(|(series, values)| json!({ "series": series, "values": values }));
    let tests = json!({ "tests": [{ "interval": "15s", "input_series": input, "promql_expr_test": checks }] });
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, tests.to_string()).unwrap();
    let out = Command::new("promtool").args(["test", "rules"]).arg(file.path()).output().unwrap();
    assert!(
        out.status.success(),
        "{}",
        String::from_utf8_lossy(&[out.stdout, out.stderr].concat())
    );
}

fn panel_has_few_lines(prometheus: &Prometheus, cluster: &Cluster, panel: &Value) {
    let title = panel["title"].as_str().unwrap();
    for target in panel["targets"].as_array().unwrap() {
        let series = wait::until(title, || {
            // The rate panels need traffic.
            traffic::www().ask(cluster.nodes[0].dns());
            let series = ALL.series(prometheus, target)?;
            if series.is_empty() { Err("no data".to_owned()) } else { Ok(series) }
        });
        let lines = legends(&series, target["legendFormat"].as_str().unwrap());
        assert!(lines.len() <= LINES_MAX, "{title} has {} lines", lines.len());
        assert!(!lines.concat().contains("{{"), "{title}: {lines:?}");
        let foreign = Selection { cluster: "other", ..ALL }.series(prometheus, target).unwrap();
        let mut points = foreign.iter().flat_map(|series| list(&series["values"]));
        assert!(points.all(|point| point[1] == "0"), "{title} ignores the cluster");
    }
}

fn annotation_shows(prometheus: &Prometheus, board: &Value, name: &str, expected: &[&str]) {
    let annotation = find(&board["annotations"]["list"], "name", name);
    let template =
        ["titleFormat", "textFormat"].map(|key| annotation[key].as_str().unwrap()).join(". ");
    let shown = || {
        let mut series = ALL.series(prometheus, annotation).unwrap();
        // Grafana draws no annotation for the value 0.
        series.retain(|series| list(&series["values"]).iter().all(|point| point[1] != "0"));
        legends(&series, &template)
    };
    wait::until_matches(name, shown, |shown| shown == expected);
}

fn variables_select_endpoints(prometheus: &Prometheus, board: &Value) {
    for (name, count) in [("cluster", 1), ("region", REGIONS), ("pool", POOLS)] {
        let query = ALL.expand(&find(&board["templating"]["list"], "name", name)["query"]);
        let selector = query
            .strip_prefix("label_values(")
            .unwrap()
            .strip_suffix(&format!(", {name})"))
            .unwrap();
        let values = prometheus
            .get(&format!("label/{name}/values"), &[&format!("match[]={selector}")])
            .unwrap();
        assert_eq!(list(&values).len(), count, "{values}");
    }
    let selection = Selection { cluster: "prod", region: "(r3|r40)", pool: "p5" };
    for (title, expected) in [
        ("Response time of endpoints, top 10", "p5-r3 p5-r40"),
        ("Failed checks, top 10", "p5-r3"),
        ("Endpoints down by region, top 10", "r3"),
        ("Endpoints down by pool, top 10", "p5"),
    ] {
        let target = &find(&board["panels"], "title", title)["targets"][0];
        let template = target["legendFormat"].as_str().unwrap();
        let lines = || legends(&selection.series(prometheus, target).unwrap(), template).join(" ");
        wait::until_matches(title, lines, |lines| lines == expected);
    }
}
