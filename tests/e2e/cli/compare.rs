//! Tests `gslbctl compare` against a mock of the old DNS server that has the quirks of real servers.

use crate::traffic;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::{CommandOutput, list};
use gslb_tests::{loopback, tree};
use hickory_proto::op::{Edns, Message, MessageType, ResponseCode};
use hickory_proto::rr::rdata::opt::{ClientSubnet, EdnsCode, EdnsOption};
use hickory_proto::rr::rdata::{A, AAAA, CNAME, MX, NS, TXT};
use hickory_proto::rr::{RData, Record, RecordType};
use serde_json::{Value, json};
use std::io::{Read, Write};
use std::net::{IpAddr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

fn zone_declaration() -> String {
    let mut file = TrafficFile::default();
    file.zone("shop.example.").records(
        "@ 300 SOA ns1 host 1 7200 900 86400 60\n\
         @ 300 NS ns1\n\
         ns1 300 A 192.0.2.53\n\
         all 300 A 192.0.2.1\n\
         all 300 A 192.0.2.2\n\
         flat 300 A 192.0.2.53\n\
         long 300 TXT \"Text\"\n\
         xml 300 CNAME ns1\n",
    );
    file.finish()
}

#[derive(Clone, Copy, PartialEq)]
enum Behaviour {
    /// The server steers clients the same way as the cluster.
    Faithful,
    Differing,
    IgnoresSubnets,
    /// The server answers for the zone apex, but not for any name below it.
    FallsSilent,
    HasNoZone,
}

/// A mock of the DNS server that the cluster replaces. It runs until the test process exits.
struct OldServer {
    behaviour: Behaviour,
    address: SocketAddr,
    queries: AtomicU64,
}

impl OldServer {
    fn start(behaviour: Behaviour) -> Arc<Self> {
        let address = SocketAddr::new(loopback::fresh(), 5300);
        let server = Arc::new(Self { behaviour, address, queries: AtomicU64::new(0) });
        let (udp, tcp) = (UdpSocket::bind(address).unwrap(), TcpListener::bind(address).unwrap());
        let (udp_server, tcp_server) = (server.clone(), server.clone());
        std::thread::spawn(move || {
            let mut buffer = [0; 512];
            while let Ok((length, client)) = udp.recv_from(&mut buffer) {
                if let Some(answer) = udp_server.answer(&buffer[..length], false) {
                    let _ = udp.send_to(&answer, client);
                }
            }
        });
        std::thread::spawn(move || {
            for mut stream in tcp.incoming().flatten() {
                let mut buffer = [0; 512];
                let length = stream.read(&mut buffer).unwrap_or(0).max(2);
                if let Some(answer) = tcp_server.answer(&buffer[2..length], true) {
                    let length = (answer.len() as u16).to_be_bytes();
                    let _ = stream.write_all(&[&length[..], &answer].concat());
                }
            }
        });
        server
    }

    fn answer(&self, query: &[u8], is_tcp: bool) -> Option<Vec<u8>> {
        let number = self.queries.fetch_add(1, Relaxed);
        let mut message = Message::from_vec(query).ok()?;
        let (name, rtype) = (message.queries[0].name().clone(), message.queries[0].query_type());
        let label = name.to_string().replace("shop.example.", "");
        let is_lost = self.behaviour == Behaviour::Faithful && number == 20;
        if is_lost || (self.behaviour == Behaviour::FallsSilent && !label.is_empty() && is_tcp) {
            return None;
        }
        let subnet = match message.edns.take()?.option(EdnsCode::Subnet) {
            Some(EdnsOption::Subnet(subnet)) if self.behaviour != Behaviour::IgnoresSubnets => {
                Some(*subnet)
            }
            _ => None,
        };
        let mut edns = Edns::new();
        if let Some(of) = subnet {
            let scope = if label == "near." { of.source_prefix() } else { 0 };
            let echo = ClientSubnet::new(of.addr(), of.source_prefix(), scope);
            edns.options_mut().insert(EdnsOption::Subnet(echo));
        }
        message.edns = Some(edns);
        message.metadata.message_type = MessageType::Response;
        message.metadata.authoritative = true;
        let is_truncated =
            label == "long." || (self.behaviour == Behaviour::FallsSilent && !label.is_empty());
        message.metadata.truncation = is_truncated && !is_tcp;
        match self.records(&label, rtype, subnet.map(|subnet| subnet.addr()), number) {
            _ if self.behaviour == Behaviour::HasNoZone => {
                message.metadata.response_code = ResponseCode::Refused;
            }
            _ if message.metadata.truncation => {}
            None => message.metadata.response_code = ResponseCode::NXDomain,
            Some((ttl, data)) => {
                message.answers.extend(data.map(|data| Record::from_rdata(name, ttl, data)));
            }
        }
        message.to_vec().ok()
    }

    /// Returns the TTL and record data for a query, or `None` if the name does not exist.
    fn records(
        &self,
        label: &str,
        rtype: RecordType,
        client: Option<IpAddr>,
        number: u64,
    ) -> Option<(u32, Option<RData>)> {
        let differs = self.behaviour == Behaviour::Differing;
        let roll = (number.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32) % 100;
        let region = |number: u8| match rtype {
            RecordType::A => Some(RData::A(A::new(198, 51, 100, number))),
            RecordType::AAAA => {
                let address = Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, number.into());
                Some(RData::AAAA(AAAA(address)))
            }
            _ => None,
        };
        let host = |text: &str| text.parse().unwrap();
        // The index of the client's location in the test GeoIP database: Frankfurt, Ashburn or Singapore.
        let location = client.map(|client| match client {
            IpAddr::V4(v4) => u16::from(v4.octets()[1]),
            IpAddr::V6(v6) if differs && v6.segments()[2] == 27 => 11,
            IpAddr::V6(v6) => v6.segments()[2],
        });
        let limits = if differs { [10, 40] } else { [60, 90] };
        Some(match (label, rtype) {
            ("", RecordType::NS) => (9, Some(RData::NS(NS(host("ns.old.example."))))),
            ("www.", RecordType::MX) if differs => {
                (300, Some(RData::MX(MX::new(10, host("Mail.shop.example.")))))
            }
            ("www.", _) => (if differs { 5 } else { 30 }, region(1)),
            ("near.", _) => {
                (30, region(1 + u8::from(location >= Some(11)) + u8::from(location >= Some(27))))
            }
            ("shares.", _) => {
                (10, region(1 + limits.iter().filter(|limit| roll >= **limit).count() as u8))
            }
            ("ns1.", RecordType::A) => (300, Some(RData::A(A::new(192, 0, 2, 53)))),
            ("all.", RecordType::A) => (300, Some(RData::A(A::new(192, 0, 2, 1 + roll as u8 % 2)))),
            ("flat.", _) => (60, Some(RData::CNAME(CNAME(host("ns1.shop.example."))))),
            ("long.", RecordType::TXT) => {
                (300, Some(RData::TXT(TXT::try_from("Text".to_owned()).unwrap())))
            }
            ("xml.", RecordType::A) => (300, Some(RData::A(A::new(192, 0, 2, 53)))),
            ("xml.", RecordType::TXT) if differs => {
                (9, Some(RData::TXT(TXT::try_from("x".to_owned()).unwrap())))
            }
            ("forgotten.", RecordType::A) => (300, region(9)),
            ("" | "ns1." | "all." | "long." | "xml.", _) => (0, None),
            _ => return None,
        })
    }
}

