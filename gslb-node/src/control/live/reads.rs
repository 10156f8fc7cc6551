//! Tests that reads share their work, stay narrow, and give way to changes.

use super::test_node::{TestNode, traffic_file};
use crate::context::Operator;
use crate::context::reads::PREVIEWS_MAX;
use axum::body::Body;
use axum::http::Request;
use axum::http::header::ETAG;
use futures::FutureExt;
use gslb_api::MEASUREMENT_HEADER;
use gslb_identity::Peer;
use gslb_test_traffic::TrafficFile;
use serde_json::{Value, json};
use tower::ServiceExt;

/// Starts a node with 20 further names. `outer.g.example` is an alias of the first one.
async fn node_with_many_names() -> TestNode {
    let node = TestNode::start().await;
    node.request_ok("PUT", "/v1/config", &many_names().finish()).await;
    node
}

fn many_names() -> TrafficFile {
    let mut file = TrafficFile::extending(traffic_file());
    for number in 0..20 {
        file.pool(format!("p{number}"));
        file.endpoint(format!("f{number}"), "fra").address(format!("10.1.0.{number}"));
        file.endpoint(format!("i{number}"), "iad").address(format!("10.2.0.{number}"));
        file.name(format!("n{number}.g.example"), format!("p{number}"));
    }
    file.pool("outer");
    file.endpoint("outer-1", "fra").alias("n0.g.example");
    file.name("outer.g.example", "outer");
    file
}

fn drain(target: &str) -> String {
    json!({ "override": { "target": target, "kind": "drain", "reason": "x", "for": "1h" } })
        .to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn narrow_listing_has_the_lines_of_the_whole_one() {
    let node = node_with_many_names().await;
    node.request_ok("POST", "/v1/changes", &drain("f0")).await;

    let all = node.request_ok("GET", "/v1/names", "").await;
    for (query, name) in [("contains=outer", "outer.g.example."), ("pool=p0", "n0.g.example.")] {
        let lines = all["names"].as_array().unwrap().iter();
        let expected: Vec<&Value> = lines.filter(|line| line["name"] == name).collect();
        let narrow = node.request_ok("GET", &format!("/v1/names?{query}"), "").await;
        assert_eq!(expected.len(), 1);
        assert_eq!(narrow["names"], json!(expected), "{query}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn status_is_never_older_than_a_committed_change() {
    let node = node_with_many_names().await;
    for number in 0..5 {
        node.request_ok("GET", "/v1/status", "").await;
        node.request_ok("POST", "/v1/changes", &drain(&format!("f{number}"))).await;
        let status = node.request_ok("GET", "/v1/status", "").await;
        assert_eq!(status["overrides"].as_array().unwrap().len(), number + 1);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn changes_pages_and_metrics_do_not_wait_for_previews() {
    let node = node_with_many_names().await;
    let reads = &node.control.features.context.reads;
    let caller = Operator::leader().principal;
    let mut running = Vec::new();
    for _ in 0..PREVIEWS_MAX {
        running.push(reads.preview_turn(&caller).await.unwrap());
    }
    assert!(reads.preview_turn(&caller).now_or_never().is_none());

    let others = async {
        node.request_ok("POST", "/v1/changes", &drain("f1")).await;
        let mut extended = many_names();
        extended.name("new.g.example", "p0");
        node.request_ok("PUT", "/v1/config", &extended.finish()).await;
        let undo = "/v1/history/newest/undo";
        node.request_ok("POST", &format!("{undo}?dry_run=true"), "").await;
        node.request_ok("POST", undo, "").await;
        for path in ["/v1/status", "/v1/names", "/metrics", "/livez"] {
            assert_eq!(node.request("GET", path, "").await.0, 200, "{path}");
        }
    };
    let file = traffic_file();
    let change = drain("fra");
    let (plan, dry_run, ()) = tokio::join!(
        node.request("POST", "/v1/plan", &change),
        node.request("PUT", "/v1/config?dry_run=true", &file),
        others
    );
    for (status, reply) in [plan, dry_run] {
        assert_eq!((status, &reply["code"]), (429, &json!("busy")), "{reply}");
    }

    running.pop();
    node.request_ok("POST", "/v1/plan", &change).await;
}

/// The result of a conditional request for the status.
struct Polled {
    code: u16,
    tag: String,
    measurement: String,
}

async fn poll_status(node: &TestNode, known_tag: &str) -> Polled {
    let request = Request::get("/v1/status").header("if-none-match", known_tag);
    let request = request.extension(Peer::Admin("ann".into())).body(Body::empty()).unwrap();
    let response = node.routes.clone().oneshot(request).await.unwrap();

    let headers = response.headers();
    Polled {
        code: response.status().as_u16(),
        tag: headers[ETAG].to_str().unwrap().to_owned(),
        measurement: headers[MEASUREMENT_HEADER].to_str().unwrap().to_owned(),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn status_keeps_its_tag_until_its_content_changes() {
    let node = TestNode::with_traffic().await;
    let mut last = poll_status(&node, "none").await;

    // The first replies can differ, because a forecast runs in the background.
    let mut is_confirmed_by_new_measurement = false;
    for _ in 0..200 {
        let next = poll_status(&node, &last.tag).await;
        is_confirmed_by_new_measurement = next.code == 304 && next.measurement != last.measurement;
        last = next;
        if is_confirmed_by_new_measurement {
            break;
        }
    }
    assert!(is_confirmed_by_new_measurement);
    assert_eq!(poll_status(&node, "*").await.code, 304);
    let list = format!("\"other\", {}", last.tag.trim_start_matches("W/"));
    let listed = poll_status(&node, &list).await;
    assert_eq!(listed.code == 304, listed.tag == last.tag);

    node.request_ok("POST", "/v1/changes", &drain("fra")).await;
    assert_eq!(poll_status(&node, &last.tag).await.code, 200);
}
