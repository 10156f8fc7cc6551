//! Tests how clients return to a region whose endpoints have recovered.

use crate::traffic::{self, REGIONS};
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::{Query, Response};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::wait;

const ALL: [usize; 3] = [0, 1, 2];

/// Returns the region that an answer points to, and the answer's TTL.
fn region_and_ttl(answer: &Response) -> (usize, u32) {
    let region = (0..3).find(|region| answer.data() == [REGIONS[*region].v4()]);
    let ttl = answer.answers[0].split_whitespace().nth(1).and_then(|ttl| ttl.parse().ok());
    (region.unwrap_or_else(|| panic!("{answer:?}")), ttl.unwrap())
}

#[test]
fn recovered_region_starts_slowly_with_short_ttl() {
    let servers = traffic::servers();
    let cluster = Cluster::form(&Setup::default());
    let file = traffic::file(&servers);
    let slow = file.replace("id = \"web\"\n", "id = \"web\"\nslow_start = \"30s\"\n");
    let mut file = TrafficFile::extending(slow);
    file.policy("order");
    file.filter("failover").strings("order", ["fra", "iad", "sin"]);
    file.name("order.shop.example.", "web").policy("order").value("ttl_min", 5);
    cluster.apply(&file.finish());
    let query = Query::new("order.shop.example.", "A");
    // Use many clients to observe how traffic is split, because a single client gets the same region for a while.
    let clients: Vec<Query> =
        (0..40).map(|n| query.clone().subnet(&format!("10.9.{n}.0/24"))).collect();
    cluster.wait_for_answer(&ALL, &query, |r| region_and_ttl(r) == (0, 30));
    servers[0].answer_with(500);
    cluster.wait_for_answer(&ALL, &query, |r| region_and_ttl(r) == (1, 5));
    // The IPv6 endpoint is probed separately, and the region is down only when both endpoints are.
    let other = Query::new("order.shop.example.", "AAAA");
    cluster.wait_for_answer(&ALL, &other, |r| r.data() == [REGIONS[1].v6()]);

    servers[0].answer_with(200);
    for node in &cluster.nodes {
        // During slow start, some clients must get the recovered region while the others still get the failover region.
        wait::until("the region to have a part of its answers", || {
            let got: Vec<_> =
                clients.iter().map(|client| region_and_ttl(&client.ask(node.dns()))).collect();
            if [(0, 5), (1, 5)].iter().all(|part| got.contains(part)) { Ok(()) } else { Err(got) }
        });
    }
    let explanation =
        cluster.operator.run("explain order.shop.example --client 192.0.2.1", &[]).out;
    assert!(
        explanation.contains("TTL 5 s (reduced: fra gets more or fewer answers"),
        "{explanation}"
    );
    cluster.operator.wait_for("status", "web 2 of 2 at ");

    // The TTL stays short for a minute after the failure.
    wait::until("all answers and the usual TTL", || {
        let got = cluster.nodes.iter().flat_map(|node| clients.iter().map(|c| c.ask(node.dns())));
        let other = got.map(|answer| region_and_ttl(&answer)).find(|got| *got != (0, 30));
        other.map_or(Ok(()), Err)
    });
    let status = cluster.operator.run("status", &[]).out;
    assert!(!status.contains(" at "), "{status}");
}

