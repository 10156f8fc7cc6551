//! Tests for the store and the serving reporter.

use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use super::*;
use crate::disk_watch::DiskWatch;
use gslb_model::limits::EMERGENCY_HELD_MAX;
use gslb_state::command::{PutConfig, SetOverride};
use gslb_state::emergency::{CommitEmergency, EmergencyChange, EmergencyView, Outcome, Submission};
use gslb_state::{Command, Envelope, Generation, OverrideKind, OverrideTarget, ServedState, State};
use gslb_test_traffic::TrafficFile;

const NOW_MS: u64 = 1_800_000_000_000;
const HOUR_MS: u64 = 3_600_000;

fn committed() -> Arc<State> {
    let mut file = TrafficFile::default();
    file.region("fra");
    let config = gslb_model::document::read(&file.finish(), None, &|_| Err(String::new())).unwrap();
    let state = State { generation: Generation::NEWEST, time_ms: NOW_MS, ..State::default() };
    Arc::new(state.dry_run(Command::PutConfig(PutConfig::new(Arc::new(config)))).unwrap())
}

/// Returns a drain for one hour that `node` accepted at `stamp_ms`.
fn drain(node: u64, stamp_ms: u64) -> Arc<EmergencyChange> {
    let (target, kind) = (OverrideTarget::Region("fra".parse().unwrap()), OverrideKind::Drain);
    let set = SetOverride { target, kind, reason: "test".to_owned(), for_ms: Some(HOUR_MS) };
    let (actor, proposal) = ("ann".to_owned(), Command::SetOverride(set).into());
    let submission = Submission {
        envelope: &Envelope { client: 1, seq: 1, actor, caller: None, stamp_ms, proposal },
        node,
        node_name: "n",
        own_verdicts: &Default::default(),
        recent_requests: &[],
    };
    Arc::new(EmergencyView::new(&committed(), [], stamp_ms).accept(submission).unwrap())
}

fn open(dir: &Path) -> EmergencyStore {
    EmergencyStore::open(dir, DiskWatch::default(), "cluster", NOW_MS)
}

async fn receive(store: &EmergencyStore, change: Arc<EmergencyChange>) {
    store.add_received(vec![change], &committed(), NOW_MS, NOW_MS);
    store.save().await;
}

fn held(store: &EmergencyStore) -> Vec<Arc<EmergencyChange>> {
    store.held().iter().cloned().collect()
}

#[tokio::test(start_paused = true)]
async fn damaged_or_foreign_file_is_set_aside_and_reported() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("emergency/changes");
    receive(&open(dir.path()), drain(1, NOW_MS)).await;
    assert_eq!(held(&open(dir.path())), [drain(1, NOW_MS)]);
    let good = fs::read(&path).unwrap();
    let flipped = |at: usize| {
        let mut bytes = good.clone();
        bytes[at] ^= 4;
        ("cluster", bytes)
    };
    let cut = |len: usize| ("cluster", good[..len].to_vec());
    let last = good.len() - 1;
    for (cluster, bytes) in [flipped(0), flipped(last), cut(0), cut(last), ("other", good.clone())]
    {
        fs::write(&path, &bytes).unwrap();
        let store = EmergencyStore::open(dir.path(), DiskWatch::default(), cluster, NOW_MS);
        assert!(store.held().is_empty());
        assert!(store.file_error().unwrap().contains("changes.damaged"));
        assert_eq!(fs::read(path.with_extension("damaged")).unwrap(), bytes);
        fs::remove_file(path.with_extension("damaged")).unwrap();
        assert_eq!(store.file_error(), None);
    }
}

#[tokio::test(start_paused = true)]
async fn change_is_served_despite_a_failed_write_and_stored_later() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    fs::write(dir.path().join("emergency"), "a file in place of the directory").unwrap();
    let state = ServedState::without_additions(committed());
    let plan = EmergencyPlan { change: drain(1, NOW_MS), before: state.clone(), after: state };
    store.add_own(NOW_MS, || Ok(plan)).unwrap();
    receive(&store, drain(2, NOW_MS)).await;
    assert!(!store.save().await && store.file_error().unwrap().contains("cannot write"));
    let both = vec![drain(1, NOW_MS), drain(2, NOW_MS)];
    assert_eq!(held(&store), both);
    fs::remove_file(dir.path().join("emergency")).unwrap();
    assert!(store.save().await);
    assert_eq!((store.file_error(), held(&open(dir.path()))), (None, both));
}

#[test]
fn received_change_keeps_its_remaining_time_under_any_clock() {
    for sender_ms in [NOW_MS - 48 * HOUR_MS, NOW_MS, NOW_MS + 48 * HOUR_MS] {
        let dir = tempfile::tempdir().unwrap();
        let (store, state) = (open(dir.path()), committed());
        store.add_received(vec![drain(1, sender_ms - 60_000)], &state, sender_ms, NOW_MS);
        let expires_ms = NOW_MS - 60_000 + HOUR_MS;
        for (now_ms, expected) in
            [(expires_ms - 1, Outcome::Applied), (expires_ms, Outcome::Expired)]
        {
            store.maintain(&state, now_ms, |_| true);
            assert_eq!(store.held().view(&state).changes[0].outcome, expected);
        }
    }
}

