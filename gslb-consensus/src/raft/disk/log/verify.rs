//! Verifies a data directory without modifying it, and reports the first corruption in each file.
//!
//! ```text
//!  LOCK ------ if a running node holds it, the log is not checked
//!  data.toml - checksum; owner of the directory
//!  log.redb -- a copy in memory: every page, every value; not older than data.toml; no hole
//!  snapshots - each intact; the newest covers the purged log entries
//! ```

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::data_dir::Manifest;
use super::database::{Contents, Database};
use super::dir_lock;
use crate::raft::acceptance::RETIRED_FILE;
use crate::raft::disk::snapshots::{FOLLOWED, NEXT_BRANCH, SnapshotFile, check_owner, file_name};
use crate::raft::types::LogId;

/// The entries of the data directory that do not belong to Raft. Each entry is verified by the module that owns it.
pub const NON_RAFT_ENTRIES: [&str; 16] = [
    "audit",
    "backups",
    "builds",
    "discarded",
    "dnstap",
    "emergency",
    "events",
    "failovers",
    "load",
    "places",
    "queries",
    "served-revision",
    "serving",
    "serving-traffic",
    "signatures",
    "upgraded-from",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Good,
    /// The file is corrupt, missing, or from another data directory. A node refuses to start.
    Damaged,
    /// The file is not part of a node's data. A node ignores it.
    Foreign,
    /// The file was not checked.
    Unchecked,
    /// The file has been modified, but a node can still start.
    Altered,
    /// The file needs no check, because a node ignores any corrupt parts when it reads the file.
    Skipped,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileReport {
    /// The file's path relative to the data directory.
    pub file: String,
    pub verdict: Verdict,
    pub says: String,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataReport {
    pub folder: PathBuf,
    pub files: Vec<FileReport>,
}

impl DataReport {
    pub fn has(&self, verdict: Verdict) -> bool {
        self.files.iter().any(|file| file.verdict == verdict)
    }

    fn add(&mut self, file: &str, verdict: Verdict, message: impl Into<String>) {
        self.files.push(FileReport { file: file.to_owned(), verdict, says: message.into() });
    }

    /// Adds the result of checking a file to the report. `checked` holds either the file's contents with a description,
    /// or an error message. Returns the contents if the file is intact.
    fn add_checked<T>(&mut self, file: &str, checked: Result<(T, String), String>) -> Option<T> {
        let (contents, verdict, message) = match checked {
            Ok((contents, message)) => (Some(contents), Verdict::Good, message),
            Err(reason) => (None, Verdict::Damaged, reason),
        };
        self.add(file, verdict, message);
        contents
    }
}

/// Verifies every file in a data directory. No node can start in the directory during the check.
pub fn verify_data(dir: &Path) -> io::Result<DataReport> {
    let mut report = DataReport { folder: dir.to_path_buf(), files: Vec::new() };
    let names = names(dir)?;
    // Hold the lock until the end, so that no file changes during the check.
    let lock = File::open(dir.join(dir_lock::NAME)).ok();
    let is_used = lock.as_ref().is_some_and(dir_lock::is_held);
    let manifest = check_manifest(dir, &names, &mut report);
    let log = check_log(dir, &names, is_used, manifest.as_ref(), &mut report);
    let newest = check_snapshots(dir, manifest.as_ref(), &mut report)?;
    if let Some(purged) = log.and_then(|log| log.purged)
        && newest < Some(purged)
    {
        let reason = format!(
            "entries up to {} were purged, but no intact snapshot contains them",
            purged.index
        );
        report.add("snapshots", Verdict::Damaged, reason);
    }
    let known = [dir_lock::NAME, "data.toml", "log.redb", "snapshots"];
    let known = [&known[..], &NON_RAFT_ENTRIES, &[RETIRED_FILE]].concat();
    for name in names.iter().filter(|name| !known.contains(&name.as_str())) {
        report.add(name, Verdict::Foreign, describe_foreign_file(name));
    }
    Ok(report)
}

fn describe_foreign_file(name: &str) -> &'static str {
    if name.ends_with(".tmp") {
        "left over from an interrupted write; can be deleted"
    } else if name.starts_with("before-") {
        "the data from before a restore; delete it when you no longer need it"
    } else {
        "not a file of gslb-node"
    }
}

fn names(dir: &Path) -> io::Result<BTreeSet<String>> {
    let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
    fs::read_dir(dir)?.map(|entry| entry.map(name)).collect()
}

fn check_manifest(
    dir: &Path,
    names: &BTreeSet<String>,
    report: &mut DataReport,
) -> Option<Manifest> {
    if !names.contains("data.toml") {
        let (verdict, message) = if names.contains("log.redb") {
            (Verdict::Damaged, "missing, although there is a log")
        } else {
            (Verdict::Unchecked, "missing: no node has used this directory yet")
        };
        report.add("data.toml", verdict, message);
        return None;
    }
    let text = fs::read_to_string(dir.join("data.toml")).map_err(|error| error.to_string());
    let checked = text.and_then(|text| Manifest::open(&text)).map(|manifest| {
        let message =
            format!("belongs to node {}, cluster {}", manifest.node_id, manifest.cluster_uuid);
        (manifest, message)
    });
    report.add_checked("data.toml", checked)
}

/// Verifies the log, using a copy in memory.
fn check_log(
    dir: &Path,
    names: &BTreeSet<String>,
    is_used: bool,
    manifest: Option<&Manifest>,
    report: &mut DataReport,
) -> Option<Contents> {
    if is_used {
        let message = "in use by a running node, which checked it at its start: stop the node to check it again";
        report.add("log.redb", Verdict::Unchecked, message);
        return None;
    }
    if !names.contains("log.redb") {
        if manifest.is_some() {
            let message = "missing, although a node has used this directory";
            report.add("log.redb", Verdict::Damaged, message);
        }
        return None;
    }
    let read = fs::read(dir.join("log.redb")).map_err(|error| error.to_string());
    let checked = read.and_then(|bytes| verify_log_bytes(&bytes, manifest)).map(|log| {
        let (count, last) = (log.entries.len(), log.last().map_or(0, |id| id.index));
        (log, format!("all pages and {count} entries are intact, up to entry {last}"))
    });
    report.add_checked("log.redb", checked)
}

/// Returns the contents of a log, if the log is intact and matches `data.toml`.
pub(in crate::raft) fn verify_log_bytes(
    bytes: &[u8],
    manifest: Option<&Manifest>,
) -> Result<Contents, String> {
    if bytes.is_empty() {
        return Err("it is empty".to_owned());
    }
    // redb may panic on a corrupt file, so treat a panic as corruption.
    let read = std::panic::catch_unwind(|| Database::read(bytes));
    let (log, uuid) = read.unwrap_or_else(|_| Err("it cannot be read".to_owned()))?;
    let Some(manifest) = manifest else { return Ok(log) };
    match uuid {
        Some(uuid) if uuid == manifest.data_uuid => {}
        Some(uuid) => {
            return Err(format!("it belongs to data directory {uuid}, not {}", manifest.data_uuid));
        }
        None => return Err("it is empty".to_owned()),
    }
    manifest.check_age(&log)?;
    Ok(log)
}

/// Verifies each snapshot, and returns the last log ID of the newest intact snapshot.
fn check_snapshots(
    data_dir: &Path,
    manifest: Option<&Manifest>,
    report: &mut DataReport,
) -> io::Result<Option<LogId>> {
    let dir = data_dir.join("snapshots");
    let mut newest = None;
    for name in if dir.is_dir() { names(&dir)? } else { BTreeSet::new() } {
        let shown = format!("snapshots/{name}");
        if name == FOLLOWED {
            report.add(&shown, Verdict::Skipped, "the state that was followed from memory");
            continue;
        }
        if !name.ends_with(".snp") && name != NEXT_BRANCH {
            report.add(&shown, Verdict::Foreign, describe_foreign_file(&name));
            continue;
        }
        let checked = SnapshotFile { path: dir.join(&name) }.read().and_then(|(meta, state)| {
            let foreign = |reason: String| io::Error::new(io::ErrorKind::InvalidData, reason);
            if file_name(&meta) != name && name != NEXT_BRANCH {
                return Err(foreign(format!("its name should be {}", file_name(&meta))));
            }
            if let Some(manifest) = manifest {
                check_owner(&meta, manifest.node_id, &manifest.data_uuid).map_err(foreign)?;
            }
            Ok((meta.last_log_id, format!("intact, revision {}", state.revision())))
        });
        let last = report.add_checked(&shown, checked.map_err(|error| error.to_string()));
        newest = newest.max(last.flatten());
    }
    Ok(newest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unused_directory_passes_and_missing_directory_fails() {
        let dir = tempfile::tempdir().unwrap();
        let report = verify_data(dir.path()).unwrap();
        assert!(!report.has(Verdict::Damaged) && report.has(Verdict::Unchecked), "{report:?}");
        assert!(verify_data(&dir.path().join("nothing")).is_err());
    }
}
