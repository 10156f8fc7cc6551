//! Encodes each query and each answer as a dnstap protocol buffer, with the field numbers of `dnstap.proto`.

use super::frame_streams;
use super::writer::Format;
use gslb_data_path::protobuf::put_varint;
use gslb_serve::{Exchange, Protocol};
use std::net::IpAddr;

const VERSION: &str = concat!("gslb-node ", env!("CARGO_PKG_VERSION"));

/// The field numbers of the `Dnstap` envelope, and the value of its only type, `MESSAGE`.
mod envelope {
    pub(super) const IDENTITY: u8 = 1;
    pub(super) const VERSION: u8 = 2;
    pub(super) const MESSAGE: u8 = 14;
    pub(super) const TYPE: u8 = 15;
    pub(super) const TYPE_MESSAGE: u64 = 1;
}

/// The field numbers that query and response messages share.
mod message {
    pub(super) const TYPE: u8 = 1;
    pub(super) const FAMILY: u8 = 2;
    pub(super) const PROTOCOL: u8 = 3;
    pub(super) const CLIENT_ADDRESS: u8 = 4;
    pub(super) const CLIENT_PORT: u8 = 6;
}

/// A dnstap message type, with the field numbers of its timestamp and its DNS message.
struct Kind {
    number: u64,
    seconds: u8,
    nanoseconds: u8,
    bytes: u8,
}

const AUTH_QUERY: Kind = Kind { number: 1, seconds: 8, nanoseconds: 9, bytes: 10 };
const AUTH_RESPONSE: Kind = Kind { number: 2, seconds: 12, nanoseconds: 13, bytes: 14 };

pub(super) struct Dnstap {
    pub(super) node: String,
}

impl Format for Dnstap {
    fn exchange(&self, exchange: &Exchange<'_>, out: &mut Vec<u8>) {
        self.frame(exchange, &AUTH_QUERY, exchange.query, out);
        if !exchange.answer.is_empty() {
            self.frame(exchange, &AUTH_RESPONSE, exchange.answer, out);
        }
    }

    /// Writes nothing, because dnstap has no message for dropped records.
    fn dropped(&self, _: u64, _: &mut Vec<u8>) {}
}

impl Dnstap {
    fn frame(&self, exchange: &Exchange<'_>, kind: &Kind, bytes: &[u8], out: &mut Vec<u8>) {
        let (family, address) = match &exchange.client.ip() {
            IpAddr::V4(v4) => (1, v4.octets().to_vec()),
            IpAddr::V6(v6) => (2, v6.octets().to_vec()),
        };
        let protocol = match exchange.transport {
            Protocol::Udp => 1,
            Protocol::Tcp => 2,
            Protocol::Tls => 3,
        };
        let mut inner = Fields::for_bytes(bytes.len());
        inner.number(message::TYPE, kind.number);
        inner.number(message::FAMILY, family);
        inner.number(message::PROTOCOL, protocol);
        inner.bytes(message::CLIENT_ADDRESS, &address);
        inner.number(message::CLIENT_PORT, exchange.client.port().into());
        inner.number(kind.seconds, exchange.time_ms / 1_000);
        inner.fixed(kind.nanoseconds, (exchange.time_ms % 1_000) as u32 * 1_000_000);
        inner.bytes(kind.bytes, bytes);
        let mut outer = Fields::for_bytes(inner.0.len());
        outer.bytes(envelope::IDENTITY, self.node.as_bytes());
        outer.bytes(envelope::VERSION, VERSION.as_bytes());
        outer.bytes(envelope::MESSAGE, &inner.0);
        outer.number(envelope::TYPE, envelope::TYPE_MESSAGE);
        frame_streams::put(&outer.0, out);
    }
}

/// An encoder for protocol buffers with field numbers below 16. It is written by hand, because the three wire types in
/// use do not justify a library with a code generator.
struct Fields(Vec<u8>);

impl Fields {
    /// Creates an encoder with capacity for `length` bytes plus the short fields around them.
    fn for_bytes(length: usize) -> Self {
        Self(Vec::with_capacity(length + 64))
    }

    fn number(&mut self, field: u8, value: u64) {
        self.0.push(field << 3);
        put_varint(value, &mut self.0);
    }

    fn bytes(&mut self, field: u8, bytes: &[u8]) {
        self.0.push(field << 3 | 2);
        put_varint(bytes.len() as u64, &mut self.0);
        self.0.extend(bytes);
    }

    fn fixed(&mut self, field: u8, value: u32) {
        self.0.push(field << 3 | 5);
        self.0.extend(value.to_le_bytes());
    }
}
