//! The messages with which nodes exchange emergency changes, and their sending side.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use reqwest::{Method, StatusCode};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::time::timeout;

use super::Deliveries;
use crate::emergency::Delivery;
use crate::follow::Dialer;
use crate::raft::core::Core;
use crate::raft::transport::client::Lane;
use gslb_state::emergency::{DropCause, EmergencyChange, EmergencyId, Outcome, PendingChange};
use gslb_state::{decode_message, encode_message};

pub(super) const OFFER_PATH: &str = "/emergency/v1/offer";
pub(super) const POLL_PATH: &str = "/emergency/v1/poll";

/// How long a node waits for its answers to reflect a change, before it reports that they do not.
pub(super) const SERVING_TIMEOUT: Duration = Duration::from_secs(1);

/// Timeout for an offer or a poll. It includes the connection setup and the receiver's [`SERVING_TIMEOUT`].
pub(super) const CALL_TIMEOUT: Duration = Duration::from_millis(2_500);

/// All unsettled changes of the sender.
#[derive(Serialize, Deserialize)]
pub(super) struct Offer {
    /// The sender's time, in ms since 1970.
    now_ms: u64,
    changes: Vec<Arc<EmergencyChange>>,
    /// The change whose delivery the reply must report.
    pub(super) report_on: Option<EmergencyId>,
}

#[derive(Serialize, Deserialize)]
pub(super) struct OfferReply {
    pub(super) node: u64,
    pub(super) delivery: Option<Delivery>,
    /// Whether the node has the changes only in memory.
    #[serde(with = "gslb_state::optional")]
    pub(super) is_unsaved: bool,
}

impl Core {
    /// Builds an offer. An observer cannot check rights, so it receives no change whose author lacks them.
    pub(super) fn build_offer(&self, to_observer: bool, report_on: Option<EmergencyId>) -> Offer {
        let held = self.emergency.store.held();
        let committed = self.view.state();
        let view = held.view(&committed);
        let offered = |PendingChange { change, outcome, .. }: &PendingChange| {
            if !to_observer {
                return Some(Arc::clone(change));
            }
            let is_allowed = *outcome != Outcome::Dropped(DropCause::Forbidden)
                && view.state.check_emergency_author(change).is_ok();
            is_allowed.then(|| Arc::new(change.for_observers_among(&committed, held.iter())))
        };
        let changes = view.changes.iter().filter_map(offered).collect();
        // If the clock has just been set back, the held changes still have times on the previous clock.
        Offer { now_ms: self.estimated_time_ms().max(held.now_ms), changes, report_on }
    }

    /// Adds the changes of an offer. On an observer, `source` is the sender's address if the sender serves them.
    pub(super) fn take_offer(&self, offer: Offer, source: Option<String>) {
        if source.is_some()
            && (!offer.changes.is_empty() || self.emergency_view().changes.is_empty())
        {
            *self.emergency.source.lock() = source;
        }
        let (state, now_ms) = (self.view.state(), self.estimated_time_ms());
        self.emergency.store.add_received(offer.changes, &state, offer.now_ms, now_ms);
    }

    /// Sends this member's unsettled changes to a member or an observer. Returns that node's report on `report_on`.
    pub(super) async fn send_offer(
        &self,
        to: u64,
        report_on: Option<EmergencyId>,
    ) -> Result<OfferReply, String> {
        let observer = self.view.state().observers.get(&to).cloned();
        let body = encode_message(&self.build_offer(observer.is_some(), report_on));
        let reply = match observer.zip(self.emergency.observer_dialer.as_ref()) {
            Some((record, _)) if record.feed.is_empty() => {
                return Err("the observer has no address".to_owned());
            }
            Some((record, dialer)) => post(dialer, &record.feed, OFFER_PATH, body).await?,
            None => {
                let call = self.messenger.call(
                    Lane::Request,
                    Method::POST,
                    OFFER_PATH,
                    to,
                    body,
                    CALL_TIMEOUT,
                );
                match call.await.map_err(|error| error.to_string())? {
                    (StatusCode::OK, reply) => reply,
                    (status, text) => {
                        return Err(format!("{status}: {}", String::from_utf8_lossy(&text)));
                    }
                }
            }
        };
        let reply: OfferReply = decode(&reply)?;
        if reply.node != to {
            return Err(format!("node {} listens at its address", reply.node));
        }
        Ok(reply)
    }

    /// Fetches the unsettled changes of an upstream node, and reports which changes this observer serves.
    pub(super) async fn poll_upstream(
        &self,
        dialer: &Dialer,
        upstream: &str,
    ) -> Result<(), String> {
        let (held, reporter) = (self.emergency.store.held(), &self.emergency.reporter);
        let deliveries: Deliveries =
            held.iter().filter_map(|it| Some((it.id, reporter.delivery(it.id)?))).collect();
        let reply = post(dialer, upstream, POLL_PATH, encode_message(&deliveries)).await?;
        self.take_offer(decode(&reply)?, Some(upstream.to_owned()));
        self.emergency.store.save().await;
        Ok(())
    }
}

async fn post(dialer: &Dialer, address: &str, path: &str, body: Vec<u8>) -> Result<Bytes, String> {
    let call = async {
        let response = dialer.call(address, Method::POST, path, body.into()).await;
        let response = response.map_err(|error| error.to_string())?;
        response.bytes().await.map_err(|error| error.to_string())
    };
    timeout(CALL_TIMEOUT, call).await.unwrap_or_else(|_| Err("timed out".to_owned()))
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    decode_message(bytes).map_err(|error| format!("cannot read the message: {error}"))
}
