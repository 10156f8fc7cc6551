//! The state that all Raft tasks of a node share.

use gslb_sync::IgnorePoison;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use openraft::async_runtime::WatchReceiver;
use openraft::{Instant as _, ServerState};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use super::cluster::Gate;
use super::observer::ObserverPart;
use super::simulation::FaultInjector;
use super::status::{Member, RaftStatus, Role};
use super::timers::Timers;
use super::types::{Raft, TypeConfig};
use super::view::View;
use crate::follow::FeedServer;
use crate::raft::disk::log::LogStore;
use crate::raft::disk::snapshots::SnapshotFolder;
use crate::raft::disk::space::SpaceLimits;
use crate::raft::disk::write_latency::Stopwatch;
use crate::raft::leader::agreed_time::Timekeeper;
use crate::raft::leader::wall_clock::ms;
use crate::raft::transport::address_book::AddressBook;
use crate::raft::transport::client::Messenger;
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
    /// Where other nodes may be, besides where they are recorded.
    pub(crate) peers: Vec<String>,
    pub(crate) api: String,
    pub(crate) site: String,
    pub(crate) view: Arc<View>,
    pub(crate) book: Arc<AddressBook>,
    pub(crate) messenger: Arc<Messenger>,
    pub(crate) snapshots: Arc<SnapshotFolder>,
    pub(crate) gate: Option<Gate>,
    pub(crate) runtime: tokio::runtime::Handle,
    pub(crate) closing: watch::Sender<bool>,
    pub(crate) raft: watch::Sender<Option<Raft>>,
    pub(crate) status: watch::Sender<Arc<RaftStatus>>,
    pub(crate) started: Instant,
    pub(crate) time: Timekeeper,
    /// Held by who raises the generation.
    pub(crate) raising: tokio::sync::Mutex<()>,
    /// Whether the other nodes expect another data folder than this one.
    pub(crate) wrong_data_folder: AtomicBool,
    /// Who spoke to this node last though it is no member any more, and when.
    pub(crate) stray: Mutex<Option<(u64, Instant)>>,
    pub(crate) lost: Arc<LostEntries>,
    /// What followers are fed by, and what they say of themselves.
    pub(crate) feed_server: FeedServer,
    /// The part of an observer; none: a member.
    pub(crate) observer: Option<ObserverPart>,
    pub(crate) store: Mutex<Option<LogStore>>,
    /// Places for commands of callers; the node's own need none.
    pub(crate) places: Arc<Semaphore>,
    pub(crate) receiving: Semaphore,
    /// The place for a snapshot that is sent.
    pub(crate) sending: Arc<Semaphore>,
    /// The place for a configuration that comes in chunks.
    pub(crate) staging: Semaphore,
    /// What this node tried last of what comes in chunks.
    pub(crate) tried: Mutex<Option<PutStaged>>,
    /// When this node last knew of a quorum, ms after `started` and one more; 0: never.
    pub(crate) heard: AtomicU64,
    /// Entries after which a snapshot is made, and that are kept for nodes that lag.
    pub(crate) log_entries: u64,
    pub(crate) fault_injector: Option<Arc<dyn FaultInjector>>,
}

/// How long it is told of a node that is no member any more after it spoke last.
const STRAY: Duration = Duration::from_secs(60);

impl Core {
    pub(crate) fn raft(&self) -> Option<Raft> {
        self.raft.borrow().clone()
    }

    pub(crate) fn store(&self) -> Option<LogStore> {
        self.store.lock().ignore_poison().clone()
    }

    pub(crate) fn set_store(&self, store: Option<LogStore>) {
        *self.store.lock().ignore_poison() = store;
    }

    pub(crate) fn metrics(&self) -> Option<Metrics> {
        self.read_metrics(Metrics::clone)
    }

    /// `read` must not wait or take a lock: Raft cannot publish meanwhile (openraft #1238).
    fn read_metrics<T>(&self, read: impl FnOnce(&Metrics) -> T) -> Option<T> {
        self.raft.borrow().as_ref().map(|raft| read(&raft.metrics().borrow_watched()))
    }

    /// How long ago a member answered this node as its leader; none: it has not.
    pub(crate) fn silence(metrics: &Metrics, id: u64) -> Option<Duration> {
        metrics.heartbeat.as_ref()?.get(&id)?.as_ref().map(|at| at.elapsed())
    }

    /// Who proposes what this node does unasked.
    pub(crate) fn actor(&self) -> String {
        format!("node {}", self.identity.name)
    }

    pub(crate) fn own_record(&self) -> NodeRecord {
        let (name, raft) = (self.identity.name.clone(), self.advertise.clone());
        NodeRecord { name, raft, api: self.api.clone() }
    }

    pub(crate) fn learn_addresses(&self, state: &State) {
        for (id, record) in state.nodes.iter().filter(|(id, _)| **id != self.identity.node_id) {
            self.book.set(*id, &record.raft);
        }
    }

    pub(crate) fn hear_leader(&self) {
        self.hear_quorum(Duration::ZERO);
    }

