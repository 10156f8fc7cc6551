//! Tests the stub resolver against scripted servers on the loopback interface.

use super::*;
use gslb_data_path::wire::header::{LENGTH, QR, RD, TC};
use gslb_data_path::wire::records::{self, Reader};
use gslb_model::RecordRef;
use proptest::prelude::*;
use proptest::test_runner::RngSeed;
use std::assert_matches;
use std::net::SocketAddr;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};
use tokio::sync::Notify;

/// The second flags byte of a NOERROR response from a recursive resolver.
const RECURSIVE: u8 = 0x80;
const NXDOMAIN: u8 = RECURSIVE | 3;
const LONG: Duration = Duration::from_secs(60);

type TestRecord = (DnsName, u16, u32, Vec<u8>);

fn name(label: &str) -> DnsName {
    format!("{label}.example.net").parse().unwrap()
}

fn a(owner: &str, last: u8) -> TestRecord {
    (name(owner), rtype::A, 60, vec![192, 0, 2, last])
}

fn cname(owner: &str, target: &str) -> TestRecord {
    (name(owner), rtype::CNAME, 20, name(target).wire().to_vec())
}

fn found(last: u8) -> Result<Answer, LookupError> {
    Ok(Answer::Addresses([IpAddr::from([192, 0, 2, last])].into()))
}

/// Builds a response whose second flags byte is `flags`. NS and SOA records go into the authority section.
fn reply(query: &[u8], flags: u8, all: &[TestRecord]) -> Vec<u8> {
    let mut reader = Reader::new(query).unwrap();
    reader.question().unwrap();
    let mut message = query[..reader.position()].to_vec();
    let authority = all.iter().filter(|it| matches!(it.1, rtype::NS | rtype::SOA)).count() as u8;
    let answers = all.len() as u8 - authority;
    message[2..LENGTH].copy_from_slice(&[QR | RD, flags, 0, 1, 0, answers, 0, authority, 0, 0]);
    for (owner, kind, ttl, rdata) in all {
        let record = RecordRef { owner: owner.wire(), rtype: *kind, ttl: *ttl, rdata };
        records::put(&mut message, record);
    }
    message
}

fn bare_error(query: &[u8], code: u8) -> Vec<u8> {
    vec![query[0], query[1], QR, code, 0, 0, 0, 0, 0, 0, 0, 0]
}

/// Starts a UDP server that sends the messages that `script` returns for each query.
async fn server(script: impl Fn(&[u8]) -> Vec<Vec<u8>> + Send + 'static) -> SocketAddr {
    serve(UdpSocket::bind("127.0.0.1:0").await.unwrap(), script)
}

fn serve(socket: UdpSocket, script: impl Fn(&[u8]) -> Vec<Vec<u8>> + Send + 'static) -> SocketAddr {
    let address = socket.local_addr().unwrap();
    tokio::spawn(async move {
        let mut query = [0; 512];
        while let Ok((length, client)) = socket.recv_from(&mut query).await {
            let messages = script(&query[..length]);
            for message in messages {
                socket.send_to(&message, client).await.unwrap();
            }
        }
    });
    address
}

async fn answering(last: u8) -> SocketAddr {
    server(move |query| vec![reply(query, RECURSIVE, &[a("lb", last)])]).await
}

async fn empty(flags: u8) -> SocketAddr {
    server(move |query| vec![reply(query, flags, &[])]).await
}

/// Starts a server that truncates its UDP responses in the middle of a record. Over TCP, it returns an address or
/// closes the connection.
async fn truncating(last: Option<u8>) -> SocketAddr {
    let (listener, socket) = loop {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        if let Ok(socket) = UdpSocket::bind(listener.local_addr().unwrap()).await {
            break (listener, socket);
        }
    };
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let Some(last) = last else { continue };
            let mut query = vec![0; usize::from(stream.read_u16().await.unwrap())];
            stream.read_exact(&mut query).await.unwrap();
            let message = reply(&query, RECURSIVE, &[a("lb", last)]);
            stream.write_u16(message.len() as u16).await.unwrap();
            stream.write_all(&message).await.unwrap();
        }
    });
    serve(socket, |query| {
        let mut message = reply(query, RECURSIVE, &[a("lb", 99), a("lb", 98)]);
        message[2] |= TC;
        message.truncate(message.len() - 3);
        vec![message]
    })
}

