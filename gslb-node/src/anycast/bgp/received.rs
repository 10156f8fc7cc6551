//! Parses and validates the BGP messages that a router sends (RFC 4271 6).

use super::end::{
    BAD_HOLD_TIME, BAD_IDENTIFIER, BAD_LENGTH, BAD_TYPE, BAD_VERSION, INVALID_NETWORK,
    MALFORMED_ATTRIBUTES, MALFORMED_OPEN, NOT_SYNCHRONIZED, SessionEnd, UNKNOWN_PARAMETER,
    describe_notification,
};
use super::message::{
    FOUR_OCTET_AS, HEADER_LEN, IPV4, IPV6, KEEPALIVE, MULTIPROTOCOL, NOTIFICATION, OPEN,
    ROUTE_REFRESH, UNICAST, UPDATE,
};
use crate::config::Family;
use std::net::Ipv4Addr;

/// Maximum message length, in bytes (RFC 4271 4.1).
const MAX_MESSAGE_LEN: usize = 4_096;
/// Types of optional parameters in an OPEN message: capabilities, and the marker for the extended format with two-octet
/// lengths (RFC 9072 2).
const CAPABILITIES: u8 = 2;
const EXTENDED: u8 = 255;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PeerOpen {
    pub(super) asn: u32,
    pub(super) id: Ipv4Addr,
    pub(super) hold_s: u16,
    pub(super) four_octet_as: bool,
    /// The address families that the router accepts. A router that lists no families accepts only IPv4.
    pub(super) families: Vec<Family>,
}

/// A received message that does not end the session.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Received {
    Open(PeerOpen),
    /// An UPDATE message. The node ignores its routes.
    Update,
    Keepalive,
    /// A request to resend the routes of an address family. `None` if the family is unknown to this node.
    Refresh(Option<Family>),
}

impl Received {
    pub(super) fn kind(&self) -> u8 {
        match self {
            Self::Open(_) => OPEN,
            Self::Update => UPDATE,
            Self::Keepalive => KEEPALIVE,
            Self::Refresh(_) => ROUTE_REFRESH,
        }
    }
}

/// Removes the first complete message from the receive buffer and parses it. Returns `None` if more bytes are needed.
pub(super) fn take_message(received: &mut Vec<u8>) -> Result<Option<Received>, SessionEnd> {
    // Check the marker first, because the banner of another protocol may be shorter than a BGP header.
    if received.iter().take(16).any(|byte| *byte != 0xff) {
        return Err(SessionEnd::with_notification(NOT_SYNCHRONIZED, &[], "it does not speak BGP"));
    }
    let Some((head, _)) = received.split_first_chunk::<HEADER_LEN>() else { return Ok(None) };
    let [.., high, low, kind] = *head;
    let length = usize::from(u16::from_be_bytes([high, low]));
    let allowed = match kind {
        OPEN => 29..=MAX_MESSAGE_LEN,
        UPDATE | ROUTE_REFRESH => 23..=MAX_MESSAGE_LEN,
        NOTIFICATION => 21..=MAX_MESSAGE_LEN,
        KEEPALIVE => HEADER_LEN..=HEADER_LEN,
        _ => {
            let reason = format!("it sent a message of the unknown type {kind}");
            return Err(SessionEnd::with_notification(BAD_TYPE, &[kind], reason));
        }
    };
    if !allowed.contains(&length) {
        let reason = format!("it sent a message of type {kind} with the wrong length of {length}");
        return Err(SessionEnd::with_notification(BAD_LENGTH, &[high, low], reason));
    }
    if received.len() < length {
        return Ok(None);
    }
    let message: Vec<u8> = received.drain(..length).collect();
    let body = message.get(HEADER_LEN..).unwrap_or_default();
    match kind {
        OPEN => read_open(body).map(Received::Open),
        UPDATE => check_update(body).map(|()| Received::Update),
        ROUTE_REFRESH => Ok(Received::Refresh(read_family(body))),
        NOTIFICATION => Err(SessionEnd::silent(describe_notification(body))),
        _ => Ok(Received::Keepalive),
    }
    .map(Some)
}

