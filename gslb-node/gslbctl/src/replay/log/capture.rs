//! Reads the captures of tcpdump and Wireshark, in the formats pcap and pcapng.

use super::packet::datagram;
use super::{Direction, Sink, is_response, parse_message};
use pcap_file::DataLink;
use pcap_file::pcap::{PcapReadError, PcapReader};
use pcap_file::pcapng::{Block, PcapNgReadError, PcapNgReader};
use std::fmt::Display;
use std::io::{self, BufRead};

pub(super) fn read_pcap(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let to_io_error = |error| match error {
        PcapReadError::Io(error) => error,
        other => damaged(other),
    };
    let mut reader = PcapReader::new(source).map_err(to_io_error)?;
    // The link type is in the low 16 bits; the upper bits describe the frame checksum.
    let link = DataLink::from(u32::from(reader.header().datalink) & 0xffff);

    let mut number = 0;
    // A raw packet may be longer than the file's snapshot length, as it is in merged captures.
    while let Some(packet) = reader.next_raw_packet() {
        let packet = packet.map_err(to_io_error)?;
        number += 1;
        process_frame(sink, number, link, &packet.data, Some(packet.ts_sec.into()));
    }
    Ok(())
}

pub(super) fn read_pcapng(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let to_io_error = |error| match error {
        PcapNgReadError::Io(error) => error,
        other => damaged(other),
    };
    let mut reader = PcapNgReader::new(source).map_err(to_io_error)?;

    let mut number = 0;
    // The reader would stop at a damaged block, but continues after a raw one.
    while let Some(next) = reader.next_raw_block() {
        let (block, state) = next.map_err(to_io_error)?;
        let packet = match block.try_into_block(state) {
            Ok(Block::EnhancedPacket(packet)) => {
                Some((packet.interface_id, packet.data, Some(packet.timestamp.as_secs())))
            }
            Ok(Block::SimplePacket(packet)) => Some((0, packet.data, None)),
            Ok(_) => continue,
            Err(_) => None,
        };

        number += 1;
        if let Some((interface, frame, time_s)) = packet
            && let Some(interface) = state.interfaces().get(interface as usize)
        {
            process_frame(sink, number, interface.linktype, &frame, time_s);
        } else {
            sink.skip(number, "the packet is damaged");
        }
    }
    Ok(())
}

fn damaged(reason: impl Display) -> io::Error {
    io::Error::other(format!("it is damaged: {reason}"))
}

fn process_frame(
    sink: &mut Sink<'_>,
    number: u64,
    link: DataLink,
    frame: &[u8],
    time_s: Option<u64>,
) {
    let Some(datagram) = datagram(link, frame) else {
        let reason = format!("not a complete UDP or TCP packet, on link type {}", u32::from(link));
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
