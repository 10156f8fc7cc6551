//! Exchanges hints about bad probes with the other members.

use super::Probes;
use super::routes::responsive_peers;
use crate::context::peers::PEER_TIMEOUT;
use crate::probe::TaskId;
use axum::http::StatusCode;
use bytes::Bytes;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::sleep;

pub(crate) const PEER_PATH: &str = "/v1/probes/hints";
/// Minimum time between two messages to a member.
const SPACING: Duration = Duration::from_millis(100);

/// Sends each hint once, without waiting for a slow member.
pub(crate) async fn send(probes: Arc<Probes>) {
    loop {
        let hints = probes.hints.found.take().await;
        let body = Bytes::from(serde_json::to_vec(&hints).unwrap_or_default());
        for node in responsive_peers(&probes.context) {
            let peer = probes.context.cluster.peer(node);
            let body = body.clone();
            tokio::spawn(async move { peer.post_within(PEER_PATH, body, PEER_TIMEOUT).await });
        }
        sleep(SPACING).await;
    }
}

pub(crate) async fn receive(probes: Arc<Probes>, body: Bytes) -> StatusCode {
    let Ok(hints) = serde_json::from_slice::<Vec<TaskId>>(&body) else {
        return StatusCode::BAD_REQUEST;
    };
    probes.hints.received.add(hints);
    StatusCode::OK
}
