//! dnstap: protocol buffers in Frame Streams, with the field numbers of `dnstap.proto`.

use super::{Logged, Sink, next_head, of_message, read_entry};
use std::io::{self, BufRead};
use std::net::IpAddr;

const MESSAGE: u64 = 14;
/// Fields of a message.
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
            // A control frame: files that were joined have them in the middle.
            let length = next_head(source)?.ok_or(io::ErrorKind::UnexpectedEof)?;
            read_entry(source, u32::from_be_bytes(length), &mut frame)?;
            continue;
        }
        read_entry(source, length, &mut frame)?;
        match of_frame(&frame) {
            Some((logged, is_response)) => sink.take(logged, is_response),
            None => sink.skip(number, "no query of a client, or without its address"),
        }
    }
    Ok(())
}

/// With whether it is a response.
fn of_frame(frame: &[u8]) -> Option<(Logged, bool)> {
    let message = Fields(frame).find(|field| field.number == MESSAGE)?.bytes;
    let (mut kind, mut client, mut time_s, mut query, mut response) = (0, None, None, None, None);
    for Field { number, value, bytes } in Fields(message) {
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
    // AUTH_QUERY and CLIENT_QUERY, then their responses. The others are what a server asks itself.
    match kind {
        1 | 5 => Some((of_message(query?, client?, time_s)?, false)),
        2 | 6 => Some((of_message(response?, client?, time_s)?, true)),
        _ => None,
    }
}

/// The fields of a protocol buffer, up to the first that is malformed.
struct Fields<'b>(&'b [u8]);

struct Field<'b> {
    number: u64,
    value: u64,
    bytes: &'b [u8],
}

impl Fields<'_> {
    fn varint(&mut self) -> Option<u64> {
        let mut value = 0;
        for shift in (0..64).step_by(7) {
            let byte = *self.0.split_off_first()?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return Some(value);
            }
        }
        None
    }
}

impl<'b> Iterator for Fields<'b> {
    type Item = Field<'b>;

    fn next(&mut self) -> Option<Field<'b>> {
        let key = self.varint()?;
        let (value, length) = match key & 7 {
            0 => (self.varint()?, 0),
            1 => (0, 8),
            2 => (0, usize::try_from(self.varint()?).ok()?),
            5 => (0, 4),
            _ => return None,
        };
        Some(Field { number: key >> 3, value, bytes: self.0.split_off(..length)? })
    }
}
