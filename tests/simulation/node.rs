//! A simulated node, which persists across crashes and restarts.

use crate::disk::SimDisk;
use crate::journal::Journal;
use crate::network::Network;
use gslb_consensus::raft::simulation::{FaultInjector, World, crash, start};
use gslb_consensus::raft::{
    Cluster, ClusterConfig, FeedConfig, OpenError, SpaceLimits, StartError, Timers, WallClock,
};
use gslb_identity::{Authority, Identity, save_founders, save_members};
use gslb_state::{KnownNode, NodeRecord, ObserverRecord};
use parking_lot::Mutex;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use tokio::sync::watch;

/// The time on all clocks at the start of a run, in ms since the Unix epoch.
pub(crate) const EPOCH_MS: u64 = 1_800_000_000_000;

/// A running node's start number and cluster handle, or `None` while the node is down. The start number increases at
/// each restart.
pub(crate) type Running = Option<(u64, Cluster)>;

/// A copy of all of a node's stored data at one moment.
pub(crate) struct DataCopy {
    log: Vec<u8>,
    /// The files other than the log, by their path in the data directory.
    files: Vec<(PathBuf, Vec<u8>)>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NodeKind {
    Member,
    Witness,
    /// An observer, with the IDs of its upstream nodes in order of preference.
    Observer(Vec<u64>),
}

/// The settings that a plan gives to one node.
pub(crate) struct NodeSetup {
    pub(crate) id: u64,
    pub(crate) kind: NodeKind,
    pub(crate) site: &'static str,
    pub(crate) disk: SimDisk,
    pub(crate) timers: Timers,
    pub(crate) log_entries: u64,
    pub(crate) fault_injector: Option<Arc<dyn FaultInjector>>,
}

pub(crate) struct Node {
    pub(crate) id: u64,
    pub(crate) disk: SimDisk,
    site: &'static str,
    identity: PathBuf,
    data: PathBuf,
    timers: Timers,
    ahead_ms: Arc<AtomicI64>,
    starts: AtomicU64,
    running: watch::Sender<Running>,
    /// Whether the node should run. False before the node is added, and after it is removed.
    is_enabled: AtomicBool,
    /// An observer's upstream nodes, in order of preference. Empty for a member.
    upstreams: Vec<String>,
    log_entries: u64,
    fault_injector: Option<Arc<dyn FaultInjector>>,
    /// Lock that serialises starting, stopping and crashing the node.
    lifecycle_lock: tokio::sync::Mutex<()>,
    /// The reason why the node permanently refuses to start, if any.
    fatal_error: Mutex<Option<String>>,
    network: Arc<Network>,
    journal: Arc<Journal>,
}

impl Node {
    /// Creates a node, without starting it.
    pub(crate) fn new(
        setup: NodeSetup,
        (dir, ca): (&Path, &Authority),
        (network, journal): (&Arc<Network>, &Arc<Journal>),
    ) -> Self {
        let NodeSetup { id, kind, site, disk, timers, log_entries, fault_injector } = setup;
        let (identity, name) = (dir.join(format!("identity-{id}")), format!("n{id}"));
        let address = |id: &u64| format!("n{id}.sim.gslb.internal:8054");
        let (files, upstreams) = match &kind {
            NodeKind::Observer(upstreams) => {
                (ca.issue_observer(id, &name, &[]), upstreams.iter().map(address).collect())
            }
            _ => (ca.issue_node(id, &name, id == 1, &[]), Vec::new()),
        };
        files.unwrap().with_witness(kind == NodeKind::Witness).save(&identity).unwrap();
        Self {
            is_enabled: AtomicBool::new(true),
            upstreams,
            log_entries,
            fault_injector,
            id,
            site,
            disk,
            identity,
            data: dir.join(format!("data-{id}")),
            timers,
            ahead_ms: Arc::new(usual_offset_ms(id).into()),
            starts: AtomicU64::new(0),
            running: watch::Sender::new(None),
            lifecycle_lock: tokio::sync::Mutex::default(),
            fatal_error: Mutex::default(),
            network: Arc::clone(network),
            journal: Arc::clone(journal),
        }
    }

    pub(crate) fn record(&self) -> NodeRecord {
        let (name, raft, api) =
            (format!("n{}", self.id), format!("n{}:8054", self.id), format!("n{}:8053", self.id));
        NodeRecord { name, raft, api }
    }

    pub(crate) fn observer_record(&self) -> ObserverRecord {
        let NodeRecord { name, api, .. } = self.record();
        ObserverRecord { name, feed: String::new(), api }
    }

    pub(crate) fn set_enabled(&self, is_enabled: bool) {
        self.is_enabled.store(is_enabled, Ordering::Relaxed);
    }

    /// Returns how often the node has been started, and its cluster handle. Returns `None` if the node is down.
    pub(crate) fn running(&self) -> Running {
        self.running.borrow().clone()
    }

    pub(crate) fn watch(&self) -> watch::Receiver<Running> {
        self.running.subscribe()
    }

    /// Runs `task` during each life of the node, until the future is dropped.
    pub(crate) async fn while_running<F: Future<Output = ()>>(&self, task: impl Fn(Cluster) -> F) {
        let mut watch = self.watch();
        loop {
            let running = watch.borrow_and_update().clone().map(|(_, cluster)| task(cluster));
            let life = async {
                if let Some(task) = running {
                    task.await;
                }
                std::future::pending::<()>().await;
            };
            tokio::select! {
                biased;
                changed = watch.changed() => if changed.is_err() { return },
                () = life => {}
            }
        }
    }

    pub(crate) fn fatal_error(&self) -> Option<String> {
        self.fatal_error.lock().clone()
    }

