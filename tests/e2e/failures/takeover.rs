//! Tests a cluster in two sites that loses the larger one: `n1` and `n2` fail together, and `n3` takes over.

use crate::dns::resolver::unbound;
use crate::failures::crashes::Load;
use crate::traffic::{self, steers_to, www};
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::operator::{CommandOutput, Operator, find, list};
use gslb_tests::process::Process;
use gslb_tests::registers::{for_node, only};
use gslb_tests::{loopback, programs, wait};
use serde_json::{Value, json};
use std::net::SocketAddr;
use std::time::Duration;

const TAKE_OVER: &str = "cluster take-over --reason INC-45 --confirm lab --json";
/// The index of `n3`, the only node of the smaller site.
const SURVIVOR: usize = 2;
/// A client repeats a query that times out, because Unbound drops its reply if dead name servers delay it for 1.9 s.
/// Unbound picks name servers at random, and doubles its timeout for each dead one, so the attempts together last the
/// 10 s for which glibc waits. An error response is never repeated.
pub(crate) const STUB_ATTEMPTS: u32 = 5;
const STUB_TIMEOUT: Duration = Duration::from_secs(2);

/// Kills the larger site, and lets `n3` take over.
pub(crate) fn take_over_with_last_node(cluster: &mut Cluster) {
    cluster.nodes[..SURVIVOR].iter_mut().for_each(Node::kill);
    only(cluster, SURVIVOR).retry(TAKE_OVER, &[]);
}

/// Starts the larger site while `n3` is down, runs `commands` there, and starts `n3` again.
pub(crate) fn return_with_changes(cluster: &mut Cluster, commands: &[&str]) {
    cluster.nodes[SURVIVOR].kill();
    cluster.nodes[..SURVIVOR].iter_mut().for_each(Node::start);
    for command in commands {
        only(cluster, 0).retry(command, &[]);
    }
    cluster.nodes[SURVIVOR].start();
}

#[track_caller]
pub(crate) fn assert_refused(output: &CommandOutput, code: &str) {
    assert!(output.code != 0 && output.err.contains(&format!("\"{code}\"")), "{output:?}");
}

/// Returns the warning of a status that has the code `code`.
fn warning<'s>(status: &'s Value, code: &str) -> Option<&'s str> {
    let position = list(&status["codes"]).iter().position(|listed| listed == code)?;
    status["warnings"][position].as_str()
}

fn serial(node: &Node) -> u32 {
    let soa = Query::new("shop.example.", "SOA").ask(node.dns()).data().concat();
    soa.split_whitespace().nth(2).unwrap().parse().unwrap()
}

/// Starts a validating Unbound that caches nothing and has every member as a name server of the zone.
pub(crate) fn validating_resolver(cluster: &Cluster) -> (Process, SocketAddr) {
    let anchor = cluster.operator.run("dnssec ds shop.example --dnskey", &[]).out;
    cluster.write("anchor.key", anchor);
    let server = "  val-log-level: 2\n  module-config: \"validator iterator\"\n\
                  \x20 trust-anchor-file: \"anchor.key\"\n  cache-max-ttl: 0\n";
    let stub = |node: &Node| format!("  stub-addr: {}@{}\n", node.address(), node.dns().port());
    let stubs: String = cluster.nodes.iter().map(stub).collect();
    let address = SocketAddr::new(loopback::fresh(), 5300);
    let zones = format!("stub-zone:\n  name: \"shop.example\"\n{stubs}");
    (unbound(cluster.directory(), address, server, &zones), address)
}

/// Builds a lookup with the timeout of a stub resolver.
pub(crate) fn lookup(_: u64) -> Query {
    www().recursive().dnssec().within(STUB_TIMEOUT)
}

/// Returns whether a response holds one address and its signature.
pub(crate) fn is_signed_answer(_: u64, response: &Response) -> bool {
    response.rcode == "NOERROR" && response.answers.len() == 2
}

