//! Tests the taps that pass queries and their answers to query logs.

use crate::ask::ask;
use crate::client::{
    MockNode, TlsServer, connect, exchange, receive_udp, start, txt_query, udp, udp_socket, update,
    wait_until,
};
use gslb_data_path::wire::code::rtype;
use gslb_serve::{Exchange, Protocol, RateLimit, Tap};

/// Waits until a tap has delivered `count` exchanges, and returns their bytes.
fn taken(tap: &Tap, count: usize) -> Vec<u8> {
    let mut bytes = Vec::new();
    wait_until("the queries", || {
        tap.take(&mut bytes);
        Exchange::all(&bytes).count() >= count
    });
    bytes
}

#[test]
fn every_tap_gets_each_query_once() {
    let (taps, node) = ([Tap::new(1), Tap::new(1)], MockNode::new());
    node.commits.add_permits(2);
    let server = TlsServer::start(|config| {
        config.taps = taps.to_vec();
        config.operations = Some(node);
    });
    let to = server.running.addresses()[0];
    let (socket, mut plain, mut secured) =
        (udp_socket("127.0.0.2:0", to), connect(to), server.connect());
    // Updates are not queries, so the taps must not record them.
    udp(to, &update());
    exchange(&mut plain, &update());
    let mut expected = Vec::new();
    for query in [txt_query().subnet("192.0.2.0/24"), ask("example.org", rtype::TKEY)] {
        socket.send(&query.bytes()).unwrap();
        for (transport, client, reply) in [
            (Protocol::Udp, socket.local_addr(), receive_udp(&socket, &query)),
            (Protocol::Tcp, plain.local_addr(), exchange(&mut plain, &query)),
            (Protocol::Tls, secured.sock.local_addr(), exchange(&mut secured, &query)),
        ] {
            expected.push((transport, client.unwrap(), query.bytes(), reply.bytes));
        }
    }
    for tap in taps {
        let bytes = taken(&tap, expected.len());
        let parts = |entry: Exchange<'_>| {
            (entry.transport, entry.client, entry.query.to_vec(), entry.answer.to_vec())
        };
        let found: Vec<_> = Exchange::all(&bytes).map(parts).collect();
        assert_eq!(found.len(), expected.len());
        assert!(expected.iter().all(|one| found.contains(one)), "{found:?}");
    }
}

#[test]
fn rate_limited_query_is_logged_without_answer() {
    let tap = Tap::new(1);
    let (running, _) = start(|config| {
        config.taps = vec![tap.clone()];
        config.rate_limit = RateLimit::for_all(1);
    });
    let socket = udp_socket("127.0.0.1:0", running.addresses()[0]);
    let mut bytes = Vec::new();
    wait_until("an answer to be dropped", || {
        (0..20).for_each(|id| drop(socket.send(&txt_query().byte(1, id).bytes())));
        bytes = taken(&tap, 20);
        Exchange::all(&bytes).any(|entry| entry.answer.is_empty())
    });
    let mut answered = Exchange::all(&bytes).filter(|entry| !entry.answer.is_empty());
    assert!(
        answered.all(|entry| entry.answer[..2] == entry.query[..2] && entry.answer[2] & 0x80 != 0)
    );
}

#[test]
fn stalled_log_affects_neither_answers_nor_other_logs() {
    const QUERIES: usize = 1_500;
    let (stuck, good) = (Tap::new(1), Tap::new(1));
    let (running, _) = start(|config| config.taps = vec![stuck.clone(), good.clone()]);
    let socket = udp_socket("127.0.0.1:0", running.addresses()[0]);
    let large = (0..5).fold(txt_query(), |query, _| query.option(200, &[0; 250]));
    let mut bytes = Vec::new();
    for _ in 0..QUERIES {
        socket.send(&large.bytes()).unwrap();
        assert_eq!(receive_udp(&socket, &large).message.answers.len(), 1);
        good.take(&mut bytes);
    }
    running.stop();
    good.take(&mut bytes);
    assert_eq!((Exchange::all(&bytes).count(), good.dropped()), (QUERIES, 0));
    let buffered = Exchange::all(&taken(&stuck, 1)).count();
    assert!(buffered < QUERIES && buffered + stuck.dropped() as usize == QUERIES, "{buffered}");
}
