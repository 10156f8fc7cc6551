//! Tests that corruption of any byte in a data directory is detected and attributed to the right file.

use std::fs;
use std::path::{Path, PathBuf};

use openraft::storage::{RaftLogStorage, RaftLogStorageExt};
use tempfile::TempDir;

use super::verify::verify_log_bytes;
use crate::raft::disk::log::{DataDir, LogStore, Verdict, verify_data};
use crate::raft::disk::snapshots::SnapshotDir;
use crate::raft::disk::tests::{entry, identity, log_id, stopwatch, vote};
use crate::raft::types::SnapshotMeta;
use gslb_identity::{Authority, Identity};
use gslb_state::State;

/// Returns the number of positions to corrupt in each file. Set `GSLB_DAMAGE_POSITIONS=10000` to test more.
fn positions() -> usize {
    let given = std::env::var("GSLB_DAMAGE_POSITIONS").ok().and_then(|text| text.parse().ok());
    given.unwrap_or(300)
}

/// A seeded multiplicative (Lehmer) pseudo-random number generator.
struct Rng(u128);

impl Rng {
    fn below(&mut self, limit: usize) -> usize {
        self.0 = self.0.wrapping_mul(0xda94_2042_e4dd_58b5) | 1;
        (self.0 >> 64) as usize % limit
    }
}

/// Creates a cleanly closed data directory for node 1, with votes, log entries and snapshots.
async fn populated_data_dir() -> (TempDir, PathBuf, Identity) {
    let dir = tempfile::tempdir().unwrap();
    let data = dir.path().join("data");
    let node_identity = identity(dir.path(), &Authority::create("test").unwrap(), 1);
    let data_dir = DataDir::open(&data, &node_identity).unwrap();
    let mut store = LogStore::open(&data_dir, &stopwatch()).unwrap();
    store.save_vote(&vote(1)).await.unwrap();
    store.blocking_append((0..60).map(|index| entry(1, index))).await.unwrap();
    let snapshots = SnapshotDir::open(data_dir.snapshots()).unwrap();
    for index in [10, 20] {
        let meta = SnapshotMeta { last_log_id: Some(log_id(1, index)), ..SnapshotMeta::default() };
        snapshots.write(&meta, &State { index, ..State::default() }).unwrap();
    }
    store.purge(log_id(1, 12)).await.unwrap();
    store.save_vote(&vote(3)).await.unwrap();
    store.blocking_append([entry(3, 60)]).await.unwrap();
    store.close();
    (dir, data, node_identity)
}

/// Returns a copy of the bytes with one random corruption, and a description of that corruption.
fn damaged(good: &[u8], rng: &mut Rng) -> (Vec<u8>, String) {
    let at = rng.below(good.len());
    let mut bad = good.to_vec();
    match rng.below(4) {
        0 => {
            bad.truncate(at);
            (bad, format!("cut at {at}"))
        }
        1 => {
            let end = (at + 1 + rng.below(4_096)).min(good.len());
            bad[at..end].fill(0);
            (bad, format!("zeros from {at} to {end}"))
        }
        2 => {
            bad[at] = bad[at].wrapping_add(1 + rng.below(255) as u8);
            (bad, format!("byte {at}"))
        }
        _ => {
            let bit = rng.below(8);
            bad[at] ^= 1 << bit;
            (bad, format!("bit {bit} of byte {at}"))
        }
    }
}

#[tokio::test(start_paused = true)]
async fn corrupt_log_is_rejected_or_reads_unchanged() {
    let (_dir, data, _) = populated_data_dir().await;
    let good = fs::read(data.join("log.redb")).unwrap();
    let whole = verify_log_bytes(&good, None).unwrap();
    let mut rng = Rng(7);
    let mut found = 0;
    // Flip each bit of the header, then corrupt random positions, most of which fall in unused pages.
    let header = (0..320 * 8).map(|bit| {
        let mut bad = good.clone();
        bad[bit / 8] ^= 1 << (bit % 8);
        (bad, format!("bit {} of byte {}", bit % 8, bit / 8))
    });
    let header = header.step_by(if positions() < 10_000 { 3 } else { 1 });
    let anywhere = (0..positions()).map(|_| damaged(&good, &mut rng));
    for (bad, damage) in header.collect::<Vec<_>>().into_iter().chain(anywhere) {
        match verify_log_bytes(&bad, None) {
            Ok(read) => assert_eq!(read, whole, "{damage}"),
            Err(_) => found += 1,
        }
    }
    assert!(found > 50, "{found}");
}

#[tokio::test(start_paused = true)]
async fn corrupt_small_file_is_detected_and_named() {
    let (_dir, data, _) = populated_data_dir().await;
    let report = verify_data(&data).unwrap();
    assert!(!report.has(Verdict::Damaged) && !report.has(Verdict::Foreign), "{report:?}");
    let names: Vec<String> = report.files.iter().map(|file| file.file.clone()).collect();
    assert_eq!(names.len(), 4, "{report:?}");
    let log = fs::read(data.join("log.redb")).unwrap();
    // Remove the log to keep this test fast. A separate test covers the log.
    fs::remove_file(data.join("log.redb")).unwrap();
    let mut rng = Rng(11);
    for name in names.iter().filter(|name| *name != "log.redb") {
        let good = fs::read(data.join(name)).unwrap();
        for _ in 0..positions() {
            let (bad, damage) = damaged(&good, &mut rng);
            if bad == good {
                continue;
            }
            fs::write(data.join(name), &bad).unwrap();
            let report = verify_data(&data).unwrap();
            let of_file = report.files.iter().find(|file| file.file == *name).unwrap();
            assert_eq!(of_file.verdict, Verdict::Damaged, "{name}: {damage}");
        }
        fs::write(data.join(name), good).unwrap();
    }
    fs::write(data.join("log.redb"), log).unwrap();
    assert!(!verify_data(&data).unwrap().has(Verdict::Damaged));
}

