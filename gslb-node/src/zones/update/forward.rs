//! Forwards updates from an observer, which has no TSIG keys, to a member. The update and the signed response are
//! passed on unchanged (RFC 2136 6).

use super::{UpdateOutcome, process};
use crate::context::{ApiError, Result};
use crate::zones::Zones;
use crate::zones::refusals::{Cause, Incoming};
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
pub(super) async fn to_member(zones: &Zones, request: Incoming<'_>) -> UpdateOutcome {
    let Incoming { message, source, .. } = request;
    let body = serde_json::to_vec(&Forwarded { message: message.to_vec(), source });
    let response = zones.context.cluster.post_upstream(PEER_PATH, body.unwrap_or_default()).await;
    let read = |body: Bytes| {
        serde_json::from_slice::<UpdateOutcome>(&body).map_err(|error| error.to_string())
    };
    match response.and_then(read) {
        Ok(outcome) => {
            if outcome.revision.is_none() {
                zones.note_refusal(request, Cause::Upstream);
            }
            outcome
        }
        Err(reason) => {
            let reason = format!("cannot forward the update: {reason}");
            zones.note_refusal_with(request, Cause::Failed, &reason);
            UpdateOutcome { answer: reply(message, rcode::SERVFAIL), revision: None }
        }
    }
}

/// Handles an update that an observer has forwarded. Forwarding grants no privileges: the update must be signed like
/// any other.
pub(crate) async fn from_observer(
    zones: Arc<Zones>,
    Extension(peer): Extension<Peer>,
    body: Bytes,
) -> Result<Json<UpdateOutcome>> {
    let state = zones.context.cluster.state();
    if !matches!(peer, Peer::Observer(id) if state.observers.contains_key(&id)) {
        return Err(ApiError::forbidden("only observers may use this path"));
    }
    let Forwarded { message, source } =
        serde_json::from_slice(&body).map_err(|error| ApiError::bad_request(error.to_string()))?;
    Ok(Json(process(&zones, &message, source).await))
}
