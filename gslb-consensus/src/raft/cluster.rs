//! The handle through which the rest of the daemon uses the Raft cluster.

use parking_lot::Mutex;
use std::net::{SocketAddr, TcpListener};
use std::path::PathBuf;
use std::sync::{Arc, mpsc};
use std::time::Duration;

use axum::Router;
use tokio::runtime::Runtime;
use tokio::sync::watch;
use tokio::time::timeout;

use super::core::Core;
use super::errors::{ProposeError, ReadError, StartError, TransferError};
use super::observer::FeedConfig;
use super::start::{new_core, serve};
use super::status::RaftStatus;
use super::timers::Timers;
use crate::disk_watch::DiskWatch;
use crate::raft::changes::large_config::is_large;
use crate::raft::changes::propose::Origin;
use crate::raft::disk::log::DataDir;
use crate::raft::disk::space::SpaceLimits;
use crate::raft::leader::transfer_target::TransferReason;
use crate::raft::leader::wall_clock::WallClock;
use crate::raft::transport::peer_client::PeerClient;
use gslb_identity::Identity;
use gslb_state::command::RemoveNode;
use gslb_state::{Command, NodeRecord, Proposal, Reply, State};

/// A check that runs on the leader before a command is proposed. A command that it refuses is never committed.
pub type Gate = Arc<dyn Fn(&State, &Proposal) -> Result<(), Reply> + Send + Sync>;

const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

const THREADS: usize = 2;

pub struct ClusterConfig {
    pub data_dir: PathBuf,
    pub identity: Arc<Identity>,
    /// The `host:port` at which other nodes reach this node's Raft listener.
    pub advertise: String,
    /// Additional `host:port` addresses at which to search for nodes that are not at their recorded address.
    pub peers: Vec<String>,
    /// The `host:port` at which operators reach this node's API.
    pub api: String,
    /// The node's failure domain. Nodes that can fail together share a site name. Empty if not configured.
    pub site: String,
    pub continent: Option<gslb_state::Continent>,
    pub timers: Timers,
    /// The daemon's own routes for other nodes and operators, served on the Raft listener.
    pub extra: Router,
    /// Free-space thresholds for the data directory's file system. Below them, the node compacts its log, transfers
    /// leadership or stops Raft.
    pub space: SpaceLimits,
    pub clock: WallClock,
    pub gate: Option<Gate>,
    pub feed: FeedConfig,
}

/// A handle to this node's cluster membership. Clones share one Raft instance, which stops when the last clone is
/// dropped.
#[derive(Clone)]
pub struct Cluster {
    pub(super) core: Arc<Core>,
    pub(super) owner: Arc<Owner>,
    pub(super) address: SocketAddr,
}

pub(super) struct Owner {
    /// The node's own Tokio runtime. `None` in a simulation, where all nodes share one runtime.
    pub(super) runtime: Mutex<Option<Runtime>>,
    pub(super) closing: watch::Sender<bool>,
    pub(super) closed: watch::Receiver<bool>,
}

impl Owner {
    /// Shuts the runtime down without waiting for its threads to exit.
    fn release(&self) {
        let runtime = self.runtime.lock().take();
        if let Some(runtime) = runtime {
            runtime.shutdown_background();
        }
    }
}

impl Drop for Owner {
    fn drop(&mut self) {
        self.closing.send_replace(true);
        self.release();
    }
}

