//! Tests of the API routes on a real single-node cluster.

mod admission;
mod apps;
mod callers;
mod config_parts;
mod documented;
mod edited_databases;
mod gslbctl;
mod hidden_requests;
mod lost_answers;
mod reads;
mod rights;
mod rollback;
mod single_site;
mod split_notes;
mod splits;
mod status_texts;
mod temporary_weights;
pub(crate) mod test_node;
mod token_guessing;
mod undo;
mod verdicts;

use gslb_consensus::raft::Origin;
use gslb_identity::Peer;
use gslb_state::command::PutConfig;
use gslb_state::{Command, NodeRecord, Reply};
use gslb_test_traffic::TrafficFile;
use serde_json::{Value, json};
use std::assert_matches;
use test_node::{TestNode, declared, text, traffic_file};

/// Returns the keys of a JSON object, sorted and separated by spaces.
fn keys(value: &Value) -> String {
    let mut keys: Vec<&str> = value.as_object().unwrap().keys().map(String::as_str).collect();
    keys.sort_unstable();
    keys.join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn dry_run_changes_nothing_and_export_round_trips() {
    let node = TestNode::start().await;
    let (status, dry) = node.request("PUT", "/v1/config?dry_run=true", &traffic_file()).await;
    assert_eq!((status, dry["changes"].as_array().unwrap().len()), (200, 6), "{dry}");
    let (_, empty) = node.request("GET", "/v1/config", "").await;
    assert_eq!(empty, "# exported from configuration 0.0\n");
    node.apply().await;
    let (_, first) = node.request("GET", "/v1/config?consistency=linearizable", "").await;
    let (_, again) = node.request("PUT", "/v1/config", text(&first)).await;
    assert_eq!(again["changes"], json!([]), "{again}");
    let (_, last) = node.request("GET", "/v1/config", "").await;
    let [first, last] = [&first, &last].map(|export| text(export).split_once('\n').unwrap().1);
    assert_eq!(first, last);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn invalid_config_and_stale_expect_are_rejected() {
    let node = TestNode::start().await;
    let (status, error) =
        node.request("PUT", "/v1/config", "[[regions]]\nid = \"fra\"\nweight = 5000\n").await;
    assert_eq!((status, &error["code"]), (422, &json!("invalid")));
    assert_eq!(error["faults"][0]["path"], "regions[fra].weight");
    assert_eq!(error["faults"][0]["line"], 3);
    node.apply().await;
    for path in ["/v1/config?expect=1", "/v1/config?expect=7.1", "/v1/config?expect=1&dry_run=true"]
    {
        node.request_refused("PUT", path, &traffic_file(), (409, "conflict")).await;
    }
    let (_, cluster) = node.request("GET", "/v1/status", "").await;
    let path = format!("/v1/config?expect={}", text(&cluster["config"]));
    assert_eq!(node.request("PUT", &path, &traffic_file()).await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn unknown_country_code_rejected_unless_already_committed() {
    let node = TestNode::with_traffic().await;
    let with = |codes: &[&str]| {
        let mut file = TrafficFile::extending(traffic_file());
        for (code, n) in codes.iter().zip(1..) {
            file.place(format!("10.{n}.0.0/16")).string("country", code);
        }
        file.finish()
    };
    let (status, error) = node.request("PUT", "/v1/config", &with(&["UK"])).await;
    assert_eq!(status, 422, "{error}");
    let message = "UK is not an ISO 3166-1 code; did you mean GB?";
    assert_eq!(error["faults"][0]["message"], message);
    // Commit the invalid country code `UK` without validation, to simulate a configuration that an earlier version
    // accepted.
    let put = PutConfig::new(declared(&with(&["UK"])).config);
    let done = node.cluster.propose(Command::PutConfig(put), Origin::new("ann")).await.unwrap();
    assert_matches!(done, Reply::Done { .. });
    let (status, error) = node.request("PUT", "/v1/config", &with(&["UK", "ZZ"])).await;
    assert_eq!((status, error["faults"].as_array().unwrap().len()), (422, 1), "{error}");
    let applied = node.request_ok("PUT", "/v1/config", &with(&["UK", "GB"])).await;
    let note = format!("places[10.1.0.0/16].country: {message}");
    assert_eq!(applied["notes"], json!([note]));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn setting_changes_can_be_planned_and_applied() {
    let node = TestNode::with_traffic().await;
    for (change, summary) in [
        (
            json!({ "rule": { "name": "one", "rule": "at-least 1 of fra,iad", "reason": "CHG-1" } }),
            "rule add one: at-least 1 of fra,iad",
        ),
        (
            json!({ "schedule": { "name": "weekly", "at": "tue 10:00", "region": "fra", "for": "30m", "reason": "DR" } }),
            "drill schedule add weekly: tue 10:00 +00:00, region fra",
        ),
        (json!({ "user": { "name": "bob", "grant": { "role": "viewer" } } }), "user bob is viewer"),
        (
            json!({ "node": { "name": "n9", "raft": "192.0.2.9:1", "api": "192.0.2.9:2" } }),
            "node add n9",
        ),
        (json!({ "node_role": { "node": "n9", "drained": true } }), "node drain n9"),
        (json!({ "autopilot": { "on": false } }), "autopilot off"),
        (json!({ "remove_rule": { "name": "one", "reason": "CHG-2" } }), "rule remove one"),
        (json!({ "remove_node": { "node": "n9" } }), "node remove n9"),
    ] {
        let before = node.cluster.state().revision();
        let (status, plan) = node.request("POST", "/v1/plan", &change.to_string()).await;
        assert_eq!((status, &plan["change"]), (200, &json!(summary)), "{plan}");
        assert_ne!(plan["settings"]["now"], plan["settings"]["after"], "{plan}");
        assert_eq!(node.cluster.state().revision(), before, "{summary} was only planned");
        let (status, applied) = node.request("POST", "/v1/changes", &change.to_string()).await;
        assert_eq!((status, &applied["change"]), (200, &json!(summary)), "{applied}");
        assert!(node.cluster.state().revision() > before);
        assert_eq!(applied["id"].as_u64(), (summary == "node add n9").then_some(2), "{applied}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn requests_are_parsed_leniently() {
    let node = TestNode::start().await;
    let json: toml::Value = toml::from_str(&traffic_file()).unwrap();
    let json = serde_json::to_string(&json).unwrap();
    let (status, dry) = node.request("PUT", "/v1/config?dry_run=True", &json).await;
    assert_eq!((status, &dry["dry_run"]), (200, &json!(true)), "{dry}");
    node.request_ok("PUT", "/v1/config", &json).await;
    let drain = json!({ "target": "FRA", "kind": "Drain", "reason": "x", "for": "1h 30 min", "permanent": "no" });
    let (status, applied) = node.request("POST", "/v1/overrides", &drain.to_string()).await;
    assert_eq!((status, &applied["change"]), (200, &json!("drain region fra")), "{applied}");
    let set = &node.cluster.state().overrides;
    let ends =
        set.values().map(|entry| entry.expires_ms.unwrap() - entry.since_ms).collect::<Vec<_>>();
    assert_eq!(ends, [5_400_000]);
    node.request_ok("DELETE", "/v1/overrides/Fra", "").await;
    let weight = json!({ "region": "fra", "weight": "1.000" }).to_string();
    let (status, error) = node.request("POST", "/v1/weights", &weight).await;
    assert!(status == 400 && text(&error["message"]).contains("could mean 1 or 1000"), "{error}");
    for (target, message) in
        [("web", "is a pool"), ("n1", "is a node"), ("x", "no region or endpoint x")]
    {
        let path = format!("/v1/overrides/{target}");
        let (status, error) = node.request("DELETE", &path, "").await;
        assert!(status == 404 && text(&error["message"]).contains(message), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn plan_forecasts_traffic_without_changing_it() {
    let node = TestNode::with_traffic().await;
    let drain = json!({ "target": "fra", "kind": "drain", "reason": "x", "for": "1h" });
    let request = json!({ "override": drain }).to_string();
    let plan = node.request_ok("POST", "/v1/plan", &request).await;
    assert_eq!(
        plan["forecast"]["regions"],
        json!({ "fra": { "now": 30.0, "after": 0.0 }, "iad": { "now": 0.0, "after": 30.0 } })
    );
    assert_eq!((&plan["nodes"], &plan["missing"]), (&json!(["n1"]), &json!([])));
    assert_eq!(node.request("GET", "/v1/overrides", "").await.1, json!([]), "nothing was changed");
    let weight = json!({ "weight": { "region": "nowhere", "weight": 3 } }).to_string();
    node.request_refused("POST", "/v1/plan", &weight, (404, "not_found")).await;
    node.request_refused("POST", "/v1/plan", "{\"reboot\":{}}", (400, "bad_request")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn expect_guards_runtime_changes() {
    let node = TestNode::with_traffic().await;
    let weigh = async |expect: &str| {
        let body = json!({ "region": "fra", "weight": 20, "expect": expect }).to_string();
        node.request("POST", "/v1/weights", &body).await
    };
    assert_eq!(weigh("none").await.0, 200);
    let (status, error) = weigh("none").await;
    assert_eq!((status, &error["code"]), (409, &json!("conflict")));
    assert!(text(&error["message"]).contains("runtime weight of fra last changed at"), "{error}");
    let (status, error) = weigh("yesterday").await;
    assert_eq!((status, &error["code"]), (400, &json!("bad_request")), "{error}");
    let (_, weights) = node.request("GET", "/v1/weights?consistency=linearizable", "").await;
    assert_eq!(weights["consistency"], "linearizable");
    let line = &weights["weights"][0];
    assert_eq!((&line["region"], &line["weight"]), (&json!("fra"), &json!(20)), "{weights}");
    assert_eq!(weigh(text(&line["changed"])).await.0, 200);
    assert_eq!(weigh(text(&line["changed"])).await.0, 409, "it changed meanwhile");
    let drain =
        json!({ "target": "fra", "kind": "drain", "reason": "x", "for": "1h", "expect": "none" });
    assert_eq!(node.request("POST", "/v1/overrides", &drain.to_string()).await.0, 200);
    let (_, lines) = node.request("GET", "/v1/overrides", "").await;
    let at = |revision: &str| format!("/v1/overrides/fra?expect={revision}");
    assert_eq!(node.request("DELETE", &at("0.1"), "").await.0, 409);
    assert_eq!(node.request("DELETE", &at(text(&lines[0]["changed"])), "").await.0, 200);
    let rule = async |expect: &str| {
        let body = json!({ "rule": "at-least 1 of fra,iad", "reason": "x", "expect": expect });
        node.request("PUT", "/v1/rules/one", &body.to_string()).await.0
    };
    assert_eq!([rule("none").await, rule("none").await], [200, 409]);
    let (_, rules) = node.request("GET", "/v1/rules", "").await;
    let one = |rule: &&Value| rule["name"] == "one";
    let one = rules["rules"].as_array().unwrap().iter().find(one).unwrap();
    let at = |revision: &str| format!("/v1/rules/one?reason=x&expect={revision}");
    assert_eq!(node.request("DELETE", &at("0.1"), "").await.0, 409);
    assert_eq!(node.request("DELETE", &at(text(&one["changed"])), "").await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn changes_need_operator_and_valid_request() {
    let node = TestNode::with_traffic().await;
    let body = r#"{"region":"fra","weight":20,"reason":"test"}"#;
    for (peer, code) in [(None, 401), (Some(Peer::Node(2)), 403)] {
        assert_eq!(node.request_as(peer, &[], "POST", "/v1/weights", body).await.0, code);
    }
    for (body, status, code) in [
        (r#"{"region":"fra","wait":20}"#, 400, "bad_request"),
        (r#"{"region":"Fra!","weight":20}"#, 400, "bad_request"),
        (r#"{"region":"nrt","weight":20}"#, 404, "not_found"),
        (r#"{"region":"fra","weight":1001}"#, 422, "invalid"),
    ] {
        let (got, error) = node.request("POST", "/v1/weights", body).await;
        assert_eq!((got, text(&error["code"])), (status, code), "{body}");
    }
    node.request_refused("GET", "/v1/nothing", "", (404, "not_found")).await;
    node.request_refused("PATCH", "/v1/status", "", (405, "method_not_allowed")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn runtime_weight_is_shown_until_cleared() {
    let node = TestNode::with_traffic().await;
    let body = r#"{"region":"fra","weight":20,"reason":"test"}"#;
    let (_, applied) = node.request("POST", "/v1/weights", body).await;
    assert_eq!(applied["change"], "set-weight fra 20");
    let (_, status) = node.request("GET", "/v1/status", "").await;
    let fra = &status["regions"][0];
    assert_eq!((&fra["weight"], &fra["declared"]), (&json!(20), &json!(100)));
    assert_eq!(fra["runtime"]["actor"], "ann");
    let (_, export) = node.request("GET", "/v1/config", "").await;
    assert!(
        text(&export).contains("\n# region fra has the runtime weight 20 (by ann)"),
        "{export}"
    );
    let (_, dry) = node.request("PUT", "/v1/config?dry_run=true", text(&export)).await;
    assert!(
        text(&dry["notes"][0]).contains("to clear it: gslbctl set-weight fra --clear"),
        "{dry}"
    );
    let (_, cleared) =
        node.request("POST", "/v1/weights", r#"{"region":"fra","weight":null}"#).await;
    assert_eq!(cleared["change"], "set-weight fra --clear");
    assert!(!text(&node.request("GET", "/v1/config", "").await.1).contains("runtime weight"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn retry_does_not_apply_twice() {
    let node = TestNode::with_traffic().await;
    let body = r#"{"region":"fra","weight":20}"#;
    let ann = || Some(Peer::Admin("ann".into()));
    let headers = [("gslb-client", "00ab"), ("gslb-seq", "1")];
    let (_, first) = node.request_as(ann(), &headers, "POST", "/v1/weights", body).await;
    let (_, second) = node.request_as(ann(), &headers, "POST", "/v1/weights", body).await;
    assert_eq!(first["revision"], second["revision"]);
    let (_, audit) = node.request("GET", "/v1/audit", "").await;
    let made: Vec<&Value> = audit["entries"].as_array().unwrap().iter().collect();
    let weights = made.iter().filter(|e| e["change"] == "set-weight fra 20").count();
    assert_eq!(weights, 1, "{audit}");
    let half = [("gslb-client", "00ab")];
    assert_eq!(node.request_as(ann(), &half, "POST", "/v1/weights", body).await.0, 400);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn only_identical_request_is_a_repeat() {
    let node = TestNode::with_traffic().await;
    let body = |weight: u8| format!(r#"{{"region":"fra","weight":{weight}}}"#);
    // Each request must apply as a new change. The sequence numbers arrive out of order or are reused, and a second
    // user has the same client ID.
    let requests = [("ann", "8", 20), ("ann", "7", 21), ("ann", "8", 22), ("bo", "8", 20)];
    let mut revisions = std::collections::BTreeSet::new();
    for (name, seq, weight) in requests {
        let headers = [("gslb-client", "00ab"), ("gslb-seq", seq)];
        let peer = Some(Peer::Admin(name.into()));
        let (status, reply) =
            node.request_as(peer, &headers, "POST", "/v1/weights", &body(weight)).await;
        assert_eq!(status, 200, "{reply}");
        assert!(revisions.insert(reply["revision"].to_string()), "{name} {seq}: {reply}");
        let (_, weights) = node.request("GET", "/v1/weights", "").await;
        assert_eq!(weights["weights"][0]["weight"], weight, "{weights}");
    }
    // A late repeat does not revert newer changes.
    let headers = [("gslb-client", "00ab"), ("gslb-seq", "7")];
    let ann = Some(Peer::Admin("ann".into()));
    let (_, late) = node.request_as(ann, &headers, "POST", "/v1/weights", &body(21)).await;
    assert!(revisions.contains(&late["revision"].to_string()), "{late}");
    let (_, weights) = node.request("GET", "/v1/weights", "").await;
    assert_eq!(weights["weights"][0]["weight"], 20, "{weights}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn override_needs_duration_or_permanent() {
    let node = TestNode::with_traffic().await;
    for (body, status) in [
        (r#"{"target":"fra","kind":"drain","reason":"x"}"#, 400),
        (r#"{"target":"fra","kind":"drain","reason":"x","for":"1h","permanent":true}"#, 400),
        (r#"{"target":"fra","kind":"drain","reason":"x","for":"73h"}"#, 422),
        (r#"{"target":"fra","kind":"drain","reason":" ","for":"1h"}"#, 422),
        (r#"{"target":"nrt","kind":"drain","reason":"x","for":"1h"}"#, 404),
        (r#"{"target":"web-fra-1","kind":"force_down","reason":"x","for":"1h"}"#, 200),
    ] {
        let (got, error) = node.request("POST", "/v1/overrides", body).await;
        assert_eq!(got, status, "{body}: {error}");
    }
    let (_, health) = node.request("GET", "/v1/health", "").await;
    assert_eq!(health["endpoints"][0]["state"], "forced down");
    assert_eq!(health["endpoints"][0]["why"], "override");
    let (_, overrides) = node.request("GET", "/v1/overrides", "").await;
    assert_eq!(overrides[0]["owner"], "ann");
    let (_, status) = node.request("GET", "/v1/status", "").await;
    assert_eq!(status["regions"][0]["state"], "forced down", "the region has no other endpoint");
    assert_eq!(node.request("DELETE", "/v1/overrides/web-fra-1?reason=done", "").await.0, 200);
    assert_eq!(
        node.request("DELETE", "/v1/overrides/web-fra-1", "").await.1["change"],
        "no changes"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn wait_reports_serving_silent_and_lagging_nodes() {
    let node = TestNode::with_traffic().await;
    // Add a node that never starts. The wait must report it as silent.
    let record =
        NodeRecord { name: "n2".into(), raft: "127.0.0.1:1".into(), api: "127.0.0.1:1".into() };
    node.cluster.add_node(None, record, Origin::new("ann")).await.unwrap();
    let (_, changed) = node.request("POST", "/v1/weights", r#"{"region":"fra","weight":20}"#).await;
    let revision = text(&changed["revision"]);
    let (_, reply) =
        node.request("GET", &format!("/v1/wait?revision={revision}&timeout=10s"), "").await;
    assert_eq!((&reply["done"], &reply["serving"]), (&json!(true), &json!(["n1"])), "{reply}");
    assert_eq!(reply["silent"], json!(["n2"]), "{reply}");
    let (_, reply) = node.request("GET", "/v1/wait?revision=0.999999&timeout=10ms", "").await;
    assert_eq!(
        (&reply["done"], &reply["behind"][0]["name"]),
        (&json!(false), &json!("n1")),
        "{reply}"
    );
    for bad in ["revision=7", "revision=0.7&timeout=ten", "revision=0.7&timeout=6m", "timeout=1s"] {
        assert_eq!(node.request("GET", &format!("/v1/wait?{bad}"), "").await.0, 400, "{bad}");
    }
    let (_, status) = node.request("GET", "/v1/status", "").await;
    assert_eq!(status["nodes"][1]["heard"], false);
    assert!(
        text(&status["warnings"][0]).starts_with("node n2 was added but has not joined"),
        "{status}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn explain_gives_reason_for_each_region() {
    let node = TestNode::with_traffic().await;
    let path = "/v1/explain?name=www.g.example&client=203.0.113.7";
    let (_, reply) = node.request("GET", path, "").await;
    assert_eq!((text(&reply["kind"]), text(&reply["type"])), ("steered", "A"), "{reply}");
    assert_eq!(reply["summary"], "this client is sent to fra");
    assert_eq!(reply["reasons"][0]["filter"], "failover");
    let first = &reply["reasons"][0]["regions"][0];
    assert_eq!((&first["region"], &first["kept"]), (&json!("fra"), &json!(true)));
    assert_eq!(first["why"], "number 1 of the declared order");
    assert_eq!(
        reply["reasons"][1]["regions"][1]["why"],
        "the client's position is unknown: all tie"
    );
    let (_, aaaa) = node.request("GET", &format!("{path}&type=AAAA"), "").await;
    assert!(text(&aaaa["summary"]).starts_with("NODATA"), "{aaaa}");
    let (_, fixed) = node.request("GET", "/v1/explain?name=ns1.g.example&client=::1", "").await;
    assert_eq!(fixed["records"], json!(["ns1.g.example. 300 A 192.0.2.1"]));
    let (_, outside) = node.request("GET", "/v1/explain?name=example.org&client=::1", "").await;
    assert_eq!(outside["kind"], "outside");
    for german in ["DE", "de", "Germany"] {
        let path = format!("/v1/explain?name=www.g.example&client={german}");
        let (_, reply) = node.request("GET", &path, "").await;
        let client = text(&reply["client"]).parse().unwrap();
        let country = geo::PlaceTable::builtin().place_of(client).0.country;
        assert_eq!(country, Some("DE".parse().unwrap()), "{reply}");
    }
    let (status, _) = node.request("GET", "/v1/explain?name=www.g.example&client=here", "").await;
    assert_eq!(status, 400);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn health_filters_by_region_pool_and_state() {
    let node = TestNode::with_traffic().await;
    let drain = json!({ "target": "fra", "kind": "drain", "reason": "x", "for": "1h" });
    assert_eq!(node.request("POST", "/v1/overrides", &drain.to_string()).await.0, 200);
    for (query, expected) in [
        ("", &["web-fra-1", "web-iad-1"][..]),
        ("region=%20FRA", &["web-fra-1"]),
        ("region=fra,iad&pool=web&state=up", &["web-iad-1"]),
        ("state=drained", &["web-fra-1"]),
        ("state=Forced-Down,up", &["web-iad-1"]),
        ("state=down", &[]),
    ] {
        let health = node.request_ok("GET", &format!("/v1/health?{query}"), "").await;
        let endpoints = health["endpoints"].as_array().unwrap();
        let found: Vec<&str> = endpoints.iter().map(|endpoint| text(&endpoint["id"])).collect();
        assert_eq!(found, expected, "{query}");
    }
    for (query, status, reason) in [
        ("region=nrt", 404, "there is no region nrt: known are fra, iad"),
        ("pool=api", 404, "there is no pool api: known are web"),
        ("state=dead", 400, "expected one of up, degraded, failing, down, unknown"),
    ] {
        let (got, error) = node.request("GET", &format!("/v1/health?{query}"), "").await;
        assert!(got == status && text(&error["message"]).contains(reason), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn liveness_routes_need_no_certificate() {
    let node = TestNode::start().await;
    let get = async |path: &'static str| node.request_as(None, &[], "GET", path, "").await;
    assert_eq!(get("/livez").await, (200.try_into().unwrap(), json!("ok\n")));
    assert_eq!(
        get("/metrics").await.0,
        401,
        "only the plain listener on loopback serves metrics without authentication"
    );
    assert!(text(&node.request("GET", "/metrics", "").await.1).ends_with("# EOF\n"));
    let (status, ready) = get("/readyz").await;
    assert_eq!(status, 200);
    let marks: Vec<&str> = text(&ready).lines().filter_map(|line| line.split(' ').next()).collect();
    assert_eq!(marks, ["[+]node", "[+]state", "[+]serving", "[+]leader", "[+]sync"], "{ready}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn changes_and_readiness_wait_for_dns() {
    let node = TestNode::start().await;
    node.control.features.dns.close();
    let opens = async {
        let (status, ready) = node.request("GET", "/readyz", "").await;
        assert_eq!((status, text(&ready).contains("[-]dns not open yet")), (503, true));
        assert!(node.cluster.state().config.zones.is_empty(), "the change waits");
        node.control.features.dns.open().unwrap();
    };
    tokio::join!(node.apply(), opens);
    assert_eq!(node.request("GET", "/readyz", "").await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn v1_replies_keep_their_fields() {
    let node = TestNode::with_traffic().await;
    let (_, status) = node.request("GET", "/v1/status", "").await;
    let expected = "age_ms asked clients cluster codes config consistency down drills findings generation \
                    leader nodes now_ms overrides region_loss regions revision summary time_ms verdict warnings";
    assert_eq!(keys(&status), expected);
    let expected = "api heard heard_ms_ago id leads member name raft report seat version";
    assert_eq!(keys(&status["nodes"][0]), expected);
    let expected = "answers audit_missing backup_failed budget building certificate clocks_apart_s disk dns \
                    halted id instance is_stranger leader name places probe_timing quorum_age_ms reads_generation \
                    recent_queries revision role sealed served settings space stray term uptime_ms version ways";
    let (_, report) = node.request("GET", "/v1/node", "").await;
    assert_eq!(keys(&report), expected);
    assert_eq!(keys(&status["nodes"][0]["report"]), expected);
    let expected = "answers_last_minute answers_per_second capacity declared id kept_per_mille \
                    level overridden pools runtime share_percent state used_percent weight";
    assert_eq!(keys(&status["regions"][0]), expected);
    let (_, nodes) = node.request("GET", "/v1/nodes", "").await;
    assert_eq!(keys(&nodes["nodes"][0]), "api id leads member name raft seat version");
    assert_eq!(nodes["nodes"][0]["member"], "voter");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn node_roles_are_validated_and_listed() {
    let node = TestNode::start().await;
    for (path, body, status, reason) in [
        ("/v1/nodes/n1/seat", r#"{"standby": true}"#, 409, "n1 is the last voter"),
        ("/v1/nodes/n1/seat", r#"{"drained": true}"#, 409, "no voter could become leader"),
        ("/v1/nodes/n1/seat", r#"{"replaced_by": "n7"}"#, 404, "there is no node n7"),
        ("/v1/nodes/n1/seat", "{}", 400, "the request changes nothing"),
        ("/v1/nodes/n9/seat", r#"{"standby": true}"#, 404, "there is no node n9"),
        ("/v1/autopilot", r#"{"on": true, "dead_after": "1ms"}"#, 422, "1s to 24h"),
    ] {
        let (got, reply) = node.request("POST", path, body).await;
        assert_eq!(got, status, "{path} {body}: {reply}");
        assert!(text(&reply["message"]).contains(reason), "{reply}");
    }
    let (status, reply) = node.request("DELETE", "/v1/nodes/1", "").await;
    assert_eq!(status, 409, "{reply}");
    let new_node = r#"{"name": "n2", "raft": "127.0.0.1:9", "api": "127.0.0.1:9"}"#;
    assert_eq!(node.request("POST", "/v1/nodes", new_node).await.0, 200);
    let body = r#"{"standby": true, "reason": "spare"}"#;
    assert_eq!(node.request("POST", "/v1/nodes/n2/seat", body).await.0, 200);
    let (_, nodes) = node.request("GET", "/v1/nodes", "").await;
    let seat = json!({"standby": true, "drained": false, "replaced_by": null});
    assert_eq!(nodes["nodes"][1]["seat"], seat);
    let off = r#"{"on": false}"#;
    assert_eq!(node.request("POST", "/v1/autopilot", off).await.0, 200);
}
