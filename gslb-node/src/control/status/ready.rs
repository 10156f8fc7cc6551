//! What load balancers and Prometheus ask.

use super::clients::Clients;
use super::own_report::feed_line;
use crate::features::Features;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::IntoResponse;
use gslb_consensus::raft::Role;
use gslb_state::Revision;
use std::fmt::Write as _;
use std::sync::Arc;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// `GET /livez`: the process answers.
pub(crate) async fn live() -> &'static str {
    "ok\n"
}

/// `GET /v1/openapi.json`: this API as an OpenAPI 3.1 document.
pub(crate) async fn openapi() -> impl IntoResponse {
    ([(CONTENT_TYPE, "application/json")], gslb_api::OPENAPI)
}

/// `GET /readyz`: whether this node should be sent queries, line by line.
///
/// `[+]` holds, `[-]` does not and makes it 503, `[!]` does not but is no reason to send queries
/// elsewhere: a node without a leader or behind the others goes on answering.
pub(crate) async fn ready(features: Arc<Features>) -> impl IntoResponse {
    let raft = features.context.cluster.status();
    let (agreed, served) = (features.context.cluster.state().revision(), features.context.served());
    let mut lines = Lines { text: "[+]node ok\n".to_owned(), ready: true };
    match &raft.halted {
        None => lines.add("[+]", "state", "ok"),
        Some(why) => lines.add("[!]", "state", &format!("gets no updates: {why}")),
    }
    // A drained node answers what is still asked of it.
    if features.context.cluster.state().desired_roles.role(features.context.node_id()).drained {
        lines.add("[-]", "drained", "by an operator; to end it: gslbctl node drain NODE --clear");
    }
    if !features.dns.is_open() {
        lines.add("[-]", "dns", "not open yet");
    }
    if served > Revision::default() {
        lines.add("[+]", "serving", &format!("ok, revision {served}"));
    } else {
        lines.add("[-]", "serving", "no revision yet");
    }
    match raft.leader {
        None if raft.role == Role::Observer => match feed_line(&features)
            .and_then(|feed| feed.upstream)
        {
            Some(at) => lines.add("[+]", "feed", &format!("ok, from {at}")),
            None => lines.add("[!]", "feed", "not connected; answering from the last known state"),
        },
        Some(id) => lines.add("[+]", "leader", &format!("ok, node {id}")),
        None => lines.add("[!]", "leader", "none known; answering from the last agreed state"),
    }
    if served >= agreed {
        lines.add("[+]", "sync", "ok");
    } else {
        lines.add("[!]", "sync", &format!("agreed {agreed}, serving {served}"));
    }
    let status = if lines.ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, lines.text)
}

struct Lines {
    text: String,
    ready: bool,
}

impl Lines {
    fn add(&mut self, mark: &str, what: &str, how: &str) {
        self.ready &= mark != "[-]";
        let _ = writeln!(self.text, "{mark}{what} {how}");
    }
}

/// `GET /metrics`: metrics in the text format of Prometheus.
pub(crate) async fn metrics(features: Arc<Features>, clients: Arc<Clients>) -> impl IntoResponse {
    // The scrape reads what this leaves behind.
    clients.answers_now(features.context.cluster.state()).await;
    ([(CONTENT_TYPE, OPEN_METRICS)], features.metrics.encode())
}