#[test]
fn region_that_lost_only_ipv4_awaits_manual_failback() {
    let [fra_v4, fra_v6, others] = traffic::servers();
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    file.monitor("http", "http").interval("400ms").rise(1).fall(2).cooldown("0ms");
    file.pool("web").monitor("http").string("brake", "off");
    for (region, [v4, v6]) in REGIONS.iter().zip([[&fra_v4, &fra_v6], [&others, &others]]) {
        let id = region.id;
        file.endpoint(format!("{id}-4"), id).address(region.v4()).probe(v4.address());
        file.endpoint(format!("{id}-6"), id).address(region.v6()).probe(v6.address());
    }
    file.policy("manual");
    file.filter("failover").strings("order", ["fra", "iad"]).string("resume", "manual");
    file.name("www.shop.example.", "web").policy("manual");
    cluster.apply(&file.finish());
    let operator = &cluster.operator;
    let wait_for_region = |region: usize| {
        for (kind, address) in [("A", REGIONS[region].v4()), ("AAAA", REGIONS[region].v6())] {
            let query = Query::new("www.shop.example.", kind);
            cluster.wait_for_answer(&[0], &query, |answer| answer.data() == [&*address]);
        }
    };
    wait_for_region(0);

    fra_v6.answer_with(500);
    operator.wait_for("status --wide", "are empty (NODATA) where they stay in the failover tier");
    fra_v6.answer_with(200);
    wait_for_region(0);

    fra_v4.answer_with(500);
    wait_for_region(1);
    operator.wait_for("status --wide", "iad instead of fra: fra has no IPv4 endpoint that is up");
    let refused = operator.attempt("failback fra --reason test", &[]);
    assert!(refused.code == 1 && refused.err.contains("is still down"), "{refused:?}");

    fra_v4.answer_with(200);
    operator.wait_for("status --wide", "fra has recovered and awaits failback");
    let moves_nothing = |command: &str, reason: &str| {
        let out = operator.run(command, &["--reason", "test", "--wait"]).out;
        assert!(out.contains(&format!("no traffic moves: {reason}")), "{out}");
    };
    moves_nothing("drain fra --for 5m", "fra awaits failback");
    operator.wait_for("status --wide", "and is taken out");
    let refused = operator.attempt("failback fra --reason test", &[]);
    assert!(refused.code == 1 && refused.err.contains("end its drain"), "{refused:?}");
    moves_nothing("clear fra", "fra awaits failback");
    moves_nothing("set-weight iad 0", "iad keeps its clients while fra awaits failback");
    wait_for_region(1);
    operator.run("failback fra --reason test --wait", &[]);
    wait_for_region(0);
}

#[test]
fn pools_of_an_app_switch_together_and_show_their_active_site() {
    let [public, others, standby] = traffic::servers();
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&traffic::base(traffic::ZONE));
    let mut file = TrafficFile::default();
    file.monitor("http", "http").interval("400ms").rise(1).fall(2).cooldown("0ms");
    for (pool, network, [fra, iad]) in
        [("web", "192.0.2", [&public, &others]), ("office", "10.0.0", [&others, &standby])]
    {
        file.pool(pool).monitor("http");
        file.endpoint(format!("{pool}-fra"), "fra")
            .address(format!("{network}.1"))
            .probe(fra.address());
        file.endpoint(format!("{pool}-iad"), "iad")
            .address(format!("{network}.2"))
            .probe(iad.address());
    }
    file.policy("manual");
    file.filter("failover").strings("order", ["fra", "iad"]).string("resume", "manual");
    file.name("api.shop.example.", "web").policy("manual");
    let text = file.finish()
        + "[[names]]\nname = \"www.shop.example\"\npolicy = \"manual\"\n\
        pools = [{ pool = \"web\" }, { pool = \"office\", sources = [\"127.0.0.0/8\"] }]\n";
    let (operator, dir) = (&cluster.operator, tempfile::tempdir().unwrap());
    let path = dir.path().join("shop.toml");
    std::fs::write(&path, text).unwrap();
    operator.run("apply --app shop --wait -f", &[path.to_str().unwrap()]);
    let gets = |name: &str, address: &str| {
        cluster.wait_for_answer(&[0], &Query::new(name, "A"), |answer| answer.data() == [address]);
    };

    standby.answer_with(500);
    operator.wait_for("health --state down", "office-iad");
    public.answer_with(500);
    operator.wait_for("status --wide", "no other region works in every pool");
    gets("api.shop.example.", "192.0.2.2");
    gets("www.shop.example.", "10.0.0.1");

    standby.answer_with(200);
    gets("www.shop.example.", "10.0.0.2");
    operator.wait_for("status --wide", "fra has failed over and has not fully recovered");
    public.answer_with(200);
    operator.wait_for("status --wide", "fra has recovered and awaits failback");
    operator.wait_for("status --wide", "(active: iad)");
    operator.wait_for("names www", "office (by source)  iad ");
    operator.wait_for("names --json", "\"failure\"");
    for flag in ["--plan", "--wait"] {
        let done = operator.run("failback fra --app shop --reason test", &[flag]);
        assert!(
            (done.out + &done.err).contains("from iad to fra: api.shop.example, www.shop.example"),
            "{flag}"
        );
    }
    gets("www.shop.example.", "10.0.0.1");
}
