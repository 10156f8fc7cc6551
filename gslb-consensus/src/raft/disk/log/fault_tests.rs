//! Tests the log on a disk that fails at any call, fills up, or loses unsynced writes.

use parking_lot::Mutex;
use std::io;
use std::sync::Arc;

use openraft::EntryPayload;
use redb::{BackendError, StorageBackend};

use super::database::{Change, Contents, Database};
use crate::raft::disk::tests::{log_id, vote};
use crate::raft::types::{Entry, LogData};

/// The way in which the simulated disk fails, from a given call onwards.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum DiskFault {
    /// Every call fails.
    Dead,
    /// Calls that would grow or modify the file fail.
    Full,
    /// A write stores only half of its data and then fails.
    Torn,
}

/// The state of an in-memory disk that tracks which writes were synced.
#[derive(Debug, Default)]
struct State {
    synced: Vec<u8>,
    current: Vec<u8>,
    unsynced: Vec<(usize, Vec<u8>)>,
    calls: usize,
    fault: Option<(usize, DiskFault)>,
}

#[derive(Clone, Debug, Default)]
struct Disk(Arc<Mutex<State>>);

fn broken() -> io::Error {
    io::Error::from_raw_os_error(5)
}

fn put(bytes: &mut Vec<u8>, offset: usize, data: &[u8]) {
    if bytes.len() < offset + data.len() {
        bytes.resize(offset + data.len(), 0);
    }
    bytes[offset..offset + data.len()].copy_from_slice(data);
}

impl Disk {
    fn with(fault: Option<(usize, DiskFault)>) -> Self {
        Self(Arc::new(Mutex::new(State { fault, ..State::default() })))
    }

    /// Returns the disk contents after a power loss. An unsynced write survives if its bit is set in
    /// `surviving_writes`.
    fn after_power_loss(&self, surviving_writes: u64) -> Vec<u8> {
        let state = self.0.lock();
        let mut bytes = state.synced.clone();
        for (number, (offset, data)) in state.unsynced.iter().enumerate() {
            if surviving_writes & (1 << (number % 64)) != 0 {
                put(&mut bytes, *offset, data);
            }
        }
        // A length change is atomic. redb reads the newly added range as zeros.
        if surviving_writes & 1 != 0 {
            bytes.resize(state.current.len(), 0);
        }
        bytes
    }
}

impl State {
    /// Counts a call, and returns the fault that applies to it.
    fn call(&mut self) -> Option<DiskFault> {
        self.calls += 1;
        self.fault.filter(|(from, _)| self.calls > *from).map(|(_, fault)| fault)
    }
}

impl StorageBackend for Disk {
    fn len(&self) -> Result<u64, BackendError> {
        Ok(self.0.lock().current.len() as u64)
    }

    fn read(&self, offset: u64, out: &mut [u8]) -> Result<(), BackendError> {
        let mut state = self.0.lock();
        if state.call() == Some(DiskFault::Dead) {
            return Err(broken().into());
        }
        let offset = offset as usize;
        let stored = state
            .current
            .get(offset..offset + out.len())
            .ok_or(io::Error::from(io::ErrorKind::UnexpectedEof))?;
        out.copy_from_slice(stored);
        Ok(())
    }

    fn set_len(&self, len: u64) -> Result<(), BackendError> {
        let mut state = self.0.lock();
        match state.call() {
            None => state.current.resize(len as usize, 0),
            Some(DiskFault::Full) => return Err(io::Error::from(io::ErrorKind::StorageFull).into()),
            Some(_) => return Err(broken().into()),
        }
        Ok(())
    }

    fn sync_data(&self) -> Result<(), BackendError> {
        let mut state = self.0.lock();
        match state.call() {
            None | Some(DiskFault::Full) => {
                state.synced = state.current.clone();
                state.unsynced.clear();
                Ok(())
            }
            Some(_) => Err(broken().into()),
        }
    }

    fn write(&self, offset: u64, data: &[u8]) -> Result<(), BackendError> {
        let mut state = self.0.lock();
        let offset = offset as usize;
        let fault = state.call();
        let arrives = match fault {
            None => data,
            Some(DiskFault::Torn) => &data[..data.len() / 2],
            Some(_) => &[],
        };
        put(&mut state.current, offset, arrives);
        state.unsynced.push((offset, arrives.to_vec()));
        match fault {
            None => Ok(()),
            Some(DiskFault::Full) => Err(io::Error::from(io::ErrorKind::StorageFull).into()),
            Some(_) => Err(broken().into()),
        }
    }
}

