//! A broken path moves only the clients of its continent, and has a metric for as long as it lasts.

use super::checks::base_file;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::Hosts;
use gslb_tests::{traffic, wait};
use std::sync::Arc;

const FRA: &str = "192.0.2.1";
const IAD: &str = "192.0.2.2";
const EUROPE: &str = "20.0.0.0/24";
const ASIA: &str = "21.0.0.0/24";

fn file([fra, iad]: &[Endpoint; 2]) -> String {
    let mut file = base_file();
    file.region("iad");
    file.place(EUROPE).string("continent", "EU");
    file.place(ASIA).string("continent", "AS");
    let monitor = file.monitor("m", "http").string("degrade", "auto");
    monitor.interval("500ms").recheck("200ms").timeout("2s").cooldown("0s");
    file.pool("web").monitor("m");
    file.endpoint("web-fra", "fra").address(FRA).probe(fra.address());
    file.endpoint("web-iad", "iad").address(IAD).probe(iad.address());
    file.policy("p");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.name("www.shop.example", "web").policy("p");
    file.finish()
}

#[test]
fn broken_path_moves_one_continent_and_sets_its_metric() {
    let Some(()) = Hosts::enter(&["curl"]) else { return };
    let hosts = Arc::new(Hosts::new(3));
    let servers = [(); 2].map(|()| Endpoint::start(hosts.own_address()));
    let setup = Setup { hosts: Some(Arc::clone(&hosts)), ..Setup::default() };
    let mut cluster = Cluster::init(&["n1", "n2", "n3"], &setup);
    for (node, continent) in cluster.nodes.iter().zip(["EU", "NA", "AS"]) {
        node.edit_config(|text| format!("continent = {continent:?}\n{text}"));
    }
    cluster.start();
    cluster.apply(&file(&servers));
    let expect = |in_asia: &str| {
        let metric = r#"gslb_path_broken{pool="web",region="fra",continent="Asia"} 1"#;
        for node in &cluster.nodes {
            for (clients, address) in [(ASIA, in_asia), (EUROPE, FRA)] {
                traffic::www().subnet(clients).until(node.dns(), |it| it.data() == [address]);
            }
            wait::until_true("the metric to match the answers", || {
                node.metrics().unwrap().contains(metric) == (in_asia == IAD)
            });
        }
    };
    expect(FRA);
    hosts.set_blocked(2, servers[0].address(), true);
    expect(IAD);
    hosts.set_blocked(2, servers[0].address(), false);
    expect(FRA);
}
