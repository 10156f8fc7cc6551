//! Tests of BGP sessions against a mock router.

use super::end::{
    BAD_IDENTIFIER, BAD_PEER_AS, BAD_TYPE, Code, HOLD_TIMER_EXPIRED, UNEXPECTED_IN_ESTABLISHED,
    UNEXPECTED_IN_OPEN_CONFIRM, UNEXPECTED_IN_OPEN_SENT,
};
use super::message::{
    Attributes, GRACEFUL_SHUTDOWN, HEADER_LEN, KEEPALIVE, NOTIFICATION, OPEN, ROUTE_REFRESH,
    UPDATE, keepalive, message, notification, open,
};
use super::{Level, Session, SessionState, options};
use crate::anycast::levels::Levels;
use crate::config::{Family, read};
use gslb_slowdown::scaled;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::AsFd;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;

/// A generous timeout that only expires if a test fails.
const TIMEOUT: Duration = Duration::from_secs(20);
const ID: Ipv4Addr = Ipv4Addr::new(10, 0, 0, 254);

/// Returns sample path attributes for announcements.
pub(super) fn attributes() -> Attributes {
    Attributes {
        asn: 65_010,
        path_length: 1,
        four_octet_as: true,
        local_pref: None,
        med: Some(100),
        communities: vec![GRACEFUL_SHUTDOWN],
        next_hop_v4: Ipv4Addr::new(10, 99, 0, 2),
        next_hop_v6: "2001:db8:99::2".parse().unwrap(),
    }
}

/// A mock router and the node's BGP session with it. Dropping the value ends the session.
struct Router {
    listener: TcpListener,
    state: watch::Receiver<SessionState>,
    _levels: watch::Sender<Levels>,
    _session: JoinSet<()>,
}

impl Router {
    /// Starts the router and the session. `more` holds extra lines for the `[[anycast.routers]]` table.
    async fn new(more: &str) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let at = listener.local_addr().unwrap();
        // The mock router enforces TTL security for one hop, and itself sends with TTL 255.
        options::limit_hops(listener.as_fd(), at, 1).unwrap();
        options::send_full_ttl(listener.as_fd(), at).unwrap();
        let text = format!(
            "[anycast]\naddresses = [\"192.0.2.53\", \"2001:db8:53::53\"]\nas = 65010\n\
             [[anycast.routers]]\naddress = \"127.0.0.1\"\nport = {}\nnext_hop_ipv6 = \"2001:db8::1\"\n{more}\n",
            at.port()
        );
        let config = Arc::new(read(&text, Path::new("node.toml")).unwrap().anycast.unwrap());
        let levels = watch::Sender::new(Levels::all(Level::Announced));
        let session = Session::new(&config, &config.routers[0], levels.subscribe());
        let (state, mut tasks) = (session.state.subscribe(), JoinSet::new());
        tasks.spawn(session.run());
        Self { listener, state, _levels: levels, _session: tasks }
    }

    async fn accept(&self) -> Neighbour {
        let stream =
            timeout(scaled(TIMEOUT), self.listener.accept()).await.expect("the node connects");
        Neighbour(stream.unwrap().0)
    }

    /// Waits until the session's problem, as shown by `anycast status`, contains `wanted`.
    async fn wait_for_problem(&mut self, wanted: &str) {
        let has_problem = |state: &SessionState| {
            state.problem.as_ref().is_some_and(|problem| problem.contains(wanted))
        };
        let is_reported =
            matches!(timeout(scaled(TIMEOUT), self.state.wait_for(has_problem)).await, Ok(Ok(_)));
        assert!(is_reported, "{wanted}: {:?}", self.state.borrow());
    }
}

struct Neighbour(TcpStream);

impl Neighbour {
    async fn send(&mut self, bytes: &[u8]) {
        self.0.write_all(bytes).await.unwrap();
    }

    async fn next(&mut self) -> (u8, Vec<u8>) {
        let mut head = [0; HEADER_LEN];
        timeout(scaled(TIMEOUT), self.0.read_exact(&mut head)).await.expect("a message").unwrap();
        let length = usize::from(u16::from_be_bytes([head[16], head[17]]));
        let mut body = vec![0; length - HEADER_LEN];
        self.0.read_exact(&mut body).await.unwrap();
        (head[18], body)
    }

    /// Reads the next message that is not a KEEPALIVE.
    async fn next_but_keepalive(&mut self) -> (u8, Vec<u8>) {
        loop {
            let message = self.next().await;
            if message.0 != KEEPALIVE {
                return message;
            }
        }
    }

    /// Establishes the session and returns the UPDATE messages for both address families.
    async fn open(&mut self, asn: u32) -> Vec<(u8, Vec<u8>)> {
        assert_eq!(self.next().await.0, OPEN);
        self.send(&open(asn, 90, ID, &Family::ALL)).await;
        self.send(&keepalive()).await;
        vec![self.next_but_keepalive().await, self.next_but_keepalive().await]
    }
}

