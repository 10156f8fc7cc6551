//! Tests of the answers of pools with degraded endpoints. `tests/model` adds the filters.

use crate::compile::Group;
use crate::compile::pool_view::Kind;
use crate::compile::{AnswerSource, decision::class_answers::ClassAnswers};
use crate::demand::{Cells, spread};
use crate::outlook::Outlook;
use crate::tests::{set_health, state};
use geo::Place;
use gslb_state::{Degradation, Degraded, Health, State};
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

use Degradation::{Cooldown, FailedProbes, RequestErrors};

/// Returns a name that fails over from `fra` to `iad`, which have two endpoints each.
fn standby(filter: &str, iad: &str, cause: Degradation, degraded: &[&str]) -> State {
    let mut file = TrafficFile::default();
    file.region("fra");
    file.region("iad").raw(iad);
    file.monitor("m", "icmp");
    file.pool("web").monitor("m");
    for (id, n) in ["fra1", "fra2", "iad1", "iad2"].into_iter().zip(1..) {
        file.endpoint(id, &id[..3]).address(format!("192.0.2.{n}"));
    }
    file.policy("p").raw("all_down = \"servfail\"");
    file.filter("failover").strings("order", ["fra", "iad"]).raw(filter);
    file.name("www.g.example", "web").policy("p");
    let mut state = state(&file.finish());
    for id in degraded {
        let health =
            Health { degraded: Some(Degraded { cause, since_ms: 1 }), ..Health::new(true, 1) };
        Arc::make_mut(&mut state.health).agreed.insert(id.parse().unwrap(), health);
    }
    state
}

/// Returns the predicted share of each endpoint in per mille, and asserts that the decision table has the same shares.
fn shares(state: &State) -> [u32; 4] {
    let name = state.config.names.values().next().unwrap();
    let outlook = Outlook::for_group(state, Group::new(name, false)).unwrap();
    let ranks = outlook.ranks(&Place::default());
    let predicted = outlook.answer(&ranks, Kind::V4).endpoints;
    let served = ClassAnswers::new(&AnswerSource::for_name(state, name).unwrap(), &ranks.ranks)
        .address_shares();
    [1, 2, 3, 4].map(|n| {
        let own =
            predicted.iter().filter(|(it, _)| it.target.to_string() == format!("192.0.2.{n}"));
        let share: f64 = own.map(|(_, share)| share).sum();
        let real = served.get([192, 0, 2, n].as_slice()).copied().unwrap_or(0.0);
        assert!((share - real).abs() < 1e-3, "{predicted:?} {served:?}");
        (share * 1_000.0).round() as u32
    })
}

const FRA: &[&str] = &["fra1", "fra2"];

#[test]
fn degraded_endpoints_serve_only_if_no_healthy_one_can() {
    for (cause, degraded, down, expected) in [
        (FailedProbes, &["fra1"][..], &[][..], [0, 1_000, 0, 0]),
        (FailedProbes, FRA, &[], [0, 0, 500, 500]),
        (FailedProbes, &["fra1", "fra2", "iad1"], &[], [500, 500, 0, 0]),
        (FailedProbes, FRA, &["iad1", "iad2"], [500, 500, 0, 0]),
        (Cooldown, &["fra1", "fra2", "iad1"], &[], [0, 0, 0, 1_000]),
        (Cooldown, &["iad1", "iad2"], FRA, [0, 0, 500, 500]),
        // An endpoint on trial keeps 5 % of its traffic.
        (RequestErrors, FRA, &[], [25, 25, 475, 475]),
        (RequestErrors, &["fra1"], &[], [25, 975, 0, 0]),
    ] {
        let mut state = standby("", "", cause, degraded);
        set_health(&mut state, down, false);
        assert_eq!(shares(&state), expected, "{cause} of {degraded:?}, {down:?} down");
    }
}

#[test]
fn degradation_switches_no_name_with_manual_failback() {
    for cause in [Cooldown, FailedProbes, RequestErrors] {
        assert_eq!(shares(&standby("resume = \"manual\"", "", cause, FRA)), [500, 500, 0, 0]);
    }
    assert_eq!(
        shares(&standby("resume = \"manual\"", "", FailedProbes, &["fra1"])),
        [0, 1_000, 0, 0]
    );
}

#[test]
fn degraded_region_keeps_the_traffic_that_fits_nowhere_else() {
    let state = standby("", "capacity = 1\nclients_per_answer = 4", FailedProbes, FRA);
    let cells = Cells::uniform(&state);
    let shed = state.with_load_shedding(spread(&cells, &state, &Default::default()));
    let fits = (250.0 / cells.queries()) as u32;
    let [fra, _, iad, _] = shares(&shed).map(|share| share * 2);
    assert!(iad.abs_diff(fits) <= 2 && fra.abs_diff(1_000 - fits) <= 2, "{fra} {iad} {fits}");
}