#[test]
fn smaller_site_drains_takes_over_and_is_rejoined_without_a_failed_lookup() {
    programs::need(&["unbound"]);
    let (mut cluster, servers) = traffic::probed(3);
    let (setup, members) = (Setup::default(), Vec::from_iter(cluster.nodes.iter().map(Node::raft)));
    let edge = cluster.add_observer("edge", &setup, &members, &setup.geoip_files);
    www().until(edge.dns(), steers_to(0));
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let (_unbound, resolver) = validating_resolver(&cluster);
    lookup(0).until(resolver, |response| is_signed_answer(0, response));
    let unsigned = www().recursive().within(STUB_TIMEOUT);
    let lookups = Load::with_queries(&[resolver], STUB_ATTEMPTS, lookup, is_signed_answer);
    let direct = Load::start(&[cluster.nodes[SURVIVOR].dns(), edge.dns()]);
    assert_refused(&cluster.operator.attempt(TAKE_OVER, &[]), "quorum_reachable");

    cluster.nodes[..SURVIVOR].iter_mut().for_each(Node::kill);
    cluster.operator.run("drain fra --emergency --for 1h --reason INC-45", &[]);
    www().until(cluster.nodes[SURVIVOR].dns(), steers_to(1));
    www().until(edge.dns(), steers_to(1));
    unsigned.until(resolver, steers_to(1));

    take_over_after_plan(&cluster.operator);
    assert!(cluster.nodes[SURVIVOR].get("/metrics").1.contains("gslb_key_rollovers_paused 1"));
    let before = serial(&cluster.nodes[SURVIVOR]);
    cluster.apply(&traffic::file(&servers).replace("192.0.2.80", "192.0.2.81"));
    let has_new_record = |server: SocketAddr| {
        let query = Query::new("www-static.shop.example.", "A");
        query.until(server, |response| response.data() == ["192.0.2.81"]);
    };
    has_new_record(edge.dns());
    assert!(serial(&cluster.nodes[SURVIVOR]) > before);
    // The survivor commits health alone: `fra` stays drained, so the failure of `iad` sends clients to `sin`.
    servers[1].answer_with(500);
    www().until(edge.dns(), steers_to(2));
    servers[1].answer_with(200);
    www().until(edge.dns(), steers_to(1));

    let before = serial(&cluster.nodes[SURVIVOR]);
    cluster.nodes[..SURVIVOR].iter_mut().for_each(Node::start);
    cluster.wait_for_voters();
    cluster.nodes.iter().for_each(|node| has_new_record(node.dns()));
    cluster.wait_for_answer(&[0, 1, 2], &www(), steers_to(1));
    let cleared = cluster.operator.json("clear fra --wait");
    assert!(cleared["revision"].as_str().unwrap().starts_with("1."), "{cleared}");
    assert!(cluster.nodes.iter().all(|node| serial(node) > before));
    unsigned.until(resolver, steers_to(0));
    for operator in [&cluster.operator, &for_node(&cluster, &edge)] {
        operator.until("the warnings to end", "status", |status| status["warnings"] == json!([]));
    }
    assert_eq!(cluster.operator.json("dnssec status")["rollovers_paused"], Value::Null);
    lookups.assert_all_answered(20);
    direct.assert_all_answered(100);
}

/// Checks that neither a plan nor a wrong name changes anything, then takes over and checks the reports.
fn take_over_after_plan(operator: &Operator) {
    let plan = operator.until("a plan", "cluster take-over --plan", |plan| plan["done"] == false);
    assert_eq!(
        (&plan["lost"], &plan["survivors"][0]["name"]),
        (&json!(["n1", "n2"]), &json!("n3"))
    );
    for confirm in ["", "--confirm prod"] {
        let line = format!("cluster take-over --reason INC-45 --json {confirm}");
        assert_refused(&operator.attempt(&line, &[]), "usage");
    }
    assert_eq!(operator.json("cluster takeovers")["takeovers"], json!([]));

    let done = operator.run(TAKE_OVER, &[]).json();
    assert!(done["done"] == true && done["revision"].as_str().unwrap().starts_with("1."), "{done}");
    let status = operator.json("status --consistency linearizable");
    let lost = warning(&status, "lost_nodes").unwrap_or_else(|| panic!("{status}"));
    assert!(lost.contains("n1, n2") && lost.contains("rollovers are paused"), "{lost}");
    assert_eq!(find(&status["nodes"], "name", "n1")["member"], "lost");
    assert!(operator.run("node list", &[]).out.contains("lost"));
    assert_eq!(operator.json("dnssec status")["rollovers_paused"], true);
    assert_eq!(operator.json("cluster takeovers")["takeovers"][0]["reason"], "INC-45");
    assert_refused(&operator.attempt(TAKE_OVER, &[]), "quorum_reachable");
}

