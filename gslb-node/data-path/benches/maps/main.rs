//! Measures how long the compiler takes to map all clients to regions, which happens outside the query threads.
//!
//! Run it with `cargo bench -p gslb-data-path --bench maps`. With GeoIP files as arguments, it runs [`region_sets`]
//! instead.

#![allow(clippy::expect_used, reason = "a bench may end early")]

use geo::{PlaceTable, Prefix};
use gslb_data_path::compile::Compiler;
use gslb_model::document;
use gslb_model::latency::{ByClients, Clients, ExtraRtt, Measured, Row};
use gslb_state::command::PutConfig;
use gslb_state::{Command, Generation, ServedState, State};
use gslb_test_traffic::TrafficFile;
use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;
use std::time::Instant;

#[path = "../../../../geo/benches/tables/made_up.rs"]
mod made_up;
mod region_sets;

const REGIONS: u8 = 64;
/// Number of client networks with measured RTTs. With RTTs to four regions each, they almost fill the replicated
/// latency table.
const MEASURED_NETWORKS: u32 = 62_000;
const DURATION_MAX_S: f64 = 3.0;

fn main() {
    // Skip flags, because Cargo passes `--bench`.
    let files: Vec<String> =
        std::env::args().skip(1).filter(|arg| !arg.starts_with("--")).collect();
    if !files.is_empty() {
        return region_sets::run(&files);
    }
    let bytes = made_up::city();
    let geoip = PlaceTable::from_bytes(&[("the database is valid", &bytes)]).expect("it is sound");
    let geoip = Arc::new(geoip);
    let (v4, v6) = geoip.ranges();
    println!("{} networks, {} places, {REGIONS} regions", v4 + v6, geoip.places().len());
    let mut is_slow = false;
    for (filter, networks) in [("proximity", 0), ("latency", 0), ("latency", MEASURED_NETWORKS)] {
        let mut state = state(filter);
        Arc::make_mut(&mut state.latency).measured = Arc::new(measured(networks, 4));
        let state = ServedState::without_additions(state);
        let begin = Instant::now();
        Compiler::new(1).compile(&state, &geoip).expect("the state is valid");
        let took = begin.elapsed().as_secs_f64();
        is_slow |= took > DURATION_MAX_S;
        println!(
            "{filter:<9} {networks:>6} measured networks {took:>6.2} s, at most {DURATION_MAX_S}"
        );
    }
    assert!(!is_slow, "compilation takes too long");
}

/// Returns a state with one steered name, whose policy applies `filter` to all regions.
fn state(filter: &str) -> State {
    let mut file = TrafficFile::default();
    file.zone("g.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\n");
    file.pool("web");
    for n in 0..i32::from(REGIONS) {
        let (lat, lon) = (n * 37 % 100 - 40, n * 83 % 340 - 170);
        file.region(format!("r{n}")).location(lat.into(), lon.into());
        file.endpoint(format!("e{n}"), format!("r{n}")).address(format!("192.0.2.{n}"));
    }
    file.policy("own");
    file.filter(filter);
    file.name("www.g.example", "web").policy("own");
    state_of(&file.finish())
}

fn state_of(text: &str) -> State {
    let config =
        document::read(text, None, &|_| Err(String::new())).expect("the traffic file is valid");
    let empty = State { generation: Generation::NEWEST, ..State::default() };
    empty
        .dry_run(Command::PutConfig(PutConfig::new(config.into())))
        .expect("the configuration is accepted")
}

/// Returns measured RTTs for `networks` networks, each to `rows_each` regions.
fn measured(networks: u32, rows_each: u8) -> Measured {
    let mut regions: Vec<_> = (0..REGIONS).filter_map(|n| format!("r{n}").parse().ok()).collect();
    regions.sort();
    let mut rows = Vec::new();
    for n in 0..networks {
        let address = IpAddr::V4(Ipv4Addr::from_bits(0x0100_0000 + (n << 10)));
        let clients = Clients::Prefix(Prefix::containing(address, 24).expect("24 is a length"));
        for other in 0..rows_each {
            let region = (n as u8).wrapping_mul(7).wrapping_add(other * 2) % REGIONS;
            let value = ExtraRtt { tenths: (n % 300) as i16 - 50, connections: 100, hour: 1 };
            rows.push(Row { clients, region, value });
        }
    }
    rows.sort();
    Measured { extra: ByClients::new(regions, rows), ..Measured::default() }
}