/// Parses an address family from four octets: the AFI, a reserved octet and the unicast SAFI.
fn read_family(bytes: &[u8]) -> Option<Family> {
    let [high, low, _, UNICAST] = bytes else { return None };
    match u16::from_be_bytes([*high, *low]) {
        IPV4 => Some(Family::Ipv4),
        IPV6 => Some(Family::Ipv6),
        _ => None,
    }
}

fn read_open(body: &[u8]) -> Result<PeerOpen, SessionEnd> {
    let malformed =
        || SessionEnd::with_notification(MALFORMED_OPEN, &[], "its OPEN message is malformed");
    let [version, as_high, as_low, hold_high, hold_low, a, b, c, d, length, rest @ ..] = body
    else {
        return Err(malformed());
    };
    if *version != 4 {
        let reason = format!("it speaks version {version} of BGP, not 4");
        return Err(SessionEnd::with_notification(BAD_VERSION, &[0, 4], reason));
    }
    let mut open = PeerOpen {
        asn: u32::from(u16::from_be_bytes([*as_high, *as_low])),
        id: Ipv4Addr::new(*a, *b, *c, *d),
        hold_s: u16::from_be_bytes([*hold_high, *hold_low]),
        four_octet_as: false,
        families: vec![Family::Ipv4],
    };
    if matches!(open.hold_s, 1 | 2) {
        let reason = format!("its hold time of {} s is too short: at least 3 s", open.hold_s);
        return Err(SessionEnd::with_notification(BAD_HOLD_TIME, &[], reason));
    }
    if open.id.is_unspecified() {
        return Err(SessionEnd::with_notification(BAD_IDENTIFIER, &[], "it has no router id"));
    }
    let (length, octets, parameters) = match (*length, rest) {
        (1.., [EXTENDED, high, low, rest @ ..]) => (u16::from_be_bytes([*high, *low]), 2, rest),
        (length, rest) => (length.into(), 1, rest),
    };
    if parameters.len() != usize::from(length) {
        return Err(malformed());
    }
    read_capabilities(&mut open, parse_tlvs(parameters, octets).ok_or_else(malformed)?)?;
    Ok(open)
}

fn read_capabilities(open: &mut PeerOpen, parameters: Vec<(u8, &[u8])>) -> Result<(), SessionEnd> {
    let malformed = || {
        SessionEnd::with_notification(MALFORMED_OPEN, &[], "a capability in its OPEN is malformed")
    };
    let mut families = None;
    for (kind, capabilities) in parameters {
        if kind != CAPABILITIES {
            let reason = format!("its OPEN message has a parameter of the unknown type {kind}");
            return Err(SessionEnd::with_notification(UNKNOWN_PARAMETER, &[], reason));
        }
        for (code, value) in parse_tlvs(capabilities, 1).ok_or_else(malformed)? {
            match (code, value) {
                (MULTIPROTOCOL, [_, _, _, _]) => {
                    families.get_or_insert_with(Vec::new).extend(read_family(value));
                }
                (FOUR_OCTET_AS, [a, b, c, d]) => {
                    (open.asn, open.four_octet_as) = (u32::from_be_bytes([*a, *b, *c, *d]), true);
                }
                (MULTIPROTOCOL | FOUR_OCTET_AS, _) => return Err(malformed()),
                _ => {}
            }
        }
    }
    if let Some(families) = families {
        open.families = families;
    }
    Ok(())
}

/// Parses type-length-value items with a one-octet type and a length field of `octets` octets. Returns `None` if the
/// last item is truncated.
fn parse_tlvs(mut bytes: &[u8], octets: usize) -> Option<Vec<(u8, &[u8])>> {
    let mut found = Vec::new();
    while let Some((kind, rest)) = bytes.split_first() {
        let (length, rest) = rest.split_at_checked(octets)?;
        let length = length.iter().fold(0, |sum, octet| sum << 8 | usize::from(*octet));
        let (value, rest) = rest.split_at_checked(length)?;
        found.push((*kind, value));
        bytes = rest;
    }
    Some(found)
}

