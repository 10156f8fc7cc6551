//! Runs the real certbot and octoDNS with their samples in `deploy/updates`.

use super::message::Key;
use super::{sample, shared};
use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::operator::CommandOutput;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, wait};
use serde_json::json;
use std::net::TcpStream;
use std::process::Command;

/// Returns a command that does not inherit this machine's environment, such as proxy settings.
fn program(name: &str) -> Command {
    let mut command = Command::new(programs::find(name).unwrap());
    command.env_clear().env("PATH", "/usr/bin:/bin");
    command
}

#[test]
fn certbot_gets_certificate_for_steered_names() {
    programs::need(&["certbot", "pebble"]);
    let cluster = shared();
    let key = Key::add(&cluster, "acme", "--zone shop.example --name _acme-challenge.* --type TXT");
    let (node, address, dir) = (cluster.nodes[0].dns(), loopback::fresh(), cluster.directory());
    let own = rcgen::generate_simple_self_signed([address.to_string()]).unwrap();
    let config = json!({ "pebble": {
        "listenAddress": format!("{address}:14000"),
        "certificate": cluster.write("pebble.crt", own.cert.pem()),
        "privateKey": cluster.write("pebble.key", own.signing_key.serialize_pem()),
    }});
    let mut pebble = program("pebble");
    pebble.args(["-config", &cluster.write("pebble.json", config.to_string())]);
    pebble.args(["-dnsserver", &node.to_string()]);
    // By default, Pebble sleeps and rejects nonces at random to test its clients.
    pebble.env("PEBBLE_VA_NOSLEEP", "1").env("PEBBLE_WFE_NONCEREJECT", "0");
    let _pebble = Process::start("pebble", &mut pebble, &dir.join("pebble.log"));
    wait::until("pebble to listen", || TcpStream::connect((address, 14_000)));

    let mut certbot = program("certbot");
    let line = "certonly --non-interactive --agree-tos --register-unsafely-without-email --no-verify-ssl \
                --dns-rfc2136 --dns-rfc2136-propagation-seconds 0 -d www.shop.example -d a.tenants.shop.example";
    certbot.args(line.split_whitespace()).arg(format!("--server=https://{address}:14000/dir"));
    let credentials = cluster.write("certbot.ini", sample("certbot.ini", node, &key));
    certbot.args(["--dns-rfc2136-credentials", &credentials]);
    for option in ["--config-dir", "--work-dir", "--logs-dir"] {
        certbot.arg(option).arg(dir.join("certbot"));
    }
    let output = CommandOutput::from_output(&certbot.output().unwrap());
    if output.err.contains("unrecognized arguments: --dns-rfc2136") {
        programs::lacking("not installed: python3-certbot-dns-rfc2136");
    }
    assert_eq!(output.code, 0, "{}{}", output.out, output.err);
    assert!(dir.join("certbot/live/www.shop.example/cert.pem").exists());
    assert!(!cluster.operator.run("record list", &[]).out.contains("_acme-challenge"));
    assert!(traffic::steers_to(0)(&Query::new("a.tenants.shop.example.", "A").ask(node)));
}

const RECORDS: &str = r#"---
'':
  - type: CAA
    value: { flags: 0, tag: issue, value: ca.example.net }
  - type: MX
    values:
      - { exchange: mx.shop.example., preference: 10 }
      - { exchange: mx.example.net., preference: 20 }
_sip._udp: { type: SRV, value: { port: 5060, priority: 0, target: mx.shop.example., weight: 0 } }
blog: { type: CNAME, value: www.shop.example. }
mx: { type: A, values: [192.0.2.1, 192.0.2.2] }
sip:
  type: NAPTR
  value: { flags: S, order: 1, preference: 2, regexp: '', replacement: mx.shop.example., service: SIP+D2U }
sub: { type: NS, values: [a.example.net., b.example.net.] }
www: { type: TXT, value: v=spf1 -all }
"#;

#[test]
fn octodns_sync_converges() {
    programs::need(&["octodns-sync"]);
    let cluster = traffic::cluster(1);
    let (key, node) =
        (Key::add(&cluster, "octodns", "--zone shop.example --transfer"), cluster.nodes[0].dns());
    let config = cluster.write("octodns.yaml", sample("octodns.yaml", node, &key));
    std::fs::create_dir(cluster.directory().join("zones")).unwrap();
    let sync = |more: &[&str]| {
        let mut sync = program("octodns-sync");
        sync.current_dir(cluster.directory()).env("GSLB_SECRET", &key.secret);
        let output = CommandOutput::from_output(
            &sync.args(["--config-file", &config]).args(more).output().unwrap(),
        );
        assert_eq!(output.code, 0, "{}{}", output.out, output.err);
        output.out + &output.err
    };
    let addresses = || Query::new("mx.shop.example.", "A").ask(node).data();
    cluster.write("zones/shop.example.yaml", RECORDS);
    let plan = sync(&[]);
    assert!(plan.contains("Creates=8, Updates=0, Deletes=0") && addresses().is_empty(), "{plan}");
    sync(&["--doit"]);
    assert_eq!(addresses(), ["192.0.2.1", "192.0.2.2"]);
    // Change one record and rename another. octoDNS must report only these changes, which shows that it read the other
    // records back unchanged.
    let changed = RECORDS.replace("192.0.2.2", "192.0.2.3").replace("blog:", "help:");
    cluster.write("zones/shop.example.yaml", changed);
    let applied = sync(&["--doit"]);
    assert!(applied.contains("Creates=1, Updates=1, Deletes=1"), "{applied}");
    assert_eq!(addresses(), ["192.0.2.1", "192.0.2.3"]);
    let plan = sync(&[]);
    assert!(plan.contains("No changes were planned"), "{plan}");
    assert!(traffic::steers_to(0)(&traffic::www().ask(node)));
}
