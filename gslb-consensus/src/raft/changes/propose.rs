//! Proposes a command to the leader, with a deadline. The command takes effect at most once. The leader checks the
//! command (`gate` below), adds a timestamp (`stamp`) and appends the command to the log. Any other node forwards the
//! command to the leader.
//!
//! ```text
//!  propose -> leader here?  yes -> gate -> stamp -> distribute -> log -> applied -> Reply
//!                 |  no                      |
//!                 +-> one hop to the leader  +-> interrupted: retry with the same (client, seq)
//! ```

use std::sync::Arc;
use std::time::Duration;

use openraft::errors::{ClientWriteError, RaftError};
use reqwest::StatusCode;
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::distribute::is_bulk;
use crate::background::{Priority, compute, in_background};
use crate::raft::core::Core;
use crate::raft::disk::space::refusal;
use crate::raft::errors::ProposeError;
use crate::raft::leader::format_upgrade::needs_upgrade;
use crate::raft::leader::witness::needs_serving_leader;
use crate::raft::transport::client::{CallError, Callee, Lane};
use crate::raft::transport::upload::Payload;
use crate::raft::types::LogData;
use gslb_identity::crypto::unique_number;
use gslb_state::{Caller, Command, Envelope, Proposal, RefusalCode, Reply};

/// Timeout for one attempt to commit a command on the leader, after which the command is retried. It excludes the time
/// for a configuration's dry run.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(5);

/// How long a node waits for the leader to check a configuration in a dry run. The wait ends early if the leader
/// changes.
const TRIAL_TIMEOUT: Duration = Duration::from_secs(170);

/// The sender of a command. Retries with the same `client` and `seq` take effect only once.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Origin {
    pub client: u128,
    /// Sequence number, which increases with each command of a client.
    pub seq: u64,
    pub actor: String,
    /// How the sender authenticated. The default is a node, which has all permissions.
    pub caller: Caller,
}

impl Origin {
    /// Creates an origin with a new client ID, for a single command.
    pub fn new(actor: impl Into<String>) -> Self {
        let half = || u128::from(unique_number());
        Self {
            client: (half() << 64) | half(),
            seq: 1,
            actor: actor.into(),
            caller: Caller::default(),
        }
    }

    /// Wraps a command for sending to the leader, which adds the timestamp.
    pub(in crate::raft) fn envelope(self, proposal: impl Into<Proposal>) -> Envelope {
        let Self { client, seq, actor, caller } = self;
        let (caller, proposal) = (Some(caller), proposal.into());
        Envelope { client, seq, actor, caller, stamp_ms: 0, proposal }
    }
}

/// The outcome of one attempt to propose a command.
#[derive(Debug)]
pub(crate) enum Attempt {
    /// The command was applied or refused, with this final reply.
    Done(Reply),
    /// The node is not the leader, and may know the leader's ID. The command had no effect.
    NotLeader(Option<u64>),
    /// The command may or may not take effect.
    Unknown(String),
    /// Raft is not running on the node. The command had no effect.
    Stopped(String),
    /// The receiving node does not support the command's format. The command had no effect.
    Unsupported(String),
}

/// The wire format of an attempt's outcome. `kind` is 0 for done, 1 for not leader, 2 for unknown, 3 for stopped and 4
/// for unsupported. These numbers are never reused.
#[derive(Serialize, Deserialize)]
struct AttemptV1 {
    kind: u8,
    reply: Option<Reply>,
    leader: Option<u64>,
    text: String,
}

impl Attempt {
    pub(crate) fn encode(self) -> Result<Vec<u8>, String> {
        let v1 = |kind, reply, leader, text| AttemptV1 { kind, reply, leader, text };
        let v1 = match self {
            Self::Done(reply) => v1(0, Some(reply), None, String::new()),
            Self::NotLeader(leader) => v1(1, None, leader, String::new()),
            Self::Unknown(text) => v1(2, None, None, text),
            Self::Stopped(text) => v1(3, None, None, text),
            Self::Unsupported(text) => v1(4, None, None, text),
        };
        postcard::to_vec(&v1).map_err(|error| error.to_string())
    }

    /// Decodes the response to a forwarded command. An undecodable response gives `Unknown`.
    fn decode(bytes: &[u8]) -> Self {
        match postcard::from_bytes::<AttemptV1>(bytes) {
            Ok(AttemptV1 { kind: 0, reply: Some(reply), .. }) => Self::Done(reply),
            Ok(AttemptV1 { kind: 1, leader, .. }) => Self::NotLeader(leader),
            Ok(AttemptV1 { kind: 3, text, .. }) => Self::Stopped(text),
            Ok(AttemptV1 { kind: 4, text, .. }) => Self::Unsupported(text),
            Ok(AttemptV1 { text, .. }) => Self::Unknown(text),
            Err(error) => Self::Unknown(format!("cannot read the leader's answer: {error}")),
        }
    }
}

