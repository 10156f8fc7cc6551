//! Reads query logs as streams, and detects the format from the first bytes.
//!
//! A log may be compressed with gzip. JSON and text logs are parsed line by line. For dnstap files and packet captures,
//! the queries are taken from the DNS messages that they contain.
//!
//! ```text
//! file -> gunzip? -+-> lines: json, text ------------------------.
//!                  +-> dnstap -----------------+-> DNS message --+-> exchanges -> LoggedQuery
//!                  `-> capture -> packet ------'
//! ```

mod capture;
mod dnstap;
mod exchanges;
mod json;
mod lines;
mod packet;
#[cfg(test)]
mod tests;

use crate::message::subnet_option;
use crate::print::{Output, count};
use crate::{CtlError, Result};
use exchanges::{Direction, Exchanges};
use flate2::bufread::MultiGzDecoder;
use geo::Prefix;
use gslb_data_path::wire::code::class;
use gslb_data_path::wire::header;
use gslb_data_path::wire::records::Reader;
use gslb_data_path::wire::subnet::ClientSubnet;
use gslb_model::DnsName;
use std::fmt::Display;
use std::fs::File;
use std::io::{self, BufRead, BufReader, Cursor, Read};
use std::net::IpAddr;
use std::path::Path;

/// Maximum size of a line, frame or block, in bytes.
const ENTRY_BYTES_MAX: usize = 1 << 20;
const BUFFER_BYTES: usize = 1 << 16;

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct LoggedQuery {
    pub(super) time_s: Option<u64>,
    pub(super) client: IpAddr,
    /// The message ID, if the log has it.
    pub(super) id: Option<u16>,
    pub(super) subnet: Option<Prefix>,
    pub(super) name: DnsName,
    pub(super) qtype: u16,
    /// The number of real queries that this entry represents. More than 1 in a sampled log.
    pub(super) weight: u32,
    /// Whether the log records a NOERROR response to the query.
    pub(super) was_answered: bool,
}

/// The log entries that could not be replayed.
#[derive(Debug, Default)]
pub(super) struct Skipped {
    entries: usize,
    /// The position of the first skipped entry, and the reason for skipping it.
    pub(super) first: Option<String>,
    /// Number of queries that the logging node dropped.
    dropped: u64,
    broken_files: Vec<String>,
}

impl Skipped {
    pub(super) fn warnings(self) -> impl Iterator<Item = String> {
        let entries = count(self.entries);
        let first = self.first.filter(|_| self.entries > 0);
        let first =
            first.map(|first| format!("entries that are not queries: {entries}, such as {first}"));
        let dropped = format!("the log reports {} dropped queries", count(self.dropped as usize));
        first.into_iter().chain((self.dropped > 0).then_some(dropped)).chain(self.broken_files)
    }
}

/// Receives the queries and the errors that a reader finds in one file.
struct Sink<'a> {
    file: &'a str,
    skipped: &'a mut Skipped,
    each: &'a mut dyn FnMut(LoggedQuery),
    exchanges: Exchanges,
}

impl Sink<'_> {
    fn take(&mut self, logged: LoggedQuery, direction: Direction) {
        let logged = LoggedQuery { client: logged.client.to_canonical(), ..logged };
        self.exchanges.add(logged, direction, self.each);
    }

    /// Records a skipped entry. `at` is the number of its line, frame or packet.
    fn skip(&mut self, at: u64, reason: &str) {
        self.skipped.entries += 1;
        self.skipped.first.get_or_insert_with(|| format!("{}:{at}: {reason}", self.file));
    }
}

pub(super) fn read(
    file: &Path,
    skipped: &mut Skipped,
    each: &mut dyn FnMut(LoggedQuery),
) -> Result<()> {
    let shown = file.display().to_string();
    let failed = |error| CtlError::File(format!("cannot read {shown}: {error}"));
    let source: Box<dyn Read> = match shown.as_str() {
        "-" => Box::new(io::stdin()),
        _ => Box::new(File::open(file).map_err(failed)?),
    };
    read_from(
        Box::new(UntilOutputCloses(source)),
        &mut Sink { file: &shown, skipped, each, exchanges: Exchanges::default() },
    )
    .map_err(failed)
}

/// A reader that reports end of file once standard output is closed, as with `| head`.
struct UntilOutputCloses(Box<dyn Read>);

impl Read for UntilOutputCloses {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if Output::is_reader_gone() { Ok(0) } else { self.0.read(buffer) }
    }
}