#[test]
fn split_cluster_is_critical_until_an_admin_chooses_a_side() {
    let mut cluster = traffic::cluster(3);
    let (larger, smaller) = (only(&cluster, 0), only(&cluster, SURVIVOR));
    cluster.operator.run("token add robot --role operator --for 1d", &[]);
    assert_refused(&smaller.attempt("cluster choose n3 --plan --json", &[]), "conflict");
    take_over_with_last_node(&mut cluster);
    smaller.run("drain fra --for 1h --reason INC-45", &[]);
    return_with_changes(&mut cluster, &["set-weight iad 7 --reason CHG-9", "token remove robot"]);

    for operator in [&larger, &smaller] {
        operator.wait_for("status --check", "GSLB CRITICAL - The cluster is split");
        assert_eq!(operator.attempt("status --check", &[]).code, 2);
    }
    cluster.wait_for_answer(&[0, 1], &www(), steers_to(0));
    cluster.wait_for_answer(&[SURVIVOR], &www(), steers_to(1));
    let load = Load::start(&Vec::from_iter(cluster.nodes.iter().map(Node::dns)));
    // The higher revision of `n3` must not pass for a change that only the larger site has.
    let unserved = larger.attempt("set-weight sin 5 --wait --timeout 1s", &[]);
    assert!(unserved.out.contains("the cluster is split: only the side of n1"), "{unserved:?}");
    assert!(unserved.code == 1 && (unserved.out + &unserved.err).contains("n3"));
    // `node add` contacts the server of its context file. Only the side of `n3` assigns IDs from a new block.
    let (host, out) = (loopback::fresh(), cluster.directory().join("late"));
    let add = format!("node add late --observer --feed {host}:1 --api {host}:2 --json --out");
    assert!(smaller.run(&add, &[out.to_str().unwrap()]).json()["id"].as_u64() > Some(1_000));
    let plan = smaller.run("cluster choose n1 --plan", &[]).out;
    assert!(plan.contains("gives way: n3") && plan.contains("drain region fra"), "{plan}");
    assert_refused(&smaller.attempt("cluster choose n9 --plan --json", &[]), "not_found");
    assert_refused(&larger.attempt("cluster choose n3 --reason INC-45 --json", &[]), "usage");

    let chosen = larger.json("cluster choose n3 --reason INC-45 --confirm lab");
    assert_eq!((&chosen["stays"], &chosen["gives_way"]), (&json!(["n3"]), &json!(["n1", "n2"])));
    let listed = smaller.until("both nodes to rejoin", "cluster takeovers", |listed| {
        listed["lost"] == json!([]) && list(&listed["discarded"]).len() == 2
    });
    // The node that rejoins first lists the changes of its side.
    let first = &listed["discarded"][0]["changes"];
    assert_eq!(find(first, "reason", "CHG-9")["change"], "set-weight iad 7", "{listed}");
    for saved in list(&listed["discarded"]) {
        let inspected = smaller.run("snapshot inspect", &[saved["file"].as_str().unwrap()]).out;
        assert!(inspected.contains("lab"), "{inspected}");
    }
    cluster.wait_for_voters();
    cluster.wait_for_answer(&[0, 1, 2], &www(), steers_to(1));
    let status = larger.until("the split to end", "status", |status| {
        warning(status, "cluster_split").is_none() && warning(status, "discarded_changes").is_some()
    });
    assert_eq!(find(&status["regions"], "id", "iad")["weight"], 30);
    assert!(!larger.run("token list", &[]).out.contains("robot"), "a revocation must remain");
    wait::until_true("the chosen side to accept changes", || {
        larger.attempt("clear fra --wait", &[]).code == 0
    });
    cluster.wait_for_answer(&[0, 1, 2], &www(), steers_to(0));
    load.assert_all_answered(100);
}
