//! Tests of the configuration history and rollbacks on a real single-node cluster.

use super::apps::app;
use super::test_node::{TestNode, text, traffic_file};
use gslb_identity::Peer;
use serde_json::json;

/// A traffic file without any names. Applying it removes the name `www.g.example`, for which the test node has recorded
/// queries.
const OTHER: &str = "[[regions]]\nid = \"fra\"\n";

async fn revision(node: &TestNode, path: &str, body: &str) -> String {
    let method = if path.starts_with("/v1/config") { "PUT" } else { "POST" };
    let reply = node.request_ok(method, path, body).await;
    text(&reply["revision"]).to_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn removing_queried_names_needs_confirmation() {
    let node = TestNode::with_traffic().await;
    let (_, dry) = node.request("PUT", "/v1/config?dry_run=true", OTHER).await;
    let lost = json!({ "name": "www.g.example.", "queries": 30.0 });
    assert_eq!((&dry["removal"]["names"], &dry["removal"]["queried"]), (&json!(3), &json!([lost])));
    assert!(dry["findings"][0]["accept"] == "removal=3", "{dry}");
    let message = node.request_refused("PUT", "/v1/config", OTHER, (409, "safety_rule")).await;
    for part in ["3 of 3 names", "30 queries a second", "zone g.example.", "--accept removal=3"] {
        assert!(message.contains(part), "{part}: {message}");
    }
    for path in ["/v1/config?confirmed=true", "/v1/config?override_safety=true&reason=x"] {
        revision(&node, path, OTHER).await;
        node.apply().await;
    }
    // Without the safety rule, the removal needs no confirmation.
    node.request_ok("DELETE", "/v1/rules/max-removal?reason=x", "").await;
    revision(&node, "/v1/config", OTHER).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn apply_is_listed_compared_undone_and_restored() {
    let node = TestNode::start().await;
    let first = revision(&node, "/v1/config?reason=CHG-1", &traffic_file()).await;
    let exported = async || {
        let (_, export) = node.request("GET", "/v1/config", "").await;
        // Skip the first line, which contains the revision.
        text(&export).split_once('\n').unwrap().1.to_owned()
    };
    let export = exported().await;
    let second = revision(&node, "/v1/config?confirmed=true", OTHER).await;
    let (_, diff) =
        node.request("GET", &format!("/v1/history/diff?from={first}&to={second}"), "").await;
    let paths: Vec<&str> =
        diff["changes"].as_array().unwrap().iter().map(|change| text(&change["path"])).collect();
    assert_eq!(paths[..2], ["zones[g.example.]", "regions[fra]"], "{diff}");
    let (_, dry) = node.request("POST", "/v1/history/newest/undo?dry_run=true", "").await;
    assert_eq!((&dry["dry_run"], dry["changes"].as_array().unwrap().len()), (&json!(true), 6));
    assert!(text(&dry["notes"][0]).starts_with("this undoes what ann applied at"), "{dry}");
    let viewer = Some(Peer::User("bo".to_owned()));
    let role = json!({ "grant": { "role": "viewer" } }).to_string();
    node.request_ok("PUT", "/v1/users/bo", &role).await;
    let (status, _) = node.request_as(viewer, &[], "POST", "/v1/history/newest/undo", "").await;
    assert_eq!(status, 403);
    let back = revision(&node, "/v1/history/newest/undo?reason=INC-7", "").await;
    assert_eq!(exported().await, export);
    let (_, history) = node.request("GET", "/v1/history", "").await;
    let field = |n: usize, key: &str| text(&history["applied"][n][key]).to_owned();
    assert_eq!(
        [field(0, "revision"), field(0, "command")],
        [back.clone(), format!("undo {second}")]
    );
    assert_eq!([field(1, "undone"), field(2, "reason")], [back, "CHG-1".to_owned()]);
    let restored = format!("/v1/history/{second}/restore");
    node.request_refused("POST", &restored, "", (409, "safety_rule")).await;
    revision(&node, &format!("{restored}?confirmed=true"), "").await;
    let index = first.split_once('.').unwrap().1;
    revision(&node, &format!("/v1/history/{index}/restore"), "").await;
    assert_eq!(exported().await, export);
    let undone = format!("/v1/history/{second}/undo");
    for (path, status) in [
        ("/v1/history/0.1/undo", 404),
        ("/v1/history/0.999999/restore", 404),
        ("/v1/history/yesterday/restore", 400),
        (undone.as_str(), 409),
        ("/v1/history/newest/undo?expect=1", 409),
    ] {
        assert_eq!(node.request("POST", path, "").await.0, status, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn preview_reports_reverted_changes_of_others() {
    let node = TestNode::start().await;
    let exported = revision(&node, "/v1/config", &traffic_file()).await;
    let weights = |fra: u16, iad: u16| {
        let replacement = |id: &str, weight| {
            (format!("id = \"{id}\"\n"), format!("id = \"{id}\"\nweight = {weight}\n"))
        };
        let [(a, b), (c, d)] = [replacement("fra", fra), replacement("iad", iad)];
        traffic_file().replacen(&a, &b, 1).replacen(&c, &d, 1)
    };
    let bo = || Some(Peer::Admin("bo".to_owned()));
    let path = "/v1/config?reason=CHG-7";
    let (status, reply) = node.request_as(bo(), &[], "PUT", path, &weights(40, 100)).await;
    assert_eq!(status, 200, "{reply}");
    let path = format!("/v1/config?dry_run=true&exported={exported}");
    let taken_back = async |peer, file: &str| {
        let (_, dry) = node.request_as(peer, &[], "PUT", &path, file).await;
        let first = dry.get("takes_back").and_then(|list| list.get(0)).cloned().unwrap_or_default();
        [&first["path"], &first["actor"], &first["reason"]]
            .map(|value| value.as_str().unwrap_or("").to_owned())
    };
    let ann = || Some(Peer::Admin("ann".to_owned()));
    let file = weights(100, 50);
    assert_eq!(taken_back(ann(), &file).await, ["regions[fra]", "bo", "CHG-7"]);
    assert_eq!(taken_back(bo(), &file).await, ["", "", ""], "bo made the change");
    assert_eq!(
        taken_back(ann(), &weights(40, 50)).await,
        ["", "", ""],
        "the file contains the same change"
    );

    let path = format!("/v1/config?exported={exported}");
    let (status, refusal) = node.request_as(ann(), &[], "PUT", &path, &file).await;
    let current = text(&reply["revision"]);
    assert!(status == 409 && refusal.to_string().contains("regions[fra] by bo"), "{refusal}");
    assert!(refusal.to_string().contains(&format!("--expect {current}")), "{refusal}");
    let accepted = revision(&node, &format!("{path}&expect={current}"), &file).await;
    let recorded = node.cluster.state().applied.at(accepted.parse().unwrap()).unwrap().exported;
    assert_eq!(recorded, exported.parse().ok());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_needs_a_revision_only_after_a_change_of_traffic() {
    const NEWEST: &str = "/v1/history/newest/undo";
    let node = TestNode::start().await;
    let first = revision(&node, "/v1/config", &traffic_file()).await;
    let moved = traffic_file().replace("2.21", "2.22");
    let assert_refused = async |apply: &str| {
        let (status, reply) = node.request("POST", NEWEST, "").await;
        let command = format!("To undo the apply, pass its revision {apply}");
        assert!(status == 409 && reply.to_string().contains(&command), "{reply}");
    };

    revision(&node, "/v1/config", &moved).await;
    let token = json!({ "name": "ci", "sha256": "0".repeat(64), "grant": { "role": "viewer" } });
    node.request_ok("POST", "/v1/tokens", &token.to_string()).await;
    revision(&node, NEWEST, "").await;
    assert_refused(&first).await;

    let drain = json!({ "target": "iad", "kind": "drain", "reason": "x", "for": "1h" });
    let drill = json!({ "drill": { "region": "iad", "for": "1h", "reason": "x" } });
    let apply = revision(&node, "/v1/config", &moved).await;
    node.request_ok("POST", "/v1/overrides", &drain.to_string()).await;
    assert_refused(&apply).await;
    node.request_ok("DELETE", "/v1/overrides/iad", "").await;
    revision(&node, &format!("/v1/history/{apply}/undo"), "").await;

    let apply = revision(&node, "/v1/config", &moved).await;
    node.request_ok("POST", "/v1/changes", &drill.to_string()).await;
    assert_refused(&apply).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_names_the_owner_of_a_restored_override() {
    let node = TestNode::start().await;
    node.apply().await;
    let drain = json!({ "target": "fra", "kind": "drain", "reason": "CHG-1", "for": "1h" });
    node.request_ok("POST", "/v1/overrides", &drain.to_string()).await;
    let cleared = node.request_ok("DELETE", "/v1/overrides/fra", "").await;
    let path = format!("/v1/history/{}/undo", text(&cleared["revision"]));
    let undone = node.request_ok("POST", &path, "").await;
    assert!(text(&undone["changes"][0]["lines"][1]).contains("by ann: "), "{undone}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_of_an_app_needs_a_revision_after_a_drain_of_its_region() {
    const NEWEST: &str = "/v1/history/newest/undo?app=shop";
    let node = TestNode::with_traffic().await;
    let drain = |target| {
        json!({ "target": target, "kind": "drain", "reason": "x", "for": "1h" }).to_string()
    };
    for host in [1, 2] {
        node.request_ok("PUT", "/v1/apps/shop", &app("shop", host).to_string()).await;
    }
    node.request_ok("POST", "/v1/overrides", &drain("web-fra-1")).await;
    node.request_ok("POST", NEWEST, "").await;

    node.request_ok("PUT", "/v1/apps/shop", &app("shop", 3).to_string()).await;
    node.request_ok("POST", "/v1/overrides", &drain("fra")).await;
    let message = node.request_refused("POST", NEWEST, "", (409, "conflict")).await;
    assert!(message.contains("by ann: drain region fra"), "{message}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_of_another_users_apply_needs_a_revision() {
    const NEWEST: &str = "/v1/history/newest/undo";
    let node = TestNode::start().await;
    let own = revision(&node, "/v1/config", &traffic_file()).await;
    let bo = || Some(Peer::Admin("bo".to_owned()));
    let moved = traffic_file().replace("2.21", "2.22");
    let (_, other) = node.request_as(bo(), &[], "PUT", "/v1/config", &moved).await;

    let message = node.request_refused("POST", NEWEST, "", (409, "conflict")).await;
    let other = format!("To undo the apply by bo, pass its revision {}", text(&other["revision"]));
    assert!(message.ends_with(&format!("), pass its revision {own}\n{other}")), "{message}");
    assert_eq!(node.request_as(bo(), &[], "POST", NEWEST, "").await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_after_an_own_refused_apply_needs_a_revision() {
    const NEWEST: &str = "/v1/history/newest/undo";
    let node = TestNode::with_traffic().await;
    let good = revision(&node, "/v1/config", &traffic_file().replace("2.21", "2.22")).await;
    node.request_refused("PUT", "/v1/config", OTHER, (409, "safety_rule")).await;
    let message = node.request_refused("POST", NEWEST, "", (409, "conflict")).await;
    assert!(message.starts_with("your last apply failed"), "{message}");
    assert!(message.ends_with(&format!("pass its revision {good}")), "{message}");

    // Neither an earlier failure, a preview nor another user's failure makes an undo ambiguous.
    revision(&node, "/v1/config", &traffic_file().replace("2.21", "2.23")).await;
    node.request_ok("PUT", "/v1/config?dry_run=true", OTHER).await;
    let bo = Some(Peer::Admin("bo".to_owned()));
    assert_eq!(node.request_as(bo, &[], "PUT", "/v1/config", OTHER).await.0, 409);
    node.request_ok("POST", NEWEST, "").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn export_may_change_a_hotfix_once_it_was_applied_with_it() {
    let node = TestNode::start().await;
    let file = |host: u8| {
        traffic_file().replacen("ns1 300", &format!("mail 300 A 198.51.100.{host}\nns1 300"), 1)
    };
    let path = format!("/v1/config?exported={}", revision(&node, "/v1/config", &file(20)).await);
    let bo = Some(Peer::Admin("bo".to_owned()));
    assert_eq!(node.request_as(bo, &[], "PUT", "/v1/config", &file(27)).await.0, 200);
    node.request_refused("PUT", &path, &file(28), (409, "conflict")).await;

    assert_eq!(node.request_ok("PUT", &path, &file(27)).await["changes"], json!([]));
    for stale in [file(20), traffic_file()] {
        node.request_refused("PUT", &path, &stale, (409, "conflict")).await;
    }
    node.request_ok("PUT", &path, &file(28)).await;
}
