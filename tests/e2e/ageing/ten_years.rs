//! Takes a signed cluster through ten years, and validates the answers of every server after each step.

use super::{Clock, mixed_cluster, renew_admin, wait_for_all_nodes};
use crate::dnssec::signed_zone::resolver_with;
use crate::traffic;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::name_server::{KEY, NameServer, Vendor, key_file};
use gslb_tests::node::{DNS_PORT, Node};
use gslb_tests::operator::find;
use gslb_tests::{loopback, programs, wait};
use std::net::SocketAddr;
use std::time::SystemTime;

struct Site {
    secondary: NameServer,
    edge: Node,
    cluster: Cluster,
    clock: Clock,
    anchor: String,
}

impl Site {
    fn start() -> Self {
        let setup = Setup { geoip_files: Vec::new(), ..Setup::default() };
        let (cluster, edge, clock) = mixed_cluster(&["n1", "n2"], &setup);
        let operator = &cluster.operator;
        cluster.apply(&traffic::file(&[]));
        operator.run("dnssec enable shop.example --reason test --wait", &[]);
        operator.run(&format!("key add {KEY} --import"), &[&cluster.write("xfr.key", key_file())]);
        let mut secondary = NameServer::new(Vendor::Nsd, &["shop.example"]);
        // A follower notices a correction later than the leader.
        secondary.primaries = vec![cluster.nodes[1].dns()];
        secondary.clock = Some(clock.0.clone());
        operator.run(&format!("secondary add ns2 --key {KEY} --notify {}", secondary.address), &[]);
        secondary.start();
        let anchor = operator.run("dnssec ds shop.example --dnskey", &[]).out;
        Self { secondary, edge, cluster, clock, anchor }
    }

    /// Returns whether a new resolver, whose clock shows `day`, accepts an answer and a denial of a server.
    fn validates(&self, server: SocketAddr, day: i64) -> bool {
        let now_s = SystemTime::UNIX_EPOCH.elapsed().unwrap().as_secs().cast_signed();
        let (dir, options) = (
            tempfile::tempdir().unwrap(),
            format!("  val-override-date: \"{}\"\n", now_s + day * 86_400),
        );
        let (_unbound, resolver) =
            resolver_with(&options, dir.path(), ("shop.example", self.anchor.trim()), server);
        [("www.shop.example.", "NOERROR"), ("none.shop.example.", "NXDOMAIN")].iter().all(
            |(name, rcode)| {
                let query = Query::new(name, "A").recursive().dnssec();
                wait::until("the resolver", || query.send(resolver)).rcode == *rcode
            },
        )
    }

    /// Sets the clocks, and waits at most 30 s until all servers validate on that day.
    fn go_to(&self, day: i64) {
        self.clock.set_day(day);
        let nodes = self.cluster.nodes.iter().chain([&self.edge]);
        let mut pending = Vec::from_iter(nodes.map(Node::dns).chain([self.secondary.address]));
        wait::until(&format!("valid answers on day {day}"), || {
            while pending.first().is_some_and(|server| self.validates(*server, day)) {
                pending.remove(0);
            }
            if pending.is_empty() { Ok(()) } else { Err(pending.clone()) }
        });
    }

    fn commit(&self, weight: u16) {
        self.cluster.operator.retry(&format!("set-weight iad {weight} --wait"), &[]);
    }
}

#[test]
fn signed_cluster_runs_for_ten_years() {
    programs::need(&["unbound", "nsd", &programs::libfaketime()]);
    let mut site = Site::start();
    let operator = site.cluster.operator.clone();
    site.go_to(0);
    operator.run("token add short --role viewer --for 10d", &[]);

    // The clocks are two years ahead for a moment.
    site.go_to(730);
    site.commit(90);
    assert!(!site.validates(site.edge.dns(), 0), "the resolver checks the time");
    site.go_to(0);
    assert!(find(&operator.json("token list")["tokens"], "name", "short").is_null());
    operator.wait_for("status --wide", "behind cluster time");
    let mut late =
        Node::new("late", site.cluster.directory().join("late"), loopback::fresh(), DNS_PORT);
    late.clock = Some(site.clock.0.clone());
    let token = site.cluster.token(&late, "1h");
    site.cluster.start_with(late, token);
    site.cluster.wait_for_voters();

    // The joined node is off for more than a year.
    let mut joined = site.cluster.nodes.remove(2);
    assert_eq!(joined.stop(), Some(0));
    site.go_to(1_100);
    joined.start();
    site.cluster.nodes.push(joined);
    site.commit(80);

    // The clocks are two months behind. The signatures cover the right time too.
    site.go_to(1_040);
    assert!(site.validates(site.edge.dns(), 1_100));
    site.go_to(1_100);

    site.go_to(1_810);
    operator.wait_for("status --wide", "the certificate of user admin expires in 14 days");
    renew_admin(&site.cluster);
    site.go_to(3_653);
    renew_admin(&site.cluster);
    // Open connections would hide an expired certificate.
    for node in site.cluster.nodes.iter_mut().chain([&mut site.edge]) {
        node.kill();
        node.start();
    }
    wait_for_all_nodes(&operator);
    site.commit(70);
    site.go_to(3_653);
    let status = operator.run("status --wide", &[]).out;
    assert!(!status.contains("expire"), "{status}");
}

