//! The environment of the fault injection test: three nodes on separate hosts, and the endpoints that they probe.

use crate::api::Api;
use crate::certificates::{Certificates, NAME};
use crate::plan::{is_tls, region_of};
use crate::server::Server;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::hosts::Hosts;
use gslb_tests::operator::{Operator, list};
use gslb_tests::registers::first;
use gslb_tests::{traffic, wait};
use std::net::SocketAddr;
use std::sync::Arc;
use tokio::runtime::Handle;

pub(crate) const NODES: usize = 3;

/// The regions, in the order in which names fail over.
pub(crate) const REGIONS: [&str; 3] = ["fra", "iad", "sin"];

/// Number of endpoints per region in each of the two pools.
pub(crate) const PER_REGION: usize = 2;

/// Total number of endpoints. The first half belongs to the HTTP pool `web`, the second half to the HTTPS pool `shop`.
pub(crate) const ENDPOINTS: usize = 2 * REGIONS.len() * PER_REGION;

pub(crate) const POOLS: [&str; 2] = ["web", "shop"];

/// Initial hold-down time of an endpoint that has failed, in ms. `HOLD_MS` is the maximum hold-down time.
pub(crate) const COOLDOWN_MS: u64 = 2_000;
pub(crate) const HOLD_MS: u64 = 10_000;

/// A steered name that the test queries, with its pool and policy.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Name {
    pub(crate) name: &'static str,
    pub(crate) pool: usize,
    pub(crate) policy: &'static str,
}

pub(crate) const NAMES: [Name; 4] = [
    Name { name: "www.shop.example.", pool: 0, policy: "first-fra" },
    Name { name: "near.shop.example.", pool: 0, policy: "nearest" },
    Name { name: "shares.shop.example.", pool: 0, policy: "shares" },
    Name { name: "pay.shop.example.", pool: 1, policy: "first-fra" },
];

/// The hosts, mock endpoints and clients that all threads of the test share.
pub(crate) struct Stage {
    pub(crate) hosts: Arc<Hosts>,
    pub(crate) servers: Vec<Server>,
    pub(crate) apis: Vec<Api>,
    /// One `gslbctl` context per node, each listing that node first.
    pub(crate) operators: Vec<Operator>,
    pub(crate) dns: Vec<SocketAddr>,
}

impl Stage {
    /// Forms the cluster, starts the endpoints, and waits until all nodes report all endpoints as up.
    pub(crate) fn start(runtime: &Handle) -> (Cluster, Self) {
        let hosts = Arc::new(Hosts::new(NODES));
        let certificates = Certificates::generate();
        let start = |endpoint: usize| {
            let tls = is_tls(endpoint).then(|| certificates.clone());
            Server::start(hosts.own_address(), tls)
        };
        let servers: Vec<Server> = (0..ENDPOINTS).map(start).collect();
        let setup =
            Setup { hosts: Some(Arc::clone(&hosts)), timers: "continent", ..Setup::default() };
        let cluster = Cluster::form(&setup);
        cluster.apply(&file(&servers, &certificates.ca_pem));
        let directory =
            cluster.operator.context().parent().expect("the context file has a parent directory");
        let api = |node| Api::new(runtime, directory, node);
        let apis = cluster.nodes.iter().map(api).collect();
        let operators = (0..NODES).map(|node| first(&cluster, node)).collect();
        let dns = cluster.nodes.iter().map(|node| node.dns()).collect();
        let stage = Self { hosts, servers, apis, operators, dns };
        stage.wait_until_healthy();
        (cluster, stage)
    }

    /// Waits until every node reports that every endpoint is up with the votes of all nodes, and that none is drained
    /// or forced down.
    pub(crate) fn wait_until_healthy(&self) {
        for api in &self.apis {
            wait::until("every node to find every endpoint up", || {
                let health = api.get("/v1/health")?;
                let endpoints = list(&health["endpoints"]);
                let is_healthy = |endpoint: &serde_json::Value| {
                    let votes = list(&endpoint["votes"]);
                    let is_up = votes.len() == NODES
                        && votes
                            .iter()
                            .all(|vote| vote["up"] == true && vote["degraded"].is_null());
                    endpoint["state"] == "up" && is_up
                };
                match endpoints.iter().find(|endpoint| !is_healthy(endpoint)) {
                    None if endpoints.len() == ENDPOINTS => Ok(()),
                    other => Err(format!("{other:?}")),
                }
            });
        }
    }
}

pub(crate) fn id_of(endpoint: usize) -> String {
    let pool = POOLS[usize::from(is_tls(endpoint))];
    format!("{pool}-{}-{}", REGIONS[region_of(endpoint)], endpoint % PER_REGION)
}

/// Returns the address of an endpoint in DNS answers.
pub(crate) fn address_of(endpoint: usize) -> String {
    format!("198.51.100.{}", endpoint + 1)
}

/// Returns the addresses of the endpoints that satisfy `predicate`.
pub(crate) fn addresses(predicate: impl Fn(usize) -> bool) -> Vec<String> {
    (0..ENDPOINTS).filter(|endpoint| predicate(*endpoint)).map(address_of).collect()
}

fn file(servers: &[Server], ca_pem: &str) -> String {
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    for kind in ["http", "https"] {
        let monitor = file
            .monitor(kind, kind)
            .interval("700ms")
            .recheck("250ms")
            .timeout("1s")
            .fall(2)
            .rise(2)
            .cooldown(format!("{COOLDOWN_MS}ms"))
            .string("hold", format!("{HOLD_MS}ms"));
        if kind == "http" {
            monitor.path("/health");
        } else {
            monitor.string("host", NAME).string("ca", ca_pem);
        }
    }
    for (pool, monitor) in POOLS.iter().zip(["http", "https"]) {
        file.pool(pool).monitor(monitor);
        for (endpoint, server) in servers.iter().enumerate() {
            if POOLS[usize::from(is_tls(endpoint))] == *pool {
                let (id, region) = (id_of(endpoint), REGIONS[region_of(endpoint)]);
                file.endpoint(id, region).address(address_of(endpoint)).probe(server.address());
            }
        }
    }
    for Name { name, pool, policy } in NAMES {
        file.name(name, POOLS[pool]).policy(policy);
    }
    file.finish()
}
