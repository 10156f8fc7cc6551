//! Tests anycast routes with real routers: three sites behind BIRD, one node peering with FRR, GoBGP and ExaBGP, and
//! routing daemons on the node's own host.

use crate::traffic;
use gslb_slowdown::scaled;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::Hosts;
use gslb_tests::node::Node;
use gslb_tests::process::Process;
use gslb_tests::{programs, tree, wait};
use parking_lot::Mutex;
use serde_json::Value;
use std::fmt::Write as _;
use std::net::{Ipv4Addr, SocketAddr, UdpSocket};
use std::path::Path;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const SERVICE: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::new(192, 0, 2, 53)), 53);
const QUERY_INTERVAL: Duration = Duration::from_millis(10);
/// Time after which an unanswered query counts as lost.
const QUERY_TIMEOUT: Duration = Duration::from_secs(2);

/// A query for `id.server` in class CH, which returns the name of the answering node (RFC 4892).
pub(crate) const ID_SERVER_QUERY: &[u8] =
    b"\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x02id\x06server\x00\x00\x10\x00\x03";

type SentQuery = (Instant, Option<String>);

/// A client that continuously queries the anycast address and records which node answers.
pub(crate) struct Client {
    /// Send time and answering node of each query, indexed by query ID.
    seen: Arc<Mutex<Vec<SentQuery>>>,
    stop: Arc<AtomicBool>,
}

impl Client {
    pub(crate) fn start() -> Self {
        let socket = UdpSocket::bind("0.0.0.0:0").unwrap();
        socket.set_read_timeout(Some(scaled(QUERY_TIMEOUT))).unwrap();
        let client = Self { seen: Arc::default(), stop: Arc::default() };
        let (seen, stop) = (Arc::clone(&client.seen), Arc::clone(&client.stop));
        let reader = socket.try_clone().unwrap();
        std::thread::spawn(move || {
            let mut answer = [0; 512];
            while !stop.load(Ordering::Relaxed) {
                let Ok(length @ 2..) = reader.recv(&mut answer) else { continue };
                let id = usize::from(u16::from_be_bytes([answer[0], answer[1]]));
                // The response ends with the node name in the TXT record.
                let name = String::from_utf8_lossy(&answer[length - 2..length]).into_owned();
                seen.lock()[id].1 = Some(name);
            }
        });
        let (seen, stop) = (Arc::clone(&client.seen), Arc::clone(&client.stop));
        std::thread::spawn(move || {
            let mut query = ID_SERVER_QUERY.to_vec();
            while !stop.load(Ordering::Relaxed) {
                let id = seen.lock().len() as u16;
                query[..2].copy_from_slice(&id.to_be_bytes());
                seen.lock().push((Instant::now(), None));
                // A query that cannot be sent for lack of a route also counts as lost.
                let _ = socket.send_to(&query, SERVICE);
                std::thread::park_timeout(QUERY_INTERVAL);
            }
        });
        client
    }

    pub(crate) fn wait_for(&self, node: &str) {
        let since = Instant::now();
        wait::until(&format!("{node} to answer"), || {
            let seen = self.seen.lock();
            let last = seen.iter().rev().find(|(_, answer)| answer.is_some());
            let is_from_node =
                |query: &&SentQuery| query.0 > since && query.1.as_deref() == Some(node);
            last.filter(is_from_node).map(|_| ()).ok_or(last.cloned())
        });
    }

    /// Waits until `node` has answered `count` further queries.
    pub(crate) fn wait_for_answers(&self, node: &str, count: usize) {
        let first = self.seen.lock().len();
        let answered = || {
            let seen = self.seen.lock();
            seen[first..].iter().filter(|(_, answer)| answer.as_deref() == Some(node)).count()
        };
        wait::until_matches(&format!("{count} answers from {node}"), answered, |seen| {
            *seen >= count
        });
    }

    /// Waits until a node other than `node` answers. Returns the new node's name and the failover time. That time runs
    /// from `since` to the sending of the first query that the new node answered.
    fn wait_for_failover(&self, node: &str, since: Instant) -> (String, Duration) {
        wait::until(&format!("a node other than {node} to answer"), || {
            let seen = self.seen.lock();
            let mut later = seen.iter().filter(|(at, _)| *at > since);
            let other = later.find_map(|(at, answer)| {
                let name = answer.clone().filter(|name| name != node)?;
                Some((name, *at - since))
            });
            other.ok_or(seen.last().cloned())
        })
    }

