//! Tests of DNS probes against a mock server.

use super::http_live::prober;
use crate::probe::observation::Observation;
use gslb_model::Check;
use gslb_model::monitor::DnsCheck;
use hickory_proto::op::{Message, MessageType, ResponseCode};
use hickory_proto::rr::rdata::A;
use hickory_proto::rr::{RData, Record};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};

/// Builds the response to `query`, with the given RCODE and an optional A record.
fn answer(query: &[u8], code: ResponseCode, address: Option<&str>) -> Vec<u8> {
    let mut message = Message::from_vec(query).unwrap();
    message.metadata.message_type = MessageType::Response;
    message.metadata.response_code = code;
    let name = message.queries[0].name().clone();
    if let Some(address) = address {
        let data = RData::A(A(address.parse().unwrap()));
        message.add_answer(Record::from_rdata(name, 30, data));
    }
    message.to_vec().unwrap()
}

fn check(rcode: u8, expect: Option<&str>, over_tcp: bool) -> Check {
    Check::Dns(DnsCheck {
        port: 53,
        query: "www.gslb.example.".parse().unwrap(),
        rtype: 1,
        rcode,
        expect: expect.map(str::to_owned),
        over_tcp,
    })
}

async fn over_udp(check: Check, code: ResponseCode, address: Option<&str>) -> Observation {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let prober = prober(socket.local_addr().unwrap(), check);
    let serve = async {
        let mut query = [0; 512];
        let (length, from) = socket.recv_from(&mut query).await.unwrap();
        let answer = answer(&query[..length], code, address);
        // Send a forged response and some garbage first. The probe must ignore both.
        let mut forged = answer.clone();
        forged[0] ^= 0xff;
        socket.send_to(&forged, from).await.unwrap();
        socket.send_to(b"noise", from).await.unwrap();
        socket.send_to(&answer, from).await.unwrap();
    };
    tokio::join!(prober.probe(), serve).0
}

#[tokio::test]
async fn rcode_and_answer_data_must_match() {
    let address = Some("192.0.2.7");
    for (check, code, sent, passes, reason) in [
        (check(0, None, false), ResponseCode::NoError, address, true, "NOERROR"),
        (check(0, None, false), ResponseCode::ServFail, None, false, "not NOERROR"),
        (check(3, None, false), ResponseCode::NXDomain, None, true, "NXDOMAIN"),
        (check(0, address, false), ResponseCode::NoError, address, true, "192.0.2.7"),
        (
            check(0, Some("192.0.2.8"), false),
            ResponseCode::NoError,
            address,
            false,
            "none of 1 answers is",
        ),
        (check(0, address, false), ResponseCode::NoError, None, false, "none of 0 answers is"),
    ] {
        let observation = over_udp(check, code, sent).await;
        assert_eq!(observation.ok, passes, "{observation:?}");
        assert!(observation.reason.contains(reason), "{observation:?}");
    }
}

#[tokio::test]
async fn truncated_answer_is_retried_over_tcp() {
    let address = gslb_test_loopback::fresh_socket_address();
    let tcp = TcpListener::bind(address).await.unwrap();
    let udp = UdpSocket::bind(address).await.unwrap();
    let prober = prober(address, check(0, Some("192.0.2.7"), false));
    let serve = async {
        let mut query = [0; 512];
        let (length, from) = udp.recv_from(&mut query).await.unwrap();
        let mut cut = answer(&query[..length], ResponseCode::NoError, None);
        cut[2] |= 0x02;
        udp.send_to(&cut, from).await.unwrap();
        answer_over_tcp(&tcp).await;
    };
    let (observation, ()) = tokio::join!(prober.probe(), serve);
    assert!(observation.ok, "{observation:?}");
}

async fn answer_over_tcp(listener: &TcpListener) {
    let (mut stream, _) = listener.accept().await.unwrap();
    let mut query = vec![0; usize::from(stream.read_u16().await.unwrap())];
    stream.read_exact(&mut query).await.unwrap();
    let answer = answer(&query, ResponseCode::NoError, Some("192.0.2.7"));
    stream.write_u16(answer.len() as u16).await.unwrap();
    stream.write_all(&answer).await.unwrap();
}

#[tokio::test]
async fn query_uses_tcp_when_configured() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let prober = prober(listener.local_addr().unwrap(), check(0, Some("192.0.2.7"), true));
    let (observation, ()) = tokio::join!(prober.probe(), answer_over_tcp(&listener));
    assert!(observation.ok, "{observation:?}");
}
