//! Checks that answers depend only on the state, and that `explain` matches the actual answers.

use crate::agreement::command;
use crate::configs;
use crate::tape::{Tape, tape};
use geo::{ClassTable, PlaceTable, Prefix};
use gslb_data_path::compile::explain::{Asker, Lookup, explain};
use gslb_data_path::compile::pool_view::Kind;
use gslb_data_path::compile::{Compiler, Published};
use gslb_model::latency::{ExtraRtt, Measured};
use gslb_model::{DnsName, RegionId};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Generation, ServedState, State};
use proptest::prelude::*;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

/// Generates two states. The first has only a configuration; the second adds operator commands, health reports and RTT
/// measurements.
fn states(tape: &mut Tape) -> [State; 2] {
    let config = Arc::new(configs::config(tape));
    let first = State { generation: Generation::NEWEST, ..State::default() };
    let first = first.dry_run(Command::PutConfig(PutConfig::new(Arc::clone(&config)))).unwrap();
    let mut state = first.clone();
    for _ in 0..tape.count(0, 6) {
        if let Ok(next) = state.dry_run(command(tape, &[Arc::clone(&config)])) {
            state = next;
        }
    }
    let regions: Vec<RegionId> = config.regions.keys().cloned().collect();
    let extra = |tape: &mut Tape| ExtraRtt {
        tenths: tape.number(2_000) as i16 - 1_000,
        connections: 100,
        hour: 1,
    };
    let extra = configs::by_clients(tape, &regions, extra);
    let measured =
        Measured { extra, reporting: regions.into_iter().collect(), ..Measured::default() };
    Arc::make_mut(&mut state.latency).measured = Arc::new(measured);
    [first, state]
}

/// Returns each region's share of the answers to a client, in units of 1/10,000. Also returns the client's ECS scope,
/// and its client class: the group of locations that are all steered the same way.
fn served_shares(
    published: &Published,
    number: usize,
    client: IpAddr,
) -> (BTreeMap<String, i64>, (u16, u8)) {
    let steered = &published.steered[number];
    let map = steered.map.map(|map| &published.maps[usize::from(map)]);
    let class = map.map_or((0, 0), |map| map.class_of_subnet(client, 24));
    let shares = steered.table.shares(class.0).into_iter().filter_map(|(region, share)| {
        let region = published.regions.get(usize::from(region))?;
        Some((region.to_string(), (share * 1e4).round() as i64))
    });
    (shares.filter(|(_, share)| *share > 0).collect(), class)
}

/// Returns each region's share according to `explain`, averaged over IPv4 and IPv6, in units of 1/10,000. Returns
/// `None` if all regions are down for the client.
fn explained_shares(
    state: &ServedState,
    places: &Arc<PlaceTable>,
    name: &DnsName,
    client: IpAddr,
) -> Option<BTreeMap<String, i64>> {
    let asker = Asker::Subnet { client, resolver: client };
    let mut shares: BTreeMap<String, f64> = BTreeMap::new();
    for kind in [Kind::V4, Kind::V6] {
        let explanation = explain(state, places, name, asker, kind, Lookup::Table(&[])).unwrap();
        if explanation.all_down.is_some() {
            return None;
        }
        for region in explanation.regions {
            *shares.entry(region.id).or_default() += region.share / 2.0;
        }
    }
    let shares = shares.into_iter().map(|(id, share)| (id, (share * 1e4).round() as i64));
    Some(shares.filter(|(_, share)| *share > 0).collect())
}

fn has_same_class_within_scope(
    map: &ClassTable,
    (class, scope): (u16, u8),
    client: IpAddr,
    offset: u32,
) -> bool {
    let Some(scope_prefix) = Prefix::containing(client, scope.min(24)) else { return true };
    let IpAddr::V4(first) = scope_prefix.address() else { return true };
    let size = 1_u64 << (32 - scope_prefix.length());
    let other = Ipv4Addr::from_bits(first.to_bits() + (u64::from(offset) % size) as u32);
    map.class_of_subnet(other.into(), 24).0 == class
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(200))]
    #[test]
    fn answers_match_across_nodes_and_explain(mut tape in tape(900)) {
        let [first, state] = states(&mut tape).map(ServedState::without_additions);
        let places = Arc::new(PlaceTable::empty());
        // One compiler starts from scratch, while the other has already compiled the earlier state.
        let (mut new, mut old) = (Compiler::new(1), Compiler::new(2));
        old.compile(&first, &places).unwrap();
        let (one, other) = (new.compile(&state, &places).unwrap(), old.compile(&state, &places).unwrap());
        let merged_places = new.patched_geoip(&state, &places).unwrap();
        for (number, name) in state.config.names.keys().enumerate() {
            for _ in 0..3 {
                let client = Ipv4Addr::new(10, tape.count(0, 10) as u8, tape.byte(), 0).into();
                let (shares, class) = served_shares(&one, number, client);
                prop_assert_eq!(&shares, &served_shares(&other, number, client).0);
                // A class that is steered to a merged rank has no shares in the table.
                let has_row = !one.steered[number].table.shares(class.0).is_empty();
                if let Some(explained) = explained_shares(&state, &merged_places, name, client).filter(|_| has_row) {
                    let differ = |(id, share): (&String, &i64)| {
                        (share - shares.get(id).copied().unwrap_or(0)).abs() > 2
                    };
                    prop_assert!(!explained.iter().any(differ), "{} {}: {:?} {:?}", name, client, shares, explained);
                }
                if let Some(map) = one.steered[number].map {
                    let map = &one.maps[usize::from(map)];
                    prop_assert!(has_same_class_within_scope(map, class, client, tape.number(u32::MAX.into()) as u32));
                }
            }
        }
    }
}
