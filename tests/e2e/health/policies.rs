//! Tests the answers of real nodes when most or all of a pool is down.

use crate::health::endpoints::{wait_for_all, wait_for_brake};
use crate::traffic::{self, REGIONS};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::{loopback, registers, wait};

const ALL: [usize; 3] = [0, 1, 2];

/// Appends each policy, given as its ID and TOML body, and a name that uses it with pool `web`.
fn with_policies(file: &str, policies: &[(&str, &str)]) -> String {
    let mut file = TrafficFile::extending(file);
    for (id, lines) in policies {
        file.policy(id).raw(lines);
        file.name(format!("{id}.shop.example."), "web").policy(id);
    }
    file.finish()
}

fn addresses(region: usize) -> Vec<String> {
    vec![REGIONS[region].v4()]
}

/// Waits until every node answers both A and AAAA queries with the given region.
///
/// The two endpoints of a region each serve one record type, and they are probed and fail independently.
fn wait_for_region(cluster: &Cluster, name: &str, region: usize) {
    for (kind, address) in [("A", REGIONS[region].v4()), ("AAAA", REGIONS[region].v6())] {
        let query = Query::new(&format!("{name}.shop.example."), kind);
        cluster.wait_for_answer(&ALL, &query, |r| r.data() == [&*address]);
    }
}

/// Returns the traffic file with one policy for each `all_down` action, and the fallback pool that one of them uses.
fn all_kinds(servers: &[Endpoint; 3], sorry: &Endpoint) -> String {
    let order = "filters = [{ kind = \"failover\", order = [\"fra\", \"iad\", \"sin\"] }]";
    let file = traffic::file(servers);
    let file = file.replace("id = \"web\"\n", "id = \"web\"\nbrake = \"off\"\n");
    let addresses = "fallback = [\"192.0.2.9\", \"2001:db8::9\"]";
    let file = with_policies(
        &file,
        &[
            ("all", order),
            ("last", &format!("all_down = \"last_good\"\n{order}")),
            ("addresses", &format!("all_down = \"fallback\"\n{addresses}")),
            ("pool", "all_down = \"fallback\"\nfallback_pool = \"sorry\""),
            ("nodata", "all_down = \"nodata\""),
            ("servfail", "all_down = \"servfail\""),
        ],
    );
    let address = sorry.address();
    let mut file = TrafficFile::extending(file);
    file.pool("sorry").monitor("http");
    file.endpoint("s4", "sin").address("192.0.2.99").probe(address);
    file.endpoint("s6", "sin").address("2001:db8::99").probe(address);
    file.finish()
}

fn query_for(name: &str) -> Query {
    Query::new(&format!("{name}.shop.example."), "A")
}

