//! A test cluster of up to four in-process nodes that communicate over real sockets with mutual TLS.

use std::assert_matches;
use std::net::{IpAddr, TcpListener};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;

use axum::routing::get;
use axum::{Extension, Router};
use tempfile::TempDir;
use tokio::time::timeout;

use super::core::Metrics;
use super::*;
use crate::raft::disk::tests::identity;
use gslb_identity::{Authority, Identity, Peer};
use gslb_slowdown::scaled;
use gslb_state::command::PassTime;
use gslb_state::{Command, Generation, NodeRecord, ObserverRecord, Reply, State};

/// Timeout for any step of a test, long enough for a busy machine.
pub(super) const STEP_TIMEOUT: Duration = Duration::from_secs(30);

pub(super) struct TestCluster {
    pub(super) dir: TempDir,
    pub(super) authority: Authority,
    host: IpAddr,
    pub(super) ports: Vec<u16>,
    /// The port at which other nodes reach each node. Defaults to the node's listening port.
    pub(super) advertised: Vec<u16>,
    /// The nodes that are configured to consider their disk short of space.
    pub(super) short: Vec<u64>,
    /// The nodes that are configured to consider their disk full.
    pub(super) full: Vec<u64>,
    /// Offset of each node's clock from the system clock, in ms.
    pub(super) ahead_ms: Vec<Arc<AtomicI64>>,
}

impl TestCluster {
    pub(super) fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("lab").unwrap();
        // Give each cluster its own loopback address. The test releases each port before the node binds it, and another
        // test could otherwise take the port in between.
        let host = gslb_test_loopback::fresh();
        let listeners: Vec<TcpListener> =
            (0..5).map(|_| TcpListener::bind((host, 0)).unwrap()).collect();
        let ports: Vec<u16> =
            listeners.iter().map(|socket| socket.local_addr().unwrap().port()).collect();
        let ahead_ms = (0..5).map(|_| Arc::default()).collect();
        let (advertised, short, full) = (ports.clone(), Vec::new(), Vec::new());
        Self { dir, authority, host, ports, advertised, short, full, ahead_ms }
    }

    fn space(&self, id: u64) -> SpaceLimits {
        let all = u64::MAX / 2;
        match (self.full.contains(&id), self.short.contains(&id)) {
            (true, _) => SpaceLimits { low_bytes: all, short_bytes: all, stop_bytes: all },
            (_, true) => SpaceLimits { low_bytes: all, short_bytes: all, stop_bytes: 0 },
            _ => SpaceLimits::default(),
        }
    }

    /// Sets the port that a node advertises from its next start onwards.
    pub(super) fn advertise(&mut self, id: u64, port: u16) {
        self.advertised[id as usize] = port;
    }

    fn advertised(&self, id: u64) -> String {
        format!("{}:{}", self.host, self.advertised[id as usize])
    }

    pub(super) fn address(&self, id: u64) -> String {
        format!("{}:{}", self.host, self.ports[id as usize])
    }

    pub(super) fn identity(&self, id: u64) -> Identity {
        identity(self.dir.path(), &self.authority, id)
    }

    pub(super) fn data(&self, id: u64) -> PathBuf {
        self.dir.path().join(format!("data-{id}"))
    }

    pub(super) fn start_with(&self, id: u64, gate: Option<Gate>) -> Result<Cluster, StartError> {
        let who = |Extension(peer): Extension<Peer>| async move { peer.to_string() };
        let config = ClusterConfig {
            data_dir: self.data(id),
            identity: Arc::new(self.identity(id)),
            advertise: self.advertised(id),
            peers: Vec::new(),
            api: format!("127.0.0.1:{}", 10_000 + id),
            site: String::new(),
            continent: None,
            timers: Timers::Patient,
            extra: Router::new().route("/node/v1/who", get(who)),
            space: self.space(id),
            clock: self.clock(id),
            gate,
            feed: FeedConfig::default(),
        };
        Cluster::start(config, TcpListener::bind(self.address(id)).unwrap())
    }

    fn clock(&self, id: u64) -> WallClock {
        let (system, ahead) = (WallClock::system(), Arc::clone(&self.ahead_ms[id as usize]));
        WallClock::from_fn(move || system.ms().saturating_add_signed(ahead.load(Ordering::Relaxed)))
    }

    pub(super) fn start(&self, id: u64) -> Cluster {
        self.start_with(id, None).unwrap()
    }

    pub(super) fn record(&self, id: u64) -> NodeRecord {
        NodeRecord {
            name: format!("node-{id}"),
            raft: self.advertised(id),
            api: format!("127.0.0.1:{}", 10_000 + id),
        }
    }

    pub(super) async fn start_three(&self) -> [Cluster; 3] {
        let one = self.start(1);
        let (two, three) = (self.start(2), self.start(3));
        until(&one, "the founder leads and is recorded", |s, state| {
            s.role == Role::Leader && state.nodes.len() == 1
        })
        .await;
        for id in [2, 3] {
            let reply = one.add_node(Some(id), self.record(id), Origin::new("test")).await.unwrap();
            assert_matches!(reply, Reply::Done { .. });
        }
        for cluster in [&one, &two, &three] {
            until(cluster, "all three vote", |s, _| voters(s) == [1, 2, 3]).await;
            // Wait until the membership change (joint consensus) is complete. Until then, a quorum still needs nodes
            // from the old voter set, which has only two voters.
            let is_over = |raft: &Metrics| {
                let configs = raft.committed_membership_config.membership().get_joint_config();
                matches!(&configs[..], [all] if all.len() == 3)
            };
            let raft = cluster.core.raft().unwrap();
            raft.wait(Some(scaled(STEP_TIMEOUT)))
                .metrics(is_over, "the change to be over")
                .await
                .unwrap();
        }
        [one, two, three]
    }
}

