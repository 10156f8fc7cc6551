//! Tests that the weights of addresses hold for clients that pick any address of their answer.

use crate::ask::ask;
use crate::live_zone::LiveZone;
use gslb_data_path::wire::code::rtype::A;
use std::collections::{BTreeMap, BTreeSet};

const WEIGHTED: &str = r#"{ kind = "weighted" }"#;
const CLIENTS: u32 = 4_000;

/// Returns a zone in which `www` has one region, with an endpoint for each weight.
fn one_region(filter: &str, weights: &[u16]) -> LiveZone {
    let mut endpoints = String::new();
    for (weight, n) in weights.iter().zip(1..) {
        endpoints += &format!(
            r#"{{ id = "e{n}", region = "fra", address = "192.0.2.{n}", weight = {weight} }},"#
        );
    }
    LiveZone::new(&format!(
        r#"
pools = [{{ id = "web", endpoints = [{endpoints}] }}]
policies = [{{ id = "p", filters = [{filter}] }}]
names = [{{ name = "www.z.example", pool = "web", policy = "p" }}]
"#
    ))
}

/// Returns a zone in which `www` flattens a name with one address in `fra` and one in `iad`.
fn flattened(outer_filter: &str, inner_filter: &str, [fra, iad]: [u16; 2]) -> LiveZone {
    LiveZone::new(&format!(
        r#"
pools = [
    {{ id = "web", weights = {{ fra = {fra}, iad = {iad} }}, endpoints = [
        {{ id = "e1", region = "fra", address = "192.0.2.1" }},
        {{ id = "e2", region = "iad", address = "192.0.2.2" }},
    ] }},
    {{ id = "flat", flatten = true, endpoints = [{{ id = "flat", region = "fra", alias = "inner.z.example" }}] }},
]
policies = [{{ id = "outer", filters = [{outer_filter}] }}, {{ id = "inner", filters = [{inner_filter}] }}]
names = [
    {{ name = "inner.z.example", pool = "web", policy = "inner" }},
    {{ name = "www.z.example", pool = "flat", policy = "outer" }},
]
"#
    ))
}

/// Asserts the size of every answer for `www`, and the percentage of the clients at 192.0.2.1 and the next addresses.
#[track_caller]
fn expect(mut zone: LiveZone, size: usize, percentages: &[f64]) {
    let mut shares: BTreeMap<String, f64> = BTreeMap::new();
    for client in 0..CLIENTS {
        let subnet = format!("11.{}.{}.0/24", client / 256, client % 256);
        let lines = zone.engine.ask(&ask("www.z.example", A).subnet(&subnet)).answers();
        let records = lines.iter().filter(|line| !line.contains(" RRSIG "));
        let addresses = BTreeSet::from_iter(records.filter_map(|line| line.split(' ').next_back()));
        assert_eq!(addresses.len(), size, "{lines:?}");
        for address in addresses {
            *shares.entry(address.to_owned()).or_default() +=
                100.0 / f64::from(CLIENTS) / size as f64;
        }
    }

    for (expected, n) in percentages.iter().zip(1..) {
        // The tolerance is five standard deviations.
        let tolerance = 5.0 * (expected * (100.0 - expected) / f64::from(CLIENTS)).sqrt();
        let share = shares[&format!("192.0.2.{n}")];
        assert!((share - expected).abs() < tolerance, "{shares:?}");
    }
}

/// Returns the last bytes of the addresses that a secondary server gets for `www`.
fn at_secondary(zone: &LiveZone) -> BTreeSet<u8> {
    let client = "11.0.0.1".parse().unwrap();
    let zones = zone.engine.published.steered_records(&zone.state.config, client);
    let records = zones.values().flat_map(|records| records.iter());
    records
        .filter(|record| record.owner.starts_with(b"\x03www"))
        .map(|record| record.rdata[3])
        .collect()
}

#[test]
fn endpoints_get_the_shares_of_their_weights() {
    expect(one_region(WEIGHTED, &[99, 1]), 1, &[99.0, 1.0]);
    expect(one_region(WEIGHTED, &[45, 45, 10]), 2, &[45.0, 45.0, 10.0]);
    expect(one_region(WEIGHTED, &[7, 7]), 2, &[50.0, 50.0]);
    expect(one_region(r#"{ kind = "all" }"#, &[99, 1]), 2, &[50.0, 50.0]);
}

#[test]
fn flattened_name_has_the_shares_of_tied_regions() {
    expect(flattened(WEIGHTED, WEIGHTED, [99, 1]), 1, &[99.0, 1.0]);
    expect(flattened(WEIGHTED, WEIGHTED, [50, 50]), 2, &[50.0, 50.0]);
    expect(flattened(r#"{ kind = "sticky" }"#, WEIGHTED, [90, 10]), 1, &[90.0, 10.0]);
    expect(flattened(r#"{ kind = "all" }"#, WEIGHTED, [99, 1]), 2, &[50.0, 50.0]);
}

#[test]
fn flattened_name_ignores_weight_rules_and_locations() {
    let rule = r#"{ kind = "weighted", rules = [{ clients = "DE", weights = { iad = 250 } }] }"#;
    expect(flattened(WEIGHTED, rule, [99, 1]), 1, &[99.0, 1.0]);

    let geo = r#"{ kind = "geo", rules = [{ country = "DE", regions = ["iad"] }] }"#;
    expect(flattened(WEIGHTED, geo, [99, 1]), 2, &[50.0, 50.0]);
}

#[test]
fn secondary_gets_all_addresses_but_the_smallest() {
    assert_eq!(at_secondary(&one_region(WEIGHTED, &[100, 10, 9])), [1, 2].into());
    assert_eq!(at_secondary(&one_region(r#"{ kind = "all" }"#, &[100, 1])), [1, 2].into());
    assert_eq!(at_secondary(&flattened(WEIGHTED, WEIGHTED, [70, 30])), [1, 2].into());
    assert_eq!(at_secondary(&flattened(WEIGHTED, WEIGHTED, [1, 99])), [2].into());
}
