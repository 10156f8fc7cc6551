//! Tests the log, snapshots and state machine together, with openraft's storage suite and with disk corruption.

use std::assert_matches;
use std::io;
use std::path::Path;
use std::sync::Arc;

use openraft::storage::{RaftLogReader, RaftLogStorage, RaftLogStorageExt, RaftStateMachine};
use openraft::testing::log::{StoreBuilder, Suite};
use openraft::{EntryPayload, ErrorSubject, ErrorVerb, StorageError};
use tempfile::TempDir;
use tokio::sync::watch;

use super::log::{DataDir, LogStore, OpenError};
use super::snapshots::{SnapshotDir, SnapshotFile};
use super::write_latency::Stopwatch;
use crate::raft::machine::StateMachine;
use crate::raft::types::{Entry, LeaderId, LogData, LogId, SnapshotMeta, TypeConfig, Vote};
use gslb_identity::{Authority, Identity};
use gslb_state::State;

/// Issues a node identity and stores it in its own directory.
pub(in crate::raft) fn identity(dir: &Path, authority: &Authority, id: u64) -> Identity {
    let identity_dir = dir.join(format!("identity-{id}"));
    authority
        .issue_node(id, &format!("node-{id}"), id == 1, &[])
        .unwrap()
        .save(&identity_dir)
        .unwrap();
    Identity::load(&identity_dir).unwrap()
}

/// Returns a write stopwatch that treats writes over one second as slow.
pub(in crate::raft) fn stopwatch() -> Arc<Stopwatch> {
    Arc::new(Stopwatch::new(std::time::Duration::from_secs(1)))
}

/// The data directory and the identity of node 1.
struct Disk {
    dir: TempDir,
    identity: Identity,
}

impl Disk {
    fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let identity = identity(dir.path(), &Authority::create("test").unwrap(), 1);
        Self { dir, identity }
    }

    fn data(&self) -> std::path::PathBuf {
        self.dir.path().join("data")
    }

    fn open(&self) -> Result<(DataDir, LogStore), OpenError> {
        let data_dir = DataDir::open(&self.data(), &self.identity)?;
        let store = LogStore::open(&data_dir, &stopwatch())?;
        Ok((data_dir, store))
    }

    /// Initialises the data directory by opening and closing the log.
    fn initialize(&self) {
        let (data_dir, store) = self.open().unwrap();
        close(data_dir, store);
    }

    fn refused(&self) -> OpenError {
        match self.open() {
            Ok(_) => panic!("the store was accepted"),
            Err(error) => error,
        }
    }
}

pub(in crate::raft) fn log_id(term: u64, index: u64) -> LogId {
    LogId { leader_id: LeaderId { term, node_id: 1 }, index }
}

pub(in crate::raft) fn entry(term: u64, index: u64) -> Entry {
    let payload = EntryPayload::Normal(LogData(format!("command {index}").into_bytes().into()));
    Entry { log_id: log_id(term, index), payload }
}

pub(in crate::raft) fn vote(term: u64) -> Vote {
    Vote { leader_id: LeaderId { term, node_id: 1 }, committed: true }
}

fn close(data_dir: DataDir, store: LogStore) {
    store.close();
    drop((data_dir, store));
}

/// Builds the stores for openraft's test suite.
struct Builder;

impl StoreBuilder<TypeConfig, LogStore, StateMachine, Disk> for Builder {
    async fn build(&self) -> Result<(Disk, LogStore, StateMachine), StorageError<TypeConfig>> {
        let disk = Disk::new();
        let fail = |error: io::Error| {
            StorageError::from_io_error(ErrorSubject::Store, ErrorVerb::Read, error)
        };
        let (data_dir, store) =
            disk.open().map_err(|error| fail(io::Error::other(error.to_string())))?;
        let snapshots = SnapshotDir::open(data_dir.snapshots()).map_err(fail)?;
        let (_, closing) = watch::channel(false);
        let machine =
            StateMachine::open(Arc::new(snapshots), Arc::default(), closing).map_err(fail)?;
        Ok((disk, store, machine))
    }
}

