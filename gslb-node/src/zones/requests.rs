//! Dispatches the DNS requests that the data path cannot handle alone: updates, transfers, NOTIFY and TSIG-signed
//! queries.
//!
//! ```text
//! message -> signature -> update:   read -> key permissions -> UpdateRecords -> Raft -> signed answer
//!                     |-> transfer: authorize -> a copy of the zone, or its changes -> message by message, each signed
//!                     |-> NOTIFY:   from a primary? -> the leader refreshes the zone
//!                     `-> query:    answered as usual, and signed
//! ```

use super::refusals::{Cause, Incoming, RequestKind};
use super::{Zones, primary, secondary, update};
use gslb_data_path::wire::code::rcode;
use gslb_data_path::wire::header::{LENGTH, TC, write_answer};
use gslb_data_path::wire::name;
use gslb_serve::{ListenerRefusal, Operations, Protocol, ResponseFuture, SignAnswer};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};

/// The handler for the requests that the DNS listeners pass to the node.
pub(crate) struct DnsRequests {
    zones: Arc<Zones>,
    /// The node's runtime, on which Raft runs. The DNS listeners have their own threads.
    runtime: Handle,
    transfers: Arc<Semaphore>,
}

/// Maximum number of concurrent transfers. Each transfer holds a copy of its zone.
const CONCURRENT_TRANSFERS: usize = 8;
/// Number of transfer messages that are buffered for a slow client.
const BUFFERED_MESSAGES: usize = 4;

impl DnsRequests {
    /// Creates the handler. Must be called from within the node's runtime.
    pub(crate) fn new(zones: Arc<Zones>) -> Self {
        let transfers = Arc::new(Semaphore::new(CONCURRENT_TRANSFERS));
        Self { zones, runtime: Handle::current(), transfers }
    }
}

impl fmt::Debug for DnsRequests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DnsRequests")
    }
}

impl Operations for DnsRequests {
    fn update(&self, message: Vec<u8>, source: SocketAddr) -> ResponseFuture {
        let (zones, runtime) = (Arc::clone(&self.zones), self.runtime.clone());
        Box::pin(async move {
            let answered =
                runtime.spawn(async move { update::answer(&zones, &message, source).await });
            answered.await.ok()
        })
    }

    fn authenticate(&self, message: &[u8], source: SocketAddr) -> Result<SignAnswer, Vec<u8>> {
        let authenticated = self.zones.authenticate(classify(message, source))?;
        let mut truncated = reply(message, rcode::NOERROR);
        if let Some(flags) = truncated.get_mut(2) {
            *flags |= TC;
        }
        Ok(Box::new(move |answer, limit| {
            if authenticated.sign_within(answer, limit).is_none() {
                // The signed response does not fit, so set TC to make the client retry over TCP (RFC 8945 5.3).
                *answer = truncated;
                authenticated.sign(answer);
            }
        }))
    }

    fn note_refusal(&self, message: &[u8], source: SocketAddr, refusal: ListenerRefusal) {
        let cause = match refusal {
            ListenerRefusal::AxfrOverUdp => Cause::NeedsTcp,
            ListenerRefusal::Overload => Cause::Overload,
        };
        self.zones.note_refusal(classify(message, source), cause);
    }

    fn notify(&self, message: Vec<u8>, source: SocketAddr) -> ResponseFuture {
        let (zones, source) = (Arc::clone(&self.zones), source.ip().to_canonical());
        let answered = self
            .runtime
            .spawn(async move { secondary::notify::answer(&zones, &message, source).await });
        Box::pin(async move { answered.await.ok()? })
    }

    fn transfer(
        &self,
        message: Vec<u8>,
        source: SocketAddr,
        protocol: Protocol,
    ) -> mpsc::Receiver<Vec<u8>> {
        let (sender, messages) = mpsc::channel(BUFFERED_MESSAGES);
        let (zones, running) = (Arc::clone(&self.zones), Arc::clone(&self.transfers));
        self.runtime.spawn(async move {
            let request = primary::transfer::Request {
                message,
                source: source.ip().to_canonical(),
                protocol,
            };
            primary::transfer::answer(&zones, request, &running, sender).await;
        });
        messages
    }
}

fn classify(message: &[u8], source: SocketAddr) -> Incoming<'_> {
    Incoming { kind: RequestKind::of(message), message, source: source.ip().to_canonical() }
}

/// Builds an unsigned response without records from the header and the question of `message`.
pub(super) fn reply(message: &[u8], code: u16) -> Vec<u8> {
    let has_one_question = message.get(4..6) == Some(&[0, 1]);
    let question =
        message.get(LENGTH..).filter(|_| has_one_question).and_then(name::encoded_length);
    let question_end =
        question.map(|length| LENGTH + length + 4).filter(|end| *end <= message.len());
    let mut answer = message.get(..question_end.unwrap_or(LENGTH)).unwrap_or_default().to_vec();
    write_answer(&mut answer, 0, code, [u16::from(question_end.is_some()), 0, 0, 0]);
    answer
}
