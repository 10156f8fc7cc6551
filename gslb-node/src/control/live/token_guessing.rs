//! Tests of invites, the issuing key, and the rate limit on guessing invite tokens.

use super::test_node::TestNode;
use crate::context::caller::ConnectionInfo;
use axum::body::Body;
use axum::http::Request;
use gslb_identity::{Authority, ClusterKey, NodeKey, token};
use gslb_model::digest::hex;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tower::ServiceExt;

/// Sends a join request with a token from an address. Returns the status, the error code and the `Retry-After` value.
async fn join_with_token(node: &TestNode, from: &str, token: &str) -> (u16, String, Option<u64>) {
    let request = NodeKey::create().unwrap().request().unwrap();
    let body = json!({ "token": token, "request": request }).to_string();
    let connection = ConnectionInfo { from: from.to_owned(), certificate: String::new() };
    let request = Request::builder().method("POST").uri("/join").extension(connection);
    let request = request.body(Body::from(body)).unwrap();
    let response = node.routes.clone().oneshot(request).await.unwrap();
    let status = response.status().as_u16();
    let retry_after =
        response.headers().get("retry-after").map(|v| v.to_str().unwrap().parse().unwrap());
    let bytes = axum::body::to_bytes(response.into_body(), 1 << 20).await.unwrap();
    let reply: Value = serde_json::from_slice(&bytes).unwrap();
    (status, reply["code"].as_str().unwrap_or_default().to_owned(), retry_after)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn unusable_issuing_key_is_rejected() {
    let node = TestNode::start().await;
    install_issuing_key(&node).await;
    let before = node.cluster.state().joining.issuer.clone();
    let key = ClusterKey::load(&node.dir.path().join("n1")).unwrap().unwrap();
    let sealed = |authority: &Authority, key: &ClusterKey, later: i64| {
        let issuing = authority.make_issuing_key().unwrap();
        let ends_s = issuing.expires_at_s().unwrap() + later;
        json!({ "sealed": hex(&issuing.seal(key).unwrap()), "ends_s": ends_s })
    };
    let own = Authority::load(node.dir.path()).unwrap();
    let next = ClusterKey::create().unwrap();
    for (body, word) in [
        (json!({ "sealed": "00", "ends_s": 1 }), "another cluster.key"),
        (sealed(&own, &next, 0), "another cluster.key"),
        (sealed(&Authority::create("lab").unwrap(), &key, 0), "not signed by an authority"),
        (sealed(&own, &key, 9), "its certificate ends at"),
    ] {
        let (status, error) = node.request("PUT", "/v1/issuer", &body.to_string()).await;
        assert_eq!(status, 400, "{error}");
        assert!(error["message"].as_str().unwrap().contains(word), "{error}");
    }
    assert_eq!(node.cluster.state().joining.issuer, before);
    let mut body = sealed(&own, &next, 0);
    body["next_cluster_key"] = hex(&key.seal_next(&next).unwrap()).into();
    let (status, reply) = node.request("PUT", "/v1/issuer", &body.to_string()).await;
    assert_eq!(status, 200, "a key for the next cluster.key: {reply}");
}

/// Installs the issuing key with which the nodes sign the certificates of joining nodes.
async fn install_issuing_key(node: &TestNode) {
    let authority = Authority::load(node.dir.path()).unwrap();
    let key = ClusterKey::create().unwrap();
    key.save(&node.dir.path().join("n1")).unwrap();
    let issuing = authority.make_issuing_key().unwrap();
    let sealed = hex(&issuing.seal(&key).unwrap());
    let body = json!({ "sealed": sealed, "ends_s": issuing.expires_at_s().unwrap() }).to_string();
    assert_eq!(node.request("PUT", "/v1/issuer", &body).await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn invite_and_uninvite_can_be_planned() {
    let node = TestNode::start().await;
    install_issuing_key(&node).await;
    let invite = json!({ "invite": {
        "name": "n2", "raft": "h:1", "api": "h:2", "sha256": "0f".repeat(32), "for": "1h"
    } });
    let end = json!({ "remove_invite": { "node": "n2", "reason": "INC-9" } });
    for (change, summary) in [(invite, "node invite n2"), (end, "node uninvite n2")] {
        let before = node.cluster.state().revision();
        let (_, plan) = node.request("POST", "/v1/plan", &change.to_string()).await;
        assert_eq!(plan["change"], summary, "{plan}");
        assert_ne!(plan["settings"]["now"], plan["settings"]["after"], "{plan}");
        assert_eq!(node.cluster.state().revision(), before, "{summary} was only planned");
        let (_, applied) = node.request("POST", "/v1/changes", &change.to_string()).await;
        assert_eq!(applied["change"], summary, "{applied}");
    }
}

async fn invite(node: &TestNode, name: &str) -> String {
    let secret = token::generate(name).unwrap();
    let sha256 = hex(&token::sha256(&secret));
    let (raft, api) = (format!("{name}.example:8054"), format!("{name}.example:8053"));
    let body = json!({ "name": name, "raft": raft, "api": api, "sha256": sha256, "for": "1h" });
    node.request_ok("POST", "/v1/invites", &body.to_string()).await;
    secret
}

/// Guesses tokens until the rate limit applies. Returns the number of guesses that were checked, and the `Retry-After`
/// value.
async fn guess(node: &TestNode, from: &str) -> (usize, Option<u64>) {
    for guesses in 0..1_000 {
        match join_with_token(node, from, &token::generate("n2").unwrap()).await {
            (401, code, None) if code == "unauthorized" => {}
            (429, code, retry_after) if code == "too_many_requests" => {
                return (guesses, retry_after);
            }
            unexpected => panic!("after {guesses} guesses: {unexpected:?}"),
        }
    }
    panic!("the guesses were never rate-limited");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn token_guessing_is_rate_limited_per_address() {
    let node = TestNode::start().await;
    install_issuing_key(&node).await;
    let (guesser, other) = ("192.0.2.66", "192.0.2.2");
    let (guesses, retry_after) = guess(&node, guesser).await;
    // The limit allows a burst of 30 guesses, plus two per second.
    assert!(guesses >= 30, "{guesses}");
    assert!(retry_after.is_some_and(|seconds| seconds >= 1), "{retry_after:?}");
    // The rate limit must also refuse a valid token from the address that sent the guesses. One request may get through
    // because the token bucket has refilled in the meantime. In that case, retry with a new invite.
    let mut number = 2;
    let secret = loop {
        let secret = invite(&node, &format!("n{number}")).await;
        guess(&node, guesser).await;
        match join_with_token(&node, guesser, &secret).await {
            (429, ..) => break secret,
            reply => assert!(number < 7, "{reply:?}"),
        }
        number += 1;
    };
    // Other addresses are not affected.
    assert_eq!(join_with_token(&node, other, &secret).await.0, 200);
    // The rate limit recovers over time.
    let mut replies = Vec::new();
    let deadline = Instant::now() + gslb_slowdown::scaled(Duration::from_secs(20));
    while Instant::now() < deadline && !replies.contains(&401) {
        replies.push(join_with_token(&node, guesser, "gslb_n2_no").await.0);
        tokio::task::yield_now().await;
    }
    assert!(replies.contains(&401), "{replies:?}");
}

#[tokio::test]
async fn stored_token_may_look_like_an_id_token() {
    let (node, secret) = (TestNode::start().await, "gslb_job_a.b.c");
    let body = json!({ "name": "job", "sha256": hex(&token::sha256(secret)), "grant": { "role": "viewer" } });
    node.request_ok("POST", "/v1/tokens", &body.to_string()).await;
    for (text, expected) in [(secret, 200), ("gslb_job_a.b.d", 401)] {
        let header = format!("Bearer {text}");
        let (status, reply) =
            node.request_as(None, &[("authorization", &header)], "GET", "/v1/whoami", "").await;
        assert_eq!(status, expected, "{reply}");
    }
}
