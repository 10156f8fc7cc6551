//! Tests that two Kubernetes clusters supply the addresses of one name.
//!
//! No package of external-dns is available, so the test sends the messages that version 0.22 builds in
//! `provider/rfc2136` and `registry/txt`, with the flags of the sample.

use super::containers::parse_objects;
use crate::traffic::{self, ZONE};
use crate::updates::message::Key;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{find, list};
use gslb_tests::{loopback, tree, wait};
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

fn sample(name: &str) -> String {
    std::fs::read_to_string(tree::root().join("deploy/updates").join(name)).unwrap()
}

/// The external-dns of one Kubernetes cluster, which has one annotated Service.
struct ExternalDns {
    /// The flags without their dashes. A flag without a value maps to an empty string.
    flags: BTreeMap<String, String>,
    /// The host name in the Service's annotation.
    name: String,
    key: Key,
    server: SocketAddr,
}

impl ExternalDns {
    /// Adapts the sample to a region and creates its key, as the sample's comments describe.
    fn new(cluster: &Cluster, region: &str) -> Self {
        let text = sample("external-dns.yaml").replace("fra", region);
        let after = |start: &str| text.split_once(start).unwrap().1.lines().next().unwrap();
        let objects = parse_objects(&text);
        let container =
            &find(&objects, "kind", "Deployment")["spec"]["template"]["spec"]["containers"][0];
        assert!(
            container["image"].as_str().unwrap().ends_with(":v0.22.0"),
            "compare this test with the new version"
        );
        let flags = list(&container["args"]).iter().map(|argument| {
            let flag = argument.as_str().unwrap().strip_prefix("--").unwrap();
            let (name, value) = flag.split_once('=').unwrap_or((flag, ""));
            (name.to_owned(), value.to_owned())
        });
        let flags = BTreeMap::from_iter(flags);
        let (key_name, options) = after("gslbctl key add ").split_once(' ').unwrap();
        let key = Key {
            name: flags["rfc2136-tsig-keyname"].clone(),
            algorithm: flags["rfc2136-tsig-secret-alg"].clone(),
            ..Key::add(cluster, key_name, &options.replace('\'', ""))
        };
        let name = after("external-dns.kubernetes.io/hostname=").to_owned();
        assert!(name.ends_with(&format!(".{}", flags["domain-filter"])), "{name}");
        assert!(flags["policy"] == "sync" && flags.contains_key("rfc2136-axfr"), "{flags:?}");
        Self { flags, name, key, server: cluster.nodes[0].dns() }
    }

    /// Returns the Service's addresses from a zone transfer.
    fn published(&self) -> Vec<IpAddr> {
        let records = self.key.transfer(self.server, &self.flags["rfc2136-zone"]);
        let own = records.iter().filter(|record| record.starts_with(&format!("{}. ", self.name)));
        own.map(|record| record.split_once(" A ").unwrap().1.parse().unwrap()).collect()
    }

    /// Sends one update that deletes each old record and adds each new one, including the TXT record for ownership.
    /// Returns the RCODE.
    fn replace(&self, old: &[IpAddr], new: &[IpAddr]) -> &'static str {
        let (name, ttl) = (&self.name, self.flags["rfc2136-min-ttl"].trim_end_matches('s'));
        let owner = format!(
            "TXT \"heritage=external-dns,external-dns/owner={},external-dns/resource=service/default/ingress\"",
            self.flags["txt-owner-id"]
        );
        let sides = [(old, "0 NONE".to_owned()), (new, format!("{ttl} IN"))];
        let mut edits = Vec::new();
        for (addresses, class) in &sides {
            edits.extend(addresses.iter().map(|address| format!("{name}. {class} A {address}")));
        }
        for (_, class) in sides.iter().filter(|(addresses, _)| !addresses.is_empty()) {
            edits.push(format!("a-{name}. {class} {owner}"));
        }
        let edits = Vec::from_iter(edits.iter().map(String::as_str));
        self.key.update(self.server, &self.flags["rfc2136-zone"], &edits)
    }

    /// Runs one synchronization, in which the Service has these addresses.
    fn synchronize(&self, addresses: &[IpAddr]) {
        assert_eq!(self.replace(&self.published(), addresses), "NOERROR");
        assert_eq!(BTreeSet::from_iter(&self.published()), BTreeSet::from_iter(addresses));
    }
}

