//! Health checks that send a DNS query.

use gslb_data_path::wire::opt::SELF_CHECK_PAYLOAD;
use gslb_dns_client::transport;
use gslb_identity::crypto::random;
use gslb_model::DnsName;
use gslb_model::monitor::DnsCheck;
use gslb_model::zone::rdata_matches;
use hickory_proto::ProtoError;
use hickory_proto::op::{Edns, Message, MessageType, OpCode, Query};
use hickory_proto::rr::{Name, Record, RecordType};
use hickory_proto::serialize::binary::{BinEncodable, BinEncoder, NameEncoding};
use std::net::SocketAddr;

use crate::probe::failure::Failure;
use crate::probe::observation::Passed;

pub(super) struct DnsProbe {
    address: SocketAddr,
    query: Query,
    check: DnsCheck,
    edns: Option<Edns>,
}

impl DnsProbe {
    pub(super) fn new(check: &DnsCheck, address: SocketAddr) -> Result<Self, String> {
        let name: Name =
            check.query.to_string().parse().map_err(|error| format!("{}: {error}", check.query))?;
        let query = Query::query(name, RecordType::from(check.rtype));
        Ok(Self { address, query, check: check.clone(), edns: None })
    }

    pub(super) async fn check(&self) -> Result<Passed, Failure> {
        let mut id = [0; 2];
        random(&mut id).map_err(|error| error.to_string())?;
        let mut query = Message::new(u16::from_be_bytes(id), MessageType::Query, OpCode::Query);
        query.metadata.recursion_desired = true;
        query.add_query(self.query.clone());
        query.edns.clone_from(&self.edns);
        let bytes = query.to_vec().map_err(|error| error.to_string())?;
        if !self.check.over_tcp {
            let answer = self.over_udp(&bytes, &query).await?;
            // If the answer is truncated, retry over TCP, as a resolver does (RFC 7766 5).
            if !answer.metadata.truncation {
                return self.evaluate(&answer).map_err(Failure::rejection);
            }
        }
        self.evaluate(&self.over_tcp(&bytes, &query).await?).map_err(Failure::rejection)
    }

    fn evaluate(&self, answer: &Message) -> Result<Passed, String> {
        let number = u16::from(answer.metadata.response_code);
        let known = DnsCheck::RCODES.iter().find(|(known, _)| u16::from(*known) == number);
        let code = known.map_or_else(|| format!("RCODE {number}"), |(_, word)| (*word).to_owned());
        if number != u16::from(self.check.rcode) {
            return Err(format!("{code}, not {}", self.check.rcode_name()));
        }
        let Some(expect) = &self.check.expect else { return Ok(Passed::with_reason(code)) };
        let is_expected = |record: &Record| {
            record.record_type() == self.query.query_type()
                && (record.data.to_string() == *expect
                    || rdata(record)
                        .is_ok_and(|data| rdata_matches(expect, self.check.rtype, &data)))
        };
        if answer.answers.iter().any(is_expected) {
            Ok(Passed::with_reason(format!("{code}, {expect}")))
        } else {
            let count = answer.answers.len();
            Err(format!("{code}, but none of {count} answers is {expect}"))
        }
    }

    async fn over_udp(&self, bytes: &[u8], query: &Message) -> std::io::Result<Message> {
        // Ignore responses that do not match the query. They are stray or forged (RFC 5452 9.1).
        let accept = |answer: &[u8]| {
            Message::from_vec(answer).ok().filter(|answer| matches_query(answer, query))
        };
        transport::over_udp(self.address, bytes, 4 << 10, accept).await
    }

    async fn over_tcp(&self, bytes: &[u8], query: &Message) -> std::io::Result<Message> {
        let broken =
            |message: String| std::io::Error::new(std::io::ErrorKind::InvalidData, message);
        let buffer = transport::over_tcp(self.address, bytes).await?;
        let answer = Message::from_vec(&buffer).map_err(|error| broken(error.to_string()))?;
        if matches_query(&answer, query) {
            Ok(answer)
        } else {
            Err(broken("the answer does not match the question".to_owned()))
        }
    }
}

pub async fn query_soa(server: SocketAddr, zone: &DnsName, over_tcp: bool) -> Result<(), String> {
    let (port, query, rtype) = (server.port(), zone.clone(), u16::from(RecordType::SOA));
    let check = DnsCheck { port, query, rtype, rcode: 0, expect: None, over_tcp };
    // Mark the query, so that the node does not count it as a client's query.
    let mut edns = Edns::new();
    edns.set_max_payload(SELF_CHECK_PAYLOAD);
    let probe = DnsProbe { edns: Some(edns), ..DnsProbe::new(&check, server)? };
    probe.check().await.map(|_| ()).map_err(|failure| failure.reason)
}

/// Returns a record's RDATA in wire format, without name compression.
fn rdata(record: &Record) -> Result<Vec<u8>, ProtoError> {
    let mut data = Vec::new();
    let mut encoder = BinEncoder::new(&mut data);
    encoder.set_name_encoding(NameEncoding::Uncompressed);
    record.data.emit(&mut encoder)?;
    Ok(data)
}

fn matches_query(answer: &Message, query: &Message) -> bool {
    answer.metadata.id == query.metadata.id
        && answer.metadata.message_type == MessageType::Response
        && answer.queries == query.queries
}
