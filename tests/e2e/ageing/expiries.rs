//! Tests the announcement of expiries, the recovery from them, and the end of a removed node's access.

use super::{Clock, mixed_cluster, renew_admin, wait_for_all_nodes};
use crate::traffic;
use gslb_identity::Identity;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::node::Node;
use gslb_tests::old::{self, RELEASED};
use gslb_tests::operator::{Operator, find, list};
use gslb_tests::programs::{self, Programs};
use gslb_tests::receiver::Receiver;
use gslb_tests::wait;
use std::process::Command;

fn renew_node(cluster: &Cluster, node: &Node, flags: &str) {
    let line = format!("node renew {} {flags} --out", node.name);
    cluster.operator.run(&line, &[node.directory.to_str().unwrap()]);
}

#[test]
fn steps_of_rotate_ca_recover_from_an_expired_ca() {
    programs::need(&[&programs::libfaketime()]);
    let mut cluster = Cluster::init(&["n1", "n2"], &Setup::default());
    let clock = Clock::new(&cluster, "clock");
    cluster.operator.clock = Some(clock.0.clone());
    cluster.nodes.iter_mut().for_each(|node| node.clock = Some(clock.0.clone()));
    cluster.start();
    cluster.nodes.iter_mut().for_each(Node::kill);
    clock.set_day(7_400);
    cluster.nodes.iter_mut().for_each(Node::start);
    let operator = &cluster.operator;
    let steps = operator.run("cluster rotate-ca", &[]).out;
    assert!(steps.contains("1. gslbctl cluster add-admin"), "{steps}");
    renew_admin(&cluster);
    let renew = |node: &Node| {
        let dir = node.directory.display();
        let out = operator
            .run(&format!("node renew {} --from {dir}/node.pem --out {dir}", node.name), &[])
            .out;
        assert!(out.contains("a removed node stays refused"), "{out}");
    };
    renew(&cluster.nodes[0]);
    operator.wait_for("status --json", "replace expired certificates with `node renew`");
    renew(&cluster.nodes[1]);
    wait_for_all_nodes(operator);
    operator.retry("cluster issuer", &[]);
    operator.run("cluster rotate-ca --retire", &[]);
    let status = operator.json("status");
    assert_eq!(find(&status["expiries"], "kind", "issuer")["name"], "lab", "{status}");
}

/// Writes `own.pem` and `own.key`, which last 1,825 days, to the directory of a node.
fn create_own_certificate(node: &Node) {
    let request =
        "req -x509 -newkey ed25519 -nodes -keyout own.key -out own.pem -subj /CN=own -days 1825";
    assert!(
        Command::new("openssl")
            .args(request.split(' '))
            .current_dir(&node.directory)
            .output()
            .unwrap()
            .status
            .success()
    );
}

