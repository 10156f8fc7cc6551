//! The state that all Raft tasks of a node share.

use parking_lot::Mutex;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, ServerState};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use super::acceptance::Objections;
use super::agreement::Agreement;
use super::changes::distribute::Series;
use super::cluster::Gate;
use super::emergency::EmergencyPart;
use super::observer::ObserverPart;
use super::quorum::Quorum;
use super::simulation::FaultInjector;
use super::status::{Member, RaftStatus, Role};
use super::takeover::TakeoverPart;
use super::timers::Timers;
use super::types::{Membership, Raft, TypeConfig};
use super::view::View;
use crate::follow::FeedServer;
use crate::raft::disk::followed::Followed;
use crate::raft::disk::from_memory::MemoryFollowers;
use crate::raft::disk::log::LogStore;
use crate::raft::disk::snapshots::SnapshotDir;
use crate::raft::disk::space::SpaceLimits;
use crate::raft::disk::write_latency::Stopwatch;
use crate::raft::leader::cluster_time::Timekeeper;
use crate::raft::leader::wall_clock::ms;
use crate::raft::transport::address_book::AddressBook;
use crate::raft::transport::client::Messenger;
use crate::raft::transport::inbox::Inbox;
use crate::raft::transport::lost_entries::LostEntries;
use gslb_identity::Identity;
use gslb_state::command::PutStaged;
use gslb_state::nodes::Space;
use gslb_state::{NodeRecord, State};

pub(crate) type Metrics = openraft::RaftMetrics<TypeConfig>;

pub(crate) struct Core {
    pub(crate) identity: Arc<Identity>,
    pub(crate) timers: Timers,
    pub(crate) data_uuid: String,
    pub(crate) data_dir: PathBuf,
    pub(crate) space_limits: SpaceLimits,
    pub(crate) space: watch::Sender<Space>,
    pub(crate) disk: Arc<Stopwatch>,
    pub(crate) advertise: String,
    /// Addresses at which to search for other nodes, in addition to their recorded addresses.
    pub(crate) peers: Vec<String>,
    pub(crate) api: String,
    pub(crate) site: String,
    pub(crate) continent: Option<gslb_state::Continent>,
    pub(crate) view: Arc<View>,
    pub(crate) addresses: Arc<AddressBook>,
    pub(crate) messenger: Arc<Messenger>,
    pub(crate) snapshots: Arc<SnapshotDir>,
    pub(crate) gate: Option<Gate>,
    pub(crate) runtime: tokio::runtime::Handle,
    pub(crate) closing: watch::Sender<bool>,
    pub(crate) raft: watch::Sender<Option<Raft>>,
    pub(crate) status: watch::Sender<Arc<RaftStatus>>,
    pub(crate) started: Instant,
    pub(crate) time: Timekeeper,
    pub(crate) objections: Arc<Objections>,
    /// The ID of the last removed node that contacted this node, and the time of that contact.
    pub(crate) last_stray: Mutex<Option<(u64, Instant)>>,
    pub(crate) lost_entries: Arc<LostEntries>,
    pub(crate) agreement: Arc<Agreement>,
    pub(crate) inbox: Inbox,
    pub(crate) large_commands: Series,
    /// The feed to followers, and the reports received from them.
    pub(crate) feed_server: FeedServer,
    /// Observer-specific state. `None` on a member.
    pub(crate) observer: Option<ObserverPart>,
    pub(crate) emergency: EmergencyPart,
    pub(crate) takeover: TakeoverPart,
    pub(crate) store: Mutex<Option<LogStore>>,
    /// Limits the number of concurrent operator commands. The node's own commands need no permit.
    pub(crate) operator_permits: Arc<Semaphore>,
    pub(crate) receiving: Semaphore,
    /// Permit for sending a snapshot.
    pub(crate) sending: Arc<Semaphore>,
    /// Permit for staging a configuration in chunks.
    pub(crate) staging: Semaphore,
    /// The last chunked configuration that this node checked in a dry run.
    pub(crate) last_tried: Mutex<Option<PutStaged>>,
    pub(crate) quorum: Quorum,
    /// The leader of the quorum that this node follows from memory, because it cannot write its log.
    pub(crate) memory_leader: Mutex<Option<u64>>,
    pub(crate) memory_followers: MemoryFollowers,
    pub(crate) followed: Followed,
    /// Number of log entries between two snapshots. The same number of entries stays in the log after a snapshot, for
    /// lagging nodes.
    pub(crate) log_entries: u64,
    pub(crate) fault_injector: Option<Arc<dyn FaultInjector>>,
}

/// How long a removed node is reported in the status after its last message.
const STRAY_REPORT_DURATION: Duration = Duration::from_secs(60);

impl Core {
    pub(crate) fn raft(&self) -> Option<Raft> {
        self.raft.borrow().clone()
    }

    pub(crate) fn store(&self) -> Option<LogStore> {
        self.store.lock().clone()
    }

    pub(crate) fn set_store(&self, store: Option<LogStore>) {
        *self.store.lock() = store;
    }

    pub(crate) fn metrics(&self) -> Option<Metrics> {
        self.read_metrics(Metrics::clone)
    }

