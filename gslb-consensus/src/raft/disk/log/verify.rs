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

use super::database::{Contents, Database};
use super::folder::Card;
use super::folder_lock;
use crate::raft::disk::snapshots::{SnapshotFile, check_owner, file_name};
use crate::raft::types::LogId;

/// Entries of the data directory that do not belong to Raft. The modules that own them verify them.
pub const NOT_OF_RAFT: [&str; 4] = ["audit", "load", "places", "signatures"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Verdict {
    Good,
    /// The file is corrupt, missing, or from another data directory. A node refuses to start.
    Damaged,
    /// The file does not belong to a node. A node ignores it.
    Foreign,
    /// The file was not checked.
    Unchecked,
    /// The file has been modified, but a node can still start.
    Altered,
    /// The file was not checked, because a node can run without any corrupt parts of it.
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

    fn add(&mut self, file: &str, verdict: Verdict, says: impl Into<String>) {
        self.files.push(FileReport { file: file.to_owned(), verdict, says: says.into() });
    }

    /// Adds the result of checking a file: either its contents with a description, or an error message. Returns the
    /// contents.
    fn add_checked<T>(&mut self, file: &str, checked: Result<(T, String), String>) -> Option<T> {
        let (held, verdict, says) = match checked {
            Ok((held, says)) => (Some(held), Verdict::Good, says),
            Err(why) => (None, Verdict::Damaged, why),
        };
        self.add(file, verdict, says);
        held
    }
}

/// Verifies every file in a data directory. No node can start in the directory during the check.
pub fn verify_data(folder: &Path) -> io::Result<DataReport> {
    let mut report = DataReport { folder: folder.to_path_buf(), files: Vec::new() };
    let names = names(folder)?;
    // Hold the lock until the end, so that no file changes during the check.
    let lock = File::open(folder.join(folder_lock::NAME)).ok();
    let is_used = lock.as_ref().is_some_and(folder_lock::is_held);
    let card = check_card(folder, &names, &mut report);
    let log = check_log(folder, &names, is_used, card.as_ref(), &mut report);
    let newest = check_snapshots(folder, card.as_ref(), &mut report)?;
    if let Some(purged) = log.and_then(|log| log.purged)
        && newest < Some(purged)
    {
        let why = format!(
            "entries up to {} were purged, but no intact snapshot contains them",
            purged.index
        );
        report.add("snapshots", Verdict::Damaged, why);
    }
    let known = [folder_lock::NAME, "data.toml", "log.redb", "snapshots"];
    let known = [&known[..], &NOT_OF_RAFT].concat();
    for name in names.iter().filter(|name| !known.contains(&name.as_str())) {
        report.add(name, Verdict::Foreign, told_of(name));
    }
    Ok(report)
}

fn told_of(name: &str) -> &'static str {
    if name.ends_with(".tmp") {
        "left over from an interrupted write; can be deleted"
    } else if name.starts_with("before-") {
        "the data from before a restore; delete it when you no longer need it"
    } else {
        "not a file of gslb-node"
    }
}

fn names(folder: &Path) -> io::Result<BTreeSet<String>> {
    let name = |entry: fs::DirEntry| entry.file_name().to_string_lossy().into_owned();
    fs::read_dir(folder)?.map(|entry| entry.map(name)).collect()
}

fn check_card(folder: &Path, names: &BTreeSet<String>, report: &mut DataReport) -> Option<Card> {
    if !names.contains("data.toml") {
        let (verdict, says) = if names.contains("log.redb") {
            (Verdict::Damaged, "missing, although there is a log")
        } else {
            (Verdict::Unchecked, "missing: no node has used this folder yet")
        };
        report.add("data.toml", verdict, says);
        return None;
    }
    let text = fs::read_to_string(folder.join("data.toml")).map_err(|error| error.to_string());
    let checked = text.and_then(|text| Card::open(&text)).map(|card| {
        let says = format!("belongs to node {}, cluster {}", card.node_id, card.cluster_uuid);
        (card, says)
    });
    report.add_checked("data.toml", checked)
}

/// Verifies the log, using a copy in memory.
fn check_log(
    folder: &Path,
    names: &BTreeSet<String>,
    is_used: bool,
    card: Option<&Card>,
    report: &mut DataReport,
) -> Option<Contents> {
    if is_used {
        let says = "in use by a running node, which checked it at its start: stop the node to check it again";
        report.add("log.redb", Verdict::Unchecked, says);
        return None;
    }
    if !names.contains("log.redb") {
        if card.is_some() {
            let says = "missing, although a node has used this folder";
            report.add("log.redb", Verdict::Damaged, says);
        }
        return None;
    }
    let read = fs::read(folder.join("log.redb")).map_err(|error| error.to_string());
    let checked = read.and_then(|bytes| log_of(&bytes, card)).map(|log| {
        let (count, last) = (log.entries.len(), log.last().map_or(0, |id| id.index));
        (log, format!("all pages and {count} entries are intact, up to entry {last}"))
    });
    report.add_checked("log.redb", checked)
}

/// Returns the contents of a log, if the log is intact and matches the manifest.
pub(in crate::raft) fn log_of(bytes: &[u8], card: Option<&Card>) -> Result<Contents, String> {
    if bytes.is_empty() {
        return Err("it is empty".to_owned());
    }
    // redb may panic on a corrupt file, so treat a panic as corruption.
    let read = std::panic::catch_unwind(|| Database::read(bytes));
    let (log, uuid) = read.unwrap_or_else(|_| Err("it cannot be read".to_owned()))?;
    let Some(card) = card else { return Ok(log) };
    match uuid {
        Some(uuid) if uuid == card.data_uuid => {}
        Some(uuid) => {
            return Err(format!("it belongs to data folder {uuid}, not {}", card.data_uuid));
        }
        None => return Err("it is empty".to_owned()),
    }
    card.check_age(&log)?;
    Ok(log)
}

/// Verifies each snapshot, and returns the last log ID of the newest intact snapshot.
fn check_snapshots(
    folder: &Path,
    card: Option<&Card>,
    report: &mut DataReport,
) -> io::Result<Option<LogId>> {
    let dir = folder.join("snapshots");
    let mut newest = None;
    for name in if dir.is_dir() { names(&dir)? } else { BTreeSet::new() } {
        let shown = format!("snapshots/{name}");
        if !name.ends_with(".snp") {
            report.add(&shown, Verdict::Foreign, told_of(&name));
            continue;
        }
        let checked = SnapshotFile { path: dir.join(&name) }.read().and_then(|(meta, state)| {
            let foreign = |why: String| io::Error::new(io::ErrorKind::InvalidData, why);
            if file_name(&meta) != name {
                return Err(foreign(format!("its name should be {}", file_name(&meta))));
            }
            if let Some(card) = card {
                check_owner(&meta, card.node_id, &card.data_uuid).map_err(foreign)?;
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
    fn a_folder_that_no_node_has_used_is_not_called_damaged_and_one_that_is_not_there_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let report = verify_data(dir.path()).unwrap();
        assert!(!report.has(Verdict::Damaged) && report.has(Verdict::Unchecked), "{report:?}");
        assert!(verify_data(&dir.path().join("nothing")).is_err());
    }
}
