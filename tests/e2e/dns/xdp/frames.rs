//! Sends single frames, and checks whether AF_XDP answers them, the kernel receives them, or they are dropped.

use super::{connect, counters, enter, exchange, start, wait_until_active};
use etherparse::PacketBuilder;
use gslb_tests::hosts::ip;
use gslb_tests::node::DNS_PORT;
use gslb_tests::wire::{RawSocket, Wire};
use gslb_tests::{traffic, wait};
use std::cell::Cell;
use std::net::IpAddr;

/// Offsets in an untagged IPv4 frame.
const IP: usize = 14;
const UDP: usize = IP + 20;
const DNS: usize = UDP + 8;

const CLIENT: &str = "10.78.0.2";
const SERVER: &str = "10.78.0.1";
const PROXY: &str = "10.78.0.9";
const VLAN_TAG: [u8; 4] = [0x81, 0x00, 0, 7];
const SERVICE_TAG: [u8; 4] = [0x88, 0xa8, 0, 8];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Fate {
    Answered,
    Passed,
    Dropped,
}

/// A change to a valid frame.
type Edit = fn(&mut Vec<u8>);

const IPV4_CASES: &[(&str, Edit, Fate)] = &[
    ("unchanged", |_| {}, Fate::Answered),
    ("no UDP checksum", |f| f[UDP + 6..DNS].fill(0), Fate::Answered),
    ("padded to the longest frame", |f| f.resize(1_522, 0), Fate::Answered),
    ("one byte longer", |f| f.resize(1_523, 0), Fate::Passed),
    ("one VLAN tag", |f| tag(f, &[VLAN_TAG]), Fate::Answered),
    ("two VLAN tags", |f| tag(f, &[SERVICE_TAG, VLAN_TAG]), Fate::Answered),
    ("three VLAN tags", |f| tag(f, &[VLAN_TAG; 3]), Fate::Passed),
    ("another hardware address", |f| f[5] ^= 4, Fate::Passed),
    ("from a group hardware address", |f| f[6] |= 1, Fate::Passed),
    ("IP options", |f| f[IP] = 0x46, Fate::Passed),
    ("first fragment", |f| f[IP + 6] = 0x20, Fate::Passed),
    ("later fragment", |f| f[IP + 7] = 1, Fate::Passed),
    ("TCP", |f| f[IP + 9] = 6, Fate::Passed),
    ("another port", |f| f[UDP + 3] ^= 1, Fate::Passed),
    ("a response for another port", |f| (f[UDP + 3], f[DNS + 2]) = (0, 0x80), Fate::Passed),
    ("an update", |f| f[DNS + 2] = 5 << 3, Fate::Passed),
    ("a PROXY header", |f| f[DNS..DNS + 12].copy_from_slice(b"\r\n\r\n\0\r\nQUIT\n"), Fate::Passed),
    ("a response", |f| f[DNS + 2] = 0x80, Fate::Dropped),
    ("11 bytes of DNS", |f| f.truncate(DNS + 11), Fate::Dropped),
    ("11 bytes of DNS, padded", |f| f[UDP + 5] = 8 + 11, Fate::Dropped),
    ("shorter than its IP length", |f| f.truncate(DNS + 20), Fate::Dropped),
    ("wrong IP checksum", |f| f[IP + 10] ^= 1, Fate::Dropped),
    ("wrong UDP checksum", |f| f[DNS] ^= 1, Fate::Dropped),
];

const IPV6_CASES: &[(&str, Edit, Fate)] = &[
    ("unchanged", |_| {}, Fate::Answered),
    ("one VLAN tag", |f| tag(f, &[VLAN_TAG]), Fate::Answered),
    ("a fragment header", |f| f[IP + 6] = 44, Fate::Passed),
    ("a response", |f| f[IP + 48 + 2] = 0x80, Fate::Dropped),
];

/// Source and destination addresses of valid queries.
const ADDRESS_CASES: &[(&str, &str, Fate)] = &[
    (CLIENT, "10.78.0.77", Fate::Passed),
    (CLIENT, "127.0.0.1", Fate::Passed),
    ("0.0.0.0", SERVER, Fate::Passed),
    ("127.0.0.1", SERVER, Fate::Passed),
    ("224.0.0.1", SERVER, Fate::Passed),
    (PROXY, SERVER, Fate::Dropped),
    ("fd78::2", "fd78::77", Fate::Passed),
    // This address starts with the four bytes of the server's IPv4 address.
    ("fd78::2", "a4e:1::", Fate::Passed),
    ("::ffff:10.78.0.2", "fd78::1", Fate::Passed),
    ("fe80::2", "fd78::1", Fate::Passed),
    ("ff02::1", "fd78::1", Fate::Passed),
];

