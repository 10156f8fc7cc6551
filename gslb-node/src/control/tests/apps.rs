//! Tests apps through the API, and the rights of an app's caller on every route.

use super::test_node::{TestNode, text, traffic_file};
use gslb_api::OPENAPI;
use gslb_identity::Peer;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A valid request for each operation that changes something or reads private data. Each is aimed at objects outside
/// the app `shop`. A line has the method, the path with its parameters in braces, and the body.
const FORBIDDEN: &str = r#"
GET /v1/snapshot
GET /v1/queries?name=www.shop.g.example
PUT /v1/anycast {}
POST /v1/anycast/{fra} {"route":"drain","reason":"x","for":"1h"}
PUT /v1/apps/{pay} {"policies":[{"id":"p","filters":[{"kind":"weighted"}]}]}
DELETE /v1/apps/{pay}
PUT /v1/audit/retention {"max_records":100000}
POST /v1/autopilot {"on":true}
POST /v1/brakes/{pay} {}
POST /v1/changes {"weight":{"region":"fra","weight":1}}
PUT /v1/config {"regions":[{"id":"fra"},{"id":"iad"}],"zones":[{"name":"g.example","records":"@ 60 SOA a b 1 2 3 4 5\n@ 60 NS x.invalid."}]}
POST /v1/default-rules {}
POST /v1/dnssec/{g.example} {}
DELETE /v1/dnssec/{g.example}
PUT /v1/dnssec/{g.example}/names {"hide":true}
POST /v1/dnssec/{g.example}/rollover {"step":"abandon"}
PUT /v1/dnssec/{g.example}/zone-key {"on":false}
PUT /v1/drill-schedules/{weekly} {"at":"tue 10:00","region":"fra","pool":"pay","for":"10m","reason":"x"}
DELETE /v1/drill-schedules/{monthly}
POST /v1/drills {"region":"fra","pool":"pay","for":"10m","reason":"x"}
POST /v1/drills/{1}/stop {}
POST /v1/history/{UNCONFIRMED}/confirm {}
POST /v1/history/{UNCONFIRMED}/undo
POST /v1/history/{CREATED}/restore?app=pay
POST /v1/invites {"name":"n9","raft":"127.0.0.1:1","api":"127.0.0.1:2","sha256":"HASH","for":"1h"}
DELETE /v1/invites/{n9}
PUT /v1/issuer {"sealed":"00","ends_s":1}
PUT /v1/keys/{k} {"secret":"MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=","zones":["g.example"]}
DELETE /v1/keys/{k}
POST /v1/latency/reports {"region":"fra","networks":[]}
POST /v1/latency/rollback {"rolled_back":true,"reason":"x"}
PUT /v1/node/xdp {"on":true}
POST /v1/nodes {"name":"n9","raft":"127.0.0.1:1","api":"127.0.0.1:2"}
DELETE /v1/nodes/{n1}
POST /v1/nodes/{n1}/seat {"drained":true}
POST /v1/overrides {"target":"fra","kind":"drain","for":"1h","reason":"x"}
POST /v1/overrides {"target":"pay-fra","kind":"force-down","for":"1h","reason":"x"}
POST /v1/overrides {"target":"192.0.2.11","kind":"drain","for":"1h","reason":"x"}
DELETE /v1/overrides/{web-iad-1}
PUT /v1/place-data {"files":[]}
PUT /v1/place-data/files/{HASH} x
PUT /v1/provider-rules/{r} {"provider":"p","claims":{"sub":"x"},"grant":{"role":"admin"}}
DELETE /v1/provider-rules/{r}?provider=p
PUT /v1/providers/{p} {"issuer":"https://id.example","audience":"gslb"}
DELETE /v1/providers/{p}
POST /v1/pulses/{pay-fra}
PUT /v1/records/{x.shop.g.example} {"type":"A","data":["192.0.2.7"]}
DELETE /v1/records/{x.shop.g.example}
POST /v1/regions/{fra}/pause-probes {"for":"1h","reason":"x"}
POST /v1/regions/{fra}/resume {"pool":"pay"}
PUT /v1/rules/{r} {"rule":"max-removal","reason":"x"}
DELETE /v1/rules/{r}
PUT /v1/secondaries/{s} {"zones":["g.example"],"from":["127.0.0.1"]}
DELETE /v1/secondaries/{s}
POST /v1/shifts {"name":"www.pay.g.example","pool":"pay","per_mille":100}
POST /v1/takeovers {"plan":true}
POST /v1/takeovers/choice {"node":"n1","plan":true}
POST /v1/tokens {"name":"t","sha256":"HASH","grant":{"role":"operator","apps":["shop"]}}
DELETE /v1/tokens/{t}
POST /v1/upgrade/finish {}
PUT /v1/users/{team} {"grant":{"role":"operator"}}
DELETE /v1/users/{other}
POST /v1/users/{p:x}/restore {}
PUT /v1/webhooks/{w} {"url":"http://127.0.0.1:1/","secret":"MDEyMzQ1Njc4OTAxMjM0NTY3ODkwMTIzNDU2Nzg5MDE=","app":"shop"}
DELETE /v1/webhooks/{w}
POST /v1/webhooks/{w}/test
POST /v1/weights {"region":"fra","weight":1}
POST /v1/weights {"region":"fra","pool":"pay","weight":1}
POST /v1/zones/{g.example}/accept {}
POST /v1/zones/{g.example}/retransfer {}
"#;

