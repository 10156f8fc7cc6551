//! The XDP program, which decides whether a frame goes to the node, goes to the kernel, or is dropped.
//!
//! A redirected frame cannot be returned to the kernel, so the program passes every frame that is not a plain query for
//! a served address. It keeps no state about senders, so forged packets cannot affect the queries of a real resolver.

use crate::assembler::Condition::{Equal, Greater, HasBits, Less, NotEqual};
use crate::assembler::Register::{R1, R2, R3, Stack};
use crate::assembler::Size::{U8, U16, U32};
use crate::assembler::{Assembler, Helper, Label, Register, Verdict};
use crate::frame::{IPV4, IPV6, UDP, VLAN_TAGS_MAX, VLAN_TYPES};
use crate::sys::bpf::Map;
use std::net::{IpAddr, SocketAddr};

/// Holds the program's argument, a `struct xdp_md`.
const CONTEXT: Register = Register::R6;
/// Points to the header that is being examined.
const CURSOR: Register = Register::R7;
/// Points to the end of the frame.
const END: Register = Register::R8;

/// Offset of the receive queue's number in `struct xdp_md`.
const QUEUE_FIELD: i16 = 16;
/// Length of the longest redirected frame: 1,500 bytes of payload, the Ethernet header and two VLAN tags.
const FRAME_LENGTH_MAX: i32 = 1_522;

/// Length of a key in the map of served addresses: the address padded to 16 bytes, the port, and the Ethernet type.
pub(crate) const KEY_LENGTH: usize = 20;
/// Offset of the key on the program's stack.
const KEY: i16 = -24;

/// The maps through which the node controls and observes the program.
#[derive(Debug)]
pub(crate) struct Maps {
    /// The served addresses, as keys from [`address_key`].
    pub(crate) addresses: Map,
    /// The AF_XDP socket of each receive queue.
    pub(crate) sockets: Map,
    /// The number of dropped packets for each receive queue.
    pub(crate) dropped: Map,
}

pub(crate) fn address_key(address: SocketAddr) -> Vec<u8> {
    let (mut key, ether_type) = match address.ip() {
        IpAddr::V4(v4) => (v4.octets().to_vec(), IPV4),
        IpAddr::V6(v6) => (v6.octets().to_vec(), IPV6),
    };
    key.resize(16, 0);
    key.extend(address.port().to_be_bytes());
    key.extend(ether_type.to_ne_bytes());
    key
}

/// Assembles the program for a device with the hardware address `mac`.
pub(crate) fn assemble(mac: [u8; 6], maps: &Maps) -> Assembler {
    let mut code = Assembler::default();
    let [mut pass, mut discard, mut ipv6, mut udp] = <[Label; 4]>::default();
    code.set(CONTEXT, R1);
    code.load(U32, CURSOR, CONTEXT, 0);
    code.load(U32, END, CONTEXT, 4);
    read_ethernet(&mut code, mac, &mut pass);
    code.store(U16, Stack, KEY + 18, R2);
    code.jump_if(R2, Equal, i32::from(IPV6), &mut ipv6);
    code.jump_if(R2, NotEqual, i32::from(IPV4), &mut pass);
    read_ipv4(&mut code, &mut pass);
    code.jump(&mut udp);
    code.place(ipv6);
    read_ipv6(&mut code, &mut pass);

    code.place(udp);
    require_bytes(&mut code, 8, &mut pass);
    code.load(U16, R2, CURSOR, 2);
    code.store(U16, Stack, KEY + 16, R2);
    code.look_up(&maps.addresses, KEY, &mut pass);
    read_dns_header(&mut code, &mut pass, &mut discard);
    code.set_map(R1, &maps.sockets);
    code.load(U32, R2, CONTEXT, QUEUE_FIELD);
    // The third argument is the verdict for a queue without a socket.
    code.set(R3, Verdict::Pass as i32);
    code.call(Helper::RedirectMap);
    code.exit();

    code.place(discard);
    code.load(U32, R2, CONTEXT, QUEUE_FIELD);
    code.count(&maps.dropped, R2);
    code.exit_with(Verdict::Drop);
    code.place(pass);
    code.exit_with(Verdict::Pass);
    code
}

/// Jumps to `too_short` unless `length` bytes follow the cursor.
fn require_bytes(code: &mut Assembler, length: i32, too_short: &mut Label) {
    code.set(R1, CURSOR);
    code.add(R1, length);
    code.jump_if(R1, Greater, END, too_short);
}

