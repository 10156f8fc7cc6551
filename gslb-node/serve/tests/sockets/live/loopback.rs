//! Tests the query engine over real sockets, including the unusual queries that hickory answers.

use crate::ask::{Ask, ask};
use crate::client::{connect, receive, send, start, udp};
use crate::world;
use gslb_data_path::wire::code::rtype;
use gslb_serve::{Running, ServeConfig, ServeError};
use gslb_test_loopback::fresh_socket_address;
use hickory_proto::op::ResponseCode::{self, FormErr, NoError, NotImp, Refused};
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;

fn unusual_queries() -> Vec<(&'static str, Ask, ResponseCode)> {
    let plain = || ask("static.example.org", rtype::A);
    let two_opts = plain().opt(1232, 0, 0).tail(&[0, 0, 41, 4, 0xd0, 0, 0, 0, 0, 0, 0]).byte(11, 2);
    let question: Vec<u8> = plain().bytes()[12..].to_vec();
    vec![
        ("NOTIFY", plain().byte(2, 4 << 3), NotImp),
        ("UPDATE", plain().byte(2, 5 << 3), NotImp),
        ("opcode 15", plain().byte(2, 15 << 3), NotImp),
        ("STATUS with EDNS", plain().byte(2, 2 << 3).opt(1232, 0, 0), NotImp),
        ("AXFR", ask("example.org", rtype::AXFR), Refused),
        ("IXFR", ask("example.org", rtype::IXFR), Refused),
        ("TKEY", ask("example.org", rtype::TKEY), NotImp),
        ("two OPT", two_opts, FormErr),
        ("two questions", plain().byte(5, 2).tail(&question), FormErr),
        ("counts that lie", plain().byte(7, 9), FormErr),
    ]
}

#[test]
fn udp_answers_follow_published_set() {
    let (running, publication) = start(|_| {});
    let to = running.addresses()[0];
    let reply = udp(to, &ask("www.example.org", rtype::A).opt(1232, 0, 0));
    assert_eq!(reply.answers(), ["www.example.org. 30 A 10.0.0.1"]);
    publication.publish(Arc::new(world::changed()));
    let reply = udp(to, &ask("www.example.org", rtype::A).opt(1232, 0, 0));
    assert_eq!(reply.answers(), ["www.example.org. 30 A 10.0.2.1"]);
    let answered: u64 = running.counters().iter().map(|c| c.steered_to(0) + c.steered_to(2)).sum();
    assert_eq!(answered, 2);
    running.stop();
}

#[test]
fn unusual_queries_are_answered_over_udp_and_tcp() {
    let (running, _publication) = start(|_| {});
    let to = running.addresses()[0];
    for (label, query, code) in unusual_queries() {
        let reply = udp(to, &query);
        assert_eq!(reply.code(), code, "{label} over UDP");
        let mut stream = connect(to);
        send(&mut stream, std::slice::from_ref(&query));
        assert_eq!(receive(&mut stream, &query).code(), code, "{label} over TCP");
    }
    let status = ask("static.example.org", rtype::A).byte(2, 2 << 3).opt(1232, 0, 0x80);
    let edns = udp(to, &status).message.edns.expect("OPT in an error, too");
    assert!(edns.flags().dnssec_ok);
}

#[test]
fn valid_unusual_query_is_answered_on_slow_path() {
    let (running, _publication) = start(|_| {});
    let query = ask("www.example.org", rtype::A).subnet("198.51.100.0/24").tail(&EXTRA).byte(11, 2);
    let reply = udp(running.addresses()[0], &query);
    assert_eq!(reply.code(), NoError);
    assert_eq!(reply.answers(), ["www.example.org. 30 A 10.0.1.1"]);
}

/// An irrelevant record for the additional section, which forces a query onto the slow path.
const EXTRA: [u8; 15] = [0, 0, 1, 0, 1, 0, 0, 0, 0, 0, 4, 1, 2, 3, 4];

#[test]
fn slow_path_respects_payload_size() {
    let (running, _publication) = start(|_| {});
    let to = running.addresses()[0];
    let mut truncated_count = 0;
    for name in ["many.example.org", "some.example.org", "a.sub.example.org", "www.example.org"] {
        for size in (0..=1400).step_by(7) {
            let query = ask(name, rtype::A).opt(size, 0, 0).tail(&EXTRA).byte(11, 2);
            let reply = udp(to, &query);
            let limit = usize::from(size.clamp(512, 1232));
            assert!(reply.bytes.len() <= limit, "{name}: {} of {limit}", reply.bytes.len());
            assert!(reply.message.edns.is_some());
            truncated_count += usize::from(reply.truncated());
            assert!(!reply.truncated() || reply.answers().is_empty());
        }
    }
    assert!(truncated_count > 0);
}

