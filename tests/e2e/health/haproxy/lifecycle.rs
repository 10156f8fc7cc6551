//! Tests of idle clients, disabled frontends and reloads.

use super::Monitor;
use super::instance::{DEAD_PORT, HEALTHY_PORT, Haproxy, Response};
use gslb_node::probe::Evidence;
use gslb_tests::{programs, wait};
use std::assert_matches;
use std::net::{IpAddr, TcpStream};

const WWW_PORT: u16 = 9_000;

/// Returns a frontend and backends with one server each. HAProxy spreads the first checks over the check interval, so
/// only the server `first` is checked at once.
fn site(address: IpAddr, server_port: u16, interval: &str) -> String {
    format!(
        "backend other
    server first {address}:{HEALTHY_PORT} check inter {interval}
frontend www
    bind {address}:{WWW_PORT}
    default_backend web
backend web
    server one {address}:{server_port} check inter {interval}
backend api
    server one {address}:{HEALTHY_PORT} check inter {interval}
"
    )
}

#[test]
fn idle_clients_count_and_a_disabled_frontend_is_a_planned_stop() {
    programs::need(&["haproxy"]);
    let haproxy = Haproxy::start(|address| site(address, HEALTHY_PORT, "300ms"));
    let monitor = Monitor::of_backend(haproxy.address, "web");
    assert_matches!(haproxy.request(WWW_PORT, "/"), Response::Served(_));
    let _clients: Vec<TcpStream> =
        (0..30).map(|_| TcpStream::connect((haproxy.address, WWW_PORT)).unwrap()).collect();
    let connections = || monitor.probe().load.and_then(|load| load.connections);
    wait::until_matches("the idle clients to count", connections, |count| *count == Some(30));

    haproxy.command("disable frontend www");
    assert_eq!(haproxy.request(WWW_PORT, "/"), Response::Refused);
    let stopped = monitor.probe();
    assert_eq!((stopped.ok, stopped.evidence), (false, Evidence::Doubtful));
    assert_eq!(stopped.reason, "frontend www is disabled");
    haproxy.command("enable frontend www");
    assert!(monitor.probe().ok);
}

#[test]
fn reload_does_not_revive_dead_servers() {
    programs::need(&["haproxy"]);
    let mut haproxy = Haproxy::start(|address| site(address, DEAD_PORT, "300ms"));
    let address = haproxy.address;
    let (dead, healthy) =
        (Monitor::of_backend(address, "web"), Monitor::of_backend(address, "api"));
    wait::until_true("the server to fail", || dead.probe().evidence == Evidence::ServerError);

    haproxy.reload(&site(address, DEAD_PORT, "1h"));
    let listed = haproxy.command("show stat web 4 -1");
    assert!(listed.contains(",UP 1/3,"), "{listed}");
    assert_eq!(haproxy.request(WWW_PORT, "/"), Response::Unavailable);
    assert_eq!(dead.probe().reason, "0 of 1 servers up");
    assert!(healthy.probe().ok);
}
