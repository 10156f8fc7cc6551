//! The Raft state machine. It holds the replicated state in memory and applies committed entries to it.

use parking_lot::Mutex;
use std::io;
use std::sync::Arc;

use futures::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{EntryPayload, OptionalSend};
use tokio::sync::watch;

use super::simulation::FaultInjector;
use super::takeover::Branch;
use super::types::{LogData, LogId, Outcome, Snapshot, SnapshotMeta, StoredMembership, TypeConfig};
use super::view::View;
use crate::background::{Priority, compute, in_background, in_place};
use crate::raft::disk::snapshots::{SnapshotDir, SnapshotFile, check_owner};
use gslb_state::{Command, Envelope, State};

/// Command size in bytes from which applying the command may take more than a millisecond.
const HEAVY_COMMAND_BYTES: usize = 64 << 10;

/// Time in ms above which applying an entry is logged as slow.
const SLOW_APPLY_MS: u128 = 100;

type NewestSnapshot = Arc<Mutex<Option<Snapshot>>>;

pub(crate) struct StateMachine {
    state: State,
    /// The last applied log ID, and the membership at that point.
    meta: SnapshotMeta,
    snapshots: Arc<SnapshotDir>,
    newest: NewestSnapshot,
    view: Arc<View>,
    closing: watch::Receiver<bool>,
    fault_injector: Option<Arc<dyn FaultInjector>>,
}

impl StateMachine {
    /// Loads the newest snapshot. openraft then applies the log up to the commit index.
    pub(crate) fn open(
        snapshots: Arc<SnapshotDir>,
        view: Arc<View>,
        closing: watch::Receiver<bool>,
    ) -> io::Result<Self> {
        let found = snapshots.newest()?;
        let mut machine = Self {
            state: State::default(),
            meta: SnapshotMeta::default(),
            snapshots,
            newest: Arc::default(),
            view,
            closing,
            fault_injector: None,
        };
        if let Some((meta, state, file)) = found {
            machine.load_snapshot(meta, state, file);
        }
        machine.publish();
        Ok(machine)
    }

    /// Installs a fault injector that corrupts the applied state. Simulations use it to test their invariant checks.
    pub(crate) fn with_fault_injector(
        self,
        fault_injector: Option<Arc<dyn FaultInjector>>,
    ) -> Self {
        Self { fault_injector, ..self }
    }

    pub(crate) fn applied(&self) -> Option<LogId> {
        self.meta.last_log_id
    }

    pub(crate) fn branch(&self) -> Branch {
        Branch::of(&self.state)
    }

    /// Rejects a snapshot that belongs to another data directory.
    pub(crate) fn check_owner(&self, node: u64, data_uuid: &str) -> Result<(), String> {
        check_owner(&self.meta, node, data_uuid)
    }

    /// Replaces the current state with that of a snapshot.
    fn load_snapshot(&mut self, meta: SnapshotMeta, state: State, snapshot: SnapshotFile) {
        self.view.hashes.restart_at(&state);
        (self.meta, self.state) = (meta.clone(), state);
        let newest = Some(Snapshot { meta, snapshot });
        *self.newest.lock() = newest;
    }

    fn publish(&self) {
        self.view.publish(&self.state, &self.meta);
    }

