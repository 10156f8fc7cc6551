//! The load generator: an XDP program on the client's device that turns each answer back into its query.
//!
//! Its frames reach the server as they would from a card's driver. veth would first have to copy the packets of a socket.

use crate::world::ZONE;
use etherparse::PacketBuilder;
use gslb_tests::client::Query;
use gslb_tests::node::DNS_PORT;
use gslb_tests::wire::Wire;
use gslb_xdp::Device;
use gslb_xdp::assembler::Condition::{Equal, Greater, NotEqual};
use gslb_xdp::assembler::Register::{R0, R1, R2, R6, R7, R8, Stack};
use gslb_xdp::assembler::Size::{U16, U32};
use gslb_xdp::assembler::{Assembler, Helper, Label, Verdict};
use gslb_xdp::bpf::{Link, Map, Program};

/// The number of queries in flight, each for another name. A veth queue holds 256 frames.
pub(super) const IN_FLIGHT: u64 = 200;

const CLIENT_PORT: u16 = 4_000;
/// Offsets in a frame.
const DESTINATION_PORT: i16 = 36;
const UDP_CHECKSUM: usize = 40;
const DNS: usize = 42;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Checksum {
    Omitted,
    Valid,
}

/// The entries of the program's map.
#[derive(Clone, Copy)]
pub(super) enum Counter {
    /// Correct answers that were turned into queries.
    Reflected,
    /// Correct answers that arrived while the program was paused.
    Retired,
    /// The program is paused while this entry is zero.
    IsRunning,
}

pub(super) struct Reflector {
    /// The frames that start the loop.
    pub(super) queries: Vec<Vec<u8>>,
    counters: Map,
    _link: Link,
}

impl Reflector {
    pub(super) fn attach(wire: &Wire, checksum: Checksum) -> Self {
        let queries: Vec<_> = (100..100 + IN_FLIGHT).map(|n| query(wire, n, checksum)).collect();
        let counters = Map::counters(3).expect("BPF is available");
        let program = Program::load(&assemble(&queries[0], &counters)).expect("a valid program");
        let link =
            wire.as_client(|| program.attach(Device::find(&wire.client.device).unwrap().index));
        Self { queries, counters, _link: link.expect("veth supports XDP") }
    }

    pub(super) fn count(&self, counter: Counter) -> u64 {
        self.counters.counter(counter as u32).expect("the map has the counter")
    }

    pub(super) fn set_running(&self, is_running: bool) {
        let key = (Counter::IsRunning as u32).to_ne_bytes();
        self.counters
            .insert(&key, &[is_running.into(); Map::COUNTER_SIZE])
            .expect("the map has the entry");
    }
}

/// Builds a query for a static name. Its ID is chosen so that all queries have the same UDP checksum.
fn query(Wire { server, client, .. }: &Wire, name: u64, checksum: Checksum) -> Vec<u8> {
    let query = Query::new(&format!("s{name}.{ZONE}"), "A").edns(None).encode(0);
    let link = PacketBuilder::ethernet2(client.mac, server.mac);
    let packet = link.ipv4(client.v4.octets(), server.v4.octets(), 64).udp(CLIENT_PORT, DNS_PORT);
    let mut frame = Vec::new();
    packet.write(&mut frame, &query).expect("the query fits into a packet");
    frame.copy_within(UDP_CHECKSUM..DNS, DNS);
    frame[UDP_CHECKSUM..DNS].fill(if checksum == Checksum::Valid { 0xff } else { 0 });
    frame
}

/// Assembles a program that restores the headers of `query`, and keeps the ID and the question of the answer.
fn assemble(query: &[u8], counters: &Map) -> Assembler {
    const AUTHORITATIVE_ANSWER: i32 = 0x8400;
    let (context, start, end) = (R6, R7, R8);
    let (mut code, [mut pass, mut paused]) = (Assembler::default(), <[Label; 2]>::default());
    code.set(context, R1);
    code.load(U32, start, context, 0);
    code.load(U32, end, context, 4);
    code.set(R1, start);
    code.add(R1, query.len() as i32);
    code.jump_if(R1, Greater, end, &mut pass);
    // A wrong answer leaves the loop, and is noticed as missing.
    let (flags, answer_count) = (DNS as i16 + 2, DNS as i16 + 6);
    for (offset, expected) in
        [(DESTINATION_PORT, CLIENT_PORT.into()), (flags, AUTHORITATIVE_ANSWER), (answer_count, 1)]
    {
        code.load_be16(R2, start, offset);
        code.jump_if(R2, NotEqual, expected, &mut pass);
    }
    code.store(U32, Stack, -4, Counter::IsRunning as i32);
    code.look_up(counters, -4, &mut paused);
    code.load(U32, R2, R0, 0);
    code.jump_if(R2, Equal, 0, &mut paused);
    for offset in (0..DNS + 12).step_by(2).filter(|offset| *offset != DNS) {
        let word = u16::from_ne_bytes([query[offset], query[offset + 1]]);
        code.store(U16, start, offset as i16, i32::from(word));
    }
    code.subtract(end, start);
    code.set(R2, query.len() as i32);
    code.subtract(R2, end);
    code.set(R1, context);
    code.call(Helper::AdjustTail);
    code.count(counters, Counter::Reflected as i32);
    code.exit_with(Verdict::Transmit);
    code.place(paused);
    code.count(counters, Counter::Retired as i32);
    code.exit_with(Verdict::Drop);
    code.place(pass);
    code.exit_with(Verdict::Pass);
    code
}
