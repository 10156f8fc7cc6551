//! Tests of authentication, roles, tokens and the audit trail on a real single-node cluster.

use super::test_node::{TestNode, text, traffic_file};
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use gslb_identity::{Peer, token};
use gslb_model::digest::hex;
use gslb_test_traffic::TrafficFile;
use serde_json::{Value, json};

fn user(name: &str) -> Option<Peer> {
    Some(Peer::User(name.to_owned()))
}

async fn add_token(node: &TestNode, name: &str, role: &str) -> String {
    let secret = token::generate(name).unwrap();
    let hash = hex(&token::sha256(&secret));
    let body = json!({ "name": name, "sha256": hash, "grant": { "role": role } });
    node.request_ok("POST", "/v1/tokens", &body.to_string()).await;
    secret
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn issuer_route_checks_the_role_before_the_body() {
    let node = TestNode::start().await;
    let bearer = format!("Bearer {}", add_token(&node, "ci", "operator").await);
    for body in ["{", r#"{"sealed":"x","ends_s":1}"#, r#"{"sealed":"00","ends_s":1}"#] {
        let headers = [("authorization", bearer.as_str())];
        let (status, error) = node.request_as(None, &headers, "PUT", "/v1/issuer", body).await;
        assert_eq!((status, text(&error["code"])), (403, "forbidden"), "{body}: {error}");
        assert!(text(&error["message"]).contains("needs the role admin"), "{error}");
    }
    node.request_refused("PUT", "/v1/issuer", "{", (400, "bad_request")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn takeover_and_choice_need_an_admin_and_the_name_of_the_cluster() {
    let node = TestNode::start().await;
    let bearer = format!("Bearer {}", add_token(&node, "ci", "operator").await);
    let headers = [("authorization", bearer.as_str())];
    for (path, mut body) in
        [("/v1/takeovers", json!({})), ("/v1/takeovers/choice", json!({ "node": "n1" }))]
    {
        body["reason"] = json!("INC-1");
        let message =
            node.request_refused("POST", path, &body.to_string(), (400, "bad_request")).await;
        assert!(message.contains("confirm with the cluster's name"), "{message}");
        body["plan"] = json!(true);
        let (status, error) =
            node.request_as(None, &headers, "POST", path, &body.to_string()).await;
        assert_eq!((status, text(&error["code"])), (403, "forbidden"), "{path}: {error}");
    }
    node.request_refused("POST", "/v1/takeovers", r#"{"plan":true}"#, (409, "quorum_reachable"))
        .await;
    let listed = node.request_ok("GET", "/v1/takeovers", "").await;
    assert_eq!((&listed["takeovers"], &listed["rollovers_paused"]), (&json!([]), &json!(false)));
}

const WEIGHT: &str = r#"{"region":"fra","weight":20,"reason":"CHG-1"}"#;

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn all_routes_but_liveness_need_authentication() {
    let node = TestNode::with_traffic().await;
    for (method, path) in [
        ("GET", "/v1/status"),
        ("GET", "/v1/config"),
        ("PUT", "/v1/config"),
        ("GET", "/v1/health"),
        ("GET", "/v1/node"),
        ("GET", "/v1/nodes"),
        ("POST", "/v1/nodes"),
        ("DELETE", "/v1/nodes/n1"),
        ("GET", "/v1/audit"),
        ("GET", "/v1/audit/verify"),
        ("GET", "/v1/users"),
        ("PUT", "/v1/users/eve"),
        ("GET", "/v1/tokens"),
        ("POST", "/v1/tokens"),
        ("GET", "/v1/whoami"),
        ("GET", "/v1/wait?revision=0.1"),
        ("GET", "/v1/explain?name=www.g.example&client=::1"),
        ("POST", "/v1/weights"),
        ("DELETE", "/v1/overrides/fra"),
        ("GET", "/metrics"),
    ] {
        let (status, error) = node.request_as(None, &[], method, path, "").await;
        assert_eq!((status, text(&error["code"])), (401, "unauthorized"), "{path}");
        assert!(text(&error["message"]).contains("authorization: Bearer TOKEN"), "{error}");
    }
    // A certificate of the cluster whose name has no role is authenticated, but every request is forbidden.
    let (status, error) = node.request_as(user("bo"), &[], "GET", "/v1/status", "").await;
    assert_eq!((status, text(&error["code"])), (403, "forbidden"));
    assert!(text(&error["message"]).contains("gslbctl user add bo --role viewer"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn role_limits_what_user_may_do() {
    let node = TestNode::with_traffic().await;
    let set_grant = async |grant: Value, expect: Value| {
        let body = json!({ "grant": grant, "expect": expect, "reason": "team" });
        node.request("PUT", "/v1/users/bo", &body.to_string()).await
    };
    let (status, _) = set_grant(json!({ "role": "viewer" }), json!(0)).await;
    assert_eq!(status, 200);
    let send = async |method: &'static str, path: &'static str, body: &'static str| {
        let (status, reply) = node.request_as(user("bo"), &[], method, path, body).await;
        (status, reply)
    };
    assert_eq!(send("GET", "/v1/status", "").await.0, 200);
    let (status, error) = send("POST", "/v1/weights", WEIGHT).await;
    assert_eq!((status, text(&error["code"])), (403, "forbidden"));
    assert!(text(&error["message"]).contains("needs the role operator"), "{error}");
    assert_eq!(
        send("PUT", "/v1/config?dry_run=true", "").await.0,
        200,
        "a preview changes nothing"
    );
    assert_eq!(send("PUT", "/v1/config", "").await.0, 403);

    let (status, error) = set_grant(json!({ "role": "viewer" }), json!(0)).await;
    assert_eq!((status, text(&error["code"])), (409, "conflict"));
    set_grant(json!({ "role": "operator", "regions": ["fra"] }), Value::Null).await;
    assert_eq!(send("POST", "/v1/weights", WEIGHT).await.0, 200);
    let (status, error) = send("POST", "/v1/weights", r#"{"region":"iad","weight":20}"#).await;
    assert_eq!((status, text(&error["code"])), (403, "forbidden"));
    assert!(text(&error["message"]).contains("region iad is outside of that"), "{error}");
    assert_eq!(send("DELETE", "/v1/nodes/n1", "").await.0, 403);
    assert_eq!(send("GET", "/v1/whoami", "").await.1["grant"]["regions"], json!(["fra"]));

    assert_eq!(node.request("DELETE", "/v1/users/bo?reason=left", "").await.0, 200);
    assert_eq!(send("GET", "/v1/status", "").await.0, 403);
    let (_, users) = node.request("GET", "/v1/users", "").await;
    assert_eq!(users["users"][0]["grant"], Value::Null);
    for (body, word) in [
        (r#"{"grant":{"role":"root"}}"#, "viewer, operator or admin"),
        (r#"{"grant":{"role":"operator","zones":["a..b"]}}"#, "`zones`"),
        (r#"{"grant":{"role":"operator","regions":["f ra"]}}"#, "`regions`"),
    ] {
        let (status, error) = node.request("PUT", "/v1/users/cy", body).await;
        assert_eq!(status, 400, "{error}");
        assert!(text(&error["message"]).contains(word), "{error}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn removed_node_certificate_is_rejected() {
    let node = TestNode::start().await;
    let body = json!({ "name": "n2", "raft": "192.0.2.2:8054", "api": "192.0.2.2:8053" });
    let added = node.request_ok("POST", "/v1/nodes", &body.to_string()).await;
    let id = added["id"].as_u64().unwrap();
    let send = async || node.request_as(Some(Peer::Node(id)), &[], "GET", "/v1/node", "").await;
    assert_eq!(send().await.0, 200);
    node.request_ok("DELETE", "/v1/nodes/n2", "").await;
    let (status, error) = send().await;
    assert_eq!((status, text(&error["code"])), (403, "forbidden"), "{error}");
    assert!(text(&error["message"]).contains("was removed"), "{error}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn token_works_until_removed_and_is_stored_hashed() {
    let node = TestNode::with_traffic().await;
    let secret = add_token(&node, "ci", "operator").await;
    let bearer = format!("Bearer {secret}");
    let send = async |value: &str, method: &'static str, path: &'static str, body: &'static str| {
        let headers = [("authorization", value)];
        let (status, reply) = node.request_as(None, &headers, method, path, body).await;
        (status, reply)
    };
    assert_eq!(send(&bearer, "POST", "/v1/weights", WEIGHT).await.0, 200);
    assert_eq!(send(&bearer, "DELETE", "/v1/nodes/n1", "").await.0, 403);
    assert_eq!(send(&bearer, "GET", "/v1/whoami", "").await.1["proof"], "token");
    let wrong = format!("{}0", &bearer[..bearer.len() - 1]);
    let other = format!("{}1", &bearer[..bearer.len() - 1]);
    let bad = if wrong == bearer { other } else { wrong };
    for value in [bad.as_str(), "Bearer ", "Basic YTpi", "Bearer gslb_none_00", "x"] {
        let (status, error) = send(value, "GET", "/v1/status", "").await;
        assert_eq!((status, text(&error["code"])), (401, "unauthorized"), "{value}");
    }
    // A valid client certificate does not make up for an invalid token.
    let headers = [("authorization", bad.as_str())];
    let ann = Some(Peer::Admin("ann".into()));
    assert_eq!(node.request_as(ann, &headers, "GET", "/v1/status", "").await.0, 401);
    let (_, tokens) = node.request("GET", "/v1/tokens", "").await;
    let (_, audit) = node.request("GET", "/v1/audit", "").await;
    let state = format!("{:?}", node.cluster.state());
    let (_, digits) = secret.rsplit_once('_').unwrap();
    let hash = hex(&token::sha256(&secret));
    for reply in [tokens.to_string(), audit.to_string()] {
        assert!(!reply.contains(digits) && !reply.contains(&hash), "{reply}");
    }
    assert!(!state.contains(digits), "the state holds the hash, never the token");
    assert_eq!(node.request("DELETE", "/v1/tokens/ci", "").await.0, 200);
    assert_eq!(send(&bearer, "GET", "/v1/status", "").await.0, 401);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn audit_trail_records_changes_and_detects_tampering() {
    let node = TestNode::with_traffic().await;
    node.request("POST", "/v1/weights", WEIGHT).await;
    node.request("POST", "/v1/weights", r#"{"region":"nrt","weight":20}"#).await;
    let (_, audit) = node.request("GET", "/v1/audit?limit=1", "").await;
    let entries = audit["entries"].as_array().unwrap();
    assert_eq!(entries.len(), 1);
    let last = &entries[0];
    assert_eq!((text(&last["change"]), text(&last["reason"])), ("set-weight fra 20", "CHG-1"));
    assert_eq!((text(&last["actor"]), text(&last["role"])), ("ann", "admin"));
    assert_eq!(text(&last["before"]), "weight 100 as declared");
    assert_eq!(text(&last["after"]), "weight 20");
    let (status, verdict) = node.request("GET", "/v1/audit/verify", "").await;
    assert_eq!((status, &verdict["broken"]), (200, &Value::Null), "{verdict}");
    assert_eq!((&verdict["records"], &verdict["in_state"]), (&json!(5), &json!(5)), "{verdict}");
    let file = node.dir.path().join("audit/00000001.jsonl");
    let contents = std::fs::read_to_string(&file).unwrap();
    std::fs::write(&file, contents.replace("CHG-1", "CHG-2")).unwrap();
    let (_, verdict) = node.request("GET", "/v1/audit/verify", "").await;
    assert_eq!(verdict["broken"]["number"], 5, "{verdict}");
    for (bad, word) in [("since=2", "`since`"), ("last=2", "last")] {
        let (status, error) = node.request("GET", &format!("/v1/audit?{bad}"), "").await;
        assert_eq!(status, 400, "{error}");
        assert!(text(&error["message"]).contains(word), "{error}");
    }
    assert_eq!(node.request("GET", "/v1/audit?since=1h", "").await.1["entries"][4], *last);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn oversized_or_deeply_nested_body_is_rejected() {
    let node = TestNode::start().await;
    let message =
        node.request_refused("POST", "/v1/weights", &"[".repeat(1_000), (400, "bad_request")).await;
    assert!(message.contains("more than 16 levels deep"), "{message}");
    let large = format!("{{\"reason\":\"{}\"}}", "x".repeat(64 << 10));
    node.request_refused("POST", "/v1/weights", &large, (413, "too_large")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn peer_routes_are_not_on_api_port() {
    let node = TestNode::start().await;
    for path in ["/raft/v1/vote", "/raft/v1/append", "/cluster/v1/propose", "/cluster/v1/hello"] {
        node.request_refused("POST", path, "", (404, "not_found")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn failed_sign_ins_are_rate_limited() {
    let node = TestNode::start().await;
    let mut answers = Vec::new();
    for _ in 0..40 {
        let (status, error) = node.request_as(None, &[], "GET", "/v1/status", "").await;
        answers.push((status, text(&error["code"]).to_owned()));
    }
    assert_eq!(answers[0], (401, "unauthorized".to_owned()));
    assert_eq!(answers[39], (429, "too_many_requests".to_owned()));
    assert_eq!(
        node.request("GET", "/v1/status", "").await.0,
        200,
        "an authenticated caller is still served"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn previews_of_one_caller_do_not_starve_others() {
    let node = TestNode::with_traffic().await;
    let bearer = format!("Bearer {}", add_token(&node, "wall", "viewer").await);
    let restore_path =
        format!("/v1/history/{}/restore?dry_run=true", node.cluster.state().config_index);
    let headers = [("authorization", &*bearer)];
    let previews = (0..30).map(|_| node.request_as(None, &headers, "POST", &restore_path, ""));
    let mut previews: FuturesUnordered<_> = previews.collect();
    // Use a dry run, so that only the wait behind other callers is measured and not the Raft commit.
    let file = traffic_file();
    let apply = node.request("PUT", "/v1/config?dry_run=true", &file);
    tokio::pin!(apply);
    let mut before = 0;
    let status = loop {
        tokio::select! {
            biased;
            Some((status, reply)) = previews.next() => {
                assert_eq!(status, 200, "{reply}");
                before += 1;
            }
            (status, _) = &mut apply => break status,
        }
    };
    assert!(status == 200 && before < 25, "{status} after {before} previews");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn lists_report_revision_age_and_consistency() {
    let node = TestNode::with_traffic().await;
    for list in ["users", "tokens", "audit", "invites", "nodes", "weights", "health", "status"] {
        for consistency in ["local", "linearizable"] {
            let path = format!("/v1/{list}?consistency={consistency}");
            let (status, reply) = node.request("GET", &path, "").await;
            assert_eq!((status, text(&reply["consistency"])), (200, consistency), "{path}");
            assert!(reply["age_ms"].is_u64(), "{path}: {reply}");
            assert!(text(&reply["revision"]).starts_with("0."), "{path}: {reply}");
        }
        node.request_refused(
            "GET",
            &format!("/v1/{list}?consistency=new"),
            "",
            (400, "bad_request"),
        )
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn region_operator_cannot_obtain_secret_headers() {
    let node = TestNode::start().await;
    let mut file = TrafficFile::extending(
        traffic_file().replace("id = \"web\"\n", "id = \"web\"\nmonitor = \"m\"\n"),
    );
    file.monitor("m", "http")
        .string("host", "www.g.example")
        .strings("headers", ["authorization: Basic YTpi"]);
    let before = file.finish();
    let mut file = TrafficFile::extending(&before);
    file.endpoint("own", "fra").address("192.0.2.66");
    let after = file.finish();
    assert_eq!(node.request("PUT", "/v1/config", &before).await.0, 200);
    let grant = json!({ "grant": { "role": "operator", "regions": ["fra"] } });
    assert_eq!(node.request("PUT", "/v1/users/bo", &grant.to_string()).await.0, 200);
    let mentions_headers = async |list: &str, path: &str| {
        let reply = node.request_ok("GET", path, "").await;
        reply[list].to_string().contains("secret headers of monitor m")
    };
    assert!(!mentions_headers("warnings", "/v1/status").await);
    for path in ["/v1/config?dry_run=true", "/v1/config"] {
        let (status, reply) = node.request_as(user("bo"), &[], "PUT", path, &after).await;
        assert_eq!(status, 200, "{reply}");
        let notes = reply["notes"].to_string();
        assert!(notes.contains("probes of own will not send the secret headers"), "{notes}");
    }
    assert!(mentions_headers("warnings", "/v1/status").await);
    let (_, reply) = node.request("PUT", "/v1/config", &after).await;
    let notes = reply["notes"].to_string();
    assert!(notes.contains("probes of own will send the secret headers"), "{notes}");
    assert!(!mentions_headers("warnings", "/v1/status").await);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn grant_for_unknown_region_suggests_closest_name() {
    let node = TestNode::with_traffic().await;
    let body = r#"{"grant":{"role":"operator","regions":["fraa"]}}"#;
    let reply = node.request_ok("PUT", "/v1/users/bo", body).await;
    assert_eq!(reply["notes"], json!(["there is no region fraa; did you mean fra?"]), "{reply}");
}
