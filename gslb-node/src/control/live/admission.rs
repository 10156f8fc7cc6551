//! Tests of findings and their acceptance, and of applies that overlap.

use super::test_node::{TestNode, text, traffic_file};
use futures::future::join_all;
use gslb_api::ACCEPT_HEADER;
use gslb_identity::Peer;
use gslb_test_traffic::TrafficFile;
use serde_json::{Value, json};

async fn start(file: &str) -> TestNode {
    let node = TestNode::start().await;
    node.request_ok("PUT", "/v1/config", file).await;
    node.request_ok("POST", "/v1/default-rules", "{}").await;
    node
}

fn drain(target: &str) -> String {
    json!({ "target": target, "kind": "drain", "for": "1h", "reason": "x" }).to_string()
}

/// Returns the flags that a refusal needs, or else its error code. The result is empty for a success.
fn verdict((_, reply): (u16, Value)) -> String {
    let Some(findings) = reply["findings"].as_array() else {
        return text(&reply["code"]).to_owned();
    };
    let flag = |finding: &Value| finding["accept"].as_str().unwrap_or("no flag").to_owned();
    Vec::from_iter(findings.iter().map(flag)).join(",")
}

#[tokio::test]
async fn operator_accepts_a_standby_but_not_the_last_region() {
    let node = start(&traffic_file().replace("id = \"iad\"", "id = \"iad\"\nweight = 0")).await;
    node.request_ok("PUT", "/v1/users/bob", r#"{"grant": {"role": "operator"}}"#).await;
    for (target, codes, expected) in [
        ("fra", "", "standby-only"),
        ("fra", "standby", "bad_request"),
        ("fra", "standby-only", ""),
        ("iad", "standby-only", "last-region"),
        ("iad", "last-region", "forbidden"),
    ] {
        let (bob, headers) = (Some(Peer::User("bob".into())), [(ACCEPT_HEADER, codes)]);
        let reply = node.request_as(bob, &headers, "POST", "/v1/overrides", &drain(target)).await;
        assert_eq!(verdict(reply), expected, "{target} {codes}");
    }
    assert!(
        node.cluster
            .state()
            .audit
            .entries
            .iter()
            .any(|it| it.change.ends_with("--accept standby-only"))
    );
}

#[tokio::test]
async fn short_force_down_ends_its_authors_drain_only_if_accepted() {
    let node = start(&traffic_file()).await;
    node.request_ok("POST", "/v1/overrides", &drain("fra")).await;
    let toggle = json!({ "target": "fra", "kind": "force_down", "for": "10m", "reason": "x" });
    for (codes, expected) in [("", "ends-drain"), ("ends-drain", "")] {
        let (ann, headers) = (Some(Peer::Admin("ann".into())), [(ACCEPT_HEADER, codes)]);
        let reply =
            node.request_as(ann, &headers, "POST", "/v1/overrides", &toggle.to_string()).await;
        assert_eq!(verdict(reply), expected);
    }
}

#[tokio::test]
async fn removal_needs_its_count_except_in_a_recent_undo() {
    let without = traffic_file().replace("www.g.", "old.g.");
    let node = start(&traffic_file()).await;
    for (codes, expected) in
        [("lost-answers", "removal=1"), ("removal=2", "removal=1"), ("removal=1", "")]
    {
        assert_eq!(verdict(node.accepting(codes, "PUT", "/v1/config", &without).await), expected);
    }
    node.apply().await;
    node.request_ok("POST", "/v1/history/newest/undo", "").await;
}

#[tokio::test]
async fn rename_does_not_end_a_drain_silently() {
    for (target, from, to) in [("web-fra-1", "web-fra-1", "new"), ("fra", "\"fra\"", "\"eu\"")] {
        let (node, file) = (start(&traffic_file()).await, traffic_file());
        node.request_ok("POST", "/v1/overrides", &drain(target)).await;
        for (file, codes, expected) in [
            (file.replace("web-iad-1", "other"), "", ""),
            (file.replace(from, to), "", "ends-drain"),
            (file.replace(from, to), "ends-drain", ""),
        ] {
            assert_eq!(verdict(node.accepting(codes, "PUT", "/v1/config", &file).await), expected);
        }
    }
}

#[tokio::test]
async fn apply_does_not_switch_the_active_site_silently() {
    let file = traffic_file().replace("\"failover\"", "\"failover\"\nresume = \"manual\"");
    let mut file =
        TrafficFile::extending(file.replace("id = \"web\"", "id = \"web\"\nmonitor = \"m\""));
    file.monitor("m", "push");
    let file = file.finish();
    let node = start(&file).await;
    let check = async |from, to| {
        verdict(node.accepting("", "PUT", "/v1/config?dry_run=true", &file.replace(from, to)).await)
    };
    node.report_down(&[]).await;
    assert_eq!(check("\"fra\", \"iad\"", "\"iad\", \"fra\"").await, "switches-site");
    for (from, to) in [("\"web\"", "\"db\""), ("\"fra\"", "\"eu\""), ("2.11", "2.12")] {
        assert_eq!(check(from, to).await, "", "{to}");
    }
    let reordered = file.replace("\"fra\", \"iad\"", "\"iad\", \"fra\"");
    let (_, switched) = node.accepting("switches-site", "PUT", "/v1/config", &reordered).await;
    let undo = format!("/v1/history/{}/undo", text(&switched["revision"]));
    assert_eq!(verdict(node.accepting("", "POST", &undo, "").await), "");
    node.report_down(&["web-fra-1"]).await;
    node.report_down(&[]).await;
    assert_eq!(check("\"web\"", "\"db\"").await, "switches-site");
    assert_eq!(check("2.21", "2.22").await, "");

    // The clients are in `iad` because of the failover, so this apply makes no switch that an undo could reverse.
    let applied = node.request_ok("PUT", "/v1/config", &reordered).await;
    node.request_ok("POST", "/v1/regions/fra/resume", r#"{ "reason": "x"}"#).await;
    node.request_refused("POST", "/v1/history/newest/undo", "", (409, "conflict")).await;
    let by_revision = format!("/v1/history/{}/undo", applied["revision"].as_str().unwrap());
    assert_eq!(verdict(node.accepting("", "POST", &by_revision, "").await), "switches-site");
}

#[tokio::test]
async fn simultaneous_applies_are_checked_against_each_other() {
    let node = start(&traffic_file()).await;
    let apply_zone = async |number| {
        let mut file = TrafficFile::default();
        file.zone(format!("z{number}.example"))
            .records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns.example.\n");
        let grant =
            json!({ "grant": { "role": "operator", "zones": [format!("z{number}.example")] } });
        node.request_ok("PUT", &format!("/v1/users/u{number}"), &grant.to_string()).await;
        let (user, path) =
            (Peer::User(format!("u{number}")), format!("/v1/config?zone=z{number}.example"));
        node.request_as(Some(user), &[], "PUT", &path, &file.finish()).await.1
    };
    let replies = join_all((0..8).map(apply_zone)).await;
    assert!(
        replies.iter().all(|reply| reply["changes"].as_array().map(Vec::len) == Some(1)),
        "{replies:?}"
    );
    assert_eq!(node.cluster.state().config.zones.len(), 9);

    let files = ["2.12", "2.13"].map(|host| traffic_file().replace("2.11", host));
    let replies =
        join_all(files.iter().map(|file| node.request_ok("PUT", "/v1/config", file))).await;
    let follows = |one: usize, other: usize| replies[one]["compared"] == replies[other]["revision"];
    assert!(follows(0, 1) || follows(1, 0), "{replies:?}");
}
