//! Tests secondary servers that follow health, and the negative TTL of zones in which health can empty an answer.

use super::resolver::unbound;
use super::secondary_zones::with_key;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::Hosts;
use gslb_tests::name_server::{NameServer, Vendor, dig, records};
use gslb_tests::node::Node;
use gslb_tests::{loopback, programs, wait};
use std::net::SocketAddr;

const FRA: &str = "198.51.100.1";
const IAD: &str = "198.51.100.2";

/// The servers of fra, of iad, and of the IPv6 address of iad.
struct Sites([Endpoint; 3]);

impl Sites {
    fn start() -> Self {
        Self([(); 3].map(|()| Endpoint::start(loopback::fresh())))
    }

    /// Returns a file with the names `n0`, `n1` and so on. `db` has manual failback and fails closed.
    fn file(&self, names: usize) -> String {
        let [fra, iad, iad6] = self.0.each_ref().map(Endpoint::address);
        let pool = |id| {
            format!(
                r#"{{ id = "{id}", monitor = "m", brake = "off", endpoints = [
                    {{ id = "{id}-fra", region = "fra", address = "{FRA}", probe = "{fra}" }},
                    {{ id = "{id}-fra6", region = "fra", address = "2001:db8::1", probe = "{fra}" }},
                    {{ id = "{id}-iad", region = "iad", address = "{IAD}", probe = "{iad}" }},
                    {{ id = "{id}-iad6", region = "iad", address = "2001:db8::2", probe = "{iad6}" }}] }}"#
            )
        };
        let name =
            |n| format!(r#"{{ name = "n{n}.shop.example", pool = "web", policy = "auto" }},"#);
        let (pools, names) =
            (["web", "db"].map(pool).join(","), String::from_iter((0..names).map(name)));
        let order = r#"kind = "failover", order = ["fra", "iad"]"#;
        format!(
            r#"regions = [{{ id = "fra" }}, {{ id = "iad" }}]
            monitors = [{{ id = "m", kind = "http", interval = "1s", timeout = "1s", cooldown = "0s", degrade = "off" }}]
            pools = [{pools}]
            policies = [
                {{ id = "auto", filters = [{{ {order} }}] }},
                {{ id = "manual", all_down = "nodata", filters = [{{ {order}, resume = "manual" }}] }}]
            names = [{names} {{ name = "db.shop.example", pool = "db", policy = "manual" }}]
            [[zones]]
            name = "shop.example"
            records = "@ 3600 SOA ns.example. host 1 7200 1 86400 3600\n@ 3600 NS ns.example."
            "#
        )
    }
}

fn query(label: &str, rtype: &str) -> Query {
    Query::new(&format!("{label}.shop.example."), rtype)
}

/// Waits until every member transfers the same zone, with these records.
fn wait_for_copy(cluster: &Cluster, wanted: &[&str]) {
    let copies = || {
        Vec::from_iter(
            cluster.nodes.iter().map(|it| records(&dig(it.dns(), "+key shop.example AXFR"))),
        )
    };
    wait::until_matches(&wanted.join(", "), copies, |all| {
        let has_one_meaning = all.iter().all(|it| it.first() != all[0].first() || *it == all[0]);
        assert!(has_one_meaning, "one serial has different records: {all:#?}");
        let wanted = wanted.iter().map(|it| it.replacen(' ', ".shop.example. 30 IN ", 1));
        all.iter().all(|copy| wanted.clone().all(|record| copy.contains(&record)))
    });
}

#[test]
fn copy_fails_open_at_the_active_site_and_status_reports_it() {
    programs::need(&["dig"]);
    let (mut cluster, sites) = (with_key(3), Sites::start());
    let ([fra, iad, iad6], operator) = (&sites.0, cluster.operator.clone());
    cluster.apply(&sites.file(1));
    let add = "secondary add ns2 --key xfr --follow-health";
    assert_eq!(operator.attempt(add, &[]).code, 2, "--notify is required");
    let notify = format!("--notify {}:5300", loopback::fresh());
    assert_eq!(operator.attempt(&format!("{add} {notify} --without-steered"), &[]).code, 2);
    operator.run(&format!("secondary add ns2 --key xfr {notify}"), &[]);
    operator.run("secondary add old --from 192.0.2.1 --follow-health=false", &[]);
    wait_for_copy(&cluster, &["n0 A 198.51.100.1", "db A 198.51.100.1"]);

    fra.answer_with(503);
    wait_for_copy(&cluster, &["n0 A 198.51.100.2", "db A 198.51.100.2"]);
    let status = operator
        .wait_for("status --wide", "Note: secondary old gives its clients failed endpoints");
    assert!(
        status.contains("\n  ! region fra of pool db failed over"),
        "it is listed under the incident: {status}"
    );

    iad6.answer_with(503);
    query("db", "AAAA").until(cluster.nodes[0].dns(), |answer| answer.answers.is_empty());
    // `n0` fails open to its usual address, which shows that the copy has this failure.
    wait_for_copy(&cluster, &["n0 AAAA 2001:db8::1", "n0 A 198.51.100.2", "db AAAA 2001:db8::2"]);
    operator.wait_for("status --wide", "! secondary ns2 gives its clients failed endpoints");

    [fra, iad6].iter().for_each(|it| it.answer_with(200));
    wait_for_copy(&cluster, &["n0 A 198.51.100.1", "db A 198.51.100.2"]);
    operator.retry("failback fra --pool db --reason test", &[]);
    wait_for_copy(&cluster, &["db A 198.51.100.1", "db AAAA 2001:db8::1"]);

    cluster.nodes[1..].iter_mut().for_each(Node::kill);
    [fra, iad].iter().for_each(|it| it.answer_with(503));
    operator.wait_for("status --wide", "! secondary ns2 gives its clients failed endpoints");
}