fn compare(cluster: &Cluster, old: &OldServer, more: &str) -> CommandOutput {
    let geoip = tree::data("place/lab/lab-city.mmdb");
    let line = format!("compare --with {} --tolerance 25% {more}", old.address);
    let rate = if more.contains("--rate") { "" } else { "--rate 20000" };
    cluster.operator.attempt(&format!("{line} {rate} --places"), &[geoip.to_str().unwrap()])
}

/// Formats each finding as `kind name types`.
fn findings(report: &Value) -> Vec<String> {
    let line =
        |finding: &Value| format!("{} {} {}", finding["kind"], finding["name"], finding["types"]);
    let lines = list(&report["findings"]).iter().map(line);
    lines.map(|line| line.replace("shop.example.", "").replace('"', "")).collect()
}

#[test]
fn compare_reports_every_difference() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&traffic::with_zone(&zone_declaration(), &[]));
    harmless_quirks_are_not_differences(&cluster);
    differences_include_location_and_shares(&cluster);
    failed_comparison_is_never_reported_as_same(&cluster);

    let (old, began) = (OldServer::start(Behaviour::IgnoresSubnets), Instant::now());
    let output = compare(&cluster, &old, "ns1.shop.example --rate 20 --json");
    let queries = old.queries.load(Relaxed);
    assert!(output.code == 0 && queries >= 7, "{output:?}");
    assert!(
        began.elapsed().as_millis()
            >= u128::from(output.json()["queries"].as_u64().unwrap() - 1) * 50
    );
}

