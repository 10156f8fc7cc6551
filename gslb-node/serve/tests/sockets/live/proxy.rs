//! Tests clients behind a proxy that uses the PROXY protocol, version 2.

use crate::ask::{Ask, ask};
use crate::client::{
    MockNode, TlsServer, connect, exchange, is_closed, receive_udp, send, start, txt_query,
    udp_socket, update,
};
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::cookie::CookieSecrets;
use gslb_serve::{Proxies, RateLimit, Running, ServeConfig};
use hickory_proto::op::ResponseCode;
use std::io::Write;
use std::net::{IpAddr, SocketAddr, TcpStream};

/// The address of a test client. For the name `www`, this client is steered to a different region than loopback
/// clients.
const WEST: &str = "198.51.100.7:4000";
const WEST_ANSWER: [&str; 1] = ["www.example.org. 30 A 10.0.1.1"];
const DEFAULT_ANSWER: [&str; 1] = ["www.example.org. 30 A 10.0.0.1"];

const SIGNATURE: &[u8] = b"\r\n\r\n\0\r\nQUIT\n";
/// The bytes after the signature in a LOCAL header, which a proxy sends for its own requests.
const LOCAL: &[u8] = &[0x20, 0, 0, 0];

fn behind_proxy(config: &mut ServeConfig) {
    config.proxies = Proxies::new(&["127.0.0.1/32".parse().unwrap()]);
}

/// Builds a PROXY header for `client`, including an optional no-op field.
fn header(client: &str) -> Vec<u8> {
    let client: SocketAddr = client.parse().unwrap();
    let (family, address) = match client.ip() {
        IpAddr::V4(v4) => (0x11, v4.octets().to_vec()),
        IpAddr::V6(v6) => (0x21, v6.octets().to_vec()),
    };
    let ports = [client.port().to_be_bytes(), [0, 53]].concat();
    let rest = [&address[..], &vec![1; address.len()], &ports, &[4, 0, 1, 0]].concat();
    [SIGNATURE, &[0x21, family, 0, rest.len() as u8], &rest].concat()
}

fn from(client: &str, query: &Ask) -> Vec<u8> {
    [header(client), query.bytes()].concat()
}

fn connect_for(client: &str, to: SocketAddr) -> TcpStream {
    let mut stream = connect(to);
    stream.write_all(&header(client)).unwrap();
    stream
}

fn www() -> Ask {
    ask("www.example.org", rtype::A)
}

fn bad_headers(running: &Running) -> u64 {
    running.counters().iter().map(|worker| worker.bad_proxy_header.get()).sum()
}

#[test]
fn udp_steers_by_client_and_replies_to_proxy() {
    let (running, _) = start(behind_proxy);
    let to = running.addresses()[0];
    let (proxy, direct) = (udp_socket("127.0.0.1:0", to), udp_socket("127.0.0.2:0", to));
    // Send many datagrams at once, so that each batch mixes proxied and direct queries with datagrams that get no
    // answer.
    for _ in 0..10 {
        for _ in 0..10 {
            proxy.send(&www().bytes()).unwrap();
            proxy.send(&from(WEST, &www())).unwrap();
            direct.send(&www().bytes()).unwrap();
            proxy.send(&from("[2001:db8::7]:4000", &www())).unwrap();
            proxy.send(&[SIGNATURE, LOCAL, &www().bytes()].concat()).unwrap();
        }
        for _ in 0..10 {
            for expected in [WEST_ANSWER, DEFAULT_ANSWER, DEFAULT_ANSWER] {
                assert_eq!(receive_udp(&proxy, &www()).answers(), expected);
            }
            assert_eq!(receive_udp(&direct, &www()).answers(), DEFAULT_ANSWER);
        }
    }
    assert_eq!(bad_headers(&running), 100);
}