fn resolver(servers: &[SocketAddr], timeout: Duration) -> StubResolver {
    let conf = ResolvConf { timeout, ..ResolvConf::with_servers(servers.to_vec()) };
    StubResolver::new(move || conf.clone())
}

async fn within(resolver: &StubResolver, limit: Duration) -> Result<Answer, LookupError> {
    let result = resolver.look_up(&name("lb"), rtype::A, Instant::now() + limit).await;
    result.map(|(answer, _)| answer)
}

async fn look_up(servers: &[SocketAddr]) -> Result<Answer, LookupError> {
    within(&resolver(servers, LONG), LONG).await
}

#[test]
fn end_of_a_chain_decides_between_negative_answers() {
    let query = records::request(1, RD, &name("lb"), rtype::A);
    let end = |flags, all: &[TestRecord]| {
        response::read(&reply(&query, flags, all), &name("lb"), rtype::A).map(|it| it.end)
    };
    let soa = (name("c"), rtype::SOA, 60, vec![0; 22]);
    assert_eq!(end(RECURSIVE, &[cname("lb", "c"), soa]), Ok(ChainEnd::Answer(Answer::NoData)));
    assert_eq!(end(NXDOMAIN, &[cname("lb", "c")]), Ok(ChainEnd::Answer(Answer::NxDomain)));
    assert_eq!(end(RECURSIVE, &[cname("lb", "lb")]), Err(LookupError::CnameLoop));
    assert_eq!(end(RECURSIVE, &[a("other", 1)]), Err(LookupError::Malformed));
}

proptest! {
    #![proptest_config(ProptestConfig {
        failure_persistence: None,
        rng_seed: RngSeed::Fixed(1_035),
        ..ProptestConfig::default()
    })]

    #[test]
    fn damaged_response_adds_no_addresses(at in 0_usize..120, byte: u8, cut in 1_usize..60) {
        let query = records::request(1, RD, &name("lb"), rtype::A);
        let mut message = reply(&query, RECURSIVE, &[cname("lb", "c"), a("c", 1), a("other", 2)]);
        let read = |message: &[u8]| response::read(message, &name("lb"), rtype::A);
        prop_assert_eq!(read(&message[..message.len() - cut]), Err(LookupError::Malformed));
        message[at] = byte;
        if let Ok(ChainEnd::Answer(Answer::Addresses(addresses))) = read(&message).map(|it| it.end) {
            prop_assert_eq!(addresses.len(), 1);
        }
    }
}

mod live {
    use super::*;

    #[tokio::test]
    async fn errors_lead_to_the_next_server() {
        let good = answering(1).await;
        for code in [1, 2, 4, 5] {
            let bare = server(move |query| vec![bare_error(query, code)]).await;
            for bad in [empty(RECURSIVE | code).await, bare] {
                assert_eq!(look_up(&[bad, good]).await, found(1));
                assert_eq!(look_up(&[good, bad]).await, found(1));
                assert_eq!(look_up(&[bad]).await, Err(LookupError::Rcode(code.into())));
            }
        }
        let ns = (name("lb"), rtype::NS, 60, name("ns").wire().to_vec());
        let referring =
            server(move |query| vec![reply(query, RECURSIVE, std::slice::from_ref(&ns))]);
        for lame in [empty(0).await, referring.await] {
            assert_eq!(look_up(&[lame, good]).await, found(1));
            assert_eq!(look_up(&[lame]).await, Err(LookupError::NoRecursion));
        }
    }

    #[tokio::test]
    async fn negative_answers_are_final() {
        let good = answering(1).await;
        assert_eq!(look_up(&[empty(NXDOMAIN).await, good]).await, Ok(Answer::NxDomain));
        assert_eq!(look_up(&[empty(RECURSIVE).await, good]).await, Ok(Answer::NoData));
    }

    #[tokio::test]
    async fn truncated_answer_is_retried_over_tcp() {
        let (first, second) = (truncating(Some(1)).await, truncating(Some(2)).await);
        let (silent, without_tcp) = (server(|_| Vec::new()).await, truncating(None).await);
        assert_eq!(look_up(&[first, second]).await, found(1));
        assert_eq!(look_up(&[first, silent]).await, found(1));
        assert_eq!(look_up(&[without_tcp, second]).await, found(2));
        assert_matches!(look_up(&[without_tcp]).await, Err(LookupError::OverTcp(_)));
    }

