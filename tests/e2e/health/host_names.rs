//! Tests endpoints that are given by host name, such as cloud load balancers. The nodes resolve, serve and probe their
//! addresses.

use gslb_test_traffic::TrafficFile;
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::traffic::ZONE;
use gslb_tests::{loopback, wait};
use std::net::{IpAddr, SocketAddr};

/// Returns the cloud provider's zone, with the given records for its load balancer.
fn provider(serial: u32, records: &[String]) -> String {
    let records: String = records.iter().map(|record| format!("lb.fra 1 {record}\n")).collect();
    provider_zone(serial, &records)
}

fn provider_zone(serial: u32, records: &str) -> String {
    let mut file = TrafficFile::default();
    file.zone("cloud.example").records(format!(
        "@ 300 SOA ns host {serial} 7200 900 86400 1\n@ 300 NS ns\nns 300 A 192.0.2.53\n{records}"
    ));
    file.finish()
}

/// Returns a traffic file whose endpoints in region `fra` are aliases of the load balancer. The zone apex and `www` use
/// a pool with only an alias. The name `app` uses a probed pool that also has an address in region `iad`.
fn shop(port: u16, iad: SocketAddr) -> String {
    let mut file = TrafficFile::extending(ZONE);
    file.region("fra");
    file.region("iad");
    file.monitor("http", "http")
        .value("port", port)
        .interval("500ms")
        .rise(1)
        .fall(2)
        .cooldown("0ms");
    file.policy("home");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.pool("lb");
    file.endpoint("lb-fra", "fra").string("alias", "lb.fra.cloud.example");
    file.pool("probed").monitor("http").string("brake", "off");
    file.endpoint("p-fra", "fra").string("alias", "lb.fra.cloud.example");
    file.endpoint("p-iad", "iad").address("198.51.100.2").probe(iad);
    file.name("shop.example", "lb");
    file.name("www.shop.example", "lb");
    file.name("app.shop.example", "probed").policy("home");
    file.finish()
}

fn gives(address: IpAddr) -> impl Fn(&Response) -> bool {
    move |answer| answer.data() == [address.to_string()]
}

#[test]
fn alias_endpoint_follows_its_host_name() {
    let elsewhere = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let (old, new) = (loopback::fresh(), loopback::fresh());
    elsewhere.apply(&provider(1, &[format!("A {old}")]));
    let cluster = Cluster::with_resolver(&["n1", "n2", "n3"], elsewhere.nodes[0].dns());
    let balancer = Endpoint::start(old);
    let iad = Endpoint::start(loopback::fresh());
    cluster.apply(&shop(balancer.address().port(), iad.address()));
    let query = |name: &str, rtype: &str| Query::new(name, rtype);
    let apex = query("shop.example.", "A");
    cluster.wait_for_answer(&[0, 1, 2], &apex, gives(old));
    let without = query("shop.example.", "AAAA").ask(cluster.nodes[0].dns());
    assert_eq!((without.rcode.as_str(), without.data().len()), ("NOERROR", 0), "{without:?}");
    let alias = query("www.shop.example.", "A").ask(cluster.nodes[1].dns());
    assert_eq!(
        alias.data(),
        ["lb.fra.cloud.example."],
        "below the apex, the answer must be a CNAME"
    );
    let app = query("app.shop.example.", "A");
    cluster.wait_for_answer(&[0, 1, 2], &app, gives(old));

    // Probes resolve the host name, and clients go to the other region while the balancer is down.
    balancer.answer_with(503);
    cluster.wait_for_answer(&[0, 1, 2], &app, gives("198.51.100.2".parse().unwrap()));
    balancer.answer_with(200);
    cluster.wait_for_answer(&[0, 1, 2], &app, gives(old));

    // All of the balancer's addresses change at once.
    elsewhere.apply(&provider(2, &[format!("A {new}"), "AAAA 2001:db8::7".to_owned()]));
    wait::until_true("the new address to be served", || {
        let answer = apex.ask(cluster.nodes[2].dns());
        assert_eq!(answer.rcode, "NOERROR");
        assert!(!answer.data().is_empty(), "a query went unanswered");
        answer.data().contains(&new.to_string())
    });
    let v6 = query("shop.example.", "AAAA");
    cluster.wait_for_answer(&[0, 1, 2], &v6, gives("2001:db8::7".parse().unwrap()));

    // Once the host name no longer exists, its old addresses are dropped, because they may have been reassigned.
    let without = elsewhere.write("without.toml", provider(3, &[]));
    elsewhere.operator.run("apply --override-safety --reason test --wait -f", &[&without]);
    cluster.wait_for_answer(&[0, 1, 2], &app, gives("198.51.100.2".parse().unwrap()));
    cluster.wait_for_answer(&[0, 1, 2], &apex, |answer| answer.rcode == "SERVFAIL");
    let explanation = cluster.operator.run("explain shop.example --client 10.2.0.1", &[]).out;
    assert!(explanation.contains("no address of lb.fra.cloud.example. is known"), "{explanation}");
    let status = cluster.operator.run("status --wide", &[]).out;
    assert!(status.contains("(it does not exist): no client is sent to lb-fra, p-fra"), "{status}");
    wait::until_true("the probes to report NXDOMAIN", || {
        cluster.operator.run("health", &[]).out.contains("does not exist (NXDOMAIN)")
    });
}

