//! The handle through which the node writes and reads its audit trail.

use super::fork::Chain;
use super::gap::{self, FillError, Gap};
use super::verify::verify;
use super::writer::{End, Writer};
use super::{expire, read};
use gslb_state::audit_retention::Cutoff;
use gslb_state::trail::TrailVerification;
use gslb_state::{Audit, AuditEntry, AuditHash, State};
use parking_lot::{Mutex, MutexGuard, RwLock};
use std::collections::VecDeque;
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::mpsc::{Receiver, RecvTimeoutError, channel};
use std::time::Duration;
use std::{fs, io};
use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;

/// Delay before a failed write of audit records is retried.
const RETRY_DELAY: Duration = Duration::from_secs(5);

/// How long verification waits for the files to catch up with the state.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum number of records that are queued while writes fail. Older records are dropped, which leaves a gap in the
/// files.
const WAITING_MAX: usize = 100_000;

/// New records for the files.
struct Batch {
    /// The chain to which the records belong, if the previous batch may belong to another chain.
    chain: Option<Chain>,
    records: Vec<Arc<AuditEntry>>,
}

/// Adds a batch to the queue. Consecutive batches of one chain are joined, so that they need only one write.
fn enqueue(waiting: &mut VecDeque<Batch>, batch: Batch) {
    match waiting.back_mut().filter(|_| batch.chain.is_none()) {
        Some(Batch { records, .. }) => {
            records.extend(batch.records);
            records.drain(..records.len().saturating_sub(WAITING_MAX));
        }
        None => waiting.push_back(batch),
    }
}

/// A handle to the audit trail in this node's data directory. Clones share the same trail.
#[derive(Clone)]
pub struct Trail {
    dir: PathBuf,
    writer: Arc<Mutex<Writer>>,
    /// The end of the files. Requests must read it here, because the writer stays locked while the disk hangs.
    end: watch::Sender<End>,
    /// Number of times that records were written after a gap.
    gaps: watch::Sender<u64>,
    /// Lock that readers hold while reading the files, so that no file is renumbered in the meantime.
    renumbering: Arc<RwLock<()>>,
}

impl Trail {
    pub fn open(dir: &Path) -> io::Result<Self> {
        let writer = Writer::open(dir.to_path_buf())?;
        Ok(Self {
            dir: dir.to_path_buf(),
            end: watch::Sender::new(writer.end()),
            writer: Arc::new(Mutex::new(writer)),
            gaps: watch::Sender::new(0),
            renumbering: Arc::default(),
        })
    }

    pub fn dir(&self) -> &Path {
        &self.dir
    }

