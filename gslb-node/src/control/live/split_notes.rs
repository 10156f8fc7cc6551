//! Tests of the notes on splits in the replies to committed changes.

use super::test_node::TestNode;
use serde_json::{Value, json};

/// A pool in which only `fra` has IPv6.
const FILE: &str = r#"
regions = [{ id = "fra" }, { id = "iad" }, { id = "sin" }]
zones = [{ name = "g.example", records = "@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.example.net." }]
names = [{ name = "www.g.example", pool = "web" }]
[[pools]]
id = "web"
weights = { fra = 100, iad = 0 }
endpoints = [
    { id = "f4", region = "fra", address = "192.0.2.1" },
    { id = "f6", region = "fra", address = "2001:db8::1" },
    { id = "i4", region = "iad", address = "192.0.2.2" },
]
"#;

async fn configured_node() -> TestNode {
    let node = TestNode::start().await;
    node.request_ok("PUT", "/v1/config", FILE).await;
    node
}

async fn split(node: &TestNode, fra: u16, iad: u16, duration: Option<&str>) -> Value {
    let request = json!({ "pool": "web", "weights": { "fra": fra, "iad": iad }, "for": duration });
    node.request_ok("POST", "/v1/splits", &request.to_string()).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn split_that_starts_to_deny_aaaa_queries_gets_one_note() {
    let node = configured_node().await;
    for (iad, count) in [(1, 1), (2, 0)] {
        let notes = split(&node, 99, iad, None).await["notes"].to_string();
        let note = "AAAA queries for www.g.example get NODATA";
        assert_eq!(notes.matches(note).count(), count, "{notes}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn apply_marks_the_split_that_returns_later() {
    let node = configured_node().await;
    split(&node, 1, 3, None).await;
    split(&node, 1, 1, Some("1h")).await;

    let endpoint = r#"endpoints = [{ id = "s4", region = "sin", address = "192.0.2.3" },"#;
    let file = FILE.replace("iad = 0", "iad = 0, sin = 0").replace("endpoints = [", endpoint);
    let notes = node.request_ok("PUT", "/v1/config", &file).await["notes"].to_string();
    assert_eq!(notes.matches("has the split").count(), 1, "{notes}");
    assert!(notes.contains("has the split fra=1 iad=1 sin=0"), "{notes}");
    assert!(notes.contains("returns to the split fra=1 iad=3 sin=0"), "{notes}");
}
