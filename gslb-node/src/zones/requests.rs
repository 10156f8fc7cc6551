//! What programs and other servers ask for over DNS, mostly with a key (TSIG).
//!
//! ```text
//! message -> signature -> update:   read -> what the key may -> UpdateRecords -> Raft -> signed answer
//!                     |-> transfer: who may -> a copy of the zone, or its changes -> message by message, each signed
//!                     |-> NOTIFY:   of a primary? -> the leader refreshes the zone
//!                     `-> query:    answered as any other, and signed
//! ```

use super::signature::Authenticated;
use super::{Zones, primary, secondary, update};
use gslb_data_path::wire::code::rcode;
use gslb_data_path::wire::header::{LENGTH, TC, write_answer};
use gslb_data_path::wire::name;
use gslb_serve::{Answering, Operations, Protocol, SignAnswer};
use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::{Semaphore, mpsc};

/// What the sockets hand over to the node.
pub(crate) struct DnsRequests {
    zones: Arc<Zones>,
    /// The sockets have threads of their own, and Raft lives here.
    runtime: Handle,
    transfers: Arc<Semaphore>,
}

/// Transfers at a time: each has a copy of its zone.
const TRANSFERS: usize = 8;
/// Messages of a transfer that may wait for a client that reads slowly.
const WAITING: usize = 4;

impl DnsRequests {
    /// Must be called within the runtime of the node.
    pub(crate) fn new(zones: Arc<Zones>) -> Self {
        let transfers = Arc::new(Semaphore::new(TRANSFERS));
        Self { zones, runtime: Handle::current(), transfers }
    }
}

impl fmt::Debug for DnsRequests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("DnsRequests")
    }
}

impl Operations for DnsRequests {
    fn update(&self, message: Vec<u8>, source: SocketAddr) -> Answering {
        let (context, runtime) = (Arc::clone(&self.zones.context), self.runtime.clone());
        Box::pin(async move {
            let answered =
                runtime.spawn(async move { update::answer(&context, &message, source).await });
            answered.await.ok()
        })
    }

    fn authenticate(&self, message: &[u8]) -> Result<SignAnswer, Vec<u8>> {
        let asked = Authenticated::new(&self.zones.context, message)?;
        let mut cut = reply(message, rcode::NOERROR);
        if let Some(flags) = cut.get_mut(2) {
            *flags |= TC;
        }
        Ok(Box::new(move |answer, limit| {
            if asked.sign_within(answer, limit).is_none() {
                // It is whole over TCP (RFC 8945 5.3).
                *answer = cut;
                asked.sign(answer);
            }
        }))
    }

    fn notify(&self, message: Vec<u8>, source: SocketAddr) -> Answering {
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
        let (sender, messages) = mpsc::channel(WAITING);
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

/// An answer without a signature and without records: the header of the message and what it asks about.
pub(super) fn reply(message: &[u8], code: u16) -> Vec<u8> {
    let is_one = message.get(4..6) == Some(&[0, 1]);
    let question = message.get(LENGTH..).filter(|_| is_one).and_then(name::encoded_length);
    let whole = question.map(|length| LENGTH + length + 4).filter(|end| *end <= message.len());
    let mut answer = message.get(..whole.unwrap_or(LENGTH)).unwrap_or_default().to_vec();
    write_answer(&mut answer, 0, code, [u16::from(whole.is_some()), 0, 0, 0]);
    answer
}
