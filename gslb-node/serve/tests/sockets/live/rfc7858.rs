//! Tests DNS over TLS (RFC 7858).

use crate::ask::ask;
use crate::client::{
    TlsServer, certificate, connect, exchange, is_closed, receive, send, txt_query, wait_until,
};
use gslb_data_path::wire::code::rtype;
use rustls::version::{TLS12, TLS13};
use std::io::Read;

#[test]
fn section_3_1_cleartext_on_tls_port_gets_no_answer() {
    let server = TlsServer::start(|_| {});
    let mut stream = connect(server.address());
    send(&mut stream, &[txt_query()]);
    let mut received = Vec::new();
    let _ = stream.read_to_end(&mut received);
    // The server may send at most a TLS alert, which has 7 bytes.
    assert!(received.len() <= 7, "{received:?}");
    wait_until("the failed handshake to be counted", || {
        server.running.stream_counters().handshake_failed.get() == 1
    });
}

#[test]
fn section_3_2_tls_versions_and_alpn() {
    let server = TlsServer::start(|_| {});
    for version in [&TLS12, &TLS13] {
        let open = |protocols| server.handshake(connect(server.address()), version, protocols);
        for (offered, chosen) in [(&["h2", "dot"][..], Some(&b"dot"[..])), (&[], None)] {
            let mut stream = open(offered).unwrap();
            assert_eq!(stream.conn.alpn_protocol(), chosen);
            assert_eq!(exchange(&mut stream, &txt_query()).answers().len(), 1);
        }
        let refused = open(&["h2"]).unwrap_err().to_string();
        assert!(refused.contains("NoApplicationProtocol"), "{refused}");
    }
}

#[test]
fn section_3_3_pipelined_queries_are_answered_and_counted() {
    let server = TlsServer::start(|_| {});
    let mut stream = server.connect();
    let queries: Vec<_> =
        (0..100).map(|id| ask("many.example.org", rtype::A).byte(1, id)).collect();
    send(&mut stream, &queries);
    for query in &queries {
        assert_eq!(receive(&mut stream, query).message.answers.len(), 90);
    }
    let running = &server.running;
    let index = running.transports().iter().position(|name| *name == "tls").unwrap();
    assert_eq!(running.counters()[index].by_type().next(), Some(("A", 100)));
}

#[test]
fn section_3_4_connection_is_reused_and_closed_cleanly() {
    let server = TlsServer::start(|_| {});
    let mut stream = server.connect();
    (0..3).for_each(|_| assert_eq!(exchange(&mut stream, &txt_query()).answers().len(), 1));
    stream.conn.send_close_notify();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0, "the node also sends close_notify");
    assert!(is_closed(&mut stream.sock));
}

#[test]
fn new_certificate_applies_only_to_new_connections() {
    let mut server = TlsServer::start(|_| {});
    let mut open = server.connect();
    let (key, new) = certificate();
    server.tls.replace_certificate(key);
    assert!(server.handshake(connect(server.address()), &TLS13, &[]).is_err());
    server.trusted = new;
    for stream in [&mut server.connect(), &mut open] {
        assert_eq!(exchange(stream, &txt_query()).answers().len(), 1);
    }
}
