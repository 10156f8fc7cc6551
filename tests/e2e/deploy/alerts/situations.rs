//! Provokes the failures for which alerts are shipped. Each function in [`CLUSTERS`] uses one cluster.

use super::recording::{Recording, Situation};
use crate::dns::secondary_zones::{secondary_zone_toml, wait_for_serial, with_key, zone};
use crate::failures::crashes::Load;
use crate::failures::disk::{DISK_MIB, leave_free};
use crate::failures::takeover::{return_with_changes, take_over_with_last_node};
use crate::traffic::{self, www};
use gslb_slowdown::scaled_count;
use gslb_test_traffic::TrafficFile;
use gslb_tests::alerts::Scrape;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::injection::Injection;
use gslb_tests::name_server::{NameServer, Vendor};
use gslb_tests::node::Node;
use gslb_tests::{loopback, wait};
use std::fs;
use std::net::UdpSocket;

pub(super) const CLUSTERS: [fn() -> Vec<Situation>; 8] =
    [members, takeover, endpoints, maintenance, partial_failures, load, one_node, mistakes];

/// A query for `shop.example. SOA`.
const QUERY: &[u8] = b"\0\x07\0\0\0\x01\0\0\0\0\0\0\x04shop\x07example\0\0\x06\0\x01";

/// Sends `count` queries to a node without waiting for responses.
fn send_queries(node: &Node, count: usize) {
    let socket = UdpSocket::bind((node.address(), 0)).unwrap();
    for _ in 0..count {
        socket.send_to(QUERY, node.dns()).unwrap();
    }
}

fn restart(node: &mut Node) {
    node.kill();
    node.start();
}

/// Records a healthy cluster of three voters, and then loses the voters one by one.
fn members() -> Vec<Situation> {
    let (mut cluster, _servers) = traffic::probed(3);
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let mut recording =
        Recording { start: Some(Scrape::new(&cluster.nodes)), ..Recording::default() };
    cluster.wait_for_answer(&[0, 1, 2], &www(), traffic::steers_to(0));
    recording.record("healthy", &[], &cluster.nodes, |_| true);

    let leader = cluster.leader();
    let (survivor, skewed) = ((leader + 1) % 3, (leader + 2) % 3);
    cluster.nodes[skewed].clock = Some(cluster.write("clock", "+30").into());
    restart(&mut cluster.nodes[skewed]);
    recording.record("wrong clock", &["GslbClockWrong"], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_clock_apart_seconds")
    });

    cluster.nodes[skewed].kill();
    cluster.nodes[leader].kill();
    let alerts = ["GslbNodeDown", "GslbNoQuorum", "GslbAnswersOutdated"];
    recording.record_lasting("lost quorum", &alerts, &cluster.nodes, |scrape| {
        scrape.has("gslb_raft_quorum_age_seconds", |age| age > 15.0)
    });
    restart(&mut cluster.nodes[survivor]);
    recording.record("restart without quorum", &[], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_stale")
    });
    let status = cluster.operator.retry("status", &[]).out;
    assert!(status.starts_with("No quorum"), "{status}");
    let names = cluster.operator.retry("names", &[]).out;
    assert!(names.contains("www.shop.example."), "{names}");
    cluster.nodes[skewed].clock = None;
    drop_emergency_change(&mut cluster, survivor, &mut recording);
    recording.situations
}

/// Makes an emergency change on the only running node, and then a conflicting change on the other two nodes.
fn drop_emergency_change(cluster: &mut Cluster, survivor: usize, recording: &mut Recording) {
    let is_listed = |scrape: &Scrape| scrape.is_set("gslb_emergency_changes");
    cluster.operator.run("drain sin --for 1h --reason test --emergency", &[]);
    recording.record("emergency change", &["GslbEmergencyChange"], &cluster.nodes, is_listed);

    cluster.nodes[survivor].kill();
    (1..3).for_each(|offset| cluster.nodes[(survivor + offset) % 3].start());
    cluster.operator.retry("drain sin --for 2h --reason test", &[]);
    cluster.nodes[survivor].start();
    cluster.operator.wait_for("emergency list", "dropped");
    recording.lasting.clear();
    let alerts = ["GslbEmergencyChangeDropped"];
    recording.record("dropped emergency change", &alerts, &cluster.nodes, |scrape| {
        scrape.values("gslb_emergency_changes").iter().sum::<f64>() == 3.0
    });
}

