//! Three sites, each with a real node, and the mock servers of all rows. The lab makes the world's facts true.
//!
//! The servers run in the test's own network namespace, to which the nodes have a default route. Firewall rules on the
//! nodes' hosts make a server private, or a site silent.

use crate::clients::{self, Clients, Duty, PUBLIC_RESOLVER};
use crate::recipe::{self, Check, Recipe, Server};
use crate::rows::{READ_PATH, Row, Service};
use crate::verdict::Verdict;
use crate::world::{Addresses, World};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::endpoint::Endpoint;
use gslb_tests::hosts::{Hosts, ip};
use gslb_tests::name_server::{NameServer, Vendor};
use gslb_tests::operator::{CommandOutput, list};
use gslb_tests::process::Process;
use gslb_tests::{tree, wait};
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::process::Command;
use std::sync::Arc;
use std::time::Duration;

/// The sites, in the order of their nodes.
pub(crate) const SITES: [&str; 3] = ["fra", "iad", "sin"];
/// The position of the node in `fra`, which most recipes prefer.
pub(crate) const FRA: usize = 0;
pub(crate) const IAD: usize = 1;

/// The time within which clients move. With the short timers, a silent server or a missing heartbeat is detected in
/// about 10 s. The rest allows for an election.
pub(crate) const DETECTION_TIME: Duration = Duration::from_secs(20);

/// The time within which an applied file is served. It is short, because a mistake in a row shows here.
const START_TIME: Duration = Duration::from_secs(40);

const CLOUD_ZONE: &str = "cloud.example.net";

pub(crate) struct Lab {
    pub(crate) clients: Clients,
    pub(crate) verdict: Verdict,
    pub(crate) world: World,
    pub(crate) recipes: Vec<Recipe>,
    pub(crate) machines: Machines,
    pub(crate) cluster: Cluster,
    pub(crate) hosts: Arc<Hosts>,
    _cloud: NameServer,
    _reference: Endpoint,
}

/// The processes that play the servers.
#[derive(Default)]
pub(crate) struct Machines {
    listeners: BTreeMap<Ipv4Addr, Endpoint>,
    heartbeats: BTreeMap<Ipv4Addr, Process>,
}

impl Lab {
    /// Starts a cluster that serves all rows, and returns once every endpoint has a verdict.
    pub(crate) fn start() -> Self {
        let recipes = recipe::read_all();
        let mut world = World::new(&recipes);

        let hosts = Arc::new(connect_sites(&world));
        let cloud = start_cloud_zone(&hosts, &world);
        let reference = Endpoint::start(hosts.own_address());
        let cluster = start_nodes(&hosts, cloud.address, reference.address());
        let mut machines = Machines::default();
        machines.follow(&world, &cluster, &hosts);
        declare(&cluster, &recipes);

        wait_until_served(&cluster, &mut world);
        let verdict = Verdict::default();
        let nodes = cluster.nodes.iter().map(|node| (node.name.clone(), node.dns())).collect();
        let clients = Clients::start(&world, nodes, &verdict);
        Self {
            clients,
            verdict,
            world,
            recipes,
            machines,
            cluster,
            hosts,
            _cloud: cloud,
            _reference: reference,
        }
    }

    pub(crate) fn finish(self) -> Verdict {
        self.clients.watch(Duration::ZERO);
        self.verdict.clone()
    }

    /// Runs a `gslbctl` command, which must succeed.
    pub(crate) fn run(&self, line: &str) -> CommandOutput {
        self.cluster.operator.run(line, &[])
    }

    /// Changes the facts, and makes the servers follow them. The clients may then move.
    pub(crate) fn change(&mut self, change: impl FnOnce(&mut World)) {
        change(&mut self.world);
        self.world.replace_failed_writers();
        self.clients.expect(&self.world);
        self.machines.follow(&self.world, &self.cluster, &self.hosts);
    }

    /// Stops the servers of a region, which then refuse connections, and waits until the clients have moved.
    pub(crate) fn stop_servers(&mut self, region: &str) {
        self.change(|world| world.stopped = world.servers_in(region));
        self.clients.settle(DETECTION_TIME);
    }

    pub(crate) fn start_servers(&mut self) {
        self.change(|world| world.stopped.clear());
        self.clients.settle(DETECTION_TIME);
    }