impl Core {
    /// Sends a command to the leader and waits for the reply, retrying until the deadline.
    pub(crate) async fn propose(
        self: &Arc<Self>,
        proposal: impl Into<Proposal>,
        origin: Origin,
        within: Duration,
    ) -> Result<Reply, ProposeError> {
        if self.observer.is_some() {
            let members =
                self.view.state().nodes.values().map(|record| record.api.clone()).collect();
            return Err(ProposeError::Observer { members });
        }
        if self.acceptance().is_refused() {
            return Err(ProposeError::NoQuorum { leader: None });
        }
        let deadline = Instant::now() + within;
        let envelope = origin.envelope(proposal);
        let mut status = self.status.subscribe();
        let mut unknown: Option<String> = None;
        let mut pause = Duration::from_millis(25);
        let mut hint = None;
        loop {
            status.mark_unchanged();
            match self.attempt(&envelope, hint.take(), deadline).await {
                Attempt::Done(reply) => return Ok(reply),
                Attempt::NotLeader(leader) => hint = leader,
                Attempt::Unknown(reason) => unknown = Some(reason),
                // Raft is restarting on this node or on the leader. Retry until the deadline, as during an election.
                Attempt::Stopped(reason) if Instant::now() >= deadline => {
                    return Err(unknown.map_or(ProposeError::Stopped { reason }, unknown_error));
                }
                Attempt::Stopped(_) => {}
                // An older leader cannot read the command, so it cannot refuse the command with a useful message.
                Attempt::Unsupported(_)
                    if !envelope.proposal.is_known_in(self.view.state().generation) =>
                {
                    return Ok(needs_upgrade(&envelope.proposal));
                }
                Attempt::Unsupported(reason) => return Err(ProposeError::Unsupported { reason }),
            }
            let lost = self.has_lost_quorum();
            if lost || Instant::now() >= deadline {
                let leader = self.metrics().and_then(|metrics| metrics.current_leader);
                let refused =
                    if lost { ProposeError::NoQuorum { leader } } else { ProposeError::NoLeader };
                return Err(unknown.map_or(refused, unknown_error));
            }
            // Wait before the retry, with exponential backoff. End the wait early if the Raft status changes, because
            // there may be a new leader.
            let wait = deadline.saturating_duration_since(Instant::now()).min(pause);
            let _ = timeout(wait, status.changed()).await;
            pause = (pause * 2).min(Duration::from_millis(400));
        }
    }

    /// Proposes a command if this node is the leader. Never forwards the command.
    pub(in crate::raft) async fn propose_automatic(
        self: &Arc<Self>,
        proposal: impl Into<Proposal>,
        origin: Origin,
        within: Duration,
    ) -> Result<Reply, String> {
        match self.propose_here(origin.envelope(proposal), Instant::now() + within).await {
            Attempt::Done(reply) => Ok(reply),
            Attempt::NotLeader(_) => Err("this node is not the leader".to_owned()),
            Attempt::Unknown(reason) | Attempt::Stopped(reason) | Attempt::Unsupported(reason) => {
                Err(reason)
            }
        }
    }

    async fn attempt(
        self: &Arc<Self>,
        envelope: &Envelope,
        hint: Option<u64>,
        deadline: Instant,
    ) -> Attempt {
        if self.awaits_raise() {
            return Attempt::NotLeader(None);
        }
        let hint = hint.or_else(|| self.memory_leader());
        let Some(metrics) = self.metrics() else {
            let reason =
                self.view.halted().unwrap_or_else(|| "it is starting or stopping".to_owned());
            // Raft is not running on this node, for example because of a disk failure. Forward the command to any other
            // member, which is the leader or can return the leader's ID.
            let Some(other) = hint.or_else(|| self.another_member()) else {
                return Attempt::Stopped(reason);
            };
            return match self.forward(other, envelope, deadline).await {
                Attempt::Unsupported(_) | Attempt::NotLeader(None) => Attempt::Stopped(reason),
                attempt => attempt,
            };
        };
        match hint.or(metrics.current_leader) {
            Some(leader) if leader == metrics.id => {
                self.propose_here(envelope.clone(), deadline).await
            }
            Some(leader) => self.forward(leader, envelope, deadline).await,
            None => Attempt::NotLeader(None),
        }
    }

    /// Returns a randomly chosen other member.
    fn another_member(&self) -> Option<u64> {
        let state = self.view.state();
        let others: Vec<u64> =
            state.nodes.keys().copied().filter(|id| *id != self.identity.node_id).collect();
        let turn = unique_number() as usize;
        others.get(turn.checked_rem(others.len())?).copied()
    }