#[test]
fn two_clusters_supply_addresses_to_one_name() {
    let first = Endpoint::start(loopback::fresh());
    let port = first.address().port();
    let others = [0, 1].map(|_| Endpoint::start_at(SocketAddr::new(loopback::fresh(), port)));
    let [fra_1, fra_2, iad_1] =
        [&first, &others[0], &others[1]].map(|server| server.address().ip());
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let tables =
        sample("external-dns-traffic.toml").replace("port = 80", &format!("port = {port}"));
    cluster.apply(&(traffic::base(ZONE) + &tables));
    let [fra, iad] = ["fra", "iad"].map(|region| ExternalDns::new(&cluster, region));
    let store = Query::new("store.shop.example.", "A");
    // The policy draws a region for each query, so collect the addresses of many answers.
    let served = || BTreeSet::from_iter((0..100).flat_map(|_| store.ask(fra.server).data()));
    let wait_for = |addresses: &[IpAddr]| {
        let expected = BTreeSet::from_iter(addresses.iter().map(IpAddr::to_string));
        wait::until_matches(&format!("{expected:?}"), served, |served| *served == expected);
    };
    fra.synchronize(&[fra_1]);
    iad.synchronize(&[iad_1]);
    wait_for(&[fra_1, iad_1]);

    // The load balancer in fra is replaced, and one of its new addresses fails its probes.
    fra.synchronize(&[fra_2, loopback::fresh()]);
    wait_for(&[fra_2, iad_1]);

    let misconfigured = ExternalDns {
        name: iad.name.clone(),
        flags: fra.flags.clone(),
        key: fra.key.clone(),
        ..fra
    };
    assert_eq!(misconfigured.replace(&[iad_1], &[fra_1]), "REFUSED");

    fra.synchronize(&[]);
    wait_for(&[iad_1]);
    // The deletion of the last record does not take the name down.
    iad.synchronize(&[]);
    cluster.operator.wait_for("status --wide", "endpoint store-iad still serves deleted addresses");
    assert_eq!(served(), BTreeSet::from([iad_1.to_string()]));
}

#[test]
fn cluster_is_added_before_its_record_exists() {
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    // Without a monitor, the endpoint that has no record counts as up, and the policy prefers its region.
    let file = |regions: &[&str]| {
        let mut file = TrafficFile::extending(traffic::base(ZONE));
        file.pool("store").raw("flatten = true");
        for region in regions {
            file.endpoint(format!("store-{region}"), region)
                .alias(format!("{region}.k8s.shop.example"));
        }
        file.policy("store");
        file.filter("failover").strings("order", ["iad", "fra"]);
        file.name("store.shop.example", "store").policy("store");
        file.finish()
    };
    let (operator, server) = (&cluster.operator, cluster.nodes[0].dns());
    operator.attempt("rule add-defaults", &[]);
    cluster.apply(&file(&["fra"]));
    operator.retry("record set fra.k8s.shop.example. A 192.0.2.10 --wait", &[]);
    let store = Query::new("store.shop.example.", "A");
    let replaced = cluster.write("replaced.toml", file(&["iad"]));
    let plan = || {
        (0..50).for_each(|_| drop(store.ask(server)));
        operator.attempt("apply --plan -f", &[&replaced])
    };
    wait::until_matches("a refusal", plan, |plan| plan.out.contains("--accept lost-answers"));

    let added =
        operator.run("apply --wait -f", &[&cluster.write("added.toml", file(&["fra", "iad"]))]);
    assert!(
        (added.out.clone() + &added.err).contains("no client is sent to store-iad"),
        "{added:?}"
    );
    assert_eq!(store.ask(server).data(), ["192.0.2.10"]);
    operator.retry("record set iad.k8s.shop.example. A 192.0.2.20 --wait", &[]);
    store.until(server, |response| response.data() == ["192.0.2.20"]);
}
