//! Tests that harmful transfers are held until the primary repairs them or an operator accepts them.

use super::secondary_zones::{secondary_zone_toml, wait_for_serial, with_key, zone};
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::name_server::{NameServer, Vendor};
use gslb_tests::operator::{find, list};
use gslb_tests::programs;

/// Waits until `zone list` shows `serial` as the held version of a zone.
fn wait_until_held(cluster: &Cluster, apex: &str, serial: u32) {
    cluster.operator.until("the hold", "zone list", |listed| {
        find(&listed["zones"], "zone", apex)["primary"]["held"]["serial"] == serial
    });
}

#[test]
fn empty_catalog_is_held_until_the_seen_version_is_accepted() {
    programs::need(&["knotd"]);
    let (mut cluster, catalog) = (with_key(1), "catalog.invalid");
    let members = ["a.example", "b.example", "c.example"];
    let listing = |serial, count: usize| {
        let lines = members.map(|apex| format!("{}.zones PTR {apex}.\n", &apex[..1]));
        zone(serial, &format!("version TXT 2\n{}", lines[..count].concat()))
    };
    let mut primary = NameServer::new(Vendor::Knot, &[&[catalog][..], &members[..]].concat());
    primary.notify = vec![cluster.nodes[0].dns()];
    members.iter().for_each(|apex| primary.write_zone(apex, &zone(1, "")));
    primary.write_zone(catalog, &listing(1, 3));
    primary.start();
    cluster.apply(&(secondary_zone_toml(catalog, &primary) + "catalog = true\n"));
    members.iter().for_each(|apex| wait_for_serial(&cluster, apex, 1));

    primary.write_zone(catalog, &listing(2, 1));
    wait_until_held(&cluster, "catalog.invalid.", 2);
    let check = cluster.operator.attempt("status --check", &[]);
    assert_eq!(check.code, 2, "{check:?}");
    for text in ["2 of 3 zones", "gslbctl zone accept catalog.invalid. --serial 2"] {
        assert!(check.out.contains(text), "{check:?}");
    }
    let (_, metrics) = cluster.nodes[0].get("/metrics");
    assert!(metrics.contains("gslb_transfers_held 1"), "{metrics}");
    cluster.operator.wait_for("audit --json", "transfer of zone catalog.invalid. is held");

    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    primary.write_zone(catalog, &listing(3, 0));
    wait_until_held(&cluster, "catalog.invalid.", 3);
    members.iter().for_each(|apex| wait_for_serial(&cluster, apex, 1));
    for seen in ["", " --serial 2"] {
        let refused = cluster.operator.attempt(&format!("zone accept {catalog}{seen}"), &[]);
        assert!(refused.code != 0 && refused.err.contains("3 of 3 zones"), "{refused:?}");
    }
    cluster.operator.run(&format!("zone accept {catalog} --serial 3 --wait"), &[]);
    assert_eq!(Query::new("a.example.", "SOA").ask(cluster.nodes[0].dns()).rcode, "REFUSED");
    assert!(
        list(&cluster.operator.json("status")["codes"]).iter().all(|code| code != "transfer_held")
    );
}

#[test]
fn held_zone_outlives_its_leader_and_its_expiry_until_repaired() {
    programs::need(&["knotd"]);
    let (mut cluster, apex) = (with_key(3), "shop.example");
    let version = |serial, lines| zone(serial, lines).replace("86400 86400 864000", "1 1 3");
    let mut primary = NameServer::new(Vendor::Knot, &[apex]);
    primary.write_zone(apex, &version(1, "www A 192.0.2.7"));
    primary.start();
    cluster.apply(&secondary_zone_toml(apex, &primary));
    wait_for_serial(&cluster, apex, 1);
    let www = Query::new("www.shop.example.", "A");
    let is_answered = |cluster: &Cluster| {
        cluster
            .nodes
            .iter()
            .all(|node| (0..50).all(|_| www.ask(node.dns()).data() == ["192.0.2.7"]))
    };
    assert!(is_answered(&cluster));

    primary.write_zone(apex, &version(2, ""));
    wait_until_held(&cluster, "shop.example.", 2);
    let leader = cluster.leader();
    cluster.nodes.remove(leader).kill();
    let transfers = || primary.log().matches("XFR, outgoing").count();
    let (before, since_ms) = (transfers(), cluster.operator.json("status")["now_ms"].as_u64());
    cluster.operator.until("the SOA expiry", "status", |status| {
        status["time_ms"].as_u64() > since_ms.map(|ms| ms + 3_000)
    });
    assert!(is_answered(&cluster));
    assert_eq!(transfers(), before, "the held version is not transferred again");

    primary.write_zone(apex, &version(3, "www A 192.0.2.7"));
    cluster.operator.wait_for("audit --json", "shop.example. is no longer held");
    wait_for_serial(&cluster, apex, 3);

    cluster.operator.run("rule remove protect-answers --reason CHG-1", &[]);
    assert!(is_answered(&cluster));
    primary.write_zone(apex, &version(4, ""));
    cluster.operator.wait_for("status --json", "transfer_loss");
    wait_for_serial(&cluster, apex, 4);
}
