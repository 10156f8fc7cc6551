//! A mock primary server on loopback that serves any requested zone.

use gslb_data_path::wire::code::rtype;
use gslb_model::DnsName;
use gslb_tests::loopback;
use std::io::{self, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

/// Number of records in one message of a zone transfer.
const PER_MESSAGE: usize = 200;

/// The name server and the mailbox of each zone.
const NAME_SERVER: &[u8] = b"\x02ns\x07example\x03net\0";

#[derive(Clone, Copy)]
pub(super) enum Content {
    /// Zones with `records` records each: SOA, NS, and TXT records of `text_bytes` bytes at `h0`, `h1`, ...
    Zones { records: usize, text_bytes: u8 },
    /// A catalog of the zones `z0.example`, `z1.example`, ...
    Catalog { members: usize },
    /// No zones. The server closes every connection immediately.
    Down,
}

/// A running mock primary server. Its thread runs until the benchmark exits.
pub(super) struct Primary {
    pub(super) address: SocketAddr,
    connections: Arc<AtomicUsize>,
}

impl Primary {
    pub(super) fn start(content: Content) -> Self {
        let listener = TcpListener::bind((loopback::fresh(), 0)).expect("a port on loopback");
        let primary = Self { address: listener.local_addr().unwrap(), connections: Arc::default() };
        let connections = Arc::clone(&primary.connections);
        std::thread::spawn(move || {
            for mut stream in listener.incoming().flatten() {
                connections.fetch_add(1, Ordering::Relaxed);
                // Ignore errors, because the node may exit during a transfer.
                let _ = serve(&mut stream, content);
            }
        });
        primary
    }

    pub(super) fn connections(&self) -> usize {
        self.connections.load(Ordering::Relaxed)
    }
}

/// Reads one DNS message from a TCP stream.
pub(super) fn receive(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 2];
    stream.read_exact(&mut length)?;
    let mut message = vec![0; u16::from_be_bytes(length).into()];
    stream.read_exact(&mut message)?;
    Ok(message)
}

pub(super) fn send(stream: &mut TcpStream, message: &[u8]) -> io::Result<()> {
    stream.write_all(&[&(message.len() as u16).to_be_bytes(), message].concat())
}

fn serve(stream: &mut TcpStream, content: Content) -> io::Result<()> {
    if matches!(content, Content::Down) {
        return Ok(());
    }
    let query = receive(stream)?;
    let name_end = 13 + query[12..].iter().position(|byte| *byte == 0).expect("a name");
    let question = &query[12..name_end + 4];
    let timers = [1_u32, 7_200, 900, 1_209_600, 60].map(u32::to_be_bytes).concat();
    let soa = record("", rtype::SOA, &[NAME_SERVER, NAME_SERVER, &timers].concat());
    let mut records = vec![soa.clone()];
    if query[name_end..name_end + 2] != rtype::SOA.to_be_bytes() {
        records.push(record("", rtype::NS, NAME_SERVER));
        records.extend(zone_records(content, question.starts_with(b"\x07catalog")));
        records.push(soa);
    }
    records.chunks(PER_MESSAGE).try_for_each(|records| {
        let header = [query[0], query[1], 0x84, 0, 0, 1, 0, records.len() as u8, 0, 0, 0, 0];
        send(stream, &[&header, question, &records.concat()].concat())
    })
}

/// Returns the records of a zone apart from SOA and NS.
fn zone_records(content: Content, is_catalog: bool) -> Vec<Vec<u8>> {
    let (records, text_bytes) = match content {
        Content::Catalog { members } if is_catalog => {
            let member = |n| {
                let apex: DnsName = format!("z{n}.example").parse().unwrap();
                record(&format!("m{n}.zones"), rtype::PTR, apex.wire())
            };
            return (0..members)
                .map(member)
                .chain([record("version", rtype::TXT, b"\x012")])
                .collect();
        }
        Content::Zones { records, text_bytes } => (records, text_bytes),
        Content::Catalog { .. } | Content::Down => (12, 3),
    };
    let text = [vec![text_bytes], vec![b'x'; text_bytes.into()]].concat();
    (0..records.saturating_sub(2)).map(|n| record(&format!("h{n}"), rtype::TXT, &text)).collect()
}

/// Encodes a record whose owner is relative to the name in the question.
fn record(owner: &str, rtype: u16, rdata: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for label in owner.split_terminator('.') {
        bytes.push(label.len() as u8);
        bytes.extend(label.as_bytes());
    }
    for field in [0xc00c, rtype, 1, 0, 3_600, rdata.len() as u16] {
        bytes.extend(field.to_be_bytes());
    }
    bytes.extend(rdata);
    bytes
}
