//! Checks the kinds of content that format generation 19 added, using the stored clusters of release 611c6ee.

use super::generation_14::Reopened;
use super::generation_15::Outage;
use super::generation_18;
use gslb_model::DnsName;
use gslb_tests::client::Query;
use gslb_tests::operator::{Operator, find, list};

pub(super) const OUTAGE: Outage =
    Outage { snapshot: "00000000000000001245-00000000000000000003-2.snp", ..generation_18::OUTAGE };

pub(super) fn check(cluster: &Reopened<'_>) {
    check_with_relearned(cluster, &["accepted", "remembered"]);
}

pub(super) fn check_with_relearned(cluster: &Reopened<'_>, relearned: &[&str]) {
    let apps = ["adopted", "kept", "legacy", "sent", "shop", "stores", "tools"];
    generation_18::check_with_apps(cluster, &apps);
    every_node_serves_the_stored_leaders_and_sites(cluster);
    learned_response_time_is_kept(cluster.operator);
    databases_keep_their_sites_when_they_are_declared_again(cluster);

    // Read these from the stored snapshot, because they expire or follow new probes.
    let snapshot = cluster.snapshot;
    let passing = ["elected", "leaderless", "rivals"]
        .map(|pool| snapshot.passing_as_leader(&snapshot.config.pools[pool]).len());
    assert_eq!(passing, [1, 0, 2]);
    let pools: Vec<&str> = snapshot.relearned.keys().map(|(pool, _)| pool.as_str()).collect();
    assert_eq!(pools, relearned);
    let absent: Vec<String> = snapshot.absent_sites.keys().map(DnsName::to_string).collect();
    assert_eq!(absent, ["absent.shop.example.", "shelved.shop.example."]);
    let unseen = &snapshot.config.names[&"unseen.shop.example".parse::<DnsName>().unwrap()];
    assert_eq!(snapshot.active_regions_of(unseen), Some(vec![&"east".parse().unwrap()]));
}

/// No server of the stored cluster runs, so each name stays with its last leader or site.
fn every_node_serves_the_stored_leaders_and_sites(cluster: &Reopened<'_>) {
    let answers = [
        ("elected", "203.0.113.195"),
        ("leaderless", "203.0.113.197"),
        ("rivals", "203.0.113.198"),
        ("renamed", "203.0.113.211"),
        ("shelved", "203.0.113.212"),
        ("misjudged", "198.51.100.210"),
    ];
    for (label, address) in answers {
        let query = Query::new(&format!("{label}.shop.example."), "A");
        for node in cluster.nodes {
            query.until(node.dns(), |answer| answer.data() == [address]);
        }
    }
}

fn learned_response_time_is_kept(operator: &Operator) {
    operator.until("the stored limit on all members", "health --probes", |health| {
        let probes = list(&health["probes"]).iter();
        let remembered = probes.filter(|probe| probe["endpoint"] == "remembered-east");
        remembered.filter(|probe| probe["slow_above_ms"] == 4_500).count() == 3
    });
}

fn databases_keep_their_sites_when_they_are_declared_again(cluster: &Reopened<'_>) {
    let file = cluster.directory.join("traffic/all-stores.toml").display().to_string();
    cluster.operator.run("apply --app stores --no-probe --wait -f", &[&file]);

    let names = cluster.operator.json("names");
    for label in ["renamed", "shelved", "absent"] {
        let name = find(&names["names"], "name", &format!("{label}.shop.example."));
        assert_eq!(name["active"]["regions"], serde_json::json!(["west"]), "{name}");
    }
}
