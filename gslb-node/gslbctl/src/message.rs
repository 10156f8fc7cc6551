//! Builds DNS queries and parses answers for `compare` and `replay`, using the nodes' own wire format code.

use geo::Prefix;
use gslb_data_path::wire::code::{option, rcode, rtype};
use gslb_data_path::wire::last_opt::LastOpt;
use gslb_data_path::wire::{header, records};
use gslb_dns_client::exchange::UDP_PAYLOAD_SIZE;
use gslb_model::zone::lowercase_names;
use gslb_model::zone::write::presentation;
use gslb_model::{DnsName, RecordRef};
use std::net::IpAddr;

/// Builds a query with EDNS, and with an ECS option (RFC 7871 6) if `subnet` is set.
pub(crate) fn query(id: u16, name: &DnsName, qtype: u16, subnet: Option<Prefix>) -> Vec<u8> {
    let mut message = records::request(id, 0, name, qtype);
    if let Some(additionals) = message.get_mut(header::LENGTH - 1) {
        *additionals = 1;
    }
    let [high, low] = UDP_PAYLOAD_SIZE.to_be_bytes();
    message.extend_from_slice(&[0, 0, rtype::OPT as u8, high, low, 0, 0, 0, 0, 0, 0]);
    if let Some(subnet) = subnet {
        let mut data = match subnet.address() {
            IpAddr::V4(v4) => [&[0, 1, subnet.length(), 0][..], &v4.octets()].concat(),
            IpAddr::V6(v6) => [&[0, 2, subnet.length(), 0][..], &v6.octets()].concat(),
        };
        data.truncate(4 + usize::from(subnet.length().div_ceil(8)));
        LastOpt::append(&mut message, option::SUBNET, &data);
    }
    message
}

/// Returns the data of a message's ECS option, if it has one.
pub(crate) fn subnet_option(message: &[u8]) -> Option<&[u8]> {
    let found = LastOpt::find(message)?.options(message).find(|(code, _)| *code == option::SUBNET);
    found.map(|(_, data)| data)
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Answer {
    pub(crate) code: u16,
    pub(crate) is_authoritative: bool,
    /// The answer section, or the NS records if the response is a referral.
    pub(crate) records: Vec<Record>,
    pub(crate) is_referral: bool,
    /// The ECS scope prefix length. `None` if the response has no ECS option.
    pub(crate) scope: Option<u8>,
}

#[derive(Clone, Debug)]
pub(crate) struct Record {
    pub(crate) owner: DnsName,
    pub(crate) rtype: u16,
    pub(crate) ttl: u32,
    /// The RDATA in zone file format, with names in lower case.
    pub(crate) data: String,
}

impl Record {
    pub(crate) fn describe(&self, is_referral: bool) -> String {
        match self.rtype {
            _ if is_referral => format!("delegated to {}", self.data),
            rtype::CNAME => format!("CNAME {}", self.data),
            _ => self.data.clone(),
        }
    }
}

impl Answer {
    /// Parses a DNS response. Returns `None` if the message is malformed.
    pub(crate) fn read(message: &[u8]) -> Option<Self> {
        let [_, _, flags, code] = *message.first_chunk()?;
        let mut reader = records::Reader::new(message)?;
        let [questions, answers, authorities, _] = reader.counts;
        for _ in 0..questions {
            reader.question()?;
        }
        let is_authoritative = flags & header::AA != 0;
        let may_refer = answers == 0 && !is_authoritative;
        let mut records = Vec::new();
        for _ in 0..if may_refer { authorities } else { answers } {
            let record = reader.record()?;
            if may_refer && record.rtype != rtype::NS {
                continue;
            }
            let (rtype, ttl, rdata) = (record.rtype, record.ttl, record.data().ok()?);
            // Servers differ in the letter case of names, which has no meaning (RFC 4343).
            let rdata = lowercase_names(rtype, &rdata);
            let (_, data) = presentation(RecordRef { owner: &[0], rtype, ttl, rdata: &rdata });
            records.push(Record { owner: record.name, rtype, ttl, data });
        }
        Some(Self {
            code: u16::from(code & 0x0f),
            is_authoritative,
            is_referral: may_refer && !records.is_empty(),
            records,
            scope: subnet_option(message).and_then(|data| data.get(3).copied()),
        })
    }
}

pub(crate) fn rcode_name(code: u16) -> String {
    let words = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "YXDOMAIN"];
    words.get(usize::from(code)).map_or_else(|| format!("RCODE{code}"), |word| (*word).to_owned())
}

/// Describes an answer that has no records: "no records" for NOERROR, and otherwise the name of the RCODE.
pub(crate) fn describe_empty_answer(code: u16) -> String {
    if code == rcode::NOERROR { "no records".to_owned() } else { rcode_name(code) }
}