/// Returns the response expected from each policy while all regions are down: policy name, RCODE, record data, and the
/// code and text of the extended error. Assumes that Ashburn was the last region up.
fn expected() -> [(&'static str, &'static str, Vec<String>, u16, &'static str); 6] {
    let fallback = "all endpoints down: serving the fallback";
    [
        ("all", "NOERROR", addresses(0), 0, "all endpoints down: serving all"),
        ("last", "NOERROR", addresses(1), 3, "all endpoints down: serving the last that were up"),
        ("addresses", "NOERROR", vec!["192.0.2.9".into()], 0, fallback),
        ("pool", "NOERROR", vec!["192.0.2.99".into()], 0, fallback),
        ("nodata", "NOERROR", vec![], 0, "all endpoints down: no data"),
        ("servfail", "SERVFAIL", vec![], 0, "all endpoints down: no answer"),
    ]
}

/// Asserts that every node's metrics contain `line`.
#[track_caller]
fn assert_metric(cluster: &Cluster, line: &str) {
    for node in &cluster.nodes {
        let (_, metrics) = node.get("/metrics");
        assert!(metrics.lines().any(|sample| sample == line), "{line} in\n{metrics}");
    }
}

/// Asserts that `status`, `explain` and the metrics report that all regions are down.
fn assert_all_down_reported(cluster: &Cluster) {
    let status = cluster.operator.json("status");
    let warnings = status["warnings"].to_string();
    for expected in [
        "no region of pool web is up; for last.shop.example clients get the endpoints that were up last",
        "for servfail.shop.example queries get SERVFAIL (policy servfail",
    ] {
        assert!(warnings.contains(expected), "{warnings}");
    }
    let explanation = cluster.operator.run("explain last.shop.example --client 192.0.2.1", &[]).out;
    assert!(explanation.contains("gets the endpoints of iad that were up last"), "{explanation}");
    let explanation = cluster.operator.run("explain pool.shop.example --client 192.0.2.1", &[]).out;
    assert!(explanation.contains("gets the fallback pool sorry, regions sin"), "{explanation}");
    // Four names use the all-down action `all`: one from this test, and three from the default traffic file that also
    // use pool `web`.
    assert_metric(cluster, "gslb_all_down_names{pool=\"web\",all_down=\"all\"} 4.0");
    assert_metric(cluster, "gslb_all_down_names{pool=\"web\",all_down=\"fallback\"} 2.0");
}

#[test]
fn all_down_action_applies_on_every_node() {
    let servers = traffic::servers();
    let sorry = Endpoint::start(loopback::fresh());
    let mut cluster = Cluster::form(&Setup::default());
    cluster.apply(&all_kinds(&servers, &sorry));
    for name in ["all", "last"] {
        cluster.wait_for_answer(&ALL, &query_for(name), |r| r.data() == addresses(0));
    }
    let assert_normal_answers = |cluster: &Cluster, region: usize| {
        for (name, ..) in expected() {
            cluster.wait_for_answer(&ALL, &query_for(name), |r| {
                r.data() == addresses(region) && r.extended_error.is_none()
            });
        }
    };
    // Frankfurt and Singapore fail first, so Ashburn is the last region that was up.
    servers[0].answer_with(500);
    servers[2].answer_with(500);
    assert_normal_answers(&cluster, 1);
    ["fra", "sin"].iter().for_each(|region| wait_for_all(&cluster, region, "down"));
    servers[1].answer_with(0);
    for (name, rcode, data, code, text) in &expected() {
        cluster.wait_for_answer(&ALL, &query_for(name), |r: &Response| {
            let extended_error = (r.extended_error, r.extended_text.as_str());
            r.rcode == *rcode && r.data() == *data && extended_error == (Some(*code), *text)
        });
        // A client without EDNS gets the same answer, without the extended error.
        for node in &cluster.nodes {
            let plain = query_for(name).edns(None).ask(node.dns());
            assert_eq!((&*plain.rcode, plain.data(), plain.edns), (*rcode, data.clone(), None));
        }
    }
    let soa = query_for("nodata").ask(cluster.nodes[0].dns()).authorities;
    // The negative answer must have the steered name's TTL instead of the zone's negative TTL of 60 s. The name's TTL
    // is normally 30 s, and is reduced to 10 s while the answer may change soon.
    let is_short =
        ["30", "10"].iter().any(|ttl| soa[0].starts_with(&format!("shop.example. {ttl} SOA")));
    assert!(soa.len() == 1 && is_short, "{soa:?}");
    assert_all_down_reported(&cluster);

    // A restart changes nothing, because the last good endpoints are part of the replicated state.
    cluster.nodes[0].kill();
    cluster.nodes[0].start();
    cluster.wait_for_answer(&[0], &query_for("last"), |r| {
        r.data() == addresses(1) && r.extended_text.contains("the last that were up")
    });

    servers[2].answer_with(200);
    assert_normal_answers(&cluster, 2);
    cluster.operator.until("no warning to be left", "status", |status| {
        !status["warnings"].to_string().contains("no region of pool")
    });
}

#[test]
fn confirmed_total_outage_serves_fallback() {
    let servers = traffic::servers();
    let cluster = Cluster::form(&Setup::default());
    let file = traffic::file(&servers);
    let fallback = "all_down = \"fallback\"\nfallback = [\"192.0.2.9\", \"2001:db8::9\"]";
    cluster.apply(&with_policies(&file, &[("sorry", fallback)]));
    ["fra", "iad", "sin"].iter().for_each(|region| wait_for_all(&cluster, region, "up"));
    // All servers return status 403, which may mean that they reject only the probes and not real clients. The
    // mass-failure brake therefore engages, and clients keep their regions.
    servers.iter().for_each(|server| server.answer_with(403));
    wait_for_brake(&cluster);
    let given = query_for("sorry").ask(cluster.nodes[0].dns());
    assert!((0..3).any(|region| given.data() == addresses(region)), "{given:?}");
    servers.iter().for_each(|server| server.answer_with(503));
    cluster.wait_for_answer(&ALL, &query_for("sorry"), |r| r.data() == ["192.0.2.9"]);
}

/// Returns each region's share of the answers for a name, over many queries to every node.
fn shares(cluster: &Cluster, name: &str) -> [f64; 3] {
    const EACH: usize = 500;
    let mut hits = [0_usize; 3];
    for (number, node) in cluster.nodes.iter().enumerate() {
        for n in 0..EACH {
            // Use different clients for each node, because all nodes make the same draw for the same client.
            let client = format!("10.{}.{}.0/24", 2 * number + n / 250, n % 250);
            let given = query_for(name).subnet(&client).ask(node.dns()).data();
            let region = (0..3).find(|region| given == addresses(*region));
            hits[region.unwrap_or_else(|| panic!("{given:?}"))] += 1;
        }
    }
    hits.map(|hits| hits as f64 / (EACH * cluster.nodes.len()) as f64)
}

#[track_caller]
fn assert_shares(cluster: &Cluster, name: &str, expected: [f64; 3]) {
    let got = shares(cluster, name);
    // Allow a difference of 7.8 percentage points, which is six standard deviations for 1,500 random draws.
    let close = got.iter().zip(expected).all(|(got, wanted)| (got - wanted).abs() <= 0.078);
    assert!(close, "{name}: {got:?}, expected {expected:?}");
}

#[test]
fn partly_healthy_tier_spills_to_next_tier() {
    let servers = traffic::servers();
    let cluster = Cluster::form(&Setup::default());
    let tiers = |spill: &str| {
        format!(
            "[[policies.filters]]\nkind = \"failover\"\nspill = \"{spill}\"\ntiers = [\n\
             {{ regions = [\"fra\", \"iad\"], min_healthy = \"100%\" }},\n{{ regions = [\"sin\"] }},\n]\n"
        )
    };
    let trickle =
        "[[policies.filters]]\nkind = \"failover\"\norder = [\"fra\", \"sin\"]\ntrickle = 100\n";
    let file = traffic::file(&servers);
    // Equal weights make each of the two regions get half of the traffic.
    let file = file.replace("weight = 60\n", "weight = 30\n");
    let iad = "[[policies.filters]]\nkind = \"failover\"\norder = [\"iad\", \"sin\"]\n";
    let policies = [
        ("part", &*tiers("proportion")),
        ("whole", &*tiers("all")),
        ("trickle", trickle),
        ("iad", iad),
    ];
    let applied = with_policies(&file, &policies);
    cluster.apply(&applied);
    cluster.wait_for_answer(&ALL, &query_for("trickle"), |r| r.data() == addresses(0));
    assert_shares(&cluster, "part", [0.5, 0.5, 0.0]);
    assert_shares(&cluster, "whole", [0.5, 0.5, 0.0]);
    assert_shares(&cluster, "trickle", [0.9, 0.0, 0.1]);
    let exported = cluster.operator.run("export", &[]).out;
    assert_eq!(cluster.apply_dry(&exported)["changes"].as_array().map(Vec::len), Some(0));

    servers[1].answer_with(500);
    wait_for_region(&cluster, "iad", 2);
    // Only half of the required endpoints are up in the first failover tier. With policy `part`, that tier still gets
    // half of the traffic, all of which goes to its healthy region.
    assert_shares(&cluster, "part", [0.5, 0.0, 0.5]);
    assert_shares(&cluster, "whole", [0.0, 0.0, 1.0]);
    let warnings = cluster.operator.json("status")["warnings"].to_string();
    let expected =
        "failover tier fra, iad of policy part has 2 endpoints up in pool web and needs 4: 50.0 %";
    assert!(warnings.contains(expected), "{warnings}");
    let kept = "gslb_tier_kept_ratio{policy=\"part\",pool=\"web\",tier=\"fra,iad\"} 0.5";
    assert_metric(&cluster, kept);
    let explanation = cluster.operator.run("explain part.shop.example --client 192.0.2.1", &[]).out;
    assert!(
        explanation.contains("fra and iad: 2 endpoints are up, and the tier needs 4"),
        "{explanation}"
    );

    servers[0].answer_with(500);
    for name in ["part", "whole", "trickle"] {
        cluster.wait_for_answer(&ALL, &query_for(name), |r| r.data() == addresses(2));
    }
    servers[0].answer_with(200);
    servers[1].answer_with(200);
    ["fra", "iad", "sin"].iter().for_each(|region| wait_for_all(&cluster, region, "up"));
    let shares = || shares(&cluster, "whole");
    wait::until_matches("no node to route to the last tier", shares, |shares| shares[2] == 0.0);
    assert_shares(&cluster, "part", [0.5, 0.5, 0.0]);
}

#[test]
fn manual_failback_waits_for_operator() {
    let servers = traffic::servers();
    let cluster = Cluster::form(&Setup::default());
    let manual = "[[policies.filters]]\nkind = \"failover\"\norder = [\"fra\", \"iad\", \"sin\"]\n\
                  resume = \"manual\"\n";
    let file = traffic::file(&servers);
    cluster.apply(&with_policies(&file, &[("manual", manual)]));
    let www = query_for("www");
    cluster.wait_for_answer(&ALL, &query_for("manual"), |r| r.data() == addresses(0));
    let refused = cluster.operator.attempt("resume fra --reason test", &[]);
    assert!(
        refused.code == 1 && refused.err.contains("is not waiting for failback"),
        "{refused:?}"
    );

    servers[0].answer_with(500);
    wait_for_region(&cluster, "manual", 1);
    let refused = cluster.operator.attempt("resume fra --reason test", &[]);
    assert!(refused.code == 1 && refused.err.contains("is still down in pool web"), "{refused:?}");

    // The region has recovered, but only names with automatic failback are routed to it.
    servers[0].answer_with(200);
    cluster.wait_for_answer(&ALL, &www, |r| r.data() == addresses(0));
    for node in &cluster.nodes {
        assert_eq!(query_for("manual").ask(node.dns()).data(), addresses(1));
    }
    let warnings = cluster.operator.json("status")["warnings"].to_string();
    let expected = "has recovered. To fail back: gslbctl failback fra --pool web";
    assert!(warnings.contains(expected), "{warnings}");
    assert_metric(&cluster, "gslb_region_left{pool=\"web\",region=\"fra\"} 1.0");
    let explanation =
        cluster.operator.run("explain manual.shop.example --client 192.0.2.1", &[]).out;
    assert!(
        explanation
            .contains("it failed over and awaits failback (gslbctl failback fra --pool web "),
        "{explanation}"
    );

    // A region that waits for manual failback is served anyway if no other region is available.
    let operator = &cluster.operator;
    operator.run("drain iad --for 5m --reason test --wait", &[]);
    operator.run("drain sin --for 5m --reason test --wait", &[]);
    cluster.wait_for_answer(&ALL, &query_for("manual"), |r| r.data() == addresses(0));
    operator.run("clear iad --wait", &[]);
    cluster.wait_for_answer(&ALL, &query_for("manual"), |r| r.data() == addresses(1));

    operator.run("resume fra --reason test --wait", &[]);
    cluster.wait_for_answer(&ALL, &query_for("manual"), |r| r.data() == addresses(0));
    let audit = operator.run("audit", &[]).out;
    assert!(audit.contains("resume fra"), "{audit}");
}

/// Restarts the node at index 2 with the given `when_stale` action.
fn set_when_stale(cluster: &mut Cluster, action: &str) {
    cluster.nodes[2].restart_with_dns(&format!("when_stale = \"{action}\""));
    cluster.wait_for_voters();
}

/// Kills the other two nodes, after making sure that the node at index 2 has all committed changes.
fn leave_alone(cluster: &mut Cluster) {
    cluster.nodes[0].kill();
    registers::only(cluster, 2).retry("set-weight iad 31", &[]);
    cluster.nodes[1].kill();
}

fn extended_error_of(response: &Response) -> (Option<u16>, &str) {
    (response.extended_error, &response.extended_text)
}

#[test]
fn isolated_node_follows_when_stale_setting() {
    let mut cluster = traffic::cluster(3);
    set_when_stale(&mut cluster, "servfail");
    let www = query_for("www");
    cluster.wait_for_answer(&ALL, &www, |r| r.data() == addresses(0));

    leave_alone(&mut cluster);
    cluster.wait_for_answer(&[2], &www, |r| {
        r.rcode == "SERVFAIL" && extended_error_of(r) == (Some(14), "cut off from the cluster")
    });
    cluster.nodes[1].start();
    cluster
        .wait_for_answer(&[1, 2], &www, |r| r.data() == addresses(0) && r.extended_error.is_none());

    // With `serve`, an isolated node keeps serving.
    cluster.nodes[2].kill();
    cluster.wait_for_answer(&[1], &www, |r| {
        r.data() == addresses(0) && extended_error_of(r) == (Some(3), "")
    });
}

#[test]
fn isolated_node_subtracts_failed_endpoints() {
    let servers = traffic::servers();
    let mut cluster = Cluster::form(&Setup::default());
    // Use a long cooldown, so that the isolated node's own probes consider the endpoint down until the test ends. The
    // test can then distinguish this local verdict from the committed one.
    let file = traffic::file(&servers);
    let file = file.replace("cooldown = \"0ms\"", "cooldown = \"5m\"");
    let address = servers[0].address();
    let mut file = TrafficFile::extending(file);
    file.pool("lone").monitor("http");
    file.endpoint("lone", "fra").address("192.0.2.9").probe(address);
    file.name("lone.shop.example.", "lone");
    cluster.apply(&file.finish());
    set_when_stale(&mut cluster, "subtract");
    let www = query_for("www");
    cluster.wait_for_answer(&ALL, &www, |r| r.data() == addresses(0));

    leave_alone(&mut cluster);
    let gives = |region: usize| {
        move |r: &Response| (r.data(), extended_error_of(r)) == (addresses(region), (Some(3), ""))
    };
    cluster.wait_for_answer(&[2], &www, gives(0));
    servers[0].answer_with(500);
    cluster.wait_for_answer(&[2], &www, gives(1));
    let alone = registers::only(&cluster, 2);
    let warnings = || alone.json("status")["warnings"].to_string();
    let left_out = "removed lone, web-fra-4, web-fra-6 from its answers without a quorum";
    wait::until_matches("the endpoints to be subtracted", warnings, |text| text.contains(left_out));
    // The failed endpoint stays in answers if its pool would otherwise be empty.
    let last_resort = (Some(0), "all endpoints down: serving all");
    cluster.wait_for_answer(&[2], &query_for("lone"), |r| {
        r.data() == ["192.0.2.9"] && extended_error_of(r) == last_resort
    });
    let explanation = alone.run("explain www.shop.example --client 192.0.2.1", &[]).out;
    assert!(explanation.contains("this client is sent to iad"), "{explanation}");

    // The endpoint is still up in the committed state, so the node answers with it again once the quorum is restored.
    servers[0].answer_with(200);
    cluster.nodes[1].start();
    cluster
        .wait_for_answer(&[1, 2], &www, |r| r.data() == addresses(0) && r.extended_error.is_none());
    assert!(!warnings().contains("from its answers"), "{}", warnings());
}
