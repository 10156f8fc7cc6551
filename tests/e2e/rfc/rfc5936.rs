//! Full zone transfers (AXFR, RFC 5936).

use crate::dns::secondary_zones::{secondary_zone_toml, wait_for_serial, with_key, zone};
use crate::traffic::{self, REGIONS};
use gslb_tests::client::Query;
use gslb_tests::name_server::{NameServer, PROGRAMS, VENDORS, Vendor, dig, records};
use gslb_tests::operator::{CommandOutput, list};
use gslb_tests::{loopback, programs, wait};
use std::io::{self, Read as _};
use std::net::{Shutdown, SocketAddr, TcpListener, TcpStream};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::Duration;

const APEX: &str = "shop.example";

#[test]
fn section_3_third_party_secondaries_transfer_signed_zone() {
    programs::need(&[&PROGRAMS[..], &["ldns-verify-zone"]].concat());
    let cluster = with_key(3);
    let more = "sub 60 NS ns.sub\nns.sub 60 A 192.0.2.9\n*.a.b 60 TXT wild\nwww-static";
    cluster.apply(&traffic::with_zone(&traffic::ZONE.replace("www-static", more), &[]));
    let operator = &cluster.operator;
    operator.run("dnssec enable shop.example --wait --reason CHG-1", &[]);
    let mut servers = VENDORS.map(|maker| NameServer::new(maker, &[APEX]));
    let notify = servers.each_ref().map(|server| server.address.to_string());
    operator
        .run("secondary add all --key xfr --place Singapore --notify", &[&notify[..3].join(",")]);
    let from = servers[3].address.ip();
    operator.run(
        &format!("secondary add pdns --zone {APEX} --from {from} --notify {}", notify[3]),
        &[],
    );
    for (server, node) in servers.iter_mut().zip([0, 1, 2, 0]) {
        server.primaries = vec![cluster.nodes[node].dns()];
        server.start();
    }
    let all_give = |name: &str, rtype: &str, data: &[&str]| {
        let query = Query::new(&format!("{name}.shop.example."), rtype);
        for (server, data) in servers.iter().zip(data.iter().cycle()) {
            query.until(server.address, |answer| answer.data() == [*data]);
        }
    };
    let [fra, iad, sin] = &REGIONS.each_ref().map(traffic::Region::v4);
    all_give("www", "A", &[fra]);
    all_give("shares", "AAAA", &["2001:db8::1"]);
    all_give("near", "A", &[sin, sin, sin, fra]);

    let anchor = cluster.write("key", operator.run("dnssec ds shop.example --dnskey", &[]).out);
    let verify = |denial: &str| {
        for server in &servers[..3] {
            wait::until("a correctly signed zone", || {
                let zone = records(&dig(server.address, "+key shop.example AXFR")).join("\n");
                let mut ldns = Command::new(programs::find("ldns-verify-zone").unwrap());
                let output = CommandOutput::from_output(
                    &ldns.args(["-k", &anchor, &cluster.write("copy", &zone)]).output().unwrap(),
                );
                let is_right =
                    output.out.contains("verified and complete") && zone.contains(denial);
                if is_right { Ok(()) } else { Err(output) }
            });
        }
    };
    verify(" IN NSEC3 ");
    // Operator changes appear in transfers. They must arrive through NOTIFY, because the SOA refresh interval is two
    // hours.
    operator.run("drain fra --for 1h --reason CHG-2", &[]);
    all_give("www", "A", &[iad]);
    operator.run("record set new TXT text", &[]);
    all_give("new", "TXT", &["text"]);
    verify(" IN NSEC3 ");
    operator.run("dnssec hide-names shop.example --off --reason CHG-3", &[]);
    verify(" IN NSEC ");
    for node in &cluster.nodes {
        assert!(node.log().contains("IXFR"), "{}", node.log());
    }
    operator.until("all secondaries to be up to date", "secondary list", |listed| {
        let (now, transfers) = (&listed["serials"]["shop.example."], list(&listed["transfers"]));
        transfers.len() >= 2 && transfers.iter().all(|transfer| transfer["serial"] == *now)
    });
}

