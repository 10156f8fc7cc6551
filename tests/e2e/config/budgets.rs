//! Tests every kind of large change on a node whose memory budget is too small for any growth.

use crate::dns::secondary_zones::{secondary_zone_toml, wait_for_serial, with_key, zone};
use crate::traffic::{self, steers_to};
use gslb_test_geoip::Database;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::name_server::{NameServer, Vendor};
use gslb_tests::operator::{CommandOutput, Operator, list};
use gslb_tests::{programs, tree};
use std::fmt::Write as _;
use std::fs;
use std::process::Command;

const FORCE: &str = "--override-safety --reason CHG-1";

/// Gives one member a memory budget of 1 MiB, and waits until every member shows that budget in `status`.
fn shrink_budget(cluster: &mut Cluster, node: usize) {
    cluster.nodes[node].restart_with(|text| format!("{text}\n[budget]\nmemory_mib = 1\n"));
    let context = fs::read_to_string(cluster.operator.context()).unwrap();
    for member in &cluster.nodes {
        let mut fields: toml::Table = context.parse().unwrap();
        fields["servers"] = vec![format!("https://{}", member.api())].into();
        let single_node_context = cluster.operator.context().with_file_name("one-node.toml");
        fs::write(&single_node_context, fields.to_string()).unwrap();
        Operator::new(&single_node_context).until("the budget", "status", |status| {
            let mut nodes = list(&status["nodes"]).iter();
            nodes.any(|node| node["report"]["budget"]["memory_bytes"] == 1 << 20)
        });
    }
    cluster.leader();
}

fn records(count: usize) -> String {
    (0..count).fold(String::new(), |mut text, number| {
        writeln!(text, "host-{number} 60 A 192.0.2.1").unwrap();
        text
    })
}

/// Returns a traffic file with only the zone `shop.example`, which has `count` more records and a TTL of 1 s.
fn short_lived_zone(count: usize) -> String {
    let mut file = TrafficFile::default();
    file.zone("shop.example").records(zone(1, &records(count)).replace(" 60", " 1"));
    file.finish()
}

/// Returns the usual traffic file with more static records.
fn with_records(count: usize) -> String {
    traffic::file(&[]).replace("www-static", &(records(count) + "www-static"))
}

#[track_caller]
fn assert_refused(output: &CommandOutput, texts: &[&str]) {
    let all =
        format!("{}{}", output.out, output.err).split_whitespace().collect::<Vec<_>>().join(" ");
    let has_all = ["exceeds the budget"].iter().chain(texts).all(|text| all.contains(text));
    assert!(output.code != 0 && has_all, "{output:?}");
}

fn wait_until_no_refusal(operator: &Operator) {
    operator.until("the warning to end", "status", |status| {
        !status.to_string().contains("over_budget")
    });
}