/// Records a cluster that one node has taken over, and the split that follows a change on the other side.
fn takeover() -> Vec<Situation> {
    let (mut cluster, mut recording) = (traffic::cluster(3), Recording::default());
    take_over_with_last_node(&mut cluster);
    recording.record("lost nodes", &["GslbNodesLost", "GslbNodeDown"], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_nodes_lost")
    });
    return_with_changes(&mut cluster, &["set-weight iad 7"]);
    recording.record("split", &["GslbNodesLost", "GslbClusterSplit"], &cluster.nodes, |scrape| {
        scrape.values("gslb_cluster_split") == [1.0; 3]
    });
    recording.situations
}

/// Fails the endpoints of one region and then all endpoints. Afterwards, slows down and fills the node's disk.
fn endpoints() -> Vec<Situation> {
    let mut cluster =
        Cluster::form(&Setup { nodes: 1, disk_mib: Some(DISK_MIB), ..Setup::default() });
    let (servers, mut recording) = (traffic::servers(), Recording::default());
    cluster.apply(&traffic::file(&servers));
    fail_endpoints(&cluster, &servers, &mut recording);

    let log = cluster.directory().join("strace.log");
    let delay_ms = u32::try_from(scaled_count(300)).unwrap();
    let slow_disk = Injection::slow_disk(cluster.nodes[0].process().id(), delay_ms, &log);
    let mut weight = 1;
    recording.record("slow disk", &["GslbDiskSlow"], &cluster.nodes, |scrape| {
        weight += 1;
        cluster.operator.attempt(&format!("set-weight sin {weight} --wait"), &[]);
        scrape.is_set("gslb_log_slow")
    });
    drop(slow_disk);

    leave_free(&mut cluster, 0, 13);
    recording.record_lasting("low disk space", &["GslbDiskFillsUp"], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_data_space_level")
    });
    leave_free(&mut cluster, 0, 0);
    let alerts = ["GslbNodeStopped", "GslbNoQuorum", "GslbAnswersOutdated"];
    recording.record("full disk", &alerts, &cluster.nodes, |scrape| scrape.is_set("gslb_stale"));
    recording.situations
}

fn fail_endpoints(cluster: &Cluster, servers: &[Endpoint], recording: &mut Recording) {
    let nodes = &cluster.nodes;
    let all_up = |status: &serde_json::Value| status["summary"].to_string().contains("All well");
    cluster.operator.until("all endpoints to pass", "status", all_up);
    // HTTP 403 never confirms a failure, so the mass-failure brake engages.
    servers.iter().for_each(|server| server.answer_with(403));
    let alerts = ["GslbHealthFrozen", "GslbClientsGetFailing", "GslbRegionDown"];
    recording.record("frozen health", &alerts, nodes, |scrape| {
        scrape.is_set("gslb_health_frozen") && !scrape.is_set("gslb_region_up")
    });
    cluster.operator.run("unfreeze web --reason test --wait", &[]);
    let alerts = ["GslbEveryRegionDown", "GslbClientsGetFailing", "GslbRegionDown"];
    recording
        .record("all regions down", &alerts, nodes, |scrape| !scrape.is_set("gslb_endpoint_up"));
    let down =
        |scrape: &Scrape| scrape.values("gslb_endpoint_up").iter().filter(|up| **up == 0.0).count();
    servers[1..].iter().for_each(|server| server.answer_with(200));
    recording.record("one region down", &["GslbRegionDown"], nodes, |scrape| down(scrape) == 2);
    let closed = format!("https://{}:1", loopback::fresh());
    cluster.operator.run(&format!("notify add ops --url {closed}"), &[]);
    cluster.operator.attempt(&format!("sso add ci --issuer {closed} --audience gslb"), &[]);
    let alerts = ["GslbRegionDown", "GslbWebhookFailing", "GslbProviderFailing"];
    recording.record("dead services", &alerts, nodes, |scrape| {
        scrape.is_set("gslb_webhook_failing") && scrape.is_set("gslb_sso_provider_failing")
    });
    cluster.operator.run("notify remove ops", &[]);
    cluster.operator.run("sso remove ci", &[]);
    servers[0].answer_with(200);
    recording.record("recovered", &[], nodes, |scrape| down(scrape) == 0);
}

