//! Tests DNS over TLS (RFC 7858).

use crate::ask::ask;
use crate::client::{Secured, certificate, connect, ended, exchange, receive, send, text, until};
use gslb_data_path::wire::code::rtype;
use rustls::version::{TLS12, TLS13};
use std::io::Read;

#[test]
fn section_3_1_clear_text_gets_no_answer_at_the_port_of_tls() {
    let server = Secured::start(|_| {});
    let mut stream = connect(server.address());
    send(&mut stream, &[text()]);
    let mut said = Vec::new();
    let _ = stream.read_to_end(&mut said);
    // The server may send at most a TLS alert, which has 7 bytes.
    assert!(said.len() <= 7, "{said:?}");
    until("the failed handshake to be counted", || server.running.stream_counters().handshake_failed.get() == 1);
}

#[test]
fn section_3_2_both_versions_are_spoken_with_or_without_alpn_but_no_other_protocol() {
    let server = Secured::start(|_| {});
    for version in [&TLS12, &TLS13] {
        let open = |protocols| server.shake_hands(connect(server.address()), version, protocols);
        for (offered, chosen) in [(&["h2", "dot"][..], Some(&b"dot"[..])), (&[], None)] {
            let mut stream = open(offered).unwrap();
            assert_eq!(stream.conn.alpn_protocol(), chosen);
            assert_eq!(exchange(&mut stream, &text()).answers().len(), 1);
        }
        let refused = open(&["h2"]).unwrap_err().to_string();
        assert!(refused.contains("NoApplicationProtocol"), "{refused}");
    }
}

#[test]
fn section_3_3_pipelined_queries_get_whole_answers_and_are_counted_as_tls() {
    let server = Secured::start(|_| {});
    let mut stream = server.connect();
    let queries: Vec<_> =
        (0..100).map(|id| ask("many.example.org", rtype::A).byte(1, id)).collect();
    send(&mut stream, &queries);
    for query in &queries {
        assert_eq!(receive(&mut stream, query).message.answers.len(), 90);
    }
    let running = &server.running;
    let place = running.transports().iter().position(|name| *name == "tls").unwrap();
    assert_eq!(running.counters()[place].by_type().next(), Some(("A", 100)));
}

#[test]
fn section_3_4_a_connection_is_used_again_and_closed_cleanly() {
    let server = Secured::start(|_| {});
    let mut stream = server.connect();
    (0..3).for_each(|_| assert_eq!(exchange(&mut stream, &text()).answers().len(), 1));
    stream.conn.send_close_notify();
    assert_eq!(stream.read(&mut [0]).unwrap(), 0, "the node also sends close_notify");
    assert!(ended(&mut stream.sock));
}

#[test]
fn a_new_certificate_is_shown_to_new_connections_and_open_ones_stay() {
    let mut server = Secured::start(|_| {});
    let mut open = server.connect();
    let (key, new) = certificate();
    server.tls.replace_certificate(key);
    assert!(server.shake_hands(connect(server.address()), &TLS13, &[]).is_err());
    server.trusted = new;
    for stream in [&mut server.connect(), &mut open] {
        assert_eq!(exchange(stream, &text()).answers().len(), 1);
    }
}
