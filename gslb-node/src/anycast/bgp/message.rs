//! Encodes the BGP messages that an announce-only speaker needs (RFC 4271 4).

use super::end::Code;
use crate::config::{Community, Family};
use geo::Prefix;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Length of the message header (marker, length and type), in bytes.
pub(super) const HEADER_LEN: usize = 19;
/// Placeholder for an AS number that does not fit into two octets (RFC 6793 9).
const AS_TRANS: u16 = 23_456;
/// The well-known community that makes routers prefer any other route (RFC 8326 5).
pub(super) const GRACEFUL_SHUTDOWN: Community = Community::Plain(0xffff_0000);

pub(super) const OPEN: u8 = 1;
pub(super) const UPDATE: u8 = 2;
pub(super) const NOTIFICATION: u8 = 3;
pub(super) const KEEPALIVE: u8 = 4;
pub(super) const ROUTE_REFRESH: u8 = 5;

/// Capability codes: multiprotocol extensions (RFC 4760 8), route refresh (RFC 2918 2) and four-octet AS numbers (RFC
/// 6793 3).
pub(super) const MULTIPROTOCOL: u8 = 1;
const ROUTE_REFRESH_CAPABILITY: u8 = 2;
pub(super) const FOUR_OCTET_AS: u8 = 65;
/// The address family identifiers (AFI) of IPv4 and IPv6, and the SAFI of unicast.
pub(super) const IPV4: u16 = 1;
pub(super) const IPV6: u16 = 2;
pub(super) const UNICAST: u8 = 1;

#[derive(Clone, Debug)]
pub(super) struct Attributes {
    pub(super) asn: u32,
    /// Number of times that the node's AS number appears in AS_PATH. 0 for a router in the same AS (iBGP).
    pub(super) path_length: usize,
    /// Whether the router supports four-octet AS numbers.
    pub(super) four_octet_as: bool,
    /// The LOCAL_PREF attribute. `None` for a router in another AS (eBGP).
    pub(super) local_pref: Option<u32>,
    pub(super) med: Option<u32>,
    pub(super) communities: Vec<Community>,
    pub(super) next_hop_v4: Ipv4Addr,
    pub(super) next_hop_v6: Ipv6Addr,
}

pub(super) fn message(kind: u8, body: &[u8]) -> Vec<u8> {
    let mut bytes = vec![0xff; 16];
    bytes.extend(((HEADER_LEN + body.len()) as u16).to_be_bytes());
    bytes.push(kind);
    bytes.extend(body);
    bytes
}

/// Prefixes `value` with its length as one octet.
pub(super) fn length_prefixed(value: &[u8]) -> Vec<u8> {
    [&[value.len() as u8], value].concat()
}

/// Encodes an OPEN message (RFC 4271 4.2; capabilities: RFC 5492).
pub(super) fn open(asn: u32, hold_s: u16, id: Ipv4Addr, families: &[Family]) -> Vec<u8> {
    let mut capabilities = Vec::new();
    for family in families {
        let number = if *family == Family::Ipv4 { IPV4 } else { IPV6 };
        let [high, low] = number.to_be_bytes();
        capabilities.extend([MULTIPROTOCOL, 4, high, low, 0, UNICAST]);
    }
    capabilities.extend([ROUTE_REFRESH_CAPABILITY, 0, FOUR_OCTET_AS, 4]);
    capabilities.extend(asn.to_be_bytes());
    let parameters = [vec![2], length_prefixed(&capabilities)].concat();
    let body = [
        vec![4],
        two_octet_asn(asn).to_vec(),
        hold_s.to_be_bytes().to_vec(),
        id.octets().to_vec(),
        length_prefixed(&parameters),
    ];
    message(OPEN, &body.concat())
}

/// Encodes an AS number in two octets, using AS_TRANS if it does not fit (RFC 6793 4.2.2).
fn two_octet_asn(asn: u32) -> [u8; 2] {
    u16::try_from(asn).unwrap_or(AS_TRANS).to_be_bytes()
}

pub(super) fn keepalive() -> Vec<u8> {
    message(KEEPALIVE, &[])
}

/// Encodes a NOTIFICATION message with an error code and its data.
pub(super) fn notification(Code(code, subcode): Code, data: &[u8]) -> Vec<u8> {
    message(NOTIFICATION, &[&[code, subcode], data].concat())
}

fn attribute(flags: u8, kind: u8, value: &[u8]) -> Vec<u8> {
    // Always set the Extended Length flag and use a two-octet length.
    let length = (value.len() as u16).to_be_bytes();
    [&[flags | 0x10, kind], &length[..], value].concat()
}

/// Encodes a prefix as NLRI: the prefix length, followed by as many address octets as that length needs.
fn prefix_bytes(prefix: Prefix) -> Vec<u8> {
    let address = match prefix.address() {
        IpAddr::V4(v4) => v4.octets().to_vec(),
        IpAddr::V6(v6) => v6.octets().to_vec(),
    };
    let octets = usize::from(prefix.length()).div_ceil(8);
    [&[prefix.length()], address.get(..octets).unwrap_or_default()].concat()
}

fn update(withdrawn: &[u8], attributes: &[u8], routes: &[u8]) -> Vec<u8> {
    let length = |part: &[u8]| (part.len() as u16).to_be_bytes().to_vec();
    let body = [length(withdrawn), withdrawn.to_vec(), length(attributes), attributes.to_vec()];
    message(UPDATE, &[body.concat(), routes.to_vec()].concat())
}

