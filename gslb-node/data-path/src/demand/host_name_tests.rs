//! Tests that the demand model resolves alias endpoints as real answers do.

use super::cells::Cells;
use super::clients::ClientAnswers;
use super::spread::{overloaded, spread};
use crate::outlook::shortage::all_down_names;
use crate::tests::{self, as_served, set_health, with_override};
use gslb_state::{Checks, OverrideKind, State};
use gslb_test_traffic::TrafficFile;
use std::collections::BTreeSet;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad").value("capacity", 1);
    file.region("sin");
    file.monitor("m", "tcp").port(80);
    file.pool("lb").monitor("m");
    file.endpoint("f1", "fra").alias("lb.example.net");
    file.endpoint("i4", "iad").address("198.51.100.1");
    file.endpoint("i6", "iad").address("2001:db8::9");
    file.policy("p");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.name("a.g.example", "lb").policy("p");
    file.name("b.g.example", "lb").policy("p");
    file.finish()
}
const BOTH_FAMILIES: [&str; 2] = ["192.0.2.1", "2001:db8::1"];

fn with_host(file: &str, addresses: &[&str]) -> State {
    let mut state = tests::state(file);
    let addresses = addresses.iter().map(|text| text.parse().unwrap()).collect();
    Arc::make_mut(&mut state.hosts).insert("lb.example.net".parse().unwrap(), addresses);
    state
}

/// Returns the loads of the regions `fra` and `iad`, for one query per second and name.
fn loads(state: &State) -> [f64; 2] {
    let loads = Cells::uniform(state).loads(state);
    ["fra", "iad"].map(|id| loads.get(id).copied().unwrap_or(0.0).round())
}

#[test]
fn idle_region_beside_a_host_name_sheds_no_load() {
    let state = with_host(&traffic_file(), &BOTH_FAMILIES);
    assert_eq!(loads(&state), [2.0, 0.0]);
    assert!(spread(&Cells::uniform(&state), &state, &[].into()).is_empty());
}

#[test]
fn drain_of_a_host_name_moves_its_traffic() {
    let now = with_host(&traffic_file(), &BOTH_FAMILIES);
    let (cells, after) = (Cells::uniform(&now), with_override(&now, "fra", OverrideKind::Drain));
    assert!((cells.shift(&now, &after).all.moved - 2.0).abs() < 1e-6);
    assert_eq!(overloaded((&cells, &now), (&cells, &after)).len(), 1);
}

#[test]
fn family_without_addresses_causes_no_load() {
    for (from, to) in [("2001:db8::9", "198.51.100.2"), ("198.51.100.1", "2001:db8::8")] {
        assert_eq!(loads(&with_host(&traffic_file().replace(from, to), &[])), [0.0, 2.0], "{to}");
    }
}

#[test]
fn failed_address_beside_a_host_name_is_not_reported_as_served() {
    let mut state =
        with_host(&traffic_file().replace("\"iad\"\naddress", "\"fra\"\naddress"), &BOTH_FAMILIES);
    set_health(&mut state, &["i4"], false);
    let (cells, checks) = (Cells::uniform(&state), Checks::from_state(&state));
    let answers = ClientAnswers::new(&cells, &state, &checks, &BTreeSet::new()).unwrap();
    assert_eq!(answers.failing, BTreeSet::new());
}

#[test]
fn only_the_resolved_name_of_a_pool_needs_addresses() {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.pool("lb");
    file.endpoint("f1", "fra").alias("lb.example.net");
    file.name("g.example", "lb");
    file.name("www.g.example", "lb");
    let state = tests::state(&file.finish());
    let served = as_served(&state);
    let down = all_down_names(&served);
    let names = down.iter().flat_map(|down| &down.names).map(|name| name.name.to_string());
    assert_eq!(names.collect::<Vec<_>>(), ["g.example."]);
    assert_eq!(loads(&state), [1.0, 0.0]);
}