fn tag(frame: &mut Vec<u8>, tags: &[[u8; 4]]) {
    frame.splice(12..12, tags.concat());
}

struct Probe<'w> {
    wire: &'w Wire,
    client: RawSocket,
    server: RawSocket,
    /// The number of frames so far. Each frame has its number in its source hardware address.
    frames: Cell<u32>,
}

impl Probe<'_> {
    /// Sends a query after editing its frame, and returns the frame's source hardware address.
    fn send(&self, from: &str, to: &str, edit: Edit) -> Vec<u8> {
        let [a, b, c, d] = self.frames.replace(self.frames.get() + 1).to_be_bytes();
        let link = PacketBuilder::ethernet2([2, 9, a, b, c, d], self.wire.server.mac);
        let packet = match [from, to].map(|address| address.parse().unwrap()) {
            [IpAddr::V4(from), IpAddr::V4(to)] => link.ipv4(from.octets(), to.octets(), 9),
            [IpAddr::V6(from), IpAddr::V6(to)] => link.ipv6(from.octets(), to.octets(), 9),
            _ => panic!("{from} and {to} are of different families"),
        };
        let mut frame = Vec::new();
        packet.udp(4_000, DNS_PORT).write(&mut frame, &traffic::www().encode(1)).unwrap();
        edit(&mut frame);
        self.client.send(&frame);
        frame[6..12].to_vec()
    }

    /// Returns the fate of a frame. Two frames with known fates follow it through the only queue, and end the wait.
    fn fate(&self, from: &str, to: &str, edit: Edit) -> Fate {
        let sender = self.send(from, to, edit);
        let appears = |socket: &RawSocket, offset: usize, marker: Vec<u8>| {
            let addresses = std::iter::repeat_with(|| socket.receive()[offset..][..6].to_vec());
            addresses.take_while(|address| *address != marker).collect::<Vec<_>>().contains(&sender)
        };
        let is_passed = appears(&self.server, 6, self.send(CLIENT, SERVER, |f| f[IP + 9] = 6));
        let is_answered = appears(&self.client, 0, self.send(CLIENT, SERVER, |_| {}));
        match (is_passed, is_answered) {
            (true, _) => Fate::Passed,
            (false, true) => Fate::Answered,
            (false, false) => Fate::Dropped,
        }
    }
}

#[test]
fn program_takes_only_plain_queries_for_own_addresses() {
    let Some(()) = enter() else { return };
    let wire = Wire::new(0, 1);
    ip("link set wire0 mtu 1600");
    wire.as_client(|| ip("link set peer0 mtu 1600"));
    let cluster = start(&format!("workers = 1\nproxy_from = ['{PROXY}']"));
    wait_until_active(&cluster, 1);
    let (client, server) = (wire.as_client(|| wire.client.raw_socket()), wire.server.raw_socket());
    let probe = Probe { wire: &wire, client, server, frames: Cell::new(0) };
    let mut dropped = 0;
    let mut check = |label: &str, from, to, edit, expected| {
        assert_eq!(probe.fate(from, to, edit), expected, "{from} to {to}: {label}");
        dropped += u64::from(expected == Fate::Dropped);
    };
    for (from, to, cases) in [(CLIENT, SERVER, IPV4_CASES), ("fd78::2", "fd78::1", IPV6_CASES)] {
        cases.iter().for_each(|&(label, edit, fate)| check(label, from, to, edit, fate));
    }
    ADDRESS_CASES.iter().for_each(|&(from, to, fate)| check("unchanged", from, to, |_| {}, fate));
    wait::until_matches(
        "the drops to be counted",
        || counters(&cluster.nodes[0]),
        |counters| (counters["dropped_total"], counters["bad_proxy_headers_total"]) == (dropped, 1),
    );

    for (verb, expected) in [("add", Fate::Answered), ("del", Fate::Passed)] {
        ip(&format!("addr {verb} 192.0.2.53/32 dev lo"));
        let fate = || probe.fate(CLIENT, "192.0.2.53", |_| {});
        wait::until_matches("the program to follow the address", fate, |fate| *fate == expected);
    }

    // An unknown EDNS option of 1,792 bytes makes the client fragment the query.
    let plain = traffic::www().encode(1);
    let long = [&plain[..plain.len() - 2], &[7, 4, 0xfd, 0xe9, 7, 0], &[0; 0x700]].concat();
    for socket in [connect(&wire, wire.server.v4), connect(&wire, wire.server.v6)] {
        assert_eq!(exchange(&socket, &long), exchange(&socket, &plain));
    }
}
