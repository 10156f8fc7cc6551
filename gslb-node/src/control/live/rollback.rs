//! Tests of the API for automatic rollbacks on a real single-node cluster.

use super::test_node::{TestNode, text, traffic_file};
use serde_json::json;

const TRY_OUT: &str = "/v1/config?rollback_after=10m";

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn deadline_is_reported_until_the_change_is_confirmed() {
    let node = TestNode::with_traffic().await;
    let unchanged = node.request_ok("PUT", TRY_OUT, &traffic_file()).await;
    assert!(unchanged["rollback"].is_null(), "{unchanged}");
    let next = traffic_file().replace("2.21", "2.22");
    node.request_refused("PUT", "/v1/config?rollback_after=10", &next, (400, "bad_request")).await;
    let applied = node.request_ok("PUT", TRY_OUT, &next).await;
    let (revision, rollback) = (text(&applied["revision"]), &applied["rollback"]);
    assert_eq!(rollback["deadline_ms"], rollback["since_ms"].as_u64().unwrap() + 600_000);
    let status = node.request_ok("GET", "/v1/status", "").await;
    assert_eq!(&status["rollback"], rollback);
    assert!(text(&status["summary"]).contains(&format!("rollback of {revision} at 2")), "{status}");

    let message =
        node.request_refused("PUT", "/v1/config", &traffic_file(), (409, "conflict")).await;
    assert!(message.contains(&format!("gslbctl confirm {revision}")), "{message}");
    let preview = node.request_ok("PUT", "/v1/config?plan=true", &traffic_file()).await;
    assert!(preview["refused"] == message && preview["plan"].is_object(), "{preview}");

    let confirm = format!("/v1/history/{revision}/confirm");
    let confirmed = node.request_ok("POST", &confirm, "{}").await;
    assert_eq!(confirmed["change"], format!("confirm {revision}"));
    assert_eq!(node.request_ok("POST", &confirm, "{}").await["change"], "no changes");
    node.request_refused("POST", "/v1/history/1/confirm", "{}", (404, "not_found")).await;
    node.apply().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_of_an_unconfirmed_change_passes_a_freeze_and_the_removal_rule() {
    let node = TestNode::start().await;
    let applied = node.request_ok("PUT", TRY_OUT, &traffic_file()).await;
    let freeze = json!({ "rule": "freeze 0/99999999999999", "reason": "x" });
    node.request_ok("PUT", "/v1/rules/frozen", &freeze.to_string()).await;
    let undone = node.request_ok("POST", "/v1/history/newest/undo", "").await;
    let note = format!("{} no longer waits for confirmation", text(&applied["revision"]));
    assert!(undone["notes"].as_array().unwrap().contains(&json!(note)), "{undone}");
    let history = node.request_ok("GET", "/v1/history", "").await;
    let summary = text(&history["applied"][0]["summary"]);
    assert!(summary.starts_with("removed zone g.example., 2 regions"), "{summary}");
}
