//! The data directory. It is locked by one process at a time, and accepts only the log that belongs to it.

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::database::Contents;
use super::dir_lock::lock;
use super::log_file::LogFile;
use crate::raft::disk::log::OpenError;
use crate::raft::simulation::Disk;
use gslb_identity::{Identity, make_private, random_uuid, write_atomic};

/// The version of the directory format that this release writes. Version 1 had no checksum in `data.toml`.
const FORMAT: u32 = 2;

/// The contents of `data.toml`, which names the node that owns the data directory. The file also holds two watermarks:
/// the term of the node's last vote, and the index up to which the log was purged. A valid log must have reached both
/// watermarks.
///
/// The file is separate from the log, so that an emptied or rolled-back log is detected.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(in crate::raft) struct Manifest {
    format: u32,
    pub(in crate::raft) cluster_uuid: String,
    pub(in crate::raft) node_id: u64,
    pub(in crate::raft) data_uuid: String,
    /// The highest term in which the node has voted. The log's vote must have at least this term.
    voted_term: u64,
    /// Index below which the log has been purged. The purged entries are covered by a snapshot.
    purged_below: u64,
    /// CRC-32 of the file's text without this line, in hexadecimal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    check: Option<String>,
}

impl Manifest {
    /// Rejects a log whose vote or purge index is older than `data.toml` records. With such a log, the node could break
    /// its earlier Raft promises.
    pub(in crate::raft) fn check_age(&self, log: &Contents) -> Result<(), String> {
        let term = log.vote.map_or(0, |vote| vote.leader_id.term);
        let purged_below = log.purged.map_or(0, |id| id.index + 1);
        if term < self.voted_term {
            return Err(format!(
                "its last vote is from term {term}, but the node has voted in term {}",
                self.voted_term
            ));
        }
        if purged_below < self.purged_below {
            return Err(format!(
                "it begins at entry {purged_below}, but entries below {} were already purged",
                self.purged_below
            ));
        }
        Ok(())
    }

    /// Serialises the manifest, with its checksum as the last line.
    fn seal(&self) -> Result<String, toml::ser::Error> {
        let text = toml::to_string(&Self { check: None, ..self.clone() })?;
        let check = crc32fast::hash(text.as_bytes());
        Ok(format!("{text}check = \"{check:08x}\"\n"))
    }

    /// Parses the text of `data.toml` and verifies its checksum.
    pub(in crate::raft) fn open(text: &str) -> Result<Self, String> {
        let manifest: Self = toml::from_str(text).map_err(|error| error.message().to_owned())?;
        match (manifest.format, &manifest.check) {
            // Accept a `data.toml` of format 1, which has no checksum. The checksum is added when the file is next
            // rewritten.
            (1, None) => Ok(manifest),
            (FORMAT, Some(_)) if manifest.seal().is_ok_and(|sealed| sealed == text) => Ok(manifest),
            (FORMAT, _) => Err("its checksum does not match".to_owned()),
            (1, Some(_)) => Err("its checksum does not match its format".to_owned()),
            (other, _) => {
                Err(format!("its format is {other}; this version supports 1 and {FORMAT}"))
            }
        }
    }
}

/// Makes the log and the snapshots unreadable for other users. Older versions left the permissions to the umask,
/// although these files contain the secrets that probes send.
fn keep_private(root: &Path) {
    let snapshots = fs::read_dir(root.join("snapshots")).into_iter().flatten().flatten();
    for path in snapshots.map(|entry| entry.path()).chain([root.join("log.redb")]) {
        match make_private(&path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => {
                tracing::warn!(%error, path = %path.display(), "other users may read this file");
            }
            _ => {}
        }
    }
}

/// A data directory that this process has locked.
pub(crate) struct DataDir {
    root: PathBuf,
    manifest: Manifest,
    used: bool,
    disk: Option<Arc<dyn Disk>>,
    _lock: File,
}

impl DataDir {
    pub(crate) fn open(root: &Path, identity: &Identity) -> Result<Self, OpenError> {
        let file = |source| OpenError::File { path: root.to_path_buf(), source };
        fs::create_dir_all(root.join("snapshots")).map_err(file)?;
        let lock = lock(root)?;
        let manifest_path = root.join("data.toml");
        let (manifest, used) = match read_manifest(&manifest_path) {
            Ok(manifest) => (manifest, true),
            Err(OpenError::File { source, .. })
                if source.kind() == std::io::ErrorKind::NotFound =>
            {
                (new_manifest(&manifest_path, identity)?, false)
            }
            Err(error) => return Err(error),
        };
        keep_private(root);
        check_owner(root, &manifest, identity)?;
        Ok(Self { root: root.to_path_buf(), manifest, used, disk: None, _lock: lock })
    }

    /// Stores the log on a simulated disk instead of in a file.
    pub(crate) fn with_disk(self, disk: Arc<dyn Disk>) -> Self {
        Self { disk: Some(disk), ..self }
    }

    pub(in crate::raft) fn disk(&self) -> Option<Arc<dyn Disk>> {
        self.disk.clone()
    }

    /// Rereads `data.toml`. Call this before the same process reopens the log.
    pub(crate) fn refresh(&mut self, identity: &Identity) -> Result<(), OpenError> {
        self.manifest = read_manifest(&self.root.join("data.toml"))?;
        self.used = true;
        check_owner(&self.root, &self.manifest, identity)
    }

    pub(crate) fn log_path(&self) -> PathBuf {
        self.root.join("log.redb")
    }

    /// Returns the temporary path of a new log, which is used until the log is complete.
    pub(in crate::raft) fn temp_log_path(&self) -> PathBuf {
        self.root.join("log.redb.tmp")
    }

