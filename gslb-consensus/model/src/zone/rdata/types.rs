//! The registry of all record types that have their own presentation format.

use super::addresses::{EUI48, EUI64, IPV4, IPV6, LOCATOR};
use super::encoded::{BASE_64, HEX, NSAP};
use super::gateways::{AMT_RELAY, IPSEC_KEY};
use super::host_identity::HOST_IDENTITY;
use super::kind::Kind;
use super::location::LOCATION;
use super::names::NAME;
use super::numbers::{ALGORITHM, CERTIFICATE, SECONDS, U8, U16, U32};
use super::prefixes::PREFIXES;
use super::service_parameters::PARAMETERS;
use super::strings::{LONG_STRING, STRING, STRINGS, TAG};
use super::type_lists::{TYPE, TYPES};
use std::borrow::Cow;

/// A record type: its number, its mnemonic, and its RDATA fields with their names for error messages.
pub(in crate::zone) struct Type {
    pub(in crate::zone) number: u16,
    pub(in crate::zone) mnemonic: &'static str,
    pub(super) fields: &'static [(&'static str, Kind)],
}

/// The record types, sorted by IANA number. The most common types come first, so a linear search finds them quickly.
pub(super) static TYPES_BY_NUMBER: [Type; 66] = [
    record_type(1, "A", &[("ADDRESS", IPV4)]),
    record_type(2, "NS", &[("SERVER", NAME)]),
    record_type(3, "MD", &[("HOST", NAME)]),
    record_type(4, "MF", &[("HOST", NAME)]),
    record_type(5, "CNAME", &[("TARGET", NAME)]),
    record_type(
        6,
        "SOA",
        &[
            ("SERVER", NAME),
            ("MAILBOX", NAME),
            ("SERIAL", U32),
            ("REFRESH", SECONDS),
            ("RETRY", SECONDS),
            ("EXPIRE", SECONDS),
            ("MINIMUM", SECONDS),
        ],
    ),
    record_type(7, "MB", &[("HOST", NAME)]),
    record_type(8, "MG", &[("MAILBOX", NAME)]),
    record_type(9, "MR", &[("MAILBOX", NAME)]),
    record_type(12, "PTR", &[("NAME", NAME)]),
    record_type(13, "HINFO", &[("CPU", STRING), ("SYSTEM", STRING)]),
    record_type(14, "MINFO", &[("MAILBOX", NAME), ("ERRORS", NAME)]),
    record_type(15, "MX", &[("PREFERENCE", U16), ("SERVER", NAME)]),
    record_type(16, "TXT", &[("TEXT", STRINGS)]),
    record_type(17, "RP", &[("MAILBOX", NAME), ("TEXTS", NAME)]),
    record_type(18, "AFSDB", &[("SUBTYPE", U16), ("HOST", NAME)]),
    record_type(19, "X25", &[("ADDRESS", STRING)]),
    record_type(20, "ISDN", &[("ADDRESS", STRINGS)]),
    record_type(21, "RT", &[("PREFERENCE", U16), ("HOST", NAME)]),
    record_type(22, "NSAP", &[("ADDRESS", NSAP)]),
    record_type(25, "KEY", KEY),
    record_type(26, "PX", &[("PREFERENCE", U16), ("RFC822", NAME), ("X400", NAME)]),
    record_type(27, "GPOS", &[("LONGITUDE", STRING), ("LATITUDE", STRING), ("ALTITUDE", STRING)]),
    record_type(28, "AAAA", &[("ADDRESS", IPV6)]),
    record_type(29, "LOC", &[("LOCATION", LOCATION)]),
    record_type(33, "SRV", &[("PRIORITY", U16), ("WEIGHT", U16), ("PORT", U16), ("TARGET", NAME)]),
    record_type(
        35,
        "NAPTR",
        &[
            ("ORDER", U16),
            ("PREFERENCE", U16),
            ("FLAGS", STRING),
            ("SERVICES", STRING),
            ("REGEXP", STRING),
            ("REPLACEMENT", NAME),
        ],
    ),
    record_type(36, "KX", &[("PREFERENCE", U16), ("HOST", NAME)]),
    record_type(
        37,
        "CERT",
        &[("TYPE", CERTIFICATE), ("TAG", U16), ("ALGORITHM", ALGORITHM), ("DATA", BASE_64)],
    ),
    record_type(39, "DNAME", &[("TARGET", NAME)]),
    record_type(42, "APL", &[("PREFIXES", PREFIXES)]),
    record_type(43, "DS", DIGEST),
    record_type(44, "SSHFP", &[("ALGORITHM", U8), ("TYPE", U8), ("FINGERPRINT", HEX)]),
    record_type(45, "IPSECKEY", &[("PRECEDENCE GATEWAY-TYPE ALGORITHM GATEWAY KEY", IPSEC_KEY)]),
    record_type(48, "DNSKEY", KEY),
    record_type(49, "DHCID", &[("DATA", BASE_64)]),
    record_type(52, "TLSA", CERTIFICATE_MATCH),
    record_type(53, "SMIMEA", CERTIFICATE_MATCH),
    record_type(55, "HIP", &[("ALGORITHM TAG KEY SERVERS", HOST_IDENTITY)]),
    record_type(56, "NINFO", &[("TEXT", STRINGS)]),
    record_type(57, "RKEY", KEY),
    record_type(58, "TALINK", &[("BEFORE", NAME), ("AFTER", NAME)]),
    record_type(59, "CDS", DIGEST),
    record_type(60, "CDNSKEY", KEY),
    record_type(61, "OPENPGPKEY", &[("KEY", BASE_64)]),
    record_type(62, "CSYNC", &[("SERIAL", U32), ("FLAGS", U16), ("TYPES", TYPES)]),
    record_type(63, "ZONEMD", &[("SERIAL", U32), ("SCHEME", U8), ("HASH", U8), ("DIGEST", HEX)]),
    record_type(64, "SVCB", SERVICE),
    record_type(65, "HTTPS", SERVICE),
    record_type(66, "DSYNC", &[("TYPE", TYPE), ("SCHEME", U8), ("PORT", U16), ("TARGET", NAME)]),
    record_type(99, "SPF", &[("TEXT", STRINGS)]),
    record_type(104, "NID", &[("PREFERENCE", U16), ("NODE", LOCATOR)]),
    record_type(105, "L32", &[("PREFERENCE", U16), ("LOCATOR", IPV4)]),
    record_type(106, "L64", &[("PREFERENCE", U16), ("LOCATOR", LOCATOR)]),
    record_type(107, "LP", &[("PREFERENCE", U16), ("NAME", NAME)]),
    record_type(108, "EUI48", &[("ADDRESS", EUI48)]),
    record_type(109, "EUI64", &[("ADDRESS", EUI64)]),
    record_type(256, "URI", &[("PRIORITY", U16), ("WEIGHT", U16), ("TARGET", LONG_STRING)]),
    record_type(257, "CAA", &[("FLAGS", U8), ("PROPERTY", TAG), ("VALUE", LONG_STRING)]),
    record_type(258, "AVC", &[("TEXT", STRINGS)]),
    record_type(
        259,
        "DOA",
        &[
            ("ENTERPRISE", U32),
            ("TYPE", U32),
            ("LOCATION", U8),
            ("MEDIA-TYPE", STRING),
            ("DATA", BASE_64),
        ],
    ),
    record_type(260, "AMTRELAY", &[("PRECEDENCE OPTIONAL TYPE RELAY", AMT_RELAY)]),
    record_type(261, "RESINFO", &[("TEXT", STRINGS)]),
    record_type(262, "WALLET", &[("TEXT", STRINGS)]),
    record_type(32768, "TA", DIGEST),
    record_type(32769, "DLV", DIGEST),
];

