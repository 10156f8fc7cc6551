//! Tests endpoints whose `monitor` setting differs from that of their pool.

use super::checks::base_file;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::loopback;
use gslb_tests::operator::find;

#[test]
fn clients_fail_over_to_own_monitor_and_then_to_unprobed_endpoint() {
    let servers = [(); 3].map(|()| Endpoint::start(loopback::fresh()));
    let [main, spare, sorry] = &servers;
    spare.serve_only("/spare");
    sorry.answer_with(503);
    let mut file = base_file();
    file.region("iad");
    file.region("sin");
    for id in ["main", "spare"] {
        file.monitor(id, "http").path(&format!("/{id}")).interval("300ms").fall(2).cooldown("0ms");
    }
    file.pool("web").monitor("main");
    file.endpoint("main", "fra").address("192.0.2.1").probe(main.address());
    file.endpoint("spare", "iad")
        .address("192.0.2.2")
        .probe(spare.address())
        .string("monitor", "spare");
    file.endpoint("sorry", "sin")
        .address("192.0.2.3")
        .probe(sorry.address())
        .value("monitor", false);
    file.policy("order");
    file.filter("failover").strings("order", ["fra", "iad", "sin"]);
    file.name("www.shop.example", "web").policy("order");
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&file.finish());
    let query = Query::new("www.shop.example.", "A");
    cluster.wait_for_answer(&[0], &query, |answer| answer.data() == ["192.0.2.1"]);
    main.answer_with(503);
    cluster.wait_for_answer(&[0], &query, |answer| answer.data() == ["192.0.2.2"]);
    spare.answer_with(503);
    cluster.wait_for_answer(&[0], &query, |answer| answer.data() == ["192.0.2.3"]);
    assert_eq!(sorry.requests(), 0);
    let health = cluster.operator.json("health");
    assert_eq!(find(&health["endpoints"], "id", "sorry")["why"], "no monitor");
}
