//! Tests that drill reports and previews match the answers of members and observers.

use crate::traffic::{self, REGIONS};
use gslb_test_geoip::Database;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{find, list};
use gslb_tests::wait;
use serde_json::{Value, json};

/// Clients in Frankfurt and in Ashburn, according to the test database.
const CLIENTS: [&str; 2] = ["10.1.1.0/24", "10.11.1.0/24"];

/// Returns a traffic file in which German clients of `near.shop.example` may only use Frankfurt.
fn fenced_file() -> String {
    let mut file = TrafficFile::extending(
        traffic::file(&[]).replace("policy = \"nearest\"", "policy = \"fenced\""),
    );
    file.policy("fenced");
    file.filter("fence").value("rules", r#"[{ country = "DE", regions = ["fra"] }]"#);
    file.filter("proximity");
    file.pool("other");
    for region in &REGIONS {
        file.endpoint(format!("other-{}", region.id), region.id).address(region.v4());
    }
    file.name("other.shop.example.", "other").policy("first-fra");
    file.finish()
}

fn cluster_with_observer(file: &str) -> (Cluster, Node) {
    let setup = Setup { nodes: 2, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(file);
    let upstream = [cluster.nodes[0].raft()];
    let edge = cluster.add_observer("edge", &setup, &upstream, &setup.geoip_files);
    cluster.operator.until("the observer to report", "status", |status| {
        find(&status["nodes"], "name", "edge")["heard"] == true
    });
    (cluster, edge)
}

/// Sends 40 queries for each name and client to each node, and returns the number of answers for Frankfurt.
fn send_queries(nodes: &[&Node], names: &[&str]) -> u64 {
    let mut to_frankfurt = 0;
    for (node, name) in nodes.iter().flat_map(|node| names.iter().map(move |name| (node, name))) {
        for client in CLIENTS.into_iter().cycle().take(2 * 40) {
            let answer = Query::new(name, "A").subnet(client).ask(node.dns());
            to_frankfurt += u64::from(answer.data() == [REGIONS[0].v4()]);
        }
    }
    to_frankfurt
}

/// Runs a drill, and sends the queries while the region is out. Returns the report and the answers for Frankfurt.
fn drill(cluster: &Cluster, nodes: &[&Node], target: &str, names: &[&str]) -> (Value, u64) {
    let operator = &cluster.operator;
    let id =
        operator.json(&format!("drill start {target} --for 1h --reason test --wait"))["id"].clone();
    let report = format!("drill report {id}");
    operator.until("the minute before to be recorded", &report, |drill| !drill["before"].is_null());

    let to_frankfurt = send_queries(nodes, names);
    // The last 50 ms of a step are not counted, so wait for a later report of the observer.
    let uptime =
        |status: &Value| find(&status["nodes"], "name", "edge")["report"]["uptime_ms"].as_u64();
    let sent = uptime(&operator.json("status")).map(|ms| ms + 2_500);
    operator.until("a later report", "status", |status| uptime(status) > sent);

    operator.run("drill stop --reason test --wait", &[]);
    let is_judged = |drill: &Value| drill["result"]["verdict"] != "pending";
    (operator.until("the result", &report, is_judged), to_frankfurt)
}

#[test]
fn drill_report_has_the_answers_of_members_and_observers() {
    let (cluster, edge) = cluster_with_observer(&fenced_file());
    let nodes = [&cluster.nodes[0], &cluster.nodes[1], &edge];
    let names = ["near.shop.example.", "other.shop.example."];

    let usual = send_queries(&nodes, &names);
    let (report, stayed) = drill(&cluster, &nodes, "fra", &names);
    assert_eq!((usual, stayed), (360, 120));
    assert_eq!(report["before"]["counted"]["answers"]["fra"], usual, "{report:#}");
    let step = &report["steps"][0];
    assert_eq!(
        step["counted"]["answers"],
        json!({ "fra": 120, "iad": 360, "sin": 0 }),
        "{report:#}"
    );
    assert_eq!([&step["basis"], &step["shares"]["fra"]], [&json!("measured"), &json!(250)]);
    assert_eq!(report["result"]["left_per_mille"], 667, "{report:#}");

    let text = cluster.operator.wait_for("drill report 1", "stayed");
    assert!(text.starts_with("drill 1 on region fra: 66.7 % of the traffic left fra"), "{text}");
    assert!(text.contains("forecast: fenced clients of pool web"), "{text}");

    // The drill of one pool does not count the names of another, whose clients still get Frankfurt.
    let (report, _) = drill(&cluster, &nodes, "fra --pool other", &names);
    let counted = &report["steps"][0]["counted"];
    assert!(counted["answers"]["fra"] == 0 && counted["samples"].as_u64() > Some(0), "{report:#}");
    assert!(report["result"]["notes"].to_string().contains("drill 1 ran"), "{report:#}");
    cluster.operator.retry("audit verify", &[]);
}

#[test]
fn preview_sees_new_prefixes_and_places_on_every_member() {
    let file = fenced_file();
    let (cluster, edge) = cluster_with_observer(&file);
    let plan = |file: &str| {
        let path = cluster.write("planned.toml", file);
        cluster.operator.attempt("apply --plan --json -f", &[&path]).json()["plan"].clone()
    };
    let percent_after = |plan: &Value, region: &str| {
        let forecast = &plan["forecast"];
        let after = forecast["regions"][region]["after"].as_f64().unwrap_or(0.0);
        (100.0 * after / forecast["queries"].as_f64().unwrap()).round()
    };

    let mut relocated = TrafficFile::extending(&file);
    relocated.place("10.11.0.0/16").string("country", "DE");
    let relocated = relocated.finish();
    let subnet = "[[policies.filters]]\nkind = \"subnet\"\nrules = [{ prefixes = [\"10.0.0.0/8\"], regions = [\"sin\"] }]\n";
    let failover = "[[policies.filters]]\nkind = \"failover\"\n";
    let rerouted = file.replace(failover, &format!("{subnet}{failover}"));
    assert_ne!(rerouted, file);

    // Each member has one name, so a preview is wrong unless both regroup their samples.
    let names = ["near.shop.example.", "other.shop.example."];
    let plans = wait::until_matches(
        "both members to have sampled",
        || {
            for (node, name) in cluster.nodes.iter().zip(names) {
                send_queries(&[node], &[name]);
            }
            [plan(&relocated), plan(&rerouted)]
        },
        |[relocated, rerouted]| {
            relocated["forecast"]["moved"]["US"].is_number() && percent_after(rerouted, "sin") > 0.0
        },
    );
    assert_eq!(percent_after(&plans[0], "fra"), 100.0, "{:#}", plans[0]);
    assert!(plans.iter().all(|plan| plan["unjudged"].is_null()), "{plans:#?}");

    cluster.apply(&rerouted);
    let movement = cluster.apply(&file)["movement"].to_string();
    assert!(!movement.contains("no traffic moves"), "{movement}");

    let mut office = TrafficFile::extending(&file);
    office.place("10.11.1.128/25").string("country", "DE");
    let path = cluster.write("office.toml", office.finish());
    send_queries(&[&edge], &names);
    let text =
        cluster.operator.wait_for(&format!("apply --wide --plan -f {path}"), "queries to edge");
    assert!(
        text.contains("10.11.1.128/25, because") && !text.contains("no client would move"),
        "{text}"
    );
}

#[test]
fn rollout_that_loses_a_used_field_is_refused_but_its_rollback_is_not() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let mut file = TrafficFile::extending(traffic::file(&[]));
    file.policy("carriers");
    file.filter("asn").value("rules", r#"[{ asn = [64500], regions = ["fra"] }]"#);
    file.name("carrier.shop.example.", "web").policy("carriers");
    cluster.apply(&file.finish());

    let operator = &cluster.operator;
    let [city, asn, country] = [Database::City, Database::Asn, Database::Country]
        .map(|database| database.write_to(cluster.directory()).display().to_string());
    let first = operator.attempt("geo rollout", &[&country]);
    assert!(first.code == 1 && first.err.contains("lacks the coordinates"), "{first:?}");
    operator.run("geo rollout --accept lost-answers --wait", &[&country]);
    operator.run("geo rollout --wait", &[&city, &asn]);
    assert!(operator.run("geo status", &[]).out.contains("2026-05-28"));

    let loss = "the AS numbers of IPv4";
    let diff = operator.json(&format!("geo diff {city}"));
    assert!(list(&diff["lost"])[0].as_str().unwrap().starts_with(loss), "{diff:#}");
    let refused = operator.attempt("geo rollout", &[&city]);
    assert!(refused.code == 1 && refused.err.contains("--accept lost-answers"), "{refused:?}");
    assert!(operator.json("geo status")["next"].is_null());

    // The previous files are refused as a rollout, but not as a rollback.
    assert_eq!(operator.attempt("geo rollout", &[&country]).code, 1);
    operator.run("geo rollback --reason test --wait", &[]);
    assert!(operator.run("audit", &[]).out.contains("roll back GeoIP data"));
    operator.run("geo rollout --wait", &[&country, &asn]);
    let accepted = operator.run("geo rollout --accept lost-answers --wait", &[&city]).out;
    assert!(accepted.contains(loss), "{accepted}");
}
