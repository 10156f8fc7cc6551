//! Measures the CPU time of one region loss forecast for 60 regions and 2,000 pools, with a week of load history.
//!
//! Run it with `cargo bench -p gslb-data-path --bench region_loss`.

#![allow(clippy::expect_used, reason = "a bench may end early")]

use geo::PlaceTable;
use gslb_data_path::compile::{Compiler, Steered};
use gslb_data_path::demand::region_loss::{
    DAY_S, HISTORY_DAYS, LossInputs, WeekLoads, forecast_losses,
};
use gslb_data_path::demand::{ClientPrefix, Sample, SampledQuery, Tally};
use gslb_model::document;
use gslb_state::{Generation, State};
use gslb_test_traffic::TrafficFile;
use std::net::Ipv4Addr;
use std::sync::Arc;

const REGIONS: u32 = 60;
const POOLS: u32 = 2_000;
/// The numbers of regions in each pool. With 50, the configuration has the maximum of 100,000 endpoints.
const POOL_SIZES: [u32; 3] = [3, 12, 50];
const LOCATIONS: u32 = 250;
/// Client locations per name. The total is about the largest demand that three members report.
const LOCATIONS_PER_NAME: u32 = 6;
const NOW_S: u64 = 20_000 * DAY_S;
const CPU_MAX_S: f64 = 2.0;

fn main() {
    let mut slowest: f64 = 0.0;
    for pool_size in POOL_SIZES {
        let state = state(pool_size);
        let (tally, history) = (tally(&state), history());
        let inputs = LossInputs { tally, history, missing_nodes: 0, now_ms: NOW_S * 1_000 };
        let start_s = cpu_s();
        let reply = forecast_losses(&state, &inputs);
        let took_s = cpu_s() - start_s;
        let with_peaks = reply.regions.iter().filter_map(|loss| loss.loads.first()?.peak);
        assert_eq!(with_peaks.count(), REGIONS as usize, "{:?}", reply.summary);
        println!("{POOLS} pools with {pool_size:>2} of {REGIONS} regions: {took_s:.2} s of CPU");
        slowest = slowest.max(took_s);
    }
    // The limit applies only to optimised builds.
    assert!(slowest <= CPU_MAX_S || cfg!(debug_assertions), "the limit is {CPU_MAX_S} s");
}

/// Returns the user and system time of this process. Linux reports it in hundredths of a second.
fn cpu_s() -> f64 {
    let stat = std::fs::read_to_string("/proc/self/stat").expect("/proc is mounted");
    let times = stat.split(' ').skip(13).take(2);
    times.map(|ticks| ticks.parse::<f64>().expect("a time is a number") / 100.0).sum()
}

/// Returns a state whose pools have pseudo-random regions, and one of four policies each.
fn state(pool_size: u32) -> State {
    let mut file = TrafficFile::default();
    file.zone("g.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53\n");
    for n in 0..LOCATIONS {
        let (lat, lon) = (f64::from(n * 37 % 100) - 40.5, f64::from(n * 83 % 340) - 170.5);
        file.place(format!("10.{n}.0.0/16"))
            .string("country", if n % 4 == 0 { "DE" } else { "US" })
            .value("location", format!("{{ lat = {lat}, lon = {lon} }}"));
        if n < REGIONS {
            file.region(format!("r{n}")).location(lat, lon).value("capacity", 5_000);
        }
    }
    let ids = |count: u32| (0..count).map(|n| format!("r{n}")).collect::<Vec<_>>();
    file.policy("p0");
    file.filter("proximity");
    file.policy("p1");
    file.filter("weighted");
    file.policy("p2");
    file.filter("failover").strings("order", ids(REGIONS));
    file.policy("p3");
    file.filter("fence")
        .value("rules", format!(r#"[{{ country = "DE", regions = {:?} }}]"#, ids(20)));
    file.filter("proximity");
    for pool in 0..POOLS {
        file.pool(format!("pool{pool}"));
        let mut regions: Vec<u32> = (0..REGIONS).collect();
        regions.sort_by_key(|n| Steered::key_of(format!("{pool} {n}").as_bytes()));
        for n in regions.into_iter().take(pool_size as usize) {
            let address = Ipv4Addr::from_bits(0xc612_0000 + pool * REGIONS + n);
            file.endpoint(format!("e{pool}-{n}"), format!("r{n}")).address(address);
        }
        file.name(format!("n{pool}.g.example"), format!("pool{pool}"))
            .policy(format!("p{}", pool % 4));
    }
    let config = document::read(&file.finish(), None, &|_| Err(String::new()));
    let config = Arc::new(config.expect("the traffic file is valid"));
    State { config, generation: Generation::NEWEST, ..State::default() }
}

fn tally(state: &State) -> Tally {
    let mut sample = Sample::default();
    for (name, number) in state.config.names.keys().zip(0..) {
        for location in (0..LOCATIONS_PER_NAME).map(|n| (number + n * 41) % LOCATIONS) {
            let client = ClientPrefix::from_address(Ipv4Addr::new(10, location as u8, 0, 1).into());
            sample.add(
                1,
                10,
                &[SampledQuery {
                    name: Steered::key_of(name.wire()),
                    client,
                    qtype: 1,
                    region: 0,
                    source: ClientPrefix::from_address([192, 0, 2, 53].into()),
                }],
            );
        }
    }
    let geoip = Compiler::new(1).patched_geoip(state, &Arc::new(PlaceTable::empty()));
    Tally::new(&sample, &geoip.expect("the locations are valid"))
}

fn history() -> WeekLoads {
    let mut week = WeekLoads::default();
    for at_s in (NOW_S - HISTORY_DAYS * DAY_S..NOW_S).step_by(60) {
        let answers = |n: u64| (format!("r{n}"), 80_000 + (at_s + n * 1_440) % DAY_S);
        week.add_minute(at_s, &(0..REGIONS.into()).map(answers).collect());
    }
    week
}