/// Adds an observer that follows `upstream`. Unless `is_dialable` is set, the members have no address for it.
pub(super) async fn add_observer(
    lab: &TestCluster,
    upstream: &Cluster,
    name: &str,
    is_dialable: bool,
) -> Cluster {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let advertise = listener.local_addr().unwrap().to_string();
    let feed = if is_dialable { advertise.clone() } else { String::new() };
    let record = ObserverRecord { name: name.to_owned(), feed, api: String::new() };
    let reply = upstream.propose(Command::AddObserver(record), Origin::new("test")).await;
    let Ok(Reply::Done { id: Some(id), .. }) = reply else { panic!("{reply:?}") };
    let dir = lab.dir.path().join(name);
    lab.authority.issue_observer(id, name, &["127.0.0.1".to_owned()]).unwrap().save(&dir).unwrap();
    let config = ClusterConfig {
        data_dir: lab.data(id),
        identity: Arc::new(Identity::load(&dir).unwrap()),
        advertise,
        peers: Vec::new(),
        api: String::new(),
        site: String::new(),
        continent: None,
        timers: Timers::Patient,
        extra: Router::new(),
        space: SpaceLimits::default(),
        clock: WallClock::system(),
        gate: None,
        feed: FeedConfig { upstreams: vec![member_host(lab, upstream)], ..FeedConfig::default() },
    };
    let observer = Cluster::start(config, listener).unwrap();
    // The members' certificates name no IP address, so give the observer the addresses of their internal host names.
    let part = observer.core.observer.as_ref().unwrap();
    part.dialer.member_addresses(&observer.core.identity, &upstream.state());
    until(&observer, "the observer is fed", |_, state| state.observers.contains_key(&id)).await;
    observer
}

fn member_host(lab: &TestCluster, member: &Cluster) -> String {
    let identity = &member.core.identity;
    format!("{}:{}", identity.host_of(identity.node_id), lab.ports[identity.node_id as usize])
}

pub(super) fn voters(status: &RaftStatus) -> Vec<u64> {
    status.members.iter().filter(|member| member.voter).map(|member| member.id).collect()
}

pub(super) async fn until(
    cluster: &Cluster,
    condition: &str,
    done: impl Fn(&RaftStatus, &State) -> bool,
) {
    let mut status = cluster.status_changes();
    let mut state = cluster.watch();
    let waited = timeout(scaled(STEP_TIMEOUT), async {
        loop {
            if done(&cluster.status(), &state.borrow_and_update().clone()) {
                return;
            }
            tokio::select! {
                changed = status.changed() => changed.unwrap(),
                changed = state.changed() => changed.unwrap(),
            }
        }
    });
    assert!(waited.await.is_ok(), "not in time: {condition}: {:?}", cluster.status());
}

/// Commits a small change and returns its log index. Retries after a refusal, as a real client would, because an
/// election on a busy machine can outlast the node's own timeout.
pub(super) async fn write(cluster: &Cluster) -> u64 {
    let mut status = cluster.status_changes();
    let written = timeout(scaled(STEP_TIMEOUT), async {
        loop {
            match cluster.propose(Command::PassTime(PassTime {}), Origin::new("test")).await {
                Ok(Reply::Done { revision, .. }) => return revision.index,
                // Retry, because committing this command twice is harmless.
                Err(ProposeError::Unknown { .. }) => {}
                Err(ProposeError::NoQuorum { .. } | ProposeError::NoLeader) => {
                    status.changed().await.unwrap();
                }
                other => panic!("{other:?}"),
            }
        }
    });
    written.await.unwrap_or_else(|_| panic!("not written in time: {:?}", cluster.status()))
}

/// Returns a state that contains nodes with the given IDs.
pub(super) fn state_with_nodes(ids: impl IntoIterator<Item = u64>) -> State {
    let record = |id: u64| {
        let (name, raft) = (format!("n{id}"), format!("n{id}:1"));
        (id, NodeRecord { name, raft, api: String::new() })
    };
    State { nodes: Arc::new(ids.into_iter().map(record).collect()), ..State::default() }
}

pub(super) async fn shutdown(nodes: impl IntoIterator<Item = Cluster>) {
    for node in nodes {
        node.shutdown().await;
    }
}

/// Waits until a founder has committed all of its own startup commands.
pub(super) async fn wait_until_founded(cluster: &Cluster) {
    until(cluster, "the founder is recorded", |_, state| {
        !state.nodes.is_empty() && state.generation == Generation::NEWEST
    })
    .await;
}

pub(super) async fn wait_for_index(cluster: &Cluster, index: u64) {
    until(cluster, "the write arrived", |_, state| state.index >= index).await;
}
