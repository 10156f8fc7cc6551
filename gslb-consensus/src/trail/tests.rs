//! Tests that audit records round-trip through the files, and that corruption is detected and located.

use super::read;
use super::writer::Writer;
use super::{Trail, verify};
use gslb_state::audit_retention::Cutoff;
use gslb_state::{Audit, AuditEntry, Caller, Proof, State};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use tempfile::TempDir;
use tokio::sync::watch;

/// Adds `records` audit records, as applying commands would.
pub(super) fn grow(audit: &mut Audit, records: u64) {
    for _ in 0..records {
        let index = audit.count + 10;
        let caller = Caller { proof: Proof::Token, certificate: String::new(), from: "::1".into() };
        let (actor, change) = ("ann".to_owned(), format!("change \"{index}\"\nü"));
        audit.add(AuditEntry { index, at_ms: index, actor, change, caller, ..Default::default() });
    }
}

pub(super) fn entries(audit: &Audit) -> Vec<Arc<AuditEntry>> {
    audit.entries.iter().cloned().collect()
}

pub(super) fn checked(dir: &Path, audit: &Audit) -> gslb_state::trail::TrailVerification {
    verify::verify(dir, audit, &Cutoff::default(), super::writer::End::COMPLETE).unwrap()
}

/// Writes a trail of `records` records, starting a new file after `file_bytes` bytes.
fn written(records: u64, file_bytes: u64) -> (TempDir, Audit) {
    let dir = tempfile::tempdir().unwrap();
    let mut audit = Audit::default();
    grow(&mut audit, records);
    let mut writer = Writer::open(dir.path().to_path_buf()).unwrap().with_files_of(file_bytes);
    writer.append(&entries(&audit)).unwrap();
    (dir, audit)
}

#[test]
fn records_round_trip_across_files() {
    let (dir, audit) = written(40, 2_000);
    let files = read::files(dir.path()).unwrap();
    assert!(files.len() > 3, "{files:?}");
    for (_, path) in &files {
        assert!(fs::metadata(path).unwrap().len() < 3_000, "{}", path.display());
    }
    let read = read::newest(dir.path(), 0, 1_000).unwrap();
    assert!(read.iter().eq(audit.entries.iter().map(|entry| &**entry)));
    assert_eq!(read::newest(dir.path(), 0, 3).unwrap().first().unwrap().number, 38);
    assert_eq!(read::newest(dir.path(), 47, 1_000).unwrap().first().unwrap().number, 38);
    let verdict = checked(dir.path(), &audit);
    assert_eq!((verdict.broken, verdict.records, verdict.first, verdict.last), (None, 40, 1, 40));
}

