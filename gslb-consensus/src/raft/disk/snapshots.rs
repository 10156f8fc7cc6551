//! Snapshot files. A new snapshot is written atomically next to the old ones, and is fully verified when read.
//!
//! ```text
//! "GSLBSNP1" | meta length u32 | meta (wire v1) | body length u64 | State::encode() | CRC-32
//! ```

use parking_lot::{RwLock, RwLockReadGuard};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::raft::takeover::Branch;
use crate::raft::transport::wire::Wire;
use crate::raft::types::SnapshotMeta;
use gslb_identity::write_atomic;
use gslb_state::State;

/// The first bytes of a snapshot file. The last character is the format version.
const MAGIC: &[u8; 8] = b"GSLBSNP1";

/// Number of snapshots that are kept. The older snapshot is the fallback if the newest is corrupt.
const RETAINED_SNAPSHOTS: usize = 2;

/// The name of the first snapshot of a branch, until the log and the snapshots of the previous branch are gone.
pub(crate) const NEXT_BRANCH: &str = "next-branch";

/// The name of the newest state that this node has followed from memory. Raft does not read it.
pub(crate) const FOLLOWED: &str = "followed";

pub(crate) const SNAPSHOT_MAX_BYTES: u64 = 4 << 30;

#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    pub(crate) path: PathBuf,
}

impl SnapshotFile {
    /// Reads and verifies the snapshot, and returns its metadata and state.
    pub(crate) fn read(&self) -> io::Result<(SnapshotMeta, State)> {
        decode_file(&fs::read(&self.path)?).map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => damaged(&self.path, &error.to_string()),
            _ => error,
        })
    }

    pub(crate) fn read_meta(&self) -> io::Result<SnapshotMeta> {
        let bytes = fs::read(&self.path)?;
        split_file(&bytes).map(|(meta, _)| meta).map_err(|reason| damaged(&self.path, &reason))
    }
}

pub(crate) struct SnapshotDir {
    dir: PathBuf,
    received: AtomicU64,
    /// The branch that this process last moved to. A thread of the stopped Raft instance may still be writing a snapshot
    /// of the previous branch, which must not be stored.
    branch: RwLock<Option<Branch>>,
}

impl SnapshotDir {
    /// Opens the snapshot directory and deletes temporary files left by an earlier run.
    pub(crate) fn open(dir: PathBuf) -> io::Result<Self> {
        for path in files(&dir, "tmp")? {
            fs::remove_file(path)?;
        }
        Ok(Self::open_without_cleanup(dir))
    }

    /// Opens the snapshot directory without modifying it.
    pub(crate) fn open_without_cleanup(dir: PathBuf) -> Self {
        Self { dir, received: AtomicU64::new(0), branch: RwLock::default() }
    }

    pub(crate) fn spool_path(&self) -> PathBuf {
        let count = self.received.fetch_add(1, Ordering::Relaxed);
        self.dir.join(format!("received-{count}.tmp"))
    }

    /// Writes a snapshot and deletes the oldest surplus snapshots.
    pub(crate) fn write(&self, meta: &SnapshotMeta, state: &State) -> io::Result<SnapshotFile> {
        let bytes = encode_file(meta, state).map_err(io::Error::other)?;
        let _branch = self.stay_on(Branch::of(state))?;
        let path = self.dir.join(file_name(meta));
        write_atomic(&path, &bytes, 0o600)?;
        self.remove_old()?;
        Ok(SnapshotFile { path })
    }

    /// Moves a received and already verified snapshot file into the directory.
    pub(crate) fn adopt(
        &self,
        meta: &SnapshotMeta,
        branch: Branch,
        file: &SnapshotFile,
    ) -> io::Result<SnapshotFile> {
        let _branch = self.stay_on(branch)?;
        let path = self.dir.join(file_name(meta));
        if path != file.path {
            File::open(&file.path)?.sync_all()?;
            fs::rename(&file.path, &path)?;
            File::open(&self.dir)?.sync_all()?;
            self.remove_old()?;
        }
        Ok(SnapshotFile { path })
    }