/// Stops the server of a drained region, and ends the drain while the server is still down.
fn maintenance() -> Vec<Situation> {
    let (cluster, servers) = traffic::probed(1);
    let mut recording = Recording::default();
    cluster.operator.run("drain fra --for 1h --reason test --wait", &[]);
    recording.record("drained region", &[], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_region_maintenance")
    });

    servers[0].answer_with(503);
    let is_down = |scrape: &Scrape| scrape.has("gslb_region_up", |up| up == 0.0);
    recording.record("drained region down", &["GslbDrainedRegionDown"], &cluster.nodes, is_down);
    cluster.operator.run("clear fra --wait", &[]);
    recording.record("down after its drain", &["GslbRegionDown"], &cluster.nodes, is_down);
    recording.situations
}

/// Lets a backup fail, and adds the series of each automatic move to a scrape.
fn partial_failures() -> Vec<Situation> {
    let (mut cluster, servers) = traffic::probed(1);
    let mut recording = Recording::default();
    let directory = cluster.nodes[0].directory.join("backups");
    cluster.nodes[0]
        .restart_with(|text| format!("{text}\n[backup]\ndir = \"backups\"\nevery = \"1s\"\n"));
    let mut weight = 1;
    recording.record_lasting("failed backup", &["GslbBackupFailed"], &cluster.nodes, |scrape| {
        _ = fs::remove_dir_all(&directory);
        _ = fs::write(&directory, "a file in place of the directory");
        weight += 1;
        cluster.operator.attempt(&format!("set-weight sin {weight}"), &[]);
        scrape.is_set("gslb_backup_failed")
    });
    // These causes take minutes or several networks. The health tests compare the series with those of real nodes.
    for (alert, metric, label, value) in [
        ("GslbRegionDegraded", "gslb_endpoint_degraded", r#"cause="slow_probes""#, 1.0),
        ("GslbPathBroken", "gslb_path_broken", r#"continent="Asia""#, 1.0),
        ("GslbMoveUndone", "gslb_move_undone", "", 1.0),
        ("GslbLeaderUnclear", "gslb_pool_leader_unclear", r#"leaders="none""#, 1.0),
    ] {
        recording.record(alert, &[], &cluster.nodes, |_| true);
        let situation = recording.situations.last_mut().unwrap();
        let labels =
            format!(r#"instance={:?},pool="web",region="fra",{label}"#, cluster.nodes[0].name);
        situation.scrape.samples.insert((metric.to_owned(), labels), value);
        situation.firing.insert(alert);
        situation.earlier = situation.scrape.clone();
    }
    drop(servers);
    recording.situations
}

/// Sends more queries than a region, the rate limit and the node can take.
fn load() -> Vec<Situation> {
    let (mut cluster, mut recording) = (traffic::cluster(1), Recording::default());
    cluster.apply(&traffic::file(&[]).replace("id = \"fra\"\n", "id = \"fra\"\ncapacity = 2\n"));
    recording.start = Some(Scrape::new(&cluster.nodes));
    let queries = Load::start(&[cluster.nodes[0].dns()]);
    let alerts = ["GslbRegionNearCapacity", "GslbLoadShedding", "GslbCannotLoseRegion"];
    recording.record("overloaded region", &alerts, &cluster.nodes, |scrape| {
        scrape.has("gslb_region_kept_ratio", |kept| kept < 1.0)
    });
    queries.finish();
    cluster.apply(&traffic::file(&[]));
    fence_clients_into_one_region(&cluster, &mut recording);

    recording.start = Some(Scrape::new(&cluster.nodes));
    cluster.nodes[0].process().signal("STOP");
    send_queries(&cluster.nodes[0], 50_000);
    cluster.nodes[0].process().signal("CONT");
    recording.record("dropped queries", &["GslbAnswersLost"], &cluster.nodes, |scrape| {
        send_queries(&cluster.nodes[0], 1);
        scrape.is_set("gslb_dns_receive_drops_total")
    });

    cluster.nodes[0].restart_with_dns("rate_limit = 20");
    www().until(cluster.nodes[0].dns(), |_| true);
    recording.start = Some(Scrape::new(&cluster.nodes));
    recording.record("rate limit", &["GslbAnswersCut"], &cluster.nodes, |scrape| {
        send_queries(&cluster.nodes[0], 100);
        scrape.has("gslb_dns_rate_limited_total", |limited| limited > 100.0)
    });

    // No query is known to cause a panic. This situation therefore raises the counter in a real scrape, as if the node
    // had failed before its first scrape.
    recording.record("panic", &[], &cluster.nodes, |_| true);
    let panicked = recording.situations.last_mut().unwrap();
    for ((metric, _), value) in &mut panicked.scrape.samples {
        *value += f64::from(metric == "gslb_dns_panics_total");
    }
    panicked.firing.insert("GslbQueryFailed");
    panicked.earlier = panicked.scrape.clone();

    build_large_change(&mut cluster, &mut recording);
    recording.situations
}

/// Adds a name whose European clients may use only one region, and removes it again.
fn fence_clients_into_one_region(cluster: &Cluster, recording: &mut Recording) {
    let mut file = TrafficFile::extending(traffic::file(&[]));
    file.policy("eu");
    file.filter("fence").value("rules", r#"[{ continent = "EU", regions = ["fra"] }]"#);
    file.name("eu.shop.example.", "web").policy("eu");
    cluster.apply(&file.finish());
    recording.record(
        "fence with one region",
        &["GslbCannotLoseRegion"],
        &cluster.nodes,
        |scrape| scrape.samples.keys().any(|(_, labels)| labels.contains("cause=\"no_endpoint\"")),
    );
    cluster.apply(&traffic::file(&[]));
}

/// Records a node that is still building the signed version of a large zone.
fn build_large_change(cluster: &mut Cluster, recording: &mut Recording) {
    let generate = "$GENERATE 1-30000 host$ 300 A 192.0.2.80\nwww-static";
    cluster.apply(&traffic::file(&[]).replace("www-static", generate));
    let mut commands = ["dnssec enable", "dnssec disable --force"].into_iter().cycle();
    let mut toggle = || {
        cluster.operator.attempt(commands.next().unwrap(), &["shop.example", "--reason", "test"]);
    };
    // On a busy machine, the first command alone can take as long as the whole wait.
    toggle();
    recording.record("change not served", &["GslbChangeNotServed"], &cluster.nodes, |scrape| {
        if !scrape.is_behind() {
            toggle();
        }
        scrape.is_behind()
    });
}

/// Accumulates problems in the files and the clock of one node.
fn one_node() -> Vec<Situation> {
    let mut cluster = Cluster::form(&Setup { nodes: 1, dns_port: 53, ..Setup::default() });
    let mut recording = Recording::default();
    cluster.apply(&traffic::file(&[]));
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    cluster.operator.run("drain sin --permanent --reason test --wait", &[]);

    cluster.nodes[0].write_config(&[cluster.write("broken.mmdb", "not a database").into()]);
    restart(&mut cluster.nodes[0]);
    recording.record_lasting(
        "broken GeoIP file",
        &["GslbPlaceDataRejected"],
        &cluster.nodes,
        |scrape| scrape.is_set("gslb_place_data_stuck"),
    );

    let (address, router) = (cluster.nodes[0].address(), loopback::fresh());
    cluster.nodes[0].restart_with(|text| {
        let router = format!("[[anycast.routers]]\naddress = \"{router}\"\nas = 65000\n");
        // With these checks, the node would announce its routes only after 100 minutes.
        let checks = "rise = 100\nfast_interval = \"60s\"\n";
        format!("{text}\n[anycast]\naddresses = [\"{address}\"]\nas = 65010\n{checks}{router}")
    });
    let alerts = ["GslbAnycastWithdrawn", "GslbAnycastSessionDown"];
    recording.record_lasting("dead router", &alerts, &cluster.nodes, |scrape| {
        scrape.has("gslb_anycast_announced", |announced| announced == 0.0)
    });

    fs::remove_file(cluster.nodes[0].directory.join("cluster.key")).unwrap();
    restart(&mut cluster.nodes[0]);
    // A scrape right after the start may precede the first attempt to sign.
    let is_unanswered = |scrape: &Scrape| {
        scrape
            .samples
            .iter()
            .any(|((_, labels), share)| labels.contains("get=\"nothing\"") && *share > 0.0)
    };
    recording.lasting.insert("GslbClientsGetFailing");
    recording.record_lasting(
        "lost cluster key",
        &["GslbSignaturesEnd"],
        &cluster.nodes,
        is_unanswered,
    );

    let left_s = Scrape::new(&cluster.nodes).values("gslb_certificate_left_seconds");
    let days = left_s.into_iter().fold(f64::MAX, f64::min) / 86_400.0 - 10.0;
    cluster.nodes[0].clock = Some(cluster.write("clock", format!("+{days:.0}d")).into());
    restart(&mut cluster.nodes[0]);
    let alerts = ["GslbCertificateExpires", "GslbRenewalDue", "GslbOverrideForgotten"];
    recording.record("years later", &alerts, &cluster.nodes, is_unanswered);
    recording.situations
}

/// Empties a secondary zone at its primary, removes an answer in use, and adds a zone whose primary is dead.
fn mistakes() -> Vec<Situation> {
    let (cluster, apex) = (with_key(1), "held.example");
    let mut primary = NameServer::new(Vendor::Knot, &[apex]);
    primary.notify = vec![cluster.nodes[0].dns()];
    let hosts: Vec<String> = (0..20).map(|n| format!("host{n} A 192.0.2.7")).collect();
    primary.write_zone(apex, &zone(1, &(hosts.join("\n") + "\nlb NS gtm.example.net.")));
    primary.start();
    let file = traffic::file(&[]) + &secondary_zone_toml(apex, &primary);
    cluster.apply(&file);
    wait_for_serial(&cluster, apex, 1);
    let mut recording = Recording::default();
    let mut hidden = TrafficFile::extending(file.clone());
    hidden.name("lb.held.example", "web");
    cluster.apply(&hidden.finish());
    recording.record("delegated name", &["GslbSteeredNamesHidden"], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_hidden_names")
    });
    cluster.apply(&file);
    notify_with_unknown_key(&cluster, &primary, &mut recording);
    primary.write_zone(apex, &zone(2, ""));
    recording.record("emptied zone", &["GslbTransferHeld"], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_transfers_held")
    });

    let query = |name: &str| drop(Query::new(name, "A").ask(cluster.nodes[0].dns()));
    // Without the rule, the held transfer is released too.
    cluster.operator.run("rule remove protect-answers --reason test", &[]);
    let without_answer = file.replace("www-static 300 A 192.0.2.80", "www-static 300 TXT moved");
    wait::until_true("the node to count the queries", || {
        (0..20).for_each(|_| query("www-static.shop.example."));
        cluster.apply_dry(&without_answer)["answers"]["lost_in_use"].as_u64() > Some(0)
    });
    cluster.apply(&without_answer);
    recording.record("lost answer", &["GslbUnconfirmedLosses"], &cluster.nodes, |scrape| {
        scrape.is_set("gslb_unconfirmed_losses") && !scrape.is_set("gslb_transfers_held")
    });

    let mut file = TrafficFile::extending(file);
    file.zone("copy.example").strings("primaries", [format!("{}:5300", loopback::fresh())]);
    cluster.apply(&file.finish());
    recording.record_lasting(
        "dead primary",
        &["GslbSecondaryZoneStale"],
        &cluster.nodes,
        |scrape| !scrape.is_set("gslb_unconfirmed_losses"),
    );
    query("www.copy.example.");
    recording.record(
        "query for an empty zone",
        &["GslbQueriesGetServfail"],
        &cluster.nodes,
        |scrape| scrape.is_set("gslb_dns_failed_queries"),
    );
    recording.situations
}

/// Adds `server` as a secondary with a key that the server lacks, and removes it again.
fn notify_with_unknown_key(cluster: &Cluster, server: &NameServer, recording: &mut Recording) {
    let is_failing = |scrape: &Scrape| scrape.is_set("gslb_secondaries_failing");
    cluster.operator.run("key add other", &[]);
    cluster
        .operator
        .run(&format!("secondary add ns2 --key other --notify {}", server.address), &[]);
    recording.record("rejected key", &["GslbSecondaryServerStale"], &cluster.nodes, is_failing);
    cluster.operator.run("secondary remove ns2", &[]);
    recording.record("removed secondary", &[], &cluster.nodes, |scrape| !is_failing(scrape));
}