#[test]
fn expiries_reach_status_metrics_and_the_webhooks_of_the_cluster() {
    programs::need(&["openssl", &programs::libfaketime()]);
    let (mut cluster, receiver) = (Cluster::init(&["n1"], &Setup::default()), Receiver::start());
    let clock = Clock::new(&cluster, "clock");
    (cluster.nodes[0].clock, cluster.operator.clock) =
        (Some(clock.0.clone()), Some(clock.0.clone()));
    create_own_certificate(&cluster.nodes[0]);
    cluster.nodes[0].edit_config(|text| format!("{text}[probes]\ncertificate = \"own.pem\"\nkey = \"own.key\"\n[outbound]\nca_file = \"own.pem\"\n"));
    cluster.start();
    let monitor =
        "[[monitors]]\nid = \"tls\"\nkind = \"https\"\nca_file = \"cluster/n1/own.pem\"\n";
    // A new failover pool without a monitor would be refused beside an unused monitor.
    cluster.apply(&traffic::file(&[]));
    cluster.apply(&(traffic::file(&[]) + monitor));
    let (operator, dir) = (cluster.operator.clone(), cluster.directory().display().to_string());
    let app = r#"pools = [{ id = "cart", endpoints = [{ id = "cart-1", region = "fra", address = "192.0.2.9" }] }]"#;
    operator.run("apply --app cart -f", &[&cluster.write("cart.toml", app)]);
    operator.run("notify add cart --app cart --url", &[&receiver.url("/cart")]);
    operator.run("notify add ops --url", &[&receiver.url("/ops")]);
    operator.run(&format!("user add ann --role viewer --out {dir}/ann"), &[]);
    operator
        .run(&format!("token add ci --role operator --region fra --for 1825d --out {dir}/ci"), &[]);
    operator.run(&format!("token add unused --role viewer --for 1825d --out {dir}/unused"), &[]);
    Operator::new(&cluster.directory().join("ci/ctl.toml")).run("whoami", &[]);

    let announced = |count: usize| {
        let all = wait::until_matches(
            "a message",
            || receiver.requests("/ops"),
            |all| all.len() >= count,
        );
        let message = all.last().unwrap().json();
        assert_eq!((all.len(), &message["event"]), (count, &"expiry.due".into()));
        let mut names = Vec::from_iter(
            list(&message["expiries"]).iter().map(|it| it["name"].as_str().unwrap()),
        );
        names.sort_unstable();
        names.join(", ")
    };
    clock.set_day(1_815);
    assert_eq!(announced(1), "admin, ann, ci, monitor tls, n1, node n1");
    operator.run("status --check", &[]);
    for line in ["status --json", "doctor --no-delegation --json"] {
        operator
            .wait_for(line, "gslbctl token add ci-new --role operator --region fra --for 1825d");
    }
    let doctor = operator.attempt("doctor --no-delegation --json", &[]).out;
    assert!(
        doctor.contains("user admin expires") && !doctor.contains("your certificate"),
        "{doctor}"
    );
    assert!(operator.json("status --app cart")["expiries"].is_null());
    assert!(
        cluster.nodes[0]
            .get("/metrics")
            .1
            .contains(r#"gslb_expiry_left_seconds{kind="user",name="ann"}"#)
    );

    operator.run(&format!("user renew ann --out {dir}/ann-new"), &[]);
    clock.set_day(1_820);
    assert_eq!(announced(2), "admin, ci, monitor tls, n1, node n1");
    Operator::new(&cluster.directory().join("unused/ctl.toml")).run("whoami", &[]);
    assert_eq!(announced(3), "unused");
    // The use of the token was committed.
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    operator.wait_for("status --wide", "the token ci expires in 4 days");
    assert!(receiver.requests("/cart").is_empty());
}

/// Returns the HTTP status of a request with the certificate of a node.
fn status_for(caller: &Node, address: &str, request: &str) -> String {
    let (method, path) = request.split_once(' ').unwrap();
    let flags = "-s -m 20 --noproxy * -o /dev/null -w %{http_code} --cacert ca.pem --cert node.pem --key node.key -X";
    let mut curl = Command::new("curl");
    curl.current_dir(&caller.directory)
        .args(flags.split(' '))
        .args([method, &format!("https://{address}{path}")]);
    String::from_utf8(curl.output().unwrap().stdout).unwrap()
}

#[test]
fn removed_nodes_are_refused_on_every_port() {
    programs::need(&["curl", &programs::libfaketime()]);
    let setup = Setup { geoip_files: Vec::new(), ..Setup::default() };
    let (mut cluster, edge, _) = mixed_cluster(&["n1", "n2"], &setup);
    let far = cluster.add_observer("far", &setup, &[edge.raft()], &[]);
    let (member, operator) = (&cluster.nodes[0], &cluster.operator);
    let api = ["GET /v1/status", "GET /v1/node", "GET /metrics"];
    let peer = [
        "GET /v1/node",
        "GET /v1/audit/records",
        "GET /v1/probes",
        "POST /v1/certificate",
        "GET /feed/v1/follow?versions=1-9",
        "GET /feed/v1/cookie-secrets",
    ];
    let raft = [
        "POST /raft/v1/append",
        "POST /raft/v1/vote",
        "POST /cluster/v1/propose",
        "POST /takeover/v1/committed",
    ];
    let ports: [(_, &[_]); _] = [
        (member.api(), &api),
        (edge.api(), &api),
        (member.raft(), &peer),
        (edge.raft(), &peer),
        (member.raft(), &raft),
    ];
    for removed in [&cluster.nodes[2], &far] {
        let wait_for = |status: &str| {
            for (address, _) in &ports {
                wait::until_matches(
                    address,
                    || status_for(removed, address, "GET /v1/node"),
                    |it| it == status,
                );
            }
        };
        wait_for("200");
        operator.retry("node remove", &[&removed.name]);
        wait_for("403");
        for (address, requests) in &ports {
            for request in *requests {
                assert_eq!(
                    status_for(removed, address, request),
                    "403",
                    "{}: {address} {request}",
                    removed.name
                );
            }
        }
    }
}

/// Tests that only `cargo verify --released` runs. Release 0.6 was the last one with short certificates.
mod older_releases {
    use super::*;

    /// Starts a cluster of release 0.6, and restarts it with the new binaries on `day`.
    fn upgraded_on(day: i64) -> (Cluster, Node) {
        programs::need(&[&programs::libfaketime()]);
        let old = old::release(RELEASED[5]);
        let setup = Setup { programs: old, geoip_files: Vec::new(), ..Setup::default() };
        let (mut cluster, mut edge, clock) = mixed_cluster(&["n1"], &setup);
        cluster.apply(&traffic::file(&[]));
        cluster.operator.run("set-weight iad 37 --wait", &[]);
        cluster.nodes.iter_mut().chain([&mut edge]).for_each(Node::kill);
        clock.set_day(day);
        cluster.operator.program = Programs::built().ctl();
        for node in cluster.nodes.iter_mut().chain([&mut edge]) {
            node.program = Programs::built().node();
            node.start();
        }
        (cluster, edge)
    }

    #[test]
    fn ca_key_recovers_a_cluster_whose_certificates_have_all_expired() {
        let (cluster, edge) = upgraded_on(1_830);
        let operator = &cluster.operator;
        renew_admin(&cluster);
        wait::until_matches(
            "a refusal",
            || operator.attempt("node list", &[]),
            |it| it.err.contains("expired") && it.err.contains("docs/certificates.md"),
        );
        renew_node(&cluster, &edge, &format!("--from {}/node.pem", edge.directory.display()));
        renew_node(&cluster, &cluster.nodes[0], "");
        operator.wait_for("status", "No quorum");
        renew_node(&cluster, &cluster.nodes[1], "");
        wait_for_all_nodes(operator);
        operator.retry("cluster issuer", &[]);
        let status = operator.json("status");
        assert!(list(&status["regions"]).iter().any(|it| it["weight"] == 37), "{status}");
        assert!(!list(&status["codes"]).contains(&"certificate".into()), "{status}");
    }

    #[test]
    fn steps_of_doctor_give_an_old_cluster_long_certificates() {
        let (cluster, edge) = upgraded_on(1);
        let (operator, doctor) = (&cluster.operator, "doctor --no-delegation --json");
        wait_for_all_nodes(operator);
        let steps = ["node renew n1 ", "node renew edge ", "cluster issuer"];
        let before = operator.attempt(doctor, &[]);
        assert!(steps.iter().all(|step| before.out.contains(step)), "{before:?}");
        [&cluster.nodes[0], &edge].iter().for_each(|node| renew_node(&cluster, node, ""));
        operator.retry("cluster issuer", &[]);
        let joined = Identity::load(&cluster.nodes[1].directory).unwrap().validity();
        operator.until("all nodes to last as long as the CA", "status", |status| {
            list(&status["nodes"])
                .iter()
                .all(|it| it["report"]["certificate"]["ends_s"] == joined.authority_ends_s)
        });
        let after = operator.attempt(doctor, &[]);
        assert!(!steps.iter().any(|step| after.out.contains(step)), "{after:?}");
        assert_eq!(after.code, before.code);
    }
}
