//! Starts Raft on a node: builds the shared state, then spawns the tasks.

use parking_lot::Mutex;
use std::net::TcpListener;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::time::Duration;

use axum::Router;
use futures::FutureExt;
use tokio::sync::{Semaphore, watch};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::acceptance::Objections;
use super::cluster::ClusterConfig;
use super::core::Core;
use super::emergency::{self, EmergencyPart};
use super::errors::StartError;
use super::observer;
use super::simulation::World;
use super::status::RaftStatus;
use super::supervisor::{Running, supervise};
use super::takeover::{self, TakeoverPart};
use super::timers::SNAPSHOT_ENTRIES;
use crate::raft::agreement;
use crate::raft::changes::distribute::Series;
use crate::raft::disk::followed::{self, Followed};
use crate::raft::disk::from_memory::{self, MemoryFollowers};
use crate::raft::disk::log::DataDir;
use crate::raft::disk::snapshots::SnapshotDir;
use crate::raft::disk::space_keeper;
use crate::raft::disk::write_latency::Stopwatch;
use crate::raft::leader;
use crate::raft::leader::clock_check;
use crate::raft::leader::cluster_time::Timekeeper;
use crate::raft::leader::format_upgrade;
use crate::raft::leader::membership;
use crate::raft::transport::address_book::AddressBook;
use crate::raft::transport::client::Messenger;
use crate::raft::transport::inbox::Inbox;
use crate::raft::transport::listener::Listener;
use crate::raft::transport::routes;
use crate::raft::transport::{links, search};
use crate::raft::view::View;
use gslb_model::limits::PROPOSALS_MAX;
use gslb_state::nodes::Space;

/// Maximum number of snapshots received concurrently: one from the leader, and briefly one from the previous leader.
const MAX_INCOMING_SNAPSHOTS: usize = 2;

/// Builds the state that the Raft tasks share. `world` is the node's environment in a simulation.
pub(super) fn new_core(
    config: &ClusterConfig,
    data_dir: &DataDir,
    runtime: tokio::runtime::Handle,
    world: Option<World>,
) -> Result<Core, StartError> {
    let addresses = Arc::new(AddressBook::default());
    let view: Arc<View> = Arc::default();
    let simulated = world.as_ref().map(World::upstream);
    let (messenger, log_entries, fault_injector) = match world {
        Some(World { post, log_entries, fault_injector, .. }) => {
            (Messenger::simulated(post, Arc::clone(&view)), log_entries, fault_injector)
        }
        None => (
            Messenger::new(&config.identity, &addresses, config.timers, Arc::clone(&view))?,
            None,
            None,
        ),
    };
    let (feed_server, observer) = observer::build_feed_parts(config, simulated)?;
    let snapshots = SnapshotDir::open(data_dir.snapshots()).map_err(StartError::System)?;
    let disk = Arc::new(Stopwatch::new(config.timers.heartbeat() / 2));
    Ok(Core {
        identity: Arc::clone(&config.identity),
        timers: config.timers,
        data_uuid: data_dir.data_uuid().to_owned(),
        data_dir: config.data_dir.clone(),
        space_limits: config.space,
        space: watch::Sender::new(config.space.measure(&config.data_dir, Space::default())),
        advertise: config.advertise.clone(),
        peers: config.peers.clone(),
        api: config.api.clone(),
        site: config.site.clone(),
        continent: config.continent,
        view,
        addresses,
        emergency: EmergencyPart::open(config, disk.watch.clone(), &messenger)?,
        disk,
        messenger: Arc::new(messenger),
        snapshots: Arc::new(snapshots),
        gate: config.gate.clone(),
        runtime,
        closing: watch::Sender::new(false),
        raft: watch::Sender::new(None),
        status: watch::Sender::new(Arc::new(RaftStatus::stopped(config.identity.node_id))),
        started: Instant::now(),
        time: Timekeeper::new(config.clock.clone()),
        objections: Objections::load(&config.data_dir, data_dir.data_uuid()).into(),
        last_stray: Mutex::default(),
        lost_entries: Arc::default(),
        agreement: Arc::default(),
        inbox: Inbox::default(),
        large_commands: Series::default(),
        feed_server,
        observer,
        takeover: TakeoverPart::default(),
        store: Mutex::default(),
        operator_permits: Arc::new(Semaphore::new(PROPOSALS_MAX)),
        receiving: Semaphore::new(MAX_INCOMING_SNAPSHOTS),
        sending: Arc::new(Semaphore::new(1)),
        staging: Semaphore::new(1),
        last_tried: Mutex::default(),
        quorum: Default::default(),
        memory_leader: Mutex::default(),
        memory_followers: MemoryFollowers::default(),
        followed: Followed::default(),
        log_entries: log_entries.unwrap_or(SNAPSHOT_ENTRIES),
        fault_injector,
    })
}

pub(super) async fn serve(
    core: &Arc<Core>,
    data_dir: DataDir,
    listener: TcpListener,
    extra: Router,
) -> Result<JoinSet<()>, StartError> {
    let socket = tokio::net::TcpListener::from_std(listener).map_err(StartError::System)?;
    let listener = Listener {
        socket,
        identity: Arc::clone(&core.identity),
        addresses: Arc::clone(&core.addresses),
        router: routes::router(Arc::clone(core), extra),
        closing: core.closing.subscribe(),
    };
    let mut tasks = start_tasks(core, data_dir).await?;
    tasks.spawn(listener.run());
    Ok(tasks)
}

/// Runs a task until the node shuts down. If the task panics, logs an error and restarts it.
async fn restart_on_panic<F>(core: Arc<Core>, run: fn(Arc<Core>) -> F)
where
    F: Future<Output = ()>,
{
    while AssertUnwindSafe(run(Arc::clone(&core))).catch_unwind().await.is_err() {
        tracing::error!("a Raft background task panicked and is restarted");
        core.sleep_unless_closed(Duration::from_secs(1)).await;
    }
}

/// Starts Raft and its background tasks. On an observer, starts the feed tasks instead.
pub(super) async fn start_tasks(
    core: &Arc<Core>,
    mut data_dir: DataDir,
) -> Result<JoinSet<()>, StartError> {
    core.register_feeder_status();
    if core.observer.is_some() {
        let mut tasks = core.start_observing(data_dir)?;
        tasks.spawn(restart_on_panic(Arc::clone(core), emergency::run));
        tasks.spawn(restart_on_panic(Arc::clone(core), emergency::failovers::run));
        return Ok(tasks);
    }
    let running = match Running::start(core, &mut data_dir).await {
        Ok(running) => Some(running),
        Err(StartError::Halted(_)) => None,
        Err(error) => return Err(error),
    };
    core.load_followed();
    let mut tasks = JoinSet::new();
    tasks.spawn(supervise(Arc::clone(core), data_dir, running));
    tasks.spawn(restart_on_panic(Arc::clone(core), leader::tasks::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), leader::stalled_log::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), agreement::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), links::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), search::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), space_keeper::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), from_memory::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), followed::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), membership::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), clock_check::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), format_upgrade::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), takeover::exchange::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), takeover::rejoin::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), emergency::run));
    tasks.spawn(restart_on_panic(Arc::clone(core), emergency::failovers::run));
    if !core.identity.witness {
        tasks.spawn(Arc::clone(core).feed());
    }
    Ok(tasks)
}
