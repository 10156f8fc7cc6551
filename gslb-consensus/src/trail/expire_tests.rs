//! After expired records are deleted, the trail can still be verified, repaired and continued.

use super::gap_tests::{chain, fill, numbers, trail};
use super::tests::{entries, grow};
use super::verify::verify;
use super::writer::End;
use super::{Trail, read};
use gslb_state::audit_retention::Cutoff;
use gslb_state::{Audit, AuditEntry};
use std::fs;
use std::sync::Arc;

fn through(through: u64) -> Cutoff {
    Cutoff { through, ..Cutoff::default() }
}

/// Returns an age-based cutoff under which record `number` of [`chain`] is the newest expired record.
fn aged(number: u64) -> Cutoff {
    Cutoff { through: 0, before_ms: number + 10, by_age_through: 600 }
}

#[tokio::test(start_paused = true)]
async fn expired_records_are_deleted_and_the_chain_continues() {
    let (all, audit) = chain(1_600);
    // With an age-based cutoff, the newest expired record is kept as proof of the expiry. Records that the state still
    // holds are kept too.
    for (cutoff, first) in [(through(500), 501), (aged(500), 500), (aged(1_500), 601)] {
        for file_bytes in [3_000, 8 << 20] {
            let (dir, own) = trail(&all, file_bytes);
            own.delete_expired(cutoff).await.unwrap();
            let mut later = audit.clone();
            grow(&mut later, 3);
            own.append_for_test(&entries(&later));
            assert!(numbers(dir.path()).into_iter().eq(first..=1_603), "{cutoff:?}");
            let verdict = verify(dir.path(), &later, &cutoff, End::COMPLETE).unwrap();
            assert_eq!((verdict.broken, verdict.expired), (None, first - 1));
            assert_eq!(own.gaps(cutoff).await.unwrap(), []);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn few_expired_records_do_not_trigger_rewrite() {
    let (dir, own) = trail(&chain(100).0, 8 << 20);
    for (cutoff, first) in [(0, 1), (9, 1), (10, 11)] {
        own.delete_expired(through(cutoff)).await.unwrap();
        assert_eq!(numbers(dir.path())[0], first);
    }
}

#[tokio::test(start_paused = true)]
async fn excess_deletion_is_detected_and_repaired() {
    let (all, audit) = chain(1_600);
    let (_dir, other) = trail(&all, 50_000);
    for (cutoff, allowed) in [(through(500), 500), (aged(500), 499)] {
        let (dir, own) = trail(&all[allowed + 1..], 8 << 20);
        assert_eq!(verify(dir.path(), &audit, &cutoff, End::COMPLETE).unwrap().expired, 0);
        assert_eq!(fill(&own, &other, cutoff).await, 1, "expired records are not fetched");
        let verdict = verify(dir.path(), &audit, &cutoff, End::COMPLETE).unwrap();
        assert_eq!((verdict.broken, verdict.expired), (None, verdict.first - 1));
    }
}

#[tokio::test(start_paused = true)]
async fn backdated_record_cannot_justify_deletion() {
    let (mut all, audit) = chain(1_600);
    let mut forged = AuditEntry { at_ms: 0, ..AuditEntry::clone(&all[550]) };
    all[550] = Arc::new(forged.clone());
    let (dir, own) = trail(&all, 8 << 20);
    own.delete_expired(aged(500)).await.unwrap();
    let verdict = verify(dir.path(), &audit, &aged(500), End::COMPLETE).unwrap();
    assert_eq!((verdict.first, verdict.broken.unwrap().number), (500, 551));
    // If the forged record's hash is recomputed too, verification fails at the next record instead, which still links
    // to the original hash.
    forged.hash = forged.computed_hash();
    all[550] = Arc::new(forged);
    // A clock that was behind writes such a record too. The younger records before it stay.
    let (dir, own) = trail(&all, 8 << 20);
    own.delete_expired(aged(500)).await.unwrap();
    assert_eq!(numbers(dir.path())[0], 500);
    let (dir, _) = trail(&all[550..], 8 << 20);
    assert_eq!(
        verify(dir.path(), &audit, &aged(500), End::COMPLETE).unwrap().broken.unwrap().number,
        552
    );
}

#[tokio::test(start_paused = true)]
async fn new_or_returning_node_fetches_retained_records() {
    let (all, audit) = chain(1_600);
    for cutoff in [through(300), aged(301)] {
        let (_dir, other) = trail(&all, 8 << 20);
        other.delete_expired(cutoff).await.unwrap();
        for before_absence in [0, 50, 400] {
            let (dir, own) = trail(&[&all[..before_absence], &all[600..]].concat(), 8 << 20);
            assert_eq!(fill(&own, &other, cutoff).await, 1);
            assert_eq!(own.gaps(cutoff).await.unwrap(), []);
            own.delete_expired(cutoff).await.unwrap();
            assert!(numbers(dir.path()).into_iter().eq(301..=1_600), "{before_absence}");
            assert_eq!(verify(dir.path(), &audit, &cutoff, End::COMPLETE).unwrap().broken, None);
        }
    }
}

#[tokio::test(start_paused = true)]
async fn restore_fork_point_is_kept_until_restore_expires() {
    let (all, _) = chain(60);
    let mut restored = chain(20).1;
    for at_ms in 1_000..1_010 {
        restored.add(AuditEntry { history: 1, at_ms, ..AuditEntry::default() });
    }
    let stored: Vec<_> = all.iter().chain(restored.after(20)).cloned().collect();
    let (dir, own) = trail(&stored, 8 << 20);
    for (before_ms, first) in [(60, 20), (1_005, 25)] {
        own.delete_expired(Cutoff { before_ms, ..aged(0) }).await.unwrap();
        let verdict = Trail::verify_files(dir.path()).unwrap();
        assert_eq!((verdict.broken, verdict.first, verdict.last), (None, first, 30));
    }
}

#[test]
fn restore_moves_newer_files_aside() {
    let (all, _) = chain(1_300);
    let backup: Audit = chain(1_100).1;
    for (deleted, is_moved) in [(100, false), (101, true)] {
        let ((dir, _), aside) = (trail(&all[deleted..], 8 << 20), tempfile::tempdir().unwrap());
        let target = aside.path().join("audit");
        Trail::move_if_newer(dir.path(), &backup, &target).unwrap();
        assert_eq!(
            (read::files(&target).is_ok(), fs::exists(dir.path()).unwrap()),
            (is_moved, !is_moved)
        );
    }
}
