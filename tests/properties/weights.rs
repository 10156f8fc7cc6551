//! Checks how weights set at runtime interact with the weights in the traffic file.

use gslb_state::command::SetWeight;
use gslb_state::{Command, RefusalCode, Reply};
use gslb_test_model::states::{Fixture, traffic_file};

fn set(region: &str, pool: Option<&str>, weight: Option<u16>) -> Command {
    Command::SetWeight(SetWeight {
        region: region.parse().unwrap(),
        pool: pool.map(|p| p.parse().unwrap()),
        weight,
        reason: "test".to_owned(),
        dial: false,
        limit: None,
        app: None,
        earlier: Vec::new(),
    })
}

fn weights(fixture: &Fixture) -> (u16, u16) {
    let pool = "web".parse().unwrap();
    let weight = |region: &str| fixture.state.weight(&pool, &region.parse().unwrap());
    (weight("east"), weight("west"))
}

#[test]
fn runtime_weight_lasts_until_file_changes_it() {
    let mut fixture = Fixture::new(0);
    assert_eq!(weights(&fixture), (100, 50));
    fixture.apply_ok(set("east", None, Some(7)));
    assert_eq!(weights(&fixture), (7, 50));
    fixture.put_config(&traffic_file());
    assert_eq!(weights(&fixture), (7, 50), "the same file again");
    fixture.put_config(&traffic_file().replace("weight = 50", "weight = 60"));
    assert_eq!(weights(&fixture), (7, 60), "the other region's weight changed");
    fixture.put_config(&traffic_file().replace("weight = 100", "weight = 90"));
    assert_eq!(weights(&fixture), (90, 50), "a changed file weight replaces the runtime weight");
    fixture.put_config(&traffic_file());
    assert_eq!(weights(&fixture), (100, 50), "a replaced runtime weight does not return");
}

#[test]
fn pool_weight_takes_precedence_until_cleared() {
    let mut fixture = Fixture::new(0);
    fixture.apply_ok(set("east", None, Some(7)));
    fixture.apply_ok(set("east", Some("web"), Some(0)));
    assert_eq!(weights(&fixture), (0, 50));
    fixture.apply_ok(set("east", Some("web"), None));
    assert_eq!(weights(&fixture), (7, 50));
    fixture.apply_ok(set("east", None, None));
    assert_eq!(weights(&fixture), (100, 50));
}

#[test]
fn invalid_weights_are_refused() {
    let mut fixture = Fixture::new(0);
    fixture.apply_ok(set("east", None, Some(1000)));
    for (command, expected) in [
        (set("east", None, Some(1001)), RefusalCode::Invalid),
        (set("north", None, Some(1)), RefusalCode::NotFound),
        (set("east", Some("mail"), Some(1)), RefusalCode::NotFound),
    ] {
        let before = fixture.state.weights.clone();
        match fixture.apply(command) {
            Reply::Refused { code, .. } => assert_eq!(code, expected),
            done @ Reply::Done { .. } => panic!("{done:?}"),
        }
        assert_eq!(fixture.state.weights, before);
    }
}