    /// Passes Raft's metrics to `read`. That closure must not block or take a lock, because Raft cannot publish metrics
    /// while the closure runs (openraft #1238).
    pub(super) fn read_metrics<T>(&self, read: impl FnOnce(&Metrics) -> T) -> Option<T> {
        self.raft.borrow().as_ref().map(|raft| read(&raft.metrics().borrow_watched()))
    }

    /// Returns the time since a member last responded to this leader, or `None` if the member has never responded.
    pub(crate) fn time_since_response(metrics: &Metrics, id: u64) -> Option<Duration> {
        metrics.heartbeat.as_ref()?.get(&id)?.as_ref().map(|at| at.elapsed())
    }

    /// Returns the time since a member last showed this leader that it follows the state, through Raft or from memory.
    /// Returns `None` if the member has never done so.
    pub(crate) fn time_since_followed(&self, metrics: &Metrics, id: u64) -> Option<Duration> {
        let through_raft = Self::time_since_response(metrics, id);
        let from_memory = self.memory_followers.time_since_progress(id);
        through_raft.into_iter().chain(from_memory).min()
    }

    /// Returns the actor name for commands that this node proposes on its own initiative.
    pub(crate) fn actor(&self) -> String {
        format!("node {}", self.identity.name)
    }

    pub(crate) fn own_record(&self) -> NodeRecord {
        let (name, raft) = (self.identity.name.clone(), self.advertise.clone());
        NodeRecord { name, raft, api: self.api.clone() }
    }

    pub(crate) fn learn_addresses(&self, state: &State) {
        for (id, record) in state.nodes.iter().filter(|(id, _)| **id != self.identity.node_id) {
            self.addresses.set(*id, &record.raft);
        }
    }

    /// Records that a node that is no longer a member has contacted this node.
    pub(crate) fn record_stray(&self, id: u64) {
        let mut stray = self.last_stray.lock();
        *stray = Some((id, Instant::now()));
    }

    /// Returns the ID of a former member that recently contacted this node. Such a node was either removed, or belonged
    /// to the cluster only before a restore from a backup.
    fn stray(&self) -> Option<u64> {
        let stray = *self.last_stray.lock();
        stray.filter(|(_, at)| at.elapsed() < STRAY_REPORT_DURATION).map(|(id, _)| id)
    }

    pub(crate) fn status_now(&self) -> RaftStatus {
        let stopped = RaftStatus::stopped(self.identity.node_id);
        let mut status = match self.read_metrics(Self::status_of) {
            _ if self.observer.is_some() => RaftStatus { role: Role::Observer, ..stopped },
            Some(status) => RaftStatus { clocks_apart_s: self.time.skew_s(), ..status },
            None => with_members(stopped, self.view.committed().0.last_membership.membership()),
        };
        status.leader = self.memory_leader().or(status.leader);
        status.is_stalled = self.stall().is_some();
        status.applied_index = self.view.applied().unwrap_or(0);
        status.quorum_age_ms = self.quorum_age().map(ms);
        status.halted = self.view.halted();
        status.space = *self.space.borrow();
        status.has_wrong_data_folder = self.has_unexpected_directory();
        status.stray = self.stray();
        status.lost_entries = self.lost_entries.recent();
        status.clones = self.agreement.clones.nodes();
        status.disk = self.disk.read(Instant::now());
        status
    }

    fn status_of(metrics: &Metrics) -> RaftStatus {
        let role = match metrics.state {
            ServerState::Learner => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader => Role::Leader,
            ServerState::Shutdown => Role::Stopped,
        };
        let status = RaftStatus {
            leader: metrics.current_leader,
            role,
            term: metrics.current_term,
            last_log_index: metrics.last_log_index.unwrap_or(0),
            ..RaftStatus::stopped(metrics.id)
        };
        with_members(status, metrics.membership_config.membership())
    }

    pub(crate) fn memory_leader(&self) -> Option<u64> {
        *self.memory_leader.lock()
    }

    pub(crate) fn leader(&self) -> Option<u64> {
        self.memory_leader().or_else(|| self.read_metrics(|it| it.current_leader).flatten())
    }

    /// Publishes the status, unless only ages and timings have changed.
    pub(crate) fn refresh_status(&self) {
        let current = self.status_now();
        self.status.send_if_modified(|published| {
            // The number of free bytes changes constantly, so compare only the resulting disk space level.
            let space = Space { free_bytes: published.space.free_bytes, ..current.space };
            let (quorum_age_ms, disk) = (published.quorum_age_ms, published.disk);
            let same = RaftStatus { quorum_age_ms, space, disk, ..current.clone() } == **published;
            if !same {
                *published = Arc::new(current);
            }
            !same
        });
    }

    pub(crate) async fn closed(&self) {
        let _ = self.closing.subscribe().wait_for(|closing| *closing).await;
    }
}

fn with_members(status: RaftStatus, membership: &Membership) -> RaftStatus {
    // Report a node as a voter only if it is in every voter set. During a membership change (joint consensus) there
    // are two sets, so a new voter is reported only once the change is complete.
    let configs = membership.get_joint_config();
    let member = |(id, dial): (&u64, &super::types::Dial)| Member {
        id: *id,
        voter: configs.iter().all(|voters| voters.contains(id)),
        raft: dial.raft.clone(),
    };
    RaftStatus {
        members: membership.nodes().map(member).collect(),
        joint_voters: if configs.len() > 1 { configs.clone() } else { Vec::new() },
        ..status
    }
}