    /// Takes down that this node knew of a quorum so long ago.
    fn hear_quorum(&self, age: Duration) {
        let at = ms(self.started.elapsed().saturating_sub(age)).saturating_add(1);
        self.heard.fetch_max(at, Ordering::Relaxed);
    }

    pub(crate) fn set_wrong_data_folder(&self, is_wrong: bool) {
        if self.wrong_data_folder.swap(is_wrong, Ordering::Relaxed) != is_wrong {
            self.refresh_status();
        }
    }

    /// Takes down that a node which is no member any more takes this one for a member.
    pub(crate) fn meet_stray(&self, id: u64) {
        let mut stray = self.stray.lock().ignore_poison();
        *stray = Some((id, Instant::now()));
    }

    /// A node that was removed, or is of before a restore, and spoke to this one lately.
    fn stray(&self) -> Option<u64> {
        let stray = *self.stray.lock().ignore_poison();
        stray.filter(|(_, at)| at.elapsed() < STRAY).map(|(id, _)| id)
    }

    /// How long ago this node knew of a quorum: its own as a leader, else its leader's word, or that of who feeds
    /// it; none: not since it runs. That stands while Raft is started again, or the next leader is about to speak.
    pub(crate) fn quorum_age(&self) -> Option<Duration> {
        if let Some(part) = &self.observer {
            return part.quorum_age();
        }
        let as_leader = |metrics: &Metrics| {
            if metrics.state != ServerState::Leader {
                return None;
            }
            let mut voters = metrics.membership_config.voter_ids();
            let is_alone = voters.next() == Some(metrics.id) && voters.next().is_none();
            let acked = metrics.last_quorum_acked.as_ref().map(|at| at.elapsed());
            is_alone.then_some(Duration::ZERO).or(acked)
        };
        if let Some(age) = self.read_metrics(as_leader).flatten() {
            self.hear_quorum(age);
            return Some(age);
        }
        match self.heard.load(Ordering::Relaxed) {
            0 => None,
            at => Some(self.started.elapsed().saturating_sub(Duration::from_millis(at - 1))),
        }
    }

    /// Whether it has been longer without a quorum than an election takes.
    pub(crate) fn has_lost_quorum(&self) -> bool {
        self.lacks_quorum_for(self.timers.patience())
    }

    /// Whether Raft runs, and has been without a quorum for longer than this.
    pub(crate) fn lacks_quorum_for(&self, time: Duration) -> bool {
        let age = || self.quorum_age().unwrap_or_else(|| self.started.elapsed());
        self.raft().is_some() && age() > time
    }

    pub(crate) fn status_now(&self) -> RaftStatus {
        let stopped = RaftStatus::stopped(self.identity.node_id);
        let mut status = match self.read_metrics(Self::status_of) {
            _ if self.observer.is_some() => RaftStatus { role: Role::Observer, ..stopped },
            Some(status) => RaftStatus { clocks_apart_s: self.time.apart_s(), ..status },
            None => stopped,
        };
        status.applied_index = self.view.applied().unwrap_or(0);
        status.quorum_age_ms = self.quorum_age().map(ms);
        status.halted = self.view.halted();
        status.space = *self.space.borrow();
        status.has_wrong_data_folder = self.wrong_data_folder.load(Ordering::Relaxed);
        status.stray = self.stray();
        status.lost_entries = self.lost.recent();
        status.disk = self.disk.read(Instant::now());
        status
    }

    fn status_of(metrics: &Metrics) -> RaftStatus {
        // While the voters change, those of before and of after have to agree: a new one counts once that is over.
        let configs = metrics.membership_config.membership().get_joint_config();
        let votes = |id: &u64| configs.iter().all(|voters| voters.contains(id));
        let member = |(id, dial): (&u64, &super::types::Dial)| Member {
            id: *id,
            voter: votes(id),
            raft: dial.raft.clone(),
        };
        let role = match metrics.state {
            ServerState::Learner => Role::Learner,
            ServerState::Follower => Role::Follower,
            ServerState::Candidate => Role::Candidate,
            ServerState::Leader => Role::Leader,
            ServerState::Shutdown => Role::Stopped,
        };
        RaftStatus {
            leader: metrics.current_leader,
            role,
            term: metrics.current_term,
            last_log_index: metrics.last_log_index.unwrap_or(0),
            members: metrics.membership_config.nodes().map(member).collect(),
            ..RaftStatus::stopped(metrics.id)
        }
    }

    /// Publishes the status, if more of it changed than ages and times.
    pub(crate) fn refresh_status(&self) {
        let now = self.status_now();
        self.status.send_if_modified(|shown| {
            // The free bytes move all the time; the step that they lead to is the news.
            let space = Space { free_bytes: shown.space.free_bytes, ..now.space };
            let (quorum_age_ms, disk) = (shown.quorum_age_ms, shown.disk);
            let same = RaftStatus { quorum_age_ms, space, disk, ..now.clone() } == **shown;
            if !same {
                *shown = Arc::new(now);
            }
            !same
        });
    }

    pub(crate) async fn closed(&self) {
        let _ = self.closing.subscribe().wait_for(|closing| *closing).await;
    }
}
