//! Implements openraft's log storage traits.

use parking_lot::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, RangeBounds};
use std::sync::Arc;

use openraft::OptionalSend;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use tokio::sync::oneshot;

use super::data_dir::DataDir;
use super::database::{Change, Contents, Database};
use super::writer::{Done, Writer};
use crate::raft::disk::log::OpenError;
use crate::raft::disk::write_latency::Stopwatch;
use crate::raft::types::{Entry, LogId, TypeConfig, Vote, command_len};

/// Maximum total size of the commands in one message to a follower, in bytes.
const MESSAGE_BYTES: usize = 1 << 20;

/// The Raft log store. Reads are served from memory, and changes go through the writer thread.
#[derive(Clone)]
pub(crate) struct LogStore {
    contents: Arc<RwLock<Contents>>,
    writer: Arc<Writer>,
}

impl LogStore {
    /// Opens and verifies the log in a data directory. `stopwatch` measures the latency of every write.
    pub(crate) fn open(data_dir: &DataDir, stopwatch: &Arc<Stopwatch>) -> Result<Self, OpenError> {
        let (database, contents) = Database::open(data_dir)?;
        let writer =
            Writer::start(database, data_dir.watermarks(), Arc::clone(stopwatch), data_dir.disk())
                .map_err(|source| OpenError::File { path: data_dir.log_path(), source })?;
        Ok(Self { contents: Arc::new(RwLock::new(contents)), writer: Arc::new(writer) })
    }

    /// Returns whether the node has never voted or received a log entry.
    pub(crate) fn is_new(&self) -> bool {
        let contents = self.read();
        contents.vote.is_none() && contents.entries.is_empty() && contents.purged.is_none()
    }

    pub(crate) fn command_bytes(&self, upto: u64) -> u64 {
        let contents = self.read();
        let entries = contents.entries.range(..=upto).map(|(_, entry)| command_len(entry));
        entries.fold(0, |sum, length| sum + length as u64)
    }

    /// Returns whether an entry from index `from` onwards has a command of at most `bytes`.
    pub(crate) fn has_entry_within(&self, from: u64, bytes: usize) -> bool {
        self.read().entries.range(from..).any(|(_, entry)| command_len(entry) <= bytes)
    }

    /// Returns the last purged log ID, the last index, and the entries from index `from` onwards.
    pub(crate) fn entries_from(&self, from: u64) -> (Option<LogId>, Option<u64>, Vec<Entry>) {
        let contents = self.read();
        let last = contents.entries.last_key_value().map(|(index, _)| *index);
        let entries = contents.entries.range(from..).map(|(_, entry)| entry.clone()).collect();
        (contents.purged, last, entries)
    }

    pub(crate) async fn compact(&self) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.writer.compact(sender)?;
        receiver.await.map_err(|_| io::Error::other("the log writer has stopped"))?
    }

    /// Writes the queued changes and closes the file. Blocks until both are done.
    pub(crate) fn close(&self) {
        self.writer.close();
    }

    #[cfg(test)]
    pub(crate) fn fail_from_now_on(&self) {
        self.writer.fail_from_now_on();
    }

    fn read(&self) -> RwLockReadGuard<'_, Contents> {
        self.contents.read()
    }

    fn change(&self) -> RwLockWriteGuard<'_, Contents> {
        self.contents.write()
    }

    async fn write(&self, change: Change) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        self.writer.write(change, Done::Reply(sender))?;
        receiver.await.map_err(|_| io::Error::other("the log writer has stopped"))?
    }
}

impl RaftLogReader<TypeConfig> for LogStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> io::Result<Vec<Entry>> {
        let contents = self.read();
        if is_empty(&range) {
            return Ok(Vec::new());
        }
        Ok(contents.entries.range(range).map(|(_, entry)| entry.clone()).collect())
    }

    async fn read_vote(&mut self) -> io::Result<Option<Vote>> {
        Ok(self.read().vote)
    }

    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> io::Result<Vec<Entry>> {
        let contents = self.read();
        let mut bytes = 0;
        let mut batch = Vec::new();
        if start >= end {
            return Ok(batch);
        }
        for entry in contents.entries.range(start..end).map(|(_, entry)| entry) {
            bytes += command_len(entry);
            if bytes > MESSAGE_BYTES && !batch.is_empty() {
                break;
            }
            batch.push(entry.clone());
        }
        Ok(batch)
    }
}

impl RaftLogStorage<TypeConfig> for LogStore {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> io::Result<LogState<TypeConfig>> {
        let contents = self.read();
        Ok(LogState { last_purged_log_id: contents.purged, last_log_id: contents.last() })
    }

    async fn get_log_reader(&mut self) -> Self {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> io::Result<()> {
        self.write(Change::Vote(*vote)).await?;
        self.change().vote = Some(*vote);
        Ok(())
    }

    /// Refuses an entry that the log lacks, because Raft could never start from such a commit index.
    ///
    /// openraft trusts the commit index even of a deposed leader. A majority that was restored from old disks may have
    /// lost that entry. The error restarts Raft, which then forgets the index.
    async fn save_committed(&mut self, committed: Option<LogId>) -> io::Result<()> {
        if let Some(id) = committed.filter(|id| !self.read().covers(*id)) {
            let reason = format!("a leader has committed entry {id}, which this log has lost");
            return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
        }
        self.change().committed = committed;
        self.writer.committed(committed)
    }

    async fn read_committed(&mut self) -> io::Result<Option<LogId>> {
        Ok(self.read().committed)
    }

    async fn append<I>(&mut self, entries: I, callback: IOFlushed<TypeConfig>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<Entry> = entries.into_iter().collect();
        {
            let mut contents = self.change();
            for entry in &entries {
                let last = contents.entries.last_key_value().map(|(_, entry)| entry.log_id);
                let next = last.or(contents.purged).map(|id| id.index + 1);
                let index = entry.log_id.index;
                // Reject an entry that would leave a gap in the log indexes. A log with a gap would later appear
                // shorter than it is.
                if next.is_some_and(|next| next != index) {
                    let reason =
                        format!("entry {index} does not follow the log, which ends at {last:?}");
                    return Err(io::Error::new(io::ErrorKind::InvalidInput, reason));
                }
                contents.entries.insert(index, entry.clone());
            }
        }
        self.writer.write(Change::Append(entries), Done::Flushed(callback))
    }

    async fn truncate_after(&mut self, last: Option<LogId>) -> io::Result<()> {
        let from = last.map_or(0, |id| id.index + 1);
        self.change().entries.split_off(&from);
        self.write(Change::TruncateFrom(from)).await
    }

    async fn purge(&mut self, upto: LogId) -> io::Result<()> {
        {
            let mut contents = self.change();
            contents.entries = contents.entries.split_off(&(upto.index + 1));
            contents.purged = Some(upto);
        }
        self.write(Change::Purge(upto)).await
    }
}

/// Returns whether a range is empty. `BTreeMap::range` panics on some empty ranges.
fn is_empty(range: &impl RangeBounds<u64>) -> bool {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start.saturating_add(1),
        Bound::Unbounded => 0,
    };
    match range.end_bound() {
        Bound::Included(end) => start > *end,
        Bound::Excluded(end) => start >= *end,
        Bound::Unbounded => false,
    }
}