    /// Returns the number of queries sent between `since` and now that were never answered.
    pub(crate) fn lost_since(&self, since: Instant) -> usize {
        let now = Instant::now();
        let lost = || {
            let seen = self.seen.lock();
            seen.iter().filter(|(at, answer)| *at > since && *at < now && answer.is_none()).count()
        };
        wait::until_true("the outstanding answers", || {
            lost() == 0 || now.elapsed() > scaled(QUERY_TIMEOUT)
        });
        lost()
    }
}

impl Drop for Client {
    fn drop(&mut self) {
        self.stop.store(true, Ordering::Relaxed);
    }
}

pub(crate) fn run(line: &str) -> String {
    let mut words = line.split_whitespace();
    let output = Command::new(words.next().unwrap()).args(words).output().unwrap();
    assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// Returns a sample router configuration, adapted to the addresses of the test hosts.
fn sample(name: &str) -> String {
    let text = std::fs::read_to_string(tree::root().join("deploy/anycast").join(name)).unwrap();
    text.replace("10.0.0.", "10.77.0.")
}

/// Returns an `[[anycast.routers]]` section of `node.toml` for a router that runs on the test's host.
fn router(port: u16, more: &str) -> String {
    format!(
        "[[anycast.routers]]\naddress = \"10.77.0.254\"\nport = {port}\nas = 65000\nhold_time = \"3s\"\n{more}\n"
    )
}

fn announce(node: &mut Node, hosts: &Hosts, index: usize, routers: &[String]) {
    let (name, number) = (hosts.name(index), index + 1);
    run(&format!("ip -n {name} addr add 192.0.2.53/32 dev lo"));
    run(&format!("ip -n {name} addr add 2001:db8:53::53/128 dev lo nodad"));
    run(&format!("ip -n {name} addr add 2001:db8:77::{number}/64 dev eth0 nodad"));
    run(&format!("ip -n {name} route add default via 10.77.0.254"));
    let listen = "\"192.0.2.53:53\", \"[2001:db8:53::53]:53\"]\nworkers";
    node.restart_with(|text| {
        let mut text = text.replacen("]\nworkers", &format!(", {listen}"), 1);
        text += "[anycast]\naddresses = [\"192.0.2.53\", \"2001:db8:53::53\"]\nas = 65010\n";
        for router in routers {
            let _ = writeln!(text, "{router}next_hop_ipv6 = \"2001:db8:77::{number}\"");
        }
        text
    });
}

fn routes(cluster: &Cluster) -> Vec<String> {
    let status = cluster.operator.json("anycast status");
    let site = |site: &Value| {
        format!("{} {}", site["site"].as_str().unwrap(), site["route"].as_str().unwrap())
    };
    status["sites"].as_array().unwrap().iter().map(site).collect()
}

pub(crate) fn wait_for_routes(cluster: &Cluster, wanted: &[&str]) {
    let label = format!("the sites to be {wanted:?}");
    wait::until_matches(&label, || routes(cluster), |routes| routes == wanted);
}

/// Drops a node's incoming packets that match any of the given nftables expressions.
pub(crate) fn drop_packets(hosts: &Hosts, index: usize, expressions: &[&str]) {
    let mut rules = "add table inet lost ; \
                     add chain inet lost in { type filter hook input priority 0 ; }"
        .to_owned();
    expressions
        .iter()
        .for_each(|expression| rules += &format!(" ; add rule inet lost in {expression} drop"));
    run(&format!("ip netns exec {} nft {rules}", hosts.name(index)));
}

/// Removes the rules added by `drop_packets`.
pub(crate) fn stop_dropping_packets(hosts: &Hosts, index: usize) {
    run(&format!("ip netns exec {} nft delete table inet lost", hosts.name(index)));
}

/// Blocks or unblocks a node's traffic at the anycast addresses.
fn block_service(hosts: &Hosts, index: usize, is_blocked: bool) {
    if is_blocked {
        drop_packets(hosts, index, &["ip daddr 192.0.2.53", "ip6 daddr 2001:db8:53::53"]);
    } else {
        stop_dropping_packets(hosts, index);
    }
}

fn bird(cluster: &Cluster) -> Process {
    run("ip addr add 2001:db8:77::254/64 dev lab nodad");
    cluster.write("bird.conf", sample("bird.conf"));
    daemon(cluster.directory(), None, &["bird", "-f", "-c", "bird.conf", "-s", "bird.ctl"])
}

/// Starts a daemon in `dir`, inside the network namespace `host` if one is given.
fn daemon(dir: &Path, host: Option<&str>, args: &[&str]) -> Process {
    let program = programs::find(args[0]).unwrap_or_else(|| args[0].into());
    let name = program.file_name().unwrap().to_string_lossy().into_owned();
    let mut command = Command::new(if host.is_some() { "ip" } else { "env" });
    command.args(host.iter().flat_map(|host| ["netns", "exec", host]));
    command.arg(program).args(&args[1..]).current_dir(dir);
    command.envs([("exabgp.tcp.bind", "10.77.0.254"), ("exabgp.tcp.port", "1793")]);
    command.envs([("exabgp.daemon.user", "root"), ("exabgp.api.cli", "false")]);
    let log = format!("{name}-{}.log", host.unwrap_or("router"));
    Process::start(&name, &mut command, &dir.join(log))
}

/// Starts three single-node sites behind BIRD, and waits until all are announced.
pub(crate) fn three_sites() -> (Cluster, Arc<Hosts>, Process) {
    let hosts = Arc::new(Hosts::new(3));
    let mut cluster = Cluster::form(&Setup { hosts: Some(Arc::clone(&hosts)), ..Setup::default() });
    cluster.apply(&traffic::file(&[]));
    let bird = bird(&cluster);
    for (index, node) in cluster.nodes.iter_mut().enumerate() {
        announce(node, &hosts, index, &[router(179, "")]);
    }
    wait_for_routes(&cluster, &["n1 announced", "n2 announced", "n3 announced"]);
    (cluster, hosts, bird)
}

#[test]
fn clients_move_to_another_site_on_any_failure() {
    let Some(()) = Hosts::enter(&["bird"]) else { return };
    let (mut cluster, hosts, _bird) = three_sites();
    let client = Client::start();
    client.wait_for("n1");
    let six = run("ip -6 route get 2001:db8:53::53");
    assert!(six.contains("2001:db8:77::"), "{six}");

    half_of_sites_stay_announced_without_zones(&mut cluster);
    client.wait_for("n1");

    // The first site stops answering. Clients move within 2 s, and the site returns automatically once it recovers.
    let since = Instant::now();
    block_service(&hosts, 0, true);
    let (_, blocked) = client.wait_for_failover("n1", since);
    wait_for_routes(&cluster, &["n1 withdrawn", "n2 announced", "n3 announced"]);
    let status = cluster.operator.run("status --wide", &[]).out;
    assert!(
        status.contains("site n1 is withdrawn") && status.contains("no answer within"),
        "{status}"
    );
    // When a second site fails its self-check, it stays announced, because at least half of the sites must keep their
    // routes.
    block_service(&hosts, 1, true);
    wait_for_routes(&cluster, &["n1 withdrawn", "n2 kept", "n3 announced"]);
    block_service(&hosts, 1, false);
    block_service(&hosts, 0, false);
    wait_for_routes(&cluster, &["n1 announced", "n2 announced", "n3 announced"]);
    client.wait_for("n1");

    // Draining a site loses no queries.
    let since = Instant::now();
    cluster.operator.run("anycast drain n1 --for 1h --reason", &["CHG-1"]);
    client.wait_for_failover("n1", since);
    cluster.operator.until("the site to be withdrawn", "anycast status", |status| {
        status["sites"][0]["nodes"][0]["report"]["route"] == "withdrawn"
    });
    assert_eq!(client.lost_since(since), 0, "queries were lost during a drain");
    let refused = cluster.operator.attempt("anycast withdraw n2 --reason", &["CHG-2"]);
    assert!(refused.code == 1 && refused.err.contains("at least 2 of 3"), "{refused:?}");
    cluster.operator.run("anycast announce n1 --reason", &["CHG-1"]);
    client.wait_for("n1");

    site_drill_ends_automatically(&cluster, &client);

    // Stopping a node gracefully loses no queries either.
    let since = Instant::now();
    assert_eq!(cluster.nodes[0].stop(), Some(0));
    client.wait_for_failover("n1", since);
    assert_eq!(client.lost_since(since), 0, "queries were lost during a graceful stop");
    cluster.nodes[0].start();
    client.wait_for("n1");

    // If a node is killed, the kernel closes its BGP session. If it is frozen, the hold timer ends the session.
    let since = Instant::now();
    cluster.nodes[0].kill();
    let (next_node, killed) = client.wait_for_failover("n1", since);
    let index = cluster.nodes.iter().position(|node| node.name == next_node).unwrap();
    let since = Instant::now();
    cluster.nodes[index].process().signal("STOP");
    let (_, frozen) = client.wait_for_failover(&next_node, since);
    cluster.nodes[index].process().signal("CONT");
    // Restart the node, so that its earlier failures no longer count as flapping.
    cluster.nodes[index].kill();
    cluster.nodes[index].start();
    println!("failover time: blocked {blocked:?}, killed {killed:?}, frozen {frozen:?}");

    cluster.nodes[0].start();
    client.wait_for("n1");
    flapping_site_stays_withdrawn(&cluster, &hosts);
}

/// Applies a traffic file without zones, so that no node can answer. Checks that at least half of the sites still
/// announce their routes.
fn half_of_sites_stay_announced_without_zones(cluster: &mut Cluster) {
    cluster.operator.run("rule remove max-removal --reason test", &[]);
    let file = traffic::file(&[]);
    cluster.apply("[[regions]]\nid = \"fra\"\n");
    let is_half = |routes: &Vec<String>| {
        let count = |state| routes.iter().filter(|route| route.ends_with(state)).count();
        (count("kept"), count("withdrawn")) == (2, 1)
    };
    wait::until_matches("half of the sites to stay announced", || routes(cluster), is_half);
    cluster.apply(&file);
    wait_for_routes(cluster, &["n1 announced", "n2 announced", "n3 announced"]);
}

/// Checks that a site drill drains the site and ends after its duration.
fn site_drill_ends_automatically(cluster: &Cluster, client: &Client) {
    let since = Instant::now();
    cluster.operator.run("anycast drill n1 --for 8s --reason", &["Q4"]);
    let running = cluster.operator.run("drill status", &[]).out;
    assert!(running.contains("site n1"), "{running}");
    client.wait_for_failover("n1", since);
    client.wait_for("n1");
    assert_eq!(client.lost_since(since), 0, "queries were lost during a drill");
    let report = cluster.operator.json("drill report");
    assert_eq!(
        (&report[0]["site"], &report[0]["ended"]["how"]),
        (&"n1".into(), &"completed".into())
    );
}

/// Checks that a flapping site stops re-announcing its routes on its own, before a router's flap damping would suppress
/// them.
fn flapping_site_stays_withdrawn(cluster: &Cluster, hosts: &Hosts) {
    wait_for_routes(cluster, &["n1 announced", "n2 announced", "n3 announced"]);
    for _ in 0..3 {
        block_service(hosts, 0, true);
        wait_for_routes(cluster, &["n1 withdrawn", "n2 announced", "n3 announced"]);
        block_service(hosts, 0, false);
        wait::until("the site to be announced again or held down", || {
            let (routes, status) =
                (routes(cluster), cluster.operator.run("anycast status", &[]).out);
            let is_over = routes[0] == "n1 announced" || status.contains("failed 3 times within");
            if is_over { Ok(()) } else { Err(status) }
        });
    }
    assert_eq!(routes(cluster)[0], "n1 withdrawn");
}

#[test]
fn observer_can_be_an_anycast_site() {
    let Some(()) = Hosts::enter(&["bird"]) else { return };
    let hosts = Arc::new(Hosts::new(2));
    let setup = Setup { nodes: 1, hosts: Some(Arc::clone(&hosts)), ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&traffic::file(&[]));
    let from = [cluster.nodes[0].raft()];
    let mut edge = cluster.add_observer("o1", &setup, &from, &[]);
    let _bird = bird(&cluster);
    announce(&mut cluster.nodes[0], &hosts, 0, &[router(179, "")]);
    announce(&mut edge, &hosts, 1, &[router(179, "")]);
    wait_for_routes(&cluster, &["n1 announced", "o1 announced"]);
    let client = Client::start();
    client.wait_for("n1");

    let since = Instant::now();
    cluster.operator.run("anycast drain n1 --for 1h --reason", &["CHG-1"]);
    assert_eq!(client.wait_for_failover("n1", since).0, "o1");
    cluster.operator.run("anycast announce n1 --reason", &["CHG-1"]);
    client.wait_for("n1");
    // The observer stops answering. It withdraws its routes, and the cluster reports the withdrawal.
    block_service(&hosts, 1, true);
    wait_for_routes(&cluster, &["n1 announced", "o1 withdrawn"]);
    block_service(&hosts, 1, false);
    wait_for_routes(&cluster, &["n1 announced", "o1 announced"]);
    cluster.operator.run("anycast drain o1 --for 1h --reason", &["CHG-2"]);
    cluster.operator.until("the observer to withdraw its routes", "anycast status", |status| {
        status["sites"][1]["nodes"][0]["report"]["route"] == "withdrawn"
    });
    assert_eq!(edge.stop(), Some(0));
    wait_for_routes(&cluster, &["n1 announced", "o1 gone"]);
}

/// Kills and restarts a node. Returns how long its clients waited for another node to answer.
fn kill_and_restart(node: &mut Node, client: &Client) -> Duration {
    let since = Instant::now();
    node.kill();
    let (_, killed) = client.wait_for_failover(&node.name, since);
    node.start();
    client.wait_for(&node.name);
    killed
}

#[test]
fn routes_via_local_daemon_end_with_node_or_host() {
    let Some(()) = Hosts::enter(&["bird"]) else { return };
    let (mut cluster, hosts, _bird) = three_sites();
    let client = Client::start();
    peer_with_local_daemon(&mut cluster, "bird-on-node.conf");
    let bird = ["bird", "-f", "-c", "own.conf", "-s", "own.ctl"];
    let _own = daemon(cluster.directory(), Some(hosts.name(0)), &bird);
    cluster.nodes[0].start();
    client.wait_for("n1");
    assert_drained_site_has_longest_path(&cluster, &client);

    let killed = kill_and_restart(&mut cluster.nodes[0], &client);
    // Drop all outgoing packets of the host, so that no connection is closed cleanly.
    let since = Instant::now();
    run(&format!("ip netns exec {} nft add rule ip lab out drop", hosts.name(0)));
    let (_, cut) = client.wait_for_failover("n1", since);
    println!("failover time: node killed {killed:?}, host unreachable {cut:?}");
}

/// Stops the first node and configures it to peer with a routing daemon on the same host. The daemon's sample
/// configuration is written to the file `own.conf`. The matching settings for the node are taken from the comments in
/// that sample.
fn peer_with_local_daemon(cluster: &mut Cluster, name: &str) {
    assert_eq!(cluster.nodes[0].stop(), Some(0));
    let sample = sample(name);
    cluster.write("own.conf", &sample);
    let lines =
        sample.lines().filter_map(|line| line.strip_prefix(['#', '!'])?.strip_prefix("   "));
    let router = lines.collect::<Vec<_>>().join("\n");
    cluster.nodes[0].edit_config(|text| {
        let (head, _) = text.split_once("[[anycast.routers]]").unwrap();
        format!("{head}{router}\n")
    });
}

/// Waits until the longest AS path at the router has `length` entries.
fn wait_for_longest_path(cluster: &Cluster, length: usize) {
    let ctl = cluster.directory().join("bird.ctl");
    let longest = || {
        let routes = run(&format!("birdc -s {} show route all 192.0.2.53/32", ctl.display()));
        let paths = routes.lines().filter(|line| line.contains("as_path"));
        paths.map(|path| path.matches("65010").count()).max()
    };
    let label = format!("an AS path of {length} entries");
    wait::until_matches(&label, longest, |longest| *longest == Some(length));
}

/// Drains the first site, and asserts that its AS path gets longer than that of a spare site.
fn assert_drained_site_has_longest_path(cluster: &Cluster, client: &Client) {
    wait_for_routes(cluster, &["n1 announced", "n2 announced", "n3 announced"]);
    // The static route keeps the queries at the site, so that the drain does not end.
    let route = "192.0.2.53/32 via 10.77.0.1 metric 1";
    run(&format!("ip route add {route}"));
    cluster.operator.run("anycast drain n1 --for 1h --reason", &["CHG-1"]);
    wait_for_longest_path(cluster, 4);

    cluster.operator.run("anycast announce n1 --reason", &["CHG-1"]);
    wait_for_longest_path(cluster, 1);
    run(&format!("ip route delete {route}"));
    client.wait_for("n1");
}

/// Configures the first node as a spare site by adding `line` to its configuration. Asserts that the router then sees a
/// longer AS path to that node.
fn assert_spare_site_has_longer_path(cluster: &mut Cluster, line: &str) {
    cluster.nodes[0].edit_config(|text| format!("{text}{line}\n"));
    cluster.nodes[0].start();
    wait_for_longest_path(cluster, 3);
    cluster.nodes[0].kill();
    cluster.nodes[0].edit_config(|text| text.replace(line, ""));
}

#[test]
fn routes_pass_through_local_frr_and_gobgp() {
    let Some(()) = Hosts::enter(&["bird", "vtysh", "gobgpd"]) else { return };
    let (mut cluster, hosts, _bird) = three_sites();
    let client = Client::start();
    client.wait_for("n1");
    let here = cluster.directory().display().to_string();
    let socket = format!("{here}/zserv.api");
    let options = ["-S", "-z", &socket, "--vty_socket", &here, "-i"];
    let zebra = [&["/usr/lib/frr/zebra"], &options[..], &["zebra.pid"]].concat();
    let bgpd = [&["/usr/lib/frr/bgpd"], &options[..], &["bgpd.pid", "-f", "own.conf"]].concat();
    let gobgp = ["gobgpd", "-f", "own.conf"];
    let daemons: [(&str, &[&[&str]], &str); 2] = [
        ("frr-on-node.conf", &[&zebra, &bgpd], "local_pref = 50"),
        ("gobgp-on-node.toml", &[&gobgp], "communities = [\"65010:1\"]"),
    ];
    for (sample, programs, spare) in daemons {
        peer_with_local_daemon(&mut cluster, sample);
        let start = |words: &&[&str]| daemon(cluster.directory(), Some(hosts.name(0)), words);
        let own: Vec<Process> = programs.iter().map(start).collect();
        assert_spare_site_has_longer_path(&mut cluster, spare);
        cluster.nodes[0].start();
        client.wait_for("n1");
        assert_drained_site_has_longest_path(&cluster, &client);
        let killed = kill_and_restart(&mut cluster.nodes[0], &client);
        // The router must not keep the routes of a daemon that died.
        let since = Instant::now();
        drop(own);
        let (_, daemon_killed) = client.wait_for_failover("n1", since);
        println!(
            "{sample}: failover time: node killed {killed:?}, daemon killed {daemon_killed:?}"
        );
    }
}

#[test]
fn all_routers_accept_routes_and_errors_are_reported() {
    let Some(()) = Hosts::enter(&["bird", "vtysh", "gobgpd", "exabgp"]) else { return };
    let hosts = Arc::new(Hosts::new(1));
    run("ip addr add 2001:db8:77::254/64 dev lab nodad");
    let setup = Setup { nodes: 1, hosts: Some(Arc::clone(&hosts)), ..Setup::default() };
    let mut cluster = Cluster::form(&setup);
    cluster.apply(&traffic::file(&[]));
    let dir = cluster.directory().to_owned();
    let write = |name: &str, text: String| std::fs::write(dir.join(name), text).unwrap();
    // Without zebra, bgpd cannot determine which addresses are directly connected.
    let without_zebra = "neighbor 10.77.0.1 passive\n neighbor 10.77.0.1 disable-connected-check";
    let frr = sample("frr.conf").replace("neighbor 10.77.0.1 passive", without_zebra);
    write("frr.conf", frr.replace("! neighbor 10.77.0.1 ttl", "neighbor 10.77.0.1 ttl"));
    write("gobgp.toml", sample("gobgp.toml").replace("as = 65000", "as = 65000\nport = 1792"));
    write("exabgp.conf", sample("exabgp.conf").replace("/var/log", &dir.display().to_string()));
    let bird = sample("bird.conf").replace("# password \"...\"", "password \"s3cret\"");
    let bird = bird.replace("# ttl security on", "ttl security on");
    let bird = bird.replace("10.77.0.254 as", "10.77.0.254 port 1794 as");
    write("bird.conf", bird.clone());
    write("password", "s3cret\n".to_owned());
    let vty = dir.display().to_string();
    let bgpd = ["/usr/lib/frr/bgpd", "-S", "-Z", "-p", "1791", "-f", "frr.conf", "-i", "bgpd.pid"];
    let _routers = [
        &[&bgpd[..], &["--vty_socket", &vty]].concat()[..],
        &["gobgpd", "-f", "gobgp.toml"],
        &["exabgp", "exabgp.conf"],
        &["bird", "-f", "-c", "bird.conf", "-s", "bird.ctl"],
    ]
    .map(|words| daemon(&dir, None, words));
    let password = dir.join("password").display().to_string();
    let signed = format!("password_file = {password:?}\nttl_security_hops = 1");
    // Attach the BGP community 65535:0, with which a drained site marks its routes.
    let drained = router(1791, "communities = \"65535:0\"");
    let routers = [drained, router(1792, ""), router(1793, ""), router(1794, &signed)];
    announce(&mut cluster.nodes[0], &hosts, 0, &routers);
    let shows = |words: &[&str], wanted: &str| {
        wait::until(&format!("{words:?} to show {wanted}"), || {
            let output = Command::new(words[0]).args(&words[1..]).output().unwrap();
            let text = String::from_utf8_lossy(&output.stdout).into_owned();
            if text.contains(wanted) { Ok(()) } else { Err((text, output.stderr)) }
        });
    };
    let (routes, ctl) = (dir.join("exabgp-routes.json"), dir.join("bird.ctl"));
    let (routes, ctl) = (routes.display().to_string(), ctl.display().to_string());
    for prefix in ["192.0.2.53/32", "2001:db8:53::53/128"] {
        let family = if prefix.contains(':') { "ipv6" } else { "ipv4" };
        let show = format!("show bgp {family} unicast");
        shows(&["vtysh", "--vty_socket", &vty, "-d", "bgpd", "-c", &show], prefix);
        shows(&["gobgp", "global", "rib", "-a", family], prefix);
        shows(&["cat", &routes], prefix);
        shows(&["birdc", "-s", &ctl, "show", "route"], prefix);
    }

    let show = "show bgp ipv4 unicast 192.0.2.53/32";
    shows(&["vtysh", "--vty_socket", &vty, "-d", "bgpd", "-c", show], "localpref 0");

    // After the router's import filter changes, the node resends its routes without resetting the session.
    let session = || {
        let status = cluster.operator.json("anycast status");
        status["sites"][0]["nodes"][0]["report"]["routers"][3].clone()
    };
    let before = session();
    write("bird.conf", bird.replace("  accept;", "  bgp_local_pref = 77; accept;"));
    run(&format!("birdc -s {ctl} configure"));
    shows(&["birdc", "-s", &ctl, "show", "route", "all"], "local_pref: 77");
    assert_eq!(session(), before);

    write("password", "another\n".to_owned());
    status_reports_router_misconfiguration(&mut cluster);
}

/// Checks that `status` reports a wrong AS number and a wrong password, with a remedy.
fn status_reports_router_misconfiguration(cluster: &mut Cluster) {
    cluster.nodes[0].restart_with(|text| text.replacen("as = 65000", "as = 65001", 1));
    for wanted in ["its AS number is 65000, not 65001", "does it have the same password?"] {
        let status = || cluster.operator.attempt("status --wide", &[]).out.replace('\n', " ");
        wait::until_matches(wanted, status, |output| output.contains(wanted));
    }
}
