//! Catalog zones, as Knot makes them. Broken ones and moves are tested in `gslb-consensus/state/src/secondary_zones`.

use crate::dns::secondary_zones::{declared, wait_for_serial, with_key, zone};
use gslb_tests::client::Query;
use gslb_tests::name_server::{Maker, NameServer};
use gslb_tests::programs;

#[test]
fn section_5_zones_come_and_go_as_the_catalog_lists_them_and_it_is_not_answered_itself() {
    let Some(()) = programs::need(&["knotd"]) else { return };
    let cluster = with_key(1);
    let node = cluster.nodes[0].dns();
    let mut primary = NameServer::new(Maker::Knot, &["a.example", "b.example"]);
    primary.top =
        "  - domain: catalog.invalid\n    catalog-role: generate\n    zonefile-load: none\n"
            .to_owned();
    primary.of_zones = "    catalog-role: member\n    catalog-zone: catalog.invalid\n".to_owned();
    primary.notify = vec![node];
    for apex in ["a.example", "b.example", "c.example"] {
        primary.write_zone(apex, &zone(1, ""));
    }
    primary.start();
    cluster.apply(&(declared("catalog.invalid", &primary) + "catalog = true\n"));
    wait_for_serial(&cluster, "a.example", 1);
    wait_for_serial(&cluster, "b.example", 1);
    assert_eq!(Query::new("version.catalog.invalid.", "TXT").ask(node).rcode, "REFUSED");
    let listed = cluster.operator.run("zone list", &[]).out;
    assert!(listed.contains("catalog catalog.invalid."), "{listed}");

    let config = std::fs::read_to_string(primary.config()).unwrap();
    std::fs::write(primary.config(), config.replace("b.example", "c.example")).unwrap();
    primary.write_zone("a.example", &zone(2, ""));
    wait_for_serial(&cluster, "a.example", 2);
    wait_for_serial(&cluster, "c.example", 1);
    cluster.wait_for_answer(&[0], &Query::new("b.example.", "SOA"), |answer| {
        answer.rcode == "REFUSED"
    });
}
