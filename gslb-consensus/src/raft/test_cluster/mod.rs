//! A cluster of in-process nodes for tests.
//!
//! ```text
//!  TestCluster::new  --> simulation::start --> network, disk, and the paused clock of the test's runtime
//!  TestCluster::live --> Cluster::start -----> sockets with mutual TLS, threads and real time
//! ```
//!
//! The load of the machine cannot change the result of a simulated test, so that test may assert deadlines. A live test
//! is in a module named `live`, and asserts only that something happens eventually or never.

mod disk;
mod network;
mod steps;

use std::net::{IpAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use axum::routing::get;
use axum::{Extension, Router};
use tempfile::TempDir;
use tokio::time::Instant;

use super::core::Metrics;
use super::leader::wall_clock::ms;
use super::simulation::World;
use super::*;
use disk::FileDisk;
use gslb_identity::{Authority, Identity, Peer};
use gslb_state::command::PutNode;
use gslb_state::{Command, NodeRecord, ObserverRecord, State};
use network::Network;

pub(super) use network::LinkFault;
pub(super) use steps::{
    STEP_TIMEOUT, commit, eventually, finish, poll_until, shutdown, step_timeout, until,
    wait_for_index, wait_until_founded, write,
};

/// The number of entries in each table by node ID. No node has the ID 0.
const SLOTS: usize = 6;

enum Environment {
    Simulated(Arc<Network>),
    /// The nodes listen on this loopback address.
    Live(IpAddr),
}

pub(super) struct TestCluster {
    pub(super) dir: TempDir,
    pub(super) authority: Authority,
    environment: Environment,
    pub(super) ports: Vec<u16>,
    /// The port at which other nodes reach each node. Defaults to the node's listening port.
    pub(super) advertised: Vec<u16>,
    /// The nodes that are configured to consider their disk short of space.
    pub(super) short: Vec<u64>,
    /// The nodes that are configured to consider their disk full.
    pub(super) full: Vec<u64>,
    /// The correct time, which follows the runtime's clock.
    clock: WallClock,
    /// Offset of each node's clock from the correct time, in ms.
    pub(super) ahead_ms: Vec<Arc<AtomicI64>>,
}

impl TestCluster {
    /// Creates a simulated cluster. The test must start with a paused clock.
    pub(super) fn new() -> Self {
        Self::with(Environment::Simulated(Arc::default()), vec![8054; SLOTS])
    }

    /// Creates a cluster whose nodes use real sockets, threads and time.
    pub(super) fn live() -> Self {
        // Give each cluster its own loopback address. The test releases each port before the node binds it, and another
        // test could otherwise take the port in between.
        let host = gslb_test_loopback::fresh();
        let listeners = [(); SLOTS].map(|()| TcpListener::bind((host, 0)).unwrap());
        let ports = listeners.iter().map(|socket| socket.local_addr().unwrap().port()).collect();
        Self::with(Environment::Live(host), ports)
    }

    fn with(environment: Environment, ports: Vec<u16>) -> Self {
        let start_ms = WallClock::system().ms();
        let start = Instant::now();
        Self {
            dir: tempfile::tempdir().unwrap(),
            authority: Authority::create("lab").unwrap(),
            environment,
            advertised: ports.clone(),
            ports,
            short: Vec::new(),
            full: Vec::new(),
            clock: WallClock::from_fn(move || start_ms + ms(start.elapsed())),
            ahead_ms: (0..SLOTS).map(|_| Arc::default()).collect(),
        }
    }

    pub(super) fn network(&self) -> &Network {
        match &self.environment {
            Environment::Simulated(network) => network,
            Environment::Live(_) => panic!("a live cluster has no simulated network"),
        }
    }

    fn host(&self, id: u64) -> String {
        match self.environment {
            Environment::Simulated(_) => format!("n{id}.lab.gslb.internal"),
            Environment::Live(host) => host.to_string(),
        }
    }

    pub(super) fn address(&self, id: u64) -> String {
        format!("{}:{}", self.host(id), self.ports[id as usize])
    }

    pub(super) fn record(&self, id: u64) -> NodeRecord {
        NodeRecord {
            name: format!("node-{id}"),
            raft: format!("{}:{}", self.host(id), self.advertised[id as usize]),
            api: format!("127.0.0.1:{}", 10_000 + id),
        }
    }

    pub(super) fn data(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("data-{id}"))
    }

    pub(super) fn identity_dir(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("identity-{id}"))
    }

    /// Issues the identity of a member. Node 1 is the founder.
    pub(super) fn identity(&self, id: u64) -> Identity {
        let name = self.record(id).name;
        let issued = self.authority.issue_node(id, &name, id == 1, &[self.host(id)]).unwrap();
        issued.save(&self.identity_dir(id)).unwrap();
        Identity::load(&self.identity_dir(id)).unwrap()
    }

    fn space(&self, id: u64) -> SpaceLimits {
        let all = u64::MAX / 2;
        if self.full.contains(&id) {
            SpaceLimits { low_bytes: all, short_bytes: all, stop_bytes: all }
        } else if self.short.contains(&id) {
            SpaceLimits { low_bytes: all, short_bytes: all, stop_bytes: 0 }
        } else {
            SpaceLimits::default()
        }
    }

    fn clock(&self, id: u64) -> WallClock {
        let correct = self.clock.clone();
        let ahead_ms = Arc::clone(&self.ahead_ms[id as usize]);
        WallClock::from_fn(move || {
            correct.ms().saturating_add_signed(ahead_ms.load(Ordering::Relaxed))
        })
    }

    fn config(&self, identity: Identity) -> ClusterConfig {
        let id = identity.node_id;
        let record = self.record(id);
        let timers = match self.environment {
            Environment::Simulated(_) => Timers::Continent,
            // The slowest profile keeps a busy machine from causing elections.
            Environment::Live(_) => Timers::Global,
        };
        ClusterConfig {
            data_dir: self.data(id),
            identity: Arc::new(identity),
            advertise: record.raft,
            peers: Vec::new(),
            api: record.api,
            site: String::new(),
            continent: None,
            timers,
            extra: Router::new().route("/node/v1/who", get(name_caller)),
            space: self.space(id),
            clock: self.clock(id),
            gate: None,
            feed: FeedConfig::default(),
        }
    }

    async fn launch(&self, config: ClusterConfig) -> Result<Cluster, StartError> {
        let id = config.identity.node_id;
        let Environment::Simulated(network) = &self.environment else {
            return Cluster::start(config, TcpListener::bind(self.address(id)).unwrap());
        };

        let world = World {
            post: network.attach(id),
            disk: Arc::new(FileDisk::open(&config.data_dir)),
            log_entries: None,
            fault_injector: None,
        };
        let (cluster, routes) = simulation::start(config, world).await?;
        network.listen(&cluster, routes);
        Ok(cluster)
    }

    pub(super) async fn start_with(
        &self,
        id: u64,
        gate: Option<Gate>,
    ) -> Result<Cluster, StartError> {
        self.launch(ClusterConfig { gate, ..self.config(self.identity(id)) }).await
    }

    pub(super) async fn start(&self, id: u64) -> Cluster {
        self.start_with(id, None).await.unwrap()
    }

    /// Records the member `id` in the state, through the node `via`.
    pub(super) async fn add_member(&self, via: &Cluster, id: u64) {
        commit(via, Command::PutNode(PutNode { id, record: self.record(id) })).await;
    }

    pub(super) async fn start_three(&self) -> [Cluster; 3] {
        let nodes = [self.start(1).await, self.start(2).await, self.start(3).await];
        until(&nodes[0], "the founder leads and is recorded", |status, state| {
            status.role == Role::Leader && state.nodes.len() == 1
        })
        .await;
        for id in [2, 3] {
            self.add_member(&nodes[0], id).await;
        }

        for node in &nodes {
            until(node, "all three vote", |status, _| voters(status) == [1, 2, 3]).await;
            // Until the membership change (joint consensus) is complete, a quorum still needs nodes from the old voter
            // set, which has only two voters.
            poll_until(node, "the membership change is committed", || {
                node.core.read_metrics(has_committed_three_voters) == Some(true)
            })
            .await;
        }
        nodes
    }

    /// Records an observer in the state and issues its identity. Returns its ID.
    pub(super) async fn enroll_observer(&self, via: &Cluster, name: &str) -> u64 {
        wait_for_index(via, write(via).await).await;
        let id = via.state().last_node_id + 1;
        let record =
            ObserverRecord { name: name.to_owned(), feed: self.address(id), api: String::new() };
        assert_eq!(commit(via, Command::AddObserver(record)).await.id, Some(id));

        let issued = self.authority.issue_observer(id, name, &[self.host(id)]).unwrap();
        issued.save(&self.identity_dir(id)).unwrap();
        id
    }

    /// Returns the settings of an observer that follows the node `upstream`.
    pub(super) fn feed_from(&self, upstream: u64) -> FeedConfig {
        FeedConfig { upstreams: vec![self.address(upstream)], ..FeedConfig::default() }
    }

    pub(super) async fn start_observer(&self, id: u64, feed: FeedConfig) -> Cluster {
        let identity = Identity::load(&self.identity_dir(id)).unwrap();
        self.launch(ClusterConfig { feed, ..self.config(identity) }).await.unwrap()
    }

    /// Enrolls and starts an observer, and waits until it has the state of the member `upstream`.
    pub(super) async fn add_observer(&self, upstream: &Cluster, name: &str) -> Cluster {
        let id = self.enroll_observer(upstream, name).await;
        let observer = self.start_observer(id, self.feed_from(id_of(upstream))).await;
        until(&observer, "the observer is fed", |_, state| state.observers.contains_key(&id)).await;
        observer
    }
}

async fn name_caller(Extension(peer): Extension<Peer>) -> String {
    peer.to_string()
}

fn has_committed_three_voters(metrics: &Metrics) -> bool {
    let configs = metrics.committed_membership_config.membership().get_joint_config();
    matches!(&configs[..], [all] if all.len() == 3)
}

pub(super) fn id_of(node: &Cluster) -> u64 {
    node.core.identity.node_id
}

pub(super) fn voters(status: &RaftStatus) -> Vec<u64> {
    status.members.iter().filter(|member| member.voter).map(|member| member.id).collect()
}

/// Returns a state that contains nodes with the given IDs.
pub(super) fn state_with_nodes(ids: impl IntoIterator<Item = u64>) -> State {
    let nodes = ids.into_iter().map(|id| {
        (id, NodeRecord { name: format!("n{id}"), raft: format!("n{id}:1"), api: String::new() })
    });
    State { nodes: Arc::new(nodes.collect()), ..State::default() }
}
