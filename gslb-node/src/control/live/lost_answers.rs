//! Tests of the guard for answers in use on a real single-node cluster. The node has seen queries for `www`.

use super::test_node::{TestNode, text, traffic_file};
use gslb_identity::Peer;
use serde_json::{Value, json};

/// Returns a traffic file in which `www` has private addresses.
fn private_addresses() -> String {
    traffic_file().replace("192.0.2.11", "10.0.0.11").replace("192.0.2.21", "10.0.0.21")
}

/// Returns the headline of `status` if it reports an unconfirmed loss.
async fn alarm(node: &TestNode) -> Option<String> {
    let status = node.request_ok("GET", "/v1/status", "").await;
    let codes = status["codes"].as_array().unwrap();
    codes.contains(&json!("unconfirmed_loss")).then(|| text(&status["summary"]).to_owned())
}

async fn put(node: &TestNode, params: &str, file: &str) -> Value {
    node.request_ok("PUT", &format!("/v1/config?{params}"), file).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn failover_pool_with_a_forgotten_monitor_is_refused_unless_it_is_stored() {
    let node = TestNode::start().await;
    let forgotten = traffic_file() + "[[monitors]]\nid = \"check\"\nkind = \"icmp\"\n";
    let (status, reply) = node.request("PUT", "/v1/config", &forgotten).await;
    assert!(
        status != 200 && reply.to_string().contains("nothing uses the monitor check"),
        "{reply}"
    );

    let preview = put(&node, "dry_run=true", &traffic_file()).await;
    assert!(
        preview["notes"].to_string().contains("only an operator can fail it over"),
        "{preview}"
    );
    put(&node, "", &traffic_file()).await;
    put(&node, "", &forgotten).await;

    // The undo changes the pool, and restores the unused monitor.
    put(&node, "", &traffic_file().replace("192.0.2.21", "192.0.2.22")).await;
    node.request_ok("POST", "/v1/history/newest/undo", "").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn lost_answers_need_their_own_confirmation() {
    let (node, file) = (TestNode::with_traffic().await, private_addresses());
    let preview = put(&node, "dry_run=true", &file).await;
    assert!(text(&preview["refused"]).ends_with("--accept lost-answers"), "{preview}");
    assert!(put(&node, "dry_run=true&confirm_losses=true", &file).await["refused"].is_null());
    for path in ["/v1/config", "/v1/config?confirmed=true", "/v1/config?one_zone=true"] {
        let message = node.request_refused("PUT", path, &file, (409, "safety_rule")).await;
        for part in [
            "rule protect-answers",
            "gets a private address",
            "add the header `gslb-accept: lost-answers`",
        ] {
            assert!(message.contains(part), "{part}: {message}");
        }
    }
    let no_names = "[[regions]]\nid = \"fra\"\n";
    let path = "/v1/config?confirm_losses=true";
    let message = node.request_refused("PUT", path, no_names, (409, "safety_rule")).await;
    assert!(message.contains("--accept removal=3"), "{message}");

    let role = json!({ "grant": { "role": "operator" } }).to_string();
    node.request_ok("PUT", "/v1/users/bo", &role).await;
    let (status, reply) =
        node.request_as(Some(Peer::User("bo".into())), &[], "PUT", path, &file).await;
    assert_eq!((status, alarm(&node).await), (200, None), "{reply}");
    let state = node.cluster.state();
    let audited = &state.audit.at(text(&reply["revision"]).parse().unwrap()).unwrap().change;
    assert!(audited.ends_with("with --confirm-losses"), "{audited}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn reverts_and_harmless_changes_need_no_confirmation() {
    let node = TestNode::start().await;
    let first = put(&node, "", &private_addresses()).await;
    let restore = format!("/v1/history/{}/restore", text(&first["revision"]));
    for path in ["/v1/history/newest/undo", restore.as_str()] {
        node.apply().await;
        let preview = node.request_ok("POST", &format!("{path}?dry_run=true"), "").await;
        assert!(preview["refused"].is_null() && preview["answers"].is_null(), "{preview}");
        let plan = node.request_ok("POST", &format!("{path}?plan=true"), "").await;
        assert!(plan["refused"].is_null() && plan["answers"]["lost_in_use"] == 1, "{plan}");
        node.request_ok("POST", path, "").await;
        assert_eq!(alarm(&node).await, None);
    }
    // Nobody queries the TXT record that the second file removes.
    for file in [
        traffic_file().replace("ns1 300", "@ 300 TXT x\nns1 300"),
        traffic_file().replace("192.0.2.11", "192.0.2.12"),
    ] {
        assert_eq!(put(&node, "", &file).await["notes"], json!([]));
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn cluster_without_the_rule_warns_until_the_answers_are_back() {
    let (node, file) = (TestNode::with_traffic().await, private_addresses());
    node.request_ok("DELETE", "/v1/rules/protect-answers?reason=x", "").await;
    for params in ["dry_run=true", ""] {
        let reply = put(&node, params, &file).await;
        assert!(reply["refused"].is_null(), "{reply}");
        assert!(reply["notes"].to_string().contains("gslbctl rule add-defaults"), "{reply}");
    }
    let revision = format!("0.{}", node.cluster.state().config_index);
    let headline = alarm(&node).await.unwrap();
    assert!(headline.starts_with(&format!("Apply {revision} by ann broke answers")), "{headline}");
    assert!(headline.ends_with(&format!("gslbctl undo {revision}")), "{headline}");
    // A new apply with other addresses repairs the name. A later confirmed loss does not raise the alarm again.
    put(&node, "", &traffic_file().replace("192.0.2.11", "192.0.2.12")).await;
    assert_eq!(alarm(&node).await, None);
    put(&node, "confirm_losses=true", &file).await;
    assert_eq!(alarm(&node).await, None);

    node.apply().await;
    let added = node.request_ok("POST", "/v1/default-rules", "{}").await;
    assert_eq!(added["change"], "rule add protect-answers");
    node.request_refused("PUT", "/v1/config", &file, (409, "safety_rule")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn undo_that_the_alarm_prints_may_remove_a_name_in_use() {
    let node = TestNode::start().await;
    node.request_ok("DELETE", "/v1/rules/protect-answers?reason=x", "").await;
    let wildcard = traffic_file().replace("www.g.example", "*.g.example");
    put(&node, "", &wildcard).await;
    let hiding = put(&node, "", &wildcard.replace("ns1 300", "www 300 TXT x\nns1 300")).await;
    assert!(alarm(&node).await.unwrap().contains("hidden by the new records"));
    node.request_ok("POST", &format!("/v1/history/{}/undo", text(&hiding["revision"])), "").await;
    assert_eq!(alarm(&node).await, None);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn name_servers_must_keep_naming_a_node() {
    let node = TestNode::with_traffic().await;
    let with_server =
        |address: &str| traffic_file().replace("A 192.0.2.1\n", &format!("A {address}\n"));
    assert_eq!(put(&node, "", &with_server("192.0.2.2")).await["notes"], json!([]));
    put(&node, "", &with_server("127.0.0.1")).await;
    let typo = with_server("127.0.1.1");
    let preview = put(&node, "dry_run=true", &typo).await;
    assert!(text(&preview["refused"]).ends_with("--accept lost-answers"), "{preview}");
    let message = node.request_refused("PUT", "/v1/config", &typo, (409, "safety_rule")).await;
    assert!(message.contains("no name server is a node"), "{message}");
    let reply = put(&node, "confirm_losses=true", &typo).await;
    assert!(reply["notes"].to_string().contains("stop querying 127.0.0.1"), "{reply}");
}
