//! Snapshot files. A new snapshot is written atomically next to the old ones, and is fully verified when read.
//!
//! ```text
//! "GSLBSNP1" | meta length u32 | meta (wire v1) | body length u64 | State::encode() | CRC-32
//! ```

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use crate::raft::transport::wire::Wire;
use crate::raft::types::SnapshotMeta;
use gslb_identity::write_atomic;
use gslb_state::State;

/// The first bytes of a snapshot file. The last character is the format version.
const MAGIC: &[u8; 8] = b"GSLBSNP1";

/// Number of snapshots that are kept. The older snapshot is the fallback if the newest is corrupt.
const RETAINED_SNAPSHOTS: usize = 2;

pub(crate) const SNAPSHOT_MAX_BYTES: u64 = 4 << 30;

#[derive(Clone, Debug)]
pub(crate) struct SnapshotFile {
    pub(crate) path: PathBuf,
}

impl SnapshotFile {
    /// Reads and verifies the snapshot, and returns its metadata and state.
    pub(crate) fn read(&self) -> io::Result<(SnapshotMeta, State)> {
        let bytes = fs::read(&self.path)?;
        let (meta, body) = split_file(&bytes).map_err(|reason| damaged(&self.path, &reason))?;
        let state = State::decode(body)
            .map_err(|reason| io::Error::new(io::ErrorKind::Unsupported, reason.to_string()))?;
        Ok((meta, state))
    }

    pub(crate) fn read_meta(&self) -> io::Result<SnapshotMeta> {
        let bytes = fs::read(&self.path)?;
        split_file(&bytes).map(|(meta, _)| meta).map_err(|reason| damaged(&self.path, &reason))
    }
}

pub(crate) struct SnapshotDir {
    dir: PathBuf,
    received: AtomicU64,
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
        Self { dir, received: AtomicU64::new(0) }
    }

    pub(crate) fn spool_path(&self) -> PathBuf {
        let count = self.received.fetch_add(1, Ordering::Relaxed);
        self.dir.join(format!("received-{count}.tmp"))
    }

    /// Writes a snapshot and deletes the oldest surplus snapshots.
    pub(crate) fn write(&self, meta: &SnapshotMeta, state: &State) -> io::Result<SnapshotFile> {
        let bytes = encode_file(meta, state).map_err(io::Error::other)?;
        let path = self.dir.join(file_name(meta));
        write_atomic(&path, &bytes, 0o600)?;
        self.remove_old()?;
        Ok(SnapshotFile { path })
    }

    /// Moves a received and already verified snapshot file into the directory.
    pub(crate) fn adopt(
        &self,
        meta: &SnapshotMeta,
        file: &SnapshotFile,
    ) -> io::Result<SnapshotFile> {
        let path = self.dir.join(file_name(meta));
        if path != file.path {
            File::open(&file.path)?.sync_all()?;
            fs::rename(&file.path, &path)?;
            File::open(&self.dir)?.sync_all()?;
            self.remove_old()?;
        }
        Ok(SnapshotFile { path })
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

fn encode_file(meta: &SnapshotMeta, state: &State) -> Result<Vec<u8>, String> {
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
