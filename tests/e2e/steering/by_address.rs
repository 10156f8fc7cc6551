//! Tests that members and observers follow the `order` of a subnet rule while addresses are drained.

use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::traffic::ZONE;

/// Returns a traffic file with two pools on the same servers. Region `n` has the addresses 198.51.100.n and
/// 2001:db8::n, counting from 1.
fn traffic() -> String {
    let regions = ["fra", "iad", "sin"];
    let mut file = TrafficFile::extending(ZONE);
    for region in regions {
        file.region(region);
    }
    file.policy("offices").string("families", "separate");
    file.filter("subnet")
        .value("rules", r#"[{ prefixes = ["10.9.0.0/16"], order = ["sin", "iad", "fra"] }]"#);
    for pool in ["www", "api"] {
        file.pool(pool);
        for (n, region) in (1..).zip(regions) {
            file.endpoint(format!("{pool}-{region}"), region).address(format!("198.51.100.{n}"));
            file.endpoint(format!("{pool}-{region}-6"), region).address(format!("2001:db8::{n}"));
        }
        file.name(format!("{pool}.shop.example"), pool).policy("offices");
    }
    file.finish()
}

#[test]
fn drained_addresses_leave_all_pools_in_the_order_of_the_subnet() {
    let setup = Setup { nodes: 1, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    let from = [cluster.nodes[0].raft()];
    let observer = cluster.add_observer("edge", &setup, &from, &[]);
    cluster.apply(&traffic());
    let expect = |rtype: &str, address: &str| {
        for server in [cluster.nodes[0].dns(), observer.dns()] {
            for name in ["www.shop.example.", "api.shop.example."] {
                let query = Query::new(name, rtype).subnet("10.9.1.0/24");
                query.until(server, |answer| answer.data() == [address]);
            }
        }
    };
    let run = |command: &str| cluster.operator.run(command, &[]).out;
    expect("A", "198.51.100.3");

    let reply = run("drain 198.51.100.3 --for 1h --reason test");
    assert!(reply.contains("this covers 2 endpoints: api-sin (198.51.100.3,"), "{reply}");
    expect("A", "198.51.100.2");
    expect("AAAA", "2001:db8::3");
    let explanation = run("explain www.shop.example --client 10.9.0.1");
    assert!(explanation.contains("choice 2 in the rule for 10.9.0.0/16"), "{explanation}");

    let forced = cluster.operator.json("force 2001:db8::2/127 down --for 1h --reason test");
    assert_eq!(forced["endpoints"].as_array().unwrap().len(), 4, "{forced}");
    expect("AAAA", "2001:db8::1");
    run(&format!("undo {} --reason test", forced["revision"].as_str().unwrap()));
    expect("AAAA", "2001:db8::3");

    run("undrain 198.51.100.0/24");
    expect("A", "198.51.100.3");
}