    /// Applies one command. If this version cannot decode the command, blocks until the node shuts down.
    ///
    /// Skipping the command would make this node silently diverge from the others. The rest of Raft keeps running, so
    /// the node still votes and stores entries.
    async fn apply_command(&mut self, log_id: LogId, proposal: &LogData) -> io::Result<Outcome> {
        let envelope = match run_by_weight(proposal.0.len(), || Envelope::decode(&proposal.0)) {
            Ok(envelope) => envelope,
            Err(unknown) => {
                let reason = format!("entry {}: {unknown}", log_id.index);
                tracing::error!(%reason, "this version cannot apply a command that the cluster has committed: upgrade this node");
                self.publish();
                self.view.set_halted(Some(reason.clone()));
                let _ = self.closing.wait_for(|closing| *closing).await;
                return Err(io::Error::new(io::ErrorKind::Unsupported, reason));
            }
        };
        self.view.count_unsaved(proposal.0.len());
        let weight = match &envelope.proposal.command {
            Command::PutConfig(_) | Command::PutStaged(_) | Command::Revert(_) => usize::MAX,
            Command::PutMeasured(_) => usize::MAX,
            Command::PutTransfer(put) if !put.chunks.is_empty() => usize::MAX,
            Command::HoldTransfer(_) | Command::AcceptTransfer(_) => usize::MAX,
            _ => proposal.0.len(),
        };
        let prepared = match &envelope.proposal.command {
            Command::PutConfig(_) | Command::PutStaged(_) | Command::Revert(_) => {
                self.view.set_prepared(None)
            }
            _ => None,
        };
        let began = tokio::time::Instant::now();
        let reply = run_by_weight(weight, || {
            let reply = self.state.apply_prepared(log_id.index, &envelope, prepared.as_ref());
            self.state.chain_entry(&proposal.0);
            reply
        });
        self.view.hashes.record(&self.state);
        let (index, ms) = (log_id.index, began.elapsed().as_millis());
        if ms > SLOW_APPLY_MS {
            tracing::info!(
                index,
                ms,
                is_prepared = prepared.is_some(),
                "applying a large change delayed later changes"
            );
        }
        if let Some(fault_injector) = &self.fault_injector {
            fault_injector.corrupt(&mut self.state);
        }
        Ok(Outcome(Some(reply)))
    }
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = SnapshotFile;
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, StoredMembership)> {
        Ok((self.applied(), self.meta.last_membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<TypeConfig>>> + Unpin + OptionalSend,
    {
        let mut answers: Vec<(ApplyResponder<TypeConfig>, Outcome)> = Vec::new();
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            let outcome = match &entry.payload {
                EntryPayload::Blank => Outcome::default(),
                EntryPayload::Normal(proposal) => {
                    self.apply_command(entry.log_id, proposal).await?
                }
                EntryPayload::Membership(membership) => {
                    self.meta.last_membership =
                        StoredMembership::new(Some(entry.log_id), membership.clone());
                    Outcome::default()
                }
            };
            self.meta.last_log_id = Some(entry.log_id);
            if let Some(responder) = responder {
                answers.push((responder, outcome));
            }
        }
        // Publish the state before replying, so that a caller with a reply always sees its change.
        self.publish();
        for (responder, outcome) in answers {
            responder.send(outcome);
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder {
            meta: self.meta.clone(),
            state: self.state.clone(),
            snapshots: Arc::clone(&self.snapshots),
            newest: Arc::clone(&self.newest),
            view: Arc::clone(&self.view),
        }
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: SnapshotFile,
    ) -> io::Result<()> {
        let snapshots = Arc::clone(&self.snapshots);
        let wanted = meta.clone();
        let (file, state) = in_background(move || {
            let (found, state) = snapshot.read()?;
            if found != wanted {
                let reason = "the received snapshot is not the announced one";
                return Err(io::Error::new(io::ErrorKind::InvalidData, reason));
            }
            Ok((snapshots.adopt(&wanted, Branch::of(&state), &snapshot)?, state))
        })
        .await?;
        self.load_snapshot(meta.clone(), state, file);
        self.view.reset_unsaved();
        self.publish();
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.newest.lock().clone())
    }
}

/// Runs `work`, which processes `weight` bytes. Before heavy work, moves this thread's other tasks to another worker
/// thread, so that Raft heartbeats are not delayed.
fn run_by_weight<T>(weight: usize, work: impl FnOnce() -> T) -> T {
    if weight < HEAVY_COMMAND_BYTES { work() } else { in_place(work) }
}

/// Writes one snapshot from a copy of the state, so that the state machine can keep applying entries.
pub(crate) struct Builder {
    meta: SnapshotMeta,
    state: State,
    snapshots: Arc<SnapshotDir>,
    newest: NewestSnapshot,
    view: Arc<View>,
}

impl RaftSnapshotBuilder<TypeConfig> for Builder {
    type SnapshotData = SnapshotFile;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let (snapshots, meta, state) =
            (Arc::clone(&self.snapshots), self.meta.clone(), self.state.clone());
        self.view.reset_unsaved();
        let file = compute(Priority::Low, move || snapshots.write(&meta, &state)).await??;
        let built = Snapshot { meta: self.meta.clone(), snapshot: file };
        let mut newest = self.newest.lock();
        // Keep the current snapshot if it is newer. It may have been installed while this snapshot was being built.
        if newest.as_ref().is_none_or(|current| current.meta.last_log_id <= built.meta.last_log_id)
        {
            *newest = Some(built.clone());
        }
        Ok(built)
    }
}
