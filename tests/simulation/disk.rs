//! The simulated disk of one node. It tracks which writes were synced, and can lose writes, be slow, fail, or ignore
//! syncs.

use gslb_consensus::raft::simulation::Disk;
use gslb_tests::load::random::Random;
use std::io;
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;
use tokio::time::Instant;

#[derive(Clone, Debug)]
pub(crate) struct SimDisk(Arc<Mutex<Platter>>);

#[derive(Debug)]
struct Platter {
    /// The content that is guaranteed to survive a power loss.
    synced: Vec<u8>,
    now: Vec<u8>,
    /// Writes since the last sync, in order, as offset and bytes. An entry without bytes sets the file length.
    unsynced: Vec<(u64, Vec<u8>)>,
    random: Random,
    /// The node start that may use the disk. Handles from before the last crash get I/O errors.
    start: u64,
    delay_ms: (u64, u64),
    slower_ms: u64,
    fails: bool,
    lies: bool,
    still_until: Option<Instant>,
}

#[derive(Debug)]
struct Handle {
    disk: SimDisk,
    start: u64,
}

impl SimDisk {
    /// Creates an empty disk whose commits take a random time within the range `delay_ms`.
    pub(crate) fn new(seed: u64, delay_ms: (u64, u64)) -> Self {
        Self(Arc::new(Mutex::new(Platter {
            synced: Vec::new(),
            now: Vec::new(),
            unsynced: Vec::new(),
            random: Random::new(seed),
            start: 0,
            delay_ms,
            slower_ms: 0,
            fails: false,
            lies: false,
            still_until: None,
        })))
    }

    fn lock(&self) -> MutexGuard<'_, Platter> {
        self.0.lock().unwrap()
    }

    pub(crate) fn attach(&self) -> Arc<dyn Disk> {
        Arc::new(Handle { disk: self.clone(), start: self.lock().start })
    }

    /// Simulates a power loss. Each unsynced write is kept, lost or torn at random.
    ///
    /// A disk that ignores syncs behaves like an ordered write cache: it keeps the older writes and loses the newest.
    pub(crate) fn crash(&self) {
        let mut guard = self.lock();
        let platter = &mut *guard;
        platter.start += 1;
        let lost = std::mem::take(&mut platter.unsynced);
        let kept = platter.random.below(lost.len() + 1);
        for (number, (at, bytes)) in lost.iter().enumerate() {
            let keeps = match platter.lies {
                true => number < kept,
                false => platter.random.below(2) == 0,
            };
            let end = match platter.random.below(8) {
                0 if !platter.lies => platter.random.below(bytes.len() + 1),
                _ => bytes.len(),
            };
            if keeps {
                change(&mut platter.synced, *at, &bytes[..end]);
            }
        }
        platter.now = platter.synced.clone();
    }

    /// Adds `ms` to the duration of each commit.
    pub(crate) fn set_slower(&self, ms: u64) {
        self.lock().slower_ms = ms;
    }

    pub(crate) fn set_fails(&self, fails: bool) {
        self.lock().fails = fails;
    }

    pub(crate) fn stand_still(&self, time: Duration) {
        self.lock().still_until = Some(Instant::now() + time);
    }

    /// Returns the disk's current content, including unsynced writes.
    pub(crate) fn copy(&self) -> Vec<u8> {
        self.lock().now.clone()
    }

    pub(crate) fn paste(&self, content: Vec<u8>) {
        let mut platter = self.lock();
        platter.unsynced.clear();
        platter.synced.clone_from(&content);
        platter.now = content;
    }

    /// Makes the disk report success for all later syncs without performing them.
    pub(crate) fn set_lies(&self) {
        self.lock().lies = true;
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
    fn get(&self, writes: bool) -> io::Result<MutexGuard<'_, Platter>> {
        let platter = self.disk.lock();
        if platter.start != self.start || (writes && platter.fails) {
            return Err(io::Error::from_raw_os_error(5));
        }
        Ok(platter)
    }
}

impl Disk for Handle {
    fn len(&self) -> io::Result<u64> {
        Ok(self.get(false)?.now.len() as u64)
    }

    fn read(&self, at: u64, out: &mut [u8]) -> io::Result<()> {
        let platter = self.get(false)?;
        let at = at as usize;
        let there = platter.now.get(at..at + out.len()).ok_or(io::ErrorKind::UnexpectedEof)?;
        out.copy_from_slice(there);
        Ok(())
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let mut platter = self.get(true)?;
        platter.now.resize(len as usize, 0);
        platter.unsynced.push((len, Vec::new()));
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        let mut platter = self.get(true)?;
        if !platter.lies {
            for (at, bytes) in std::mem::take(&mut platter.unsynced) {
                change(&mut platter.synced, at, &bytes);
            }
        }
        Ok(())
    }

    fn write(&self, at: u64, bytes: &[u8]) -> io::Result<()> {
        let mut platter = self.get(true)?;
        if !bytes.is_empty() {
            change(&mut platter.now, at, bytes);
            platter.unsynced.push((at, bytes.to_vec()));
        }
        Ok(())
    }

    fn delay(&self) -> Duration {
        let mut platter = self.disk.lock();
        let (least, most) = platter.delay_ms;
        let drawn = platter.random.below((most - least + 1) as usize) as u64;
        let still =
            platter.still_until.map(|until| until.saturating_duration_since(Instant::now()));
        Duration::from_millis(least + drawn + platter.slower_ms) + still.unwrap_or_default()
    }
}