    pub(crate) fn set_clock_offset(&self, ms: i64) {
        self.ahead_ms.store(ms + usual_offset_ms(self.id), Ordering::Relaxed);
    }

    pub(crate) fn wall_ms(&self) -> u64 {
        (EPOCH_MS + self.journal.ms()).saturating_add_signed(self.ahead_ms.load(Ordering::Relaxed))
    }

    fn clock(&self) -> WallClock {
        let (journal, ahead) = (Arc::clone(&self.journal), Arc::clone(&self.ahead_ms));
        WallClock::from_fn(move || {
            (EPOCH_MS + journal.ms()).saturating_add_signed(ahead.load(Ordering::Relaxed))
        })
    }

    fn config(&self, data_dir: PathBuf) -> ClusterConfig {
        let record = self.record();
        ClusterConfig {
            data_dir,
            identity: Arc::new(Identity::load(&self.identity).unwrap()),
            advertise: record.raft,
            peers: Vec::new(),
            api: record.api,
            site: self.site.to_owned(),
            continent: None,
            timers: self.timers,
            extra: Default::default(),
            space: SpaceLimits { low_bytes: 0, short_bytes: 0, stop_bytes: 0 },
            clock: self.clock(),
            gate: None,
            feed: FeedConfig { upstreams: self.upstreams.clone(), ..FeedConfig::default() },
        }
    }

    fn world(&self, number: u64, disk: &SimDisk) -> World {
        World {
            post: self.network.attach(self.id, number),
            disk: disk.attach(),
            log_entries: Some(self.log_entries),
            fault_injector: self.fault_injector.clone(),
        }
    }

    /// Starts a second process on a copy of this running node's data. It sends as this node, but receives nothing.
    pub(crate) async fn start_clone(&self) -> Cluster {
        let (data, disk) = (self.data.with_extension("clone"), SimDisk::new(0, (0, 5)));
        self.copy().write(&data, &disk);
        let world = self.world(self.starts.load(Ordering::Relaxed), &disk);
        start(self.config(data), world).await.unwrap().0
    }

    pub(crate) async fn start(&self) {
        let _guard = self.lifecycle_lock.lock().await;
        if self.running.borrow().is_some() || !self.is_enabled.load(Ordering::Relaxed) {
            return;
        }
        let number = self.starts.fetch_add(1, Ordering::Relaxed) + 1;
        match start(self.config(self.data.clone()), self.world(number, &self.disk)).await {
            Ok((cluster, routes)) => {
                self.network.open(self.id, number, routes);
                self.journal.log(format_args!("node {} is running (start {number})", self.id));
                self.running.send_replace(Some((number, cluster)));
            }
            Err(error) => self.record_start_failure(&error),
        }
    }

    fn record_start_failure(&self, error: &StartError) {
        self.network.detach(self.id);
        self.journal.log(format_args!("node {} does not start: {error}", self.id));
        // A file error may be temporary. Any other error, such as an untrusted data directory, is permanent.
        if !matches!(error, StartError::Open(OpenError::File { .. })) {
            *self.fatal_error.lock() = Some(error.to_string());
        }
    }

    /// Simulates a power loss. The node immediately stops sending messages and writing to disk.
    pub(crate) async fn crash(&self) {
        let _guard = self.lifecycle_lock.lock().await;
        let Some((number, cluster)) = self.running.send_replace(None) else { return };
        self.network.detach(self.id);
        self.disk.crash();
        self.journal.log(format_args!("node {} has crashed (start {number})", self.id));
        crash(&cluster).await;
    }

    pub(crate) async fn stop(&self) {
        let _guard = self.lifecycle_lock.lock().await;
        let Some((number, cluster)) = self.running() else { return };
        self.journal.log(format_args!("node {} stops (start {number})", self.id));
        cluster.shutdown().await;
        self.network.detach(self.id);
        self.running.send_replace(None);
    }

    /// Copies all of the node's stored data.
    pub(crate) fn copy(&self) -> DataCopy {
        let mut files = Vec::new();
        for directory in [PathBuf::new(), PathBuf::from("snapshots")] {
            for entry in fs::read_dir(self.data.join(&directory)).unwrap() {
                let entry = entry.unwrap();
                if entry.file_type().unwrap().is_file() {
                    let content = fs::read(entry.path()).unwrap();
                    files.push((directory.join(entry.file_name()), content));
                }
            }
        }
        DataCopy { log: self.disk.copy(), files }
    }

    pub(crate) fn set_initial_members(&self, members: &[KnownNode]) {
        let save = if self.id == 1 { save_founders } else { save_members };
        save(members, &self.identity).unwrap();
    }

    /// Deletes everything that the node has written, as a pod loses it with its volume. The node must be stopped.
    pub(crate) fn lose_volume(&self) {
        fs::remove_dir_all(&self.data).unwrap();
        let _ = fs::remove_file(self.identity.join("founded"));
        self.disk.restore(Vec::new());
    }

    /// Replaces the node's stored data with an earlier copy. The node must be stopped.
    pub(crate) fn restore(&self, copy: DataCopy) {
        fs::remove_dir_all(&self.data).unwrap();
        copy.write(&self.data, &self.disk);
    }
}

impl DataCopy {
    fn write(self, data: &Path, disk: &SimDisk) {
        fs::create_dir_all(data.join("snapshots")).unwrap();
        for (path, content) in self.files {
            fs::write(data.join(path), content).unwrap();
        }
        disk.restore(self.log);
    }
}

/// Returns how far a node's clock is ahead when nothing is wrong. Real clocks are never equal.
fn usual_offset_ms(id: u64) -> i64 {
    (id * 47 % 60).cast_signed()
}
