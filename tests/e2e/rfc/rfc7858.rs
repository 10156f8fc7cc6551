//! DNS over TLS (RFC 7858), with `dig` as the client. Tests that need no node are in `gslb-node/serve/tests/sockets`.

use crate::traffic;
use gslb_slowdown::scaled_count;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::operator::CommandOutput;
use gslb_tests::{programs, wait};
use std::process::Command;

/// Returns a self-signed certificate for `ns1.shop.example`, and its key.
fn certificate() -> [String; 2] {
    let generated = rcgen::generate_simple_self_signed(["ns1.shop.example".to_owned()]).unwrap();
    [generated.cert.pem(), generated.signing_key.serialize_pem()]
}

#[test]
fn section_4_certificate_authenticates_node_and_reloads() {
    programs::need(&["dig"]);
    let mut cluster = Cluster::init(&["n1"], &Setup { nodes: 1, ..Setup::default() });
    let ([first, first_key], [second, second_key]) = (certificate(), certificate());
    let (file, key) = (cluster.write("dns.pem", &first), cluster.write("dns.key", &second_key));
    let (first_trusted, second_trusted) =
        (cluster.write("1.pem", first), cluster.write("2.pem", &second));
    let address = cluster.nodes[0].address();
    let tls =
        format!("[dns.tls]\nlisten = \"{address}:8853\"\ncertificate = {file:?}\nkey = {key:?}\n");
    cluster.nodes[0].edit_config(|text| format!("{text}\n{tls}"));
    let mut check = Command::new(programs::gslb_node());
    let output = CommandOutput::from_output(
        &check.args(["check", "--config"]).arg(cluster.nodes[0].config()).output().unwrap(),
    );
    assert!(output.code != 0 && output.err.contains("dns.key: is not the key of"), "{output:?}");
    cluster.write("dns.key", first_key);
    cluster.start();
    cluster.apply(&traffic::file(&[]));

    let dig = |trusted: &str, args: &str| {
        let mut dig = Command::new("dig");
        dig.arg(format!("@{address}")).args([
            "-p",
            "8853",
            "+tries=1",
            &format!("+time={}", scaled_count(20)),
        ]);
        dig.args([&format!("+tls-ca={trusted}"), "+tls-hostname=ns1.shop.example"]);
        CommandOutput::from_output(&dig.args(args.split(' ')).output().unwrap()).out
    };
    let answer = dig(&first_trusted, "+keepalive +padding=128 www.shop.example A");
    for part in ["198.51.100.1", "(TLS)", "TCP KEEPALIVE: 10.0 secs", "rcvd: 468"] {
        assert!(answer.contains(part), "{part}: {answer}");
    }
    let reads = cluster.operator.run("key add reads --zone shop.example --transfer", &[]).out;
    let zone =
        dig(&first_trusted, &format!("-k {} shop.example AXFR", cluster.write("reads.key", reads)));
    assert!(zone.contains("192.0.2.80") && zone.contains("XFR size"), "{zone}");

    cluster.write("dns.pem", second);
    cluster.nodes[0].process().signal("HUP");
    cluster.operator.wait_for("status --wide", "rejected its new files for DNS over TLS");
    let answers = |trusted: &str| dig(trusted, "www.shop.example A").contains("198.51.100.1");
    assert!(
        answers(&first_trusted) && !answers(&second_trusted),
        "the old certificate must stay in use"
    );
    cluster.write("dns.key", second_key);
    wait::until_true("the new certificate", || answers(&second_trusted));
    let metrics = || cluster.nodes[0].get("/metrics").1;
    let metrics = wait::until_matches("the metrics to show the reload", metrics, |text| {
        text.contains("certificate_stuck 0")
    });
    for part in ["left_seconds{of=\"dns\"}", "{type=\"A\",transport=\"tls\"} 3"] {
        assert!(metrics.contains(part), "{part}: {metrics}");
    }
}
