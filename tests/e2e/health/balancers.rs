//! Tests that clients are steered by the number of servers that load balancers report as up.

use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::find;
use gslb_tests::process::Process;
use gslb_tests::traffic::ZONE;
use gslb_tests::{loopback, programs, tree, wait};
use std::fs;
use std::net::{IpAddr, TcpStream};
use std::path::Path;
use std::process::Command;

fn sample(name: &str) -> String {
    fs::read_to_string(tree::root().join("deploy/balancers").join(name)).unwrap()
}

/// Starts HAProxy with the sample configuration, in front of `servers`.
fn haproxy(dir: &Path, address: IpAddr, servers: &[Endpoint]) -> Process {
    let mut config = sample("haproxy.cfg")
        // Bind the statistics page to this instance's address too. On the wildcard address, two HAProxy instances would
        // share the port (SO_REUSEPORT).
        .replace("bind :", &format!("bind {address}:"))
        .replace("src 192.0.2.53", "src 127.0.0.0/8")
        .replace("inter 1s", "inter 200ms");
    for (server, number) in servers.iter().zip(80..) {
        config = config.replace(&format!("192.0.2.{number}:80"), &server.address().to_string());
    }
    let file = dir.join(format!("{address}.cfg"));
    fs::write(&file, config).unwrap();
    let mut command = Command::new(programs::find("haproxy").unwrap());
    Process::start("haproxy", command.arg("-f").arg(&file), &dir.join(format!("{address}.log")))
}

fn nginx(dir: &Path, address: IpAddr) -> Process {
    let config = sample("nginx.conf")
        .replace("listen 80", &format!("listen {address}:80"))
        .replace("allow 192.0.2.53", "allow 127.0.0.0/8");
    start_nginx(dir, address, &config)
}

/// Starts nginx with `config`. Its files are in `dir`, and named after `address`.
pub(super) fn start_nginx(dir: &Path, address: IpAddr, config: &str) -> Process {
    let shown = dir.display();
    let temporary = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"]
        .map(|kind| format!("{kind}_temp_path {shown}/{kind};\n"));
    let config =
        config.replace("http {", &format!("http {{\naccess_log off;\n{}", temporary.concat()));
    let file = dir.join(format!("{address}.conf"));
    let global = format!(
        "daemon off;\nmaster_process off;\npid {shown}/{address}.pid;\nerror_log stderr;\n"
    );
    fs::write(&file, global + &config).unwrap();
    let mut command = Command::new(programs::find("nginx").unwrap());
    command.args(["-e", "stderr", "-c"]).arg(&file);
    Process::start("nginx", &mut command, &dir.join(format!("{address}.log")))
}

fn traffic([fra, iad, own]: [IpAddr; 3]) -> String {
    let mut file = TrafficFile::extending(ZONE);
    file.region("fra");
    file.region("iad");
    file.monitor("haproxy", "haproxy").string("backend", "web").interval("500ms").cooldown("0ms");
    file.monitor("nginx", "nginx").interval("500ms");
    file.pool("web").monitor("haproxy").value("partial_weight", true);
    file.endpoint("lb-fra", "fra").address(fra);
    file.endpoint("lb-iad", "iad").address(iad);
    file.pool("own").monitor("nginx");
    file.endpoint("own-fra", "fra").address(own);
    file.name("www.shop.example", "web");
    file.name("own.shop.example", "own");
    file.finish()
}

#[test]
fn clients_follow_balancer_server_counts() {
    programs::need(&["haproxy", "nginx"]);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let addresses = [(); 3].map(|()| loopback::fresh());
    let [fra, iad, own] = addresses;
    let servers = || [(); 3].map(|()| Endpoint::start(loopback::fresh()));
    let (in_fra, in_iad) = (servers(), servers());
    let _running = [
        haproxy(cluster.directory(), fra, &in_fra),
        haproxy(cluster.directory(), iad, &in_iad),
        nginx(cluster.directory(), own),
    ];
    cluster.apply(&traffic(addresses));
    // Counts how many of 250 client networks are routed to region `fra`.
    let to_fra = || {
        let results = (0..250).map(|network| {
            let query =
                Query::new("www.shop.example.", "A").subnet(&format!("10.9.{network}.0/24"));
            query.ask(cluster.nodes[0].dns()).data() == [fra.to_string()]
        });
        results.filter(|is_fra| *is_fra).count()
    };
    let health = || cluster.operator.json("health").to_string();
    wait::until_true("NGINX to report its connections", || health().contains(" connections"));
    wait::until_true("HAProxy to report its servers", || health().contains("3 of 3 servers up"));
    assert!((95..=155).contains(&to_fra()), "{} of 250", to_fra());
    let status = || cluster.operator.run("status --wide", &[]).out;
    wait::until_true("all servers to be counted", || status().matches(" 3 of 3 ").count() == 2);

    // With one of its three servers up, region `fra` has a third of its weight. The other region has its full weight,
    // so `fra` gets a quarter of the clients.
    in_fra[1..].iter().for_each(|server| server.answer_with(503));
    wait::until_true("clients to follow", || (35..=90).contains(&to_fra()));
    assert!(status().contains("Note: endpoint lb-fra: partial_weight reduces"), "{}", status());
    cluster.operator.retry("status --check", &[]);
    in_fra[0].answer_with(503);
    wait::until_true("the region to be down", || to_fra() == 0);
    in_fra.iter().for_each(|server| server.answer_with(200));
    wait::until_true("all clients to come back", || (95..=155).contains(&to_fra()));
}

#[test]
fn region_over_balancer_limits_sheds_traffic() {
    programs::need(&["nginx"]);
    let cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let [fra, iad] = [(); 2].map(|()| loopback::fresh());
    let _running = [fra, iad].map(|address| nginx(cluster.directory(), address));
    let mut file = TrafficFile::extending(ZONE);
    file.region("fra").value("limits", "{ connections = 10 }");
    file.region("iad").value("limits", "{ connections = 1000 }");
    file.monitor("nginx", "nginx").interval("500ms");
    file.pool("web").monitor("nginx");
    file.endpoint("lb-fra", "fra").address(fra);
    file.endpoint("lb-iad", "iad").address(iad);
    file.name("www.shop.example", "web");
    cluster.apply(&file.finish());
    let status = || cluster.operator.json("status");
    let region = |id| find(&status()["regions"], "id", id).clone();
    wait::until_true("NGINX to report its connections", || region("fra")["limit_percent"] == 10);
    assert!(region("fra")["kept_per_mille"].is_null());

    let _clients: Vec<TcpStream> =
        (0..19).map(|_| TcpStream::connect((fra, 80)).unwrap()).collect();
    wait::until_true("traffic to move", || region("fra")["kept_per_mille"] == 800);
    assert!(region("iad")["kept_per_mille"].is_null());
    let output = cluster.operator.run("status --wide", &[]).out;
    assert!(output.contains("CONNECTIONS") && output.contains("200 %"), "{output}");
    let audit = cluster.operator.run("audit", &[]).out;
    assert!(audit.contains("fra has 20 connections"), "{audit}");
}