/// Checks the framing of an UPDATE message. Attributes are not validated: a malformed attribute only affects its routes
/// (RFC 7606 2), and the node ignores all received routes.
fn check_update(body: &[u8]) -> Result<(), SessionEnd> {
    let parts =
        split_field(body).and_then(|(withdrawn, rest)| Some([withdrawn, split_field(rest)?.1]));
    let Some(parts) = parts else {
        let reason = "the lengths in its UPDATE message do not fit";
        return Err(SessionEnd::with_notification(MALFORMED_ATTRIBUTES, &[], reason));
    };
    if parts.into_iter().all(are_prefixes) {
        return Ok(());
    }
    Err(SessionEnd::with_notification(
        INVALID_NETWORK,
        &[],
        "its UPDATE message has a malformed prefix",
    ))
}

/// Splits off a field with a two-octet length prefix. Returns the field and the remaining bytes.
fn split_field(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (length, rest) = bytes.split_first_chunk()?;
    rest.split_at_checked(u16::from_be_bytes(*length).into())
}

/// Returns whether `bytes` is a sequence of IPv4 prefixes, each preceded by its length in bits.
fn are_prefixes(mut bytes: &[u8]) -> bool {
    while let Some((length, rest)) = bytes.split_first() {
        match rest.get(usize::from(length.div_ceil(8))..) {
            Some(rest) if *length <= 32 => bytes = rest,
            _ => return false,
        }
    }
    true
}

impl crate::Fuzzing {
    /// Removes the first complete BGP message from `buffer` and returns its debug representation.
    ///
    /// # Errors
    /// The session ends. The error holds the NOTIFICATION for the peer, if one is sent.
    pub fn bgp_message(buffer: &mut Vec<u8>) -> Result<Option<String>, Option<Vec<u8>>> {
        let message = take_message(buffer).map_err(|end| end.notification)?;
        Ok(message.map(|message| format!("{message:?}")))
    }
}

#[cfg(test)]
mod tests {
    use super::super::end::Code;
    use super::super::live::attributes;
    use super::super::message::{announce, keepalive, message, notification, open};
    use super::*;
    use proptest::prelude::*;
    use proptest::test_runner::RngSeed;

