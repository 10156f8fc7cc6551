//! Keeps Raft running. A disk failure or a panic stops only the Raft instance, and the node keeps running. Raft is
//! restarted once the disk has free space, after a backoff of 1 to 60 s.
//!
//! ```text
//!  start --> running -- storage error, panic, full disk --> stopped -- free space, 1..60 s --> restart
//!               |------- pause for a takeover ---------> stopped -- the pause ends ------> restart
//!               |                                       |
//!               +------------- node shuts down ---------+--> closed: log and directory released
//! ```

use std::collections::BTreeMap;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use openraft::async_runtime::WatchReceiver;
use openraft::storage::RaftLogStorage;
use tokio::sync::watch;
use tokio::time::{Instant, interval, timeout};

use super::core::Core;
use super::errors::StartError;
use super::machine::StateMachine;
use super::timers::SNAPSHOT_BYTES;
use super::types::{Dial, Raft};
use crate::background::in_place;
use crate::raft::disk::barrier::{Barrier, Step};
use crate::raft::disk::log::{DataDir, LogStore, OpenError};
use crate::raft::disk::log_age::LogAge;
use crate::raft::transport::network::Network;
use gslb_state::nodes::{Space, SpaceLevel};

/// Minimum and maximum delay before Raft is restarted.
const BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(60));

const STOP_TIMEOUT: Duration = Duration::from_secs(5);

const LOG_AGE_CHECK_INTERVAL: Duration = Duration::from_secs(30);

/// The reason why a Raft instance ends.
enum Stop {
    Closed,
    Paused,
    Failed(String),
}

pub(crate) struct Running {
    raft: Raft,
    store: LogStore,
}

impl Running {
    /// Opens the log and the state machine, and starts Raft. All committed entries have been applied when this returns.
    pub(crate) async fn start(core: &Core, data_dir: &mut DataDir) -> Result<Self, StartError> {
        core.finish_switch(data_dir)?;
        let data_dir = &*data_dir;
        // redb may panic on a corrupt file.
        let panicked = |_| StartError::Raft("it panicked".to_owned());
        let open = AssertUnwindSafe(|| LogStore::open(data_dir, &core.disk));
        let store = in_place(|| std::panic::catch_unwind(open)).map_err(panicked)??;
        core.set_store(Some(store.clone()));
        let started =
            AssertUnwindSafe(Self::start_on(core, data_dir, store.clone())).catch_unwind();
        match started.await.unwrap_or_else(|panic| Err(panicked(panic))) {
            Ok(raft) => Ok(Self { raft, store }),
            Err(error) => {
                core.set_store(None);
                in_place(|| store.close());
                Err(error)
            }
        }
    }

