//! The cluster under test, and its traffic file.

use crate::incident::{Setting, TTL_S};
use crate::network::{Network, Site};
use crate::peers;
use crate::plan::{APEX, CAPACITY, Demand, Endpoint, Plan, Role, Server, Service};
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::programs::Programs;
use std::collections::BTreeMap;
use std::sync::Arc;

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
            // The harness shortens `stale_after`, but the benchmark measures the defaults.
            let kept = text.lines().filter(|line| !line.starts_with("stale_after"));
            let text = kept.collect::<Vec<_>>().join("\n").replacen("[dns]\n", &resolvers, 1);
            format!("site = {:?}\n{text}\n", site.name())
        });
    }
    cluster.start();
    cluster
}

/// Returns the traffic file. The probe interval, the timeout and the TTL are the defaults.
pub(crate) fn file(plan: &Plan) -> String {
    let zone = Server::Gslb.zone();
    let mut text = format!("[[zones]]\nname = {zone:?}\nrecords = {APEX:?}\n");
    let mut regions = BTreeMap::new();
    for service in plan.services_of(Server::Gslb) {
        text += &steered_name(service);
        for first in service.tiers.iter().map(|tier| &tier[0]) {
            let is_declared =
                service.settings.gslb == Setting::Capacity && first.role == Role::Limited;
            regions.insert(
                region(service, first),
                if is_declared { capacity() } else { String::new() },
            );
        }
    }
    text.extend(regions.iter().map(|(id, fields)| format!("[[regions]]\nid = {id:?}\n{fields}")));
    text
}

/// Returns the ID of an endpoint's region. Load is measured per region, so incidents with load have their own regions.
fn region(service: &Service, endpoint: &Endpoint) -> String {
    match service.demand {
        Demand::Sampled => endpoint.site.name().to_owned(),
        Demand::Load => format!("{}-{:?}", endpoint.site.name(), service.incident).to_lowercase(),
    }
}

/// Returns the fields that declare the capacity, with a margin of 10 %. Both are whole numbers, so they count tenths
/// of a request.
fn capacity() -> String {
    let per_answer = f64::from(TTL_S + 1) / Demand::Load.interval().as_secs_f64();
    format!("capacity = {}\nclients_per_answer = {:.0}\n", CAPACITY * 9, per_answer * 10.0)
}

/// Returns the monitor, pool, policy and name of a service.
fn steered_name(service: &Service) -> String {
    let (id, zone, setting) = (&service.label, Server::Gslb.zone(), service.settings.gslb);
    let kind = match setting {
        Setting::MaxErrors => "kind = \"haproxy\"\nbackend = \"web\"",
        _ => "kind = \"http\"\npath = \"/health\"",
    };
    let field = setting.monitor_field().unwrap_or_default();
    let order: Vec<String> = service.tiers.iter().map(|tier| region(service, &tier[0])).collect();
    let endpoint = |(number, endpoint): (usize, &Endpoint)| {
        let (region, address) = (region(service, endpoint), endpoint.address);
        format!("{{ id = \"{id}-{number}\", region = {region:?}, address = \"{address}\" }}, ")
    };
    let endpoints: String = service.tiers.iter().flatten().enumerate().map(endpoint).collect();
    format!(
        "[[monitors]]\nid = {id:?}\n{kind}\n{field}\n\
         [[pools]]\nid = {id:?}\nmonitor = {id:?}\nendpoints = [{endpoints}]\n\
         [[policies]]\nid = {id:?}\nfilters = [{{ kind = \"failover\", order = {order:?} }}]\n\
         [[names]]\nname = \"*.{id}.{zone}\"\npool = {id:?}\npolicy = {id:?}\n"
    )
}
