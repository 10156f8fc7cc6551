//! Tests that the nodes probe new endpoints before a configuration takes effect.

use crate::traffic;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::{find, list};
use gslb_tests::{loopback, wait};
use std::net::TcpListener;

#[test]
fn dead_endpoints_are_refused_or_never_served() {
    let (mut cluster, _servers) = traffic::probed(3);
    let operator = cluster.operator.clone();
    let dead = traffic::servers();
    dead.iter().for_each(|server| server.answer_with(503));
    let file = cluster.write("dead.toml", traffic::file(&dead));

    let preview = operator.run("apply --plan -f", &[&file]).out;
    assert!(preview.contains("6 new or changed endpoints not probed: add --probe"), "{preview}");
    assert_eq!(dead.iter().map(Endpoint::requests).sum::<u64>(), 0);
    let preview = operator.attempt("apply --dry-run --probe --json -f", &[&file]);
    assert_eq!((preview.code, &preview.json()["probes"]["failed"]), (1, &6.into()), "{preview:?}");
    assert!(cluster.logs().contains("probing the endpoints of a new configuration"));
    let refused = operator.attempt("apply -f", &[&file]);
    for text in ["rule probe-first", "near.shop.example (A, AAAA)", "web-fra-4", "(3 of 3 nodes)"] {
        assert!(refused.code == 1 && refused.err.contains(text), "{text}: {refused:?}");
    }

    // One dead region needs acceptance too, and then no node ever answers with that region.
    dead[1..].iter().for_each(|server| server.answer_with(200));
    let refused = operator.attempt("apply -f", &[&file]);
    assert!(refused.code == 1 && refused.err.contains("rule protect-regions"), "{refused:?}");
    operator.run("apply --wait --accept failing-endpoints -f", &[&file]);
    for node in &cluster.nodes {
        assert!(traffic::steers_to(1)(&traffic::www().ask(node.dns())));
    }
    let probed = dead[0].requests();
    wait::until_true("the regular probes to fail", || dead[0].requests() >= probed + 18);
    let history = operator.json("health --history");
    assert_eq!(find(&history["turns"], "endpoint", "web-fra-4")["up"], false);
    let failures = list(&history["turns"]).iter().filter(|turn| turn["up"] == false);
    assert_eq!(failures.count(), 2, "{history}");

    // A dead node neither delays nor vetoes a change.
    let follower = (cluster.leader() + 1) % 3;
    cluster.nodes[follower].kill();
    let moved = traffic::servers();
    let file = cluster.write("moved.toml", traffic::file(&moved));
    let probes = &operator.run("apply --json -f", &[&file]).json()["probes"];
    assert_eq!(
        (&probes["passed"], list(&probes["missing_nodes"]).len()),
        (&6.into(), 1),
        "{probes}"
    );
}

#[test]
fn applies_wait_only_for_their_own_probes() {
    let (cluster, servers) = traffic::probed(1);
    first_apply_is_committed_with_its_results(&cluster);
    slow_probes_delay_no_other_change(&cluster, &servers);
}

fn first_apply_is_committed_with_its_results(cluster: &Cluster) {
    let status = cluster.operator.json("status");
    assert!(list(&status["regions"]).iter().all(|region| region["state"] == "up"), "{status}");
}

fn slow_probes_delay_no_other_change(cluster: &Cluster, servers: &[Endpoint]) {
    let operator = &cluster.operator;
    // The listener accepts connections but never responds.
    let silent = TcpListener::bind((loopback::fresh(), 0)).unwrap();
    let address = silent.local_addr().unwrap().to_string();
    let good = traffic::file(servers);
    let slow = good.replace(&servers[2].address().to_string(), &address);
    let file = cluster.write("slow.toml", slow);
    std::thread::scope(|scope| {
        let apply = scope.spawn(|| operator.run("apply --accept failing-endpoints -f", &[&file]));
        let _probe = silent.accept().unwrap();
        operator.run("set-weight iad 20", &[]);
        cluster.apply(&good.replace("ttl = 10", "ttl = 20"));
        let applied = apply.join().unwrap();
        assert!(applied.err.contains("probing 2 endpoints, which takes up to 4 s"), "{applied:?}");
        assert!(applied.out.contains("from 1 node: 2 failed"), "{applied:?}");
    });
    assert!(operator.export().contains(&address), "the slow apply was committed last");

    let dead = traffic::servers();
    dead.iter().for_each(|server| server.answer_with(503));
    let renumbered = traffic::file(&dead).replace("198.51.100.", "203.0.113.");
    let file = cluster.write("dead.toml", renumbered.replace("db8::", "db8:1::"));
    operator.run("apply --no-probe -f", &[&file]);
    assert!(operator.run("audit", &[]).out.contains("with --no-probe"));
    assert!(operator.json("undo")["probes"].is_null());
    // The regular probes may have reported the dead servers before the undo. Two of the six restored endpoints
    // are probed at the silent listener, and never pass.
    wait::until_true("the regular probes to confirm the restored endpoints", || {
        let health = operator.json("health");
        let has_passed =
            |it: &serde_json::Value| it["agreed_up"] == true && it["votes"][0]["up"] == true;
        list(&health["endpoints"]).iter().filter(|it| has_passed(it)).count() == 4
    });

    operator.run("rule remove probe-first --reason test", &[]);
    let warned = operator.run("apply -f", &[&file]).out;
    assert!(warned.contains("only failing endpoints. The safety rule probe-first"), "{warned}");
    assert!(list(&operator.json("health")["endpoints"]).iter().all(|it| it["agreed_up"] == false));
}