    pub(crate) async fn propose_here(
        self: &Arc<Self>,
        mut envelope: Envelope,
        deadline: Instant,
    ) -> Attempt {
        let Some(raft) = self.raft() else {
            return Attempt::Stopped("it is starting or stopping".to_owned());
        };
        if let Err(forward) = raft.as_leader() {
            return Attempt::NotLeader(forward.leader_id);
        }
        if let Some(reason) = self.view.halted() {
            return Attempt::Stopped(reason);
        }
        if self.awaits_raise() {
            return Attempt::NotLeader(None);
        }
        let command = &envelope.proposal.command;
        if self.awaits_founder(command) || self.identity.witness && needs_serving_leader(command) {
            return Attempt::NotLeader(None);
        }
        let space = *self.space.borrow();
        let (client, seq) = (envelope.client, envelope.seq);
        if let Some(refusal) = refusal(&self.identity.name, &space, &envelope.proposal.command) {
            return self.refused(client, seq, refusal);
        }
        if let Some(refusal) = self.refuse_unsupported(&envelope.proposal).await {
            return self.refused(client, seq, refusal);
        }
        let before_gate = Instant::now();
        envelope = match self.pass_gate(envelope).await {
            Ok(envelope) => envelope,
            Err(attempt) => match *attempt {
                Attempt::Done(refusal) => return self.refused(client, seq, refusal),
                other => return other,
            },
        };
        envelope.proposal = envelope.proposal.into_logged();
        self.prepare_everywhere(&envelope).await;
        envelope.stamp_ms = self.stamp().await;
        let entry: Arc<[u8]> = envelope.encode().into();
        if is_bulk(&envelope.proposal.command) {
            self.distribute(&entry).await;
        }
        // Extend the deadline by the time taken so far, so that a change still has time to commit after a long dry run
        // or upload.
        let deadline = (deadline + before_gate.elapsed()).min(Instant::now() + ATTEMPT_TIMEOUT);
        let write = raft.client_write(LogData(entry));
        match timeout_at(deadline, write).await {
            Ok(Ok(written)) => match written.data.0 {
                Some(reply) => Attempt::Done(reply),
                None => Attempt::Unknown("the log entry returned no reply".to_owned()),
            },
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(forward)))) => {
                Attempt::NotLeader(forward.leader_id.filter(|id| *id != self.identity.node_id))
            }
            Ok(Err(error)) => Attempt::Unknown(error.to_string()),
            Err(_) => Attempt::Unknown("it was not committed in time".to_owned()),
        }
    }

    /// Returns the outcome for a command that was refused before it reached the log. If an earlier attempt of the same
    /// command was applied, returns that attempt's reply instead. The effect of that attempt may be what caused the
    /// refusal.
    fn refused(&self, client: u128, seq: u64, refusal: Reply) -> Attempt {
        Attempt::Done(
            self.view.state().sessions.cached_reply(client, seq).cloned().unwrap_or(refusal),
        )
    }

    /// Returns whether a command that adds or updates another node must wait. Such a command waits until the founder
    /// has recorded itself and the other initial members in the state.
    ///
    /// Otherwise the IDs of the initial members could be assigned to other nodes, or be mistaken for the IDs of removed
    /// nodes.
    fn awaits_founder(&self, command: &Command) -> bool {
        let state = self.view.state();
        let founders = || self.identity.founders.iter().map(|founder| founder.id);
        let is_early = || self.identity.founder && state.nodes.is_empty();
        match command {
            Command::AddNode(_) | Command::AddWitness(_) | Command::AddObserver(_) => {
                is_early() || founders().any(|id| id > state.last_node_id)
            }
            // A command that records another node's address must wait until the initial members with lower IDs are
            // recorded.
            Command::PutNode(put) if put.id != self.identity.node_id => {
                is_early() || founders().any(|id| id > state.last_node_id && id < put.id)
            }
            _ => false,
        }
    }

    /// Runs the leader's checks on a command before proposing it. The command must leave the cluster with a quorum, and
    /// the daemon's own check (the gate) must accept it. The gate can be slow, so it runs on a background thread to
    /// avoid delaying Raft's timers.
    async fn pass_gate(&self, mut envelope: Envelope) -> Result<Envelope, Box<Attempt>> {
        if let Command::ReadmitNode(readmit) = &mut envelope.proposal.command {
            let refuse = |reason| Attempt::Done(Reply::refused(RefusalCode::Conflict, reason));
            readmit.directory = self.lost_directory(readmit.id).await.map_err(refuse)?;
        }
        if let Err(refused) = self.guard_majority(&envelope.proposal.command).await {
            return Err(Box::new(Attempt::Done(refused)));
        }
        let Some(gate) = self.gate.clone() else { return Ok(envelope) };
        if self.has_tried(&envelope.proposal.command) {
            return Ok(envelope);
        }
        let state = self.view.state();
        let command = &envelope.proposal.command;
        let is_large = needs_trial(command) || matches!(command, Command::PutTransfer(_));
        let priority = Priority::of(command);
        let (is_direct, view) = (matches!(command, Command::PutConfig(_)), Arc::clone(&self.view));
        let check = move || {
            // Merge an owner's objects once. `apply` then gets the very configuration that the gate has compiled.
            let Some(prepared) = is_direct.then(|| state.prepare(&envelope.proposal)).flatten()
            else {
                return gate(&state, &envelope.proposal).map(|()| envelope);
            };
            gate(&state, prepared.direct_change())?;
            view.set_prepared(Some(prepared));
            Ok(envelope)
        };
        let checked = match is_large {
            true => compute(priority, check).await,
            false => in_background(move || Ok(check())).await,
        };
        match checked {
            Ok(Ok(envelope)) => Ok(envelope),
            Ok(Err(reply)) => Err(Box::new(Attempt::Done(reply))),
            Err(error) => Err(Box::new(Attempt::Stopped(format!("the dry run failed: {error}")))),
        }
    }

    /// Forwards a command to the leader. The receiving node never forwards the command again.
    pub(in crate::raft) async fn forward(
        &self,
        leader: u64,
        envelope: &Envelope,
        deadline: Instant,
    ) -> Attempt {
        let remaining = deadline.saturating_duration_since(Instant::now());
        // Allow extra time for a large change, because the leader's dry run and upload may take longer than the timeout
        // for one attempt.
        let trial = if self.gate.is_some() { TRIAL_TIMEOUT } else { Duration::ZERO };
        let (command, body) = (&envelope.proposal.command, Payload::from(envelope.encode()));
        let is_large = is_bulk(command) && body.is_large();
        let ttl = if needs_trial(command) || is_large {
            remaining.max(trial)
        } else {
            remaining.min(ATTEMPT_TIMEOUT)
        };
        let lane = if is_large { Lane::Bulk } else { Lane::Request };
        // The last known leader may have lost its data, and now lead an empty cluster of its own.
        let directory = self.recorded_directory(leader).unwrap_or_default();
        let to = Callee { data_uuid: &directory, ..leader.into() };
        let call = self.messenger.post(lane, "/cluster/v1/propose", to, body, ttl);
        let answer = tokio::select! {
            answer = call => answer,
            () = self.wait_for_new_leader(leader) => {
                return Attempt::Unknown("another node has become leader".to_owned());
            }
        };
        match answer {
            Ok((StatusCode::OK, body)) => Attempt::decode(&body),
            Ok((status, body)) => {
                let text = String::from_utf8_lossy(&body).into_owned();
                Attempt::Unsupported(format!("node {leader} answered {status}: {text}"))
            }
            Err(CallError::Unreachable(_) | CallError::Refused(_) | CallError::Distrusted(_)) => {
                Attempt::NotLeader(None)
            }
            Err(error) => Attempt::Unknown(error.to_string()),
        }
    }

    /// Waits until a node other than `leader` becomes leader in a later term.
    ///
    /// A frozen or partitioned leader never replies, so callers use this to switch to the new leader immediately.
    pub(in crate::raft) async fn wait_for_new_leader(&self, leader: u64) {
        let mut status = self.status.subscribe();
        let term = status.borrow().term;
        let is_other = |id: u64| id != leader;
        // A node that follows from memory has no term of its own.
        let next = status.wait_for(|current| {
            (current.term > term || self.memory_leader().is_some())
                && current.leader.is_some_and(is_other)
        });
        if next.await.is_err() {
            std::future::pending::<()>().await;
        }
    }

    /// Sleeps between retries. Returns early if the node is shutting down.
    pub(crate) async fn sleep_unless_closed(&self, time: Duration) {
        tokio::select! {
            () = sleep(time) => {}
            () = self.closed() => {}
        }
    }
}

/// Returns whether the leader must build the result of a command in a dry run before proposing the command.
fn needs_trial(command: &Command) -> bool {
    matches!(
        command,
        Command::PutConfig(_)
            | Command::PutStaged(_)
            | Command::Revert(_)
            | Command::AcceptTransfer(_)
    )
}

/// Returns the error for a command whose outcome is unknown, with the reason from the last attempt.
fn unknown_error(reason: String) -> ProposeError {
    ProposeError::Unknown { reason }
}
