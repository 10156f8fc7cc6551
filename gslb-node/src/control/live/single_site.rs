//! Tests the replies, guards and `status` of names with manual failback.

use super::test_node::{TestNode, traffic_file};
use serde_json::{Value, json};

/// Returns a file with the databases `db` and `copy`, and with manual failback for the website too.
pub(super) fn file() -> String {
    traffic_file()
        .replace("kind = \"failover\"", "kind = \"failover\"\nresume = \"manual\"")
        .replace("id = \"web\"", "id = \"web\"\nmonitor = \"m\"")
        + r#"
[[monitors]]
id = "m"
kind = "push"
[[pools]]
id = "sql"
monitor = "m"
endpoints = [{ id = "f", region = "fra", address = "192.0.2.31" }, { id = "i", region = "iad", address = "192.0.2.32" }]
[[policies]]
id = "one"
filters = [{ kind = "failover", order = ["fra", "iad"], resume = "manual" }]
[[names]]
name = "copy.g.example"
same_as = "db.g.example"
[[names]]
name = "db.g.example"
pool = "sql"
policy = "one"
single_site = true
"#
}

pub(super) async fn start() -> TestNode {
    let node = TestNode::start().await;
    node.request_ok("PUT", "/v1/config", &file()).await;
    node.report_down(&[]).await;
    node
}

fn switchover(region: &str) -> Value {
    json!({ "switchover": { "name": "db.g.example", "region": region, "reason": "x" } })
}

fn set_override(kind: &str, target: &str) -> Value {
    json!({ "override": { "target": target, "kind": kind, "reason": "x", "for": "1h" } })
}

/// Checks that both the preview and the reply of a change contain these texts.
async fn change(node: &TestNode, request: Value, texts: &[&str]) {
    for path in ["/v1/plan", "/v1/changes"] {
        let reply = node.accepting("", "POST", path, &request.to_string()).await.1.to_string();
        assert!(texts.iter().all(|it| reply.contains(it)), "{path} {request}: {reply}");
    }
}

/// Returns the severity of the finding that contains a text.
async fn severity(node: &TestNode, text: &str) -> Value {
    let status = node.request_ok("GET", "/v1/status", "").await;
    let found =
        status["findings"].as_array().unwrap().iter().find(|it| it.to_string().contains(text));
    found.map_or(Value::Null, |it| it["severity"].clone())
}

