//! Tests that observers answer like members, switch upstream when a member dies, and start while no member is running.

use crate::steering::geoip;
use crate::traffic::{self, REGIONS, ZONE, www};
use gslb_model::digest::{hex, sha256};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::delay::DelayProxy;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::node::Node;
use gslb_tests::operator::{find, list};
use gslb_tests::registers::for_node;
use gslb_tests::wait;
use serde_json::Value;
use std::net::SocketAddr;
use std::time::Duration;

/// Returns a node's answers for a range of clients, names and types.
fn answers(server: SocketAddr) -> Vec<String> {
    let mut answers = Vec::new();
    let mut ask = |query: Query| {
        let mut answer = query.ask(server);
        // A node that stalled for a few seconds marks its otherwise identical answers as stale. Ignore that mark.
        (answer.extended_error, answer.length) = (None, 0);
        answer.extended_text.clear();
        answers.push(format!("{answer:?}"));
    };
    for number in geoip::numbers_with_one_region().into_iter().step_by(2) {
        for rtype in ["A", "AAAA", "TXT"] {
            ask(Query::new("near.shop.example.", rtype).subnet(&format!("10.{number}.7.0/24")));
        }
    }
    for name in ["shop.example.", "www-static.shop.example.", "none.shop.example.", "no.example."] {
        for rtype in ["A", "SOA", "NS"] {
            ask(Query::new(name, rtype));
            ask(Query::new(name, rtype).tcp());
        }
    }
    answers
}

/// Waits until the node's entry in `status` satisfies `fits`, and returns the entry.
fn wait_for(cluster: &Cluster, node: &Node, label: &str, fits: impl Fn(&Value) -> bool) -> Value {
    let entry = |status: &Value| find(&status["nodes"], "name", &node.name).clone();
    let label = format!("{} to {label}", node.name);
    entry(&cluster.operator.until(&label, "status", |status| fits(&entry(status))))
}

/// Waits until an observer follows one of the nodes in `by`. Returns the names of the nodes that relay the state to the
/// observer, ending with the node that it follows directly.
fn wait_for_upstream(cluster: &Cluster, observer: &Node, by: &[&str]) -> Vec<String> {
    let path = |node: &Value| -> Vec<String> {
        let names = list(&node["report"]["feed"]["path"]).iter();
        names.filter_map(|name| name.as_str().map(str::to_owned)).collect()
    };
    let label = format!("follow one of {by:?}");
    path(&wait_for(cluster, observer, &label, |node| {
        let is_fed = path(node).last().is_some_and(|last| by.contains(&&**last));
        is_fed && node["heard"] == true
    }))
}

fn assert_same_answers(node: &Node, wanted: &[String]) {
    let got = answers(node.dns());
    for (got, wanted) in got.iter().zip(wanted) {
        assert_eq!(got, wanted, "{}", node.name);
    }
}

const NEW_ADDRESS: &str = "198.51.100.9";

/// Returns the usual traffic file with 1 MB of records and 500 pools that cannot be compressed, and with another
/// IPv4 endpoint in `fra`.
fn large_change(servers: &[Endpoint]) -> String {
    let data =
        |n| String::from_iter((0..300).map(|at| hex(&sha256(format!("{n} {at}").as_bytes()))));
    let records = (0..100).map(|n| format!("x{n} 300 TYPE65280 \\\\# 9600 {}\n", data(n)));
    let zone = ZONE
        .replace("www-static", &(String::from_iter(records) + "new 300 A 192.0.2.9\nwww-static"));
    let usual = traffic::with_zone(&zone, servers).replace("web-fra-4", "web-fra-new");
    let mut file = TrafficFile::extending(usual.replace(&REGIONS[0].v4(), NEW_ADDRESS));
    for id in (0..500_u16).map(|n| hex(&sha256(&n.to_be_bytes())[..24])) {
        file.pool(format!("p{id}"));
        file.endpoint(format!("e{id}"), "sin").address("192.0.2.1");
    }
    file.finish()
}