impl Cluster {
    /// Opens the data directory, restores the committed state, starts Raft, and serves other nodes on `listener`.
    ///
    /// Raft runs on its own threads. The call blocks until the state is restored, which needs no other node. A founder
    /// with an empty directory initialises the cluster as its only voter.
    pub fn start(config: ClusterConfig, listener: TcpListener) -> Result<Self, StartError> {
        let address = listener.local_addr().map_err(StartError::System)?;
        listener.set_nonblocking(true).map_err(StartError::System)?;
        let data_dir = DataDir::open(&config.data_dir, &config.identity)?;
        let runtime = tokio::runtime::Builder::new_multi_thread()
            .worker_threads(THREADS)
            .thread_name("gslb-raft")
            .enable_all()
            .build()
            .map_err(StartError::System)?;
        let core = Arc::new(new_core(&config, &data_dir, runtime.handle().clone(), None)?);
        let (started, start_result) = mpsc::channel();
        let (done, closed) = watch::channel(false);
        let closing = core.closing.clone();
        let tasks = Arc::clone(&core);
        runtime.spawn(async move {
            match serve(&tasks, data_dir, listener, config.extra).await {
                Ok(mut running) => {
                    let _ = started.send(Ok(()));
                    while running.join_next().await.is_some() {}
                }
                Err(error) => drop(started.send(Err(error))),
            }
            let _ = done.send(true);
        });
        let owner = Arc::new(Owner { runtime: Mutex::new(Some(runtime)), closing, closed });
        match start_result.recv() {
            Ok(Ok(())) => Ok(Self { core, owner, address }),
            Ok(Err(error)) => Err(error),
            Err(_) => Err(StartError::Raft("its first task stopped early".to_owned())),
        }
    }

    /// Shuts the Raft node down. When this returns, the port and the data directory are released.
    ///
    /// A leader first tries briefly to transfer leadership, so that writes barely pause.
    pub async fn shutdown(&self) {
        if !*self.owner.closing.borrow() {
            let core = Arc::clone(&self.core);
            let handover = self.core.runtime.spawn(async move {
                timeout(core.timers.election(), core.step_down(TransferReason::Leaving)).await
            });
            let _ = handover.await;
        }
        self.close().await;
    }

    /// Stops the Raft node immediately, without transferring leadership or notifying other nodes.
    pub(super) async fn close(&self) {
        self.owner.closing.send_replace(true);
        let _ = self.owner.closed.clone().wait_for(|closed| *closed).await;
        self.owner.release();
    }

    pub fn raft_address(&self) -> SocketAddr {
        self.address
    }

    pub fn watch(&self) -> watch::Receiver<Arc<State>> {
        self.core.view.watch_state()
    }

    pub fn state(&self) -> Arc<State> {
        self.core.view.state()
    }

    /// Proposes a change to the replicated state, forwarding it to the leader if necessary.
    ///
    /// On the leader, the local state includes the change when the reply arrives. A follower may lag briefly; wait for
    /// the reply's revision with [`Self::watch`].
    pub async fn propose(
        &self,
        proposal: impl Into<Proposal>,
        origin: Origin,
    ) -> Result<Reply, ProposeError> {
        self.propose_within(proposal, origin, PROPOSE_TIMEOUT).await
    }

    pub async fn propose_within(
        &self,
        proposal: impl Into<Proposal>,
        origin: Origin,
        within: Duration,
    ) -> Result<Reply, ProposeError> {
        if *self.owner.closing.borrow() {
            return Err(ProposeError::Stopped { reason: "the node is stopping".to_owned() });
        }
        let (core, proposal) = (Arc::clone(&self.core), proposal.into());
        // Limit the number of concurrent commands only if an operator sent them. Reports from nodes must get through
        // even during a flood of API calls. They need no limit, because each kind of report comes from a single task.
        let permit = match origin.caller.is_operator() {
            false => None,
            true => match Arc::clone(&core.operator_permits).try_acquire_owned() {
                Ok(permit) => Some(permit),
                Err(_) => return Err(ProposeError::Busy),
            },
        };
        core.note_request(&proposal, &origin);
        // Run on the cluster's runtime, so that the command is not cancelled if the caller drops this future.
        let proposed = self.core.runtime.spawn(async move {
            let reply = match &proposal.command {
                Command::PutConfig(put) if is_large(&put.config) && core.may_stage(&proposal) => {
                    core.propose_in_chunks(put.clone(), proposal.details.clone(), origin, within)
                        .await
                }
                _ => core.propose(proposal, origin, within).await,
            };
            drop(permit);
            reply
        });
        proposed
            .await
            .unwrap_or_else(|error| Err(ProposeError::Unknown { reason: error.to_string() }))
    }

    pub fn status(&self) -> RaftStatus {
        self.core.status_now()
    }

    pub fn status_changes(&self) -> watch::Receiver<Arc<RaftStatus>> {
        self.core.status.subscribe()
    }