#[test]
fn smallest_budget_limits_applies_but_not_rollbacks() {
    let mut cluster = traffic::cluster(3);
    let small = (cluster.leader() + 1) % 3;
    shrink_budget(&mut cluster, small);
    let (operator, node) =
        (&cluster.operator, format!("node {} allows", cluster.nodes[small].name));
    let large = cluster.write("large.toml", with_records(1_000));
    for line in ["apply --dry-run -f", "apply --plan -f", "apply -f"] {
        assert_refused(&operator.attempt(line, &[&large]), &[&node, "zone shop.example. ("]);
    }
    let refused = operator.attempt("apply --json -f", &[&large]);
    assert!(format!("{refused:?}").contains(r#"\"limit\""#), "{refused:?}");

    let added = Query::new("host-7.shop.example.", "A");
    operator.run(&format!("apply --wait {FORCE} -f"), &[&large]);
    cluster.wait_for_answer(&[0, 1, 2], &added, |answer| answer.rcode == "NOERROR");
    let smaller = cluster.write("smaller.toml", traffic::file(&[]));
    let smaller = operator.run("apply --json --accept removal=1000 -f", &[&smaller]).json();
    operator.run("undo --wait", &[smaller["revision"].as_str().unwrap()]);
    cluster.wait_for_answer(&[0, 1, 2], &added, |answer| answer.rcode == "NOERROR");
    operator.run("record set one.shop.example TXT more", &[]);
    operator.run("drain fra --for 10m --reason INC-1", &[]);
    cluster.wait_for_answer(&[0, 1, 2], &traffic::www(), steers_to(1));
}

#[test]
fn budget_limits_signing_but_not_plain_rollover() {
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    // Use a TTL of 1 s, because a key rollover can start only once the zone's unsigned records have expired from
    // caches.
    cluster.apply(&short_lived_zone(300));
    shrink_budget(&mut cluster, 0);
    let operator = &cluster.operator;
    for line in ["--reason CHG-1 --plan", "--reason CHG-1"] {
        let output = operator.attempt(&format!("dnssec enable shop.example {line}"), &[]);
        assert_refused(&output, &["signing the zone shop.example.", "zone shop.example. ("]);
    }
    operator.run(&format!("dnssec enable shop.example --wait {FORCE}"), &[]);
    operator.wait_for("audit --json", "CHG-1 (with --override-safety)");
    operator.retry("dnssec ds shop.example", &[]);
    let second_algorithm = "dnssec roll shop.example --algorithm ed25519 --reason CHG-2";
    assert_refused(&operator.attempt(second_algorithm, &[]), &[]);
    operator.run("dnssec roll shop.example --reason CHG-3", &[]);
}

#[test]
fn budget_limits_geoip_rollout_but_not_rollback() {
    let mut cluster = traffic::cluster(1);
    shrink_budget(&mut cluster, 0);
    let operator = &cluster.operator;
    let small = tree::data("place/lab/lab-city.mmdb").display().to_string();
    let [city, isp] = [Database::City, Database::Isp]
        .map(|database| database.write_to(cluster.directory()).display().to_string());
    let refused = operator.attempt("geo rollout", &[&city, &isp]);
    assert_refused(&refused, &["this GeoIP data", "file Test-Isp.mmdb ("]);
    assert!(operator.json("geo status")["next"].is_null());
    operator.run(&format!("geo rollout --wait {FORCE}"), &[&city, &isp]);
    operator.run("geo rollout --wait", &[&small]);
    operator.run("geo rollback --wait --reason INC-1", &[]);
}

#[test]
fn refused_latency_table_is_reported_and_forced() {
    let mut cluster = traffic::cluster(1);
    cluster.apply(&traffic::file(&[]).replace("kind = \"proximity\"", "kind = \"latency\""));
    shrink_budget(&mut cluster, 0);
    // Report RTTs for networks without a location, so that each network needs a separate entry in the latency table.
    let line = |network: usize| {
        format!("10.{}.{}.1 300000\n", 200 + network / 250, network % 250).repeat(20)
    };
    let log = cluster.write("rtt.log", (0..2_000).map(line).collect::<String>());
    let mut report = Command::new(programs::gslbctl());
    report.arg("--context").arg(cluster.operator.context());
    report.args(["latency", "report", "--region", "fra"]).stdin(fs::File::open(log).unwrap());
    assert_eq!(CommandOutput::from_output(&report.output().unwrap()).code, 0);
    let status =
        cluster.operator.wait_for("status --json", "the new latency table exceeds the budget");
    assert!(status.contains("over_budget") && status.contains("latency resume"), "{status}");

    let (admin, force) = (&cluster.operator, format!("latency resume {FORCE}"));
    let directory = cluster.directory().join("on-call");
    admin.run("token add on-call --role operator --out", &[directory.to_str().unwrap()]);
    let refused = Operator::new(&directory.join("ctl.toml")).attempt(&force, &[]);
    assert!(refused.code == 1 && refused.err.contains("admin"), "{refused:?}");
    admin.run(&force, &[]);
    admin.until("the forced table", "latency status", |status| {
        status["measured"]["reporting"][0] == "fra"
    });
    admin.wait_for("audit --json", "CHG-1 (with --override-safety)");
    wait_until_no_refusal(admin);
}

#[test]
fn refused_transfer_is_reported_and_forced() {
    programs::need(&["knotd", "dig"]);
    let (mut cluster, apex) = (with_key(1), "other.example");
    let mut primary = NameServer::new(Vendor::Knot, &[apex]);
    primary.notify = vec![cluster.nodes[0].dns()];
    primary.write_zone(apex, &zone(1, &records(10)));
    primary.start();
    cluster.apply(&secondary_zone_toml(apex, &primary));
    wait_for_serial(&cluster, apex, 1);
    shrink_budget(&mut cluster, 0);

    primary.write_zone(apex, &zone(2, &records(5)));
    wait_for_serial(&cluster, apex, 2);
    primary.write_zone(apex, &zone(3, &records(500)));
    let status = cluster.operator.wait_for("status --json", "this zone exceeds the budget");
    assert!(status.contains("zone other.example. ("), "{status}");
    wait_for_serial(&cluster, apex, 2);
    cluster.operator.run(&format!("zone retransfer {apex} {FORCE}"), &[]);
    wait_for_serial(&cluster, apex, 3);
}

#[test]
fn catalog_and_member_zones_are_forced_separately() {
    programs::need(&["knotd", "dig"]);
    let (mut cluster, catalog, member) = (with_key(1), "catalog.invalid", "member.example");
    let mut primary = NameServer::new(Vendor::Knot, &[catalog, member]);
    primary.notify = vec![cluster.nodes[0].dns()];
    primary.write_zone(catalog, &zone(1, "version TXT 2"));
    primary.write_zone(member, &zone(1, &records(500)));
    primary.start();
    cluster.apply(&(secondary_zone_toml(catalog, &primary) + "catalog = true\n"));
    cluster
        .operator
        .until("the catalog", "zone list", |listed| listed["zones"][0]["primary"]["serial"] == 1);
    shrink_budget(&mut cluster, 0);

    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    let rcode = || Query::new("member.example.", "SOA").ask(node).rcode;
    primary.write_zone(catalog, &zone(2, "version TXT 2\none.zones PTR member.example."));
    operator.wait_for("status --json", "this catalog exceeds the budget");
    assert_eq!(rcode(), "REFUSED");
    operator.run(&format!("zone retransfer {catalog} {FORCE}"), &[]);
    let status = operator.wait_for("status --json", "this zone exceeds the budget");
    assert!(status.contains("zone member.example. ("), "{status}");
    assert_ne!(rcode(), "NOERROR");
    operator.run(&format!("zone retransfer {member} {FORCE}"), &[]);
    wait_for_serial(&cluster, member, 1);
}

#[test]
fn refused_scheduled_rollover_is_reported_and_forced() {
    programs::need(&[&programs::libfaketime()]);
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&short_lived_zone(2_000));
    cluster.operator.run("dnssec enable shop.example --wait --reason CHG-2", &[]);
    cluster.operator.retry("dnssec ds shop.example", &[]);
    cluster.operator.run("dnssec roll shop.example --every 30d --reason CHG-3", &[]);
    // Set a tiny CPU budget too, so that the key rollover is refused. The memory budget alone would allow it, because a
    // rollover costs no more than the current state. With too little CPU time, the node cannot make that cost
    // comparison.
    let clock = cluster.write("clock", "+31d");
    cluster.nodes[0].clock = Some(clock.into());
    cluster.nodes[0]
        .restart_with(|text| format!("{text}\n[budget]\nmemory_mib = 1\ncpu = \"1ms\"\n"));

    let operator = &cluster.operator;
    let status =
        operator.wait_for("status --json", "signing the zone shop.example. exceeds the budget");
    assert!(status.contains("over_budget"), "{status}");
    // Force the rollover. This also shows that the scheduled rollover did not start, because the cluster would refuse a
    // second one.
    operator.run(&format!("dnssec roll shop.example {FORCE}"), &[]);
    wait_until_no_refusal(operator);
}