#[test]
fn failover_overtakes_a_large_change_on_a_slow_link() {
    let (setup, servers) = (Setup { nodes: 1, ..Setup::default() }, traffic::servers());
    let mut cluster = Cluster::form(&setup);
    let member = cluster.nodes[0].raft().parse().unwrap();
    let link = DelayProxy::start(cluster.nodes[0].address(), member, Duration::from_millis(5));
    let near = cluster.add_observer("near", &setup, &[link.address().to_string()], &[]);
    let far = cluster.add_observer("far", &setup, &[near.raft()], &[]);
    cluster.apply(&traffic::file(&servers));
    cluster.operator.run("dnssec enable shop.example --wait --reason test", &[]);
    wait_for_upstream(&cluster, &far, &["near"]);
    cluster.operator.run("drain web-fra-4 --for 1h --reason test --wait", &[]);
    let is_signed_for = |region: usize| {
        move |answer: &Response| {
            answer.data().contains(&REGIONS[region].v4())
                && answer.answers.iter().any(|record| record.contains("RRSIG"))
        }
    };
    let (www, new) = (www().dnssec(), Query::new("new.shop.example.", "A"));
    www.until(far.dns(), is_signed_for(1));

    // At this rate, the change would take 200 s.
    link.limit(Some(5_000));
    let file = cluster.write("large.toml", large_change(&servers));
    cluster.operator.run("apply --yes -f", &[&file]);
    let output = cluster.operator.run("drain iad --for 1h --reason test --wait", &[]).out;
    assert!(output.contains("near") && output.contains("far"), "{output}");
    // The members have dropped the drain of the removed endpoint, but the observers still have that endpoint.
    for observer in [&near, &far] {
        let answer = www.ask(observer.dns());
        assert!(is_signed_for(2)(&answer), "{answer:?}");
    }
    cluster.operator.run("clear iad --wait", &[]);
    servers[1].answer_with(500);
    for observer in [&near, &far] {
        www.until(observer.dns(), is_signed_for(2));
        assert!(new.ask(observer.dns()).answers.is_empty(), "the large change is still on its way");
    }
    cluster.operator.wait_for("status --wide", "its health, drains and weights are current");

    link.limit(None);
    for observer in [&near, &far] {
        new.until(observer.dns(), |answer| !answer.answers.is_empty());
        www.until(observer.dns(), |answer| answer.data().contains(&NEW_ADDRESS.to_owned()));
    }
}

/// Checks that `status` soon warns about a frozen observer instead of treating its last report as current.
fn frozen_observer_is_reported(cluster: &Cluster, observer: &mut Node) {
    observer.process().signal("STOP");
    cluster.operator.until("status to name the frozen observer", "status", |status| {
        status["warnings"].to_string().contains(&observer.name)
    });
    observer.process().signal("CONT");
}

/// Checks that, with all members down, observers keep answering, mark their answers as stale, and restart from their
/// stored state.
fn observers_work_without_members(cluster: &mut Cluster, mut observers: [Node; 2]) {
    let query = Query::new("near.shop.example.", "A").subnet("10.3.7.0/24");
    let before = query.ask(cluster.nodes[1].dns());
    for node in &mut cluster.nodes[1..] {
        node.kill();
    }
    for observer in &mut observers {
        let (answer, code) = (query.ask(observer.dns()), observer.stop());
        assert_eq!((answer.answers, code), (before.answers.clone(), Some(0)), "{}", observer.log());
        observer.start();
    }
    for observer in &observers {
        // The answer comes from the stored state and has the extended error "stale answer".
        let answer = query.until(observer.dns(), |answer| answer.extended_error == Some(3));
        assert_eq!(
            (answer.answers, answer.subnet),
            (before.answers.clone(), before.subnet.clone())
        );
    }
}

mod smoke {
    use super::*;

