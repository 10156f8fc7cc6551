//! Fuzzes query parsing and answering, including EDNS, ECS, cookies and DNSSEC.
//!
//! An input is a flag byte followed by one DNS message. Bits 0 and 1 of the flags select the serving set. The next bits
//! are `TCP`, `IPV6`, `STALE` and `SIGNATURES_EXPIRED`.

#[allow(dead_code, reason = "shared with the tests of the data path")]
#[path = "../../../../gslb-node/data-path/tests/data_path/signed_world.rs"]
mod signed_world;
#[allow(dead_code, reason = "shared with the tests of the data path")]
#[path = "../../../../gslb-node/data-path/tests/data_path/world.rs"]
mod world;

use super::fixtures::NOW_S;
use gslb_data_path::answer::{Disposition, Identity, Meta, Staleness, Worker, answer};
use gslb_data_path::compile::Published;
use gslb_data_path::wire::code::{class, rtype};
use gslb_data_path::wire::cookie::CookieSecrets;
use gslb_data_path::wire::header::{self, OPCODE, QR, RD};
use gslb_data_path::wire::records::request;
use hickory_proto::op::Message;
use hickory_proto::rr::rdata::opt::{EdnsCode, EdnsOption};
use signed_world::{Signed, signed};
use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

const TCP: u8 = 1 << 2;
const IPV6: u8 = 1 << 3;
const STALE: u8 = 1 << 4;
const SIGNATURES_EXPIRED: u8 = 1 << 5;

/// Size of the buffer for UDP responses. It exceeds every UDP size limit, so the answering code must enforce the limit
/// itself.
const UDP_BUFFER: usize = 2_048;

static SERVING_SETS: LazyLock<[Published; 4]> = LazyLock::new(|| {
    [world::published(), signed(Signed::Plainly), signed(Signed::ByHash), signed(Signed::Twice)]
});

fn cookie_secrets() -> CookieSecrets {
    CookieSecrets::around(NOW_S, |period| [period as u8; 16])
}

fn meta(flags: u8) -> Meta {
    let ipv6 = IpAddr::from([0x2001, 0xdb8, 0x100, 0, 0, 0, 0, 1]);
    Meta {
        source: if flags & IPV6 != 0 { ipv6 } else { IpAddr::from([203, 0, 113, 1]) },
        tcp: flags & TCP != 0,
        now_s: NOW_S,
        stale: if flags & STALE != 0 { Staleness::Marked } else { Staleness::Fresh },
        signatures_expired: flags & SIGNATURES_EXPIRED != 0,
    }
}

pub(super) fn run(input: &[u8]) -> bool {
    let Some((&flags, query)) = input.split_first() else { return false };
    let meta = meta(flags);
    let mut buffer = vec![0xee; if meta.tcp { 65_535 } else { UDP_BUFFER }];
    let Some(start) = buffer.get_mut(..query.len()) else { return false };
    start.copy_from_slice(query);
    // Create a new worker for each input, so that the result is independent of earlier inputs.
    let mut worker = Worker::new(Arc::new(Identity::new(Some("node-1"), Some("gslb-node"))));
    worker.set_cookie_secrets(Some(cookie_secrets()), 1);
    let serving_set = &SERVING_SETS[usize::from(flags & 3)];
    let verdict = answer(&mut worker, serving_set, &mut buffer, query.len(), &meta);

    let is_query = query.len() >= header::LENGTH && query[2] & QR == 0;
    assert_eq!(verdict != Disposition::Drop, is_query, "exactly the non-queries must be dropped");
    let Disposition::Send(length) = verdict else {
        assert_eq!(&buffer[..query.len()], query, "the slow path needs the original query");
        return false;
    };
    check_response(query, &buffer[..length], meta.tcp)
}

/// Parses a response. hickory refuses the empty ECS option of family 0 that `dig +subnet=0` sends and the node echoes, so
/// that option is read as IPv4.
fn parse_response(response: &[u8]) -> Message {
    let parsed = Message::from_vec(response).or_else(|error| {
        let at = response.windows(8).rposition(|option| option == [0, 8, 0, 4, 0, 0, 0, 0]);
        let mut patched = response.to_vec();
        patched[at.ok_or(error)? + 5] = 1;
        Message::from_vec(&patched)
    });
    parsed.expect("the response must be well-formed")
}