#[tokio::test(start_paused = true)]
async fn verify_reports_missing_and_foreign_files_without_writing() {
    let (_dir, data, _) = populated_data_dir().await;
    let verdicts = || -> Vec<(String, Verdict)> {
        let files = verify_data(&data).unwrap().files.into_iter();
        files.filter(|f| f.verdict != Verdict::Good).map(|f| (f.file, f.verdict)).collect()
    };
    let one = |name: &str, verdict| vec![(name.to_owned(), verdict)];
    fs::write(data.join("notes.txt"), "x").unwrap();
    assert_eq!(verdicts(), one("notes.txt", Verdict::Foreign));
    fs::remove_file(data.join("notes.txt")).unwrap();

    for name in ["data.toml", "log.redb"] {
        let good = fs::read(data.join(name)).unwrap();
        fs::remove_file(data.join(name)).unwrap();
        assert_eq!(verdicts(), one(name, Verdict::Damaged));
        fs::write(data.join(name), good).unwrap();
    }
    // Deleting the newest snapshot is reported as damage, because the older snapshot does not cover the purged log
    // entries.
    let newest = data.join("snapshots").join(format!("{:020}-{:020}-1.snp", 20, 1));
    let good = fs::read(&newest).unwrap();
    fs::remove_file(&newest).unwrap();
    assert_eq!(verdicts(), one("snapshots", Verdict::Damaged));
    // Put a snapshot with a different index under the newest snapshot's name.
    let other = data.join("snapshots").join(format!("{:020}-{:020}-1.snp", 10, 1));
    fs::copy(&other, &newest).unwrap();
    assert_eq!(verdicts().len(), 2, "{:?}", verdicts());
    fs::write(&newest, good).unwrap();

    let files = |dir: &Path| -> Vec<(String, Vec<u8>)> {
        let entries = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path());
        let files = entries.filter(|path| path.is_file());
        files.map(|path| (path.display().to_string(), fs::read(&path).unwrap())).collect()
    };
    let before = (files(&data), files(&data.join("snapshots")));
    assert_eq!(verdicts(), []);
    assert!((files(&data), files(&data.join("snapshots"))) == before, "something was written");
}

#[tokio::test(start_paused = true)]
async fn verify_skips_log_of_running_node() {
    let (_dir, data, node_identity) = populated_data_dir().await;
    let data_dir = DataDir::open(&data, &node_identity).unwrap();
    let report = verify_data(&data).unwrap();
    let log = report.files.iter().find(|file| file.file == "log.redb").unwrap();
    assert_eq!(log.verdict, Verdict::Unchecked);
    assert!(log.says.contains("stop the node to check it again"), "{log:?}");
    drop(data_dir);
    assert!(!verify_data(&data).unwrap().has(Verdict::Unchecked));
}

#[tokio::test(start_paused = true)]
async fn interrupted_first_start_is_retried() {
    let whole = tempfile::tempdir().unwrap();
    let node_identity = identity(whole.path(), &Authority::create("test").unwrap(), 1);
    LogStore::open(
        &DataDir::open(&whole.path().join("data"), &node_identity).unwrap(),
        &stopwatch(),
    )
    .unwrap()
    .close();
    let log = fs::read(whole.path().join("data/log.redb")).unwrap();
    let unnamed = [0, 1, 9, 64, 320, 4_096, log.len() / 2, log.len() - 1, log.len()];
    let unnamed = unnamed.map(|cut| (Some(&log[..cut]), None));
    // Also test a log that already has its final name but no `data.toml`, with and without a leftover temporary file.
    let named = [(None, Some(&log)), (Some(&log[..64]), Some(&log))];
    for (number, (part, named)) in unnamed.into_iter().chain(named).enumerate() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        fs::create_dir(&data).unwrap();
        if let Some(bytes) = part {
            fs::write(data.join("log.redb.tmp"), bytes).unwrap();
        }
        if let Some(bytes) = named {
            fs::write(data.join("log.redb"), bytes).unwrap();
        }
        for term in [1, 2] {
            let data_dir = DataDir::open(&data, &node_identity).unwrap();
            let opened = LogStore::open(&data_dir, &stopwatch());
            let mut store = opened.unwrap_or_else(|error| panic!("{number}, {term}: {error}"));
            store.save_vote(&vote(term)).await.unwrap();
            store.close();
        }
        let report = verify_data(&data).unwrap();
        assert!(!report.has(Verdict::Damaged), "{number}: {report:?}");
    }
}

#[test]
fn new_log_is_renamed_only_when_complete() {
    let dir = tempfile::tempdir().unwrap();
    let node_identity = identity(dir.path(), &Authority::create("test").unwrap(), 1);
    let data = dir.path().join("data");
    // Block the temporary path of the log with a directory, so that creating the log fails.
    fs::create_dir_all(data.join("log.redb.tmp")).unwrap();
    let data_dir = DataDir::open(&data, &node_identity).unwrap();
    let refused = LogStore::open(&data_dir, &stopwatch()).err().unwrap().to_string();
    assert!(refused.contains("log.redb.tmp"), "{refused}");
    assert!(!data.join("log.redb").exists() && !data.join("data.toml").exists());
    fs::remove_dir(data.join("log.redb.tmp")).unwrap();
    LogStore::open(&data_dir, &stopwatch()).unwrap().close();
    assert!(data.join("log.redb").exists() && data.join("data.toml").exists());
}
