//! Tests for the checks of the accepting node, and for the overlay.

use super::*;
use crate::bench::{self, drill, overriding, rule, user};
use crate::command::PassTime;
use crate::{Grant, Role};
use gslb_model::limits::{EMERGENCY_CHANGES_MAX, EMERGENCY_MS_MAX};

#[test]
fn change_needs_a_reason_and_an_expiry_of_at_most_a_day() {
    let mut node = CutOff::new(&majority(), 3);
    let permanent = set_override(region("fra"), OverrideKind::Drain, None);
    for command in [permanent, drain_for("fra", 0), drain_for("fra", EMERGENCY_MS_MAX + 1)] {
        node.refuses(command, RefusalCode::Invalid, "an expiry of at most 24h");
    }
    let Command::SetWeight(set) = weigh("fra", Some(5)) else { unreachable!() };
    let lasting = Command::SetWeight(SetWeight { limit: None, ..set });
    node.refuses(lasting, RefusalCode::Invalid, "an expiry of at most 24h");
    node.refuses(Command::PassTime(PassTime {}), RefusalCode::Invalid, "only for drain");
    node.refuses(drain("lax"), RefusalCode::NotFound, "there is no region lax");
    node.refuses(clear(region("fra")), RefusalCode::NotFound, "there is no override");
    node.submit(drain_for("fra", EMERGENCY_MS_MAX));
    node.refuses(bench::clear(region("fra")), RefusalCode::Invalid, "needs a reason");
    assert_eq!(node.submit(clear(region("fra"))).expires_ms(), None);
    assert_eq!(node.submit(weigh("fra", None)).expires_ms(), None);
}

#[test]
fn change_needs_the_usual_role() {
    let mut majority = majority();
    let regions = ["fra".parse().unwrap()].into();
    majority.done(user("bob", Grant { regions, ..Grant::new(Role::Operator) }));
    let mut node = CutOff { author: ("bob", Proof::UserCertificate), ..CutOff::new(&majority, 3) };
    node.refuses(drain("iad"), RefusalCode::Forbidden, "region iad is outside");
    node.refuses(overriding("x", drain("fra")), RefusalCode::Forbidden, "the role admin");
    node.submit(drain("fra"));
    node.author.0 = "nobody";
    node.refuses(clear(region("fra")), RefusalCode::Forbidden, "has no role");
}

#[test]
fn safety_rules_count_earlier_emergency_changes() {
    let mut majority = majority();
    majority.done(rule("two", Some("at-least 2 of fra,iad,sin")));
    let mut node = CutOff::new(&majority, 3);
    node.submit(drain("fra"));
    node.refuses(drain("iad"), RefusalCode::SafetyRule, "safety rule two");
    node.submit(overriding("test", drain("iad")));
    node.submit(overriding("test", drain("sin")));
    assert_eq!(node.outcomes(), [Outcome::Applied; 3]);
    for change in &node.changes {
        assert_eq!(commit(&mut majority, change), Outcome::Applied);
    }
}

#[test]
fn freeze_follows_the_clock_of_the_node() {
    let mut majority = majority();
    majority.done(rule("night", Some("freeze 5000/9000")));
    let mut node = CutOff { now_ms: 5_000, ..CutOff::new(&majority, 3) };
    node.refuses(drain("fra"), RefusalCode::SafetyRule, "frozen");
    node.now_ms = 9_000;
    node.submit(drain("fra"));
}

#[test]
fn own_probes_protect_the_last_working_region() {
    let mut node = CutOff::new(&majority(), 3);
    let verdict = |id: &str| {
        (Subject { endpoint: id.parse().unwrap(), address: None }, id.starts_with("sin"))
    };
    node.own_verdicts = ALL.map(verdict).into();
    node.refuses(
        drain("sin"),
        RefusalCode::SafetyRule,
        "own probes, pool web would have no region",
    );
    node.submit(drain("fra"));
    node.submit(overriding("test", drain("sin")));
}

