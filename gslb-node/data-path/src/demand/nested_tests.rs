//! Tests that forecasts follow the CNAMEs between steered names.

use super::region_loss::{LossInputs, forecast_losses};
use super::{Cells, Sample, Tally, forecast};
use crate::compile::{Compiler, Steered};
use crate::tests::{self, as_served, name, sampled_a_query, two_regions, with_override};
use geo::PlaceTable;
use gslb_state::command::PutConfig;
use gslb_state::{Command, Generation, OverrideKind, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

const GERMANY: &str = "10.1.0.1";
const USA: &str = "10.2.0.1";

/// Returns the chain `top` -> `www` -> `eu` or `us`, and `any` -> `near`, which is steered by distance.
fn nested() -> State {
    let mut file = TrafficFile::extending(two_regions());
    file.policy("order");
    file.filter("failover").strings("order", ["fra", "iad"]);
    for (label, region, host) in [("eu", "fra", 1), ("us", "iad", 2)] {
        file.pool(label);
        file.endpoint(label, region).address(format!("198.51.100.{host}"));
        file.name(format!("{label}.g.example"), label);
    }
    file.pool("www");
    file.endpoint("to-eu", "fra").alias("eu.g.example");
    file.endpoint("to-us", "iad").alias("us.g.example");
    file.name("www.g.example", "www").policy("order");
    for (label, target) in [("top", "www"), ("any", "near"), ("ping", "pong"), ("pong", "ping")] {
        file.pool(label);
        file.endpoint(label, "fra").alias(format!("{target}.g.example"));
        file.name(format!("{label}.g.example"), label);
    }
    let config = tests::state(&file.finish()).config;
    let empty = State { generation: Generation::NEWEST, ..State::default() };
    empty.dry_run(Command::PutConfig(PutConfig::new(config))).unwrap()
}

fn tally(state: &State, queries: &[(&str, &str, u64)]) -> Tally {
    let geoip = Compiler::new(1).patched_geoip(state, &Arc::new(PlaceTable::empty())).unwrap();
    let mut sample = Sample::default();
    for (label, client, rate) in queries {
        let key = Steered::key_of(&name(&format!("{label}.g.example")));
        sample.add(1, *rate, &[sampled_a_query(key, client)]);
    }
    Tally::new(&sample, &geoip).with_followed(state)
}

fn loads(tally: &Tally, state: &State) -> [f64; 2] {
    let loads = Cells::new(tally, state).loads(state);
    ["fra", "iad"].map(|id| loads.get(id).copied().unwrap_or(0.0).round())
}

#[test]
fn followed_queries_move_with_the_outer_name_and_count_once() {
    let now = nested();
    let after = with_override(&now, "to-eu", OverrideKind::Drain);
    // `www` gets 30 direct queries, and `eu` gets 20.
    let tally = tally(&now, &[("top", USA, 70), ("www", USA, 100), ("eu", USA, 120)]);
    assert_eq!([loads(&tally, &now), loads(&tally, &after)], [[120.0, 0.0], [20.0, 100.0]]);
    let preview = forecast(&tally, &as_served(&now), &as_served(&after));
    assert_eq!([preview.queries, preview.moved["US"]].map(f64::round), [120.0, 100.0]);
    assert_eq!(Cells::new(&tally, &now).shift(&now, &after).all.moved.round(), 100.0);
    let losses = forecast_losses(&now, &LossInputs { tally, ..LossInputs::default() });
    let without_fra = losses.regions.iter().find(|it| it.region == "fra").unwrap();
    assert_eq!(without_fra.loads[0].after.round(), 100.0);
}

#[test]
fn nested_name_steers_each_client_by_its_own_policy() {
    let now = nested();
    let queries =
        [("any", GERMANY, 90), ("any", USA, 30), ("near", GERMANY, 90), ("near", USA, 30)];
    let tally = tally(&now, &queries);
    assert_eq!(loads(&tally, &now), [90.0, 30.0]);
    assert_eq!(loads(&tally, &with_override(&now, "i1", OverrideKind::Drain)), [120.0, 0.0]);
    let losses = forecast_losses(&now, &LossInputs { tally, ..LossInputs::default() });
    assert!(losses.regions.iter().all(|it| it.loads[0].after.round() == 120.0), "{losses:?}");
}

#[test]
fn queries_from_before_a_move_or_from_other_locations_count_once() {
    let moved = with_override(&nested(), "to-eu", OverrideKind::Drain);
    let tally = tally(&moved, &[("www", USA, 100), ("eu", USA, 60), ("us", GERMANY, 40)]);
    assert_eq!(loads(&tally, &moved), [0.0, 100.0]);
}

#[test]
fn loop_adds_no_load() {
    let state = nested();
    let tally = tally(&state, &[("ping", USA, 50), ("pong", USA, 50), ("us", USA, 10)]);
    assert_eq!(loads(&tally, &state), [0.0, 10.0]);
}
