//! Workloads for the limits of zone transfers, in both directions.

use super::files::{many_zones, pools, repeat, steered};
use super::lab::{Lab, TIMEOUT};
use super::primary::{Content, Primary, receive, send};
use gslb_data_path::wire::code::rtype;
use gslb_data_path::wire::records::request;
use gslb_test_traffic::TrafficFile;
use gslb_tests::wait;
use std::net::TcpStream;

const SMALL_ZONES: Content = Content::Zones { records: 12, text_bytes: 3 };

/// Number of connection attempts per zone that the workload waits for. The first refresh and two retries take 3 seconds
/// in total.
const ATTEMPTS: usize = 3;

fn declare(primary: &Primary, zones: usize) -> String {
    let mut file = TrafficFile::default();
    for n in 0..zones {
        file.zone(format!("z{n}.example")).strings("primaries", [primary.address]);
    }
    file.finish()
}

/// Applies a traffic file, and waits until `zones` zones are transferred and served.
fn transfer_in(lab: &mut Lab, traffic: &str, zones: usize) {
    lab.apply(traffic);
    (0..zones).for_each(|n| lab.wait_for(&format!("z{n}.example."), "SOA"));
    lab.gslbctl("zone list", &[]);
}

/// Transfers zones from the node with AXFR. Each zone fits into one message.
fn transfer_out(lab: &Lab, zones: usize) {
    for n in 0..zones {
        let mut stream = TcpStream::connect(lab.dns()).expect("the node listens");
        let apex = format!("z{n}.example").parse().unwrap();
        send(&mut stream, &request(1, 0, &apex, rtype::AXFR)).unwrap();
        assert_eq!(receive(&mut stream).unwrap()[3] & 0x0f, 0, "the transfer of {apex} is allowed");
    }
}

pub(super) fn secondary_zones(lab: &mut Lab, count: usize) {
    transfer_in(lab, &declare(&Primary::start(SMALL_ZONES), count), count);
}

pub(super) fn steered_secondary_zones(lab: &mut Lab, count: usize) {
    let names = pools(1, 2, 1) + &repeat(count, |n| steered(&format!("www.z{n}.example"), 0));
    transfer_in(lab, &(declare(&Primary::start(SMALL_ZONES), count) + &names), count);
}

pub(super) fn catalog_members(lab: &mut Lab, members: usize) {
    let address = Primary::start(Content::Catalog { members }).address;
    let mut file = TrafficFile::default();
    file.zone("catalog.invalid").strings("primaries", [address]).value("catalog", true);
    transfer_in(lab, &file.finish(), members);
}

pub(super) fn records_in_many_zones(lab: &mut Lab, count: usize) {
    const PER_ZONE: usize = 100;
    let primary = Primary::start(Content::Zones { records: PER_ZONE, text_bytes: 3 });
    let zones = count.div_ceil(PER_ZONE);
    transfer_in(lab, &declare(&primary, zones), zones);
}

/// Transfers one large zone. A million of its records come close to the size limit of 200 MiB.
pub(super) fn records_in_one_zone(lab: &mut Lab, records: usize) {
    transfer_in(lab, &declare(&Primary::start(Content::Zones { records, text_bytes: 175 }), 1), 1);
}

pub(super) fn primary_down(lab: &mut Lab, count: usize) {
    let primary = Primary::start(Content::Down);
    lab.apply(&declare(&primary, count));
    wait::until_within(TIMEOUT, "the retries", || match primary.connections() {
        connections if connections >= ATTEMPTS * count => Ok(()),
        connections => Err(connections),
    });
    lab.gslbctl("zone list", &[]);
}

pub(super) fn secondary_servers(lab: &mut Lab, count: usize) {
    const ZONES: usize = 100;
    lab.apply(&many_zones(ZONES));
    lab.reset_cpu_time();
    for n in 0..count {
        lab.gslbctl(
            &format!(
                "secondary add s{n} --from 127.0.0.0/8 --place 10.0.{n}.1 --follow-health=false"
            ),
            &[],
        );
    }
    transfer_out(lab, ZONES);
    lab.gslbctl("secondary list", &[]);
}

pub(super) fn zones_sent(lab: &mut Lab, count: usize) {
    lab.apply(&many_zones(count));
    lab.reset_cpu_time();
    lab.gslbctl("secondary add s --from 127.0.0.0/8 --follow-health=false", &[]);
    transfer_out(lab, count);
    lab.gslbctl("secondary list", &[]);
}