    const ID: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 1);

    fn valid() -> Vec<Vec<u8>> {
        vec![
            open(4_200_000_000, 9, ID, &Family::ALL),
            open(65_010, 0, ID, &[Family::Ipv6]),
            announce("192.0.2.0/24".parse().unwrap(), &attributes()),
            announce("2001:db8:53::/48".parse().unwrap(), &attributes()),
            keepalive(),
            message(ROUTE_REFRESH, &[0, 2, 0, 1]),
        ]
    }

    /// Parses a stream in chunks of `piece` bytes. Returns the messages, and the error that ended the session, if any.
    fn read(stream: &[u8], piece: usize) -> (Vec<Received>, Option<SessionEnd>) {
        let (mut received, mut found) = (Vec::new(), Vec::new());
        for bytes in stream.chunks(piece) {
            received.extend(bytes);
            loop {
                match take_message(&mut received) {
                    Ok(Some(message)) => found.push(message),
                    Ok(None) => break,
                    Err(end) => return (found, Some(end)),
                }
            }
        }
        (found, None)
    }

    #[test]
    fn open_message_round_trips() {
        let wide = PeerOpen {
            asn: 4_200_000_000,
            id: ID,
            hold_s: 9,
            four_octet_as: true,
            families: Family::ALL.into(),
        };
        let six = PeerOpen { asn: 65_010, hold_s: 0, families: vec![Family::Ipv6], ..wide.clone() };
        let (found, end) = read(&valid().concat(), 1);
        let wanted = [
            Received::Open(wide.clone()),
            Received::Open(six),
            Received::Update,
            Received::Update,
            Received::Keepalive,
            Received::Refresh(Some(Family::Ipv6)),
        ];
        assert_eq!((found.as_slice(), end), (&wanted[..], None));
        // An OPEN without capabilities means that the router supports only two-octet AS numbers and IPv4. The second
        // and third case encode the optional parameters in the extended format (RFC 9072).
        let plain = [&[4, 0xfd, 0xe8, 0, 9][..], &ID.octets()].concat();
        let old =
            PeerOpen { asn: 65_000, four_octet_as: false, families: vec![Family::Ipv4], ..wide };
        for parameters in [&[0][..], &[255, 255, 0, 0], &[255, 255, 0, 5, 2, 0, 2, 2, 0]] {
            let (found, _) = read(&message(OPEN, &[&plain, parameters].concat()), 7);
            assert_eq!(found, [Received::Open(old.clone())]);
        }
    }

    #[test]
    fn malformed_messages_get_matching_notifications() {
        let open = |version, hold, id: u8, parameters: &[u8]| {
            message(OPEN, &[&[version, 0xfd, 0xe8, 0, hold, id, 0, 0, 0], parameters].concat())
        };
        let long = [&[0xff; 16][..], &[0x10, 0x01, UPDATE]].concat();
        for (bytes, code, data) in [
            (b"SSH-2.0".to_vec(), NOT_SYNCHRONIZED, &[][..]),
            (message(KEEPALIVE, &[0]), BAD_LENGTH, &[0, 20]),
            (message(OPEN, &[4]), BAD_LENGTH, &[0, 20]),
            (message(ROUTE_REFRESH, &[0, 1, 0]), BAD_LENGTH, &[0, 22]),
            (long, BAD_LENGTH, &[0x10, 0x01]),
            (message(9, &[]), BAD_TYPE, &[9]),
            (open(3, 9, 1, &[0]), BAD_VERSION, &[0, 4]),
            (open(4, 2, 1, &[0]), BAD_HOLD_TIME, &[]),
            (open(4, 9, 0, &[0]), BAD_IDENTIFIER, &[]),
            (open(4, 9, 1, &[3, 1, 1, 0]), UNKNOWN_PARAMETER, &[]),
            (open(4, 9, 1, &[9, 2, 1, 0]), MALFORMED_OPEN, &[]),
            (open(4, 9, 1, &[2, 2, 1]), MALFORMED_OPEN, &[]),
            (open(4, 9, 1, &[4, 2, 2, 65, 0]), MALFORMED_OPEN, &[]),
            (message(UPDATE, &[0, 1, 0, 0]), MALFORMED_ATTRIBUTES, &[]),
            (message(UPDATE, &[0, 0, 0, 9, 0]), MALFORMED_ATTRIBUTES, &[]),
            (message(UPDATE, &[0, 0, 0, 0, 33, 1, 2, 3, 4, 5]), INVALID_NETWORK, &[]),
            (message(UPDATE, &[0, 1, 24, 0, 0]), INVALID_NETWORK, &[]),
        ] {
            let (found, end) = read(&bytes, bytes.len());
            let end = end.unwrap_or_else(|| panic!("{bytes:?} was parsed as {found:?}"));
            assert_eq!(
                end.notification,
                Some(notification(code, data)),
                "{bytes:?}: {}",
                end.reason
            );
        }
        // A received NOTIFICATION ends the session without a reply.
        let (_, end) = read(&notification(Code(2, 2), &[]), 4);
        assert!(end.is_some_and(|end| end.notification.is_none() && end.reason.contains("`as`")));
    }

    proptest! {
        #![proptest_config(ProptestConfig {
            rng_seed: RngSeed::Fixed(4_271),
            failure_persistence: None,
            ..ProptestConfig::with_cases(2_000)
        })]

        /// The result of parsing must not depend on how the input is split into chunks. Every error must have the error
        /// code for a header, an OPEN message or an UPDATE message.
        #[test]
        fn corrupted_messages_are_parsed_or_rejected(
            order in prop::collection::vec(any::<prop::sample::Index>(), 1..5),
            spoilt in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4),
            random in prop::collection::vec(any::<u8>(), 0..60),
            kind in 1_u8..7,
            piece in 1_usize..40,
        ) {
            let valid = valid();
            let mut stream: Vec<u8> =
                order.iter().flat_map(|at| at.get(&valid).clone()).collect();
            for (at, value) in &spoilt {
                *at.get_mut(&mut stream) = *value;
            }
            stream.extend(message(kind, &random));
            let (found, end) = read(&stream, stream.len());
            prop_assert_eq!(&(found.clone(), end.clone()), &read(&stream, piece));
            if spoilt.is_empty() {
                prop_assert!(found.len() >= order.len());
            }
            if let Some(notification) = end.and_then(|end| end.notification) {
                prop_assert!((1..=3).contains(&notification[HEADER_LEN]), "{:?}", notification);
            }
        }
    }
}
