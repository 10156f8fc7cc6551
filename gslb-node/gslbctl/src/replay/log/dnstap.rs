//! Reads dnstap files: protocol buffers in Frame Streams. The field numbers are from `dnstap.proto`.

use super::{Direction, LoggedQuery, Sink, damaged, next_head, parse_message, read_entry};
use gslb_data_path::protobuf::{Field, fields};
use std::io::{self, BufRead};
use std::net::IpAddr;

const CONTROL_TYPE_BYTES: usize = 4;

const MESSAGE: u64 = 14;
/// The field numbers of the dnstap `Message` type.
const TYPE: u64 = 1;
const QUERY_ADDRESS: u64 = 4;
const QUERY_SECONDS: u64 = 8;
const QUERY: u64 = 10;
const RESPONSE_SECONDS: u64 = 12;
const RESPONSE: u64 = 14;

pub(super) fn read(source: &mut dyn BufRead, sink: &mut Sink<'_>) -> io::Result<()> {
    let mut frame = Vec::new();
    for number in 1.. {
        let Some(length) = next_head(source)?.map(u32::from_be_bytes) else { break };
        if length == 0 {
            // Skip a control frame. Concatenated files also have control frames in the middle.
            let length = next_head(source)?.ok_or(io::ErrorKind::UnexpectedEof)?;
            read_entry(source, &[], u32::from_be_bytes(length) as usize, &mut frame)?;
            if frame.len() < CONTROL_TYPE_BYTES {
                return Err(damaged(format!("frame {number} is a control frame without a type")));
            }
            continue;
        }
        read_entry(source, &[], length as usize, &mut frame)?;
        match parse_frame(&frame) {
            Some((logged, direction)) => sink.take(logged, direction),
            None => sink.skip(number, "not a client query, or the client address is missing"),
        }
    }
    Ok(())
}

/// Parses a dnstap data frame. Returns the logged query, and whether the frame holds the query or its response.
fn parse_frame(frame: &[u8]) -> Option<(LoggedQuery, Direction)> {
    let message = fields(frame).find(|field| field.number == MESSAGE)?.bytes;
    let (mut kind, mut client, mut time_s, mut query, mut response) = (0, None, None, None, None);
    for Field { number, varint, bytes } in fields(message) {
        let value = varint.unwrap_or(0);
        match number {
            TYPE => kind = value,
            QUERY_ADDRESS => {
                let v6 = || <[u8; 16]>::try_from(bytes).ok().map(IpAddr::from);
                client = <[u8; 4]>::try_from(bytes).ok().map(IpAddr::from).or_else(v6);
            }
            QUERY_SECONDS | RESPONSE_SECONDS => time_s = Some(value),
            QUERY => query = Some(bytes),
            RESPONSE => response = Some(bytes),
            _ => {}
        }
    }
    // Types 1 and 5 are AUTH_QUERY and CLIENT_QUERY, and 2 and 6 are their responses. The other types are the server's
    // own outgoing traffic.
    match kind {
        1 | 5 => Some((parse_message(query?, client?, time_s)?, Direction::Query)),
        2 | 6 => Some((parse_message(response?, client?, time_s)?, Direction::Response)),
        _ => None,
    }
}
