//! Handles a NOTIFY from the primary of a secondary zone (RFC 1996). Any member accepts it and informs the leader.

use crate::context::{Context, Params};
use crate::zones::Zones;
use crate::zones::refusals::{Incoming, RequestKind};
use crate::zones::requests::reply;
use gslb_data_path::wire::code::{class, rcode, rtype};
use gslb_data_path::wire::header::{AA, LENGTH, write_answer};
use gslb_data_path::wire::records::Reader;
use gslb_data_path::wire::tsig::Tsig;
use gslb_model::DnsName;
use parking_lot::Mutex;
use serde::Deserialize;
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::sync::Arc;
use tokio::sync::Notify;

/// Returns the response to a NOTIFY. Returns `None` if the leader is unreachable, so that the primary gets no response
/// and retries (RFC 1996 3.6).
pub(crate) async fn answer(zones: &Zones, message: &[u8], source: IpAddr) -> Option<Vec<u8>> {
    let signed = match Tsig::find(message)
        .map(|_| zones.authenticate(Incoming { kind: RequestKind::Notify, message, source }))
        .transpose()
    {
        Ok(signed) => signed,
        Err(refused) => return Some(refused),
    };
    let (flags, code) = match notified_zone(
        &zones.context,
        message,
        signed.as_ref().map(|auth| &auth.name),
        source,
    ) {
        Ok(apex) => {
            zones.forward_notify_to_leader(&apex, source).await.then_some((AA, rcode::NOERROR))?
        }
        Err(code) => (0, code),
    };
    let mut answer = reply(message, code);
    let questions = u16::from(answer.len() > LENGTH);
    write_answer(&mut answer, flags, code, [questions, 0, 0, 0]);
    if let Some(signed) = signed {
        signed.sign(&mut answer);
    }
    Some(answer)
}

/// Returns the zone to refresh, or the RCODE of the refusal. A serial in the message is ignored, because it is only a
/// hint (RFC 1996 3.7).
fn notified_zone(
    context: &Context,
    message: &[u8],
    key: Option<&DnsName>,
    source: IpAddr,
) -> Result<DnsName, u16> {
    let reader = Reader::new(message).filter(|reader| matches!(reader.counts, [1, ..]));
    let question = reader.and_then(|mut reader| reader.question()).ok_or(rcode::FORMERR)?;
    if question.rtype != rtype::SOA || question.class != class::IN {
        return Err(rcode::NOTIMP);
    }
    let primaries = context.cluster.state().primaries(&question.name).ok_or(rcode::NOTAUTH)?;
    let is_known = primaries.addresses.iter().any(|at| at.ip() == source)
        || key.is_some_and(|key| primaries.key.as_ref() == Some(key));
    if !is_known || context.cluster.is_observer() {
        tracing::debug!(zone = %question.name, %source, "NOTIFY refused: it is not from a primary, or this node is an observer");
        return Err(rcode::REFUSED);
    }
    Ok(question.name)
}

pub(crate) const PEER_PATH: &str = "/v1/notified";

/// The query parameters of `PEER_PATH`.
#[derive(Deserialize)]
pub(crate) struct Forwarded {
    sender: IpAddr,
}

/// Receives a NOTIFY that another member has forwarded.
pub(crate) async fn from_peer(zones: Arc<Zones>, Params(params): Params<Forwarded>, zone: String) {
    if let Ok(apex) = zone.parse() {
        zones.note_notify(&apex, params.sender);
    }
}

/// The notified zones, each with the primaries that sent a NOTIFY for it.
type Senders = BTreeMap<DnsName, BTreeSet<IpAddr>>;

#[derive(Default)]
pub(crate) struct Notified {
    zones: Mutex<Senders>,
    wake: Notify,
}

impl Notified {
    /// Waits until a NOTIFY has arrived, then takes the notified zones.
    pub(crate) async fn take(&self) -> Senders {
        self.wake.notified().await;
        std::mem::take(&mut self.zones.lock())
    }
}

impl Zones {
    /// Forwards a NOTIFY to the leader. Returns false if the leader is unreachable, or is a witness, which requests no
    /// transfers.
    pub(crate) async fn forward_notify_to_leader(&self, apex: &DnsName, sender: IpAddr) -> bool {
        let cluster = &self.context.cluster;
        match cluster.status().leader.filter(|leader| !cluster.state().is_witness(*leader)) {
            Some(leader) if leader == self.context.node_id() => {
                self.note_notify(apex, sender);
                true
            }
            Some(leader) => {
                let path = format!("{PEER_PATH}?sender={sender}");
                matches!(cluster.peer(leader).post(&path, apex.to_string()).await, Ok((200, _)))
            }
            None => false,
        }
    }

    fn note_notify(&self, apex: &DnsName, sender: IpAddr) {
        let Some(primaries) = self.context.cluster.state().primaries(apex) else { return };
        let mut notified = self.notified.zones.lock();
        let senders = notified.entry(apex.clone()).or_default();
        // A signed NOTIFY may come from any address.
        if primaries.addresses.iter().any(|primary| primary.ip() == sender) {
            senders.insert(sender);
        }
        self.notified.wake.notify_one();
    }
}