/// Checks a response with hickory, and returns whether hickory can also parse the query.
fn check_response(query: &[u8], response: &[u8], is_tcp: bool) -> bool {
    assert_eq!(response[..2], query[..2], "the ID changed");
    assert_eq!(response[2] & (QR | OPCODE | RD), QR | (query[2] & (OPCODE | RD)));
    assert!(is_tcp || response.len() <= 1_232);
    let parsed = parse_response(response);
    let Ok(query) = Message::from_vec(query) else { return false };
    assert!(is_tcp || response.len() <= query.max_payload().into(), "the response is too large");
    assert!(parsed.queries.is_empty() || parsed.queries == query.queries, "the question changed");
    assert!(parsed.edns.is_none() || query.edns.is_some(), "unrequested EDNS (RFC 6891 7)");
    if let Some(subnet) = client_subnet(&parsed) {
        assert_eq!(Some(subnet), client_subnet(&query), "ECS must be echoed (RFC 7871 7.2.1)");
    }
    true
}

fn client_subnet(message: &Message) -> Option<(IpAddr, u8)> {
    match message.edns.as_ref()?.option(EdnsCode::Subnet)? {
        EdnsOption::Subnet(subnet) => Some((subnet.addr(), subnet.source_prefix())),
        _ => None,
    }
}

/// Appends an OPT record with the DO bit and the given options to a query.
fn with_edns(query: &[u8], options: &[(u8, &[u8])]) -> Vec<u8> {
    let encode = |(code, data): &(u8, &[u8])| [&[0, *code, 0, data.len() as u8], *data].concat();
    let options: Vec<u8> = options.iter().flat_map(encode).collect();
    let opt = [0, 0, 41, 0x04, 0xd0, 0, 0, 0x80, 0, 0, options.len() as u8];
    let mut query = [query, &opt, &options].concat();
    query[11] = 1;
    query
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let query = |name: &str, qtype| request(1, RD, &name.parse().unwrap(), qtype);
    let (cookie, _) = cookie_secrets().answer(&[7; 8], meta(0).source, NOW_S).unwrap();
    let mut seeds = Vec::new();
    let mut add = |flags: u8, query: &[u8]| seeds.push([&[flags], query].concat());

    for label in ["www", "weighted", "x.apps", "down", "many", "toweb", "loop1", "a.sub", "none"] {
        let query = query(&format!("{label}.example.org."), rtype::A);
        add(0, &query);
        // Also add the query with an IPv4 client subnet and a valid server cookie.
        add(0, &with_edns(&query, &[(8, &[0, 1, 24, 0, 198, 51, 100]), (10, &cookie)]));
    }
    for label in ["www", "x.wild", "x.many", "ent", "a.sub", "al", "m.again", "far", "none"] {
        let query = query(&format!("{label}.z.example."), rtype::AAAA);
        (1..4).for_each(|serving_set| add(serving_set, &with_edns(&query, &[])));
    }
    // Add a query with five EDNS options: an IPv6 client subnet, NSID, a client cookie, TCP keepalive and padding.
    let subnet = [0, 2, 40, 0, 0x20, 1, 0x0d, 0xb8, 1];
    let options: [(u8, &[u8]); 5] = [(8, &subnet), (3, &[]), (10, &[7; 8]), (11, &[]), (12, &[0])];
    add(TCP | IPV6 | STALE, &with_edns(&query("example.org.", rtype::ANY), &options));
    // Add a query that has no question and only requests a cookie (RFC 7873 5.4).
    add(0, &with_edns(&[0; header::LENGTH], &[(10, &cookie)]));
    let mut chaos = query("version.bind.", rtype::TXT);
    *chaos.last_mut().unwrap() = class::CH as u8;
    add(0, &chaos);
    seeds
}
