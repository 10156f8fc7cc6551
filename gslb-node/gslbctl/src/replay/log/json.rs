//! Parses one JSON log line, recognizing the keys that common DNS software uses for the parts of a query.
//!
//! The parser builds no value tree, because a log has millions of lines and most fields are irrelevant.

use super::lines::{Entry, parse_address, parse_time, parse_type};
use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, SeqAccess, Visitor};
use std::fmt;

#[derive(Clone, Copy)]
enum Part {
    Time,
    Client,
    Subnet,
    SubnetLength,
    Name,
    Type,
    Code,
    Operation,
    Sample,
    Dropped,
    /// A nested object or array that holds more fields of the query. If the key has a string value instead, the string
    /// is parsed as a text log line, such as a Route 53 line.
    Nested,
    /// The EDNS options.
    Options,
}

/// Maps a JSON key to the query field that it holds. For each field, the keys are listed by log format in this order:
/// the nodes' own log, DNS-collector, Route 53 Resolver, Cloudflare, Google Cloud DNS, Zeek, Suricata, GeoDNS.
fn part_of(key: &str) -> Option<Part> {
    Some(match key {
        "time"
        | "timestamp-rfc3339ns"
        | "dnstap.timestamp-rfc3339ns"
        | "query_timestamp"
        | "Timestamp"
        | "timestamp"
        | "ts"
        | "Time" => Part::Time,
        "client" | "query-ip" | "network.query-ip" | "srcaddr" | "SourceIP" | "sourceIP"
        | "id.orig_h" | "src_ip" | "RemoteAddr" => Part::Client,
        "subnet" | "EDNSSubnet" | "ClientAddr" => Part::Subnet,
        "EDNSSubnetLength" => Part::SubnetLength,
        "name" | "qname" | "dns.qname" | "query_name" | "QueryName" | "queryName" | "query"
        | "rrname" | "Name" => Part::Name,
        "type" | "qtype" | "dns.qtype" | "query_type" | "QueryType" | "queryType" | "rrtype"
        | "Qtype" => Part::Type,
        "rcode" | "dns.rcode" | "ResponseCode" | "responseCode" | "Rcode" => Part::Code,
        "operation" | "dnstap.operation" => Part::Operation,
        "sample" => Part::Sample,
        "dropped" => Part::Dropped,
        "dns" | "network" | "dnstap" | "jsonPayload" | "queries" | "message" | "@message" => {
            Part::Nested
        }
        "edns" | "edns.options" => Part::Options,
        _ if key.starts_with("edns.options.") && key.ends_with(".data") => Part::Subnet,
        _ => return None,
    })
}

fn part_of_options(key: &str) -> Option<Part> {
    match key {
        "options" => Some(Part::Options),
        "data" => Some(Part::Subnet),
        _ => None,
    }
}

pub(super) fn read(line: &str, entry: &mut Entry) -> serde_json::Result<()> {
    Value { part: Part::Nested, entry }.deserialize(&mut serde_json::Deserializer::from_str(line))
}

struct Value<'e> {
    part: Part,
    entry: &'e mut Entry,
}

impl<'de> DeserializeSeed<'de> for Value<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<(), D::Error> {
        from.deserialize_any(self)
    }
}

impl<'de> Visitor<'de> for Value<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<(), A::Error> {
        let part_of = if matches!(self.part, Part::Options) { part_of_options } else { part_of };
        while let Some(key) = map.next_key::<&str>()? {
            match part_of(key) {
                Some(part) => map.next_value_seed(Value { part, entry: self.entry })?,
                None => map.next_value::<IgnoredAny>().map(drop)?,
            }
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<(), A::Error> {
        while list.next_element_seed(Value { part: self.part, entry: self.entry })?.is_some() {}
        Ok(())
    }

    fn visit_str<E>(self, text: &str) -> Result<(), E> {
        let entry = self.entry;
        match self.part {
            Part::Time => entry.time_s = parse_time(text).or(entry.time_s),
            Part::Client => entry.client = parse_address(text),
            Part::Subnet => entry.read_subnet(text),
            Part::Name => entry.name = text.parse().ok().filter(|_| text != "-"),
            // Suricata uses the `type` key to distinguish queries from responses.
            Part::Type if matches!(text, "answer" | "response") => entry.is_response = true,
            Part::Type => entry.qtype = parse_type(text).or(entry.qtype),
            Part::Code => entry.was_answered = text == "NOERROR",
            Part::Operation => entry.is_response = text.ends_with("_RESPONSE"),
            Part::Nested => entry.read_text(text),
            _ => {}
        }
        // If the entry logs a query instead of a response, never count it as answered. A query's header has an RCODE
        // too, but that RCODE is meaningless.
        entry.is_query |= match self.part {
            Part::Operation => text.ends_with("_QUERY"),
            Part::Type => matches!(text, "query" | "request"),
            _ => false,
        };
        entry.was_answered &= !entry.is_query;
        Ok(())
    }

    fn visit_u64<E>(self, number: u64) -> Result<(), E> {
        let entry = self.entry;
        match self.part {
            // The unit may be seconds, ms, µs or ns. Divide by 1000 until the time is before about the year 5000.
            Part::Time => {
                let smaller = |time: &u64| Some(time / 1_000);
                entry.time_s = std::iter::successors(Some(number), smaller)
                    .find(|time| *time < 100_000_000_000);
            }
            Part::SubnetLength => entry.subnet_length = number.try_into().ok(),
            Part::Type => entry.qtype = number.try_into().ok(),
            Part::Code => entry.was_answered = number == 0,
            Part::Sample => entry.sample = number.try_into().ok(),
            Part::Dropped => entry.dropped = Some(number),
            _ => {}
        }
        Ok(())
    }

    fn visit_f64<E: serde::de::Error>(self, number: f64) -> Result<(), E> {
        self.visit_u64(number as u64)
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }
}
