//! Tests the padding of encrypted answers (RFC 8467) with the EDNS option of RFC 7830.

use crate::ask::{Reply, ask};
use crate::client::{TlsServer, connect, exchange, txt_query, udp};
use gslb_data_path::wire::code::rtype;
use hickory_proto::rr::rdata::opt::EdnsCode;

const PADDING: u8 = 12;

fn is_padded(reply: &Reply) -> bool {
    reply.message.edns.as_ref().unwrap().option(EdnsCode::Padding).is_some()
}

#[test]
fn section_4_1_answers_are_padded_to_468_byte_blocks() {
    let server = TlsServer::start(|_| {});
    let mut stream = server.connect();
    for (name, records, bytes) in [
        ("static.example.org", 3, 468),
        ("none.example.org", 0, 468),
        ("many.example.org", 90, 1_872),
    ] {
        let query = ask(name, rtype::A).opt(4096, 0, 0).option(11, &[]).option(PADDING, &[0; 40]);
        let reply = exchange(&mut stream, &query);
        assert_eq!((reply.answers().len(), reply.bytes.len()), (records, bytes), "{name}");
    }
}

#[test]
fn padding_requires_request_encryption_and_space() {
    let server = TlsServer::start(|_| {});
    let (plain, mut stream) = (server.running.addresses()[0], server.connect());
    let padded = txt_query().option(PADDING, &[0; 40]);
    assert!(is_padded(&exchange(&mut stream, &padded)));
    assert!(!is_padded(&exchange(&mut stream, &txt_query().opt(1232, 0, 0))));
    assert!(!is_padded(&exchange(&mut connect(plain), &padded)));
    assert!(!is_padded(&udp(plain, &padded)));
    let many = |size| ask("many.example.org", rtype::A).opt(size, 0, 0).option(PADDING, &[]);
    assert_eq!(exchange(&mut stream, &many(1_600)).bytes.len(), 1_600);
    assert!(!is_padded(&exchange(&mut stream, &many(1_232))));
}