    /// Drops all packets between a site, with its node and its servers, and the other sites.
    pub(crate) fn cut_off(&self, site: usize) {
        let own = self.world.servers_in(SITES[site]);
        let all: Addresses = self.world.servers.iter().map(|(_, server)| server.address).collect();
        self.hosts.cut(site);
        for node in 0..SITES.len() {
            block(&self.hosts, node, &if node == site { &all - &own } else { own.clone() });
        }
    }

    pub(crate) fn repair_links(&self) {
        self.hosts.repair();
        hide_private_servers(&self.hosts, &self.world);
    }

    pub(crate) fn stop_node(&mut self, node: usize) {
        self.clients.set_duty(node, Duty::Restart);
        assert_eq!(self.cluster.nodes[node].stop(), Some(0), "{}", self.cluster.nodes[node].log());
        self.clients.set_duty(node, Duty::Off);
    }

    /// Starts a node, and waits until it answers.
    pub(crate) fn start_node(&mut self, node: usize) {
        self.clients.set_duty(node, Duty::Restart);
        self.cluster.nodes[node].start();
        let address = self.cluster.nodes[node].dns();
        wait::until_true("the node to answer", || {
            clients::ask(&self.world.audiences[0], address).is_some()
        });
        self.clients.set_duty(node, Duty::Serve);
    }

    /// Returns the recipes of the databases that people promote by hand.
    pub(crate) fn databases(&self) -> impl Iterator<Item = &Recipe> {
        self.recipes.iter().filter(|recipe| recipe.row.service == Service::OneWriter)
    }
}

impl Machines {
    fn follow(&mut self, world: &World, cluster: &Cluster, hosts: &Hosts) {
        for (row, server) in &world.servers {
            let address = server.address;
            if world.stopped.contains(&address) {
                self.listeners.remove(&address);
                self.heartbeats.remove(&address);
                continue;
            }

            match server.check {
                Check::Port(port) => {
                    let start = || Endpoint::start_at((address, port).into());
                    let is_standby = row.service == Service::ElectedLeader
                        && world.writer_of(row) != Some(address);
                    let listener = self.listeners.entry(address).or_insert_with(start);
                    listener.answer_with(if is_standby { 503 } else { 200 });
                    if matches!(row.service, Service::ElectedLeader | Service::Readers) {
                        listener.answer_as_patroni(true);
                    }
                    if row.service == Service::Readers {
                        listener.serve_only(READ_PATH);
                    }
                }
                Check::Heartbeat if self.heartbeats.contains_key(&address) => {}
                Check::Heartbeat => {
                    let script =
                        send_heartbeats(cluster, hosts, server, &row.own_id(&server.label));
                    self.heartbeats.insert(address, script);
                }
            }
        }
    }

    /// Replaces the heartbeat script of a server with one for another endpoint ID.
    pub(crate) fn rename(&mut self, cluster: &Cluster, hosts: &Hosts, server: &Server, id: &str) {
        if server.check == Check::Heartbeat {
            self.heartbeats.insert(server.address, send_heartbeats(cluster, hosts, server, id));
        }
    }
}

/// Runs the shipped heartbeat script at the site of a server.
fn send_heartbeats(cluster: &Cluster, hosts: &Hosts, server: &Server, id: &str) -> Process {
    let region = &server.region;
    let token = cluster.directory().join(format!("token-{region}"));
    if !token.exists() {
        let line = format!("token add beat-{region} --role operator --out");
        cluster.operator.retry(&line, &[token.to_str().unwrap()]);
    }

    let site = SITES.iter().position(|site| site == region).unwrap();
    let nodes: Vec<String> = cluster.nodes.iter().map(|node| node.api()).collect();
    let mut script = Command::new("ip");
    script.args(["netns", "exec", hosts.name(site), "sh"]);
    script.arg(tree::root().join("deploy/balancers/heartbeat.sh")).arg(token).args([id, "true"]);
    script.env("NODES", nodes.join(" ")).env("PAUSE", "1.5");
    Process::start(id, &mut script, &cluster.directory().join(format!("{id}.log")))
}

fn connect_sites(world: &World) -> Hosts {
    let hosts = Hosts::new(SITES.len());
    for node in 0..SITES.len() {
        ip(&format!("-n {} route add default via {}", hosts.name(node), hosts.own_address()));
    }
    let addresses = world.servers.iter().map(|(_, server)| server.address);
    for address in addresses.chain([PUBLIC_RESOLVER]) {
        ip(&format!("addr add {address}/32 dev lo"));
    }
    hide_private_servers(&hosts, world);
    hosts
}