type Fields = &'static [(&'static str, Kind)];

const DIGEST: Fields = &[("TAG", U16), ("ALGORITHM", ALGORITHM), ("TYPE", U8), ("DIGEST", HEX)];
const KEY: Fields = &[("FLAGS", U16), ("PROTOCOL", U8), ("ALGORITHM", ALGORITHM), ("KEY", BASE_64)];
const CERTIFICATE_MATCH: Fields =
    &[("USAGE", U8), ("SELECTOR", U8), ("MATCHING", U8), ("DATA", HEX)];
const SERVICE: Fields = &[("PRIORITY", U16), ("TARGET", NAME), ("PARAMETERS", PARAMETERS)];

const fn record_type(number: u16, mnemonic: &'static str, fields: Fields) -> Type {
    Type { number, mnemonic, fields }
}

/// Record types whose mnemonic is recognized but whose presentation format is not supported.
const MNEMONIC_ONLY: [(u16, &str); 12] = [
    (10, "NULL"),
    (11, "WKS"),
    (24, "SIG"),
    (30, "NXT"),
    (31, "EID"),
    (32, "NIMLOC"),
    (34, "ATMA"),
    (38, "A6"),
    (46, "RRSIG"),
    (47, "NSEC"),
    (50, "NSEC3"),
    (51, "NSEC3PARAM"),
];

pub(in crate::zone) fn by_mnemonic(word: &[u8]) -> Option<&'static Type> {
    TYPES_BY_NUMBER.iter().find(|known| known.mnemonic.as_bytes().eq_ignore_ascii_case(word))
}

pub(in crate::zone) fn by_number(number: u16) -> Option<&'static Type> {
    TYPES_BY_NUMBER.iter().find(|known| known.number == number)
}

/// Returns the number of a record type given as a mnemonic or as `TYPE123` (RFC 3597 5).
pub(in crate::zone) fn number_of(word: &[u8]) -> Option<u16> {
    if let Some(known) = by_mnemonic(word) {
        return Some(known.number);
    }
    let bare = MNEMONIC_ONLY.iter().find(|(_, name)| name.as_bytes().eq_ignore_ascii_case(word));
    bare.map(|(number, _)| *number).or_else(|| {
        let (head, digits) = word.split_at_checked(4)?;
        let digits = std::str::from_utf8(digits).ok()?;
        let is_number =
            head.eq_ignore_ascii_case(b"TYPE") && digits.bytes().all(|b| b.is_ascii_digit());
        is_number.then(|| digits.parse().ok())?
    })
}

pub(in crate::zone) fn mnemonic_of(number: u16) -> Cow<'static, str> {
    let bare = || MNEMONIC_ONLY.iter().find(|(bare, _)| *bare == number).map(|(_, word)| *word);
    match by_number(number).map(|known| known.mnemonic).or_else(bare) {
        Some(word) => Cow::Borrowed(word),
        None => Cow::Owned(format!("TYPE{number}")),
    }
}

/// Returns the number of a record type given as text, such as `AAAA` or `TYPE65280`.
pub fn type_number(word: &str) -> Option<u16> {
    number_of(word.as_bytes())
}

pub fn type_mnemonic(rtype: u16) -> String {
    mnemonic_of(rtype).into_owned()
}