    async fn start_on(
        core: &Core,
        data_dir: &DataDir,
        mut store: LogStore,
    ) -> Result<Raft, StartError> {
        let raft_error = |error: &dyn std::fmt::Display| StartError::Raft(error.to_string());
        let (snapshots, view) = (Arc::clone(&core.snapshots), Arc::clone(&core.view));
        let closing = core.closing.subscribe();
        let machine = in_place(|| StateMachine::open(snapshots, view, closing))
            .map_err(StartError::System)?
            .with_fault_injector(core.fault_injector.clone());
        machine
            .check_owner(core.identity.node_id, &core.data_uuid)
            .map_err(|reason| OpenError::Foreign { dir: data_dir.snapshots(), reason })?;
        let purged = store.get_log_state().await.map_err(StartError::System)?.last_purged_log_id;
        if machine.applied() < purged {
            let reason = "no intact snapshot contains the entries that were purged from the log";
            let path = data_dir.snapshots();
            return Err(OpenError::Damaged { path, reason: reason.to_owned() }.into());
        }
        let config = core.timers.openraft(&core.identity.cluster, core.log_entries);
        let config = config.validate().map_err(|error| raft_error(&error))?;
        core.messenger.set_branch(machine.branch());
        let network = Network {
            branch: machine.branch(),
            own_id: core.identity.node_id,
            append_timeout: core.timers.election(),
            messenger: Arc::clone(&core.messenger),
            sending: Arc::clone(&core.sending),
            addresses: Arc::clone(&core.addresses),
            lost_entries: Arc::clone(&core.lost_entries),
            agreement: Arc::clone(&core.agreement),
            objections: Arc::clone(&core.objections),
        };
        let is_new_founder = store.is_new() && core.identity.founder;
        let should_initialize =
            is_new_founder && !(core.identity.has_founded() || core.is_refused_by_peers().await);
        // With other initial members, the founder waits for its readmission like any other member without data.
        if is_new_founder && !should_initialize && core.others().is_empty() {
            return Err(OpenError::Missing { path: data_dir.log_path() }.into());
        }
        let id = core.identity.node_id;
        core.view.set_halted(None);
        let mut halted = core.view.watch_halted();
        // Raft applies the log up to the commit index during startup. An unsupported command halts it at that entry.
        let raft = tokio::select! {
            raft = Raft::new(id, Arc::new(config), network, store, machine) => {
                raft.map_err(|error| raft_error(&error))?
            }
            Ok(_) = halted.wait_for(Option::is_some) => {
                return Err(StartError::Halted(core.view.halted().unwrap_or_default()));
            }
        };
        if should_initialize {
            let dial = Dial { raft: core.advertise.clone(), data_uuid: core.data_uuid.clone() };
            raft.initialize(BTreeMap::from([(id, dial)]))
                .await
                .map_err(|error| raft_error(&error))?;
        }
        if is_new_founder && let Err(error) = core.identity.set_founded() {
            tracing::warn!(%error, "cannot record that the cluster exists, so the loss of this data directory would go unnoticed");
        }
        // If this node is the only voter, start an election immediately. There is no other leader to disrupt, and the
        // DNS service is waiting for a leader.
        let alone = raft
            .with_raft_state(move |state| state.membership_state.effective().voter_ids().eq([id]));
        if alone.await.map_err(|error| raft_error(&error))? {
            raft.trigger().elect(false).await.map_err(|error| raft_error(&error))?;
        }
        Ok(raft)
    }

    /// Purges the log entries covered by a new snapshot, if those entries are large.
    ///
    /// The log is held in memory, and Raft keeps thousands of entries for lagging followers. That is cheap only for
    /// small entries. If they are large, sending the snapshot costs no more than sending the entries.
    async fn purge_large_entries(&self, snapshot: Option<u64>) {
        if let Some(upto) = snapshot
            && self.store.command_bytes(upto) > SNAPSHOT_BYTES
        {
            let _ = self.raft.trigger().purge_log(upto).await;
        }
    }

    /// Takes the next step that removes the entries of an older format generation from the log.
    async fn pass_barrier(&self, barrier: &mut Barrier, applied: u64, snapshot: u64) {
        let _ = match barrier.next_step(&self.store, applied, snapshot) {
            Some(Step::Snapshot) => self.raft.trigger().snapshot().await,
            Some(Step::PurgeUpTo(index)) => self.raft.trigger().purge_log(index).await,
            None => Ok(()),
        };
    }

    async fn stop(self) {
        let _ = timeout(STOP_TIMEOUT, self.raft.shutdown()).await;
        in_place(|| self.store.close());
    }
}

/// Supervises Raft until the node shuts down, then releases the log and the data directory.
pub(crate) async fn supervise(core: Arc<Core>, mut data_dir: DataDir, first: Option<Running>) {
    let Some(mut running) = first else {
        // Raft halted on an unsupported command, which only an upgrade can fix. Until then, the node answers from the
        // last applied state.
        core.refresh_status();
        core.closed().await;
        return;
    };
    loop {
        core.raft.send_replace(Some(running.raft.clone()));
        core.refresh_status();
        let stop = monitor(&core, &running).await;
        core.raft.send_replace(None);
        core.set_store(None);
        let log = running.store.clone();
        running.stop().await;
        let delay = match stop {
            Stop::Closed => break,
            Stop::Paused => {
                core.refresh_status();
                core.stay_paused(log).await;
                Duration::ZERO
            }
            Stop::Failed(reason) => {
                drop(log);
                tracing::error!(%reason, "Raft has stopped on this node and will be restarted");
                core.view.set_halted(Some(reason));
                core.refresh_status();
                BACKOFF.0
            }
        };
        match restart(&core, &mut data_dir, delay).await {
            Some(restarted) => running = restarted,
            None => break,
        }
    }
    core.refresh_status();
    drop(data_dir);
}

