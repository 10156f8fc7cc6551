//! Tests of splits across applies, and in the status.

use super::test_node::{TestNode, text};
use serde_json::{Value, json};

const FILE: &str = r#"
regions = [{ id = "fra" }, { id = "iad" }, { id = "sin" }]
zones = [{ name = "g.example", records = "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.example.net." }]
names = [{ name = "www.g.example", pool = "web" }]
[[pools]]
id = "web"
weights = { fra = 100, iad = 0 }
endpoints = [
    { id = "f", region = "fra", address = "192.0.2.1" },
    { id = "i", region = "iad", address = "192.0.2.2" },
]
"#;

fn with_standby() -> String {
    let endpoint = r#"{ id = "s", region = "sin", address = "192.0.2.3" },"#;
    FILE.replace("iad = 0", "iad = 0, sin = 0")
        .replace("endpoints = [", &format!("endpoints = [{endpoint}"))
}

async fn split(node: &TestNode, weights: Value) {
    let request = json!({ "pool": "web", "weights": weights });
    node.request_ok("POST", "/v1/splits", &request.to_string()).await;
}

async fn node_with_split(fra: u16, iad: u16) -> TestNode {
    let node = TestNode::start().await;
    node.request_ok("PUT", "/v1/config", FILE).await;
    node.request_ok("POST", "/v1/default-rules", "{}").await;
    split(&node, json!({ "fra": fra, "iad": iad })).await;
    node
}

/// Asserts that a request is refused until its caller accepts the end of the split.
async fn assert_needs_acceptance(node: &TestNode, method: &str, path: &str, body: &str) {
    let (_, error) = node.accepting("", method, path, body).await;
    assert_eq!(error["findings"][0]["accept"], "ends-drain", "{error}");
    assert!(text(&error["message"]).contains("this ends the split of pool web"), "{error}");

    let (status, reply) = node.accepting("ends-drain", method, path, body).await;
    assert_eq!(status, 200, "{reply}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn status_shows_the_split_after_a_region_was_added() {
    let node = node_with_split(1, 3).await;
    let reply = node.request_ok("PUT", "/v1/config", &with_standby()).await;
    assert!(reply.to_string().contains("has the split fra=1 iad=3 sin=0"), "{reply}");

    let status = node.request_ok("GET", "/v1/status", "").await;
    let shares = json!({ "fra": 250, "iad": 750, "sin": 0 });
    assert_eq!(status["splits"][0]["per_mille"], shares, "{status}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn first_weight_of_an_added_standby_needs_acceptance() {
    let node = node_with_split(0, 100).await;
    node.request_ok("PUT", "/v1/config", &with_standby()).await;
    let file = with_standby().replace("sin = 0", "sin = 1");
    assert_needs_acceptance(&node, "PUT", "/v1/config", &file).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rename_that_moves_clients_needs_acceptance() {
    for (from, to) in [("iad", "use"), ("\"web\"", "\"shop\"")] {
        let node = node_with_split(0, 100).await;
        assert_needs_acceptance(&node, "PUT", "/v1/config", &FILE.replace(from, to)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn rename_that_moves_no_client_needs_no_acceptance() {
    for (from, to) in [("fra", "eu"), ("iad", "use"), ("\"web\"", "\"shop\"")] {
        let node = node_with_split(5, 0).await;
        node.request_ok("PUT", "/v1/config", &FILE.replace(from, to)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_that_removes_a_share_needs_acceptance() {
    let node = node_with_split(0, 100).await;
    let added = node.request_ok("PUT", "/v1/config", &with_standby()).await;
    split(&node, json!({ "fra": 0, "iad": 90, "sin": 10 })).await;
    let undo = format!("/v1/history/{}/undo", text(&added["revision"]));
    assert_needs_acceptance(&node, "POST", &undo, "").await;
}
