use crate::bench::Bench;
use crate::command::SetGeneration;
use crate::feed::Serving;
use crate::history::{Revert, RevertTarget};
use crate::{Command, Generation, State};
use gslb_model::document;
use gslb_model::limits::APPLIED_MAX;
use gslb_test_traffic::TrafficFile;
use std::sync::Arc;

fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.region("fra").weight(100).value("limits", "{ connections = 500 }");
    file.pool("web").value("partial_weight", true);
    file.endpoint("f1", "fra").address("192.0.2.1");
    file.finish()
}

/// Returns whether pool `web` and the limit of region `fra` have the old meaning.
fn is_old(state: &State) -> (bool, bool) {
    (
        state.keeps_old_partial_weight(&"web".parse().unwrap()),
        state.counts_backend_connections(&"fra".parse().unwrap()),
    )
}

fn raise(bench: &mut Bench) {
    bench.done(Command::SetGeneration(SetGeneration { to: Generation::FLOOR }));
}

fn upgraded() -> Bench {
    let mut bench = Bench::new(Generation::FOURTEENTH, 1, &traffic_file());
    raise(&mut bench);
    bench
}

fn edited() -> String {
    traffic_file().replace("192.0.2.1", "192.0.2.2").replace("500", "600")
}

fn revert(bench: &mut Bench, to: RevertTarget) -> (bool, bool) {
    let revert = Revert { to, expect: None, reason: String::new(), overrules: false };
    bench.done(Command::Revert(revert));
    assert_eq!(State::decode(&bench.state.encode()).as_ref(), Ok(&bench.state));
    is_old(&bench.state)
}

fn undo_last(bench: &mut Bench) -> (bool, bool) {
    let last = bench.state.revision();
    revert(bench, RevertTarget::Undo(last))
}

#[test]
fn new_cluster_has_the_new_meanings() {
    let mut bench = Bench::empty(Generation::FIRST);
    raise(&mut bench);
    bench.put(&traffic_file());
    assert_eq!(is_old(&bench.state), (false, false));
}

#[test]
fn edit_below_generation_15_keeps_the_old_meanings() {
    let mut bench = Bench::new(Generation::FOURTEENTH, 1, &traffic_file());
    bench.put(&edited());
    let edit = bench.state.revision();
    assert_eq!(is_old(&Arc::new(bench.state.clone()).raised_copy()), (true, true));
    raise(&mut bench);
    assert_eq!(is_old(&bench.state), (true, true));
    assert_eq!(revert(&mut bench, RevertTarget::Undo(edit)), (true, true));
}

#[test]
fn only_an_edit_of_the_object_switches_its_meaning() {
    let mut bench = upgraded();
    let export = document::write(&bench.state.config);
    for unchanged in
        [&traffic_file(), &export, &traffic_file().replace("weight = 100", "weight = 50")]
    {
        bench.put(unchanged);
        assert_eq!(is_old(&bench.state), (true, true));
    }
    bench.put(&traffic_file().replace("500", "600"));
    assert_eq!(is_old(&bench.state), (true, false));
    bench.put(&traffic_file().replace("partial_weight = true", ""));
    bench.put(&traffic_file());
    assert_eq!(is_old(&bench.state), (false, false));
}

#[test]
fn undo_and_rollback_restore_the_earlier_meaning() {
    let mut bench = upgraded();
    let before = bench.state.revision();
    bench.put(&edited());
    let edit = bench.state.revision();
    assert_eq!(undo_last(&mut bench), (true, true));
    assert_eq!(undo_last(&mut bench), (false, false));
    assert_eq!(revert(&mut bench, RevertTarget::At(before)), (true, true));
    assert_eq!(revert(&mut bench, RevertTarget::At(edit)), (false, false));
    // The original file has the new meanings now, and an undo returns to those.
    bench.put(&traffic_file());
    bench.put(&edited());
    assert_eq!(undo_last(&mut bench), (false, false));
}

#[test]
fn switches_are_dropped_with_the_history() {
    let mut bench = upgraded();
    bench.put(&edited());
    for weight in 1..=APPLIED_MAX {
        assert_ne!(bench.state.legacy, Arc::default());
        bench.put(&edited().replace("weight = 100", &format!("weight = {}", 1 + weight % 2)));
    }
    assert_eq!(bench.state.legacy, Arc::default());
}

#[test]
fn backup_keeps_the_meanings() {
    let mut bench = upgraded();
    bench.state = State::decode(&bench.state.encode()).unwrap();
    assert_eq!(is_old(&bench.state), (true, true));
}

#[test]
fn feed_has_the_meanings() {
    let mut bench = upgraded();
    bench.put(&traffic_file().replace("192.0.2.1", "192.0.2.2"));
    let observer = Serving::from_state(&bench.state);
    assert_eq!(is_old(observer.state()), (false, true));
    assert_eq!(Serving::from_state(observer.state()), observer);
}

#[test]
fn finished_upgrade_ends_the_old_meanings_for_good() {
    let mut bench = upgraded();
    bench.put(&edited());
    let edit = bench.state.revision();
    bench.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
    assert_eq!(revert(&mut bench, RevertTarget::Undo(edit)), (false, false));

    let mut unedited = upgraded();
    unedited.done(Command::SetGeneration(SetGeneration { to: Generation::NEWEST }));
    assert_eq!(is_old(&unedited.state), (false, false));
    assert_eq!(is_old(Serving::from_state(&unedited.state).state()), (false, false));
}

#[test]
fn observer_without_the_meanings_in_its_feed_keeps_the_old_ones() {
    let config = Arc::clone(&upgraded().state.config);
    let served = Arc::new(State { config, ..State::default() }).raised_serving_copy();
    assert_eq!(is_old(&served), (true, true));
}