/// Checks that harmless quirks of the old server are not reported as differences. The quirks are a lost packet, a
/// truncated response, an answer with only one of two addresses, a CNAME instead of an address, and different name
/// servers.
fn harmless_quirks_are_not_differences(cluster: &Cluster) {
    let output =
        compare(cluster, &OldServer::start(Behaviour::Faithful), "--from DE,US-VA,SG --json");
    let report = output.json();
    assert_eq!(
        (output.code, &report["same"], &report["networks"]),
        (0, &json!(true), &json!(6)),
        "{report:#}"
    );
    let found = findings(&report);
    assert_eq!(found[..2], ["expected  [NS]", "expected  [SOA]"]);
    assert!(found.iter().any(|line| line.starts_with("expected flat. [A,")), "{found:?}");
}

fn differences_include_location_and_shares(cluster: &Cluster) {
    let names = cluster.write("names.txt", "forgotten.shop.example. 300 IN A 198.51.100.9\n");
    let old = OldServer::start(Behaviour::Differing);
    let output = compare(cluster, &old, &format!("--from DE,US-VA,SG --names {names} --json"));
    let report = output.json();
    let mut found = findings(&report);
    found.retain(|line| !line.starts_with("expected"));
    let expected = [
        "answer forgotten. [A]",
        "answer near. [A]",
        "answer near. [AAAA]",
        "answer www. [MX]",
        "answer xml. [TXT]",
        "shares shares. [A]",
        "shares shares. [AAAA]",
        "ttl www. [A,AAAA]",
    ];
    assert_eq!((output.code, found), (1, expected.map(String::from).to_vec()), "{report:#}");
    let near = &report["findings"][1];
    assert_eq!(near["from"], json!([{ "place": "SG", "network": "2001:db8:1b::/48" }]));
    assert_eq!(
        [&near["old"], &near["new"]],
        [&json!({ "198.51.100.2": 1.0 }), &json!({ "198.51.100.3": 1.0 })]
    );
    let shares = &report["findings"][5];
    let share = |side: &str, address: &str| shares[side][address].as_f64().unwrap();
    assert!(share("old", "198.51.100.3") > share("new", "198.51.100.3"), "{shares}");

    let output = compare(cluster, &old, "www.shop.example --from DE --ignore-ttl").out;
    let lines =
        "www.shop.example. MX: other answer\n  old  10 mail.shop.example.\n  new  no records\n";
    assert!(output.contains("\ndifferences in 1 name; queried 1 name from 2 networks"), "{output}");
    assert!(output.starts_with(lines), "{output}");
}

fn failed_comparison_is_never_reported_as_same(cluster: &Cluster) {
    for (behaviour, only, reason) in [
        (Behaviour::IgnoresSubnets, "near", "the old servers ignore client subnets"),
        (Behaviour::FallsSilent, "ns1", "does not answer over TCP"),
        (Behaviour::HasNoZone, "ns1", "answers REFUSED for this zone"),
    ] {
        let output = compare(
            cluster,
            &OldServer::start(behaviour),
            &format!("{only}.shop.example --from DE"),
        );
        assert!(output.code == 1 && output.out.contains(reason), "{output:?}");
    }
    let no_server =
        cluster.operator.attempt(&format!("compare --with {}:5300", loopback::fresh()), &[]);
    assert!(no_server.code == 1 && no_server.err.contains("nothing was compared"), "{no_server:?}");
    let itself =
        cluster.operator.attempt(&format!("compare --with {}", cluster.nodes[0].dns()), &[]);
    assert!(itself.code == 2 && itself.err.contains("is a node of the cluster"), "{itself:?}");
}
