//! Sends one DNS query to one server over UDP, and retries over TCP if the response is truncated.

use crate::{QueryError, QueryErrorKind, transport};
use gslb_data_path::wire::opt::SELF_CHECK_PAYLOAD;
use gslb_data_path::wire::{header, records::Reader};
use gslb_identity::crypto::random;
use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query, ResponseCode};
use hickory_proto::rr::{Name, RecordType};
use std::io;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::timeout;

/// The timeout of one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of attempts per query, which allows for one lost packet.
const ATTEMPTS: usize = 2;
/// The advertised EDNS UDP payload size, in bytes. It avoids fragmentation on nearly every path, and the nodes use the
/// same value.
pub const UDP_PAYLOAD_SIZE: u16 = 1232;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum QueryMode {
    /// A non-recursive query for the server's own data.
    Authoritative,
    Signed,
    /// A recursive query (RD bit set).
    Recursive,
}

pub async fn lookup(
    server: SocketAddr,
    name: &Name,
    rtype: RecordType,
    mode: QueryMode,
) -> Result<Message, QueryError> {
    exchange(server, &query(name, rtype, mode)).await
}

pub(crate) async fn exchange(server: SocketAddr, query: &Message) -> Result<Message, QueryError> {
    let answer = match exchange_udp(server, query).await {
        Ok(answer) if answer.metadata.truncation => exchange_tcp(server, query).await,
        answer => answer,
    };
    answer.map_err(|error| {
        let kind = match error.kind() {
            io::ErrorKind::NetworkUnreachable => QueryErrorKind::NoRoute,
            _ => QueryErrorKind::Other,
        };
        QueryError { kind, message: error.to_string() }
    })
}

/// Returns whether a server answers A or AAAA queries for the apex of a zone with authority. Some load balancers answer
/// no other type, not even SOA (RFC 4074 4).
///
/// The answer is empty if only the names below the apex have addresses. It then counts unless its SOA record shows that
/// it comes from another zone.
///
/// # Errors
/// Fails if the server does not respond to the A query.
pub async fn answers_addresses(server: SocketAddr, name: &Name) -> Result<bool, QueryError> {
    let is_answered = async |rtype| -> Result<bool, QueryError> {
        let answer = lookup(server, name, rtype, QueryMode::Authoritative).await?;
        let is_from_another_zone = answer
            .authorities
            .iter()
            .any(|record| record.record_type() == RecordType::SOA && record.name != *name);
        Ok(answer.metadata.authoritative && error_rcode(&answer).is_none() && !is_from_another_zone)
    };
    if is_answered(RecordType::A).await? {
        return Ok(true);
    }
    Ok(is_answered(RecordType::AAAA).await.unwrap_or(false))
}

/// Builds a query message. The message ID is set when the query is sent.
pub fn query(name: &Name, rtype: RecordType, mode: QueryMode) -> Message {
    let mut query = Message::new(0, MessageType::Query, OpCode::Query);
    query.metadata.recursion_desired = mode == QueryMode::Recursive;
    query.add_query(Query::query(name.clone(), rtype));
    let mut edns = Edns::new();
    // A direct query may reach one of the cluster's own nodes, which must not count it as a client's query.
    let is_direct = mode != QueryMode::Recursive;
    edns.set_max_payload(if is_direct { SELF_CHECK_PAYLOAD } else { UDP_PAYLOAD_SIZE });
    edns.set_dnssec_ok(mode == QueryMode::Signed);
    query.edns = Some(edns);
    query
}

pub async fn exchange_udp(server: SocketAddr, query: &Message) -> io::Result<Message> {
    with_retry(query, |bytes| async move { over_udp(server, &bytes).await }).await
}

pub async fn exchange_tcp(server: SocketAddr, query: &Message) -> io::Result<Message> {
    with_retry(query, |bytes| async move { over_tcp(server, &bytes).await }).await
}

async fn with_retry<F: Future<Output = io::Result<Vec<u8>>>>(
    query: &Message,
    send: impl Fn(Vec<u8>) -> F,
) -> io::Result<Message> {
    let mut query = query.clone();
    query.metadata.id = random_id().map_err(io::Error::other)?;
    let bytes = query.to_vec().map_err(io::Error::other)?;
    let mut answer = send(bytes.clone()).await;
    for _ in 1..ATTEMPTS {
        if answer.is_err() {
            answer = send(bytes.clone()).await;
        }
    }
    Message::from_vec(&answer?).map_err(io::Error::other)
}

pub fn random_id() -> Result<u16, String> {
    let mut bytes = [0; 2];
    random(&mut bytes).map_err(|error| error.to_string())?;
    Ok(u16::from_be_bytes(bytes))
}

pub fn is_truncated(answer: &[u8]) -> bool {
    answer.get(2).is_some_and(|flags| flags & header::TC != 0)
}

/// Sends a query once over UDP and waits for the matching response.
pub async fn over_udp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    // Ignore responses that do not match the query: they are stray or forged (RFC 5452 9.1).
    let accept = |answer: &[u8]| matches_query(answer, query).then(|| answer.to_vec());
    let exchange = transport::over_udp(server, query, usize::from(u16::MAX), accept);
    timeout(ATTEMPT_TIMEOUT, exchange).await.map_err(|_| timeout_error("no answer"))?
}

/// Sends a query once over TCP and reads the response.
pub async fn over_tcp(server: SocketAddr, query: &[u8]) -> io::Result<Vec<u8>> {
    let exchange = async {
        let answer = transport::over_tcp(server, query).await?;
        let stray = || io::Error::other("the answer does not match the question");
        if matches_query(&answer, query) { Ok(answer) } else { Err(stray()) }
    };
    timeout(ATTEMPT_TIMEOUT, exchange).await.map_err(|_| timeout_error("no answer over TCP"))?
}

fn timeout_error(message: &str) -> io::Error {
    io::Error::new(io::ErrorKind::TimedOut, message)
}

pub(crate) fn matches_query(answer: &[u8], query: &[u8]) -> bool {
    let question = |message| Reader::new(message)?.question();
    answer.get(..2) == query.get(..2)
        && answer.get(2).is_some_and(|flags| flags & header::QR != 0)
        && question(answer) == question(query)
}

/// Returns the name of the response's RCODE, or `None` for NOERROR.
pub fn error_rcode(answer: &Message) -> Option<String> {
    match answer.metadata.response_code {
        ResponseCode::NoError => None,
        code => Some(format!("{code}")),
    }
}