/// Moves the cursor past the Ethernet header and the VLAN tags, and leaves the Ethernet type in `R2`.
fn read_ethernet(code: &mut Assembler, mac: [u8; 6], pass: &mut Label) {
    let [mut fits, mut untagged] = <[Label; 2]>::default();
    require_bytes(code, FRAME_LENGTH_MAX + 1, &mut fits);
    code.jump(pass);
    code.place(fits);
    require_bytes(code, 14 + 4 * VLAN_TAGS_MAX as i32, pass);
    // A promiscuous device also receives the frames of neighbours that have the same anycast address.
    for (offset, part) in [0, 2, 4].into_iter().zip(mac.as_chunks().0) {
        code.load(U16, R2, CURSOR, offset);
        code.jump_if(R2, NotEqual, i32::from(u16::from_ne_bytes(*part)), pass);
    }
    // The answer goes to the sender's hardware address, which therefore must not be a group address.
    code.load(U8, R2, CURSOR, 6);
    code.jump_if(R2, HasBits, 1, pass);
    code.load_be16(R2, CURSOR, 12);
    for _ in 0..VLAN_TAGS_MAX {
        let ([customer, service], mut tagged) = (VLAN_TYPES.map(i32::from), Label::default());
        code.jump_if(R2, Equal, customer, &mut tagged);
        code.jump_if(R2, NotEqual, service, &mut untagged);
        code.place(tagged);
        code.add(CURSOR, 4);
        code.load_be16(R2, CURSOR, 12);
    }
    code.place(untagged);
    code.add(CURSOR, 14);
}

/// Copies the destination address into the key, and moves the cursor to the UDP header.
fn read_ipv4(code: &mut Assembler, pass: &mut Label) {
    require_bytes(code, 20, pass);
    // Pass packets with options, fragments, and other protocols.
    code.load(U8, R2, CURSOR, 0);
    code.jump_if(R2, NotEqual, 0x45, pass);
    code.load_be16(R2, CURSOR, 6);
    code.jump_if(R2, HasBits, 0x3fff, pass);
    code.load(U8, R2, CURSOR, 9);
    code.jump_if(R2, NotEqual, i32::from(UDP), pass);
    // Pass packets from unspecified, loopback, multicast and broadcast sources.
    code.load(U8, R2, CURSOR, 12);
    code.jump_if(R2, Equal, 0, pass);
    code.jump_if(R2, Equal, 127, pass);
    code.jump_if(R2, Greater, 223, pass);
    code.load(U32, R2, CURSOR, 16);
    code.store(U32, Stack, KEY, R2);
    for offset in [4, 8, 12] {
        code.store(U32, Stack, KEY + offset, 0);
    }
    code.add(CURSOR, 20);
}

/// Copies the destination address into the key, and moves the cursor to the UDP header.
fn read_ipv6(code: &mut Assembler, pass: &mut Label) {
    require_bytes(code, 40, pass);
    // Pass other protocols and extension headers, which include fragments.
    code.load(U8, R2, CURSOR, 6);
    code.jump_if(R2, NotEqual, i32::from(UDP), pass);
    // Pass packets from unspecified, loopback, IPv4-mapped, link-local and multicast sources.
    code.load(U8, R2, CURSOR, 8);
    code.jump_if(R2, Equal, 0, pass);
    code.jump_if(R2, Greater, 0xfd, pass);
    for offset in [0, 4, 8, 12] {
        code.load(U32, R2, CURSOR, 24 + offset);
        code.store(U32, Stack, KEY + offset, R2);
    }
    code.add(CURSOR, 40);
}

/// Continues only for a message with the opcode QUERY. The cursor points to the UDP header.
fn read_dns_header(code: &mut Assembler, pass: &mut Label, discard: &mut Label) {
    const HEADERS: i32 = 8 + 12;
    const QR: i32 = 0x80;
    const OPCODE: i32 = 0x78;
    require_bytes(code, HEADERS, discard);
    // Short frames are padded, so check the UDP length too.
    code.load_be16(R2, CURSOR, 4);
    code.jump_if(R2, Less, HEADERS, discard);
    code.load(U8, R2, CURSOR, 8 + 2);
    code.jump_if(R2, HasBits, QR, discard);
    // The node checks the source address of updates, NOTIFY messages and PROXY headers (which read as opcode 1), so
    // these packets must go through the firewall.
    code.jump_if(R2, HasBits, OPCODE, pass);
}
