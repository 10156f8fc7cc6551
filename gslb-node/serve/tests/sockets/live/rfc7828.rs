//! Tests the EDNS keepalive option (RFC 7828), which reports the idle timeout of a TCP connection.

use crate::ask::ask;
use crate::client::{TlsServer, connect, exchange, start, txt_query, udp};
use gslb_data_path::wire::code::rtype;
use std::time::Duration;

const KEEPALIVE: u8 = 11;

#[test]
fn section_3_3_1_option_is_ignored_over_udp() {
    let (running, _) = start(|_| {});
    let reply = udp(running.addresses()[0], &txt_query().option(KEEPALIVE, &[]));
    assert_eq!((reply.answers().len(), reply.option(KEEPALIVE)), (1, None));
}

#[test]
fn section_3_3_2_idle_timeout_is_reported_on_request() {
    let server = TlsServer::start(|config| config.tcp.idle_timeout = Duration::from_secs(120));
    let (mut plain, mut secured) = (connect(server.running.addresses()[0]), server.connect());
    for query in
        [txt_query().subnet("192.0.2.0/24"), ask("example.org", rtype::TKEY).opt(1232, 0, 0)]
    {
        assert_eq!(exchange(&mut plain, &query).option(KEEPALIVE), None);
        let query = query.option(KEEPALIVE, &[]);
        for reply in [exchange(&mut plain, &query), exchange(&mut secured, &query)] {
            assert_eq!(reply.option(KEEPALIVE), Some(1_200_u16.to_be_bytes().into()));
        }
    }
}