    fn writer(&self) -> MutexGuard<'_, Writer> {
        self.writer.lock()
    }

    /// Runs `work` on the blocking pool, while no file can be renumbered.
    async fn read<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Path) -> io::Result<T> + Send + 'static,
    ) -> io::Result<T> {
        let (dir, order) = (self.dir.clone(), Arc::clone(&self.renumbering));
        let read = move || {
            let _order = order.read();
            work(&dir)
        };
        spawn_blocking(read).await.map_err(io::Error::other)?
    }

    /// Writes new audit records from the applied state, until the state's sender is dropped.
    ///
    /// Collecting and writing run separately, so that a slow disk does not cause records to be missed.
    pub async fn follow(self, mut states: watch::Receiver<Arc<State>>) {
        let (batches, arriving) = channel();
        // The writer task ends when the channel's sender is dropped.
        drop(spawn_blocking(move || self.write_incoming(&arriving)));
        let (mut seen, mut known_lineage) = ((0, 0, 0), None);
        loop {
            let (lineage, audit) = {
                let state = states.borrow_and_update();
                (state.lineage(), Arc::clone(&state.audit))
            };
            // The empty state of a node that is starting belongs to no side.
            let is_other_side = audit.count > 0 && known_lineage.as_ref() != Some(&lineage);
            if is_other_side {
                (seen, known_lineage) = ((0, 0, 0), Some(lineage.clone()));
            }
            let records: Vec<_> =
                audit.after(0).filter(|entry| entry.sort_key() > seen).cloned().collect();
            if let Some(newest) = records.last() {
                seen = newest.sort_key();
                let chain = is_other_side.then_some(Chain { lineage, audit });
                if batches.send(Batch { chain, records }).is_err() {
                    return;
                }
            }
            if states.changed().await.is_err() {
                return;
            }
        }
    }

    /// Writes incoming records in batches. After a failed write, the records stay queued and are retried.
    fn write_incoming(&self, arriving: &Receiver<Batch>) {
        let mut waiting = VecDeque::new();
        let mut failing = false;
        loop {
            let (first, is_last) = if waiting.is_empty() {
                match arriving.recv() {
                    Ok(batch) => (Some(batch), false),
                    Err(_) => return,
                }
            } else {
                match arriving.recv_timeout(RETRY_DELAY) {
                    Ok(batch) => (Some(batch), false),
                    Err(error) => (None, error == RecvTimeoutError::Disconnected),
                }
            };
            for batch in first.into_iter().chain(arriving.try_iter()) {
                enqueue(&mut waiting, batch);
            }
            let done = self.write_batches(&mut waiting);
            self.end.send_replace(self.writer().end());
            let gaps = self.writer().gaps();
            self.gaps.send_if_modified(|known| std::mem::replace(known, gaps) != gaps);
            match done {
                Ok(()) => failing = false,
                Err(error) => {
                    if !failing {
                        tracing::error!(%error, "cannot write the audit trail; retrying");
                    }
                    failing = true;
                }
            }
            if is_last {
                return;
            }
        }
    }

    /// Writes the queued batches in order, and removes those that were written.
    fn write_batches(&self, waiting: &mut VecDeque<Batch>) -> io::Result<()> {
        while let Some(batch) = waiting.front() {
            if let Some(chain) = &batch.chain {
                let _order = self.renumbering.write();
                self.writer().switch_to(chain)?;
            }
            self.writer().append(&batch.records)?;
            waiting.pop_front();
        }
        Ok(())
    }

    /// Returns the number of the newest record that has been written, or 0.
    pub fn last_written(&self) -> u64 {
        self.end.borrow().number()
    }

    /// Waits, with a timeout, until the files contain the newest record of `audit`. Returns the end of the files.
    async fn catch_up(&self, audit: &Audit) -> End {
        if let Some(newest) = audit.after(0).last() {
            let mut end = self.end.subscribe();
            let _ = timeout(CATCH_UP_TIMEOUT, end.wait_for(|end| end.holds(newest))).await;
        }
        *self.end.borrow()
    }

    /// Recomputes every hash and link, in the files and in the state, and compares them. A record that this node has
    /// not been able to write yet is no error.
    pub async fn verify(&self, audit: Arc<Audit>, cutoff: Cutoff) -> io::Result<TrailVerification> {
        let end = self.catch_up(&audit).await;
        self.read(move |dir| verify(dir, &audit, &cutoff, end)).await
    }

    /// Verifies the files and the state separately, for a node that has not started to [follow](Self::follow) the state.
    pub async fn verify_unwritten(&self, audit: Arc<Audit>) -> io::Result<TrailVerification> {
        self.read(move |dir| verify(dir, &audit, &Cutoff::default(), End::default())).await
    }

    /// Deletes expired records. Must not run between [`Self::gaps`] and [`Self::fill`], because a gap refers to a line
    /// number.
    pub async fn delete_expired(&self, cutoff: Cutoff) -> io::Result<()> {
        if !cutoff.is_set() {
            return Ok(());
        }
        let Some(start) = self.read(move |dir| expire::find_start(dir, &cutoff)).await? else {
            return Ok(());
        };
        let trail = self.clone();
        let delete = move || {
            let _order = trail.renumbering.write();
            trail.writer().delete_before(&start)
        };
        spawn_blocking(delete).await.map_err(io::Error::other)?
    }

    /// Moves the audit files of a stopped node to `target` if they cannot be linked to the restored hash chain. That is
    /// the case if the first record in the files is newer than the oldest record in `restored`.
    ///
    /// The node then starts a new trail from the restored state.
    pub fn move_if_newer(dir: &Path, restored: &Audit, target: &Path) -> io::Result<()> {
        if !dir.exists() {
            return Ok(());
        }
        let first = read::files(dir)?.iter().find_map(|(_, path)| read::first(path).ok()?);
        let oldest = restored.after(0).next().map_or(1, |entry| entry.number);
        if first.is_some_and(|first| first.number > oldest) {
            fs::rename(dir, target)?;
        }
        Ok(())
    }

    /// Returns the records with these numbers, skipping any that the files lack.
    pub async fn numbered(&self, numbers: Vec<u64>) -> io::Result<Vec<AuditEntry>> {
        self.read(move |dir| read::numbered(dir, &numbers)).await
    }

    /// Returns up to `limit` of the newest records created at or after `since_ms`, oldest first.
    pub async fn newest(&self, since_ms: u64, limit: usize) -> io::Result<Vec<AuditEntry>> {
        self.read(move |dir| read::newest(dir, since_ms, limit)).await
    }

    /// Verifies the hash chain of the audit files in a directory, without comparing it with the replicated state. Works
    /// even while a node is using the directory.
    pub fn verify_files(dir: &Path) -> io::Result<TrailVerification> {
        verify(dir, &Audit::default(), &Cutoff::default(), End::default())
    }

    /// Returns a receiver that is notified when records are written after a gap. The task that fills gaps waits on it.
    pub fn watch_gaps(&self) -> watch::Receiver<u64> {
        self.gaps.subscribe()
    }

    /// Wakes the task that fills gaps.
    pub fn report_gap(&self) {
        self.gaps.send_modify(|_| {});
    }

    /// Returns the missing parts of the chain that have not expired, newest first.
    pub async fn gaps(&self, cutoff: Cutoff) -> io::Result<Vec<Gap>> {
        self.read(move |dir| gap::find(dir, cutoff)).await
    }

    /// Returns the newest records of the range `numbers` as one page, for another node that lacks them. The last record
    /// of the range must have the given hash. The page is empty if this node lacks that record.
    pub async fn page(&self, numbers: RangeInclusive<u64>, hash: AuditHash) -> io::Result<Vec<u8>> {
        self.read(move |dir| gap::page(dir, &numbers, hash)).await
    }

    /// Verifies a page from another node against the hash chain, and writes it into a gap. Returns the remaining gap.
    ///
    /// # Errors
    /// Fails if a record does not match the chain, or if the files cannot be written. No record is added in that case.
    pub async fn fill(&self, gap: Gap, page: Vec<u8>) -> Result<Option<Gap>, FillError> {
        let trail = self.clone();
        let fill = move || {
            let entries = gap.check(&page)?;
            let _order = trail.renumbering.write();
            let file = trail.writer().insert(&gap, &entries)?;
            Ok(gap.without(&entries, file))
        };
        spawn_blocking(fill).await.map_err(io::Error::other)?
    }
}

#[cfg(test)]
impl Trail {
    pub(super) fn append_for_test(&self, entries: &[Arc<AuditEntry>]) {
        self.writer().append(entries).unwrap();
        self.end.send_replace(self.writer().end());
    }
}
