//! Tests the EDNS ZONEVERSION option (RFC 9660), which reports the version of a zone.

use crate::ask::ask;
use crate::client::{connect, exchange, start, txt_query, udp};
use gslb_data_path::answer::Staleness;
use gslb_data_path::wire::code::rtype;
use hickory_proto::op::ResponseCode::{FormErr, NXDomain, NoError, Refused, ServFail};

const ZONEVERSION: u8 = 19;
/// Expected option data: the label count of the zone name, the type SOA-SERIAL, and the serial.
const EXAMPLE_VERSION: [u8; 6] = [2, 0, 0, 0, 0, 7];
const CHILD_VERSION: [u8; 6] = [3, 0, 0, 0, 0, 1];

#[test]
fn section_3_2_all_answers_include_zone_serial() {
    let (running, _) = start(|_| {});
    let (to, mut stream) = (running.addresses()[0], connect(running.addresses()[0]));
    for (name, qtype, code, version) in [
        ("Example.ORG", rtype::SOA, NoError, Some(EXAMPLE_VERSION)),
        ("static.example.org", rtype::A, NoError, Some(EXAMPLE_VERSION)),
        ("static.example.org", rtype::MX, NoError, Some(EXAMPLE_VERSION)),
        ("www.example.org", rtype::A, NoError, Some(EXAMPLE_VERSION)),
        ("outside.example.org", rtype::A, NoError, Some(EXAMPLE_VERSION)),
        ("a.b.none.example.org", rtype::A, NXDomain, Some(EXAMPLE_VERSION)),
        ("www.sub.example.org", rtype::A, NoError, Some(EXAMPLE_VERSION)),
        ("www.child.example.org", rtype::A, NoError, Some(CHILD_VERSION)),
        ("child.example.org", rtype::NS, NoError, Some(CHILD_VERSION)),
        ("child.example.org", rtype::DS, NoError, Some(EXAMPLE_VERSION)),
        ("example.org", rtype::DS, NoError, Some(EXAMPLE_VERSION)),
        ("example.net", rtype::A, Refused, None),
    ] {
        let query = ask(name, qtype).subnet("198.51.100.0/24");
        let (plain, with_option) = (udp(to, &query), query.option(ZONEVERSION, &[]));
        for reply in [udp(to, &with_option), exchange(&mut stream, &with_option)] {
            assert_eq!(
                (reply.code(), reply.option(ZONEVERSION)),
                (code, version.map(Vec::from)),
                "{name}"
            );
            assert_eq!(
                (reply.answers(), reply.authorities()),
                (plain.answers(), plain.authorities())
            );
            assert_eq!(
                (reply.authoritative(), reply.scope()),
                (plain.authoritative(), plain.scope())
            );
        }
    }
}

#[test]
fn section_3_2_servfail_includes_zone_serial() {
    let (running, publication) = start(|_| {});
    publication.set_stale(Staleness::Refused);
    let reply = udp(running.addresses()[0], &txt_query().option(ZONEVERSION, &[]));
    assert_eq!((reply.code(), reply.option(ZONEVERSION)), (ServFail, Some(EXAMPLE_VERSION.into())));
}

#[test]
fn section_3_2_1_nonempty_or_repeated_option_is_malformed() {
    let (running, _) = start(|_| {});
    let once = || txt_query().option(ZONEVERSION, &[]);
    let bad_subnet = once().option(8, &[0, 1, 20, 0, 192, 0, 0x1f]);
    for query in [
        txt_query().option(ZONEVERSION, &EXAMPLE_VERSION),
        once().option(ZONEVERSION, &[]),
        bad_subnet,
    ] {
        let reply = udp(running.addresses()[0], &query);
        assert_eq!((reply.code(), reply.option(ZONEVERSION)), (FormErr, None));
    }
}

#[test]
fn section_3_2_2_query_without_option_uses_fast_path() {
    let (running, _) = start(|_| {});
    let reply = udp(running.addresses()[0], &txt_query().option(3, &[]));
    assert_eq!((reply.answers().len(), reply.option(ZONEVERSION)), (1, None));
    assert!(running.counters().iter().all(|worker| worker.slow.get() == 0));
}