#[test]
fn failing_own_probes_do_not_replace_the_committed_health() {
    let mut majority = majority();
    majority.vote(1, false, &ALL[..4]);
    let mut node = CutOff::new(&majority, 3);
    let down = |id: &str| (Subject { endpoint: id.parse().unwrap(), address: None }, false);
    node.own_verdicts = ALL.map(down).into();
    node.refuses(drain("sin"), RefusalCode::SafetyRule, "pool web would have no region");
}

#[test]
fn committed_override_stays_clearable_after_its_expiry() {
    let mut majority = majority();
    majority.done(drain("fra"));
    let mut node = CutOff { now_ms: 2 * HOUR_MS, ..CutOff::new(&majority, 3) };
    node.submit(clear(region("fra")));
    assert!(node.view().state.overrides.is_empty());
}

#[test]
fn safety_override_ends_a_drill_that_has_no_leader() {
    let mut majority = majority();
    majority.done(Command::StartDrill(drill("fra")));
    majority.pass(4_000);
    let mut node = CutOff::new(&majority, 3);
    let force_up = set_override(region("fra"), OverrideKind::ForceUp, HOUR_MS);
    node.refuses(force_up.clone(), RefusalCode::Drill, "is running");
    let change = node.submit(overriding("test", force_up));
    assert!(node.view().state.drills.running.is_empty());
    assert_eq!(commit(&mut majority, &change), Outcome::Applied);
    assert!(majority.state.drills.running.is_empty());
}

#[test]
fn changes_expire_without_a_leader_and_can_be_renewed() {
    let mut majority = majority();
    majority.done(bench::weigh("iad", 70));
    let mut node = CutOff::new(&majority, 3);
    node.submit(drain("fra"));
    node.submit(weigh("iad", Some(10)));
    let first_expiry_ms = node.now_ms + HOUR_MS;
    node.now_ms = first_expiry_ms - 1;
    assert_eq!(node.view().next_update_ms(node.now_ms), Some(first_expiry_ms));
    assert_eq!(weight(&node.view().state, "iad"), 10);
    node.submit(drain("fra"));
    node.now_ms = first_expiry_ms;
    let view = node.view();
    assert_eq!(overrides(&view.state), ["drain region fra"]);
    assert_eq!(weight(&view.state, "iad"), 70);
    assert_eq!(node.outcomes(), [Outcome::Expired, Outcome::Expired, Outcome::Applied]);
    node.now_ms += HOUR_MS;
    assert!(node.view().state.overrides.is_empty());
    assert_eq!(node.view().next_update_ms(node.now_ms), None);
}

#[test]
fn overlay_keeps_the_revision_and_shares_the_structure() {
    let mut node = CutOff::new(&majority(), 3);
    assert!(Arc::ptr_eq(&node.view().state, &node.committed));
    node.now_ms += 5_000;
    node.submit(drain_addresses("192.0.2.8/29"));
    let state = node.view().state;
    assert_eq!(overrides(&state), ["drain endpoint fra-1", "drain endpoint fra-2"]);
    assert!(Arc::ptr_eq(&state.config, &node.committed.config));
    assert_eq!(state.revision(), node.committed.revision());
    assert_eq!(state.time_ms, node.committed.time_ms);
    node.submit(by_address("192.0.2.11", AddressAction::Clear));
    assert_eq!(overrides(&node.view().state), ["drain endpoint fra-2"]);
    assert_eq!(node.outcomes(), [Outcome::Applied; 2]);
}

#[test]
fn number_of_uncommitted_changes_is_limited() {
    let mut node = CutOff::new(&majority(), 3);
    for _ in 0..EMERGENCY_CHANGES_MAX {
        node.submit(drain("fra"));
    }
    node.refuses(drain("fra"), RefusalCode::Limit, "cluster take-over");
}

#[test]
fn id_round_trips_through_text() {
    let id = EmergencyId { at_ms: 1_767_225_600_000, node: 3 };
    assert_eq!(gslb_model::moment::format_timestamps(&id.to_string()).parse(), Ok(id));
    for text in ["", "3", "1-", "-3", "1-2-3", "a-b"] {
        assert!(text.parse::<EmergencyId>().is_err(), "{text}");
    }
}
