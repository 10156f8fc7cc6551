//! The request handler that hickory calls. It refuses unsupported operations and passes queries to the engine.

use super::capture::Capture;
use super::operations::Operations;
use super::zone_version::{self, ZoneVersions};
use crate::publication::Publication;
use gslb_data_path::answer::{Disposition, Worker, answer};
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::header::{self, Header, LENGTH};
use gslb_data_path::wire::name;
use gslb_data_path::wire::opt::{PAYLOAD, PLAIN_UDP};
use gslb_data_path::wire::tsig::Tsig;
use hickory_net::NetError;
use hickory_net::runtime::Time;
use hickory_net::xfer::Protocol;
use hickory_proto::op::{
    Edns, Header as SentHeader, HeaderCounts, Message, Metadata, OpCode, ResponseCode,
};
use hickory_proto::serialize::binary::BinEncodable;
use hickory_server::server::{Request, RequestHandler, ResponseHandler, ResponseInfo};
use hickory_server::zone_handler::MessageResponseBuilder;
use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::sync::mpsc;

pub(super) struct Handler {
    publication: Arc<Publication>,
    /// The slow path's worker, locked for one answer at a time. The fast path never takes this lock.
    worker: Mutex<Worker>,
    versions: ZoneVersions,
    pub(super) operations: Option<Arc<dyn Operations>>,
}

impl Handler {
    pub(super) fn new(
        publication: Arc<Publication>,
        worker: Worker,
        operations: Option<Arc<dyn Operations>>,
    ) -> Self {
        Self { publication, worker: Mutex::new(worker), versions: ZoneVersions::new(), operations }
    }

    /// Starts a zone transfer and returns its messages. Returns `None` if the query is not a transfer request or
    /// transfers are not available.
    pub(super) fn transfer(
        &self,
        query: &[u8],
        source: SocketAddr,
        protocol: crate::Protocol,
    ) -> Option<mpsc::Receiver<Vec<u8>>> {
        let operations = self.operations.as_ref()?;
        is_transfer(query, protocol).then(|| operations.transfer(query.to_vec(), source, protocol))
    }

    /// Returns the error RCODE if the request is malformed or its operation is not supported.
    fn error_code(request: &Request) -> Option<ResponseCode> {
        if request.metadata.op_code != OpCode::Query {
            return Some(ResponseCode::NotImp);
        }
        let [query] = request.queries.queries() else { return Some(ResponseCode::FormErr) };
        if request.edns.as_ref().is_some_and(|edns| edns.version() > 0) {
            return Some(ResponseCode::BADVERS);
        }
        if let Some(tsig) = Tsig::find(request.as_slice()) {
            // The handler has no TSIG keys, so every key is unknown (RFC 8945 5.2.1).
            return Some(if tsig.is_well_formed {
                ResponseCode::NotAuth
            } else {
                ResponseCode::FormErr
            });
        }
        match u16::from(query.query_type()) {
            // Zone transfers require TCP or TLS.
            rtype::AXFR | rtype::IXFR => return Some(ResponseCode::Refused),
            rtype::TKEY..rtype::IXFR => return Some(ResponseCode::NotImp),
            _ => {}
        }
        let records = !request.answers.is_empty() || !request.authorities.is_empty();
        let is_malformed = request.edns.as_ref().is_some_and(zone_version::is_malformed);
        (records || is_malformed).then_some(ResponseCode::FormErr)
    }

    /// Rebuilds the request as a plain query that keeps only the ID, the RD flag, the question and EDNS. Returns the
    /// query engine's answer to that query.
    fn answer_with_engine(&self, request: &Request) -> Option<Message> {
        let query = request.queries.queries().first()?;
        let mut clean = Message::query();
        clean.metadata.id = request.metadata.id;
        clean.metadata.recursion_desired = request.metadata.recursion_desired;
        clean.add_query(query.original().clone());
        clean.edns.clone_from(&request.edns);
        let wants_version = clean.edns.as_mut().is_some_and(zone_version::take);
        let bytes = clean.to_bytes().ok()?;
        let mut buffer = vec![0; u16::MAX.into()];
        buffer.get_mut(..bytes.len())?.copy_from_slice(&bytes);
        let is_tcp = request.protocol() != Protocol::Udp;
        let meta = self.publication.meta(request.src().ip(), is_tcp);
        let published = self.publication.current();
        let mut worker = self.worker.lock();
        self.publication.sync_cookie_secrets(&mut worker);
        let mut message = match answer(&mut worker, &published, &mut buffer, bytes.len(), &meta) {
            Disposition::Send(length) => Message::from_vec(buffer.get(..length)?).ok()?,
            Disposition::Drop | Disposition::Slow => return None,
        };
        if wants_version
            && message.metadata.response_code != ResponseCode::FormErr
            && let Some(version) = self.versions.option_for(&bytes, &published, meta)
        {
            message.edns.as_mut()?.options_mut().insert(version);
        }
        Some(message)
    }
}