#[test]
fn status_is_critical_while_signatures_are_invalid() {
    programs::need(&[&programs::libfaketime()]);
    let mut cluster = Cluster::init(&["n1"], &Setup::default());
    let clock = Clock::new(&cluster, "clock");
    cluster.nodes[0].clock = Some(clock.0.clone());
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    cluster.operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let viewer = cluster.directory().join("viewer");
    cluster.operator.run("token add viewer --role viewer --out", &[viewer.to_str().unwrap()]);
    let viewer = gslb_tests::operator::Operator::new(&viewer.join("ctl.toml"));
    // The signatures do not follow a clock to years before the cluster was created.
    clock.set_day(-3_000);
    viewer.wait_for("status --check", "CRITICAL - The DNSSEC signatures of n1 are invalid");
    clock.set_day(0);
    viewer.wait_for("status --check", "GSLB OK");
}

#[test]
fn gslbctl_reports_signatures_that_are_invalid_by_its_own_clock() {
    programs::need(&[&programs::libfaketime()]);
    let mut cluster = Cluster::init(&["n1", "n2", "n3"], &Setup::default());
    let clock = Clock::new(&cluster, "clock");
    cluster.nodes.iter_mut().take(2).for_each(|node| node.clock = Some(clock.0.clone()));
    clock.set_day(730);
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    let operator = &cluster.operator;
    operator.run("dnssec enable shop.example --reason test --wait", &[]);
    let invalid = "DNSSEC signatures are invalid by this machine's clock";
    operator.wait_for("status --check", &format!("CRITICAL - {invalid}"));
    assert_eq!(operator.json("status")["codes"][0], "invalid_signatures");
    operator.wait_for("dnssec status", "are invalid at");
    let doctor = operator.attempt("doctor --no-delegation --json", &[]).json();
    let fault = find(&doctor["findings"], "level", "fault");
    assert!(fault["found"].as_str().is_some_and(|it| it.contains(invalid)), "{doctor}");
    clock.set_day(0);
    operator.until("valid signatures", "status", |it| it["codes"][0] != "invalid_signatures");
}

#[test]
fn failover_time_excludes_a_corrected_clock_error() {
    programs::need(&[&programs::libfaketime()]);
    let (mut cluster, servers) = (Cluster::init(&["n1"], &Setup::default()), traffic::servers());
    let clock = Clock::new(&cluster, "clock");
    cluster.nodes[0].clock = Some(clock.0.clone());
    clock.set_day(2);
    cluster.start();
    cluster.apply(&traffic::file(&servers));
    // The history samples the state up to a second apart. Only a name that it has seen healthy can fail over.
    cluster.operator.wait_for("report --json", "www.shop.example");
    clock.set_day(0);
    cluster.operator.wait_for("status --wide", "behind cluster time");
    servers[0].answer_with(500);
    let seconds: f64 = wait::until("the failover", || {
        let events = cluster.operator.run("events --since 1h", &[]).out;
        let before = events.split_once(" s after the first bad probe");
        let seconds = before.and_then(|(it, _)| it.rsplit(' ').next()?.parse().ok());
        seconds.ok_or(events)
    });
    assert!(seconds < 600.0, "{seconds}");
}

#[test]
fn durations_and_freezes_are_right_after_a_corrected_clock_error() {
    programs::need(&[&programs::libfaketime()]);
    let mut cluster = Cluster::init(&["n1"], &Setup::default());
    let clock = Clock::new(&cluster, "clock");
    cluster.nodes[0].clock = Some(clock.0.clone());
    clock.set_day(400);
    cluster.start();
    cluster.apply(&traffic::file(&[]));
    let operator = &cluster.operator;
    operator.run(
        "drill schedule add weekly fra --at",
        &["tue 10:00", "--for", "10m", "--reason", "test"],
    );
    clock.set_day(0);
    let now_ms = u64::try_from(SystemTime::UNIX_EPOCH.elapsed().unwrap().as_millis()).unwrap();
    operator.until("a drill within a week", "drill schedule list", |list| {
        list["schedules"][0]["next_ms"].as_u64().unwrap() <= now_ms + 8 * 86_400_000
    });

    // Time passes between two commits too.
    let drained = operator.run("drain fra --for 1h --reason test", &[]);
    assert!((drained.out + &drained.err).contains("behind cluster time"));
    let revision_and_time = || {
        let status = operator.json("status");
        (status["revision"].clone(), status["now_ms"].as_u64().unwrap())
    };
    wait::until_true("time to pass in one revision", || {
        let (first, second) = (revision_and_time(), revision_and_time());
        first.0 == second.0 && first.1 < second.1
    });

    let today = format!("freeze {}/{}", now_ms - 3_600_000, now_ms + 3_600_000);
    operator.run("rule add today", &[&today, "--reason", "test"]);
    let refused = operator.attempt("set-weight iad 50", &[]);
    assert!(refused.err.contains("changes are frozen"), "{refused:?}");
}
