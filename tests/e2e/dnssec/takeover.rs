//! Tests that a validating resolver accepts the keys of both sides after a takeover.

use crate::dnssec::signed_zone::{ZONE, assert_validates, steered_names};
use crate::failures::takeover::{return_with_changes, take_over_with_last_node};
use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::programs;
use gslb_tests::registers::only;
use serde_json::{Value, json};

const ENABLE: &str = "dnssec enable shop.example --reason CHG-1";

fn key(operator: &Operator) -> Value {
    find(&operator.json("dnssec status")["zones"], "zone", "shop.example.")["key"].clone()
}

#[test]
fn trust_anchors_of_both_sides_validate_after_a_choice() {
    programs::need(&["unbound"]);
    let setup = Setup { nodes: 3, ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&(traffic::with_zone(ZONE, &[]) + &steered_names()));
    let members = Vec::from_iter(cluster.nodes.iter().map(Node::raft));
    let edge = cluster.add_observer("edge", &setup, &members, &setup.geoip_files);
    let (larger, smaller) = (only(&cluster, 0), only(&cluster, 2));
    take_over_with_last_node(&mut cluster);
    smaller.retry(ENABLE, &[]);
    return_with_changes(&mut cluster, &[ENABLE, "dnssec zone-key shop.example --reason CHG-2"]);
    let anchors =
        [&larger, &smaller].map(|side| side.retry("dnssec ds shop.example --dnskey", &[]).out);
    assert_ne!(anchors[0], anchors[1]);
    let discarded_tag = key(&larger)["tag"].clone();

    smaller.retry("cluster choose n3 --reason INC-45 --confirm lab", &[]);
    smaller
        .until("both nodes to rejoin", "cluster takeovers", |listed| listed["lost"] == json!([]));
    cluster.wait_for_voters();
    let key = key(&smaller);
    assert_eq!(key["kept_signing_tags"], json!([discarded_tag]));
    let kept = list(&key["kept_tags"]);
    assert_eq!(kept.len(), 2, "the KSK and the ZSK of the other side must stay: {key}");
    let status = smaller.run("dnssec status", &[]).out;
    assert!(
        status.contains(&format!("{} and {} and {}", key["tag"], kept[0], kept[1])),
        "{status}"
    );

    for server in [cluster.nodes[0].dns(), edge.dns()] {
        Query::new("shop.example.", "DNSKEY").until(server, |keys| keys.answers.len() == 3);
        anchors.iter().for_each(|anchor| assert_validates(anchor, server));
    }
}
