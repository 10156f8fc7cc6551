//! Writes the traffic file of a service, and applies it together with its host addresses and splits.

use super::service::{
    DEFAULT_WEIGHT, Endpoint, Name, Policy, Pool, REGIONS, Ranking, Selection, Service, Target,
};
use crate::states::{Fixture, RECORDS};
use gslb_model::DnsName;
use gslb_state::command::{SplitPool, SplitTo};
use gslb_state::hosts::PutHosts;
use gslb_state::{Command, Generation, State};
use gslb_test_traffic::{Table, TrafficFile};
use std::collections::BTreeMap;
use std::net::IpAddr;

const ZONE: &str = "z.example";

pub(super) fn steered_name(name: &Name) -> DnsName {
    let text = if name.is_apex { ZONE.to_owned() } else { format!("n{}.{ZONE}", name.id) };
    text.parse().unwrap()
}

pub(super) fn host_name(endpoint: &Endpoint) -> DnsName {
    format!("lb{}.cloud.example", endpoint.id).parse().unwrap()
}

pub(super) fn pool_id(pool: &Pool) -> String {
    format!("p{}", pool.id)
}

pub(super) fn region_id(index: usize) -> String {
    format!("r{index}")
}

pub(super) fn endpoint_id(endpoint: &Endpoint) -> String {
    format!("e{}", endpoint.id)
}

fn ipv4_address(endpoint: &Endpoint, host: u8) -> IpAddr {
    let [high, low] = u16::try_from(endpoint.id).unwrap().to_be_bytes();
    [10, high, low, host].into()
}

fn ipv6_address(endpoint: &Endpoint, host: u8) -> IpAddr {
    [0x2001, 0xdb8, 0, 0, 0, 0, u16::try_from(endpoint.id).unwrap(), host.into()].into()
}

/// Returns the ID of the endpoint that has an address.
pub(super) fn owner_of(address: IpAddr) -> usize {
    match address {
        IpAddr::V4(v4) => usize::from((v4.to_bits() >> 8) as u16),
        IpAddr::V6(v6) => usize::from(v6.segments()[6]),
    }
}

/// Returns the state of a cluster that serves the service.
pub(super) fn apply(service: &Service) -> State {
    let mut fixture = Fixture::new(1);
    fixture.state.generation = Generation::NEWEST;
    fixture.put_config(&text(service));

    let hosts = hosts(service).into_iter().map(|(name, addresses)| (name, Some(addresses)));
    fixture.apply_ok(Command::PutHosts(PutHosts { hosts: hosts.collect() }));

    for pool in pools(service) {
        let Some(split) = &pool.split else { continue };
        let regions = pool.regions.iter().map(|region| region_id(region.index).parse().unwrap());
        fixture.apply_ok(Command::SplitPool(SplitPool {
            pool: pool_id(pool).parse().unwrap(),
            to: SplitTo::Weights { weights: regions.zip(split.clone()).collect(), for_ms: None },
            reason: "test".to_owned(),
        }));
    }
    fixture.state
}

/// Returns the traffic file, followed by the host addresses and splits as comments.
pub(super) fn describe(service: &Service) -> String {
    let mut description = text(service) + "\n";
    for (name, addresses) in hosts(service) {
        description += &format!("# {name} resolves to {addresses:?}\n");
    }
    for pool in pools(service) {
        let Some(split) = &pool.split else { continue };
        let weights = by_region(pool, split).join(" ");
        description += &format!("# gslbctl set-weight --pool {} {weights}\n", pool_id(pool));
    }
    description
}

fn pools(service: &Service) -> impl Iterator<Item = &Pool> {
    service.name.with_nested().into_iter().flat_map(|name| &name.pools)
}

fn hosts(service: &Service) -> BTreeMap<DnsName, Vec<IpAddr>> {
    let mut hosts = BTreeMap::new();
    for endpoint in service.name.with_nested().into_iter().flat_map(Name::endpoints) {
        if let Target::Host { ipv4, ipv6 } = endpoint.target {
            let ipv4 = (1..=ipv4).map(|host| ipv4_address(endpoint, host));
            let ipv6 = (1..=ipv6).map(|host| ipv6_address(endpoint, host));
            hosts.insert(host_name(endpoint), ipv4.chain(ipv6).collect());
        }
    }
    hosts
}