/// Encodes an UPDATE message that announces a prefix (RFC 4271 5; IPv6: RFC 4760 3).
pub(super) fn announce(prefix: Prefix, attrs: &Attributes) -> Vec<u8> {
    let path = |own: &[u8]| match attrs.path_length {
        0 => Vec::new(),
        length => [vec![2, length as u8], own.repeat(length)].concat(),
    };
    let wide = path(&attrs.asn.to_be_bytes());
    let path = if attrs.four_octet_as { wide.clone() } else { path(&two_octet_asn(attrs.asn)) };
    let mut attributes = [attribute(0x40, 1, &[0]), attribute(0x40, 2, &path)].concat();
    if prefix.address().is_ipv4() {
        attributes.extend(attribute(0x40, 3, &attrs.next_hop_v4.octets()));
    }
    if let Some(med) = attrs.med {
        attributes.extend(attribute(0x80, 4, &med.to_be_bytes()));
    }
    if let Some(preference) = attrs.local_pref {
        attributes.extend(attribute(0x40, 5, &preference.to_be_bytes()));
    }
    let (mut plain, mut large) = (Vec::new(), Vec::new());
    for community in &attrs.communities {
        match community {
            Community::Plain(number) => plain.extend(number.to_be_bytes()),
            Community::Large(parts) => {
                large.extend(parts.iter().flat_map(|part| part.to_be_bytes()))
            }
        }
    }
    for (kind, all) in [(8, plain), (32, large)] {
        if !all.is_empty() {
            attributes.extend(attribute(0xc0, kind, &all));
        }
    }
    // If the router supports only two-octet AS numbers, also send the real AS number in AS4_PATH. The router forwards
    // that attribute to peers that support four-octet AS numbers (RFC 6793 4.2.2).
    if !attrs.four_octet_as && attrs.path_length > 0 && attrs.asn > u32::from(u16::MAX) {
        attributes.extend(attribute(0xc0, 17, &wide));
    }
    let route = prefix_bytes(prefix);
    if prefix.address().is_ipv4() {
        return update(&[], &attributes, &route);
    }
    let next_hop = length_prefixed(&attrs.next_hop_v6.octets());
    let reach = [vec![0, 2, 1], next_hop, vec![0], route].concat();
    // MP_REACH_NLRI comes first, so that a router can identify the route even if a later attribute is malformed (RFC
    // 7606 5.1).
    update(&[], &[attribute(0x80, 14, &reach), attributes].concat(), &[])
}

pub(super) fn withdraw(prefix: Prefix) -> Vec<u8> {
    let route = prefix_bytes(prefix);
    if prefix.address().is_ipv4() {
        return update(&route, &[], &[]);
    }
    update(&[], &attribute(0x80, 15, &[vec![0, 2, 1], route].concat()), &[])
}

#[cfg(test)]
mod tests {
    use super::super::live::attributes;
    use super::*;
    use gslb_model::digest::hex;

    /// Returns the message body, without the header, in hex.
    fn body(message: &[u8]) -> String {
        assert_eq!(u16::from_be_bytes([message[16], message[17]]) as usize, message.len());
        hex(&message[HEADER_LEN..])
    }

    #[test]
    fn encodes_ipv4_and_ipv6_updates() {
        let v4 = announce("192.0.2.0/24".parse().unwrap(), &attributes());
        let origin_and_path = "50010001005002000602010000fdf2";
        let hop_med_community = "500300040a6300029004000400000064d0080004ffff0000";
        assert_eq!(body(&v4), format!("00000027{origin_and_path}{hop_med_community}18c00002"));
        let v6 = announce("2001:db8:53::/48".parse().unwrap(), &attributes());
        let reach =
            "000201 10 20010db8009900000000000000000002 00 30 20010db80053".replace(' ', "");
        assert!(body(&v6).contains(&reach), "{}", body(&v6));
        assert_eq!(body(&withdraw("192.0.2.0/24".parse().unwrap())), "000418c000020000");
        let gone = withdraw("2001:db8:53::/48".parse().unwrap());
        assert_eq!(body(&gone), "0000000e900f000a0002013020010db80053");
        // Within an AS, the AS path is empty and LOCAL_PREF is required (RFC 4271 5.1.5).
        let inside = announce(
            "192.0.2.0/24".parse().unwrap(),
            &Attributes { path_length: 0, local_pref: Some(100), ..attributes() },
        );
        assert!(body(&inside).contains("50020000") && body(&inside).contains("5005000400000064"));
    }

    #[test]
    fn two_octet_routers_get_as4_path() {
        let with = |asn, length, is_wide| {
            let with =
                Attributes { asn, path_length: length, four_octet_as: is_wide, ..attributes() };
            body(&announce("192.0.2.0/24".parse().unwrap(), &with))
        };
        // A router that supports only two-octet AS numbers gets AS_TRANS (23456) twice in AS_PATH, and the real AS
        // number 4200000000 twice in AS4_PATH.
        let (short, whole) = ("5002000602025ba05ba0", "d011000a0202fa56ea00fa56ea00");
        let old = with(4_200_000_000, 2, false);
        assert!(old.contains(short) && old.contains(whole), "{old}");
        let new = with(4_200_000_000, 2, true);
        assert!(new.contains("5002000a0202fa56ea00fa56ea00") && !new.contains("d011"), "{new}");
        // An AS number that fits into two octets needs no AS4_PATH (RFC 6793 4.2.2).
        assert!(!with(65_010, 2, false).contains("d011"));
    }
}
