//! Handlers for liveness, readiness, metrics and the OpenAPI document.

use super::clients::Clients;
use super::own_report::feed_line;
use crate::context::Context;
use crate::context::consistency::has_lost_quorum;
use crate::context::text::node_name;
use crate::features::Features;
use axum::http::StatusCode;
use axum::http::header::CONTENT_TYPE;
use axum::response::{IntoResponse, Response};
use gslb_api::QUORUM_HEADER;
use gslb_consensus::raft::{Acceptance, Role};
use gslb_state::Revision;
use std::fmt::Write as _;
use std::sync::Arc;

const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// Handles the operation `GetLiveness`.
pub(crate) async fn live(context: Arc<Context>) -> Response {
    let is_full_member = !context.cluster.is_observer() && !context.identity.witness;
    let has_quorum = is_full_member && !has_lost_quorum(&context.cluster.status());
    (has_quorum.then_some([(QUORUM_HEADER, "1")]), "ok\n").into_response()
}

/// Handles the operation `GetOpenApi`.
pub(crate) async fn openapi() -> Response {
    ([(CONTENT_TYPE, "application/json")], gslb_api::OPENAPI).into_response()
}

/// Handles the operation `GetReadiness`.
///
/// `[+]` marks a check that passed, and `[-]` a failure that makes the status 503. `[!]` marks a failure that does not
/// affect readiness: a node that has no leader or lags behind keeps answering queries. A witness is ready
/// once it has joined the cluster.
pub(crate) async fn ready(features: Arc<Features>) -> Response {
    let raft = features.context.cluster.status();
    let (committed, served) =
        (features.context.cluster.state().revision(), features.context.served());
    let mut lines = ReadinessReport { text: "[+]node ok\n".to_owned(), ready: true };
    match &raft.halted {
        None if raft.disk.hangs() => lines.add("[!]", "state", "the disk hangs"),
        None => lines.add("[+]", "state", "ok"),
        Some(reason) if raft.role == Role::Stopped && raft.leader.is_some() => {
            lines.add("[!]", "state", &format!("is updated only in memory: {reason}"));
        }
        Some(reason) => lines.add("[!]", "state", &format!("gets no updates: {reason}")),
    }
    // A drained node reports that it is not ready, but still answers the queries that reach it.
    if features.context.cluster.state().desired_roles.role(features.context.node_id()).drained {
        lines.add("[-]", "drained", "by an operator; to end it: gslbctl node drain NODE --clear");
    }
    let is_witness = features.context.identity.witness;
    if !is_witness && !features.dns.is_open() {
        let reason = match features.context.cluster.acceptance() {
            Acceptance::Accepted if !features.context.cluster.is_founding() => "not open yet",
            Acceptance::Accepted | Acceptance::Unconfirmed => {
                "not open yet: waiting for another initial member, or for a configuration"
            }
            Acceptance::Stranger => {
                "not open: this node has lost its data directory; see gslbctl node readmit or, without a quorum, \
                 gslbctl cluster take-over"
            }
            Acceptance::Retired => "not open: an admin has replaced this data directory",
        };
        // An installer waits for the first node before it starts the second. A pod may have lost its volume instead.
        let is_first =
            features.context.cluster.is_founding() && !features.context.identity.is_copy();
        lines.add(if is_first { "[!]" } else { "[-]" }, "dns", reason);
    }
    let duty = if is_witness { "witness" } else { "serving" };
    if served > Revision::default() {
        lines.add("[+]", duty, &format!("ok, revision {served}"));
    } else {
        let is_stranger = features.context.cluster.acceptance() == Acceptance::Stranger;
        let advice = if is_stranger { "; see gslbctl node readmit" } else { "" };
        lines.add("[-]", duty, &format!("no revision yet{advice}"));
    }
    match raft.leader {
        None if raft.role == Role::Observer => match feed_line(&features)
            .and_then(|feed| feed.upstream)
        {
            Some(upstream) => lines.add("[+]", "feed", &format!("ok, from {upstream}")),
            None => lines.add("[!]", "feed", "not connected; answering from the last known state"),
        },
        Some(id) => {
            let leader = node_name(&features.context.cluster.state(), id);
            lines.add("[+]", "leader", &format!("ok, node {leader}"))
        }
        None if is_witness || !features.dns.is_open() => lines.add("[!]", "leader", "none known"),
        None => lines.add("[!]", "leader", "none known; answering from the last committed state"),
    }
    if served >= committed {
        lines.add("[+]", "sync", "ok");
    } else {
        lines.add("[!]", "sync", &format!("committed {committed}, serving {served}"));
    }
    let status = if lines.ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, lines.text).into_response()
}

struct ReadinessReport {
    text: String,
    ready: bool,
}

impl ReadinessReport {
    fn add(&mut self, mark: &str, check: &str, detail: &str) {
        self.ready &= mark != "[-]";
        let _ = writeln!(self.text, "{mark}{check} {detail}");
    }
}

/// Handles the operation `GetMetrics`.
pub(crate) async fn metrics(features: Arc<Features>, clients: Arc<Clients>) -> Response {
    // Refresh the cached client shares, which the scrape reads.
    if !features.context.identity.witness {
        clients.current_answers().await;
    }
    ([(CONTENT_TYPE, OPEN_METRICS)], features.metrics.encode()).into_response()
}