    /// Keeps the directory on `branch` until the guard is dropped. Fails if this node has left that branch.
    fn stay_on(&self, branch: Branch) -> io::Result<RwLockReadGuard<'_, Option<Branch>>> {
        let current = self.branch.read();
        if current.is_some_and(|current| current != branch) {
            return Err(io::Error::other("the snapshot belongs to the history before a takeover"));
        }
        Ok(current)
    }

    /// Stores the first snapshot of another branch, which the next start of Raft moves to.
    pub(crate) fn write_next_branch(&self, meta: &SnapshotMeta, state: &State) -> io::Result<()> {
        let bytes = encode_file(meta, state).map_err(io::Error::other)?;
        write_atomic(&self.dir.join(NEXT_BRANCH), &bytes, 0o600)
    }

    pub(crate) fn next_branch(&self) -> io::Result<Option<(SnapshotMeta, State)>> {
        let file = SnapshotFile { path: self.dir.join(NEXT_BRANCH) };
        match file.read() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => read.map(Some),
        }
    }

    pub(crate) fn write_followed(&self, meta: &SnapshotMeta, state: &State) -> io::Result<()> {
        let bytes = encode_file(meta, state).map_err(io::Error::other)?;
        write_atomic(&self.dir.join(FOLLOWED), &bytes, 0o600)
    }

    /// Returns the state that was followed from memory, or `None` if it is missing or corrupt.
    pub(crate) fn followed(&self) -> Option<(SnapshotMeta, State)> {
        let file = SnapshotFile { path: self.dir.join(FOLLOWED) };
        match file.read() {
            Ok(followed) => Some(followed),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => {
                tracing::error!(%error, "snapshot skipped");
                None
            }
        }
    }

    /// Deletes an obsolete followed state. A failure only wastes space.
    pub(crate) fn remove_followed(&self) {
        let _ = fs::remove_file(self.dir.join(FOLLOWED));
    }

    /// Replaces all snapshots with the first snapshot of the next branch.
    pub(crate) fn enter_next_branch(&self, meta: &SnapshotMeta, branch: Branch) -> io::Result<()> {
        *self.branch.write() = Some(branch);
        self.list()?.into_iter().try_for_each(fs::remove_file)?;
        // Make the deletions durable first, because an old snapshot may have a higher index than the new one.
        File::open(&self.dir)?.sync_all()?;
        fs::rename(self.dir.join(NEXT_BRANCH), self.dir.join(file_name(meta)))?;
        File::open(&self.dir)?.sync_all()
    }

    /// Returns the newest intact snapshot, or `None` if there is none.
    ///
    /// Corrupt snapshots are skipped. The caller must decide whether an older snapshot is sufficient.
    pub(crate) fn newest(&self) -> io::Result<Option<(SnapshotMeta, State, SnapshotFile)>> {
        for path in self.list()?.into_iter().rev() {
            let file = SnapshotFile { path };
            match file.read() {
                Ok((meta, state)) => return Ok(Some((meta, state, file))),
                Err(error) if error.kind() == io::ErrorKind::Unsupported => return Err(error),
                Err(error) => tracing::error!(%error, "snapshot skipped"),
            }
        }
        Ok(None)
    }

    pub(crate) fn largest(&self) -> u64 {
        let lens = self.list().unwrap_or_default().into_iter();
        lens.filter_map(|path| fs::metadata(path).ok()).map(|meta| meta.len()).max().unwrap_or(0)
    }

    /// Returns the paths of all snapshots, oldest first.
    fn list(&self) -> io::Result<Vec<PathBuf>> {
        files(&self.dir, "snp")
    }

    fn remove_old(&self) -> io::Result<()> {
        let paths = self.list()?;
        let surplus = paths.len().saturating_sub(RETAINED_SNAPSHOTS);
        for path in paths.into_iter().take(surplus) {
            fs::remove_file(path)?;
        }
        Ok(())
    }
}

/// Returns the files with the given extension, sorted by name.
fn files(dir: &Path, extension: &str) -> io::Result<Vec<PathBuf>> {
    let paths = fs::read_dir(dir)?.map(|entry| entry.map(|entry| entry.path()));
    let mut paths = paths.collect::<io::Result<Vec<_>>>()?;
    paths.retain(|path| path.extension().is_some_and(|found| found == extension));
    paths.sort();
    Ok(paths)
}

/// Rejects a snapshot whose membership lists this node with another data directory's UUID.
///
/// A snapshot taken before the node became a member does not list the node, and is accepted.
pub(crate) fn check_owner(meta: &SnapshotMeta, node: u64, data_uuid: &str) -> Result<(), String> {
    match meta.last_membership.membership().get_node(&node) {
        Some(dial) if dial.data_uuid != data_uuid => Err(format!(
            "it expects data directory {} for node {node}, not {data_uuid}",
            dial.data_uuid
        )),
        _ => Ok(()),
    }
}

/// Returns a snapshot's file name, which sorts by log index and then by term.
pub(crate) fn file_name(meta: &SnapshotMeta) -> String {
    let (index, term, node) = meta
        .last_log_id
        .map_or((0, 0, 0), |id| (id.index, id.leader_id.term, id.leader_id.node_id));
    format!("{index:020}-{term:020}-{node}.snp")
}