/// Returns whether `query` requests a zone transfer over `protocol`. AXFR requires TCP or TLS (RFC 5936 4.2).
pub(super) fn is_transfer(query: &[u8], protocol: crate::Protocol) -> bool {
    let is_query =
        Header::read(query).is_some_and(|parsed| parsed.flags & (header::QR | header::OPCODE) == 0);
    let name = query.get(LENGTH..).and_then(name::encoded_length);
    let type_bytes = name.and_then(|name| query.get(LENGTH + name..)?.first_chunk().copied());
    match type_bytes.filter(|_| is_query).map(u16::from_be_bytes) {
        Some(rtype::AXFR) => protocol != crate::Protocol::Udp,
        query_type => query_type == Some(rtype::IXFR),
    }
}

#[async_trait::async_trait]
impl RequestHandler for Handler {
    async fn handle_request<R: ResponseHandler, T: Time>(
        &self,
        request: &Request,
        mut response: R,
    ) -> ResponseInfo {
        let mut metadata = Metadata::response_from_request(&request.metadata);
        metadata.checking_disabled = false;
        let mut edns = Edns::new();
        edns.set_max_payload(PAYLOAD).set_version(0);
        let mut builder = MessageResponseBuilder::from_message_request(request);
        let outcome = match Self::error_code(request) {
            Some(code) => Err(code),
            None => self.answer_with_engine(request).ok_or(ResponseCode::ServFail),
        };
        let sent = match outcome {
            Err(code) => {
                metadata.response_code = code;
                if let Some(request_edns) = &request.edns {
                    edns.set_dnssec_ok(request_edns.flags().dnssec_ok).set_rcode_high(code.high());
                    builder.edns(&edns);
                }
                response.send_response(builder.build_no_records(metadata)).await
            }
            Ok(message) => match truncate_to_fit(request, message).await {
                Ok(message) => emit(request, &message, &mut response).await,
                Err(error) => Err(error),
            },
        };
        sent.unwrap_or_else(|error| {
            tracing::debug!(%error, "cannot encode the answer to an unusual query");
            metadata.response_code = ResponseCode::ServFail;
            ResponseInfo::from(SentHeader { metadata, counts: HeaderCounts::default() })
        })
    }
}

/// Returns `message`, or an empty response with the TC bit if the message exceeds the client's size limit. hickory does
/// not compress names against the question, so its encoding may be larger than the engine's.
async fn truncate_to_fit(request: &Request, mut message: Message) -> Result<Message, NetError> {
    let limit = match (request.protocol(), &request.edns) {
        (Protocol::Udp, Some(edns)) => edns.max_payload().clamp(PLAIN_UDP, PAYLOAD),
        (Protocol::Udp, None) => PLAIN_UDP,
        _ => u16::MAX,
    };
    let mut measure = Capture::default();
    emit(request, &message, &mut measure).await?;
    if measure.take().is_none_or(|bytes| bytes.len() > limit.into()) {
        message.answers.clear();
        message.authorities.clear();
        message.additionals.clear();
        message.metadata.truncation = true;
    }
    Ok(message)
}

async fn emit<R: ResponseHandler>(
    request: &Request,
    message: &Message,
    response: &mut R,
) -> Result<ResponseInfo, NetError> {
    let mut builder = MessageResponseBuilder::from_message_request(request);
    if let Some(edns) = &message.edns {
        builder.edns(edns);
    }
    let Message { metadata, answers, authorities, additionals, .. } = message;
    response.send_response(builder.build(*metadata, answers, authorities, [], additionals)).await
}