#[test]
fn negative_ttl_is_capped_where_health_can_empty_an_answer() {
    let (cluster, sites) = (with_key(1), Sites::start());
    let ttl_with = |file: &str| {
        cluster.operator.run("apply --wait -f", &[&cluster.write("traffic.toml", file)]);
        let [nodata, nxdomain] =
            ["n0", "gone"].map(|it| query(it, "TXT").ask(cluster.nodes[0].dns()).authorities);
        assert_eq!(nodata, nxdomain);
        nodata[0].split(' ').nth(1).unwrap().to_owned()
    };
    let file = sites.file(1);
    let (ipv4_only, fails_open) =
        (file.replace("2001:db8::", "192.0.2."), |it: &str| it.replace("nodata", "all"));
    assert_eq!(ttl_with(&fails_open(&ipv4_only)), "3600");
    assert_eq!(ttl_with(&ipv4_only), "60");
    assert_eq!(ttl_with(&format!("{file}cap_negative_ttl = false\n")), "3600");
    assert!(cluster.operator.export().contains("cap_negative_ttl = false"));
    assert_eq!(ttl_with(&fails_open(&file)), "60");
    cluster.operator.run("undo --wait --yes", &[]);
    assert!(cluster.operator.export().contains("cap_negative_ttl = false"));
}

mod run_alone {
    use super::*;

    #[test]
    fn bind_knot_and_nsd_follow_a_signed_zone_across_a_leader_kill() {
        let Some(()) = Hosts::enter(&["named", "knotd", "nsd", "unbound"]) else { return };
        let (mut cluster, sites) = (with_key(3), Sites::start());
        cluster.apply(&sites.file(1_000));
        cluster.operator.run("dnssec enable shop.example --wait --reason test", &[]);
        let mut servers = [Vendor::Bind, Vendor::Knot, Vendor::Nsd]
            .map(|it| NameServer::new(it, &["shop.example"]));
        let notify = servers.each_ref().map(|it| it.address.to_string()).join(",");
        cluster.operator.run("secondary add ns2 --key xfr --follow-health --notify", &[&notify]);
        let leader = cluster.leader();
        let members = [1, 2, 0].map(|offset| cluster.nodes[(leader + offset) % 3].dns());
        for server in &mut servers {
            // BIND waits long for a dead primary. Its single primary also ensures an IXFR: the other servers may use
            // another member each time, which lacks their previous copy.
            let count = if server.vendor == Vendor::Bind { 1 } else { members.len() };
            server.primaries = members[..count].to_vec();
            server.start();
        }
        cluster
            .write("anchor.key", cluster.operator.run("dnssec ds shop.example --dnskey", &[]).out);
        let settings = "  trust-anchor-file: \"anchor.key\"\n  cache-max-ttl: 0\n";
        let stubs = servers.iter().map(|it| it.address).chain([members[0]]);
        let stubs =
            String::from_iter(stubs.map(|it| format!("  stub-addr: {}@{}\n", it.ip(), it.port())));
        let resolver = SocketAddr::new(loopback::fresh(), 5300);
        let _unbound = unbound(
            cluster.directory(),
            resolver,
            settings,
            &format!("stub-zone:\n  name: shop.example\n{stubs}"),
        );
        let all_serve = |address: &str| {
            for server in servers.iter().map(|it| it.address).chain([members[0], resolver]) {
                query("n999", "A").recursive().until(server, |answer| answer.data() == [address]);
            }
            for n in (0..1_000).step_by(20) {
                assert_eq!(
                    query(&format!("n{n}"), "A").recursive().ask(resolver).data(),
                    [address]
                );
            }
        };
        all_serve(FRA);
        for (status, address) in [(503, IAD), (200, FRA)] {
            sites.0[0].answer_with(status);
            all_serve(address);
        }
        assert!(cluster.nodes.iter().any(|node| node.log().contains("IXFR")), "{}", cluster.logs());
        cluster.nodes[leader].kill();
        sites.0[0].answer_with(503);
        all_serve(IAD);
    }
}