/// Restarts Raft after `pause`, retrying with backoff until it runs. Returns `None` if the node shuts down first.
async fn restart(core: &Core, data_dir: &mut DataDir, mut pause: Duration) -> Option<Running> {
    loop {
        core.wait_for_space().await;
        core.sleep_unless_closed(pause).await;
        if *core.closing.borrow() {
            return None;
        }
        let refreshed = in_place(|| data_dir.refresh(&core.identity));
        let started = match refreshed {
            Ok(()) => Running::start(core, data_dir).await,
            Err(error) => Err(error.into()),
        };
        match started {
            Ok(running) => return Some(running),
            Err(error) => {
                tracing::error!(%error, "Raft did not start");
                core.view.set_halted(Some(error.to_string()));
                core.refresh_status();
            }
        }
        pause = (pause * 2).clamp(BACKOFF.0, BACKOFF.1);
    }
}

/// Publishes status changes and triggers snapshots while Raft runs. Returns once Raft must stop.
async fn monitor(core: &Core, running: &Running) -> Stop {
    let raft = &running.raft;
    let mut metrics = raft.metrics();
    let mut snapshot = None;
    let mut age = LogAge::new(snapshot, Instant::now());
    let mut barrier = Barrier::default();
    let mut applied = core.view.watch_applied();
    let mut halted = core.view.watch_halted();
    let mut space = core.space.subscribe();
    let mut age_check = interval(LOG_AGE_CHECK_INTERVAL);
    loop {
        tokio::select! {
            changed = metrics.changed() => {
                let state = metrics.borrow_watched().running_state.clone();
                if let Err(fatal) = state {
                    return Stop::Failed(fatal.to_string());
                }
                if changed.is_err() {
                    return Stop::Failed("its tasks have stopped".to_owned());
                }
                let newest = metrics.borrow_watched().snapshot.map(|id| id.index);
                if newest != snapshot {
                    snapshot = newest;
                    age.update(newest, Instant::now());
                    running.purge_large_entries(newest).await;
                }
                let last_applied = metrics.borrow_watched().last_applied;
                if let Some(last) = last_applied {
                    running.pass_barrier(&mut barrier, last.index, newest.unwrap_or(0)).await;
                }
            }
            _ = applied.changed() => {
                // Do not count staged configuration chunks towards the size threshold that triggers a snapshot. The
                // chunks are part of the state only briefly, so a snapshot that contains them would soon be obsolete.
                let staged = core.view.state().staged.bytes() as u64;
                if core.view.unsaved_bytes() > SNAPSHOT_BYTES + staged {
                    core.view.reset_unsaved();
                    let _ = raft.trigger().snapshot().await;
                }
            }
            _ = age_check.tick() => {
                if let Some(purge) = age.due(core.view.applied(), Instant::now()) {
                    let _ = raft.trigger().snapshot().await;
                    if let Some(upto) = purge {
                        let _ = raft.trigger().purge_log(upto).await;
                    }
                }
            }
            full = until_full(&mut space) => return Stop::Failed(full),
            _ = halted.changed() => {}
            () = core.pause_requested() => return Stop::Paused,
            () = core.closed() => return Stop::Closed,
        }
        core.refresh_status();
    }
}

/// Waits until the disk is full, and returns a message that describes the condition.
async fn until_full(space: &mut watch::Receiver<Space>) -> String {
    let found = space.wait_for(|space| space.level == SpaceLevel::Full).await.map(|space| *space);
    match found {
        Ok(space) => space.to_string(),
        Err(_) => std::future::pending().await,
    }
}
