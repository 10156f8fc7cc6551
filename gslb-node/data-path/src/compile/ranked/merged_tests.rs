//! Tests the clients of a class table whose best regions are out, so that the class does not determine their region.

use crate::compile::explain::{Asker, Lookup, explain};
use crate::compile::pool::pool_view::Kind;
use crate::compile::{Compiler, Published};
use crate::demand::{Projector, QueryMix};
use crate::tests::{as_served, compiled, state, with_override};
use geo::PlaceTable;
use gslb_state::{Generation, OverrideKind, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

const REGIONS: usize = 60;
const CLIENT: &str = "10.0.0.1";

/// Returns a state with two pools over regions `r00` to `r59`, which lie on the equator in that order. The clients
/// 10.0.0.0/24 are at `r00`. With `latency`, their table has RTTs that grow by 20 % for the first eight regions.
fn line(filter: &str, generation: Generation) -> State {
    let mut file = TrafficFile::default();
    for pool in ["web", "twin"] {
        file.name(format!("{pool}.g.example"), pool).policy("p");
        file.pool(pool);
        for n in 0..REGIONS {
            let network = if pool == "web" { "192.0.2" } else { "198.51.100" };
            file.endpoint(format!("{pool}{n}"), format!("r{n:02}"))
                .address(format!("{network}.{n}"));
        }
    }
    let mut tail = String::new();
    if filter == "latency" {
        let row =
            |n: u8| format!("10.0.0.0/24,r{n:02},{:.0}\n", 60.0 * 1.2_f64.powi(n.min(8).into()));
        tail = format!("table = '''\n{}'''\n", (0..REGIONS as u8).map(row).collect::<String>());
    }
    for n in 0..REGIONS {
        let location = format!("{{ lat = 0.0, lon = {}.0 }}", n * 3);
        tail += &format!(
            "[[places]]\nprefix = \"10.{n}.0.0/16\"\ncountry = \"DE\"\nlocation = {location}\n"
        );
        file.region(format!("r{n:02}")).value("location", location);
    }
    file.policy("p");
    file.filter(filter);
    State { generation, ..state(&(file.finish() + &tail)) }
}

fn without_first(state: &State, count: usize) -> State {
    let drain = |state: State, n| with_override(&state, &format!("r{n:02}"), OverrideKind::Drain);
    (0..count).fold(state.clone(), drain)
}

/// Returns the last byte of the address that [`CLIENT`] gets, which is the number of the region.
fn served(published: &Published, state: &State) -> Vec<u8> {
    let zones = published.steered_records(&state.config, CLIENT.parse().unwrap());
    zones.values().flat_map(|records| records.iter()).map(|record| record.rdata[3]).collect()
}

/// Returns the regions that `explain` names for [`CLIENT`].
fn explained(state: &State, lookup: Lookup<'_>) -> Vec<String> {
    let geoip = Compiler::new(1).patched_geoip(state, &Arc::new(PlaceTable::empty())).unwrap();
    let (name, asker) = ("web.g.example".parse().unwrap(), Asker::Source(CLIENT.parse().unwrap()));
    let regions =
        explain(&as_served(state), &geoip, &name, asker, Kind::V4, lookup).unwrap().regions;
    regions.into_iter().filter(|region| region.share > 0.0).map(|region| region.id).collect()
}

#[test]
fn clients_get_the_best_remaining_region() {
    let geoip = Arc::new(PlaceTable::empty());
    for filter in ["latency", "proximity"] {
        let all_up = line(filter, Generation::NEWEST);
        let (mut own, mut ranked) = (Compiler::new(1), Compiler::new(1));
        ranked.table_limits.tables = 0;
        for drained in [0, 2, 4, 7, 0] {
            let state = without_first(&all_up, drained);
            for (compiler, lookup) in
                [(&mut own, Lookup::Table(&[])), (&mut ranked, Lookup::PerQuery)]
            {
                let published = compiler.compile(&as_served(&state), &geoip).unwrap();
                assert_eq!(served(&published, &state), [drained as u8; 2], "{filter} {lookup:?}");
                assert_eq!(explained(&state, lookup), [format!("r{drained:02}")]);
            }
        }
    }
}

#[test]
fn tables_rank_no_client_while_the_best_regions_are_up() {
    for filter in ["latency", "proximity"] {
        assert!(compiled(&line(filter, Generation::NEWEST)).steered[0].table.ranked().is_none());
    }
}

#[test]
fn pools_share_a_table_that_ranks_some_classes() {
    let published = compiled(&without_first(&line("proximity", Generation::NEWEST), 5));
    let [web, twin] = [0, 1].map(|name| &published.steered[name].table);
    assert!(Arc::ptr_eq(web, twin) && web.ranked().is_some());
    let ranked = (0..web.classes() as u16).filter(|class| web.shares(*class).is_empty());
    assert!((1..5).contains(&ranked.count()), "distant clients keep their rows");
}

#[test]
fn forecasts_use_all_ranks() {
    let state = without_first(&line("proximity", Generation::NEWEST), 6);
    let place = geo::Place { location: geo::Point::from_degrees(0.0, 0.0), ..Default::default() };
    let shares = Projector::new(&state)
        .shares(compiled(&state).steered[0].key, &place, QueryMix::ONLY_A)
        .unwrap();
    let regions: Vec<&str> = shares.iter().map(|(id, _)| id.as_str()).collect();
    assert_eq!(regions, ["r06"]);
}