/// Returns the site of the database, which the copy for secondaries must have too.
fn site(node: &TestNode) -> String {
    let state = node.cluster.state();
    let pool = &state.config.pools
        [&state.config.names[&"db.g.example".parse::<gslb_model::DnsName>().unwrap()].pool];
    assert_eq!(state.if_all_healthy().single_site(pool), state.single_site(pool));
    state.single_site(pool).unwrap().to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn partial_moves_list_the_names_that_stay_and_those_that_split() {
    let node = start().await;
    let texts = [
        "stay on fra because of single_site. To switch: gslbctl switchover copy.g.example iad",
        "clients of www.g.example are split between fra and iad. For a database, set single_site",
    ];
    change(&node, json!({ "weight": { "region": "fra", "weight": 20 } }), &texts).await;
    for text in texts {
        assert_eq!(severity(&node, text).await, "note");
    }
    change(&node, json!({ "weight": { "region": "fra", "weight": null } }), &[]).await;
    assert_eq!(severity(&node, "single_site").await, Value::Null);
    change(
        &node,
        json!({ "drill": { "region": "fra", "for": "1h", "ramp": "5m", "reason": "x" } }),
        &texts,
    )
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn stale_site_stays_out_until_its_pool_is_named() {
    let node = start().await;
    node.report_down(&["f", "web-fra-1"]).await;
    change(&node, set_override("force_up", "web-fra-1"), &[]).await;
    assert_eq!(severity(&node, "has recovered").await, Value::Null);
    node.report_down(&[]).await;
    change(
        &node,
        set_override("drain", "iad"),
        &["www.g.example get fra, which awaits failback", "stay on iad"],
    )
    .await;
    change(&node, switchover("fra"), &["may have stale data"]).await;
    change(
        &node,
        json!({ "resume": { "region": "fra", "reason": "x" } }),
        &["skips the names with single_site"],
    )
    .await;
    assert_eq!(severity(&node, "failback fra --pool sql --standby").await, "warning");
    node.report_down(&["i"]).await;
    assert_eq!(
        (site(&node), severity(&node, "not yet readmitted").await),
        ("iad".into(), json!("critical"))
    );
    let readmit =
        json!({ "resume": { "region": "fra", "pool": "sql", "standby": true, "reason": "x" } });
    change(&node, readmit, &["this switches from iad to fra"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn switchover_survives_renames_and_undos() {
    let node = start().await;
    node.request_ok("POST", "/v1/default-rules", "{}").await;
    change(
        &node,
        switchover("iad"),
        &["this switches from fra to iad: copy.g.example, db.g.example"],
    )
    .await;
    assert_eq!(severity(&node, "fra").await, Value::Null);
    let (status, reply) =
        node.accepting("", "PUT", "/v1/config", &file().replace("single_site = true", "")).await;
    assert!(status == 409 && reply.to_string().contains("switches-site"), "{reply}");
    for (text, expected) in [
        (file().replace("sql", "pg"), Some("iad")),
        (file().replace("iad", "nyc"), Some("nyc")),
        (file().split("[[names]]\nname = \"copy").next().unwrap().to_owned(), None),
    ] {
        let accepted = if expected.is_some() { "" } else { "removal=2" };
        let (status, reply) = node.accepting(accepted, "PUT", "/v1/config?reason=x", &text).await;
        assert!(status == 200 && expected.is_none_or(|it| it == site(&node)), "{reply}");
        let undo = format!("/v1/history/{}/undo", reply["revision"].as_str().unwrap());
        node.request_ok("POST", &undo, "").await;
        assert_eq!(site(&node), "iad");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_and_force_report_their_effect_on_the_site() {
    let node = start().await;
    change(&node, set_override("drain", "i"), &["drain"]).await;
    let drain = node.cluster.state().overrides.values().next().unwrap().changed;
    node.report_down(&["f"]).await;
    let reply = node.request_ok("POST", &format!("/v1/history/{drain}/undo"), "").await;
    assert!(reply.to_string().contains("fra then stays out until you readmit it"), "{reply}");
    node.report_down(&[]).await;
    change(&node, set_override("drain", "iad"), &["stay on iad"]).await;
    let status = node.request_ok("GET", "/v1/status", "").await;
    assert_eq!([0, 1].map(|at| &status["regions"][1]["pools"][at]["up"]), [1, 0], "{status}");
    change(&node, set_override("force_down", "i"), &["not yet readmitted"]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn site_with_a_wrong_check_becomes_active_once_it_is_forced_up() {
    let node = start().await;
    let failback = |pool| json!({ "resume": { "region": "fra", "pool": pool, "reason": "x" } });
    node.report_down(&["f", "web-fra-1"]).await;
    change(&node, failback("web"), &["force fra up --pool web"]).await;
    let force = set_override("force_up", "web-fra-1").to_string();
    let reply = node.accepting("", "POST", "/v1/changes", &force).await.1.to_string();
    assert!(reply.contains("awaits failback"), "{reply}");
    change(&node, set_override("force_up", "fra"), &[]).await;
    assert_eq!(severity(&node, "If the check is wrong, fail back").await, "warning");
    let standby =
        json!({ "resume": { "region": "fra", "pool": "sql", "standby": true, "reason": "x" } });
    let plan = node.request_ok("POST", "/v1/plan", &standby.to_string()).await.to_string();
    assert!(plan.contains("takes over automatically only once"), "{plan}");
    change(&node, failback("web"), &["fails its probes in pool web", "switches from iad to fra"])
        .await;
    assert_eq!(node.cluster.state().awaiting_failback.len(), 1);
    assert!(severity(&node, "clients of pool web are still sent there").await.is_string());
    for request in [failback("sql"), switchover("fra")] {
        change(&node, request.clone(), &["--accept failing-endpoints"]).await;
        assert_eq!(
            (site(&node), severity(&node, "has recovered").await),
            ("iad".into(), Value::Null)
        );
        let (_, reply) =
            node.accepting("failing-endpoints", "POST", "/v1/changes", &request.to_string()).await;
        assert!(site(&node) == "fra" && reply.to_string().contains("fails its probes"), "{reply}");
        change(&node, switchover("iad"), &["switches from fra to iad"]).await;
    }
}
