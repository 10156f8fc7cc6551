//! Checks the validation and precedence of overrides, and that they expire by cluster time only.

use gslb_state::command::{ClearOverride, PassTime, SetOverride};
use gslb_state::{
    Command, EndpointState, Generation, OverrideKind, OverrideTarget, Reply, StateSource,
};
use gslb_test_model::states::{Fixture, traffic_file};
use std::assert_matches;

const HOUR_MS: u64 = 3_600_000;

fn set(target: OverrideTarget, kind: OverrideKind, for_ms: Option<u64>) -> Command {
    Command::SetOverride(SetOverride { target, kind, reason: "test".to_owned(), for_ms })
}

fn east() -> OverrideTarget {
    OverrideTarget::Region("east".parse().unwrap())
}

fn east_1() -> OverrideTarget {
    OverrideTarget::Endpoint("east-1".parse().unwrap())
}

fn state_of_east_1(fixture: &Fixture) -> (EndpointState, StateSource) {
    let (pool, endpoint) = fixture.state.config.endpoint(&"east-1".parse().unwrap()).unwrap();
    fixture.state.endpoint_state(pool, endpoint)
}

#[test]
fn override_expires_at_its_end_time() {
    let mut fixture = Fixture::new(0);
    fixture.apply_ok(set(east(), OverrideKind::Drain, Some(HOUR_MS)));
    let start = fixture.now_ms;
    for (now_ms, is_active) in
        [(start + HOUR_MS - 1, true), (start, true), (start + HOUR_MS, false), (start, false)]
    {
        fixture.now_ms = now_ms;
        fixture.apply_ok(Command::PassTime(PassTime {}));
        assert_eq!(
            fixture.state.overrides.contains_key(&east()),
            is_active,
            "at {}",
            now_ms - start
        );
    }
    assert_eq!(fixture.state.time_ms, start + HOUR_MS, "cluster time never goes back");
}

#[test]
fn force_down_beats_force_up_beats_probes() {
    let mut fixture = Fixture::new(0);
    fixture.state.generation = Generation::NEWEST;
    assert_eq!(state_of_east_1(&fixture), (EndpointState::Up, StateSource::NoVerdictYet));
    fixture.apply_ok(set(east(), OverrideKind::ForceDown, None));
    assert_eq!(state_of_east_1(&fixture), (EndpointState::ForcedDown, StateSource::RegionOverride));
    fixture.apply_ok(set(east_1(), OverrideKind::ForceUp, None));
    assert_eq!(state_of_east_1(&fixture), (EndpointState::ForcedDown, StateSource::RegionOverride));
    let clear_east = ClearOverride { target: east(), reason: String::new() };
    fixture.apply_ok(Command::ClearOverride(clear_east));
    assert_eq!(state_of_east_1(&fixture), (EndpointState::Up, StateSource::OwnOverride));
    let clear = ClearOverride { target: east_1(), reason: String::new() };
    fixture.apply_ok(Command::ClearOverride(clear.clone()));
    assert_eq!(state_of_east_1(&fixture), (EndpointState::Up, StateSource::NoVerdictYet));
    assert_matches!(fixture.apply(Command::ClearOverride(clear)), Reply::Refused { .. });
}

#[test]
fn invalid_overrides_are_refused() {
    let mut fixture = Fixture::new(0);
    fixture.apply_ok(set(east(), OverrideKind::Drain, Some(72 * HOUR_MS)));
    let no_reason = SetOverride {
        target: east(),
        kind: OverrideKind::Drain,
        reason: "  ".to_owned(),
        for_ms: Some(1),
    };
    for refused in [
        set(east_1(), OverrideKind::Drain, Some(72 * HOUR_MS + 1)),
        set(east_1(), OverrideKind::Drain, Some(0)),
        set(OverrideTarget::Region("north".parse().unwrap()), OverrideKind::Drain, None),
        Command::SetOverride(no_reason),
    ] {
        assert_matches!(fixture.apply(refused), Reply::Refused { .. });
    }
    assert_eq!(fixture.state.overrides.len(), 1);
}

#[test]
fn removing_an_endpoint_clears_its_override() {
    let mut fixture = Fixture::new(0);
    fixture.apply_ok(set(east_1(), OverrideKind::Drain, None));
    fixture.put_config(&traffic_file().replace("east-1", "east-2"));
    assert!(fixture.state.overrides.is_empty());
}
