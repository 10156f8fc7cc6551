//! Stops Raft for a short time, so that a node's log cannot change while it is examined or replaced.
//!
//! A task on this node pauses Raft with a guard. The coordinator of a takeover freezes another node instead. A freeze
//! expires, so that the node continues if the coordinator dies.

use std::time::Duration;

use tokio::sync::{Mutex, MutexGuard, watch};
use tokio::time::{Instant, sleep_until, timeout};

use super::branch::Branch;
use super::reports::TakeoverError;
use crate::raft::core::Core;
use crate::raft::disk::log::LogStore;

/// How long a survivor waits for the coordinator's new branch before it restarts Raft on the old branch.
const FREEZE_DURATION: Duration = Duration::from_secs(10);

/// Timeout for the supervisor to stop Raft.
pub(super) const PAUSE_TIMEOUT: Duration = Duration::from_secs(6);

#[derive(Default)]
pub(super) struct Pause {
    /// Admits one task at a time.
    turn: Mutex<()>,
    state: watch::Sender<PauseState>,
}

#[derive(Default)]
struct PauseState {
    is_held: bool,
    /// Cleared when Raft restarts, so the log is unchanged for as long as this is set.
    freeze: Option<Freeze>,
    /// The closed log. It is set from the moment that Raft has stopped until it may restart.
    log: Option<LogStore>,
}

#[derive(Clone, Copy)]
struct Freeze {
    coordinator: u64,
    /// The branch that the coordinator is about to start.
    next: Branch,
    until: Instant,
}

impl PauseState {
    fn frozen_until(&self) -> Option<Instant> {
        self.freeze.map(|freeze| freeze.until).filter(|until| *until > Instant::now())
    }
}

impl Pause {
    pub(super) fn log(&self) -> Option<LogStore> {
        self.state.borrow().log.clone()
    }

    /// Returns whether this node's log is unchanged since the coordinator of `branch` compared it with the other logs.
    pub(super) fn is_frozen_for(&self, branch: Branch) -> bool {
        self.state.borrow().freeze.is_some_and(|freeze| freeze.next == branch)
    }

    /// Returns whether this node is waiting for a coordinator other than `coordinator`.
    pub(super) fn is_frozen_by_other(&self, coordinator: u64) -> bool {
        let state = self.state.borrow();
        state.frozen_until().is_some()
            && state.freeze.is_some_and(|freeze| freeze.coordinator != coordinator)
    }
}

/// Keeps Raft stopped until it is dropped.
pub(super) struct Paused<'a> {
    pause: &'a Pause,
    _turn: MutexGuard<'a, ()>,
}

impl Paused<'_> {
    /// Keeps Raft stopped for [`FREEZE_DURATION`] after the guard is dropped.
    pub(super) fn freeze(&self, coordinator: u64, next: Branch) {
        let freeze = Freeze { coordinator, next, until: Instant::now() + FREEZE_DURATION };
        self.pause.state.send_modify(|state| state.freeze = Some(freeze));
    }

    /// Ends the pause and any freeze. No other task can pause Raft until the guard is dropped.
    pub(super) fn resume(&self) {
        self.pause.state.send_modify(|state| *state = PauseState::default());
    }
}

impl Drop for Paused<'_> {
    fn drop(&mut self) {
        self.pause.state.send_modify(|state| state.is_held = false);
    }
}

impl Core {
    /// Stops Raft on this node. Fails if another task has paused it, or if Raft has stopped for another reason.
    pub(super) async fn pause_raft(&self) -> Result<Paused<'_>, TakeoverError> {
        let pause = &self.takeover.pause;
        let turn = pause.turn.try_lock().map_err(|_| self.busy())?;
        let paused = Paused { pause, _turn: turn };
        let mut state = pause.state.subscribe();
        pause.state.send_modify(|state| state.is_held = true);
        let stopped = async { state.wait_for(|state| state.log.is_some()).await.is_ok() };
        match timeout(PAUSE_TIMEOUT, stopped).await {
            Ok(true) => Ok(paused),
            _ => Err(self.not_running()),
        }
    }

    pub(super) fn busy(&self) -> TakeoverError {
        TakeoverError::Busy { node: self.identity.name.clone() }
    }

    pub(super) fn not_running(&self) -> TakeoverError {
        let reason = self.view.halted().unwrap_or_else(|| "it is starting or stopping".to_owned());
        TakeoverError::failed(format!("Raft is not running on {}: {reason}", self.identity.name))
    }

    /// Waits until a task requests a pause. The supervisor then stops Raft.
    pub(in crate::raft) async fn pause_requested(&self) {
        let mut state = self.takeover.pause.state.subscribe();
        let _ = state.wait_for(|state| state.is_held).await;
    }

    /// Offers the closed log to the task that requested the pause, and waits until Raft may restart.
    pub(in crate::raft) async fn stay_paused(&self, log: LogStore) {
        let sender = &self.takeover.pause.state;
        let mut changes = sender.subscribe();
        sender.send_modify(|state| state.log = Some(log));
        loop {
            changes.mark_unchanged();
            let mut until = None;
            let is_over = sender.send_if_modified(|state| {
                until = state.frozen_until();
                // After `resume`, the next task may already hold the pause. It must wait for the next log.
                let is_over = state.log.is_none() || (!state.is_held && until.is_none());
                if is_over {
                    (state.freeze, state.log) = (None, None);
                }
                is_over
            });
            if is_over {
                return;
            }
            tokio::select! {
                _ = changes.changed() => {}
                () = sleep_until(until.unwrap_or_else(Instant::now)), if until.is_some() => {}
                () = self.closed() => return,
            }
        }
    }
}
