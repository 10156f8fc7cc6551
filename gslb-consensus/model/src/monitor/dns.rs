//! The `dns` check: sends a DNS query.

use super::fields::{field, number, optional, port, text};
use super::table::{CheckInfo, Kind};
use crate::dns::name::DnsName;
use crate::document::input::Fields;
use crate::zone;
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct DnsCheck {
    /// The port to probe, unless the endpoint has its own probe port.
    pub port: u16,
    pub query: DnsName,
    /// The numeric query type.
    pub rtype: u16,
    pub rcode: u8,
    /// The RDATA that one answer record must have, in zone file format. If `None`, the answer section is not checked.
    pub expect: Option<String>,
    pub over_tcp: bool,
}

impl DnsCheck {
    /// The RCODEs that a check can expect, with their names (RFC 1035 4.1.1).
    pub const RCODES: [(u8, &'static str); 4] =
        [(0, "NOERROR"), (2, "SERVFAIL"), (3, "NXDOMAIN"), (5, "REFUSED")];

    /// Query types that are not record types.
    const QUERY_TYPES: [(u16, &'static str); 3] = [(251, "IXFR"), (252, "AXFR"), (255, "ANY")];

    /// Returns the name of the expected RCODE.
    pub fn rcode_name(&self) -> &'static str {
        let known = Self::RCODES.iter().find(|(code, _)| *code == self.rcode);
        known.map_or("NOERROR", |(_, name)| name)
    }

    /// Returns the number of a query type given by name, such as `AAAA`.
    pub fn parse_type(name: &str) -> Option<u16> {
        let name = name.trim();
        let query_type =
            Self::QUERY_TYPES.iter().find(|(_, known)| known.eq_ignore_ascii_case(name));
        query_type.map(|(rtype, _)| *rtype).or_else(|| zone::type_number(name))
    }

    pub fn type_name(&self) -> String {
        let query_type = Self::QUERY_TYPES.iter().find(|(rtype, _)| *rtype == self.rtype);
        query_type.map_or_else(|| zone::type_mnemonic(self.rtype), |(_, name)| (*name).to_owned())
    }
}

pub(super) const FIELDS: &[&str] = &["port", "query", "type", "rcode", "expect", "transport"];

pub(super) fn read(fields: &Fields<'_, '_>) -> Option<DnsCheck> {
    let port = port(fields, Some(53))?;
    let query: Option<DnsName> = fields.required("query");
    let name = fields.text("type").unwrap_or("A");
    let rtype = DnsCheck::parse_type(name);
    if rtype.is_none() {
        fields.error("type", format!("{name:?} is not a record type"));
    }
    let rcode = fields.choice("rcode", &DnsCheck::RCODES.map(|(code, name)| (name, code)), 0);
    let over_tcp = fields.choice("transport", &[("udp", false), ("tcp", true)], false);
    let expect = text(fields, "expect");
    let (query, rtype) = (query?, rtype?);
    Some(DnsCheck { port, query, rtype, rcode, expect, over_tcp })
}

impl Kind for DnsCheck {
    fn info(&self) -> CheckInfo<'_> {
        CheckInfo { keyword: "dns", port: Some(self.port), tls: None, sends_probes: true }
    }

    fn write(&self, out: &mut String) {
        number(out, "port", self.port);
        field(out, "query", &self.query);
        field(out, "type", &self.type_name());
        field(out, "rcode", &self.rcode_name());
        optional(out, "expect", self.expect.as_ref());
        if self.over_tcp {
            field(out, "transport", &"tcp");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn query_type_names_round_trip() {
        for (name, rtype) in [("A", 1), ("AAAA", 28), ("SOA", 6), ("TXT", 16), ("HTTPS", 65)] {
            assert_eq!(DnsCheck::parse_type(name), Some(rtype));
            let query = ".".parse().unwrap();
            let check =
                DnsCheck { port: 53, query, rtype, rcode: 3, expect: None, over_tcp: false };
            assert_eq!((check.type_name().as_str(), check.rcode_name()), (name, "NXDOMAIN"));
        }
        assert_eq!(DnsCheck::parse_type(" aaaa"), Some(28));
        assert_eq!(DnsCheck::parse_type("NONSENSE"), None);
    }
}