#[tokio::test(start_paused = true)]
async fn stores_pass_openraft_suite() {
    Suite::<TypeConfig, LogStore, StateMachine, Builder, Disk>::test_all(Builder).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn log_survives_reopening() {
    let disk = Disk::new();
    let (data_dir, mut store) = disk.open().unwrap();
    store.save_vote(&vote(2)).await.unwrap();
    store.blocking_append((0..20).map(|index| entry(1, index))).await.unwrap();
    store.truncate_after(Some(log_id(1, 14))).await.unwrap();
    store.blocking_append([entry(2, 15), entry(2, 16)]).await.unwrap();
    store.purge(log_id(1, 4)).await.unwrap();
    store.save_committed(Some(log_id(2, 15))).await.unwrap();
    for lost in [log_id(1, 16), log_id(1, 17)] {
        store.save_committed(Some(lost)).await.unwrap_err();
    }
    close(data_dir, store);

    let (_folder, mut store) = disk.open().unwrap();
    assert_eq!(store.read_vote().await.unwrap(), Some(vote(2)));
    assert_eq!(store.read_committed().await.unwrap(), Some(log_id(2, 15)));
    let state = store.get_log_state().await.unwrap();
    assert_eq!(state.last_purged_log_id, Some(log_id(1, 4)));
    assert_eq!(state.last_log_id, Some(log_id(2, 16)));
    let mut wanted: Vec<Entry> = (5..15).map(|index| entry(1, index)).collect();
    wanted.extend([entry(2, 15), entry(2, 16)]);
    assert_eq!(store.try_get_log_entries(..).await.unwrap(), wanted);
}

#[tokio::test(start_paused = true)]
async fn append_with_gap_is_refused() {
    let disk = Disk::new();
    let (_folder, mut store) = disk.open().unwrap();
    store.blocking_append([entry(1, 0), entry(1, 1)]).await.unwrap();
    let error = store.blocking_append([entry(1, 3)]).await.unwrap_err();
    assert!(error.to_string().contains("entry 3 does not follow"), "{error}");
}

#[test]
fn data_directory_is_locked_until_closed() {
    let disk = Disk::new();
    let (data_dir, store) = disk.open().unwrap();
    assert_matches!(disk.refused(), OpenError::Locked { .. });
    close(data_dir, store);
    disk.open().unwrap();
}

#[test]
fn missing_log_is_refused() {
    let disk = Disk::new();
    disk.initialize();
    std::fs::remove_file(disk.data().join("log.redb")).unwrap();
    let error = disk.refused();
    assert!(matches!(error, OpenError::Missing { .. }), "{error}");
    assert!(error.to_string().contains("gslbctl node remove"), "{error}");
    // An emptied log file is refused too.
    std::fs::write(disk.data().join("log.redb"), b"").unwrap();
    assert_matches!(disk.refused(), OpenError::Missing { .. });
}

#[tokio::test(start_paused = true)]
async fn an_old_copy_of_the_log_is_refused() {
    let disk = Disk::new();
    let (data_dir, mut store) = disk.open().unwrap();
    store.save_vote(&vote(1)).await.unwrap();
    close(data_dir, store);
    let log = disk.data().join("log.redb");
    let old = std::fs::read(&log).unwrap();

    let (data_dir, mut store) = disk.open().unwrap();
    store.save_vote(&vote(2)).await.unwrap();
    close(data_dir, store);
    std::fs::write(&log, old).unwrap();
    let error = disk.refused();
    assert!(matches!(error, OpenError::Older { .. }), "{error}");
    assert!(error.to_string().contains("term 1"), "{error}");
}

#[test]
fn foreign_data_directory_is_refused() {
    let disk = Disk::new();
    disk.initialize();
    let other = identity(disk.dir.path(), &Authority::create("test").unwrap(), 2);
    let Err(error) = DataDir::open(&disk.data(), &other) else {
        panic!("the data directory was accepted");
    };
    assert!(matches!(error, OpenError::Foreign { .. }), "{error}");
}

#[tokio::test(start_paused = true)]
async fn corrupt_log_entry_is_detected() {
    let disk = Disk::new();
    let (data_dir, mut store) = disk.open().unwrap();
    store.blocking_append((0..50).map(|index| entry(1, index))).await.unwrap();
    close(data_dir, store);
    let path = disk.data().join("log.redb");
    let mut bytes = std::fs::read(&path).unwrap();
    let needle = b"command 25";
    let hits: Vec<usize> =
        (0..bytes.len() - needle.len()).filter(|at| bytes[*at..].starts_with(needle)).collect();
    assert!(!hits.is_empty());
    for at in hits {
        bytes[at] ^= 1;
    }
    std::fs::write(&path, bytes).unwrap();
    let error = disk.refused();
    assert!(matches!(error, OpenError::Damaged { .. }), "{error}");
}

#[tokio::test(start_paused = true)]
async fn opening_makes_log_and_snapshots_private() {
    use std::os::unix::fs::PermissionsExt;
    let disk = Disk::new();
    disk.initialize();
    let [log, snapshot] = ["log.redb", "snapshots/old"].map(|name| disk.data().join(name));
    let mode = |path: &Path| std::fs::metadata(path).unwrap().permissions().mode() & 0o777;
    assert_eq!(mode(&log), 0o600);
    std::fs::write(&snapshot, "").unwrap();
    for path in [&log, &snapshot] {
        std::fs::set_permissions(path, PermissionsExt::from_mode(0o644)).unwrap();
    }
    let _open = disk.open().unwrap();
    assert_eq!((mode(&log), mode(&snapshot)), (0o600, 0o600));
}

#[tokio::test(start_paused = true)]
async fn truncated_snapshot_is_never_installed() {
    let disk = Disk::new();
    let (data_dir, _store) = disk.open().unwrap();
    let snapshots = Arc::new(SnapshotDir::open(data_dir.snapshots()).unwrap());
    let (_closing, closing) = watch::channel(false);
    let mut machine = StateMachine::open(Arc::clone(&snapshots), Arc::default(), closing).unwrap();
    let meta = SnapshotMeta { last_log_id: Some(log_id(1, 9)), ..SnapshotMeta::default() };
    let whole = snapshots.write(&meta, &State { index: 9, ..State::default() }).unwrap();
    let bytes = std::fs::read(&whole.path).unwrap();
    std::fs::remove_file(&whole.path).unwrap();
    let received = SnapshotFile { path: snapshots.spool_path() };
    for end in 0..bytes.len() {
        std::fs::write(&received.path, &bytes[..end]).unwrap();
        machine.install_snapshot(&meta, received.clone()).await.unwrap_err();
        assert!(received.read_meta().is_err(), "the file is rejected before it reaches Raft");
    }
    // An intact snapshot is also rejected if it differs from the announced metadata.
    std::fs::write(&received.path, &bytes).unwrap();
    let other = SnapshotMeta { last_log_id: Some(log_id(1, 8)), ..SnapshotMeta::default() };
    machine.install_snapshot(&other, received.clone()).await.unwrap_err();
    assert_eq!(machine.applied(), None);
    assert!(snapshots.newest().unwrap().is_none());
    machine.install_snapshot(&meta, received).await.unwrap();
    assert_eq!(machine.applied(), meta.last_log_id);
}
