//! Tests of applying a large traffic file by sending only the parts that differ.

use super::test_node::{TestNode, declared, traffic_file};
use gslb_api::ConfigSums;
use gslb_test_traffic::TrafficFile;
use gslbctl::config::traffic_parts::differing_parts;
use serde_json::Value;

/// Returns the test traffic file with `names` additional names, one of which uses `policy`.
fn traffic(names: u32, policy: &str) -> String {
    let mut file = TrafficFile::extending(traffic_file());
    for name in 0..names {
        let policy = if name == 7 { policy } else { "near" };
        file.name(format!("n{name}.g.example"), "web").policy(policy);
    }
    file.finish()
}

async fn sums(node: &TestNode) -> ConfigSums {
    let sums = node.request_ok("GET", "/v1/config/sums", "").await;
    serde_json::from_value(sums).unwrap()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn partial_apply_matches_whole_file() {
    let node = TestNode::start().await;
    node.request_ok("PUT", "/v1/config", &traffic(600, "near")).await;
    let known = sums(&node).await;
    let policy = "[[policies]]\nid = \"other\"\nfilters = [{ kind = \"weighted\" }]\n";
    let next = traffic(599, "other") + policy;
    let sent = differing_parts(&declared(&next).config, &known).unwrap();
    assert!(sent.text.len() * 10 < next.len(), "{} of {}", sent.text.len(), next.len());
    let path =
        |base: &str| format!("/v1/config?parts={}&parts_of={base}&confirmed=true", sent.parts);
    let reply = node.request_ok("PUT", &path(&sent.parts_of), &sent.text).await;
    let paths = |reply: &Value| -> Vec<String> {
        let changes = reply["changes"].as_array().unwrap().iter();
        changes.map(|change| change["path"].as_str().unwrap().to_owned()).collect()
    };
    let expected = ["policies[other]", "names[n7.g.example.]", "names[n599.g.example.]"];
    let mut changed = paths(&reply);
    changed.sort();
    let mut sorted = expected.to_vec();
    sorted.sort_unstable();
    assert_eq!(changed, sorted);
    assert_eq!(node.cluster.state().config, declared(&next).config);
    // The configuration has changed since the parts were compared, so the same request now conflicts.
    let (status, error) = node.request("PUT", &path(&sent.parts_of), &sent.text).await;
    assert_eq!((status, error["code"].as_str()), (409, Some("conflict")), "{error}");
    let now = sums(&node).await.config;
    for (query, part) in
        [("parts=00", "parts_of"), (&*format!("parts=x&parts_of={now}"), "not a part")]
    {
        let (status, error) = node.request("PUT", &format!("/v1/config?{query}"), "").await;
        assert_eq!(status, 400, "{error}");
        assert!(error["message"].as_str().unwrap().contains(part), "{error}");
    }
    let same = differing_parts(&declared(&next).config, &sums(&node).await).unwrap();
    assert_eq!(same.parts, "");
}