#[test]
fn header_from_untrusted_source_is_rejected() {
    for listed in [&[][..], &["127.0.0.9/32".parse().unwrap()]] {
        let (running, _) = start(|config| config.proxies = Proxies::new(listed));
        let socket = udp_socket("127.0.0.1:0", running.addresses()[0]);
        socket.send(&from(WEST, &www())).unwrap();
        let mut answer = [0; 512];
        let length = socket.recv(&mut answer).unwrap();
        assert_eq!((length, answer[3]), (12, 4), "NOTIMP: the signature reads as another opcode");
    }
}

#[test]
fn proxied_connections_steer_by_client_without_source_limit() {
    let server = TlsServer::start(|config| {
        behind_proxy(config);
        config.tcp.connections_per_source = 1;
    });
    let plain = server.running.addresses()[0];
    let mut over_tcp = connect_for(WEST, plain);
    let passed_through = connect_for(WEST, server.address());
    let mut outside = server.handshake(passed_through, &rustls::version::TLS13, &[]).unwrap();
    let mut inside = server.connect();
    inside.write_all(&header(WEST)).unwrap();
    assert_eq!(exchange(&mut inside, &www()).answers(), WEST_ANSWER);
    assert_eq!(exchange(&mut outside, &www()).answers(), WEST_ANSWER);
    assert_eq!(exchange(&mut over_tcp, &www()).answers(), WEST_ANSWER);
    let (mut without, mut secured_without) = (connect(plain), server.connect());
    send(&mut without, &[www()]);
    send(&mut secured_without, &[www()]);
    assert!(is_closed(&mut without) && is_closed(&mut secured_without));
    assert_eq!(bad_headers(&server.running), 2);
}

#[test]
fn updates_and_transfers_come_from_the_client() {
    let node = MockNode::new();
    node.commits.add_permits(2);
    let (running, _) = start(|config| {
        behind_proxy(config);
        config.operations = Some(node.clone());
    });
    let proxy = udp_socket("127.0.0.1:0", running.addresses()[0]);
    proxy.send(&from(WEST, &update())).unwrap();
    assert_eq!(receive_udp(&proxy, &update()).code(), ResponseCode::NoError);
    let mut stream = connect_for(WEST, running.addresses()[0]);
    exchange(&mut stream, &update());
    exchange(&mut stream, &ask("example.org", rtype::AXFR));
    assert_eq!(*node.sources.lock(), [WEST.parse().unwrap(); 3]);
    let over_udp = ask("example.org", rtype::AXFR);
    proxy.send(&from(WEST, &over_udp)).unwrap();
    assert_eq!(receive_udp(&proxy, &over_udp).code(), ResponseCode::Refused);
    assert_eq!(*node.refused.lock(), [WEST.parse().unwrap()]);
}

#[test]
fn cookie_is_bound_to_proxied_client() {
    let (running, publication) = start(behind_proxy);
    publication
        .set_cookie_secrets(CookieSecrets::around(gslb_clock::unix_ms() / 1_000, |_| [7; 16]));
    let proxy = udp_socket("127.0.0.1:0", running.addresses()[0]);
    let cookie_for = |client, sent: &[u8]| {
        let query = txt_query().option(10, sent);
        proxy.send(&from(client, &query)).unwrap();
        receive_udp(&proxy, &query).option(10).unwrap()
    };
    let cookie = cookie_for(WEST, b"12345678");
    assert_eq!(cookie_for(WEST, &cookie), cookie);
    assert_ne!(cookie_for("198.51.100.8:4000", &cookie), cookie);
}

#[test]
fn rate_limit_applies_per_proxied_client() {
    let (running, _) = start(|config| {
        behind_proxy(config);
        config.rate_limit = RateLimit::for_all(2);
    });
    let proxy = udp_socket("127.0.0.1:0", running.addresses()[0]);
    for network in 0..100 {
        proxy.send(&from(&format!("10.0.{network}.1:4000"), &txt_query())).unwrap();
        assert!(!receive_udp(&proxy, &txt_query()).truncated());
    }
    crate::client::wait_until("a network to be rate-limited", || {
        (0..20).for_each(|_| drop(proxy.send(&from(WEST, &txt_query()))));
        !running.limited_networks().is_empty()
    });
    assert_eq!(running.limited_networks()[0].network, IpAddr::from([198, 51, 100, 0]));
}
