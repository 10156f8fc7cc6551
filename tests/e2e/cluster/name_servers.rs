//! Tests that `status` warns while NS records name a dead or removed node.

use crate::traffic::{self, ZONE};
use gslb_tests::cluster::{Cluster, Setup};

#[test]
fn removed_name_server_is_not_all_well() {
    let mut cluster = Cluster::form(&Setup::default());
    let lost = (cluster.leader() + 1) % 3;
    let (name, address) = (cluster.nodes[lost].name.clone(), cluster.nodes[lost].address());
    let records = format!("@ 300 NS ns2\nns2 300 A {address}\nwww-static");
    cluster.apply(&traffic::with_zone(&ZONE.replace("www-static", &records), &[]));
    let operator = cluster.operator.clone();
    operator.wait_for("status", "All well");

    cluster.nodes[lost].kill();
    let warning =
        format!("name server ns2.shop.example. of zone shop.example. is node {name}, which");
    operator.wait_for("status --wide", &format!("{warning} is unreachable"));
    operator.retry("node remove", &[&name]);
    operator.wait_for("status", &format!("Some queries may be delayed; {warning} was removed"));
    let check = operator.attempt("status --check", &[]);
    assert!(check.code == 1 && check.out.contains(&format!("{warning} was removed")), "{check:?}");

    cluster.apply(&traffic::file(&[]));
    operator.wait_for("status", "All well");
}
