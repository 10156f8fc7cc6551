//! Tests of who can read what monitors send, on a real single-node cluster.

use super::test_node::{TestNode, text, traffic_file};
use gslb_identity::Peer;
use gslb_test_traffic::TrafficFile;
use serde_json::{Value, json};

fn main_file(password: &str) -> String {
    let mut file = TrafficFile::extending(traffic_file());
    file.monitor("login", "http").string("path", format!("/up?token={password}"));
    file.finish()
}

/// Starts a node with a password in the main file, another in the app `shop`, and the users `viewer` and `team`.
async fn start() -> TestNode {
    let node = TestNode::with_traffic().await;
    node.request_ok("PUT", "/v1/config", &main_file("hunter2main")).await;
    let monitor = json!({ "id": "shop", "kind": "tcp", "port": 6379, "send": "AUTH hunter2app" });
    node.request_ok("PUT", "/v1/apps/shop", &json!({ "monitors": [monitor] }).to_string()).await;
    for (name, grant) in [
        ("viewer", json!({ "role": "viewer" })),
        ("team", json!({ "role": "operator", "apps": ["shop"] })),
    ] {
        let body = json!({ "grant": grant }).to_string();
        node.request_ok("PUT", &format!("/v1/users/{name}"), &body).await;
    }
    node
}

async fn request(node: &TestNode, user: &str, method: &str, path: &str, body: &str) -> Value {
    let peer = Some(Peer::User(user.to_owned()));
    let (status, reply) = node.request_as(peer, &[], method, path, body).await;
    assert_eq!(status, 200, "{path}: {reply}");
    reply
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn only_a_role_that_may_change_a_monitor_reads_its_request() {
    let node = start().await;
    let all = node.request_ok("GET", "/v1/config?all=true", "").await;
    assert_eq!(text(&all).matches("hunter2").count(), 2, "{all}");

    for (path, is_shown_to_team) in [
        ("/v1/config", false),
        ("/v1/config?all=true", true),
        ("/v1/config?app=shop", true),
        ("/v1/apps/shop", true),
        ("/v1/audit", false),
        ("/v1/history", false),
    ] {
        let reply = request(&node, "viewer", "GET", path, "").await.to_string();
        assert!(!reply.contains("hunter2"), "{path}: {reply}");
        let reply = request(&node, "team", "GET", path, "").await.to_string();
        assert!(!reply.contains("hunter2main"), "{path}: {reply}");
        assert_eq!(reply.contains("hunter2app"), is_shown_to_team, "{path}: {reply}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn export_and_preview_of_a_viewer_keep_the_stored_value() {
    let node = start().await;
    let export = request(&node, "viewer", "GET", "/v1/config", "").await;
    assert_eq!(node.request_ok("PUT", "/v1/config", text(&export)).await["changes"], json!([]));

    let changed = main_file("other");
    let preview = request(&node, "viewer", "PUT", "/v1/config?dry_run=true", &changed).await;
    assert_eq!(preview["changes"][0]["lines"], json!(["  a hidden value changes"]));
    assert!(!preview.to_string().contains("hunter2"), "{preview}");
}
