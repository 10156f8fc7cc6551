//! Parses the TTL, class and type of a record.

use super::lexer::Word;
use crate::zone::rdata::number_of;

/// The TTL and type of a record, and the number of words that the TTL, class and type occupy.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Head {
    pub(super) ttl: Option<u32>,
    pub(super) rtype: u16,
    pub(super) length: usize,
}

/// Pseudo record type for the nonstandard ANAME and ALIAS lines, which name a host whose addresses are returned. No
/// real record has type 0 (RFC 6895 3.1).
pub(crate) const ALIAS: u16 = 0;

/// Vendor-specific entries that look like records, each with an error message.
const VENDOR_ENTRIES: [(&str, &str); 3] = [
    ("LUA", "is a PowerDNS script, not a record: declare a steered name instead"),
    ("WINS", WINS),
    ("WINSR", WINS),
];
const WINS: &str = "is a Windows DNS setting (WINS lookup), not a record: remove the line";

/// The names of classes other than IN, which are not supported.
const OTHER_CLASSES: [&str; 5] = ["CH", "CHAOS", "HS", "HESIOD", "CS"];

/// Parses the TTL, class and type from the words after the owner name.
pub(super) fn head(words: &[Word<'_>]) -> Result<Head, String> {
    let mut ttl = None;
    for (word, length) in words.iter().zip(1..) {
        let raw = word.raw;
        if raw.first().is_some_and(u8::is_ascii_digit) {
            let value =
                seconds(raw).ok_or_else(|| format!("{word} is neither a TTL nor a type"))?;
            ttl = Some(value);
        } else if let Some(rtype) = number_of(raw) {
            // Query types and meta types cannot hold data (RFC 6895 3.1).
            if matches!(rtype, 0 | 41 | 128..=255) {
                return Err(format!("type {word} cannot be stored in a zone"));
            }
            return Ok(Head { ttl, rtype, length });
        } else if [&b"ANAME"[..], b"ALIAS"].iter().any(|name| name.eq_ignore_ascii_case(raw)) {
            return Ok(Head { ttl, rtype: ALIAS, length });
        } else if !is_ignored(word)? {
            return Err(match vendor_entry(raw) {
                Some((name, reason)) => format!("{name} {reason}"),
                None => format!("{word} is not a record type"),
            });
        }
    }
    Err("this record has no type".to_owned())
}

fn vendor_entry(raw: &[u8]) -> Option<&'static (&'static str, &'static str)> {
    VENDOR_ENTRIES.iter().find(|(name, _)| name.as_bytes().eq_ignore_ascii_case(raw))
}

/// Returns whether a word can be skipped: the class IN, or the age that Windows DNS adds to dynamically registered
/// records.
fn is_ignored(word: &Word<'_>) -> Result<bool, String> {
    let raw = word.raw;
    let is = |name: &str| name.as_bytes().eq_ignore_ascii_case(raw);
    if is("IN") || is("CLASS1") {
        return Ok(true);
    }
    let is_number = raw.get(..5).is_some_and(|head| head.eq_ignore_ascii_case(b"CLASS"));
    if is_number || OTHER_CLASSES.into_iter().any(is) {
        return Err(format!("class {word} is not supported, only IN"));
    }
    Ok(raw.starts_with(b"[A") && raw.ends_with(b"]"))
}

/// Parses a TTL into seconds. The TTL is a plain number or has units, such as `1h30m`.
pub(in crate::zone) fn seconds(word: &[u8]) -> Option<u32> {
    let (mut total, mut number) = (0_u32, None::<u32>);
    for byte in word {
        if byte.is_ascii_digit() {
            let digit = u32::from(byte - b'0');
            number = Some(number.unwrap_or(0).checked_mul(10)?.checked_add(digit)?);
        } else {
            let unit = match byte.to_ascii_lowercase() {
                b's' => 1,
                b'm' => 60,
                b'h' => 3600,
                b'd' => 86_400,
                b'w' => 604_800,
                _ => return None,
            };
            total = total.checked_add(number.take()?.checked_mul(unit)?)?;
        }
    }
    match number {
        Some(rest) => total.checked_add(rest),
        None => (!word.is_empty()).then_some(total),
    }
}