fn entries(term: u64, indexes: std::ops::Range<u64>) -> Vec<Entry> {
    let payload = |index| {
        EntryPayload::Normal(LogData(vec![index as u8; 200 + 3_000 * (index as usize % 3)].into()))
    };
    indexes.map(|index| Entry { log_id: log_id(term, index), payload: payload(index) }).collect()
}

/// Returns a sequence with every kind of log change. Each change is one commit.
fn script() -> Vec<Change> {
    vec![
        Change::Vote(vote(1)),
        Change::Append(entries(1, 0..6)),
        Change::Committed(Some(log_id(1, 3))),
        Change::Vote(vote(2)),
        Change::TruncateFrom(5),
        Change::Append(entries(2, 5..30)),
        Change::Purge(log_id(2, 20)),
        Change::Append(entries(2, 30..34)),
    ]
}

/// Commits the changes from `script` to a healthy disk. Returns the log contents after each commit, and the number of
/// disk calls.
fn on_a_good_disk() -> (Vec<Contents>, usize) {
    let disk = Disk::with(None);
    let database = Database::with_backend(disk.clone()).unwrap();
    let mut states = vec![Contents::default()];
    for change in &script() {
        database.commit([change]).unwrap();
        states.push(database.contents().unwrap());
    }
    let calls = disk.0.lock().calls;
    (states, calls)
}

/// Commits the changes from `script` until the disk fails, and returns the number of acknowledged commits.
fn run(disk: &Disk) -> usize {
    let Ok(database) = Database::with_backend(disk.clone()) else { return 0 };
    script().iter().take_while(|change| database.commit([*change]).is_ok()).count()
}

#[test]
fn acknowledged_commits_survive_any_disk_failure() {
    let (states, calls) = on_a_good_disk();
    assert!(calls > 50, "{calls}");
    for fault in [DiskFault::Dead, DiskFault::Full, DiskFault::Torn] {
        for from in 0..calls {
            let disk = Disk::with(Some((from, fault)));
            let acknowledged = run(&disk);
            for surviving_writes in [0, u64::MAX, 0x5555_5555_5555_5555, 0x9249_2492_4924_9249] {
                let found = Database::read(&disk.after_power_loss(surviving_writes));
                let case = format!("{fault:?} from call {from}, kept {surviving_writes:x}");
                match found {
                    // The commit that was in progress may also have survived. That is allowed, because its outcome was
                    // unknown.
                    Ok((found, _)) => {
                        let close = &states[acknowledged..(acknowledged + 2).min(states.len())];
                        assert!(close.contains(&found), "{case}: {acknowledged} acknowledged");
                    }
                    Err(reason) => assert_eq!(acknowledged, 0, "{case}: {reason}"),
                }
            }
        }
    }
}

#[test]
fn log_recovers_after_full_disk() {
    let (states, calls) = on_a_good_disk();
    let disk = Disk::with(Some((calls / 2, DiskFault::Full)));
    let acknowledged = run(&disk);
    assert!(acknowledged > 0 && acknowledged < script().len(), "{acknowledged}");
    disk.0.lock().fault = None;
    let database = Database::with_backend(disk).unwrap();
    let found = database.contents().unwrap();
    let position = states.iter().position(|state| *state == found).unwrap();
    assert!(position == acknowledged || position == acknowledged + 1);
    for change in script().iter().skip(position) {
        database.commit([change]).unwrap();
    }
    assert_eq!(database.contents().unwrap(), states[states.len() - 1]);
}

#[test]
fn failed_compaction_preserves_contents() {
    let shrunk = |from: Option<usize>| {
        let disk = Disk::with(None);
        let mut database = Database::with_backend(disk.clone()).unwrap();
        for change in &script() {
            database.commit([change]).unwrap();
        }
        let before = database.contents().unwrap();
        let calls = disk.0.lock().calls;
        disk.0.lock().fault = from.map(|from| (calls + from, DiskFault::Full));
        let done = database.compact().is_ok();
        let calls = disk.0.lock().calls - calls;
        for surviving_writes in [0, u64::MAX, 0x5555_5555_5555_5555] {
            let (found, _) = Database::read(&disk.after_power_loss(surviving_writes)).unwrap();
            assert_eq!(found, before, "full from call {from:?}, kept {surviving_writes:x}");
        }
        (done, calls)
    };
    let (done, calls) = shrunk(None);
    assert!(done && calls > 0);
    for from in 0..calls {
        shrunk(Some(from));
    }
}
