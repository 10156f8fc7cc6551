//! Tests apps through the API.

use super::test_node::{TestNode, text, traffic_file};
use gslb_identity::Peer;
use serde_json::{Value, json};

pub(super) fn app(name: &str, host: u8) -> Value {
    let endpoint = |region: &str, host: u8| json!({ "id": format!("{name}-{region}"), "region": region, "address": format!("198.51.100.{host}") });
    json!({
        "pools": [{ "id": name, "endpoints": [endpoint("fra", host), endpoint("iad", 200)] }],
        "names": [{ "name": format!("www.{name}.g.example"), "pool": name }],
    })
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_app_is_read_listed_undone_and_removed_by_itself() {
    let node = TestNode::with_traffic().await;
    let first = node.request_ok("PUT", "/v1/apps/shop", &app("shop", 1).to_string()).await;
    node.request_ok("PUT", "/v1/apps/shop", &app("shop", 2).to_string()).await;
    node.request_ok("PUT", "/v1/apps/pay", &app("pay", 3).to_string()).await;
    assert_eq!(node.request_ok("PUT", "/v1/config", &traffic_file()).await["changes"], json!([]));
    assert_eq!(node.request_ok("GET", "/v1/apps/shop", "").await, app("shop", 2));

    for (path, key, count) in [
        ("/v1/apps", "apps", 2),
        ("/v1/names?app=shop", "names", 1),
        ("/v1/health?app=shop", "endpoints", 2),
        ("/v1/audit?app=shop", "entries", 2),
        ("/v1/history?app=shop", "applied", 2),
        ("/v1/history", "applied", 1),
    ] {
        assert_eq!(
            node.request_ok("GET", path, "").await[key].as_array().unwrap().len(),
            count,
            "{path}"
        );
    }
    for (query, pools) in [("", 1), ("?app=shop", 1), ("?all=true", 3)] {
        let file = node.request_ok("GET", &format!("/v1/config{query}"), "").await;
        assert_eq!(text(&file).matches("[[pools]]").count(), pools, "{query}");
    }

    node.request_ok("POST", "/v1/history/newest/undo?app=shop", "").await;
    let read = node.request_ok("GET", "/v1/apps/shop", "").await;
    assert_eq!(read["pools"][0]["endpoints"][0]["address"], "198.51.100.1");
    assert_eq!(
        node.request_ok("PUT", "/v1/apps/shop", &read.to_string()).await["changes"],
        json!([])
    );
    assert_eq!(node.request_ok("GET", "/v1/apps/pay", "").await, app("pay", 3));

    let stale = format!("/v1/apps/shop?expect={}", text(&first["revision"]));
    node.request_refused("PUT", &stale, &app("shop", 4).to_string(), (409, "conflict")).await;
    node.request_refused("PUT", "/v1/apps/shop", "", (422, "invalid")).await;
    node.request_ok("DELETE", "/v1/apps/shop", "").await;
    for path in ["/v1/apps/shop", "/v1/health?app=shop"] {
        node.request_refused("GET", path, "", (404, "not_found")).await;
    }
}

#[tokio::test]
async fn an_apps_caller_cannot_waive_ends_drain() {
    let node = TestNode::with_traffic().await;
    node.request_ok("POST", "/v1/default-rules", "{}").await;
    let grant = json!({ "grant": { "role": "operator", "apps": ["shop"] } });
    node.request_ok("PUT", "/v1/users/team", &grant.to_string()).await;
    let file = app("shop", 3).to_string();
    node.request_ok("PUT", "/v1/apps/shop", &file).await;
    let drain = r#"{"target":"fra","kind":"drain","for":"1h","reason":"x"}"#;
    node.request_ok("POST", "/v1/overrides", drain).await;
    let (team, moved) = (Peer::User("team".to_owned()), file.replace("\"fra\"", "\"iad\""));
    let path = "/v1/apps/shop?confirm_losses=true";
    let (_, reply) = node.request_as(Some(team), &[], "PUT", path, &moved).await;
    assert_eq!(text(&reply["findings"][0]["code"]), "ends-drain", "{reply}");
    assert!(reply.to_string().contains("only an operator without limits"), "{reply}");
}

/// Returns a cluster with the app `shop` and its user `team`.
async fn with_team() -> TestNode {
    let node = TestNode::with_traffic().await;
    let grant = json!({ "grant": { "role": "operator", "apps": ["shop"] } });
    node.request_ok("PUT", "/v1/users/team", &grant.to_string()).await;
    node.request_ok("PUT", "/v1/apps/shop", &app("shop", 3).to_string()).await;
    node
}

async fn as_team(node: &TestNode, method: &str, path: &str, body: &Value) -> (u16, Value) {
    node.request_as(Some(Peer::User("team".to_owned())), &[], method, path, &body.to_string()).await
}

#[track_caller]
fn assert_note(reply: &Value, expected: &str) {
    assert!(reply["notes"].to_string().contains(expected), "{reply}");
}

#[tokio::test]
async fn previews_note_missing_rights_and_stay_whole() {
    let node = with_team().await;
    let weight = |weight: u16| json!({ "weight": { "region": "fra", "app": "shop", "weight": weight, "reason": "INC-1" } });
    assert_eq!(as_team(&node, "POST", "/v1/plan", &weight(50)).await.1["forbidden"], Value::Null);
    node.request_ok("POST", "/v1/changes", &weight(0).to_string()).await;
    let of_region = json!({ "weight": { "region": "iad", "weight": 1 } });
    for (change, cause) in
        [(weight(50), "would end the weight 0 on pool shop"), (of_region, "region iad is outside")]
    {
        let (status, plan) = as_team(&node, "POST", "/v1/plan", &change).await;
        assert!(
            status == 200 && plan["refused"].is_null() && plan["forecast"]["queries"] == 30.0,
            "{plan}"
        );
        assert_note(&plan, cause);
        assert_eq!(as_team(&node, "POST", "/v1/changes", &change).await.0, 403);
    }
    let (_, preview) = as_team(&node, "PUT", "/v1/apps/shop?dry_run=true", &app("other", 3)).await;
    assert_note(&preview, "matches none of its --name patterns");
    assert_eq!(
        (preview["changes"].as_array().unwrap().len(), &preview["refused"]),
        (4, &Value::Null)
    );
    let line = &as_team(&node, "GET", "/v1/settings?app=shop", &Value::Null).await.1["settings"][0];
    assert_eq!(
        json!([line["kind"], line["owner"], line["reason"], line["app"], line["may_end"]]),
        json!(["weight", "ann", "INC-1", "shop", false])
    );
    node.request_ok("POST", "/v1/weights", r#"{"region":"iad","weight":50}"#).await;
    assert_eq!(
        as_team(
            &node,
            "POST",
            "/v1/weights",
            &json!({ "region": "iad", "pool": "shop", "weight": 100 })
        )
        .await
        .0,
        403
    );
}

#[tokio::test]
async fn replies_name_new_shares_and_what_remains() {
    let node = with_team().await;
    let mut file = app("shop", 3);
    file["pools"] = json!([file["pools"][0], app("next", 4)["pools"][0]]);
    file["names"] = json!([{ "name": "www.shop.g.example", "pools": [{ "pool": "shop", "weight": 25 }, { "pool": "next" }] }]);
    let applied = node.request_ok("PUT", "/v1/apps/shop", &file.to_string()).await;
    assert_note(&applied, "pool next has no `weight`");
    assert_note(&applied, "get shop 20.0 %, next 80.0 % (was shop 100.0 %)");
    let drain =
        |id| json!({ "target": id, "kind": "drain", "for": "1h", "reason": "x" }).to_string();
    node.request_ok("POST", "/v1/overrides", &drain("next-fra")).await;
    let reply = node.request_ok("POST", "/v1/overrides", &drain("next-iad")).await;
    assert!(reply["effect"].to_string().contains("; pool shop gets 100 % of www.shop"), "{reply}");
    for id in ["next-fra", "next-iad"] {
        node.request_ok("DELETE", &format!("/v1/overrides/{id}"), "").await;
    }
    node.request_ok(
        "POST",
        "/v1/overrides",
        r#"{"target":"fra","app":"shop","kind":"drain","for":"1h","reason":"x"}"#,
    )
    .await;
    node.request_refused("POST", "/v1/history/newest/undo?app=shop", "", (409, "conflict")).await;
    let history = node.request_ok("GET", "/v1/history?app=shop", "").await;
    let undo = format!("/v1/history/{}/undo", text(&history["applied"][0]["revision"]));
    let undone = node.request_ok("POST", &undo, "").await;
    assert_note(&undone, "the drain on app shop in region fra (by ann: x) is newer");
    let token = json!({ "name": "ci", "sha256": "0".repeat(64), "grant": { "role": "operator", "apps": ["shop"] } });
    node.request_ok("POST", "/v1/tokens", &token.to_string()).await;
    assert_note(
        &node.request_ok("DELETE", "/v1/apps/shop", "").await,
        "the token ci of app shop remains",
    );
}

#[tokio::test]
async fn a_pool_with_sources_is_not_given_to_everybody() {
    let node = TestNode::with_traffic().await;
    node.request_ok("POST", "/v1/default-rules", "{}").await;
    let limited = |prefix: &str| {
        let mut file = app("shop", 3);
        file["names"] = json!([{ "name": "www.shop.g.example", "pools": [{ "pool": "shop", "sources": [prefix] }] }]);
        file
    };
    node.request_ok("PUT", "/v1/apps/shop", &limited("10.0.0.0/8").to_string()).await;
    for file in [app("shop", 3), app("renamed", 3), limited("0.0.0.0/0")] {
        let message = node
            .request_refused("PUT", "/v1/apps/shop", &file.to_string(), (409, "safety_rule"))
            .await;
        assert!(message.contains("loses its `sources`"), "{message}");
    }
    // Another service may use the same ingress.
    node.request_ok("PUT", "/v1/apps/blog", &app("blog", 3).to_string()).await;
    assert_eq!(
        node.accepting("lost-answers", "PUT", "/v1/apps/shop", &app("shop", 3).to_string()).await.0,
        200
    );
}

#[tokio::test]
async fn only_an_operator_without_limits_hands_over_a_static_name() {
    let node = with_team().await;
    let main = traffic_file().replace("ns1 300 IN A", "old 300 IN A 192.0.2.7\nns1 300 IN A");
    node.request_ok("PUT", "/v1/config", &main).await;
    let mut file = app("shop", 3);
    file["names"] = json!([file["names"][0], { "name": "old.g.example", "pool": "shop" }]);
    let (status, error) = node.request("PUT", "/v1/apps/shop", &file.to_string()).await;
    assert!(status == 422 && error.to_string().contains("replace it with --adopt"), "{error}");
    let path = "/v1/apps/shop?adopt=true";
    assert_eq!(as_team(&node, "PUT", path, &file).await.0, 403);
    let adopted = node.request_ok("PUT", path, &file.to_string()).await;
    assert_note(&adopted, "replaces static records of old.g.example");

    let again = node.request_ok("PUT", "/v1/config", &main).await;
    assert_note(&again, "static records of old.g.example. are ignored");
    assert_eq!(again["changes"], json!([]));
    let (status, error) = node.request("PUT", "/v1/config", &main.replace("2.7", "2.8")).await;
    assert!(status == 422 && error.to_string().contains("app shop steers this name"), "{error}");

    let undo = format!("/v1/history/{}/undo", text(&adopted["revision"]));
    assert_eq!(as_team(&node, "POST", &undo, &Value::Null).await.0, 403);
    node.request_ok("POST", &undo, "").await;
    assert!(text(&node.request_ok("GET", "/v1/config", "").await).contains("192.0.2.7"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_app_gets_no_note_about_the_pools_and_monitors_of_another() {
    let node = TestNode::with_traffic().await;
    let mut shop = app("shop", 1);
    shop["monitors"] = json!([{ "id": "ping", "kind": "tcp", "port": 80, "sites": ["nowhere"] }]);
    shop["policies"] = json!([{
        "id": "sorry", "filters": [{ "kind": "weighted" }], "all_down": "fallback", "fallback": ["192.0.2.9"],
    }]);
    shop["pools"][0]["monitor"] = json!("ping");
    shop["names"][0]["policy"] = json!("sorry");

    let own = node.request_ok("PUT", "/v1/apps/shop?no_probe=true", &shop.to_string()).await;
    let other = node.request_ok("PUT", "/v1/apps/pay", &app("pay", 3).to_string()).await;
    for note in ["pool shop may get no fallback", "monitor ping: no probing node"] {
        assert!(own["notes"].to_string().contains(note), "{own}");
        assert!(!other["notes"].to_string().contains(note), "{other}");
    }
}