/// The other operations besides `GET`. They change nothing, need a token to join or a code to sign in, or act on single changes of which
/// this cluster has none.
const OTHERS: [&str; 7] = [
    "POST /join",
    "POST /sign-in/browser",
    "POST /sign-in/device",
    "POST /sign-in/finish",
    "POST /v1/plan",
    "POST /v1/place-data/diff",
    "POST /v1/emergency-changes/{}/acknowledge",
];

fn app(name: &str, host: u8) -> Value {
    let endpoint = |region: &str, host: u8| json!({ "id": format!("{name}-{region}"), "region": region, "address": format!("198.51.100.{host}") });
    json!({
        "pools": [{ "id": name, "endpoints": [endpoint("fra", host), endpoint("iad", 200)] }],
        "names": [{ "name": format!("www.{name}.g.example"), "pool": name }],
    })
}

/// Returns a request line without its query, its body and the names of its path parameters.
fn operation(line: &str) -> String {
    let mut words = line.split([' ', '?']);
    let (method, path) = (words.next().unwrap().to_uppercase(), words.next().unwrap());
    let segments = path.split('/').map(|part| if part.starts_with('{') { "{}" } else { part });
    format!("{method} {}", Vec::from_iter(segments).join("/"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_apps_caller_is_refused_outside_the_app_on_every_route() {
    let node = TestNode::with_traffic().await;
    let as_team = async |method: &str, path: &str, body: &str| {
        node.request_as(Some(Peer::User("team".to_owned())), &[], method, path, body).await
    };
    let grant =
        json!({ "grant": { "role": "operator", "apps": ["shop"], "names": ["*.shop.g.example"] } });
    node.request_ok("PUT", "/v1/users/team", &grant.to_string()).await;
    let created = node.request_ok("PUT", "/v1/apps/pay", &app("pay", 1).to_string()).await;
    let unconfirmed =
        node.request_ok("PUT", "/v1/apps/pay?rollback_after=1h", &app("pay", 2).to_string()).await;
    assert_eq!(as_team("PUT", "/v1/apps/shop", &app("shop", 3).to_string()).await.0, 200);
    for (method, path, body) in [
        (
            "PUT",
            "/v1/drill-schedules/monthly",
            r#"{"at":"tue 10:00","region":"fra","pool":"pay","for":"10m","reason":"x"}"#,
        ),
        ("POST", "/v1/drills", r#"{"region":"iad","pool":"pay","for":"10m","reason":"x"}"#),
        (
            "POST",
            "/v1/overrides",
            r#"{"target":"web-iad-1","kind":"drain","for":"1h","reason":"x"}"#,
        ),
    ] {
        node.request_ok(method, path, body).await;
    }

    let requests = FORBIDDEN.trim().replace("HASH", &"0".repeat(64));
    let requests = requests.replace("UNCONFIRMED", text(&unconfirmed["revision"]));
    let mut allowed = Vec::new();
    for line in requests.replace("CREATED", text(&created["revision"])).lines() {
        let mut words = line.splitn(3, ' ');
        let (method, path) = (words.next().unwrap(), words.next().unwrap().replace(['{', '}'], ""));
        let (status, reply) = as_team(method, &path, words.next().unwrap_or_default()).await;
        // This node has no keys, so the routes that encrypt or sign fail before they check for an admin.
        let is_refused = status == 403 || reply["code"] == "cannot_sign";
        allowed.extend((!is_refused).then(|| format!("{line}: {status} {reply}")));
    }
    assert!(allowed.is_empty(), "{}", allowed.join("\n"));

    let tried: BTreeSet<String> = FORBIDDEN.trim().lines().chain(OTHERS).map(operation).collect();
    let document: Value = serde_json::from_str(OPENAPI).unwrap();
    for (path, methods) in document["paths"].as_object().unwrap() {
        for method in methods.as_object().unwrap().keys().filter(|method| *method != "get") {
            assert!(
                tried.contains(&operation(&format!("{method} {path}"))),
                "{method} {path} is not tried"
            );
        }
    }

    let weight = r#"{"region":"fra","pool":"shop","weight":100}"#;
    assert_eq!(as_team("POST", "/v1/weights", weight).await.0, 200);
    node.request_ok("POST", "/v1/weights", r#"{"region":"fra","weight":50}"#).await;
    assert_eq!(as_team("POST", "/v1/weights", weight).await.0, 403);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_app_is_read_listed_undone_and_removed_by_itself() {
    let node = TestNode::with_traffic().await;
    let first = node.request_ok("PUT", "/v1/apps/shop", &app("shop", 1).to_string()).await;
    node.request_ok("PUT", "/v1/apps/shop", &app("shop", 2).to_string()).await;
    node.request_ok("PUT", "/v1/apps/pay", &app("pay", 3).to_string()).await;
    assert_eq!(node.request_ok("PUT", "/v1/config", &traffic_file()).await["changes"], json!([]));
    assert_eq!(node.request_ok("GET", "/v1/apps/shop", "").await, app("shop", 2));
    let stale = format!("/v1/apps/shop?expect={}", text(&first["revision"]));
    node.request_refused("PUT", &stale, &app("shop", 4).to_string(), (409, "conflict")).await;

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
