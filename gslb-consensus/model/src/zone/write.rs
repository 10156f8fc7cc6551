//! Writes a zone in canonical text form: absolute names, one record per line, in canonical order.

use super::{Zone, rdata};
use crate::dns::record::{RecordRef, rtype};
use crate::dns::wire_name;
use std::fmt::Write as _;

/// Returns the canonical text of a zone, which parses back to the same zone.
pub fn write(zone: &Zone) -> String {
    let mut text = String::with_capacity(zone.records.len() * 48);
    zone.records.iter().for_each(|record| line(record, &mut text));
    text
}

pub fn line(record: RecordRef<'_>, text: &mut String) {
    head(record, text);
    rdata::write(record.rtype, record.rdata, text);
    text.push('\n');
}

/// Appends a record as a line that every released version parses correctly. The first release misread escapes in RDATA
/// and supported fewer types.
pub fn portable_line(record: RecordRef<'_>, text: &mut String) {
    const READ_BY_ALL: [u16; 10] = [
        rtype::A,
        rtype::NS,
        rtype::CNAME,
        rtype::SOA,
        rtype::PTR,
        rtype::MX,
        rtype::TXT,
        rtype::AAAA,
        rtype::SRV,
        rtype::DS,
    ];
    head(record, text);
    let start = text.len();
    rdata::write(record.rtype, record.rdata, text);
    let is_plain = |text: &str| text.is_ascii() && !text.contains('\\');
    if !READ_BY_ALL.contains(&record.rtype) || !text.get(start..).is_some_and(is_plain) {
        text.truncate(start);
        rdata::write_generic(record.rtype, record.rdata, text);
    }
    text.push('\n');
}

/// Writes the owner, TTL and class of a record.
fn head(record: RecordRef<'_>, text: &mut String) {
    let _ = wire_name::write(record.owner, text);
    let _ = write!(text, " {} IN ", record.ttl);
}

/// Returns a record's type mnemonic and RDATA as text. Falls back to the generic form of RFC 3597.
pub fn presentation(record: RecordRef<'_>) -> (String, String) {
    let mut text = String::new();
    rdata::write(record.rtype, record.rdata, &mut text);
    let (mnemonic, rdata) = text.split_once(' ').unwrap_or((&text, ""));
    (mnemonic.to_owned(), rdata.to_owned())
}