#[tokio::test]
async fn route_refresh_resends_routes() {
    let router = Router::new("as = 65000\nttl_security_hops = 1").await;
    let mut node = router.accept().await;
    let routes = node.open(65_000).await;
    assert!(routes.iter().all(|(kind, _)| *kind == UPDATE), "{routes:?}");
    // Request a refresh for IPv6, for an unknown family, and then for IPv4.
    for family in [[0, 2, 0, 1], [0, 25, 0, 70], [0, 1, 0, 1]] {
        node.send(&message(ROUTE_REFRESH, &family)).await;
    }
    assert_eq!(node.next_but_keepalive().await, routes[1]);
    assert_eq!(node.next_but_keepalive().await, routes[0]);
}

#[tokio::test]
async fn ttl_security_drops_distant_packets() {
    let router = Router::new("as = 65000").await;
    let at: SocketAddr = router.listener.local_addr().unwrap();
    router.accept().await;
    // This connection uses the system's default TTL, so it appears to come from many hops away.
    let connected = timeout(Duration::from_millis(300), TcpStream::connect(at)).await;
    assert!(connected.is_err(), "{connected:?}");
}

#[tokio::test]
async fn ibgp_router_gets_local_pref_and_empty_path() {
    let router = Router::new("as = 65010\nlocal_pref = 50\nfamilies = [\"ipv4\"]").await;
    let mut node = router.accept().await;
    let (_, opened) = node.next().await;
    // The capabilities are one address family, route refresh and the four-octet AS number.
    assert_eq!(opened[9..], [16, 2, 14, 1, 4, 0, 1, 0, 1, 2, 0, 65, 4, 0, 0, 0xfd, 0xf2]);
    node.send(&open(65_010, 90, ID, &Family::ALL)).await;
    node.send(&keepalive()).await;
    let (_, update) = node.next_but_keepalive().await;
    let has = |attribute: &[u8]| update.windows(attribute.len()).any(|bytes| bytes == attribute);
    assert!(has(&[0x50, 2, 0, 0]) && has(&[0x50, 5, 0, 4, 0, 0, 0, 50]), "{update:?}");
    node.send(&message(ROUTE_REFRESH, &[0, 2, 0, 1])).await;
    node.send(&message(ROUTE_REFRESH, &[0, 1, 0, 1])).await;
    assert_eq!(node.next_but_keepalive().await.1, update);
}

#[tokio::test]
async fn protocol_errors_send_notification() {
    let own: Ipv4Addr = Ipv4Addr::LOCALHOST;
    let from = |asn, id| open(asn, 90, id, &Family::ALL);
    let up = [from(65_010, ID), keepalive()].concat();
    let cases: [(Vec<u8>, Code, &[u8], &str); 7] = [
        (keepalive(), UNEXPECTED_IN_OPEN_SENT, &[KEEPALIVE], "at the wrong time"),
        (from(65_001, ID), BAD_PEER_AS, &[], "its AS number is 65001, not 65010"),
        (from(65_010, own), BAD_IDENTIFIER, &[], "set another `router_id`"),
        (
            [from(65_010, ID), from(65_010, ID)].concat(),
            UNEXPECTED_IN_OPEN_CONFIRM,
            &[OPEN],
            "type 1",
        ),
        ([up.clone(), from(65_010, ID)].concat(), UNEXPECTED_IN_ESTABLISHED, &[OPEN], "type 1"),
        // Messages that follow the invalid message are not processed.
        ([up, message(77, &[]), keepalive()].concat(), BAD_TYPE, &[77], "unknown type 77"),
        (open(65_010, 3, ID, &Family::ALL), HOLD_TIMER_EXPIRED, &[], "does not answer"),
    ];
    let mut running = JoinSet::new();
    for (bytes, code, data, wanted) in cases {
        running.spawn(async move {
            let mut router = Router::new("as = 65010").await;
            let mut node = router.accept().await;
            node.send(&bytes).await;
            let (kind, body) = loop {
                let message = node.next().await;
                if ![OPEN, KEEPALIVE, UPDATE].contains(&message.0) {
                    break message;
                }
            };
            assert_eq!(message(kind, &body), notification(code, data), "{wanted}");
            drop(node);
            router.wait_for_problem(wanted).await;
        });
    }
    while let Some(done) = running.join_next().await {
        done.unwrap();
    }
}

#[tokio::test]
async fn status_shows_router_notification() {
    let mut router = Router::new("as = 65000").await;
    let mut node = router.accept().await;
    assert_eq!(node.next().await.0, OPEN);
    node.send(&notification(Code(2, 2), &[])).await;
    drop(node);
    router.wait_for_problem("it expects another AS number of this node").await;
    // The reported error stays the same if the router only closes the next connection.
    drop(router.accept().await);
    let mut node = router.accept().await;
    router.wait_for_problem("it expects another AS number of this node").await;
    node.open(65_000).await;
    node.send(&message(NOTIFICATION, b"\x06\x02\x0apower work")).await;
    drop(node);
    router.wait_for_problem("the session was shut down there: power work").await;
}
