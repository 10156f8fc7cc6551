//! Starts a node in a simulation.

use std::net::SocketAddr;
use std::sync::{Arc, Mutex};

use tokio::runtime::Handle;
use tokio::sync::watch;

use super::disk::Disk;
use super::fault_injector::FaultInjector;
use super::post::{Feeds, Post, Routes};
use crate::follow::Caller;
use crate::raft::cluster::{Cluster, ClusterConfig, Owner};
use crate::raft::disk::log::Folder;
use crate::raft::errors::StartError;
use crate::raft::start::{new_core, start_tasks};
use crate::raft::transport::routes;

pub struct World {
    /// Brings its calls to other nodes.
    pub post: Arc<dyn Post>,
    /// Holds its log. Snapshots, marks and the lock are files of the data folder all the same.
    pub disk: Arc<dyn Disk>,
    /// Entries after which a snapshot is made, and that are kept for nodes that lag; none: as always.
    pub log_entries: Option<u64>,
    pub fault_injector: Option<Arc<dyn FaultInjector>>,
}

impl World {
    /// The network as an observer sees it.
    pub(in crate::raft) fn caller(&self) -> Arc<dyn Caller> {
        Arc::new(Feeds(Arc::clone(&self.post)))
    }
}

/// Starts a node on the runtime of the caller, as [`Cluster::start`] does on one of its own.
///
/// The routes are for the network to bring other nodes' calls to.
pub async fn start(config: ClusterConfig, world: World) -> Result<(Cluster, Routes), StartError> {
    let folder =
        Folder::open(&config.data_dir, &config.identity)?.with_disk(Arc::clone(&world.disk));
    let core = Arc::new(new_core(&config, &folder, Handle::current(), Some(world))?);
    let routes = Routes(routes::router(Arc::clone(&core), config.extra));
    let mut running = start_tasks(&core, folder).await?;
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

/// Ends a node at once, as a loss of power would if its network and disk are gone already.
pub async fn crash(cluster: &Cluster) {
    cluster.close().await;
}
