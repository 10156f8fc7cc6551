//! The slow path: unusual queries go through a bounded channel to hickory.

use super::capture::Capture;
use super::handler::{Handler, is_transfer};
use super::operations::ListenerRefusal;
use super::sys::{self, Control};
use super::tap::Taps;
use crate::protocol::Protocol;
use gslb_data_path::wire::code::rcode;
use gslb_data_path::wire::header::{self, Header};
use gslb_data_path::wire::opt::{PAYLOAD, PLAIN_UDP};
use gslb_data_path::wire::tsig::{Tsig, error};
use hickory_net::runtime::TokioTime;
use hickory_server::server::{Request, RequestHandler};
use std::net::{SocketAddr, UdpSocket};
use std::os::fd::AsFd;
use std::sync::Arc;
use tokio::sync::{Semaphore, mpsc};

/// Capacity of the slow path queue. Further unusual queries are dropped, so that they cannot crowd out ordinary
/// queries.
const QUEUE_CAPACITY: usize = 256;

/// Maximum number of concurrent dynamic updates over UDP. Further updates are dropped, and clients retry them. The
/// limit is high enough to absorb a one-second stall of the disk or the leader at 200 updates per second.
const CONCURRENT_UPDATES_MAX: usize = 256;

pub(super) struct SlowJob {
    pub(super) query: Vec<u8>,
    pub(super) source: SocketAddr,
    /// Destination of the answer: the client, or the proxy that relayed the query.
    pub(super) sender: SocketAddr,
    /// Control message with the local address to answer from.
    pub(super) control: Control,
    pub(super) socket: Arc<UdpSocket>,
}

#[derive(Clone)]
pub(super) struct SlowSender(mpsc::Sender<SlowJob>);

pub(super) type SlowReceiver = mpsc::Receiver<SlowJob>;

pub(super) fn channel() -> (SlowSender, SlowReceiver) {
    let (sender, receiver) = mpsc::channel(QUEUE_CAPACITY);
    (SlowSender(sender), receiver)
}

impl SlowSender {
    /// Queues a query for the slow path without blocking. Returns `false` if the queue is full.
    pub(super) fn offer(&self, job: SlowJob) -> bool {
        self.0.try_send(job).is_ok()
    }
}

/// Answers the unusual queries of all UDP workers until all workers have exited.
pub(super) async fn run(mut jobs: SlowReceiver, handler: Arc<Handler>, taps: Taps) {
    let updates = Arc::new(Semaphore::new(CONCURRENT_UPDATES_MAX));
    while let Some(job) = jobs.recv().await {
        if !is_long_running(&job.query) {
            answer_job(job, Arc::clone(&handler), taps.clone()).await;
        } else if let Ok(permit) = Arc::clone(&updates).try_acquire_owned() {
            let answered = answer_job(job, Arc::clone(&handler), taps.clone());
            // The request may wait for consensus, so run it in its own task and keep serving other queries.
            tokio::task::spawn_local(async move {
                answered.await;
                drop(permit);
            });
        } else if let Some(operations) = &handler.operations {
            operations.note_refusal(&job.query, job.source, ListenerRefusal::Overload);
        }
    }
}

async fn answer_job(job: SlowJob, handler: Arc<Handler>, taps: Taps) {
    let SlowJob { query, source, sender, control, socket } = job;
    let start = query.first_chunk().copied();
    let logged_query = if taps.is_empty() { Vec::new() } else { query.clone() };
    let task = async move { answer(&handler, query, source, Protocol::Udp).await };
    // Use a separate task, so that a panic in one query does not end this thread, which also serves TCP.
    let reply = match tokio::task::spawn_local(task).await {
        Ok(reply) => reply,
        Err(_) => start.map(|start| header_only_response(start, rcode::SERVFAIL)),
    };
    taps.record(source, Protocol::Udp, &logged_query, reply.as_deref().unwrap_or_default());
    if let Some(reply) = reply
        && let Err(error) = sys::send_one(socket.as_fd(), &reply, sender, control)
    {
        tracing::debug!(%error, %source, "cannot send the answer to an unusual query");
    }
}

/// Returns whether a message needs the node's control plane and may therefore take long. This applies to transfer
/// requests and to every opcode other than QUERY.
pub(super) fn is_long_running(message: &[u8]) -> bool {
    is_transfer(message, Protocol::Tcp)
        || Header::read(message).is_some_and(|header| header.flags & header::OPCODE != 0)
}

/// Returns the response to one unusual request, or `None` if the message is not a request.
pub(super) async fn answer(
    handler: &Handler,
    query: Vec<u8>,
    source: SocketAddr,
    protocol: Protocol,
) -> Option<Vec<u8>> {
    let header = Header::read(&query).filter(|header| header.flags & header::QR == 0)?;
    let (mut query, mut sign) = (query, None);
    if let Some(operations) = &handler.operations {
        match header.flags & header::OPCODE {
            header::UPDATE => return operations.update(query, source).await,
            header::NOTIFY => return operations.notify(query, source).await,
            _ => {}
        }
        if let Some(mut messages) = handler.transfer(&query, source, protocol) {
            return messages.recv().await;
        }
        if let Some(tsig) = Tsig::find(&query) {
            match operations.authenticate(&query, source) {
                Ok(signs) => (query, sign) = (tsig.without(&query), Some(signs)),
                Err(refused) => return Some(refused),
            }
        }
        if is_transfer(&query, Protocol::Tcp) {
            operations.note_refusal(&query, source, ListenerRefusal::AxfrOverUdp);
        }
    }
    let start = query.first_chunk::<{ header::LENGTH }>().copied()?;
    let Ok(request) = Request::from_bytes(query, source, protocol.into()) else {
        let unknown = header.flags & header::OPCODE != 0;
        return Some(header_only_response(
            start,
            if unknown { rcode::NOTIMP } else { rcode::FORMERR },
        ));
    };
    let capture = Capture::default();
    handler.handle_request::<_, TokioTime>(&request, capture.clone()).await;
    let mut answer = capture.take().unwrap_or_else(|| header_only_response(start, rcode::SERVFAIL));
    let payload = request.edns.as_ref().map_or(PLAIN_UDP, |edns| edns.max_payload());
    let payload = payload.clamp(PLAIN_UDP, PAYLOAD);
    let limit = if protocol == Protocol::Udp { payload } else { u16::MAX }.into();
    if let Some(sign) = sign {
        sign(&mut answer, limit);
    } else if let Some(tsig) = Tsig::find(request.as_slice())
        && answer.get(3).is_some_and(|low| u16::from(low & 0x0f) == rcode::NOTAUTH)
    {
        tsig.answer(&mut answer, error::BADKEY, 0, None, limit);
    }
    Some(answer)
}

/// Builds a header-only response with the given RCODE, for a message that cannot be parsed or answered.
fn header_only_response(mut message: [u8; header::LENGTH], code: u16) -> Vec<u8> {
    header::write_answer(&mut message, 0, code, [0; 4]);
    message.to_vec()
}
