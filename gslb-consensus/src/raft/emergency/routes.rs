//! The routes on which a node receives emergency changes, and hands them to observers.

use std::sync::Arc;

use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::StatusCode;
use axum::routing::post;
use axum::{Extension, Router};

use super::exchange::{OFFER_PATH, Offer, OfferReply, POLL_PATH, SERVING_TIMEOUT, decode};
use crate::raft::core::Core;
use gslb_identity::Peer;
use gslb_state::encode_message;

/// Maximum size of an offer. A change by address lists up to 10,000 endpoints.
const OFFER_MAX_BYTES: usize = 64 << 20;

type Refusal = (StatusCode, String);

pub(in crate::raft) fn router(core: Arc<Core>) -> Router {
    Router::new()
        .route(OFFER_PATH, post(offer).layer(DefaultBodyLimit::max(OFFER_MAX_BYTES)))
        .route(POLL_PATH, post(poll))
        .with_state(core)
}

async fn offer(
    State(core): State<Arc<Core>>,
    Extension(peer): Extension<Peer>,
    body: Bytes,
) -> Result<Vec<u8>, Refusal> {
    let state = core.view.state();
    let Some(position) = state.nodes.keys().position(|id| peer == Peer::Node(*id)) else {
        return Err((StatusCode::FORBIDDEN, "only members can send emergency changes".to_owned()));
    };
    let source = core.observer.as_ref().and_then(|observer| {
        observer.dialer.member_addresses(&core.identity, &state).into_iter().nth(position)
    });
    let offer: Offer = decode(&body).map_err(|reason| (StatusCode::BAD_REQUEST, reason))?;
    let report_on = offer.report_on;
    core.take_offer(offer, source);
    let served =
        async { Some(core.emergency.reporter.wait_for(report_on?, SERVING_TIMEOUT).await) };
    let (is_saved, delivery) = futures::future::join(core.emergency.store.save(), served).await;
    Ok(encode_message(&OfferReply { node: core.identity.node_id, delivery, is_unsaved: !is_saved }))
}

async fn poll(
    State(core): State<Arc<Core>>,
    Extension(peer): Extension<Peer>,
    body: Bytes,
) -> Result<Vec<u8>, Refusal> {
    let state = core.view.state();
    let id = match peer {
        Peer::Observer(id) if state.observers.contains_key(&id) => id,
        _ => {
            let reason = "only observers can poll for emergency changes";
            return Err((StatusCode::FORBIDDEN, reason.to_owned()));
        }
    };
    let deliveries = decode(&body).map_err(|reason| (StatusCode::BAD_REQUEST, reason))?;
    core.emergency.polled.send_modify(|polled| {
        polled.insert(id, deliveries);
    });
    Ok(encode_message(&core.build_offer(true, None)))
}
