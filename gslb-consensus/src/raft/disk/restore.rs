//! Restores a backup into a data directory. The node then continues as the only member. Each restore raises the
//! cluster's history number, which distinguishes revisions from before and after the restore.
//!
//! ```text
//!  backup + identity --> data/restoring/: snapshot, log, data.toml (a new data UUID)
//!  data/*            --> data/before-H/             nothing is deleted
//!  data/restoring/*  --> data/, data.toml last      until then no node starts here
//! ```

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::log::{
    DataDir, OpenError, cluster_of, is_as_restored, last_entry, lock, write_restored,
};
use super::replay::last_state;
use super::snapshots::SnapshotDir;
use crate::raft::emergency::failovers;
use crate::raft::types::{Dial, LeaderId, LogId, Membership, SnapshotMeta, StoredMembership};
use gslb_backup::Backup;
use gslb_identity::Identity;
use gslb_model::DnsName;
use gslb_model::text::abbreviated_list;
use gslb_state::{NodeRecord, RestoreDetails, Revision, State};

const TERM: u64 = 1;

const NAMES_LISTED_MAX: usize = 8;

/// The files that a node needs. `data.toml` is moved into place last, because its presence marks the directory as
/// complete.
const FILES: [&str; 3] = ["snapshots", "log.redb", "data.toml"];

#[derive(Clone)]
pub struct Restore<'a> {
    pub data_dir: &'a Path,
    pub identity: &'a Identity,
    pub record: NodeRecord,
    pub backup: Backup,
    /// A lower bound for the new history number, which counts restores. The new number will be greater than this bound.
    /// Set it if the cluster has used a higher history number than the backup and the data directory show.
    pub above: u32,
    /// Whether the operator confirmed that the existing cluster is abandoned.
    pub confirmed: bool,
    /// The user who requests the restore. Recorded in the audit trail, together with `from` and `reason`.
    pub by: String,
    /// The host on which the restore is requested.
    pub from: String,
    pub reason: String,
    pub at_ms: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Restored {
    pub revision: Revision,
    /// The directory to which the previous data was moved, if there was any.
    pub before: Option<PathBuf>,
    /// Whether the restore starts a new cluster, whose other initial members then join automatically.
    pub new_cluster: bool,
    /// The revision of the newer state in the data directory whose active sites and revocations were kept, if any.
    pub kept_from: Option<Revision>,
    /// The active sites of the names with manual failback, as in `iad: db.example`.
    pub active_sites: Vec<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The restore needs confirmation, because it would discard everything that the cluster has committed since the
    /// backup. Only a founder that has never run may restore without confirmation.
    #[error(
        "this node belongs to an existing cluster, which would lose every change since the \
         backup: confirmation is required"
    )]
    NeedsConfirmation,
    #[error(
        "nothing was restored: the backup lacks the active site of {}, so the writers would get a site that may have \
         stale data. Restore a newer backup. If that active site is lost, move the data directory aside first",
        abbreviated_list(.0, NAMES_LISTED_MAX)
    )]
    MissingSites(Vec<DnsName>),
    #[error(transparent)]
    Open(#[from] OpenError),
    #[error("{path}: {1}", path = .0.display())]
    File(PathBuf, io::Error),
}

/// Restores a backup into a data directory.
///
/// # Errors
/// Fails if the node is running, if the cluster has already started and the restore is not confirmed, if a name with
/// `single_site` would switch, or if a file cannot be written. The previous data is preserved. If it was already moved,
/// it is in the directory `before-H`, where H is the new history number.
pub fn restore(request: Restore<'_>) -> Result<Restored, RestoreError> {
    let dir = request.data_dir;
    fs::create_dir_all(dir).map_err(|error| RestoreError::File(dir.to_path_buf(), error))?;
    let _lock = lock(dir)?;
    let used = FILES.iter().any(|name| dir.join(name).exists());
    // A restore into a new cluster may be repeated without confirmation until that cluster has started.
    let has_begun = !is_untouched(dir, request.identity)
        && (used || request.identity.has_founded() || !request.identity.founder);
    if has_begun && !request.confirmed {
        return Err(RestoreError::NeedsConfirmation);
    }
    // Allow node IDs to be reused only if the backup is restored into a different cluster that has not started yet. In
    // any other case, existing nodes may still hold certificates for those IDs.
    let new_cluster = !has_begun && is_from_other_cluster(&request);
    let previous_history = history_of(dir);
    let history = request.backup.state.history.max(request.above).max(previous_history) + 1;
    let (id, index) = (request.identity.node_id, request.backup.state.index);
    let work = dir.join("restoring");
    let file = |error| RestoreError::File(work.clone(), error);
    if work.exists() {
        fs::remove_dir_all(&work).map_err(file)?;
    }
    let previous_data = describe_previous_data(dir, previous_history);
    let replaced = Arc::new(last_state(dir)).raised_copy();
    let mut state = state(&request, history, previous_data, new_cluster, &replaced);

    let is_newer = replaced.revision() > request.backup.state.revision();
    let kept_from = (is_newer && has_data_of_same_cluster(&request)).then(|| replaced.revision());
    if kept_from.is_some() {
        state = state.with_decisions_of(&replaced).map_err(RestoreError::MissingSites)?;
    }
    let state = state.with_starting_sites(&failovers::stored_in(dir));

    write(&work, &request, &state)?;
    let before = if used { Some(set_aside(dir, history)?) } else { None };
    // Mark the cluster as founded, so that the founder does not create another cluster if it loses its data again.
    request.identity.set_founded().map_err(|error| {
        RestoreError::File(dir.to_path_buf(), io::Error::other(error.to_string()))
    })?;
    for name in FILES {
        rename_durably(&work.join(name), &dir.join(name))?;
    }
    fs::remove_dir_all(&work).map_err(file)?;
    tracing::info!(id, history, index, "restored");
    let revision = Revision { history, index };
    let active_sites = state.describe_active_sites();
    Ok(Restored { revision, before, new_cluster, kept_from, active_sites })
}

