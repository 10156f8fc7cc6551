//! Reads the captures of tcpdump and Wireshark, in the formats pcap and pcapng.

use super::packet::datagram;
use super::{Direction, Sink, damaged, is_response, next_head, parse_message, read_entry};
use pcap_parser::nom::{self, Needed};
use pcap_parser::traits::PcapNGPacketBlock as _;
use pcap_parser::{
    Block, EPB_MAGIC, EnhancedPacketBlock, IDB_MAGIC, InterfaceDescriptionBlock, Linktype,
    SHB_MAGIC, SPB_MAGIC, parse_block_be, parse_block_le, parse_pcap_frame, parse_pcap_frame_be,
    parse_pcap_header,
};
use std::io::{self, BufRead};

const PCAP_HEADER_BYTES: usize = 24;
const RECORD_HEADER_BYTES: usize = 16;
/// The size of the smallest pcapng block: its type, and its length before and after the body.
const BLOCK_BYTES_MIN: usize = 12;

pub(super) fn read_pcap(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let Some(head) = next_head::<PCAP_HEADER_BYTES>(source)? else { return Ok(()) };
    let (_, header) = parse_pcap_header(&head).map_err(|_| damaged("its header is invalid"))?;
    let parse = if header.is_bigendian() { parse_pcap_frame_be } else { parse_pcap_frame };
    // The link type is in the low 16 bits; the upper bits describe the frame checksum.
    let link = Linktype(header.network.0 & 0xffff);

    let mut record = Vec::new();
    for number in 1.. {
        let Some(head) = next_head::<RECORD_HEADER_BYTES>(source)? else { break };
        let length = match parse(&head) {
            Err(nom::Err::Incomplete(Needed::Size(missing))) => missing.get(),
            _ => 0,
        };
        // Some programs write a wrong snapshot length, so a record must exceed the length of its packet too.
        let &[.., packet_length] = head.as_chunks::<4>().0 else { break };
        let packet_length = read_number(packet_length, header.is_bigendian());
        if length > header.snaplen.max(packet_length) as usize {
            return Err(damaged("a record is longer than its packet"));
        }
        read_entry(source, &head, length, &mut record)?;

        match parse(&record) {
            Ok((_, packet)) if packet.caplen > 0 => {
                process_frame(sink, number, link, packet.data, Some(packet.ts_sec.into()));
            }
            _ => sink.skip(number, "the packet is damaged"),
        }
    }
    Ok(())
}

fn read_number(bytes: [u8; 4], is_big_endian: bool) -> u32 {
    if is_big_endian { u32::from_be_bytes(bytes) } else { u32::from_le_bytes(bytes) }
}

/// The byte order and the interfaces of the current section of a pcapng file.
#[derive(Default)]
struct Section {
    is_big_endian: bool,
    interfaces: Vec<Interface>,
}

struct Interface {
    link: Linktype,
    ticks_per_second: u64,
    offset_s: i64,
}

pub(super) fn read_pcapng(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let mut section = Section::default();
    let mut bytes = Vec::new();
    let mut number = 0;
    while let Some(kind) = section.read_block(source, &mut bytes)? {
        let parse = if section.is_big_endian { parse_block_be } else { parse_block_le };
        let block = parse(&bytes).ok().map(|(_, block)| block);

        match (kind, block) {
            (EPB_MAGIC | SPB_MAGIC, block) => {
                number += 1;
                if block.and_then(|block| section.process_packet(sink, number, &block)).is_none() {
                    sink.skip(number, "the packet is damaged");
                }
            }
            (_, Some(Block::InterfaceDescription(description))) => {
                section.interfaces.push(Interface::new(&description, section.is_big_endian));
            }
            (SHB_MAGIC | IDB_MAGIC, None) => return Err(damaged("a header is invalid")),
            _ => {}
        }
    }
    Ok(())
}

impl Section {
    /// Reads the next block into `bytes`, and returns its type. Returns `None` at the end of the file.
    fn read_block(
        &mut self,
        source: &mut dyn BufRead,
        bytes: &mut Vec<u8>,
    ) -> io::Result<Option<u32>> {
        let Some(head) = next_head::<BLOCK_BYTES_MIN>(source)? else { return Ok(None) };
        let &[kind, length, byte_order] = head.as_chunks().0 else { return Ok(None) };
        // The type of a section header is the same in both byte orders.
        if self.number(kind) == SHB_MAGIC {
            let is_big_endian = u32::from_be_bytes(byte_order) == pcap_parser::BOM_MAGIC;
            *self = Self { is_big_endian, interfaces: Vec::new() };
        }

        let rest = (self.number(length) as usize).checked_sub(BLOCK_BYTES_MIN);
        read_entry(source, &head, rest.ok_or_else(|| damaged("a block is too short"))?, bytes)?;
        if !bytes.ends_with(&length) {
            return Err(damaged("the two lengths of a block differ"));
        }
        Ok(Some(self.number(kind)))
    }

    fn number(&self, bytes: [u8; 4]) -> u32 {
        read_number(bytes, self.is_big_endian)
    }

    /// Passes the messages of a packet block to `sink`. Returns `None` if the section lacks the packet's interface.
    fn process_packet(&self, sink: &mut Sink<'_>, number: u64, block: &Block<'_>) -> Option<()> {
        match block {
            Block::EnhancedPacket(packet) => {
                let interface = self.interfaces.get(packet.if_id as usize)?;
                let time_s = interface.time_s(packet);
                process_frame(sink, number, interface.link, packet.packet_data(), time_s);
            }
            Block::SimplePacket(packet) => {
                let interface = self.interfaces.first()?;
                process_frame(sink, number, interface.link, packet.packet_data(), None);
            }
            _ => return None,
        }
        Some(())
    }
}

impl Interface {
    /// Converts a description. `pcap_parser` supports no resolution that is a power of two, and reads the offset as
    /// little-endian in every section.
    fn new(description: &InterfaceDescriptionBlock<'_>, is_big_endian: bool) -> Self {
        let base: u64 = if description.if_tsresol & 0x80 == 0 { 10 } else { 2 };
        let offset_s = description.if_tsoffset;
        Self {
            link: description.linktype,
            ticks_per_second: base.saturating_pow((description.if_tsresol & 0x7f).into()),
            offset_s: if is_big_endian { offset_s.swap_bytes() } else { offset_s },
        }
    }

    fn time_s(&self, packet: &EnhancedPacketBlock<'_>) -> Option<u64> {
        let ticks = u64::from(packet.ts_high) << 32 | u64::from(packet.ts_low);
        (ticks / self.ticks_per_second).checked_add_signed(self.offset_s)
    }
}

fn process_frame(
    sink: &mut Sink<'_>,
    number: u64,
    link: Linktype,
    frame: &[u8],
    time_s: Option<u64>,
) {
    let Some(datagram) = datagram(link, frame) else {
        let reason = format!("not a complete UDP or TCP packet, on link type {}", link.0);
        return sink.skip(number, &reason);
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
