//! Tests the EDNS keepalive option (RFC 7828), which reports the idle timeout of a TCP connection.

use crate::ask::ask;
use crate::client::{Secured, connect, exchange, start, text, udp};
use gslb_data_path::wire::code::rtype;
use std::time::Duration;

const KEEPALIVE: u8 = 11;

#[test]
fn section_3_3_1_over_udp_the_option_is_ignored() {
    let (running, _) = start(|_| {});
    let reply = udp(running.addresses()[0], &text().option(KEEPALIVE, &[]));
    assert_eq!((reply.answers().len(), reply.option(KEEPALIVE)), (1, None));
}

#[test]
fn section_3_3_2_who_asks_is_told_the_idle_timeout_in_tenths_of_a_second() {
    let server = Secured::start(|config| config.tcp.idle_timeout = Duration::from_secs(120));
    let (mut plain, mut secured) = (connect(server.running.addresses()[0]), server.connect());
    for query in [text().subnet("192.0.2.0/24"), ask("example.org", rtype::TKEY).opt(1232, 0, 0)] {
        assert_eq!(exchange(&mut plain, &query).option(KEEPALIVE), None);
        let query = query.option(KEEPALIVE, &[]);
        for reply in [exchange(&mut plain, &query), exchange(&mut secured, &query)] {
            assert_eq!(reply.option(KEEPALIVE), Some(1_200_u16.to_be_bytes().into()));
        }
    }
}
