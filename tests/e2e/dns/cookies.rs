//! Tests that nodes share DNS cookies with third-party servers behind the same address.

use gslb_slowdown::scaled_count;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::process::Process;
use gslb_tests::{loopback, programs, wait};
use std::net::SocketAddr;
use std::process::Command;

/// Sends a query with the cookie `sent`, and returns the cookie in the response.
fn returned_cookie(server: SocketAddr, sent: &str) -> Result<String, String> {
    let mut dig = Command::new("dig");
    dig.arg(format!("@{}", server.ip())).args(["-p", &server.port().to_string()]);
    dig.args([
        "-b",
        "127.0.0.1",
        "+tries=1",
        &format!("+time={}", scaled_count(2)),
        "shop.example",
        "SOA",
    ]);
    let output = dig.arg(format!("+cookie={sent}")).output().unwrap();
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let cookie = text.lines().find_map(|line| line.strip_prefix("; COOKIE: "));
    let cookie = cookie.and_then(|rest| rest.split(' ').next()).map(str::to_owned);
    cookie.ok_or(text)
}

#[test]
fn knot_cookie_is_valid_with_shared_secret() {
    programs::need(&["knotd", "dig"]);
    const SECRET: &str = "445536bcd2513298075a5d379663c962";
    let mut cluster = Cluster::form(&Setup { nodes: 1, ..Setup::default() });
    let knot = SocketAddr::new(loopback::fresh(), 5300);
    let dir = cluster.directory().join("knot");
    std::fs::create_dir(&dir).unwrap();
    let config = format!(
        "server:\n  listen: {}@5300\n  rundir: \"{}\"\ndatabase:\n  storage: \"{}\"\nmod-cookies:\n\
         \x20 - id: own\n    secret: 0x{SECRET}\ntemplate:\n  - id: default\n    global-module: mod-cookies/own\n",
        knot.ip(),
        dir.display(),
        dir.display()
    );
    let path = cluster.write("knot.conf", &config);
    let mut command = Command::new(programs::find("knotd").unwrap());
    let _knot = Process::start("knotd", command.args(["-c", &path]), &dir.join("knot.log"));
    const CLIENT_COOKIE: &str = "2464c4abcf10c957";
    let cookie = wait::until("Knot to return a cookie", || returned_cookie(knot, CLIENT_COOKIE));
    assert_eq!(cookie.len(), 48, "{cookie}");
    let dns = cluster.nodes[0].dns();
    let by_node = || wait::until("the node to return a cookie", || returned_cookie(dns, &cookie));
    assert_ne!(by_node(), cookie, "a node with another secret must issue a new cookie");
    cluster.nodes[0].restart_with_dns(&format!("cookie_secret = {SECRET:?}"));
    assert_eq!(by_node(), cookie);
}