fn hide_private_servers(hosts: &Hosts, world: &World) {
    for (node, site) in SITES.iter().enumerate() {
        let is_hidden =
            |(row, server): &&(&Row, Server)| !row.is_public() && server.region != *site;
        let hidden = world.servers.iter().filter(is_hidden).map(|(_, server)| server.address);
        block(hosts, node, &hidden.collect());
    }
}

/// Makes some servers silent for a node. A rule for outgoing packets would fail the connection at once.
fn block(hosts: &Hosts, node: usize, servers: &Addresses) {
    let addresses: Vec<String> = servers.iter().map(Ipv4Addr::to_string).collect();
    hosts.filter(node, &format!("in ip saddr {{ {} }} drop", addresses.join(", ")));
}

/// Serves the host names of the cloud load balancers. The nodes use this server as their resolver.
fn start_cloud_zone(hosts: &Hosts, world: &World) -> NameServer {
    let mut records =
        "@ 300 SOA ns.example.org. host 1 7200 900 86400 60\n@ 300 NS ns.example.org.\n".to_owned();
    for (_, server) in &world.servers {
        if let Some(host) = server.alias.as_ref().filter(|host| host.ends_with(CLOUD_ZONE)) {
            records += &format!("{host}. 60 A {}\n", server.address);
        }
    }
    let mut cloud = NameServer::new(Vendor::Knot, &[CLOUD_ZONE]);
    cloud.address = SocketAddr::new(hosts.own_address(), 5301);
    cloud.write_zone(CLOUD_ZONE, &records);
    cloud.start();
    cloud
}

fn start_nodes(hosts: &Arc<Hosts>, resolver: SocketAddr, reference: SocketAddr) -> Cluster {
    // Like a new installation, the nodes use the built-in GeoIP table and `when_stale = "failover"`.
    let setup = Setup {
        hosts: Some(Arc::clone(hosts)),
        disk_mib: Some(64),
        geoip_files: Vec::new(),
        ..Setup::default()
    };
    let mut cluster = Cluster::init(&SITES.map(|site| format!("{site}-1")), &setup);
    let dns = format!("[dns]\nresolvers = [\"{resolver}\"]\n");
    for (node, site) in cluster.nodes.iter().zip(SITES) {
        node.edit_config(|text| {
            format!(
                "site = \"{site}\"\nreferences = [\"{reference}\"]\n{}",
                gslb_tests::node::with_failover(text).replace("[dns]\n", &dns)
            )
        });
    }
    cluster.start();
    cluster
}

/// Applies the main file, publishes the dynamic records that endpoints follow, and applies the apps.
fn declare(cluster: &Cluster, recipes: &[Recipe]) {
    cluster.apply(&recipe::main_file(recipes));
    for recipe in recipes {
        for server in &recipe.servers {
            if let Some(host) =
                server.alias.as_ref().filter(|host| host.ends_with(&recipe.row.zone()))
            {
                cluster.operator.run(&format!("record set {host}. A {}", server.address), &[]);
            }
        }
        if let Some(file) = recipe.app_file() {
            let line = format!("apply --app {} --wait -f", recipe.row.id);
            cluster.operator.run(&line, &[&cluster.write("app.toml", file)]);
        }
    }
}

/// Waits until each endpoint has a verdict and each client its answer. Notes the servers that sticky clients get.
fn wait_until_served(cluster: &Cluster, world: &mut World) {
    wait::until_within(START_TIME, "each endpoint to pass a check", || {
        let health = cluster.operator.json("health");
        let waiting =
            list(&health["endpoints"]).iter().filter(|endpoint| endpoint["agreed_up"] != true);
        let ids: Vec<String> = waiting.map(|endpoint| endpoint["id"].to_string()).collect();
        if ids.is_empty() { Ok(()) } else { Err(ids.join(", ")) }
    });

    for position in 0..world.audiences.len() {
        let audience = &world.audiences[position];
        let expected = world.expected(audience);
        let label = format!("row {} to give its first answer", audience.row.id);
        let answers = cluster.nodes.iter().map(|node| {
            wait::until_within(START_TIME, &label, || {
                let answer = clients::ask(audience, node.dns()).unwrap_or_default();
                if clients::is_among(&answer, &expected) {
                    return Ok(answer);
                }
                Err(audience.describe_mistake(&answer, &expected))
            })
        });
        let answers: Addresses = answers.flatten().collect();
        if audience.row.service == Service::Sticky {
            world.audiences[position].favourite = answers.first().copied();
        }
    }
}
