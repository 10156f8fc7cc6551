//! Tests DNS over TCP (RFC 7766).

use crate::ask::ask;
use crate::client::{
    MESSAGES, Node, connect, ended, exchange, framed, receive, send, start, text, udp, until,
    update,
};
use gslb_data_path::wire::code::rtype;
use hickory_proto::op::ResponseCode;
use std::io::Write;
use std::net::Shutdown;
use std::time::Duration;

#[test]
fn section_5_what_is_too_large_for_udp_is_whole_over_tcp() {
    let (running, _) = start(|_| {});
    let (to, many) = (running.addresses()[0], ask("many.example.org", rtype::A));
    assert!(udp(to, &many).truncated());
    let whole = exchange(&mut connect(to), &many);
    assert_eq!((whole.answers().len(), whole.truncated()), (90, false));
}

#[test]
fn section_6_2_1_1_many_queries_in_one_segment_are_all_answered() {
    let (running, _) = start(|_| {});
    let mut stream = connect(running.addresses()[0]);
    let kinds = [text(), ask("many.example.org", rtype::A), ask("example.org", rtype::TKEY)];
    let queries: Vec<_> =
        (0..=255).map(|id| kinds[usize::from(id) % 3].clone().byte(1, id)).collect();
    send(&mut stream, &queries);
    for (query, records) in queries.iter().zip([1, 90, 0].into_iter().cycle()) {
        assert_eq!(receive(&mut stream, query).message.answers.len(), records);
    }
}

#[test]
fn section_6_2_1_1_a_slow_update_holds_up_no_query_and_updates_keep_their_order() {
    let node = Node::new();
    let (running, _) = start(|config| config.operations = Some(node.clone()));
    let mut stream = connect(running.addresses()[0]);
    let (first, second) = (update().byte(1, 1), update().byte(1, 2));
    send(&mut stream, &[first.clone(), second.clone(), text()]);
    assert_eq!(receive(&mut stream, &text()).answers().len(), 1);
    until("the first update to begin", || !node.sources.lock().unwrap().is_empty());
    assert_eq!(exchange(&mut stream, &text()).answers().len(), 1);
    assert_eq!(node.sources.lock().unwrap().len(), 1, "the second waits for the first");
    node.agreed.add_permits(2);
    for query in [first, second] {
        assert_eq!(receive(&mut stream, &query).code(), ResponseCode::NoError);
    }
}

#[test]
fn section_6_2_1_1_more_requests_than_may_wait_are_read_later_and_none_is_lost() {
    let node = Node::new();
    let (running, _) = start(|config| config.operations = Some(node.clone()));
    let mut stream = connect(running.addresses()[0]);
    let updates: Vec<_> = (0..200).map(|id| update().byte(1, id)).collect();
    let transfer = ask("example.org", rtype::AXFR);
    send(&mut stream, &updates);
    send(&mut stream, std::slice::from_ref(&transfer));
    // A client that has closed its sending side still gets its answers.
    stream.shutdown(Shutdown::Write).unwrap();
    node.agreed.add_permits(updates.len());
    for query in updates.iter().chain(std::iter::repeat_n(&transfer, MESSAGES)) {
        assert_eq!(receive(&mut stream, query).code(), ResponseCode::NoError);
    }
    assert!(ended(&mut stream));
}

#[test]
fn section_6_2_3_an_idle_connection_is_closed_and_parts_of_a_query_do_not_keep_it_open() {
    let (running, _) = start(|config| config.tcp.idle_timeout = Duration::from_millis(200));
    let timed_out = || running.stream_counters().timed_out.get();
    assert!(ended(&mut connect(running.addresses()[0])));
    assert_eq!(timed_out(), 1);
    let mut slow = connect(running.addresses()[0]);
    until("the connection to be closed", || slow.write_all(&[0xff]).is_err());
    assert_eq!(timed_out(), 2);
}

#[test]
fn section_8_a_query_may_come_byte_by_byte() {
    let (running, _) = start(|_| {});
    let mut stream = connect(running.addresses()[0]);
    framed(&[text()]).into_iter().for_each(|byte| stream.write_all(&[byte]).unwrap());
    assert_eq!(receive(&mut stream, &text()).answers(), ["static.example.org. 3600 TXT text"]);
}
