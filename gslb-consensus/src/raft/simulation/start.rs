//! Starts a node in a simulation.

use parking_lot::Mutex;
use std::net::SocketAddr;
use std::sync::Arc;

use tokio::runtime::Handle;
use tokio::sync::watch;

use super::disk::Disk;
use super::fault_injector::FaultInjector;
use super::transport::{Routes, SimulatedFeed, Transport};
use crate::follow::SimulatedUpstream;
use crate::raft::cluster::{Cluster, ClusterConfig, Owner};
use crate::raft::disk::log::DataDir;
use crate::raft::errors::StartError;
use crate::raft::start::{new_core, start_tasks};
use crate::raft::transport::routes;

pub struct World {
    /// The simulated network that delivers the node's requests to other nodes.
    pub post: Arc<dyn Transport>,
    /// The simulated disk that holds the node's log. Snapshots, `data.toml` and the lock file are still real files in
    /// the data directory.
    pub disk: Arc<dyn Disk>,
    /// Number of log entries between snapshots, and of entries kept for lagging nodes. `None` selects the production
    /// default.
    pub log_entries: Option<u64>,
    pub fault_injector: Option<Arc<dyn FaultInjector>>,
}

impl World {
    /// Returns the simulated network in the form that an observer uses to reach upstream nodes.
    pub(in crate::raft) fn upstream(&self) -> Arc<dyn SimulatedUpstream> {
        Arc::new(SimulatedFeed(Arc::clone(&self.post)))
    }
}

/// Starts a node like [`Cluster::start`], but on the caller's runtime.
///
/// The simulated network delivers other nodes' requests to the returned routes.
pub async fn start(config: ClusterConfig, world: World) -> Result<(Cluster, Routes), StartError> {
    let data_dir =
        DataDir::open(&config.data_dir, &config.identity)?.with_disk(Arc::clone(&world.disk));
    let core = Arc::new(new_core(&config, &data_dir, Handle::current(), Some(world))?);
    let routes = Routes(routes::router(Arc::clone(&core), config.extra));
    let mut running = start_tasks(&core, data_dir).await?;
    let (done, closed) = watch::channel(false);
    let closing = core.closing.clone();
    tokio::spawn(async move {
        while running.join_next().await.is_some() {}
        let _ = done.send(true);
    });
    let owner = Arc::new(Owner { runtime: Mutex::new(None), closing, closed });
    let address = SocketAddr::from(([127, 0, 0, 1], 0));
    Ok((Cluster { core, owner, address }, routes))
}

/// Stops a node immediately. This resembles a power loss if the node's network and disk are already disconnected.
pub async fn crash(cluster: &Cluster) {
    cluster.close().await;
}
