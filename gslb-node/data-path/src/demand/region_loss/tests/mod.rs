//! Fixtures for the tests of the forecast.

mod next_day;
mod present;

use super::{LossInputs, WeekLoads};
use crate::compile::{Compiler, Steered};
use crate::demand::{Sample, Tally};
use crate::tests::{name, sampled_a_query};
use geo::PlaceTable;
use gslb_api::{RegionLoss, RegionLossReply};
use gslb_state::State;
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

const REGIONS: [&str; 3] = ["fra", "iad", "sin"];
const MIDNIGHT_S: u64 = 20_000 * super::DAY_S;
const NOW_S: u64 = MIDNIGHT_S + 7 * 3_600 + 200;

/// Returns three regions with a client network each, and the name `www`, which is steered by distance. A capacity of 0
/// is not declared. The clients of `fra` fail over to `iad`, and all others to `fra`.
fn world(capacities: [u32; 3]) -> TrafficFile {
    let mut file = TrafficFile::default();
    file.monitor("tcp", "tcp").port(80);
    file.pool("web").monitor("tcp");
    let places = [("DE", 50.1, 8.7), ("US", 39.1, -77.5), ("SG", 1.3, 103.8)];
    for (n, (country, lat, lon)) in places.into_iter().enumerate() {
        let region = file.region(REGIONS[n]).location(lat, lon);
        if capacities[n] > 0 {
            region.value("capacity", capacities[n]);
        }
        file.endpoint(format!("web-{n}"), REGIONS[n]).address(format!("192.0.2.{n}"));
        file.place(format!("10.{n}.0.0/16"))
            .string("country", country)
            .value("location", format!("{{ lat = {lat}, lon = {lon} }}"));
    }
    file.policy("near");
    file.filter("proximity");
    file.name("www.g.example", "web").policy("near");
    file
}

/// Returns inputs without history, with the queries per second of each client network for one name.
fn demand(state: &State, label: &str, rates: [f64; 3]) -> LossInputs {
    let geoip = Compiler::new(1).patched_geoip(state, &Arc::new(PlaceTable::empty())).unwrap();
    let (key, mut sample) =
        (Steered::key_of(&name(&format!("{label}.g.example"))), Sample::default());
    for (n, rate) in rates.into_iter().enumerate() {
        sample.add(1, rate.round() as u64, &[sampled_a_query(key, &format!("10.{n}.0.1"))]);
    }
    LossInputs {
        tally: Tally::new(&sample, &geoip),
        now_ms: NOW_S * 1_000,
        ..LossInputs::default()
    }
}

/// Generates the history of the last `minutes` from the answers per second of each region at a time.
fn history(minutes: u64, rates_at: impl Fn(u64) -> [f64; 3]) -> WeekLoads {
    let mut week = WeekLoads::default();
    for at_s in (1..=minutes).rev().map(|ago| (NOW_S / 60 - ago) * 60) {
        let counts = rates_at(at_s + 30).map(|rate| (rate * 60.0) as u64);
        week.add_minute(at_s, &REGIONS.map(str::to_owned).into_iter().zip(counts).collect());
    }
    week
}

/// Returns 100 queries per second for `www` from each client network, now and during the last day.
fn steady(state: &State) -> LossInputs {
    LossInputs { history: history(1_500, |_| [100.0; 3]), ..demand(state, "www", [100.0; 3]) }
}

fn case<'r>(reply: &'r RegionLossReply, region: &str) -> &'r RegionLoss {
    reply.regions.iter().find(|loss| loss.region == region).unwrap()
}