    #[tokio::test]
    async fn slow_first_server_beats_the_second() {
        for flags in [NXDOMAIN, RECURSIVE | 2] {
            let (socket, turn) =
                (UdpSocket::bind("127.0.0.1:0").await.unwrap(), Arc::new(Notify::new()));
            let signal = Arc::clone(&turn);
            let second = server(move |query| {
                signal.notify_one();
                vec![reply(query, flags, &[])]
            });
            let servers = [socket.local_addr().unwrap(), second.await];
            tokio::spawn(async move {
                turn.notified().await;
                serve(socket, |query| vec![reply(query, RECURSIVE, &[a("lb", 1)])]);
            });
            assert_eq!(look_up(&servers).await, found(1));
        }
    }

    #[tokio::test]
    async fn silent_server_is_skipped() {
        let (silent, second) = (server(|_| Vec::new()).await, Duration::from_secs(1));
        let (good, negative) = ([silent, answering(1).await], [silent, empty(NXDOMAIN).await]);
        let (good, patient) = (resolver(&good, LONG), resolver(&negative, LONG));
        let impatient = resolver(&negative, second);
        let results =
            tokio::join!(within(&good, second), within(&patient, second), within(&impatient, LONG));
        assert_eq!(results, (found(1), Err(LookupError::Timeout), Ok(Answer::NxDomain)));
        // After a timeout, the second server's answer no longer waits for the first server.
        assert_eq!(within(&impatient, second * 9 / 10).await, Ok(Answer::NxDomain));
    }

    #[tokio::test]
    async fn query_is_repeated_without_edns() {
        for rejection in [Some(1), Some(4), None] {
            let old = server(move |query| match query[LENGTH - 1] {
                0 => vec![reply(query, RECURSIVE, &[a("lb", 1)])],
                _ => rejection.iter().map(|code| bare_error(query, *code)).collect(),
            });
            let resolver = resolver(&[old.await], Duration::from_secs(1));
            assert_eq!(within(&resolver, LONG).await, found(1));
        }
    }

    #[tokio::test]
    async fn rotation_and_tcp_options_apply() {
        let servers = vec![truncating(Some(1)).await, truncating(Some(2)).await];
        let conf =
            ResolvConf { rotates: true, uses_only_tcp: true, ..ResolvConf::with_servers(servers) };
        let resolver = StubResolver::new(move || conf.clone());
        for last in [1, 2, 1] {
            assert_eq!(within(&resolver, LONG).await, found(last));
        }
    }

    #[tokio::test]
    async fn mismatched_responses_are_ignored() {
        let noisy = server(|query| {
            let altered = |at: usize, bits: u8| {
                let mut message = reply(query, RECURSIVE, &[a("lb", 9)]);
                message[at] ^= bits;
                message
            };
            let mut upper_case = reply(query, RECURSIVE, &[a("other", 9), a("lb", 1)]);
            upper_case[LENGTH + 1] ^= 0x20;
            let (id, not_a_response, question) =
                (altered(0, 1), altered(2, QR), altered(LENGTH + 1, 1));
            vec![vec![0], id, not_a_response, question, bare_error(query, 3), upper_case]
        });
        assert_eq!(look_up(&[noisy.await]).await, found(1));
    }

    #[tokio::test]
    async fn cname_chains_are_followed_up_to_the_limit() {
        for (length, expected) in
            [(CNAMES_MAX, found(1)), (CNAMES_MAX + 1, Err(LookupError::CnameLoop))]
        {
            let label = |n: usize| if n == 0 { "lb".to_owned() } else { format!("c{n}") };
            let mut chain = vec![a(&label(length), 1)];
            chain.extend((0..length).rev().map(|n| cname(&label(n), &label(n + 1))));
            let whole = chain.clone();
            let recursive = server(move |query| vec![reply(query, RECURSIVE, &whole)]).await;
            let stepwise = server(move |query| {
                let wanted = Reader::new(query).unwrap().question().unwrap().name;
                let own: Vec<_> = chain.iter().filter(|it| it.0 == wanted).cloned().collect();
                vec![reply(query, RECURSIVE, &own)]
            });
            for server in [recursive, stepwise.await] {
                let resolver = resolver(&[server], LONG);
                let result = resolver.look_up(&name("lb"), rtype::A, Instant::now() + LONG).await;
                assert_eq!(
                    result,
                    expected.clone().map(|answer| (answer, Duration::from_secs(20)))
                );
            }
        }
    }
}