#[test]
fn clients_leave_a_deleted_host_name_that_has_no_monitor() {
    let elsewhere = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let (fra, iad) = ("lb.fra 1 A 198.51.100.1\n", "lb.iad 1 A 198.51.100.2\n");
    elsewhere.apply(&provider_zone(1, &format!("{fra}{iad}")));
    let cluster = Cluster::with_resolver(&["n1", "n2", "n3"], elsewhere.nodes[0].dns());

    let mut file = TrafficFile::extending(ZONE);
    file.region("fra");
    file.region("iad");
    file.policy("home");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.pool("lb");
    file.endpoint("lb-fra", "fra").alias("lb.fra.cloud.example");
    file.endpoint("lb-iad", "iad").alias("lb.iad.cloud.example");
    file.name("www.shop.example", "lb").policy("home");
    cluster.apply(&file.finish());
    let www = Query::new("www.shop.example.", "A");
    let wait_for_target = |target: &str| {
        cluster.wait_for_answer(&[0, 1, 2], &www, |answer| answer.data() == [target]);
    };
    wait_for_target("lb.fra.cloud.example.");

    wait::until_true("the members to find the host name", || {
        let is_found =
            |line: &str| line.contains("a CNAME target exists") && line.contains("lb.fra.cloud");
        cluster.nodes.iter().any(|node| node.log().lines().any(is_found))
    });
    let without = elsewhere.write("without.toml", provider_zone(2, iad));
    elsewhere.operator.run("apply --override-safety --reason test --wait -f", &[&without]);
    wait_for_target("lb.iad.cloud.example.");
    cluster.operator.wait_for("status --wide", "the host name of lb-fra, no longer exists");

    elsewhere.apply(&provider_zone(3, &format!("{fra}{iad}")));
    wait_for_target("lb.fra.cloud.example.");
}

#[test]
fn changed_host_name_is_served_only_once_it_resolves() {
    let elsewhere = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let [blue, green, late] = [(); 3].map(|()| loopback::fresh());
    let records = format!("lb.fra 1 A {blue}\ngreen.fra 1 A {green}\n");
    elsewhere.apply(&provider_zone(1, &records));
    let mut cluster = Cluster::with_resolver(&["n1", "n2", "n3"], elsewhere.nodes[0].dns());
    let upstream = [cluster.nodes[0].raft()];
    let observer = cluster.add_observer("o1", &Setup::default(), &upstream, &[]);
    let balancer = Endpoint::start(blue);
    let port = balancer.address().port();
    let others = [green, late].map(|ip| Endpoint::start_at((ip, port).into()));
    let iad = Endpoint::start(loopback::fresh());
    let file = |label: &str| {
        let text = shop(port, iad.address());
        cluster.write("next.toml", text.replace("lb.fra.cloud", &format!("{label}.fra.cloud")))
    };
    let operator = &cluster.operator;
    let (apex, app) = (Query::new("shop.example.", "A"), Query::new("app.shop.example.", "A"));
    let assert_serves = |address: IpAddr, label: &str| {
        for node in cluster.nodes.iter().chain([&observer]) {
            for query in [&apex, &app] {
                assert_eq!(query.ask(node.dns()).data(), [address.to_string()], "{}", node.name);
            }
            let cname = Query::new("www.shop.example.", "A").ask(node.dns()).data();
            assert_eq!(cname, [format!("{label}.fra.cloud.example.")], "{}", node.name);
        }
    };
    operator.run("apply --wait -f", &[&file("lb")]);
    operator.run("dnssec enable shop.example --wait --reason test", &[]);
    apex.until(observer.dns(), gives(blue));
    assert_serves(blue, "lb");

    // The new addresses are served when `--wait` returns, and so are the old ones after an undo.
    operator.run("apply --wait -f", &[&file("green")]);
    assert_serves(green, "green");
    operator.run("undo --wait", &[]);
    assert_serves(blue, "lb");

    // With a name that does not exist, the endpoints follow the old name and its health.
    let reply = operator.run("apply --wait --no-probe -f", &[&file("late")]);
    let warning = "until the name resolves, the endpoint follows lb.fra.cloud.example.";
    assert!(format!("{}{}", reply.out, reply.err).contains(warning), "{reply:?}");
    assert_serves(blue, "lb");
    operator.wait_for("status --wide", warning);
    let signed = apex.clone().dnssec().ask(observer.dns());
    assert!(signed.answers.iter().any(|record| record.contains(" RRSIG ")), "{signed:?}");
    balancer.answer_with(503);
    app.until(observer.dns(), gives("198.51.100.2".parse().unwrap()));
    balancer.answer_with(200);
    app.until(observer.dns(), gives(blue));

    elsewhere.apply(&provider_zone(2, &format!("{records}late.fra 1 A {late}\n")));
    for node in cluster.nodes.iter().chain([&observer]) {
        wait::until_true("the new name to be served", || {
            let answer = apex.ask(node.dns());
            assert!(gives(blue)(&answer) || gives(late)(&answer), "{answer:?}");
            gives(late)(&answer)
        });
    }
    assert_serves(late, "late");
    wait::until_true("the new name to be probed", || others[1].requests() > 0);
    assert!(!operator.run("status --wide", &[]).out.contains("the endpoint follows"));
}
