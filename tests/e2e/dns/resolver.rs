//! Tests that Unbound follows a delegation from a parent zone to the nodes, and that its clients see a failover.
//!
//! ```text
//! client -> Unbound -> NSD (root and example.) -> referral -> three nodes, each at port 53 of an address
//! ```
//!
//! The zone is not under `test.`, because resolvers answer that domain locally.

use crate::traffic::{self, steers_to};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs};
use std::fmt::Write as _;
use std::net::{IpAddr, SocketAddr};
use std::path::Path;
use std::process::Command;

fn write(dir: &Path, name: &str, text: &str) {
    std::fs::write(dir.join(name), text).unwrap();
}

/// Starts NSD with the root zone and `example.`, which delegates `shop.example.` to `nodes`.
fn start_parent(directory: &Path, address: IpAddr, nodes: &[IpAddr]) -> Process {
    let root = format!(
        ". 3600 SOA a.root. host.root. 1 7200 900 86400 60\n. 3600 NS a.root.\na.root. 3600 A {address}\n\
         example. 3600 NS ns.example.\nns.example. 3600 A {address}\n"
    );
    let mut parent = format!(
        "example. 3600 SOA ns.example. host.example. 1 7200 900 86400 60\nexample. 3600 NS ns.example.\n\
         ns.example. 3600 A {address}\n"
    );
    for (node, number) in nodes.iter().zip(1..) {
        let _ = write!(
            parent,
            "shop.example. 300 NS ns{number}.shop.example.\nns{number}.shop.example. 300 A {node}\n"
        );
    }
    write(directory, "root.zone", &root);
    write(directory, "example.zone", &parent);
    let dir = directory.display();
    let config = format!(
        "server:\n  ip-address: {address}@53\n  username: \"\"\n  chroot: \"\"\n  zonesdir: \"{dir}\"\n\
         \x20 database: \"\"\n  pidfile: \"{dir}/nsd.pid\"\n  xfrdfile: \"{dir}/xfrd.state\"\n  xfrdir: \"{dir}\"\n\
         \x20 zonelistfile: \"{dir}/zone.list\"\n  server-count: 1\nremote-control:\n  control-enable: no\n\
         zone:\n  name: \".\"\n  zonefile: \"root.zone\"\nzone:\n  name: \"example.\"\n  zonefile: \"example.zone\"\n"
    );
    write(directory, "nsd.conf", &config);
    let mut command = Command::new(programs::find("nsd").unwrap());
    command.arg("-d").arg("-c").arg(directory.join("nsd.conf"));
    Process::start("nsd", &mut command, &directory.join("nsd.log"))
}

/// Starts Unbound. `server` is appended to its `server:` section, and `zones` to the end of its configuration.
pub(crate) fn unbound(dir: &Path, address: SocketAddr, server: &str, zones: &str) -> Process {
    let config = format!(
        "server:\n  interface: {}@{}\n  access-control: 127.0.0.0/8 allow\n  access-control: 10.77.0.0/24 allow\n\
         \x20 do-not-query-localhost: no\n  do-daemonize: no\n  use-syslog: no\n  logfile: \"\"\n  verbosity: 1\n\
         \x20 username: \"\"\n  chroot: \"\"\n  pidfile: \"\"\n  directory: \"{}\"\n  num-threads: 1\n{server}\
         remote-control:\n  control-enable: no\n{zones}",
        address.ip(),
        address.port(),
        dir.display()
    );
    write(dir, "unbound.conf", &config);
    let mut command = Command::new(programs::find("unbound").unwrap());
    command.arg("-d").arg("-c").arg(dir.join("unbound.conf"));
    Process::start("unbound", &mut command, &dir.join("unbound.log"))
}

/// Returns the traffic file, with the nodes as the zone's name servers, a wildcard, and short TTLs.
fn traffic(nodes: &[IpAddr], servers: &[Endpoint; 3]) -> String {
    let mut records = "@ 300 SOA ns1 host 1 7200 900 86400 60\n".to_owned();
    for (node, number) in nodes.iter().zip(1..) {
        let _ = write!(records, "@ 300 NS ns{number}\nns{number} 300 A {node}\n");
    }
    let mut zone = TrafficFile::default();
    zone.zone("shop.example.").records(records);
    let mut file = TrafficFile::extending(traffic::with_zone(&zone.finish(), servers));
    file.name("*.tenants.shop.example.", "web").policy("first-fra");
    file.finish().replace("policy = \"first-fra\"\n", "policy = \"first-fra\"\nttl = 1\n")
}

#[test]
fn resolver_follows_delegation_and_sees_failover() {
    programs::need(&["unbound", "nsd"]);
    if let Some(reason) = loopback::port_53_refused() {
        programs::lacking(&reason);
    }
    let servers = traffic::servers();
    let mut cluster = Cluster::form(&Setup { dns_port: 53, ..Setup::default() });
    let nodes: Vec<IpAddr> = cluster.nodes.iter().map(|n| n.address()).collect();
    cluster.apply(&traffic(&nodes, &servers));
    let dir = tempfile::tempdir().unwrap();
    let (parent, resolver) = (loopback::fresh(), loopback::fresh());
    let _nsd = start_parent(dir.path(), parent, &nodes);
    let resolver = SocketAddr::new(resolver, 53);
    // The parent server is the resolver's only root hint.
    write(dir.path(), "root.hints", &format!(". 3600 NS a.root.\na.root. 3600 A {parent}\n"));
    let hints = "  root-hints: \"root.hints\"\n  module-config: \"iterator\"\n";
    let _unbound = unbound(dir.path(), resolver, hints, "");

    let www = Query::new("www.shop.example.", "A").recursive();
    www.until(resolver, steers_to(0));
    check_delegation_reports_good_and_bad_zones(&cluster, parent);

    servers[0].answer_with(503);
    www.until(resolver, steers_to(1));
    servers[0].answer_with(200);
    www.until(resolver, steers_to(0));

    // When a node dies, the resolver queries the other nodes, and its clients notice only a delay.
    let leader = cluster.leader();
    cluster.nodes[leader].kill();
    for tenant in 0..20 {
        let query = Query::new(&format!("t{tenant}.tenants.shop.example."), "A").recursive();
        query.until(resolver, steers_to(0));
    }
    let nothing = Query::new("nothing.shop.example.", "A").recursive().ask(resolver);
    assert_eq!(nothing.rcode, "NXDOMAIN");
}

fn check_delegation_reports_good_and_bad_zones(cluster: &Cluster, parent: IpAddr) {
    let parent = parent.to_string();
    let line = "zone check-delegation shop.example. --parent";
    let good = cluster.operator.attempt(line, &[&parent]);
    assert_eq!(good.code, 0, "{good:?}");
    let json = cluster.operator.attempt(line, &[&parent, "--json"]);
    assert!(json.json().is_object() || json.json().is_array(), "{json:?}");
    // Add a zone that the parent does not delegate.
    let mut lost = TrafficFile::default();
    lost.zone("lost.example.")
        .records("@ 300 SOA ns1 host 1 7200 900 86400 60\n@ 300 NS ns1\nns1 300 A 192.0.2.1\n");
    let with_both = lost.finish() + &cluster.operator.run("export", &[]).out;
    cluster.apply(&with_both);
    let bad = cluster.operator.attempt("zone check-delegation lost.example. --parent", &[&parent]);
    assert_eq!(bad.code, 1, "{bad:?}");
    assert!(bad.out.contains("lost.example") || bad.err.contains("lost.example"), "{bad:?}");
}