    pub(in crate::raft) fn log_file(&self) -> LogFile {
        self.disk().map_or_else(|| LogFile::File(self.log_path()), LogFile::Simulated)
    }

    pub(crate) fn snapshots(&self) -> PathBuf {
        self.root.join("snapshots")
    }

    pub(crate) fn data_uuid(&self) -> &str {
        &self.manifest.data_uuid
    }

    /// Returns whether the node has used this directory before, in which case a log must exist.
    pub(in crate::raft) fn is_used(&self) -> bool {
        self.used
    }

    pub(in crate::raft) fn check_age(&self, log: &Contents) -> Result<(), OpenError> {
        let older = |reason| OpenError::Older { path: self.log_path(), reason };
        self.manifest.check_age(log).map_err(older)
    }

    pub(super) fn clear_watermarks(&mut self) -> Result<(), OpenError> {
        self.manifest =
            Manifest { format: FORMAT, voted_term: 0, purged_below: 0, ..self.manifest.clone() };
        let watermarks = self.watermarks();
        watermarks.write().map_err(|source| OpenError::File { path: watermarks.path, source })
    }

    pub(in crate::raft) fn watermarks(&self) -> Watermarks {
        Watermarks { path: self.root.join("data.toml"), manifest: self.manifest.clone() }
    }
}

/// Writes the highest vote term and purge index (the watermarks) to `data.toml`. A watermark is raised only after the
/// log has durably reached it.
pub(in crate::raft) struct Watermarks {
    path: PathBuf,
    manifest: Manifest,
}

impl Watermarks {
    /// Raises the vote term and the purge index in `data.toml`. Rewrites the file only if either value has changed.
    pub(in crate::raft) fn raise(
        &mut self,
        voted_term: Option<u64>,
        purged_below: Option<u64>,
    ) -> std::io::Result<()> {
        let mut manifest = self.manifest.clone();
        manifest.voted_term = manifest.voted_term.max(voted_term.unwrap_or(0));
        manifest.purged_below = manifest.purged_below.max(purged_below.unwrap_or(0));
        if manifest == self.manifest {
            return Ok(());
        }
        manifest.format = FORMAT;
        self.manifest = manifest;
        self.write()
    }

    pub(in crate::raft) fn write(&self) -> std::io::Result<()> {
        let text = self.manifest.seal().map_err(std::io::Error::other)?;
        write_atomic(&self.path, text.as_bytes(), 0o644)
    }
}

/// Creates the contents of `data.toml` for an empty data directory. The file itself is written only after the log
/// exists.
fn new_manifest(path: &Path, identity: &Identity) -> Result<Manifest, OpenError> {
    let data_uuid = random_uuid().map_err(|error| OpenError::File {
        path: path.to_path_buf(),
        source: std::io::Error::other(error.to_string()),
    })?;
    Ok(Manifest {
        format: FORMAT,
        cluster_uuid: identity.cluster_uuid.clone(),
        node_id: identity.node_id,
        data_uuid,
        voted_term: 0,
        purged_below: 0,
        check: None,
    })
}

/// Returns the UUID of the cluster that a data directory belongs to, or `None` if `data.toml` cannot be read.
pub(in crate::raft) fn cluster_of(root: &Path) -> Option<String> {
    read_manifest(&root.join("data.toml")).ok().map(|manifest| manifest.cluster_uuid)
}

fn read_manifest(path: &Path) -> Result<Manifest, OpenError> {
    let text = fs::read_to_string(path)
        .map_err(|source| OpenError::File { path: path.to_path_buf(), source })?;
    Manifest::open(&text).map_err(|reason| OpenError::Damaged { path: path.to_path_buf(), reason })
}

fn check_owner(root: &Path, manifest: &Manifest, identity: &Identity) -> Result<(), OpenError> {
    let foreign = |reason: String| Err(OpenError::Foreign { dir: root.to_path_buf(), reason });
    if manifest.cluster_uuid != identity.cluster_uuid {
        let (theirs, ours) = (&manifest.cluster_uuid, &identity.cluster_uuid);
        return foreign(format!("it belongs to cluster {theirs}, but this node to {ours}"));
    }
    if manifest.node_id != identity.node_id {
        let (theirs, ours) = (manifest.node_id, identity.node_id);
        return foreign(format!("it belongs to node {theirs}, but this is node {ours}"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const FORMAT_1: &str = "format = 1\ncluster_uuid = \"c\"\nnode_id = 3\ndata_uuid = \"d\"\n\
                            voted_term = 7\npurged_below = 40\n";
    const FORMAT_2: &str = "format = 2\ncluster_uuid = \"c\"\nnode_id = 3\ndata_uuid = \"d\"\n\
                            voted_term = 7\npurged_below = 40\ncheck = \"b1760e22\"\n";

    #[test]
    fn both_formats_parse_and_format_2_is_stable() {
        let old = Manifest::open(FORMAT_1).unwrap();
        assert_eq!((old.node_id, old.voted_term, old.purged_below), (3, 7, 40));
        let new = Manifest { format: 2, ..old };
        assert_eq!(new.seal().unwrap(), FORMAT_2);
        assert_eq!(Manifest { check: None, ..Manifest::open(FORMAT_2).unwrap() }, new);
    }

    #[test]
    fn manifest_corruption_is_detected() {
        for bit in 0..FORMAT_2.len() * 8 {
            let mut damaged = FORMAT_2.as_bytes().to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            let Ok(text) = String::from_utf8(damaged) else { continue };
            assert!(Manifest::open(&text).is_err(), "bit {bit}: {text}");
        }
        for end in 0..FORMAT_2.len() {
            assert!(Manifest::open(&FORMAT_2[..end]).is_err(), "length {end}");
        }
    }
}