#[test]
fn section_5_transfers_need_authorization_and_ignore_health() {
    programs::need(&["dig"]);
    let cluster = with_key(1);
    let servers = traffic::servers();
    cluster.apply(&traffic::file(&servers));
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let status = |args: &str| {
        let printed = dig(node, &format!("+comments {args}"));
        let status = printed.split_once("status: ").and_then(|(_, rest)| rest.split(',').next());
        status.unwrap_or(&printed).to_owned()
    };
    assert_eq!(status("+key shop.example AXFR"), "REFUSED");
    operator.run("secondary add both --key xfr --from 127.0.0.2 --follow-health=false", &[]);
    operator.run("secondary add plain --from 127.0.1.0/24 --without-steered", &[]);
    operator.run("secondary add private --from 127.0.0.3 --tls-only --follow-health=false", &[]);
    for (args, code) in [
        ("-b 127.0.0.2 +key shop.example", "NOERROR"),
        ("-b 127.0.0.2 +key other.example", "NOTAUTH"),
        ("-b 127.0.0.2 +key www.shop.example", "NOTAUTH"),
        ("-b 127.0.0.2 shop.example", "REFUSED"),
        ("-b 127.0.0.1 +key shop.example", "REFUSED"),
        ("-b 127.0.0.3 shop.example", "REFUSED"),
    ] {
        assert_eq!(status(&format!("{args} AXFR")), code, "{args}");
    }
    // Section 4.2: AXFR over UDP is refused.
    assert_eq!(
        Query::new("shop.example.", "AXFR").source([127, 0, 1, 7].into()).ask(node).rcode,
        "REFUSED"
    );
    let plain = records(&dig(node, "-b 127.0.1.7 shop.example AXFR"));
    assert_eq!((plain.len(), plain.first()), (5, plain.last()), "{plain:?}");

    servers[0].answer_with(503);
    cluster.wait_for_answer(&[0], &traffic::www(), traffic::steers_to(1));
    // Make a change, so that the node rebuilds its copy of the zone for transfers. It builds that copy only once per
    // revision.
    operator.run("record set new TXT text --wait", &[]);
    let steered = records(&dig(node, "-b 127.0.0.2 +key shop.example AXFR"));
    assert!(steered.contains(&"www.shop.example. 30 IN A 198.51.100.1".to_owned()), "{steered:?}");
    operator.run("secondary remove both", &[]);
    assert_eq!(status("-b 127.0.0.2 +key shop.example AXFR"), "REFUSED");
}

/// Starts a TCP proxy to `server` that closes the first connection on which the server has sent 1 MiB. Returns the
/// proxy's address, and a flag that is set when that happens.
fn proxy_that_breaks_once(server: SocketAddr) -> (SocketAddr, Arc<AtomicBool>) {
    let listener = TcpListener::bind((loopback::fresh(), 5300)).unwrap();
    let (address, is_broken) = (listener.local_addr().unwrap(), Arc::new(AtomicBool::new(false)));
    let pass = {
        let is_broken = Arc::clone(&is_broken);
        move |client: TcpStream| -> io::Result<()> {
            let server = TcpStream::connect(server)?;
            let (mut from, mut to) = (client.try_clone()?, server.try_clone()?);
            thread::spawn(move || {
                io::copy(&mut from, &mut to).and_then(|_| to.shutdown(Shutdown::Write))
            });
            let copied = io::copy(&mut (&server).take(1 << 20), &mut &client)?;
            if copied < 1 << 20 || is_broken.swap(true, Ordering::Relaxed) {
                io::copy(&mut &server, &mut &client)?;
            }
            client.shutdown(Shutdown::Both)
        }
    };
    thread::spawn(move || {
        for client in listener.incoming().flatten() {
            let pass = pass.clone();
            thread::spawn(move || pass(client));
        }
    });
    (address, is_broken)
}

#[test]
fn section_6_interrupted_large_transfer_is_atomic() {
    programs::need(&["knotd", "dig"]);
    let cluster = with_key(1);
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let hosts: String =
        (0..100_000).map(|n| format!("h{} A 10.0.{}.1\n", n / 10, n % 10)).collect();
    let mut primary = NameServer::new(Vendor::Knot, &[APEX]);
    primary.write_zone(APEX, &zone(1, &hosts));
    primary.start();
    let (inbound_proxy, in_broke) = proxy_that_breaks_once(primary.address);
    cluster.apply(
        &secondary_zone_toml(APEX, &primary)
            .replace(&primary.address.to_string(), &inbound_proxy.to_string()),
    );
    let last = Query::new("h9999.shop.example.", "A");
    wait::until_within(Duration::from_secs(300), "the zone", || {
        let answer = last.ask(node);
        assert!(answer.rcode == "SERVFAIL" || answer.answers.len() == 10, "{answer:?}");
        if answer.answers.is_empty() { Err(answer.rcode) } else { Ok(()) }
    });
    wait_for_serial(&cluster, APEX, 1);
    let log = cluster.logs();
    assert!(in_broke.load(Ordering::Relaxed) && log.contains("the connection broke"), "{log}");

    operator.run("secondary add ns2 --key xfr --follow-health=false", &[]);
    let (outbound_proxy, _) = proxy_that_breaks_once(node);
    let cut = records(&dig(outbound_proxy, "+key shop.example AXFR"));
    assert!((1_000..100_000).contains(&cut.len()), "{}", cut.len());
    let whole = dig(outbound_proxy, "+key shop.example AXFR");
    assert!(!whole.contains("rror") && !whole.contains("WARNING"), "a TSIG signature is invalid");
    let [mut whole, mut theirs] =
        [whole, dig(primary.address, "+key shop.example AXFR")].map(|output| records(&output));
    whole.sort();
    theirs.sort();
    assert!(whole.len() == 100_005 && whole == theirs, "{}", whole.len());
}