#[test]
fn first_record_of_an_app_starts_a_file_of_the_new_format() {
    let (dir, mut audit) = written(2, 1 << 20);
    for app in ["", "shop", "", "pay"] {
        audit.add(AuditEntry {
            index: audit.count + 10,
            app: app.parse().ok(),
            ..Default::default()
        });
    }
    Writer::open(dir.path().to_path_buf()).unwrap().append(&entries(&audit)).unwrap();
    let files = read::files(dir.path())
        .unwrap()
        .into_iter()
        .map(|(_, path)| fs::read_to_string(path).unwrap());
    let heads = Vec::from_iter(files.map(|text| {
        let (head, lines) = text.split_once('\n').unwrap();
        assert_eq!(super::line::head_for(lines.as_bytes()).trim_end(), head);
        (head.to_owned(), lines.lines().count())
    }));
    assert_eq!(
        heads,
        [(r#"{"gslb_audit":1}"#.to_owned(), 3), (r#"{"gslb_audit":2}"#.to_owned(), 3)]
    );
    assert_eq!(checked(dir.path(), &audit).broken, None);
}

#[test]
fn repeated_records_are_written_once() {
    let (dir, mut audit) = written(5, 1 << 20);
    for _ in 0..3 {
        let mut writer = Writer::open(dir.path().to_path_buf()).unwrap();
        grow(&mut audit, 2);
        writer.append(&entries(&audit)).unwrap();
        writer.append(&entries(&audit)).unwrap();
    }
    let verdict = checked(dir.path(), &audit);
    assert_eq!((verdict.broken, verdict.records, verdict.files), (None, 11, 1));
}

#[test]
fn truncated_line_is_rewritten() {
    let (dir, audit) = written(5, 1 << 20);
    let path = read::path(dir.path(), 1);
    let whole = fs::read(&path).unwrap();
    for length in 0..whole.len() {
        fs::write(&path, &whole[..length]).unwrap();
        let _ = fs::remove_file(read::path(dir.path(), 2));
        let mut writer = Writer::open(dir.path().to_path_buf()).unwrap();
        writer.append(&entries(&audit)).unwrap();
        let verdict = checked(dir.path(), &audit);
        assert_eq!((verdict.broken, verdict.records), (None, 5), "cut at {length}");
    }
}

#[test]
fn any_changed_byte_is_detected() {
    let (dir, audit) = written(3, 1 << 20);
    let path = read::path(dir.path(), 1);
    let good = fs::read(&path).unwrap();
    for at in 0..good.len() {
        let mut bad = good.clone();
        bad[at] ^= 1;
        fs::write(&path, &bad).unwrap();
        assert!(checked(dir.path(), &audit).broken.is_some(), "byte {at}");
    }
}

#[test]
fn first_broken_record_is_located() {
    let (dir, audit) = written(5, 1 << 20);
    let path = read::path(dir.path(), 1);
    let text = fs::read_to_string(&path).unwrap();
    fs::write(&path, text.replacen("change \\\"12", "change \\\"99", 1)).unwrap();
    let broken = checked(dir.path(), &audit).broken.unwrap();
    assert_eq!((broken.number, broken.why.as_str()), (3, "its content does not fit its hash"));
    assert!(broken.place.ends_with("00000001.jsonl, line 4"), "{}", broken.place);
}

#[test]
fn missing_record_or_file_is_detected() {
    let (dir, audit) = written(40, 2_000);
    let path = read::path(dir.path(), 2);
    let text = fs::read_to_string(&path).unwrap();
    let mut lines: Vec<&str> = text.lines().collect();
    lines.remove(2);
    fs::write(&path, lines.join("\n") + "\n").unwrap();
    let broken = checked(dir.path(), &audit).broken.unwrap();
    assert!(broken.why.contains("is missing"), "{broken:?}");
    fs::remove_file(&path).unwrap();
    let broken = checked(dir.path(), &audit).broken.unwrap();
    assert!(broken.why.contains("is missing"), "{broken:?}");
    assert!(broken.place.contains("00000003.jsonl, line 2"), "{broken:?}");
}

#[test]
fn mismatch_between_state_and_files_is_detected() {
    let (dir, audit) = written(5, 1 << 20);
    let mut more = audit.clone();
    grow(&mut more, 1);
    let broken = checked(dir.path(), &more).broken.unwrap();
    assert_eq!((broken.number, broken.place.as_str()), (6, "the state"));
    let mut other = Audit::default();
    grow(&mut other, 4);
    let forged = AuditEntry { actor: "eve".to_owned(), index: 14, ..AuditEntry::default() };
    other.add(forged);
    let broken = checked(dir.path(), &other).broken.unwrap();
    assert!(broken.number == 5 && broken.why.contains("different records"), "{broken:?}");
}

#[test]
fn restore_continues_from_earlier_record() {
    let (dir, audit) = written(5, 1 << 20);
    let mut restored = Audit::default();
    grow(&mut restored, 3);
    let entry = AuditEntry { history: 1, index: 2, ..AuditEntry::default() };
    restored.add(entry);
    let mut writer = Writer::open(dir.path().to_path_buf()).unwrap();
    writer.append(&entries(&restored)).unwrap();
    let verdict = checked(dir.path(), &restored);
    assert_eq!((verdict.broken, verdict.records, verdict.last), (None, 6, 4));
    let broken = checked(dir.path(), &audit).broken;
    assert!(
        broken.is_some(),
        "the state from before the restore has records that the files abandoned"
    );
}

#[test]
fn late_joiner_starts_at_oldest_record_in_state() {
    let (dir, audit) = written(1_200, 8 << 20);
    let verdict = checked(dir.path(), &audit);
    assert_eq!((verdict.broken, verdict.first, verdict.last), (None, 201, 1_200));
}

#[tokio::test(start_paused = true)]
async fn verify_waits_for_trail_to_catch_up() {
    let dir = tempfile::tempdir().unwrap();
    let trail = Trail::open(&dir.path().join("audit")).unwrap();
    let mut state = State::default();
    let states = watch::Sender::new(Arc::new(state.clone()));
    let following = tokio::spawn(trail.clone().follow(states.subscribe()));
    for _ in 0..20 {
        grow(Arc::make_mut(&mut state.audit), 3);
        states.send_replace(Arc::new(state.clone()));
    }
    let verdict = trail.verify(Arc::clone(&state.audit), Cutoff::default()).await.unwrap();
    assert_eq!((verdict.broken, verdict.records, verdict.in_state), (None, 60, 60));
    assert_eq!(trail.newest(0, 1).await.unwrap()[0].number, 60);
    drop(states);
    following.await.unwrap();
}

#[test]
fn records_are_written_after_disk_recovers() {
    let dir = tempfile::tempdir().unwrap();
    let audit_dir = dir.path().join("audit");
    let mut writer = Writer::open(audit_dir.clone()).unwrap();
    // Replace the directory with a file, so that writes fail even for root.
    fs::remove_dir(&audit_dir).unwrap();
    fs::write(&audit_dir, "").unwrap();
    let mut audit = Audit::default();
    grow(&mut audit, 2);
    for _ in 0..2 {
        assert!(writer.append(&entries(&audit)).is_err());
    }
    fs::remove_file(&audit_dir).unwrap();
    grow(&mut audit, 1);
    writer.append(&entries(&audit)).unwrap();
    let verdict = checked(&audit_dir, &audit);
    assert_eq!((verdict.broken, verdict.records), (None, 3));
}

#[tokio::test(start_paused = true)]
async fn records_that_the_node_could_not_write_yet_break_no_chain() {
    let dir = tempfile::tempdir().unwrap();
    let trail = Trail::open(dir.path()).unwrap();
    let mut audit = Audit::default();
    grow(&mut audit, 2);
    trail.append_for_test(&entries(&audit));
    grow(&mut audit, 3);
    let audit = Arc::new(audit);

    let verdict = trail.verify(Arc::clone(&audit), Cutoff::default()).await.unwrap();
    assert_eq!((verdict.broken, verdict.last, verdict.in_state), (None, 2, 5));

    // A record that was written and has disappeared is still an error.
    fs::remove_file(super::read::path(dir.path(), 1)).unwrap();
    let verdict = trail.verify(audit, Cutoff::default()).await.unwrap();
    assert_eq!(verdict.broken.unwrap().number, 1);
}
