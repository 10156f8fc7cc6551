//! The simulated disk of one node. It tracks which writes were synced, and can lose writes, be slow, fail, or ignore
//! syncs.

use gslb_consensus::raft::simulation::Disk;
use gslb_tests::load::random::Random;
use parking_lot::{Mutex, MutexGuard};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

#[derive(Clone, Debug)]
pub(crate) struct SimDisk(Arc<Mutex<DiskState>>);

#[derive(Debug)]
struct DiskState {
    /// The content that is guaranteed to survive a power loss.
    synced: Vec<u8>,
    current: Vec<u8>,
    /// Writes since the last sync, in order, as offset and bytes. An entry without bytes sets the file length.
    unsynced: Vec<(u64, Vec<u8>)>,
    random: Random,
    /// The number of crashes so far. Each file handle records this number when it is opened, and gets I/O errors once
    /// the number has changed.
    start: u64,
    delay_ms: (u64, u64),
    slower_ms: u64,
    fails: bool,
    ignores_sync: bool,
    frozen_until: Option<Instant>,
}

#[derive(Debug)]
struct Handle {
    disk: SimDisk,
    start: u64,
}

impl SimDisk {
    /// Creates an empty disk whose commits take a random time within the range `delay_ms`.
    pub(crate) fn new(seed: u64, delay_ms: (u64, u64)) -> Self {
        Self(Arc::new(Mutex::new(DiskState {
            synced: Vec::new(),
            current: Vec::new(),
            unsynced: Vec::new(),
            random: Random::new(seed),
            start: 0,
            delay_ms,
            slower_ms: 0,
            fails: false,
            ignores_sync: false,
            frozen_until: None,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, DiskState> {
        self.0.lock()
    }

    pub(crate) fn attach(&self) -> Arc<dyn Disk> {
        Arc::new(Handle { disk: self.clone(), start: self.lock().start })
    }

    /// Simulates a power loss. Each unsynced write is kept, lost or torn at random.
    ///
    /// A disk that ignores syncs behaves like an ordered write cache: it keeps the older writes and loses the newest.
    pub(crate) fn crash(&self) {
        let mut guard = self.lock();
        let state = &mut *guard;
        state.start += 1;
        let lost = std::mem::take(&mut state.unsynced);
        let kept = state.random.below(lost.len() + 1);
        for (number, (at, bytes)) in lost.iter().enumerate() {
            let keeps = match state.ignores_sync {
                true => number < kept,
                false => state.random.below(2) == 0,
            };
            let end = match state.random.below(8) {
                0 if !state.ignores_sync => state.random.below(bytes.len() + 1),
                _ => bytes.len(),
            };
            if keeps {
                change(&mut state.synced, *at, &bytes[..end]);
            }
        }
        state.current = state.synced.clone();
    }

    /// Adds `ms` to the duration of each commit.
    pub(crate) fn set_extra_delay(&self, ms: u64) {
        self.lock().slower_ms = ms;
    }

    pub(crate) fn set_fails(&self, fails: bool) {
        self.lock().fails = fails;
    }

    pub(crate) fn freeze_for(&self, time: Duration) {
        self.lock().frozen_until = Some(Instant::now() + time);
    }

    /// Returns the disk's current content, including unsynced writes.
    pub(crate) fn copy(&self) -> Vec<u8> {
        self.lock().current.clone()
    }

    pub(crate) fn restore(&self, content: Vec<u8>) {
        let mut state = self.lock();
        state.unsynced.clear();
        state.synced.clone_from(&content);
        state.current = content;
    }

    /// Makes the disk report success for all later syncs without performing them.
    pub(crate) fn ignore_syncs(&self) {
        self.lock().ignores_sync = true;
    }
}

/// Writes `bytes` at offset `at`. If `bytes` is empty, sets the length to `at` instead.
fn change(content: &mut Vec<u8>, at: u64, bytes: &[u8]) {
    let at = at as usize;
    if bytes.is_empty() {
        content.resize(at, 0);
        return;
    }
    if content.len() < at + bytes.len() {
        content.resize(at + bytes.len(), 0);
    }
    content[at..at + bytes.len()].copy_from_slice(bytes);
}

impl Handle {
    /// Locks the disk. Returns an I/O error if this handle predates a crash, or for a write to a failing disk.
    fn get(&self, writes: bool) -> io::Result<MutexGuard<'_, DiskState>> {
        let state = self.disk.lock();
        if state.start != self.start || (writes && state.fails) {
            return Err(io::Error::from_raw_os_error(5));
        }
        Ok(state)
    }
}

impl Disk for Handle {
    fn len(&self) -> io::Result<u64> {
        Ok(self.get(false)?.current.len() as u64)
    }

    fn read(&self, at: u64, out: &mut [u8]) -> io::Result<()> {
        let state = self.get(false)?;
        let at = at as usize;
        let there = state.current.get(at..at + out.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        out.copy_from_slice(there);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut state = self.get(true)?;
        state.current.resize(len as usize, 0);
        state.unsynced.push((len, Vec::new()));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let mut state = self.get(true)?;
        if !state.ignores_sync {
            for (at, bytes) in std::mem::take(&mut state.unsynced) {
                change(&mut state.synced, at, &bytes);
            }
        }
        Ok(())
    }

    fn write(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        let mut state = self.get(true)?;
        if !bytes.is_empty() {
            change(&mut state.current, at, bytes);
            state.unsynced.push((at, bytes.to_vec()));
        }
        Ok(())
    }

    fn delay(&self) -> Duration {
        let mut state = self.disk.lock();
        let (least, most) = state.delay_ms;
        let drawn = state.random.below((most - least + 1) as usize) as u64;
        let frozen =
            state.frozen_until.map(|until| until.saturating_duration_since(Instant::now()));
        Duration::from_millis(least + drawn + state.slower_ms) + frozen.unwrap_or_default()
    }
}
