//! Writes a zone in its one canonical text form: absolute names, one record a line, in order.

use super::{Zone, rdata};
use crate::dns::record::{RecordRef, rtype};
use crate::dns::wire_name;
use std::fmt::Write as _;

/// The canonical text of a zone; reading it gives the same zone.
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

/// The same, as every released version reads it: the first one misread escapes in data, and knew fewer types.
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

/// Owner, TTL and class.
fn head(record: RecordRef<'_>, text: &mut String) {
    let _ = wire_name::write(record.owner, text);
    let _ = write!(text, " {} IN ", record.ttl);
}

/// Type word and RDATA of a record as text; the generic form of RFC 3597 where there is no other.
pub fn presentation(record: RecordRef<'_>) -> (String, String) {
    let mut text = String::new();
    rdata::write(record.rtype, record.rdata, &mut text);
    let (word, rdata) = text.split_once(' ').unwrap_or((&text, ""));
    (word.to_owned(), rdata.to_owned())
}