    /// Returns a state that includes every change that any node acknowledged before this call.
    pub async fn linearizable(&self) -> Result<Arc<State>, ReadError> {
        let core = Arc::clone(&self.core);
        let read = self.core.runtime.spawn(async move { core.read_newest().await });
        read.await.unwrap_or(Err(ReadError::Stopped))
    }

    /// Adds a node to the state. The leader then makes the node a learner and, once it has caught up, a voter.
    ///
    /// If `id` is `None`, the node gets the next free ID, which is returned in the reply.
    pub async fn add_node(
        &self,
        id: Option<u64>,
        record: NodeRecord,
        origin: Origin,
    ) -> Result<Reply, ProposeError> {
        let command = match id {
            Some(id) => Command::PutNode(gslb_state::command::PutNode { id, record }),
            None => Command::AddNode(record),
        };
        self.propose(command, origin).await
    }

    /// Removes a node from the state. The leader then demotes the node and removes it from the Raft membership.
    pub async fn remove_node(&self, id: u64, origin: Origin) -> Result<Reply, ProposeError> {
        self.propose(Command::RemoveNode(RemoveNode { id }), origin).await
    }

    /// Transfers leadership to another voter. Returns once this node sees that voter as the leader.
    pub async fn transfer_leader(&self, to: u64) -> Result<(), TransferError> {
        let core = Arc::clone(&self.core);
        let handed = self.core.runtime.spawn(async move { core.transfer(to).await });
        handed.await.unwrap_or_else(|error| Err(TransferError::Failed(error.to_string())))
    }

    /// Returns the current cluster time in ms, for comparisons with times in the replicated state.
    pub fn time_ms(&self) -> u64 {
        self.core.estimated_time_ms()
    }

    /// Returns whether a member or observer has been removed, so that its certificate must be refused.
    pub fn has_removed(&self, id: u64) -> bool {
        self.core.has_removed(id)
    }

    /// Returns the time of the voters' clocks in ms, for times that others compare with their own clocks. It is behind
    /// cluster time after the clocks have been set back.
    pub fn voters_ms(&self) -> u64 {
        self.core.time.clock.voters_ms()
    }

    pub fn timers(&self) -> Timers {
        self.core.timers
    }

    /// Returns the watch over the disk of the data directory.
    pub fn disk_watch(&self) -> DiskWatch {
        self.core.disk.watch.clone()
    }

    pub fn peer(&self, id: u64) -> PeerClient {
        PeerClient { core: Arc::clone(&self.core), id }
    }
}

#[cfg(test)]
impl Cluster {
    pub(super) fn fail_disk_for_test(&self) {
        self.core.store().unwrap().fail_from_now_on();
    }

    /// Appends a log entry that this version cannot decode as a command.
    pub(super) fn poison_for_test(&self) {
        let raft = self.core.raft().unwrap();
        let bytes: Arc<[u8]> = b"from a newer version".as_slice().into();
        self.core.runtime.spawn(async move {
            let _ = raft.client_write(super::types::LogData(bytes)).await;
        });
    }

    pub(super) async fn largest_command_for_test(&self) -> usize {
        use openraft::storage::RaftLogReader;
        let entries = self.core.store().unwrap().try_get_log_entries(..).await.unwrap();
        entries.iter().map(super::types::command_len).max().unwrap_or(0)
    }

    /// Takes a snapshot and purges all log entries that the snapshot covers.
    pub(super) async fn purge_for_test(&self) {
        use openraft::async_runtime::WatchReceiver;
        let raft = self.core.raft().unwrap();
        raft.trigger().snapshot().await.unwrap();
        let mut metrics = raft.metrics();
        while metrics.borrow_watched().snapshot.is_none() {
            metrics.changed().await.unwrap();
        }
        let upto = metrics.borrow_watched().snapshot.unwrap().index;
        raft.trigger().purge_log(upto).await.unwrap();
        self.purged_for_test(upto).await;
    }

    pub(super) async fn purged_for_test(&self, upto: u64) {
        use openraft::async_runtime::WatchReceiver;
        let mut metrics = self.core.raft().unwrap().metrics();
        while metrics.borrow_watched().purged.is_none_or(|id| id.index < upto) {
            metrics.changed().await.unwrap();
        }
    }
}
