//! Fuzzes the PROXY protocol parser. An input is a datagram or the start of a TCP stream.

use futures::FutureExt;
use gslb_serve::ProxyHeader;

pub(super) fn run(input: &[u8]) -> bool {
    let from_datagram = ProxyHeader::read(input).filter(|header| header.length <= input.len());
    let mut stream = input;
    let from_stream = ProxyHeader::receive(&mut stream).now_or_never();
    let from_stream = from_stream.expect("reading from a slice never blocks").ok();
    assert_eq!(from_datagram, from_stream, "the UDP and TCP parsers disagree");
    let Some(header) = from_stream else { return false };
    assert_eq!(stream, &input[header.length..], "the parser must consume exactly the header");
    if let Some(client) = header.client {
        assert_eq!(client.ip(), client.ip().to_canonical());
    }
    true
}

pub(super) fn seeds() -> Vec<Vec<u8>> {
    let header = |command: u8, family: u8, body: &[u8]| {
        let length = (body.len() as u16).to_be_bytes();
        [&b"\r\n\r\n\0\r\nQUIT\n"[..], &[command, family], &length, body, b"payload"].concat()
    };
    let ipv4 = [192, 0, 2, 1, 192, 0, 2, 53, 0x30, 0x39, 0, 53];
    let mapped = [&[0; 10][..], &[0xff, 0xff, 192, 0, 2, 1], &[1; 20]].concat();
    let padding_tlv = [&[4, 0, 40][..], &[0; 40]].concat();
    vec![
        header(0x20, 0x00, &[]),
        header(0x21, 0x12, &ipv4),
        header(0x21, 0x11, &[&ipv4[..], &padding_tlv].concat()),
        header(0x21, 0x21, &[0x20; 36]),
        header(0x21, 0x22, &mapped),
        header(0x21, 0x31, &[0; 216]),
    ]
}
