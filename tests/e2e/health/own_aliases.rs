//! Tests aliases to the cluster's own steered names and dynamic records.

use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::traffic::ZONE;
use gslb_tests::{loopback, wait};
use std::collections::BTreeSet;
use std::net::{IpAddr, SocketAddr};

/// Returns a traffic file in which `eu` and `us` are steered names with one server each. `www` has a CNAME to one of
/// them, and `flat` has its addresses. `app` follows two dynamic records.
fn traffic_file(eu: SocketAddr, us: SocketAddr) -> String {
    let mut file = TrafficFile::extending(ZONE);
    file.region("fra");
    file.region("iad");
    file.monitor("http", "http")
        .value("port", eu.port())
        .interval("500ms")
        .rise(1)
        .fall(2)
        .cooldown("0ms")
        .string("degrade", "off");
    file.policy("home");
    file.filter("failover").strings("order", ["fra", "iad"]);
    for (id, region, server) in [("eu", "fra", eu), ("us", "iad", us)] {
        file.pool(id).monitor("http");
        file.endpoint(format!("{id}-1"), region).address(server.ip());
        file.name(format!("{id}.shop.example"), id);
    }
    for (id, settings, labels) in [
        ("www", "", ["eu", "us"]),
        ("flat", "flatten = true", ["eu", "us"]),
        ("app", "flatten = true\nmonitor = \"http\"\nbrake = \"off\"", ["fra.k8s", "iad.k8s"]),
    ] {
        file.pool(id).raw(settings);
        for (region, label) in ["fra", "iad"].into_iter().zip(labels) {
            file.endpoint(format!("{id}-{region}"), region).alias(format!("{label}.shop.example"));
        }
        file.name(format!("{id}.shop.example"), id).policy("home");
    }
    file.finish()
}

/// A cluster with an observer, and the servers in `fra` and `iad`.
struct Scene {
    cluster: Cluster,
    /// A member and the observer.
    dns: [SocketAddr; 2],
    fra: Endpoint,
    iad: Endpoint,
}

impl Scene {
    /// Waits until the first record of a name has this data on the member and the observer.
    fn wait_for(&self, label: &str, data: &dyn ToString) {
        let query = Query::new(&format!("{label}.shop.example."), "A");
        for dns in self.dns {
            query.until(dns, |answer| answer.data().first() == Some(&data.to_string()));
        }
    }

    fn set(&self, region: &str, addresses: &[IpAddr]) {
        let addresses: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        let command =
            format!("record set {region}.k8s.shop.example A {} --wait", addresses.join(" "));
        self.cluster.operator.run(&command, &[]);
    }

    fn follows_dynamic_records(&self) {
        let (fra, iad, operator) = (self.fra.address(), self.iad.address(), &self.cluster.operator);
        self.set("iad", &[iad.ip()]);
        self.wait_for("app", &iad.ip());
        self.set("fra", &[fra.ip()]);
        self.wait_for("app", &fra.ip());

        let (dead, app) = (loopback::fresh(), Query::new("app.shop.example.", "A"));
        self.set("fra", &[dead]);
        wait::until_true("the failover", || {
            let data = app.ask(self.dns[0]).data();
            assert_ne!(data, [dead.to_string()], "a dead replacement was served");
            data == [iad.ip().to_string()]
        });

        operator.run("record remove iad.k8s.shop.example A --wait --accept lost-answers", &[]);
        operator.wait_for("status --wide", "endpoint app-iad still serves deleted addresses");
        self.wait_for("app", &iad.ip());
        self.set("fra", &[fra.ip()]);
        self.wait_for("app", &fra.ip());
        assert!(!operator.run("status --wide", &[]).out.contains("deleted addresses"));
    }

    /// Checks that all addresses of a large record are probed and served.
    fn follows_a_large_record(&self) {
        let addresses: Vec<IpAddr> = (0..20).map(|_| loopback::fresh()).collect();
        let port = self.fra.address().port();
        let _servers =
            Vec::from_iter(addresses.iter().map(|ip| Endpoint::start_at((*ip, port).into())));
        self.set("fra", &addresses);
        let expected: BTreeSet<String> = addresses.iter().map(ToString::to_string).collect();
        let app = Query::new("app.shop.example.", "A");
        wait::until_true("all new addresses to be served", || {
            (0..100).flat_map(|_| app.ask(self.dns[0]).data()).collect::<BTreeSet<_>>() == expected
        });
    }

    fn nested_names_go_to(&self, label: &str, server: &Endpoint) {
        self.wait_for("www", &format!("{label}.shop.example."));
        self.wait_for("flat", &server.address().ip());
    }
}

#[test]
fn aliases_follow_dynamic_records_and_steered_names() {
    let mut cluster = Cluster::form(&Setup::default());
    let upstream = [cluster.nodes[0].raft()];
    let observer = cluster.add_observer("o1", &Setup::default(), &upstream, &[]);
    let fra = Endpoint::start(loopback::fresh());
    let iad = Endpoint::start_at((loopback::fresh(), fra.address().port()).into());
    cluster.apply(&traffic_file(fra.address(), iad.address()));
    let dns = [cluster.nodes[0].dns(), observer.dns()];
    let scene = Scene { cluster, dns, fra, iad };
    scene.follows_dynamic_records();
    scene.follows_a_large_record();

    scene.nested_names_go_to("eu", &scene.fra);
    scene.fra.answer_with(503);
    scene.nested_names_go_to("us", &scene.iad);
    for command in ["health", "status --json"] {
        scene.cluster.operator.wait_for(command, "its steered name has no healthy endpoint");
    }
    scene
        .cluster
        .operator
        .wait_for("explain www.shop.example --client DE --json", "; at us.shop.example");
    scene.fra.answer_with(200);
    scene.nested_names_go_to("eu", &scene.fra);
}