/// Returns the highest history number found in the data directory, including the directories left by earlier restores.
/// Returns 0 if no number can be read.
fn history_of(dir: &Path) -> u32 {
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let earlier = entries.filter_map(|entry| {
        entry.file_name().to_str()?.strip_prefix("before-")?.parse::<u32>().ok()
    });
    // Each restore names its `before-H` directory after the new history number H.
    let restored = earlier.max().unwrap_or(0);
    let snapshots = SnapshotDir::open_without_cleanup(dir.join("snapshots"));
    let newest = snapshots.newest().ok().flatten().map_or(0, |(_, state, _)| state.history);
    newest.max(restored)
}

fn is_from_other_cluster(request: &Restore<'_>) -> bool {
    request.backup.about.cluster_uuid != request.identity.cluster_uuid
}

/// Returns whether the data directory belongs to the cluster that has saved the backup.
fn has_data_of_same_cluster(request: &Restore<'_>) -> bool {
    match cluster_of(request.data_dir) {
        Some(uuid) => uuid == request.backup.about.cluster_uuid,
        None => !is_from_other_cluster(request),
    }
}

/// Returns whether the directory holds a restore into a new cluster, and the node has not started since.
fn is_untouched(dir: &Path, identity: &Identity) -> bool {
    let newest = SnapshotDir::open_without_cleanup(dir.join("snapshots")).newest().ok().flatten();
    identity.founder
        && newest.is_some_and(|(_, state, _)| state.last_node_id == identity.node_id)
        && is_as_restored(dir, TERM)
}

fn describe_previous_data(dir: &Path, history: u32) -> String {
    match last_entry(dir) {
        Some(index) => format!("history {history}, a log up to {}", Revision { history, index }),
        None if dir.join("data.toml").exists() => {
            format!("history {history}, a log that cannot be read")
        }
        None => "none".to_owned(),
    }
}

fn audit_details(request: &Restore<'_>, previous_data: String) -> RestoreDetails {
    let about = &request.backup.about;
    let (revision, cluster, node) = (about.revision(), &about.cluster, &about.node);
    RestoreDetails {
        by: request.by.clone(),
        from: request.from.clone(),
        reason: request.reason.clone(),
        at_ms: request.at_ms,
        backup: format!("revision {revision} of cluster {cluster}, saved by node {node}"),
        previous_data,
    }
}

fn state(
    request: &Restore<'_>,
    history: u32,
    previous_data: String,
    new_cluster: bool,
    replaced: &State,
) -> State {
    let (id, record, details) =
        (request.identity.node_id, request.record.clone(), audit_details(request, previous_data));
    let mut state = request.backup.state.clone().restored(history, id, record, details);
    state = state.with_unused_serials(request.backup.about.made_ms, request.at_ms, replaced);
    if is_from_other_cluster(request) {
        state = state.with_new_ca();
    }
    if new_cluster { state.with_new_cluster_node_ids() } else { state.with_fresh_node_ids() }
}

fn write(work: &Path, request: &Restore<'_>, state: &State) -> Result<(), RestoreError> {
    let file = |error| RestoreError::File(work.to_path_buf(), error);
    let data_dir = DataDir::open(work, request.identity)?;
    let id = request.identity.node_id;
    let leader_id = LeaderId { term: TERM, node_id: id };
    let last = LogId { leader_id, index: request.backup.state.index };
    let dial =
        Dial { raft: request.record.raft.clone(), data_uuid: data_dir.data_uuid().to_owned() };
    let membership = Membership::new(vec![[id].into()], BTreeMap::from([(id, dial)]))
        .map_err(|error| file(io::Error::other(error.to_string())))?;
    let meta = SnapshotMeta {
        last_log_id: Some(last),
        last_membership: StoredMembership::new(Some(last), membership),
    };
    let snapshots = SnapshotDir::open(data_dir.snapshots()).map_err(file)?;
    snapshots.write(&meta, state).map_err(file)?;
    write_restored(&data_dir, last)?;
    Ok(())
}

fn set_aside(dir: &Path, history: u32) -> Result<PathBuf, RestoreError> {
    let before = dir.join(format!("before-{history}"));
    fs::create_dir(&before).map_err(|error| RestoreError::File(before.clone(), error))?;
    // Move `data.toml` first, because without it no node accepts the remaining files.
    for name in FILES.iter().rev() {
        let from = dir.join(name);
        if from.exists() {
            rename_durably(&from, &before.join(name))?;
        }
    }
    Ok(before)
}

/// Renames a file and syncs the target directory.
fn rename_durably(from: &Path, to: &Path) -> Result<(), RestoreError> {
    let moved = fs::rename(from, to).and_then(|()| match to.parent() {
        Some(dir) => File::open(dir)?.sync_all(),
        None => Ok(()),
    });
    moved.map_err(|error| RestoreError::File(to.to_path_buf(), error))
}