#[test]
fn clock_that_is_set_back_does_not_extend_a_change() {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path());
    store.add_received(vec![drain(1, NOW_MS)], &committed(), NOW_MS, NOW_MS);
    store.maintain(&committed(), NOW_MS - 48 * HOUR_MS, |_| true);
    assert_eq!(held(&store)[0].expires_ms(), Some(NOW_MS - 47 * HOUR_MS));
}

#[test]
fn clock_that_is_set_back_does_not_revive_a_change() {
    let dir = tempfile::tempdir().unwrap();
    let (store, state) = (open(dir.path()), committed());
    store.add_received(vec![drain(1, NOW_MS)], &state, NOW_MS, NOW_MS);
    for now_ms in [NOW_MS + HOUR_MS, NOW_MS - 48 * HOUR_MS] {
        store.maintain(&state, now_ms, |_| true);
        assert_eq!(store.held().view(&state).changes[0].outcome, Outcome::Expired);
    }
}

/// Returns a state in which `change` was committed at [`NOW_MS`].
fn with_commit(change: &EmergencyChange) -> Arc<State> {
    let commit = CommitEmergency { change: Box::new(change.clone()) };
    Arc::new(committed().dry_run(Command::CommitEmergency(commit)).unwrap())
}

#[test]
fn commit_leaves_no_gap_on_a_node_whose_clock_is_ahead() {
    let (dir, ahead_ms) = (tempfile::tempdir().unwrap(), NOW_MS + 48 * HOUR_MS);
    let (store, change) = (open(dir.path()), drain(1, ahead_ms));
    let state = with_commit(&change);
    store.add_received(vec![change], &committed(), ahead_ms, ahead_ms);
    for (elapsed_ms, overrides) in [(0, 1), (HOUR_MS - 1, 1), (HOUR_MS, 0)] {
        store.maintain(&state, ahead_ms + elapsed_ms, |_| true);
        assert_eq!(store.held().view(&state).state.overrides.len(), overrides, "{elapsed_ms} ms");
    }
}

#[test]
fn committed_change_is_served_once_the_clock_is_corrected() {
    let dir = tempfile::tempdir().unwrap();
    let store =
        EmergencyStore::open(dir.path(), DiskWatch::default(), "cluster", NOW_MS + 48 * HOUR_MS);
    let state = with_commit(&drain(1, NOW_MS));
    store.maintain(&state, NOW_MS, |_| false);
    assert_eq!(store.held().view(&state).state.overrides.len(), 1);
}

#[test]
fn number_of_held_changes_is_limited() {
    let dir = tempfile::tempdir().unwrap();
    let (store, first) = (open(dir.path()), drain(0, NOW_MS));
    let from_node = |node: usize| {
        let mut change = Arc::clone(&first);
        Arc::make_mut(&mut change).id.node = node as u64;
        change
    };
    let offered = (0..=EMERGENCY_HELD_MAX).map(from_node).collect();
    store.add_received(offered, &committed(), NOW_MS, NOW_MS);
    assert_eq!(held(&store).len(), EMERGENCY_HELD_MAX);
}

#[tokio::test(start_paused = true)]
async fn change_is_removed_a_minute_after_it_was_last_needed() {
    let dir = tempfile::tempdir().unwrap();
    let (store, state) = (open(dir.path()), committed());
    receive(&store, drain(1, NOW_MS)).await;
    for (seconds, is_needed, is_kept) in
        [(0, true, true), (900, true, true), (59, false, true), (1, false, false)]
    {
        tokio::time::advance(Duration::from_secs(seconds)).await;
        store.maintain(&state, NOW_MS, |_| is_needed);
        store.save().await;
        assert_eq!(held(&open(dir.path())).len(), usize::from(is_kept), "after {seconds} s");
    }
}

#[test]
fn node_serves_a_change_only_while_it_answers_with_it() {
    let (reporter, change, state) = (ServingReporter::default(), drain(1, NOW_MS), committed());
    let serve = |state: &Arc<State>, now_ms| {
        reporter.set_served(Arc::new(EmergencyView::new(state, [&change], now_ms)));
    };
    let is_serving = || reporter.delivery(change.id).map(|it| it == Delivery::Serving);
    assert_eq!(is_serving(), None);
    serve(&state, NOW_MS + HOUR_MS);
    assert_eq!(is_serving(), Some(false));
    serve(&state, NOW_MS);
    assert_eq!(is_serving(), Some(true));
    for set in [ServingReporter::set_closed, ServingReporter::set_servfail] {
        set(&reporter, true);
        assert_eq!(is_serving(), Some(false));
        set(&reporter, false);
    }
    serve(&with_commit(&change), NOW_MS);
    assert_eq!(is_serving(), Some(true));
}
