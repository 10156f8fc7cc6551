//! NOTIFY (RFC 1996). `rfc5936.rs` and `dns/secondary_zones.rs` test it with real servers.

use crate::dns::secondary_zones::with_key;
use crate::traffic;
use gslb_slowdown::scaled;
use gslb_test_traffic::TrafficFile;
use gslb_tests::name_server::dig;
use gslb_tests::{loopback, programs, wait};
use hickory_proto::op::{Message, OpCode};
use hickory_proto::rr::RecordType;
use std::net::UdpSocket;

#[test]
fn sections_3_6_and_3_10_retries_and_source_check() {
    programs::need(&["dig"]);
    let cluster = with_key(1);
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let primary = loopback::fresh();
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    file.zone("other.example").string("primaries", primary).string("key", "xfr");
    cluster.apply(&file.finish());
    let secondary = UdpSocket::bind((loopback::fresh(), 0)).unwrap();
    secondary.set_read_timeout(Some(scaled(wait::DEFAULT_TIMEOUT))).unwrap();
    let address = secondary.local_addr().unwrap();
    operator.run(&format!("secondary add ns2 --from {} --notify {address}", address.ip()), &[]);
    let receive = || loop {
        let mut bytes = [0; 512];
        let (length, from) = secondary.recv_from(&mut bytes).unwrap();
        let message = Message::from_vec(&bytes[..length]).unwrap();
        // The node also queries the secondary's serial.
        if message.metadata.op_code == OpCode::Query {
            continue;
        }
        let question = (message.queries[0].name().to_string(), message.queries[0].query_type());
        assert_eq!(
            (message.metadata.op_code, question),
            (OpCode::Notify, ("shop.example.".into(), RecordType::SOA))
        );
        assert!(message.metadata.authoritative && from.ip() == node.ip());
        return (bytes[..length].to_vec(), from);
    };
    (0..3).for_each(|_| drop(receive()));
    operator.wait_for("status --wide", "secondary ns2 does not answer NOTIFY");
    wait::until_true("the warning to end", || {
        // Discard the queued NOTIFY messages, because the node no longer waits for their responses.
        secondary.set_nonblocking(true).unwrap();
        while secondary.recv(&mut [0; 512]).is_ok() {}
        secondary.set_nonblocking(false).unwrap();
        operator.run(
            "record set shop.example TXT",
            &[&format!("{:?}", std::time::Instant::now()).replace(' ', "")],
        );
        let (mut answer, from) = receive();
        answer[2] |= 0x80;
        secondary.send_to(&answer, from).unwrap();
        !operator.run("status --wide", &[]).out.contains("does not answer NOTIFY")
    });

    for (args, code) in [
        (format!("-b {primary} other.example SOA"), "NOERROR"),
        (format!("-b {primary} +tcp other.example SOA"), "NOERROR"),
        ("+key other.example SOA".to_owned(), "NOERROR"),
        ("other.example SOA".to_owned(), "REFUSED"),
        (format!("-b {primary} shop.example SOA"), "NOTAUTH"),
        (format!("-b {primary} other.example A"), "NOTIMP"),
    ] {
        let printed = dig(node, &format!("+opcode=notify {args}"));
        let is_right = printed.contains(&format!("opcode: NOTIFY, status: {code}"));
        assert!(is_right && !printed.contains("rror verifying"), "{args}: {printed}");
    }
}
