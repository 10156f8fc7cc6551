//! Tests the EDNS ZONEVERSION option (RFC 9660), which reports the version of a zone.

use crate::ask::ask;
use crate::client::{connect, exchange, start, text, udp};
use gslb_data_path::answer::Staleness;
use gslb_data_path::wire::code::rtype;
use hickory_proto::op::ResponseCode::{FormErr, NXDomain, NoError, Refused, ServFail};

const ZONEVERSION: u8 = 19;
/// Expected option data: the label count of the zone name, the type SOA-SERIAL, and the serial.
const OF_EXAMPLE: [u8; 6] = [2, 0, 0, 0, 0, 7];
const OF_CHILD: [u8; 6] = [3, 0, 0, 0, 0, 1];

#[test]
fn section_3_2_every_kind_of_answer_has_the_serial_of_its_zone_and_is_otherwise_the_same() {
    let (running, _) = start(|_| {});
    let (to, mut stream) = (running.addresses()[0], connect(running.addresses()[0]));
    for (name, qtype, code, version) in [
        ("Example.ORG", rtype::SOA, NoError, Some(OF_EXAMPLE)),
        ("static.example.org", rtype::A, NoError, Some(OF_EXAMPLE)),
        ("static.example.org", rtype::MX, NoError, Some(OF_EXAMPLE)),
        ("www.example.org", rtype::A, NoError, Some(OF_EXAMPLE)),
        ("outside.example.org", rtype::A, NoError, Some(OF_EXAMPLE)),
        ("a.b.none.example.org", rtype::A, NXDomain, Some(OF_EXAMPLE)),
        ("www.sub.example.org", rtype::A, NoError, Some(OF_EXAMPLE)),
        ("www.child.example.org", rtype::A, NoError, Some(OF_CHILD)),
        ("child.example.org", rtype::NS, NoError, Some(OF_CHILD)),
        ("child.example.org", rtype::DS, NoError, Some(OF_EXAMPLE)),
        ("example.org", rtype::DS, NoError, Some(OF_EXAMPLE)),
        ("example.net", rtype::A, Refused, None),
    ] {
        let query = ask(name, qtype).subnet("198.51.100.0/24");
        let (plain, asking) = (udp(to, &query), query.option(ZONEVERSION, &[]));
        for reply in [udp(to, &asking), exchange(&mut stream, &asking)] {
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
fn section_3_2_a_server_failure_has_it_too() {
    let (running, publication) = start(|_| {});
    publication.set_stale(Staleness::Refused);
    let reply = udp(running.addresses()[0], &text().option(ZONEVERSION, &[]));
    assert_eq!((reply.code(), reply.option(ZONEVERSION)), (ServFail, Some(OF_EXAMPLE.into())));
}

#[test]
fn section_3_2_1_an_option_with_data_or_a_second_one_is_malformed() {
    let (running, _) = start(|_| {});
    let once = || text().option(ZONEVERSION, &[]);
    let bad_subnet = once().option(8, &[0, 1, 20, 0, 192, 0, 0x1f]);
    for query in
        [text().option(ZONEVERSION, &OF_EXAMPLE), once().option(ZONEVERSION, &[]), bad_subnet]
    {
        let reply = udp(running.addresses()[0], &query);
        assert_eq!((reply.code(), reply.option(ZONEVERSION)), (FormErr, None));
    }
}

#[test]
fn section_3_2_2_who_does_not_ask_is_not_told_and_stays_on_the_fast_path() {
    let (running, _) = start(|_| {});
    let reply = udp(running.addresses()[0], &text().option(3, &[]));
    assert_eq!((reply.answers().len(), reply.option(ZONEVERSION)), (1, None));
    assert!(running.counters().iter().all(|of| of.slow.get() == 0));
}
