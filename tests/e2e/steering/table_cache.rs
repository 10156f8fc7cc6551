//! Tests the cache of the tables that a node derives from a large GeoIP database.

use crate::traffic;
use gslb_test_geoip::many_locations;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::wait;
use std::fs;

/// Restarts a node. Returns its first answer for a client in the database, and the cache files that it used.
fn restart(node: &mut Node) -> (Vec<String>, Vec<String>) {
    node.kill();
    let logged = node.log().len();
    node.start();
    let query = Query::new("geo.shop.example.", "A").subnet("11.1.2.0/24");
    let answer = query.until(node.dns(), |answer| answer.rcode == "NOERROR").data();
    let log = node.log().split_off(logged);
    let used = log.lines().filter(|line| line.contains("using cached tables"));
    let name =
        |line: &str| Some(line.rsplit_once("cache/")?.1.trim_matches(['"', '}', ' ']).to_owned());
    (answer, used.filter_map(name).collect())
}

#[test]
fn a_restart_uses_cached_tables_only_while_they_are_right() {
    let directory = tempfile::tempdir().unwrap();
    let [database, french] = ["city.mmdb", "french.mmdb"].map(|name| directory.path().join(name));
    fs::write(&database, many_locations(20_000, "DE")).unwrap();
    fs::write(&french, many_locations(20_000, "FR")).unwrap();
    let setup = Setup { nodes: 1, geoip_files: vec![database.clone()], ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    let mut file = TrafficFile::default();
    file.policy("by-country");
    file.filter("geo").value(
        "rules",
        r#"[{ country = "DE", regions = ["fra"] }, { anywhere = true, regions = ["iad"] }]"#,
    );
    file.name("geo.shop.example", "web").policy("by-country");
    cluster.apply(&(traffic::file(&[]) + &file.finish()));
    let node = &mut cluster.nodes[0];
    let classes = node.config().with_file_name("data").join("cache/classes");
    wait::until("the class tables to be cached", || classes.metadata());
    let (german, used) = restart(node);
    assert_eq!(used, ["geoip", "classes"]);

    node.stop();
    let geoip = classes.with_file_name("geoip");
    let mut damaged = fs::read(&geoip).unwrap();
    let middle = damaged.len() / 2;
    damaged[middle] ^= 1;
    fs::write(&geoip, damaged).unwrap();
    assert_eq!(restart(node), (german.clone(), vec!["classes".to_owned()]));

    node.stop();
    fs::write(&database, "truncated").unwrap();
    assert_ne!(restart(node).0, german);
    let status = cluster.operator.wait_for("status --wide", "GeoIP files, and uses built-in");
    assert!(status.starts_with("Some clients are affected"), "{status}");

    let node = &mut cluster.nodes[0];
    node.stop();
    fs::copy(&french, &database).unwrap();
    let (answer, used) = restart(node);
    assert!(answer != german && used.is_empty(), "{answer:?} {used:?}");

    fs::write(&french, many_locations(20_001, "DE")).unwrap();
    cluster.operator.run("geo rollout --wait", &[french.to_str().unwrap()]);
    let rolled_out = classes.with_file_name("geoip-rollout");
    wait::until("the rollout to be cached", || rolled_out.metadata());
    let (answer, used) = restart(&mut cluster.nodes[0]);
    assert!(answer == german && used.contains(&"geoip-rollout".to_owned()), "{answer:?} {used:?}");
}
