//! Tests that one client cannot lock other clients out of TCP or TLS.

use crate::ask::ask;
use crate::client::{
    MockNode, TlsServer, connect, exchange, framed, is_closed, receive, send, start, txt_query,
    update, wait_until,
};
use gslb_data_path::wire::code::rtype;
use gslb_serve::Running;
use std::io::Write;
use std::net::TcpStream;
use std::time::Duration;

#[test]
fn source_limit_evicts_and_garbage_closes_connection() {
    let (running, _) = start(|config| config.tcp.connections_per_source = 2);
    let to = running.addresses()[0];
    let [mut idle, mut good] = [(); 2].map(|()| {
        let mut stream = connect(to);
        exchange(&mut stream, &txt_query());
        stream
    });
    let mut third = connect(to);
    assert!(is_closed(&mut idle), "a third connection evicts the longest-idle connection");
    assert_eq!(running.stream_counters().displaced.get(), 1);
    third.write_all(&[0, 3, 1, 2, 3]).unwrap();
    assert!(is_closed(&mut third));
    assert_eq!(exchange(&mut good, &txt_query()).answers().len(), 1);
}

#[test]
fn burst_above_the_source_limit_is_answered() {
    let node = MockNode::new();
    let (running, _) = start(|config| {
        config.tcp.connections_per_source = 2;
        config.operations = Some(node.clone());
    });
    let open = |query| {
        let mut stream = connect(running.addresses()[0]);
        send(&mut stream, &[query]);
        stream
    };
    // The update blocks the server's thread on this lock, so that the burst waits in the listen queue.
    let lock = node.sources.lock();
    let _updater = open(update());
    wait_until("the first connection", || running.stream_counters().accepted.get() == 1);
    let burst: Vec<_> = (0..40).map(|_| open(txt_query())).collect();
    drop(lock);
    for mut stream in burst {
        assert_eq!(receive(&mut stream, &txt_query()).answers().len(), 1);
    }
}

#[test]
fn stalled_handshakes_are_evicted_at_total_limit() {
    let server = TlsServer::start(|config| config.tcp.connections = 20);
    let mut stalled: Vec<TcpStream> = (0..20).map(|_| connect(server.address())).collect();
    // Send only the start of a TLS handshake record.
    stalled.iter_mut().for_each(|stream| stream.write_all(&[22, 3, 1, 2, 0, 1]).unwrap());
    let mut secured = server.connect();
    assert_eq!(exchange(&mut secured, &txt_query()).answers().len(), 1);
    let mut plain = connect(server.running.addresses()[0]);
    assert_eq!(exchange(&mut plain, &txt_query()).answers().len(), 1);
    assert!(stalled[..2].iter_mut().all(is_closed));
    assert_eq!(server.running.stream_counters().displaced.get(), 2);
}

#[test]
fn handshake_has_separate_timeout() {
    let server =
        TlsServer::start(|config| config.tcp.handshake_timeout = Duration::from_millis(100));
    let mut plain = connect(server.running.addresses()[0]);
    assert!(is_closed(&mut connect(server.address())));
    wait_until("the timeout to be counted", || {
        server.running.stream_counters().timed_out.get() == 1
    });
    assert_eq!(
        exchange(&mut plain, &txt_query()).answers().len(),
        1,
        "the idle timeout is longer than the handshake timeout"
    );
}

#[test]
fn listeners_survive_connection_resets() {
    let server = TlsServer::start(|_| {});
    let plain = server.running.addresses()[0];
    for to in [plain, server.address()].repeat(50) {
        socket2::Socket::from(connect(to)).set_linger(Some(Duration::ZERO)).unwrap();
    }
    assert_eq!(exchange(&mut connect(plain), &txt_query()).answers().len(), 1);
    assert_eq!(exchange(&mut server.connect(), &txt_query()).answers().len(), 1);
}

/// Number of queries whose answers the client never reads. Each answer has about 1.5 kB.
const UNREAD: usize = 20_000;

/// Opens a connection that requests far more data than the socket buffers hold, and never reads.
fn never_reading(running: &Running) -> TcpStream {
    let mut stream = connect(running.addresses()[0]);
    stream.set_write_timeout(Some(Duration::from_millis(200))).unwrap();
    let queries = framed(&[ask("many.example.org", rtype::A)]).repeat(UNREAD);
    // The write may time out, because the node stops reading too.
    let _ = stream.write_all(&queries);
    stream
}

fn answered(running: &Running) -> u64 {
    running.counters().iter().flat_map(|worker| worker.by_code()).map(|(_, count)| count).sum()
}

#[test]
fn non_reading_client_does_not_block_others() {
    let (running, _) = start(|_| {});
    let _unread = never_reading(&running);
    wait_until("its first answers", || answered(&running) > 40);
    let mut other = connect(running.addresses()[0]);
    (0..100).for_each(|_| assert_eq!(exchange(&mut other, &txt_query()).answers().len(), 1));
}

#[test]
fn non_reading_client_is_throttled_and_closed() {
    let (running, _) = start(|config| config.tcp.idle_timeout = Duration::from_millis(500));
    let _unread = never_reading(&running);
    wait_until("the connection to be closed", || running.stream_counters().timed_out.get() == 1);
    assert!(answered(&running) < 2_000, "{} of {UNREAD}", answered(&running));
}