fn read_from(source: Box<dyn Read>, sink: &mut Sink<'_>) -> io::Result<()> {
    let (mut start, mut source) = first_bytes(source)?;
    if start.starts_with(&[0x1f, 0x8b]) {
        (start, source) = first_bytes(Box::new(MultiGzDecoder::new(source)))?;
    }
    let read = match *start.as_slice() {
        [0xd4, 0xc3, 0xb2, 0xa1] | [0x4d, 0x3c, 0xb2, 0xa1] | [0xa1, 0xb2, ..] => {
            capture::read_pcap(&mut source, sink)
        }
        [0x0a, 0x0d, 0x0d, 0x0a] => capture::read_pcapng(&mut source, sink),
        [0, 0, 0, 0] => dnstap::read(&mut source, sink),
        [0x28, 0xb5, 0x2f, 0xfd]
        | [0xfd, b'7', b'z', b'X']
        | [b'B', b'Z', b'h', _]
        | [b'P', b'K', 3, 4] => {
            return Err(io::Error::other("only gzip is unpacked: pipe it into `gslbctl replay -`"));
        }
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => {
            return Err(io::Error::other("it is in UTF-16: save it as UTF-8"));
        }
        _ => lines::read(&mut source, sink),
    };
    sink.exchanges.finish(sink.each);
    // A log that is still being written, or whose writer was killed, is usable up to the truncated entry.
    if read.as_ref().is_err_and(|error| error.kind() == io::ErrorKind::UnexpectedEof) {
        sink.skipped.broken_files.push(format!("{} ends in the middle of an entry", sink.file));
        return Ok(());
    }
    read
}

/// Returns the first four bytes of `source`, and a reader for the whole stream including those bytes.
fn first_bytes(mut source: Box<dyn Read>) -> io::Result<(Vec<u8>, Box<dyn BufRead>)> {
    let mut start = Vec::new();
    source.by_ref().take(4).read_to_end(&mut start)?;
    let whole = Cursor::new(start.clone()).chain(source);
    Ok((start, Box::new(BufReader::with_capacity(BUFFER_BYTES, whole))))
}

/// Reads the `N`-byte header of the next entry. Returns `None` at the end of the file.
fn next_head<const N: usize>(source: &mut dyn BufRead) -> io::Result<Option<[u8; N]>> {
    if source.fill_buf()?.is_empty() {
        return Ok(None);
    }
    let mut head = [0; N];
    source.read_exact(&mut head)?;
    Ok(Some(head))
}

/// Fills `entry` with `head`, followed by the next `length` bytes.
fn read_entry(
    source: &mut dyn BufRead,
    head: &[u8],
    length: usize,
    entry: &mut Vec<u8>,
) -> io::Result<()> {
    if length > ENTRY_BYTES_MAX {
        return Err(damaged(format!("an entry claims {length} bytes")));
    }

    entry.clear();
    entry.extend(head);
    if source.take(length as u64).read_to_end(entry)? < length {
        return Err(io::ErrorKind::UnexpectedEof.into());
    }
    Ok(())
}

fn damaged(reason: impl Display) -> io::Error {
    io::Error::other(format!("it is damaged: {reason}"))
}

fn is_response(message: &[u8]) -> bool {
    message.get(2).is_some_and(|flags| flags & header::QR != 0)
}

/// Extracts the question from a DNS query or response. Returns `None` for any other message.
fn parse_message(message: &[u8], client: IpAddr, time_s: Option<u64>) -> Option<LoggedQuery> {
    let [id_high, id_low, flags, code] = *message.first_chunk()?;
    let mut reader = Reader::new(message).filter(|reader| matches!(reader.counts, [1, ..]))?;
    let question = reader.question().filter(|question| question.class == class::IN)?;
    let subnet = subnet_option(message).and_then(|data| {
        // Clear the ECS scope: a response has one, but the parser for queries requires 0.
        let mut data = data.to_vec();
        *data.get_mut(3)? = 0;
        let (address, length) = ClientSubnet::read(&data)?.prefix()?;
        Prefix::containing(address, length)
    });
    let (name, qtype) = (question.name, question.rtype);
    let was_answered = is_response(message) && code & 0x0f == 0;
    let id = Some(u16::from_be_bytes([id_high, id_low]));
    let logged = LoggedQuery { time_s, client, id, subnet, name, qtype, weight: 1, was_answered };
    (flags & header::OPCODE == 0).then_some(logged)
}
