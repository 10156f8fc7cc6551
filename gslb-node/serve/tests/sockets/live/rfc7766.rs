//! Tests DNS over TCP (RFC 7766).

use crate::ask::ask;
use crate::client::{
    MockNode, TRANSFER_MESSAGES, connect, exchange, framed, is_closed, receive, send, start,
    txt_query, udp, update, wait_until,
};
use gslb_data_path::wire::code::rtype;
use hickory_proto::op::ResponseCode;
use std::io::Write;
use std::net::Shutdown;
use std::time::Duration;

#[test]
fn section_5_large_answer_is_complete_over_tcp() {
    let (running, _) = start(|_| {});
    let (to, many) = (running.addresses()[0], ask("many.example.org", rtype::A));
    assert!(udp(to, &many).truncated());
    let whole = exchange(&mut connect(to), &many);
    assert_eq!((whole.answers().len(), whole.truncated()), (90, false));
}

#[test]
fn section_6_2_1_1_pipelined_queries_are_answered() {
    let (running, _) = start(|_| {});
    let mut stream = connect(running.addresses()[0]);
    let kinds = [txt_query(), ask("many.example.org", rtype::A), ask("example.org", rtype::TKEY)];
    let queries: Vec<_> =
        (0..=255).map(|id| kinds[usize::from(id) % 3].clone().byte(1, id)).collect();
    send(&mut stream, &queries);
    for (query, records) in queries.iter().zip([1, 90, 0].into_iter().cycle()) {
        assert_eq!(receive(&mut stream, query).message.answers.len(), records);
    }
}

#[test]
fn section_6_2_1_1_queries_overtake_ordered_updates() {
    let node = MockNode::new();
    let (running, _) = start(|config| config.operations = Some(node.clone()));
    let mut stream = connect(running.addresses()[0]);
    let (first, second) = (update().byte(1, 1), update().byte(1, 2));
    send(&mut stream, &[first.clone(), second.clone(), txt_query()]);
    assert_eq!(receive(&mut stream, &txt_query()).answers().len(), 1);
    wait_until("the first update to begin", || !node.sources.lock().is_empty());
    assert_eq!(exchange(&mut stream, &txt_query()).answers().len(), 1);
    assert_eq!(node.sources.lock().len(), 1, "the second waits for the first");
    node.commits.add_permits(2);
    for query in [first, second] {
        assert_eq!(receive(&mut stream, &query).code(), ResponseCode::NoError);
    }
}

#[test]
fn section_6_2_1_1_full_backlog_loses_no_request() {
    let node = MockNode::new();
    let (running, _) = start(|config| config.operations = Some(node.clone()));
    let mut stream = connect(running.addresses()[0]);
    let updates: Vec<_> = (0..200).map(|id| update().byte(1, id)).collect();
    let transfer = ask("example.org", rtype::AXFR);
    send(&mut stream, &updates);
    send(&mut stream, std::slice::from_ref(&transfer));
    // A client that has closed its sending side still gets its answers.
    stream.shutdown(Shutdown::Write).unwrap();
    node.commits.add_permits(updates.len());
    for query in updates.iter().chain(std::iter::repeat_n(&transfer, TRANSFER_MESSAGES)) {
        assert_eq!(receive(&mut stream, query).code(), ResponseCode::NoError);
    }
    assert!(is_closed(&mut stream));
}

#[test]
fn section_6_2_3_partial_query_does_not_reset_idle_timeout() {
    let (running, _) = start(|config| config.tcp.idle_timeout = Duration::from_millis(200));
    let timed_out = || running.stream_counters().timed_out.get();
    assert!(is_closed(&mut connect(running.addresses()[0])));
    assert_eq!(timed_out(), 1);
    let mut slow = connect(running.addresses()[0]);
    wait_until("the connection to be closed", || slow.write_all(&[0xff]).is_err());
    assert_eq!(timed_out(), 2);
}

#[test]
fn section_8_a_query_may_come_byte_by_byte() {
    let (running, _) = start(|_| {});
    let mut stream = connect(running.addresses()[0]);
    framed(&[txt_query()]).into_iter().for_each(|byte| stream.write_all(&[byte]).unwrap());
    assert_eq!(receive(&mut stream, &txt_query()).answers(), ["static.example.org. 3600 TXT text"]);
}
