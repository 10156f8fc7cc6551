//! Adds and removes a node's emergency changes, and publishes them at once. [`EmergencyStore::save`] then updates the
//! file, so that a disk which is full or hangs delays no change.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;

use super::file::ChangeFile;
use super::held::{Changes, HeldChanges, SKEW_MS_MAX};
use super::{EmergencyError, EmergencyPlan};
use crate::background::{Saved, in_place};
use crate::disk_watch::DiskWatch;
use gslb_model::limits::EMERGENCY_HELD_MAX;
use gslb_state::State;
use gslb_state::emergency::{EmergencyChange, EmergencyId};
use gslb_state::served::LocalChanges;
use gslb_state::traffic::LocalFailover;

/// How long a node keeps a change that it no longer needs. After a crash, the stored state can lag behind the state that
/// settled the change.
const RETENTION: Duration = Duration::from_secs(60);

pub(crate) struct EmergencyStore {
    file: Arc<ChangeFile>,
    saved: Saved<Changes>,
    held: watch::Sender<Arc<HeldChanges>>,
    /// The last instant at which each change was needed. The lock is held during every update of the changes.
    needed_at: Mutex<BTreeMap<EmergencyId, Instant>>,
    /// The error of the last write, if the file lacks some of the held changes.
    write_error: Mutex<Option<String>>,
    has_damaged_file: bool,
}

impl EmergencyStore {
    pub(crate) fn open(data_dir: &Path, disk: DiskWatch, cluster_uuid: &str, now_ms: u64) -> Self {
        let file = Arc::new(ChangeFile::new(data_dir, cluster_uuid));
        let changes = file.load();
        let saved = Saved::new(changes.clone(), disk);
        let held = watch::Sender::new(Arc::new(HeldChanges::default().with(changes, now_ms)));
        let has_damaged_file = file.damaged_path().exists();
        let (needed_at, write_error) = (Mutex::default(), Mutex::default());
        Self { file, saved, held, needed_at, write_error, has_damaged_file }
    }

    pub(crate) fn held(&self) -> Arc<HeldChanges> {
        Arc::clone(&self.held.borrow())
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Arc<HeldChanges>> {
        self.held.subscribe()
    }

    /// Returns whether there are no changes to expire, and no failed write to repeat.
    pub(crate) fn is_idle(&self) -> bool {
        self.held().is_empty() && self.write_error.lock().is_none()
    }

    /// Describes a failed write or a damaged file.
    pub(crate) fn file_error(&self) -> Option<String> {
        let (path, damaged) = (self.file.path(), self.file.damaged_path());
        if let Some(error) = &*self.write_error.lock() {
            return Some(format!(
                "cannot write {}: {error}. A restart would lose this node's emergency changes",
                path.display()
            ));
        }
        (self.has_damaged_file && damaged.exists()).then(|| {
            format!(
                "the stored emergency changes were unreadable, and are lost unless another node has them. Check \
                 gslbctl emergency list, then delete {}",
                damaged.display()
            )
        })
    }

    /// Publishes the change that `plan` returns. No other update runs in between.
    pub(crate) fn add_own(
        &self,
        now_ms: u64,
        plan: impl FnOnce() -> Result<EmergencyPlan, EmergencyError>,
    ) -> Result<EmergencyPlan, EmergencyError> {
        in_place(|| {
            let _updating = self.needed_at.lock();
            let plan = plan()?;
            let mut changes = self.held().changes_at(now_ms);
            changes.insert(plan.change.id, Arc::clone(&plan.change));
            self.publish(changes, now_ms);
            Ok(plan)
        })
    }

    /// Adds the changes of another node that `committed` has not settled. `sender_ms` and `now_ms` are the times on the
    /// two nodes. Each change keeps its remaining duration, however much the clocks differ.
    pub(crate) fn add_received(
        &self,
        received: Vec<Arc<EmergencyChange>>,
        committed: &State,
        sender_ms: u64,
        now_ms: u64,
    ) {
        in_place(|| {
            let mut needed_at = self.needed_at.lock();
            let is_unsettled = |id: &EmergencyId| committed.emergencies.outcome(*id).is_none();
            let held = self.held();
            let mut changes = held.changes_at(now_ms);
            let mut unsettled = changes.keys().filter(|id| is_unsettled(id)).count();
            for mut change in received.into_iter().filter(|change| is_unsettled(&change.id)) {
                needed_at.remove(&change.id);
                if changes.contains_key(&change.id) || unsettled >= EMERGENCY_HELD_MAX {
                    continue;
                }
                if sender_ms.abs_diff(now_ms) > SKEW_MS_MAX {
                    let age_ms = sender_ms.saturating_sub(change.made_ms);
                    Arc::make_mut(&mut change).made_ms = now_ms.saturating_sub(age_ms);
                }
                tracing::warn!(id = %change.id, change = change.summary(), "received an emergency change");
                changes.insert(change.id, change);
                unsettled += 1;
            }
            if changes.len() > held.changes.len() {
                self.publish(changes, now_ms);
            }
        });
    }

    /// Publishes expiries, and removes the changes for which `is_needed` has returned false for
    /// [`RETENTION`].
    pub(crate) fn maintain(
        &self,
        committed: &Arc<State>,
        now_ms: u64,
        is_needed: impl Fn(EmergencyId) -> bool,
    ) {
        in_place(|| {
            let mut needed_at = self.needed_at.lock();
            let (held, now) = (self.held(), Instant::now());
            let mut changes = held.changes_at(now_ms);
            changes.retain(|id, _| {
                let at = needed_at.entry(*id).or_insert(now);
                if is_needed(*id) {
                    *at = now;
                }
                now.saturating_duration_since(*at) < RETENTION
            });
            needed_at.retain(|id, _| changes.contains_key(id));
            if changes != held.changes || held.is_outdated(committed, now_ms) {
                self.publish(changes, now_ms);
            }
        });
    }

    /// Writes the held changes. Returns whether the file has them.
    pub(crate) async fn save(&self) -> bool {
        let file = Arc::clone(&self.file);
        let saved = self.saved.update(|| self.held().changes.clone(), move |it| file.save(it));
        let error = saved.await.err().map(|error| error.to_string());
        let mut known = self.write_error.lock();
        if let Some(error) = error.as_ref().filter(|_| known.is_none()) {
            tracing::error!(error, "cannot store the emergency changes; retrying");
        }
        *known = error;
        known.is_none()
    }

    fn publish(&self, changes: Changes, now_ms: u64) {
        self.held.send_modify(|held| *held = Arc::new(held.with(changes, now_ms)));
    }

    /// Replaces the failovers and the local changes that the served state includes.
    pub(crate) fn set_local(&self, failovers: Vec<LocalFailover>, local: &Arc<LocalChanges>) {
        self.held.send_if_modified(|held| {
            let differs = held.failovers != failovers || held.local != *local;
            if differs {
                let mut next = held.with(held.changes.clone(), held.now_ms);
                (next.failovers, next.local) = (failovers, Arc::clone(local));
                *held = Arc::new(next);
            }
            differs
        });
    }
}
