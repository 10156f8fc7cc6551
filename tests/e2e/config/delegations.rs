//! Tests the queries to the servers of a changed delegation.

use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::hosts::Hosts;
use gslb_tests::wait;
use hickory_proto::op::{Message, MessageType, ResponseCode};
use hickory_proto::rr::rdata::{A, SOA};
use hickory_proto::rr::{RData, Record, RecordType};
use std::net::UdpSocket;

/// The way in which a server replies to some queries.
#[derive(Clone, Copy)]
enum Reply {
    Address,
    NoRecords,
    /// No records, and the SOA record of the parent zone.
    NoRecordsInParent,
    Error(ResponseCode),
    Silence,
}

/// Starts a server on port 53, which has one reply for A queries and another for all other types (RFC 4074).
fn start_server(address: &str, to_address_queries: Reply, to_others: Reply) {
    let socket = UdpSocket::bind((address, 53)).unwrap();
    std::thread::spawn(move || {
        let mut buffer = [0; 1_500];
        while let Ok((length, client)) = socket.recv_from(&mut buffer) {
            let mut message = Message::from_vec(&buffer[..length]).unwrap();
            let question = message.queries[0].clone();
            let is_address = question.query_type() == RecordType::A;
            message.metadata.message_type = MessageType::Response;
            message.metadata.authoritative = true;
            match if is_address { to_address_queries } else { to_others } {
                Reply::Address => {
                    let address = RData::A(A::new(192, 0, 2, 80));
                    message.add_answer(Record::from_rdata(question.name().clone(), 30, address));
                }
                Reply::NoRecords => {}
                Reply::NoRecordsInParent => {
                    let parent = question.name().base_name();
                    let soa = SOA::new(parent.clone(), parent.clone(), 1, 60, 60, 60, 60);
                    message.add_authority(Record::from_rdata(parent, 30, RData::SOA(soa)));
                }
                Reply::Error(code) => message.metadata.response_code = code,
                Reply::Silence => continue,
            }
            socket.send_to(&message.to_vec().unwrap(), client).unwrap();
        }
    });
}

fn delegating_to(address: &str) -> String {
    let records = format!("portal 300 NS lb\nlb 300 A {address}\nwww-static");
    traffic::file(&[]).replacen("www-static", &records, 1)
}

#[test]
fn delegation_to_a_server_that_answers_only_address_queries_is_accepted() {
    let Some(()) = Hosts::enter(&[]) else { return };
    let refused = Reply::Error(ResponseCode::Refused);
    let no_such_name = Reply::Error(ResponseCode::NXDomain);
    let working = [Reply::NoRecords, refused, no_such_name, Reply::Silence];
    for (number, to_others) in (1..).zip(working) {
        start_server(&format!("127.0.3.{number}"), Reply::Address, to_others);
    }
    // This server has addresses only for the names below the apex.
    start_server("127.0.3.5", Reply::NoRecords, Reply::NoRecords);
    start_server("127.0.4.1", refused, refused);
    start_server("127.0.4.2", no_such_name, no_such_name);
    start_server("127.0.4.3", Reply::NoRecordsInParent, Reply::NoRecordsInParent);

    let cluster = traffic::cluster(1);
    cluster.apply(&delegating_to("127.0.3.1"));
    let try_server = |address: &str| {
        // Only a delegation in use is checked.
        for _ in 0..50 {
            Query::new("portal.shop.example.", "A").ask(cluster.nodes[0].dns());
        }
        let file = cluster.write("next.toml", delegating_to(address));
        cluster.operator.attempt("apply --dry-run --probe -f", &[&file])
    };

    for broken in ["127.0.4.1", "127.0.4.2", "127.0.4.3"] {
        wait::until_matches(
            "a refusal",
            || try_server(broken),
            |output| output.code == 1 && format!("{output:?}").contains("breaks the delegation"),
        );
    }
    for working in ["127.0.3.2", "127.0.3.3", "127.0.3.4", "127.0.3.5"] {
        let output = try_server(working);
        assert!(output.code == 0 && !output.out.contains("delegation of"), "{output:?}");
    }

    cluster.apply(&delegating_to("127.0.3.2"));
    let check = cluster.operator.run("zone check-delegation portal.shop.example", &[]);
    assert!(check.out.contains("answers only address queries"), "{check:?}");
}
