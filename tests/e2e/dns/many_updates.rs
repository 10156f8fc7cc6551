//! Tests a series of DNS updates to a signed zone. Each update compiles a few names, and occasionally all names are
//! recompiled.

use crate::traffic;
use crate::updates::update;
use gslb_tests::client::Query;
use gslb_tests::cluster::Setup;
use gslb_tests::node::Node;
use gslb_tests::operator::CommandOutput;
use gslb_tests::{programs, wait};
use std::process::Command;

#[test]
fn answers_validate_before_and_after_full_recompile() {
    programs::need(&["nsupdate", "delv"]);
    let mut cluster = traffic::cluster(1);
    let from = [cluster.nodes[0].raft()];
    let observer = cluster.add_observer("o1", &Setup::default(), &from, &[]);
    cluster.operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
    let anchor = cluster.operator.run("dnssec ds shop.example --dnskey", &[]).out;
    let anchor = anchor.split_whitespace().last().unwrap();
    let anchors = format!("trust-anchors {{ shop.example. static-key 257 3 13 \"{anchor}\"; }};");
    let anchors = cluster.write("anchors", anchors);
    let key = cluster.write("key", cluster.operator.run("key add k --zone shop.example", &[]).out);
    let send = |lines: &str| {
        let (done, output) = update(&cluster, 0, key.as_ref(), lines);
        assert!(done, "{output}");
    };
    let wait_until_served = |node: &Node, label: &str| {
        let query = Query::new(&format!("{label}.shop.example."), "A");
        query.until(node.dns(), |answer| !answer.answers.is_empty());
    };
    let all_validate = |newest: &str| {
        for node in [&cluster.nodes[0], &observer] {
            wait_until_served(node, newest);
            for (label, rtype) in [(newest, "A"), ("alias", "AAAA"), ("n5x", "A")] {
                let mut delv = Command::new(programs::find("delv").unwrap());
                delv.args([
                    "-a",
                    &anchors,
                    "+root=shop.example",
                    "-p",
                    &node.dns().port().to_string(),
                ]);
                delv.args([
                    &format!("@{}", node.address()),
                    &format!("{label}.shop.example."),
                    rtype,
                ]);
                let CommandOutput { out, err, .. } =
                    CommandOutput::from_output(&delv.output().unwrap());
                assert!(
                    out.contains("fully validated") && !err.contains("trust"),
                    "{label}: {out}{err}"
                );
            }
        }
    };
    let add = |label: &str| format!("update add {label}.shop.example. 60 A 192.0.2.1\n");

    send("update add alias.shop.example. 60 CNAME ns1.shop.example.");
    let each: Vec<String> = (0..20).map(|number| add(&format!("n{number}"))).collect();
    send(&each.join("send\n"));
    all_validate("n19");
    let denied = Query::new("alias.shop.example.", "AAAA").ask(cluster.nodes[0].dns());
    assert!(
        denied.authorities[0].contains(" 22 7200 "),
        "the SOA must have the current serial: {denied:?}"
    );

    // Force a full recompilation by adding more than 1,024 names in small batches. Up to that number, updated names are
    // compiled into a small separate table on top of the main name table. A batch also changes the NSEC3 record before
    // each of its names, and a large one would be compiled fully at once.
    for round in 0..12 {
        send(&(0..100).map(|number| add(&format!("r{round}-{number}"))).collect::<String>());
        wait_until_served(&cluster.nodes[0], &format!("r{round}-0"));
    }
    wait::until_true("all names to be compiled", || {
        cluster.nodes[0].log().contains("compiled all names again")
    });
    send(&add("last"));
    all_validate("last");
}
