//! Tests a pool whose servers elect a leader, and whose check only that leader passes.

use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::list;
use gslb_tests::{tree, wait};

/// Returns a recipe's traffic file, with the addresses of `servers` and short timers.
fn recipe(page: &str, servers: &[Endpoint]) -> String {
    let page = std::fs::read_to_string(tree::root().join("docs/recipes").join(page)).unwrap();
    let file = page.split("```").nth(1).unwrap().trim_start_matches("toml");
    let timers = "interval = \"1s\"\nrecheck = \"200ms\"\ntimeout = \"2s\"";
    let mut file = file.replace("port = 8008", &format!("port = 8008\n{timers}"));
    for (address, server) in ["192.0.2.10", "198.51.100.10", "203.0.113.10"].iter().zip(servers) {
        let probe = format!("{address}\", probe = \"{}\"", server.address());
        file = file.replace(&format!("{address}\""), &probe);
    }
    file
}

fn patroni_servers() -> Vec<Endpoint> {
    let servers = Vec::from(crate::traffic::servers());
    for server in &servers {
        server.answer_as_patroni(true);
    }
    servers
}

#[test]
fn readers_leave_a_lock_holder_whose_postgresql_is_down() {
    let servers = patroni_servers();
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    cluster.apply(&recipe("read-replicas.md", &servers));
    let query = Query::new("read.gslb.example.com.", "A").subnet("194.25.0.0/24");
    cluster.wait_for_answer(&[0], &query, |answer| answer.data() == ["192.0.2.10"]);

    servers[0].answer_as_patroni(false);
    cluster.wait_for_answer(&[0], &query, |answer| answer.data() == ["198.51.100.10"]);
}

#[test]
fn name_follows_the_leader_and_status_warns_only_about_lost_servers() {
    let mut servers = patroni_servers();
    servers[1].answer_with(503);
    servers[2].answer_with(429);
    let cluster = Cluster::form(&Setup::default());
    cluster.apply(&recipe("elected-leader.md", &servers));
    let query = Query::new("db.gslb.example.com.", "A");
    let expect =
        |address: &str| cluster.wait_for_answer(&[0, 1, 2], &query, |it| it.data() == [address]);
    let has_code =
        |status: &serde_json::Value| list(&status["codes"]).iter().any(|it| it == "leader");
    expect("192.0.2.10");
    cluster.operator.until("all votes", "health", |health| {
        list(&health["endpoints"]).iter().all(|it| list(&it["votes"]).len() == 3)
    });
    let status = cluster.operator.json("status");
    assert!(
        status["incidents"].is_null() && list(&status["down"]).is_empty() && !has_code(&status),
        "{status}"
    );

    let reply = cluster.operator.run("drain fra --for 1h --reason CHG-1 --wait", &[]).out;
    assert!(reply.contains("db.gslb.example.com"), "{reply}");
    expect("192.0.2.10");

    servers[0].answer_with(503);
    servers[2].answer_with(200);
    expect("203.0.113.10");
    let events = || cluster.operator.run("events --since 1h", &[]).out;
    wait::until_matches("the event", events, |it| it.contains("db-sin is the leader"));

    servers[1].answer_with(200);
    cluster.operator.until("two leaders", "status", has_code);
    let metric = r#"gslb_pool_leader_unclear{pool="db",leaders="several"} 1"#;
    wait::until_true("the metric", || cluster.nodes[0].metrics().unwrap().contains(metric));
    expect("203.0.113.10");
    cluster.operator.run("force db-sin down --for 1h --reason INC-1 --wait", &[]);
    expect("198.51.100.10");

    drop(servers.remove(0));
    cluster.operator.until("the lost server", "status", |it| {
        it["warnings"].to_string().contains("has lost db-fra")
    });
}
