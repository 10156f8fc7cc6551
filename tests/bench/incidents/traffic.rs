//! The cluster under test, and its traffic file.

use crate::network::{Network, Site};
use crate::peers;
use crate::plan::{APEX, Demand, Endpoint, Plan, Server, Service};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::programs::Programs;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The monitors of the tutorial. Endpoints behind HAProxy use `web`, and all other endpoints use `http`. The
/// monitor `page` is the check of the peers.
const MONITORS: &str = r#"
[[monitors]]
id = "page"
kind = "http"
path = "/"
timeout = "1s"

[[monitors]]
id = "http"
kind = "http"
path = "/health"

[[monitors]]
id = "haproxy"
kind = "haproxy"
backend = "web"

[[monitors]]
id = "web"
kind = "calculated"
of = ["http", "haproxy"]
"#;

/// Forms a cluster with one node in each site.
pub(crate) fn form_cluster(network: &Network, programs: &Programs) -> Cluster {
    let setup = Setup {
        dns_port: 53,
        geoip_files: Vec::new(),
        hosts: Some(Arc::clone(&network.hosts)),
        timers: "global",
        programs: programs.clone(),
        ..Setup::default()
    };
    network.enter(Site::Fra);
    let mut cluster = Cluster::init(&Site::ALL.map(Site::name), &setup);
    for (node, site) in cluster.nodes.iter().zip(Site::ALL) {
        let resolvers = format!("[dns]\nresolvers = [\"{}\"]\n", peers::resolver(site));
        node.edit_config(|text| {
            // The harness sets `stale_after` and `when_stale`, but the benchmark measures the defaults.
            let text = gslb_tests::node::with_failover(text);
            let kept = text.lines().filter(|line| !line.starts_with("stale_after"));
            let text = kept.collect::<Vec<_>>().join("\n").replacen("[dns]\n", &resolvers, 1);
            format!("site = {:?}\ncontinent = {:?}\n{text}\n", site.name(), site.continent())
        });
    }
    cluster.start();
    cluster
}

/// Returns the traffic file. The probe interval, the timeout and the TTL are the defaults.
pub(crate) fn file(network: &Network, plan: &Plan) -> String {
    let mut text = MONITORS.to_owned();
    let (mut pools, mut regions) = (BTreeSet::new(), BTreeSet::new());
    for server in Server::IN_CLUSTER {
        let zone = server.zone();
        text += &format!("[[zones]]\nname = {zone:?}\nrecords = {APEX:?}\n");
        for service in plan.services_of(server) {
            let monitor = monitor(server, service);
            // Configurations with the same monitor share a pool.
            let (label, id) = (&service.label, format!("{}-{monitor}", service.label));
            text += &format!(
                "[[names]]\nname = \"*.{label}.{zone}\"\npool = {id:?}\npolicy = {id:?}\n"
            );
            pools.insert(pool_and_policy(service, &id, monitor));
            regions.extend(service.tiers.iter().map(|tier| region(service, &tier[0])));
        }
    }
    text.extend(pools);
    text.extend(regions.iter().map(|id| format!("[[regions]]\nid = {id:?}\n")));
    text.extend(Site::ALL.map(|site| location(network, site)));
    text
}

/// Returns the entry that locates a site's resolver and clients. Both send from the address of the site's host.
fn location(network: &Network, site: Site) -> String {
    let (address, country) = (network.hosts.address(site.index()), site.country());
    format!("[[places]]\nprefix = \"{address}/32\"\ncountry = {country:?}\n")
}

/// Returns the ID of an endpoint's region. Load is measured per region, so each server has its own regions in each
/// incident with load.
fn region(service: &Service, endpoint: &Endpoint) -> String {
    let (site, incident) = (endpoint.site.name(), service.incident);
    match service.demand {
        Demand::Sampled => site.to_owned(),
        Demand::Load => format!("{site}-{incident:?}-{}", service.servers[0] as u8).to_lowercase(),
    }
}

fn monitor(server: Server, service: &Service) -> &'static str {
    match server {
        Server::GslbProbingThePage => "page",
        _ if service.has_haproxy() => "web",
        _ => "http",
    }
}

/// Returns the pool and the policy of a service.
fn pool_and_policy(service: &Service, id: &str, monitor: &str) -> String {
    let order: Vec<String> = service.tiers.iter().map(|tier| region(service, &tier[0])).collect();
    let endpoint = |(number, endpoint): (usize, &Endpoint)| {
        let (region, address) = (region(service, endpoint), endpoint.address);
        format!("{{ id = \"{id}-{number}\", region = {region:?}, address = \"{address}\" }}, ")
    };
    let endpoints: String = service.tiers.iter().flatten().enumerate().map(endpoint).collect();
    format!(
        "[[pools]]\nid = {id:?}\nmonitor = {monitor:?}\nendpoints = [{endpoints}]\n\
         [[policies]]\nid = {id:?}\nfilters = [{{ kind = \"failover\", order = {order:?} }}]\n"
    )
}
