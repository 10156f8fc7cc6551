//! The `dns` check: sends a DNS query.

use super::fields::{field, number, optional, port, text};
use super::table::{About, Kind};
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
    const ASKED: [(u16, &'static str); 3] = [(251, "IXFR"), (252, "AXFR"), (255, "ANY")];

    /// Returns the name of the expected RCODE.
    pub fn rcode_word(&self) -> &'static str {
        let known = Self::RCODES.iter().find(|(code, _)| *code == self.rcode);
        known.map_or("NOERROR", |(_, word)| word)
    }

    /// Returns the number of a query type given by name, such as `AAAA`.
    pub fn type_of(word: &str) -> Option<u16> {
        let word = word.trim();
        let asked = Self::ASKED.iter().find(|(_, known)| known.eq_ignore_ascii_case(word));
        asked.map(|(rtype, _)| *rtype).or_else(|| zone::type_number(word))
    }

    pub fn type_word(&self) -> String {
        let asked = Self::ASKED.iter().find(|(rtype, _)| *rtype == self.rtype);
        asked.map_or_else(|| zone::type_word(self.rtype), |(_, word)| (*word).to_owned())
    }
}

pub(super) const FIELDS: &[&str] = &["port", "query", "type", "rcode", "expect", "transport"];

pub(super) fn read(fields: &Fields<'_, '_>) -> Option<DnsCheck> {
    let port = port(fields, Some(53))?;
    let query: Option<DnsName> = fields.required("query");
    let word = fields.text("type").unwrap_or("A");
    let rtype = DnsCheck::type_of(word);
    if rtype.is_none() {
        fields.fault("type", format!("{word:?} is not a record type"));
    }
    let rcode = fields.choice("rcode", &DnsCheck::RCODES.map(|(code, word)| (word, code)), 0);
    let over_tcp = fields.choice("transport", &[("udp", false), ("tcp", true)], false);
    let expect = text(fields, "expect");
    let (query, rtype) = (query?, rtype?);
    Some(DnsCheck { port, query, rtype, rcode, expect, over_tcp })
}

impl Kind for DnsCheck {
    fn about(&self) -> About<'_> {
        About { word: "dns", port: Some(self.port), tls: None, is_sent: true }
    }

    fn write(&self, out: &mut String) {
        number(out, "port", self.port);
        field(out, "query", &self.query);
        field(out, "type", &self.type_word());
        field(out, "rcode", &self.rcode_word());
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
    fn types_go_there_and_back_by_their_names() {
        for (word, rtype) in [("A", 1), ("AAAA", 28), ("SOA", 6), ("TXT", 16), ("HTTPS", 65)] {
            assert_eq!(DnsCheck::type_of(word), Some(rtype));
            let query = ".".parse().unwrap();
            let check =
                DnsCheck { port: 53, query, rtype, rcode: 3, expect: None, over_tcp: false };
            assert_eq!((check.type_word().as_str(), check.rcode_word()), (word, "NXDOMAIN"));
        }
        assert_eq!(DnsCheck::type_of(" aaaa"), Some(28));
        assert_eq!(DnsCheck::type_of("NONSENSE"), None);
    }
}