#[test]
fn unknown_tsig_key_gets_badkey() {
    let (running, _publication) = start(|_| {});
    let key = b"\x03key\0\0\xfa\0\xff\0\0\0\0";
    let algorithm = b"\x0bhmac-sha256\0";
    let times_and_mac =
        [&[0; 6][..], &[1, 44, 0, 32], &[7; 32], &[0xab, 0xcd, 0, 0, 0, 0]].concat();
    let length = (algorithm.len() + times_and_mac.len()) as u16;
    let tsig = [&key[..], &length.to_be_bytes(), algorithm, &times_and_mac].concat();
    let query = ask("static.example.org", rtype::A).tail(&tsig).byte(11, 1);
    let reply = udp(running.addresses()[0], &query);
    assert_eq!((reply.code(), reply.answers().len()), (ResponseCode::NotAuth, 0));
    // The response must end with a TSIG record that has the error BADKEY. The record also holds the key name, the
    // algorithm, the time signed and fudge, an empty MAC and the original ID.
    let refused =
        [&b"\x03key\0\0\xfa\0\xff\0\0\0\0"[..], &[0, 29], algorithm, &[0; 6], &[1, 44]].concat();
    let end = [&[0, 0][..], &reply.bytes[..2], &[0, 17, 0, 0]].concat();
    assert!(reply.bytes.ends_with(&[refused, end].concat()), "{:?}", reply.bytes);
    // Request a transfer with a key name that is compressed with a pointer to the question.
    let compressed = [&b"\x04xfer\xc0\x0c"[..], &tsig[5..]].concat();
    let query = ask("example.org", rtype::AXFR).tail(&compressed).byte(11, 1);
    let reply = udp(running.addresses()[0], &query);
    assert_eq!(reply.code(), ResponseCode::NotAuth);
    let key = b"\x04xfer\x07example\x03org\0\0\xfa\0\xff";
    assert!(reply.bytes.windows(key.len()).any(|part| part == key), "{:?}", reply.bytes);
    // A TSIG record that is followed by another record is malformed.
    let opt = [0, 0, 41, 4, 208, 0, 0, 0, 0, 0, 0];
    let query = ask("static.example.org", rtype::A).tail(&[&tsig[..], &opt].concat()).byte(11, 2);
    assert_eq!(udp(running.addresses()[0], &query).code(), ResponseCode::FormErr);
}

#[test]
fn answers_come_from_the_queried_address() {
    let (running, _publication) = start(|config| {
        config.workers = 2;
        config.addresses = ["0.0.0.0:0", "127.0.0.1:0"].map(|a| a.parse().unwrap()).to_vec();
    });
    let [wildcard, plain] = running.addresses() else { panic!("{:?}", running.addresses()) };
    for last in 1..=40 {
        let to = SocketAddr::from(([127, 0, 0, last], wildcard.port()));
        // The `udp` helper uses a connected socket, so it would not receive an answer from another address.
        assert_eq!(udp(to, &ask("static.example.org", rtype::TXT)).answers().len(), 1);
        assert_eq!(udp(to, &ask("example.org", rtype::IXFR)).code(), Refused);
        assert_eq!(udp(*plain, &ask("static.example.org", rtype::TXT)).answers().len(), 1);
    }
}

#[test]
fn anycast_queries_are_counted_separately() {
    for (listen, shared, own) in [
        ("0.0.0.0:0", "127.0.0.53", "127.0.0.1"),
        ("127.0.0.53:0", "127.0.0.53", "127.0.0.53"),
        ("[::]:0", "::1", "::1"),
    ] {
        if listen.starts_with('[') && UdpSocket::bind("[::1]:0").is_err() {
            continue;
        }
        let (running, _publication) = start(|config| {
            config.addresses = vec![listen.parse().unwrap()];
            config.anycast = vec![shared.parse().unwrap()];
        });
        let at = |ip: &str| SocketAddr::new(ip.parse().unwrap(), running.addresses()[0].port());
        let query = ask("static.example.org", rtype::A);
        (0..3).for_each(|_| assert_eq!(udp(at(shared), &query).answers().len(), 3));
        (0..4).for_each(|_| assert_eq!(udp(at(own), &query).answers().len(), 3));
        let mut stream = connect(at(shared));
        send(&mut stream, std::slice::from_ref(&query));
        assert_eq!(receive(&mut stream, &query).answers().len(), 3);
        let counted: u64 = running.counters().iter().map(|worker| worker.anycast.get()).sum();
        assert_eq!(counted, if own == shared { 8 } else { 4 }, "{listen}");
    }
}

#[test]
fn pinned_workers_with_cpu_steering_answer_all_queries() {
    let (running, _publication) = start(|config| {
        config.workers = 2;
        (config.pin_workers, config.steer_by_cpu) = (true, true);
    });
    for _ in 0..50 {
        let reply = udp(running.addresses()[0], &ask("static.example.org", rtype::A));
        assert_eq!(reply.message.answers.len(), 3);
    }
    assert_eq!(running.receive_drops(), 0);
}

#[test]
fn bind_errors_are_specific() {
    let taken = fresh_socket_address();
    let (running, publication) = start(|config| config.addresses = vec![taken]);
    let try_start = |address: SocketAddr| {
        let config = ServeConfig::new(vec![address]);
        Running::start(config, Arc::clone(&publication)).unwrap_err()
    };
    let error = try_start(taken);
    assert!(
        matches!(error, ServeError::AddressInUse(address, "TCP") if address == taken),
        "{error}"
    );
    assert!(error.to_string().contains("used by another program"), "{error}");
    let alone = UdpSocket::bind(fresh_socket_address()).unwrap();
    let error = try_start(alone.local_addr().unwrap());
    assert!(matches!(error, ServeError::AddressInUse(_, "UDP")), "{error}");
    let error = try_start("192.0.2.1:5300".parse().unwrap());
    assert!(matches!(error, ServeError::AddressNotAvailable(_)), "{error}");
    running.stop();
    drop(
        Running::start(ServeConfig::new(vec![taken]), publication).expect("the port is free again"),
    );
}
