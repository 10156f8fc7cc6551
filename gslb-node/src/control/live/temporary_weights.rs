//! Tests of weights that are set as a percentage or for a limited time.

use super::test_node::{TestNode, text, traffic_file};
use gslb_test_traffic::TrafficFile;
use serde_json::json;

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn temporary_weight_is_planned_listed_and_cancelled() {
    let node = TestNode::with_traffic().await;
    let lasting = json!({ "region": "fra", "weight": 80 }).to_string();
    node.request_ok("POST", "/v1/weights", &lasting).await;
    let half = json!({ "region": "fra", "percent": 50, "for": "2h" });
    let returns = "after 2h, fra returns to the runtime weight 80 set by ann";
    let plan = json!({ "weight": half }).to_string();
    for (path, body) in [("/v1/plan", plan), ("/v1/weights", half.to_string())] {
        let reply = node.request_ok("POST", path, &body).await;
        assert_eq!(reply["change"], "set-weight fra 50 --for 2h");
        assert_eq!(reply["notes"][1], returns, "{reply}");
    }
    let line = node.request_ok("GET", "/v1/weights", "").await["weights"][0].clone();
    assert_eq!([&line["weight"], &line["returns_to"]], [50, 80]);
    assert_eq!(line["expires_ms"], line["at_ms"].as_u64().unwrap() + 7_200_000);
    let status = node.request_ok("GET", "/v1/status", "").await;
    assert_eq!(status["regions"][0]["runtime"]["expires_ms"], line["expires_ms"]);

    let reply = node.request_ok("POST", "/v1/weights", &lasting).await;
    assert!(reply.to_string().contains("cancels the return to the weight 80"), "{reply}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn contradictory_weight_requests_are_refused() {
    let node = TestNode::with_traffic().await;
    for (body, expected) in [
        (json!({ "region": "fra", "weight": 5, "percent": 5 }), (400, "bad_request")),
        (json!({ "region": "fra", "weight": 5, "for": "soon" }), (400, "bad_request")),
        (json!({ "region": "fra", "for": "2h" }), (422, "invalid")),
        (json!({ "region": "fra", "percent": 1_001 }), (422, "invalid")),
        (json!({ "region": "ams", "percent": 50 }), (404, "not_found")),
    ] {
        node.request_refused("POST", "/v1/weights", &body.to_string(), expected).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn plain_weight_is_refused_if_every_pool_has_its_own_weights() {
    let node = TestNode::start().await;
    let file =
        traffic_file().replace("id = \"web\"\n", "id = \"web\"\nweights = { fra = 9, iad = 1 }\n");
    node.request_ok("PUT", "/v1/config", &file).await;
    let emergency =
        json!({ "region": "iad", "weight": 5, "for": "1h", "reason": "INC 1", "emergency": true });
    let (status, error) = node.request("POST", "/v1/weights", &emergency.to_string()).await;
    assert_eq!(status, 422, "{error}");
    let commands =
        Vec::from_iter(text(&error["message"]).lines().filter_map(|line| line.strip_prefix("  ")));
    let expected = [
        "gslbctl set-weight iad 5% --for 1h --reason 'INC 1' --emergency",
        "gslbctl set-weight --pool web fra=9 iad=5 --for 1h --reason 'INC 1'",
    ];
    assert_eq!(commands, expected);

    for allowed in [
        json!({ "region": "iad", "percent": 5 }),
        json!({ "region": "iad", "weight": 0 }),
        json!({ "region": "iad" }),
    ] {
        node.request_ok("POST", "/v1/weights", &allowed.to_string()).await;
    }

    let mut file = TrafficFile::extending(file);
    file.pool("api");
    file.endpoint("api-iad-1", "iad").address("192.0.2.22");
    node.request_ok("PUT", "/v1/config", &file.finish()).await;
    node.request_ok("POST", "/v1/weights", r#"{ "region": "iad", "weight": 5 }"#).await;
}
