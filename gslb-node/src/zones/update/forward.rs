//! Forwards updates from an observer, which has no TSIG keys, to a member. The update and the signed response are
//! passed on unchanged (RFC 2136 6).

use super::{UpdateOutcome, process};
use crate::context::{ApiError, Context, Result};
use crate::zones::requests::reply;
use axum::body::Bytes;
use axum::{Extension, Json};
use gslb_data_path::wire::code::rcode;
use gslb_identity::Peer;
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use std::sync::Arc;

pub(crate) const PEER_PATH: &str = "/v1/dns-update";

#[derive(Serialize, Deserialize)]
struct Forwarded {
    message: Vec<u8>,
    source: IpAddr,
}

/// Sends an update to the upstream node, which may itself be an observer.
pub(crate) async fn to_member(context: &Context, message: &[u8], source: IpAddr) -> UpdateOutcome {
    let body = serde_json::to_vec(&Forwarded { message: message.to_vec(), source });
    let response = context.cluster.post_upstream(PEER_PATH, body.unwrap_or_default()).await;
    let read = |body: Bytes| serde_json::from_slice(&body).map_err(|error| error.to_string());
    response.and_then(read).unwrap_or_else(|reason| {
        tracing::info!(%source, reason, "cannot forward a DNS update");
        UpdateOutcome { answer: reply(message, rcode::SERVFAIL), revision: None }
    })
}

/// Handles an update that an observer has forwarded. Forwarding grants no privileges: the update must be signed like
/// any other.
pub(crate) async fn from_observer(
    context: Arc<Context>,
    Extension(peer): Extension<Peer>,
    body: Bytes,
) -> Result<Json<UpdateOutcome>> {
    if !matches!(peer, Peer::Observer(id) if context.cluster.state().observers.contains_key(&id)) {
        return Err(ApiError::forbidden("only observers may use this path"));
    }
    let Forwarded { message, source } =
        serde_json::from_slice(&body).map_err(|error| ApiError::bad_request(error.to_string()))?;
    Ok(Json(process(&context, &message, source).await))
}