    #[test]
    fn observers_answer_like_members_and_survive_outages() {
        let (setup, mut cluster) = (Setup::default(), Cluster::form(&Setup::default()));
        cluster.apply(&traffic::file(&[]));
        let members: Vec<String> = cluster.nodes.iter().map(Node::raft).collect();
        // Observer `near` gets its GeoIP data from the members, observer `far` follows `near`, and observer `edge` has
        // local GeoIP files.
        let near = cluster.add_observer("near", &setup, &members, &[]);
        let far = cluster.add_observer("far", &setup, &[near.raft()], &[]);
        let mut edge = cluster.add_observer("edge", &setup, &members[1..], &setup.geoip_files);
        // `audit verify` checks only the members and does not wait for observers.
        cluster.operator.run("audit verify", &[]);
        let fed_by = wait_for_upstream(&cluster, &near, &["n1"]);
        let path = wait_for_upstream(&cluster, &far, &["near"]);
        assert_eq!(path, [&fed_by[..], &["near".to_owned()]].concat());
        wait_for_upstream(&cluster, &edge, &["n2", "n3"]);
        let nodes = &cluster.operator.json("status")["nodes"];
        let edition = &find(nodes, "name", "n1")["report"]["places"]["id"];
        for observer in [&near, &far, &edge] {
            wait_for(&cluster, observer, "have the members' GeoIP data", |node| {
                node["report"]["places"]["id"] == *edition
            });
            assert!(
                observer.get("/readyz").1.contains("[+]feed ok"),
                "{:?}",
                observer.get("/readyz")
            );
        }
        let listed = cluster.operator.json("node list").to_string();
        assert!(listed.contains("\"observer\""), "{listed}");

        // When a change with --wait returns, all observers serve it and give the same answers.
        let command = "force fra down --for 5m --reason test --wait";
        let output = cluster.operator.run(command, &[]).out;
        for name in ["n1", "near", "far", "edge"] {
            assert!(output.contains("served by") && output.contains(name), "{output}");
        }
        let wanted = answers(cluster.nodes[0].dns());
        assert!(!wanted.iter().any(|answer| answer.contains(&REGIONS[0].v4())), "fra is out");
        for observer in [&near, &far, &edge] {
            assert_same_answers(observer, &wanted);
        }

        frozen_observer_is_reported(&cluster, &mut edge);

        // An observer refuses changes, which only members accept.
        let only = for_node(&cluster, &near);
        let refused = only.attempt("set-weight fra 3", &[]);
        assert!(refused.code == 1 && refused.err.contains("observer"), "{refused:?}");
        let status = only.json("status");
        assert_eq!(status["asked"], find(&status["nodes"], "name", "near")["id"]);

        // When its upstream member dies, the observer switches to another member.
        let dead = cluster.nodes.iter().position(|node| node.name == fed_by[0]).unwrap();
        cluster.nodes[dead].kill();
        let others = cluster.nodes.iter().map(|node| &*node.name).filter(|name| *name != fed_by[0]);
        wait_for_upstream(&cluster, &near, &others.collect::<Vec<_>>());
        // Move the dead node to index 0, so that the following code queries live nodes.
        cluster.nodes.swap(0, dead);
        cluster.operator.run("clear fra --wait", &[]);
        let wanted = answers(cluster.nodes[1].dns());
        assert!(wanted.iter().any(|answer| answer.contains(&REGIONS[0].v4())), "fra is back");
        for observer in [&near, &far, &edge] {
            wait::until("the same answers", || {
                let got = answers(observer.dns());
                let other = got.into_iter().zip(&wanted).find(|(got, wanted)| got != *wanted);
                other.map_or(Ok(()), |other| Err(format!("{}: {other:?}", observer.name)))
            });
        }

        // With `when_stale = "servfail"`, a node returns SERVFAIL while its state is stale. Even so, a restarted observer
        // must answer its first query normally.
        edge.restart_with_dns("when_stale = \"servfail\"");
        let first = Query::new("near.shop.example.", "A").until(edge.dns(), |_| true);
        assert_eq!((&*first.rcode, first.extended_error), ("NOERROR", None), "{first:?}");

        // Members refuse a removed observer, but it keeps answering DNS queries.
        cluster.operator.run("node remove edge", &[]);
        let is_refused = |log: &String| log.contains("was removed");
        wait::until_matches("the removed observer to be refused", || edge.log(), is_refused);
        assert_same_answers(&edge, &wanted);
        edge.kill();

        observers_work_without_members(&mut cluster, [near, far]);
    }
}
