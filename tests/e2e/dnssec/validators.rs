//! Tests signed zones with third-party validators: BIND's delv, Knot Resolver, and ldns on the whole zone as a client
//! sees it.

use crate::dnssec::signed_zone::{QUERIES, ZONE, all_validate, assert_validates, steered_names};
use crate::traffic::{self, REGIONS};
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, wait};
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

/// The ECS subnets of clients on three continents.
const CLIENTS: [&str; 3] = ["10.1.7.0/24", "10.3.7.0/24", "10.28.7.0/24"];

fn combined_output(command: &mut Command) -> String {
    let output = command.output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    String::from_utf8(text).unwrap()
}

fn records(node: SocketAddr, client: &str, name: &str, rtype: &str) -> String {
    let mut dig = Command::new(programs::find("dig").unwrap());
    dig.args(["+dnssec", "+noall", "+answer", &format!("+subnet={client}")]);
    dig.args(["-p", &node.port().to_string(), &format!("@{}", node.ip()), name, rtype]);
    combined_output(&mut dig)
}

/// Returns the whole zone as a client sees it, by walking its NSEC chain.
fn walk_zone(node: SocketAddr, client: &str) -> String {
    let apex = "shop.example.";
    let (mut name, mut zone) = (apex.to_owned(), String::new());
    loop {
        let denial = records(node, client, &name, "NSEC");
        let fields = denial.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
        let own = fields.into_iter().find(|fields| fields.get(3) == Some(&"NSEC")).unwrap();
        for rtype in own[5..].iter().filter(|rtype| !["RRSIG", "NSEC"].contains(*rtype)) {
            zone += &records(node, client, &name, rtype);
        }
        zone += &denial;
        if own[4] == apex {
            return zone;
        }
        own[4].clone_into(&mut name);
    }
}

/// Returns the queries whose answers BIND's delv does not validate.
fn refused_by_delv(node: SocketAddr, anchors: &Path) -> Vec<String> {
    let check = |(name, rtype, _): &(&str, &str, &str)| {
        let mut delv = Command::new(programs::find("delv").unwrap());
        delv.arg("-a").arg(anchors).arg("+root=shop.example");
        delv.args(["-p", &node.port().to_string(), &format!("@{}", node.ip())]);
        let output = combined_output(delv.args([&format!("{name}shop.example."), *rtype]));
        (!output.contains("fully validated")).then(|| format!("{name} {rtype}: {output}"))
    };
    QUERIES.iter().filter_map(check).collect()
}

/// Starts Knot Resolver, which forwards the zone's queries to a node.
fn knot_resolver(dir: &Path, anchor: &str, node: SocketAddr) -> (Process, SocketAddr) {
    let address = loopback::fresh();
    let config = format!(
        "net.listen('{address}', 5300)\n\
         for _, name in ipairs({{'ta_update', 'ta_signal_query', 'priming', 'detect_time_skew'}}) do\n\
         \x20 modules.unload(name)\nend\ntrust_anchors.remove('.')\ntrust_anchors.add([[{anchor}]])\n\
         policy.add(policy.suffix(policy.FORWARD('{}@{}'), {{todname('shop.example')}}))\ncache.size = 10 * MB\n",
        node.ip(),
        node.port()
    );
    std::fs::write(dir.join("kresd.conf"), config).unwrap();
    let mut command = Command::new(programs::find("kresd").unwrap());
    command.arg("-n").arg("-c").arg(dir.join("kresd.conf")).arg(dir);
    (Process::start("kresd", &mut command, &dir.join("kresd.log")), SocketAddr::new(address, 5300))
}

#[test]
fn all_validators_accept_nsec_and_nsec3_answers() {
    let needed = ["unbound", "delv", "kresd", "ldns-verify-zone", "dig"];
    programs::need(&needed);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&(traffic::with_zone(ZONE, &[]) + &steered_names()));
    let (operator, node) = (&cluster.operator, cluster.nodes[0].dns());
    operator.run("dnssec enable shop.example --wait --reason", &["CHG-1"]);
    assert_eq!(records(node, CLIENTS[0], "shop.example.", "NSEC"), "", "NSEC3 is the default");
    operator.run("dnssec hide-names shop.example --off --wait --reason test", &[]);
    let anchor = operator.run("dnssec ds shop.example --dnskey", &[]).out.trim().to_owned();
    let dir = tempfile::tempdir().unwrap();
    let path = |name: &str| dir.path().join(name);
    let key = anchor.rsplit_once(' ').unwrap().1;
    let anchors =
        format!("trust-anchors {{ \"shop.example.\" static-key 257 3 13 \"{key}\"; }};\n");
    std::fs::write(path("anchors"), anchors).unwrap();
    std::fs::write(path("key"), format!("{anchor}\n")).unwrap();
    let verify = |when: &str| {
        for client in CLIENTS {
            std::fs::write(path("zone"), walk_zone(node, client)).unwrap();
            let mut ldns = Command::new(programs::find("ldns-verify-zone").unwrap());
            let output = combined_output(ldns.arg("-k").arg(path("key")).arg(path("zone")));
            assert!(output.contains("verified and complete"), "{when}, {client}: {output}");
        }
    };
    verify("all regions are up");
    let down = format!("force {} down --for 5m --wait --reason test", REGIONS[0].id);
    operator.run(&down, &[]);
    verify("a region is down");
    operator.run(&format!("clear {} --wait", REGIONS[0].id), &[]);

    for hidden in [false, true] {
        if hidden {
            operator.run("dnssec hide-names shop.example --wait --reason policy", &[]);
            assert_eq!(records(node, CLIENTS[0], "shop.example.", "NSEC"), "");
            // The negative response must not be larger than NSD's, which has 765 octets for these names. It holds the
            // SOA record and three NSEC3 records, each signed.
            let query =
                |n| Query::new(&format!("nothing{n}.shop.example."), "A").dnssec().ask(node);
            let longest = (0..10).map(query).max_by_key(|answer| answer.length).unwrap();
            assert!(longest.authorities.len() == 8 && longest.length <= 765, "{longest:?}");
        }
        wait::until("delv to accept every answer", || {
            let refused = refused_by_delv(node, &path("anchors"));
            if refused.is_empty() { Ok(()) } else { Err(refused) }
        });
        // Start fresh resolvers in each round, because their caches would still hold the previous zone.
        let dir = tempfile::tempdir().unwrap();
        let (_kresd, knot) = knot_resolver(dir.path(), &anchor, node);
        all_validate(knot, &dir.path().join("kresd.log"));
        assert_validates(&anchor, node);
    }
}
