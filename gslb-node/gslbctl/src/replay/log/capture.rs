//! Reads tcpdump and Wireshark captures: pcap and pcapng (per the IETF OPSAWG drafts), in either byte order.

use super::packet::datagram;
use super::{Direction, Sink, is_response, next_head, parse_message, read_entry};
use std::io::{self, BufRead};

const SECTION: u32 = 0x0a0d_0d0a;
const INTERFACE: u32 = 1;
const SIMPLE_PACKET: u32 = 3;
const ENHANCED_PACKET: u32 = 6;
/// The code of the pcapng interface option `if_tsresol`, which gives the timestamp unit.
const RESOLUTION: u32 = 9;

#[derive(Clone, Copy)]
struct ByteOrder {
    is_big_endian: bool,
}

impl ByteOrder {
    /// Reads an `N`-byte integer at offset `at`. Returns 0 if the offset is out of bounds.
    fn number<const N: usize>(self, bytes: &[u8], at: usize) -> u32 {
        let bytes = bytes.get(at..at + N).unwrap_or_default().iter();
        let add = |sum: u32, byte: &u8| sum << 8 | u32::from(*byte);
        if self.is_big_endian { bytes.fold(0, add) } else { bytes.rev().fold(0, add) }
    }
}

#[derive(Clone, Copy)]
struct Interface {
    link: u32,
    ticks_per_second: u64,
}

pub(super) fn read_pcap(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let Some(head) = next_head::<24>(source)? else { return Ok(()) };
    let order = ByteOrder { is_big_endian: head.starts_with(&[0xa1]) };
    // The link type is in the low 16 bits; the upper bits describe the frame checksum.
    let link = order.number::<4>(&head, 20) & 0xffff;
    let mut frame = Vec::new();
    for number in 1.. {
        let Some(head) = next_head::<16>(source)? else { break };
        read_entry(source, order.number::<4>(&head, 8), &mut frame)?;
        process_frame(sink, number, link, &frame, Some(order.number::<4>(&head, 0).into()));
    }
    Ok(())
}

pub(super) fn read_pcapng(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let (mut order, mut interfaces) = (ByteOrder { is_big_endian: false }, Vec::new());
    let (mut rest, mut number) = (Vec::new(), 0);
    // Read the block type, the length and the first four bytes of the body. In a section header, these four bytes give
    // the byte order.
    while let Some(head) = next_head::<12>(source)? {
        let kind = order.number::<4>(&head, 0);
        if kind == SECTION {
            order = ByteOrder { is_big_endian: head.get(8) == Some(&0x1a) };
            interfaces.clear();
        }
        read_entry(source, order.number::<4>(&head, 4).wrapping_sub(12), &mut rest)?;
        let field = |at| order.number::<4>(&rest, at);
        let (interface, frame, ticks) = match kind {
            INTERFACE => {
                let ticks_per_second = resolution(order, rest.get(4..).unwrap_or_default());
                interfaces.push(Interface { link: order.number::<2>(&head, 8), ticks_per_second });
                continue;
            }
            ENHANCED_PACKET => {
                let frame = rest.get(16..).and_then(|frame| frame.get(..field(8) as usize));
                let ticks = u64::from(field(0)) << 32 | u64::from(field(4));
                (order.number::<4>(&head, 8), frame, Some(ticks))
            }
            SIMPLE_PACKET => (0, rest.get(..order.number::<4>(&head, 8) as usize), None),
            _ => continue,
        };
        number += 1;
        match (interfaces.get(interface as usize), frame) {
            (Some(interface), Some(frame)) => {
                process_frame(
                    sink,
                    number,
                    interface.link,
                    frame,
                    ticks.map(|ticks| ticks / interface.ticks_per_second),
                );
            }
            _ => sink.skip(number, "the packet is damaged"),
        }
    }
    Ok(())
}

/// Returns an interface's timestamp resolution in ticks per second, from its options. The default is microseconds.
fn resolution(order: ByteOrder, mut options: &[u8]) -> u64 {
    while let Some(exponent) = options.get(4) {
        if order.number::<2>(options, 0) == RESOLUTION {
            let base: u64 = if exponent & 0x80 == 0 { 10 } else { 2 };
            return base.saturating_pow(u32::from(exponent & 0x7f));
        }
        let length = order.number::<2>(options, 2).next_multiple_of(4) as usize;
        options = options.get(4 + length..).unwrap_or_default();
    }
    1_000_000
}

fn process_frame(sink: &mut Sink<'_>, number: u64, link: u32, frame: &[u8], time_s: Option<u64>) {
    let Some(datagram) = datagram(link, frame) else {
        return sink
            .skip(number, &format!("not a complete UDP or TCP packet, on link type {link}"));
    };
    for message in datagram.messages() {
        let (client, direction) = match is_response(message) {
            true => (datagram.destination, Direction::Response),
            false => (datagram.source, Direction::Query),
        };
        match parse_message(message, client, time_s) {
            Some(logged) => sink.take(logged, direction),
            None => sink.skip(number, "not a DNS query"),
        }
    }
}
