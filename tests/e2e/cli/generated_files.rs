//! Tests that the files of `cluster init`, `node add --observer` and `traffic new` work together as generated, and that
//! `doctor` reports what the production checklist still misses.

use crate::health::checks::{openssl, serve_with};
use gslb_tests::client::Query;
use gslb_tests::node::{DNS_PORT, Node};
use gslb_tests::operator::{CommandOutput, Operator, find, list};
use gslb_tests::{loopback, programs, tree, wait};
use serde_json::Value;
use std::fs;
use std::path::Path;

const NAME: &str = "www.gslb.example.com";

#[test]
fn generated_files_work_and_doctor_warns_about_the_checklist() {
    programs::need(&["openssl"]);
    let temporary = tempfile::tempdir().unwrap();
    let dir = temporary.path();
    let path = |name: &str| dir.join(name).display().to_string();
    let ctl = Operator::new(&dir.join("lab/ctl.toml"));
    // The endpoint's certificate is for the public name, which is a CNAME to the steered name.
    let request = "req -x509 -nodes -keyout web.key -out web.pem -subj /CN=web -newkey ec -pkeyopt \
                   ec_paramgen_curve:prime256v1 -addext subjectAltName=DNS:www.example.com";
    openssl(dir, None, request);
    let web = serve_with(dir, "web", &[]);
    let (ip, port) = (web.1.ip(), web.1.port());
    let new = format!(
        "traffic new --zone gslb.example.com --regions fra --endpoints {ip} --check https://:{port}/ --policy proximity"
    );
    let no_context = ctl.run(&new, &["--out", &path("draft")]);
    assert!(no_context.out.contains("--name-server"), "{no_context:?}");

    let mut member = Node::new("n1", dir.join("lab/n1"), loopback::fresh(), DNS_PORT);
    let node = format!("n1={},dns={DNS_PORT}", member.address());
    ctl.run("cluster init --name lab --timers patient", &["--dir", &path("lab"), "--node", &node]);
    member.start();
    ctl.run(&new, &["--out", &path("new")]);
    let traffic = fs::read_to_string(path("new/traffic.toml")).unwrap();
    assert!(traffic.contains("\nhost = \"www.example.com\"\n"), "{traffic}");
    ctl.retry("apply --wait -f", &[&path("new/traffic.toml")]);
    ctl.wait_for("health --probes", "HTTP 200");
    assert_eq!(Query::new(NAME, "A").ask(member.dns()).data(), [ip.to_string()]);
    let missed = ["geoip", "name-servers", "sites", "voters"];
    wait_for_checklist(&ctl, &missed);

    let observer = add_observer(&ctl, dir);
    let city = tree::data("place/lab/lab-city.mmdb").display().to_string();
    ctl.retry("geo rollout --wait --timeout 30s --if-changed", &[&city]);
    ctl.until("the observer to use the GeoIP data of the member", "status", |status| {
        let geoip = |node: &Node| &find(&status["nodes"], "name", &node.name)["report"]["places"];
        geoip(&observer)["coarse"] == false && geoip(&observer)["id"] == geoip(&member)["id"]
    });
    Query::new(NAME, "A").until(observer.dns(), |answer| answer.data() == [ip.to_string()]);
    wait_for_checklist(&ctl, &["name-servers", "sites", "voters"]);
}

/// Adds an observer and starts it with its generated `node.toml`, in which the privileged DNS port is replaced. The
/// line that selects the GeoIP databases of the cluster is removed, because it states the default.
fn add_observer(ctl: &Operator, dir: &Path) -> Node {
    let mut node = Node::new("edge", dir.join("edge"), loopback::fresh(), DNS_PORT);
    let out = node.directory.display().to_string();
    ctl.run(
        "node add edge --observer",
        &["--feed", &node.raft(), "--api", &node.api(), "--out", &out],
    );
    let text = fs::read_to_string(node.config()).unwrap();
    assert!(
        text.contains("\ntimers = \"patient\"\n"),
        "a new node gets the cluster's timers: {text}"
    );
    node.edit_config(|text| text.replace(":53\"", &format!(":{DNS_PORT}\"")));
    node.edit_config(|text| text.replace("from = \"feed\"\n", ""));
    node.start();
    node
}

/// Waits until `doctor` warns about exactly the `missed` items of the checklist, and exits with 0 in both formats.
fn wait_for_checklist(ctl: &Operator, missed: &[&str]) {
    let item = |finding: &Value| {
        let name = finding["what"].as_str()?.strip_prefix("checklist/")?;
        (finding["level"] != "ok").then(|| name.to_owned())
    };
    ctl.until("the checklist warnings", "doctor --no-delegation", |report| {
        list(&report["findings"]).iter().filter_map(item).collect::<Vec<_>>() == missed
    });
    let is_printed =
        |output: &CommandOutput| output.code == 0 && output.out.contains("checklist/voters");
    wait::until_matches(
        "the text report",
        || ctl.attempt("doctor --no-delegation", &[]),
        is_printed,
    );
}