pub(crate) fn encode_file(meta: &SnapshotMeta, state: &State) -> Result<Vec<u8>, String> {
    let meta = meta.encode().map_err(|error| error.to_string())?;
    let meta_len = u32::try_from(meta.len()).map_err(|_| "the membership is too large")?;
    let mut bytes = MAGIC.to_vec();
    bytes.extend_from_slice(&meta_len.to_le_bytes());
    bytes.extend_from_slice(&meta);
    let length_at = bytes.len();
    let body_at = length_at + 8;
    bytes.resize(body_at, 0);
    let mut bytes = state.encode_after(bytes);
    let body_len = (bytes.len() - body_at) as u64;
    if let Some(length) = bytes.get_mut(length_at..body_at) {
        length.copy_from_slice(&body_len.to_le_bytes());
    }
    bytes.extend_from_slice(&crc32fast::hash(&bytes).to_le_bytes());
    Ok(bytes)
}

pub(crate) fn decode_file(bytes: &[u8]) -> io::Result<(SnapshotMeta, State)> {
    let (meta, body) =
        split_file(bytes).map_err(|reason| io::Error::new(io::ErrorKind::InvalidData, reason))?;
    let state = State::decode(body)
        .map_err(|reason| io::Error::new(io::ErrorKind::Unsupported, reason.to_string()))?;
    Ok((meta, state))
}

/// Verifies the checksum of a snapshot file, and splits the file into metadata and body.
fn split_file(bytes: &[u8]) -> Result<(SnapshotMeta, &[u8]), String> {
    let incomplete = || "it is incomplete".to_owned();
    let (content, crc) = bytes.split_last_chunk::<4>().ok_or_else(incomplete)?;
    let rest = content.strip_prefix(MAGIC).ok_or("it is not a snapshot of version 1")?;
    if u32::from_le_bytes(*crc) != crc32fast::hash(content) {
        return Err("its checksum does not match".to_owned());
    }
    let (meta_len, rest) = rest.split_first_chunk::<4>().ok_or_else(incomplete)?;
    let meta_len = u32::from_le_bytes(*meta_len) as usize;
    let (meta, rest) = rest.split_at_checked(meta_len).ok_or_else(incomplete)?;
    let (body_len, body) = rest.split_first_chunk::<8>().ok_or_else(incomplete)?;
    if u64::from_le_bytes(*body_len) != body.len() as u64 {
        return Err(incomplete());
    }
    let meta = SnapshotMeta::decode(meta).map_err(|error| error.to_string())?;
    Ok((meta, body))
}

fn damaged(path: &Path, reason: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{}: {reason}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::types::{LeaderId, LogId};

    fn meta(index: u64) -> SnapshotMeta {
        let log_id = LogId { leader_id: LeaderId { term: 1, node_id: 1 }, index };
        SnapshotMeta { last_log_id: Some(log_id), ..SnapshotMeta::default() }
    }

    fn open_dir(dir: &Path) -> SnapshotDir {
        SnapshotDir::open(dir.to_path_buf()).unwrap()
    }

    #[test]
    fn keeps_two_snapshots_and_reads_newest() {
        let dir = tempfile::tempdir().unwrap();
        let snapshots = open_dir(dir.path());
        assert!(snapshots.newest().unwrap().is_none());
        for index in [5, 9, 100] {
            snapshots.write(&meta(index), &State { index, ..State::default() }).unwrap();
        }
        assert_eq!(snapshots.list().unwrap().len(), 2);
        let (found, state, _) = snapshots.newest().unwrap().unwrap();
        assert_eq!((found, state.index), (meta(100), 100));
    }

    #[test]
    fn late_snapshot_of_the_previous_branch_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        let snapshots = open_dir(dir.path());
        snapshots.write(&meta(9), &State::default()).unwrap();
        snapshots.write_next_branch(&meta(5), &State::default()).unwrap();
        snapshots.enter_next_branch(&meta(5), Branch(7)).unwrap();
        assert!(snapshots.write(&meta(10), &State::default()).is_err());
        assert_eq!(snapshots.newest().unwrap().unwrap().0, meta(5));
        assert!(snapshots.next_branch().unwrap().is_none());
    }

    #[test]
    fn corrupt_snapshot_is_skipped() {
        let dir = tempfile::tempdir().unwrap();
        let snapshots = open_dir(dir.path());
        snapshots.write(&meta(5), &State::default()).unwrap();
        let newest = snapshots.write(&meta(9), &State::default()).unwrap();
        let good = fs::read(&newest.path).unwrap();
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            fs::write(&newest.path, &bad).unwrap();
            assert_eq!(snapshots.newest().unwrap().unwrap().0, meta(5), "byte {at}");
            fs::write(&newest.path, &good[..at]).unwrap();
            assert_eq!(snapshots.newest().unwrap().unwrap().0, meta(5), "length {at}");
        }
    }
}