/// Returns the traffic file. It omits every setting that has its default.
fn text(service: &Service) -> String {
    let mut file = TrafficFile::default();
    file.zone(ZONE).records(RECORDS);
    for (index, weight) in service.region_weights.into_iter().enumerate() {
        write_weight(file.region(region_id(index)), weight);
    }
    for name in service.name.with_nested() {
        write_name(&mut file, name);
        for pool in &name.pools {
            write_pool(&mut file, pool);
        }
    }
    file.finish()
}

fn write_weight<Kind>(table: Table<'_, Kind>, weight: u16) {
    if weight != DEFAULT_WEIGHT {
        table.value("weight", weight);
    }
}

fn write_name(file: &mut TrafficFile, name: &Name) {
    if let [pool] = &name.pools[..] {
        file.name(steered_name(name), pool_id(pool));
    } else {
        let entries = Vec::from_iter(name.pools.iter().map(pool_entry)).join(", ");
        file.raw(&format!("\n[[names]]\nname = \"{}\"\npools = [{entries}]\n", steered_name(name)));
    }

    if name.policy != Policy::default() {
        let id = format!("policy{}", name.id);
        file.raw(&format!("policy = \"{id}\"\n"));
        write_policy(file, &id, name.policy);
    }
}

fn pool_entry(pool: &Pool) -> String {
    format!("{{ pool = \"{}\", weight = {} }}", pool_id(pool), pool.weight)
}

fn write_policy(file: &mut TrafficFile, id: &str, policy: Policy) {
    let mut table = file.policy(id);
    if let Some(max_answers) = policy.max_answers {
        table = table.value("max_answers", max_answers);
    }
    if policy.has_separate_families {
        table.string("families", "separate");
    }

    match policy.ranking {
        Some(Ranking::Failover { backup }) => {
            let first = format!("{{ regions = {:?} }}", regions_except(backup));
            let second = format!("{{ regions = [{:?}] }}", region_id(backup));
            file.filter("failover").value("tiers", format!("[{first}, {second}]"));
        }
        // The location of the test's clients is unknown, so they match only the second rule.
        Some(Ranking::Geo { backup }) => {
            let first = format!("{{ continent = \"EU\", regions = [{:?}] }}", region_id(backup));
            let second = format!("{{ anywhere = true, regions = {:?} }}", regions_except(backup));
            file.filter("geo").value("rules", format!("[{first}, {second}]"));
        }
        None => {}
    }

    if let Some(selection) = policy.selection {
        file.filter(match selection {
            Selection::Weighted => "weighted",
            Selection::Sticky => "sticky",
            Selection::All => "all",
        });
    }
}

fn regions_except(excluded: usize) -> Vec<String> {
    (0..REGIONS).filter(|index| *index != excluded).map(region_id).collect()
}

fn write_pool(file: &mut TrafficFile, pool: &Pool) {
    let mut table = file.pool(pool_id(pool));
    if pool.flatten {
        table = table.value("flatten", true);
    }
    if let Some(weights) = &pool.declared {
        table.value("weights", format!("{{ {} }}", by_region(pool, weights).join(", ")));
    }

    for region in &pool.regions {
        for endpoint in &region.endpoints {
            write_endpoint(file, &region_id(region.index), endpoint);
        }
    }
}

fn write_endpoint(file: &mut TrafficFile, region: &str, endpoint: &Endpoint) {
    let id = endpoint_id(endpoint);
    let table = file.endpoint(&id, region);
    let table = match &endpoint.target {
        Target::Address { .. } => table.address(ipv4_address(endpoint, 1)),
        Target::Host { .. } => table.alias(host_name(endpoint)),
        Target::Name(nested) => table.alias(steered_name(nested)),
    };
    write_weight(table, endpoint.weight);

    if matches!(endpoint.target, Target::Address { has_ipv6: true }) {
        let table = file.endpoint(format!("{id}-v6"), region).address(ipv6_address(endpoint, 1));
        write_weight(table, endpoint.weight);
    }
}

/// Returns a text such as `r0=70` for each region of a pool.
fn by_region(pool: &Pool, weights: &[u16]) -> Vec<String> {
    let pairs = pool.regions.iter().zip(weights);
    pairs.map(|(region, weight)| format!("{}={weight}", region_id(region.index))).collect()
}
