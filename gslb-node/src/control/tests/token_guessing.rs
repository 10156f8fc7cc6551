//! Tests of invites, the issuing key, and the rate limit on guessing invite tokens.

use super::test_node::TestNode;
use crate::control::http::authenticate::Line;
use axum::body::Body;
use axum::http::Request;
use gslb_identity::{Authority, ClusterKey, NodeKey, token};
use gslb_model::digest::hex;
use serde_json::{Value, json};
use std::time::{Duration, Instant};
use tower::ServiceExt;

/// Sends a join request with a token from an address. Returns the status, the error code and the `Retry-After` value.
async fn ask_with_token(lab: &TestNode, from: &str, token: &str) -> (u16, String, Option<u64>) {
    let request = NodeKey::create().unwrap().request().unwrap();
    let body = json!({ "token": token, "request": request }).to_string();
    let line = Line { from: from.to_owned(), certificate: String::new() };
    let request = Request::builder().method("POST").uri("/join").extension(line);
    let request = request.body(Body::from(body)).unwrap();
    let answer = lab.routes.clone().oneshot(request).await.unwrap();
    let status = answer.status().as_u16();
    let again = answer.headers().get("retry-after").map(|v| v.to_str().unwrap().parse().unwrap());
    let bytes = axum::body::to_bytes(answer.into_body(), 1 << 20).await.unwrap();
    let reply: Value = serde_json::from_slice(&bytes).unwrap();
    (status, reply["code"].as_str().unwrap_or_default().to_owned(), again)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_key_that_cannot_work_does_not_take_the_place_of_one_that_does() {
    let lab = TestNode::start().await;
    let_nodes_sign(&lab).await;
    let before = lab.cluster.state().joining.issuer.clone();
    let key = ClusterKey::load(&lab.dir.path().join("n1")).unwrap().unwrap();
    let sealed = |authority: &Authority, key: &ClusterKey, later: i64| {
        let issuing = authority.make_issuing_key().unwrap();
        let ends_s = issuing.ends_s().unwrap() + later;
        json!({ "sealed": hex(&issuing.seal(key).unwrap()), "ends_s": ends_s })
    };
    let own = Authority::load(lab.dir.path()).unwrap();
    let next = ClusterKey::create().unwrap();
    for (body, word) in [
        (json!({ "sealed": "00", "ends_s": 1 }), "another cluster.key"),
        (sealed(&own, &next, 0), "another cluster.key"),
        (sealed(&Authority::create("lab").unwrap(), &key, 0), "not signed by an authority"),
        (sealed(&own, &key, 9), "its certificate ends at"),
    ] {
        let (status, error) = lab.ask("PUT", "/v1/issuer", &body.to_string()).await;
        assert_eq!(status, 400, "{error}");
        assert!(error["message"].as_str().unwrap().contains(word), "{error}");
    }
    assert_eq!(lab.cluster.state().joining.issuer, before);
    let mut body = sealed(&own, &next, 0);
    body["next_cluster_key"] = hex(&key.seal_next(&next).unwrap()).into();
    let (status, reply) = lab.ask("PUT", "/v1/issuer", &body.to_string()).await;
    assert_eq!(status, 200, "a key for the next cluster.key: {reply}");
}

/// Installs the issuing key with which the nodes sign the certificates of joining nodes.
async fn let_nodes_sign(lab: &TestNode) {
    let authority = Authority::load(lab.dir.path()).unwrap();
    let key = ClusterKey::create().unwrap();
    key.save(&lab.dir.path().join("n1")).unwrap();
    let issuing = authority.make_issuing_key().unwrap();
    let sealed = hex(&issuing.seal(&key).unwrap());
    let body = json!({ "sealed": sealed, "ends_s": issuing.ends_s().unwrap() }).to_string();
    assert_eq!(lab.ask("PUT", "/v1/issuer", &body).await.0, 200);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn an_invite_and_its_end_are_shown_first() {
    let lab = TestNode::start().await;
    let_nodes_sign(&lab).await;
    let invite = json!({ "invite": {
        "name": "n2", "raft": "h:1", "api": "h:2", "sha256": "0f".repeat(32), "for": "1h"
    } });
    let end = json!({ "remove_invite": { "node": "n2", "reason": "INC-9" } });
    for (change, told) in [(invite, "node invite n2"), (end, "node uninvite n2")] {
        let before = lab.cluster.state().revision();
        let (_, plan) = lab.ask("POST", "/v1/plan", &change.to_string()).await;
        assert_eq!(plan["change"], told, "{plan}");
        assert_ne!(plan["settings"]["now"], plan["settings"]["after"], "{plan}");
        assert_eq!(lab.cluster.state().revision(), before, "{told} was only planned");
        let (_, applied) = lab.ask("POST", "/v1/changes", &change.to_string()).await;
        assert_eq!(applied["change"], told, "{applied}");
    }
}

async fn invite(lab: &TestNode, name: &str) -> String {
    let secret = token::generate(name).unwrap();
    let sha256 = hex(&token::sha256(&secret));
    let (raft, api) = (format!("{name}.example:8054"), format!("{name}.example:8053"));
    let body = json!({ "name": name, "raft": raft, "api": api, "sha256": sha256, "for": "1h" });
    lab.done("POST", "/v1/invites", &body.to_string()).await;
    secret
}

/// Guesses tokens until the rate limit applies. Returns the number of guesses that were checked, and the `Retry-After`
/// value.
async fn guess(lab: &TestNode, from: &str) -> (usize, Option<u64>) {
    for guesses in 0..1_000 {
        match ask_with_token(lab, from, &token::generate("n2").unwrap()).await {
            (401, code, None) if code == "unauthorized" => {}
            (429, code, again) if code == "too_many_requests" => return (guesses, again),
            unexpected => panic!("after {guesses} guesses: {unexpected:?}"),
        }
    }
    panic!("the guesses were never rate-limited");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn who_guesses_tokens_is_slowed_down_and_nobody_else_is() {
    let lab = TestNode::start().await;
    let_nodes_sign(&lab).await;
    let (guesser, other) = ("192.0.2.66", "192.0.2.2");
    let (guesses, again) = guess(&lab, guesser).await;
    // The limit allows a burst of 30 guesses, plus two per second.
    assert!(guesses >= 30, "{guesses}");
    assert!(again.is_some_and(|seconds| seconds >= 1), "{again:?}");
    // Even a valid token is rate-limited from that address. Retry if the bucket has refilled enough for one request in
    // the meantime.
    let mut number = 2;
    let secret = loop {
        let secret = invite(&lab, &format!("n{number}")).await;
        guess(&lab, guesser).await;
        match ask_with_token(&lab, guesser, &secret).await {
            (429, ..) => break secret,
            heard => assert!(number < 7, "{heard:?}"),
        }
        number += 1;
    };
    // Other addresses are not affected.
    assert_eq!(ask_with_token(&lab, other, &secret).await.0, 200);
    // The rate limit recovers over time.
    let mut replies = Vec::new();
    let soon = Instant::now() + gslb_slowdown::scaled(Duration::from_secs(20));
    while Instant::now() < soon && !replies.contains(&401) {
        replies.push(ask_with_token(&lab, guesser, "gslb_n2_no").await.0);
        tokio::task::yield_now().await;
    }
    assert!(replies.contains(&401), "{replies:?}");
}
