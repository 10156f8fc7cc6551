//! Tests the feed between in-process members and observers, over real connections.

use std::assert_matches;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tempfile::TempDir;
use tokio::time::timeout;

use super::test_cluster::wait_until_founded;
use super::*;
use crate::follow::{Feed, FollowError, PlaceFileStore};
use crate::raft::disk::tests::identity;
use axum::Router;
use gslb_identity::{Authority, Identity};
use gslb_slowdown::scaled;
use gslb_state::command::{PutConfig, RemoveNode};
use gslb_state::{Command, ObserverRecord, Reply, State};

const TIMEOUT: Duration = Duration::from_secs(20);

/// A cluster with one member, to which tests add observers.
struct TestCluster {
    dir: TempDir,
    authority: Authority,
    one: Cluster,
}

fn start(dir: &Path, name: &str, identity: Identity, from: Vec<String>) -> Cluster {
    let geoip_files = Arc::new(PlaceFileStore::default());
    start_with(
        dir,
        name,
        identity,
        FeedConfig { upstreams: from, geoip_files, ..FeedConfig::default() },
    )
}

fn start_with(dir: &Path, name: &str, identity: Identity, feed: FeedConfig) -> Cluster {
    start_at("127.0.0.1:0", dir, name, identity, feed)
}

fn start_at(
    address: &str,
    dir: &Path,
    name: &str,
    identity: Identity,
    feed: FeedConfig,
) -> Cluster {
    let listener = TcpListener::bind(address).unwrap();
    let advertise = listener.local_addr().unwrap().to_string();
    let config = ClusterConfig {
        data_dir: dir.join(name),
        identity: Arc::new(identity),
        advertise,
        peers: Vec::new(),
        api: format!("api.{name}:8053"),
        site: String::new(),
        continent: None,
        timers: Timers::Patient,
        extra: Router::new(),
        space: SpaceLimits::default(),
        clock: WallClock::system(),
        gate: None,
        feed,
    };
    Cluster::start(config, listener).unwrap()
}

impl TestCluster {
    async fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        let authority = Authority::create("lab").unwrap();
        let one = authority.issue_node(1, "n1", true, &["127.0.0.1".to_owned()]).unwrap();
        one.save(&dir.path().join("id-1")).unwrap();
        let one = Identity::load(&dir.path().join("id-1")).unwrap();
        let one = start(dir.path(), "one", one, Vec::new());
        wait_until_founded(&one).await;
        Self { dir, authority, one }
    }

    async fn observer(&self, name: &str) -> Identity {
        let record = ObserverRecord { name: name.to_owned(), ..ObserverRecord::default() };
        let reply = self.commit(Command::AddObserver(record)).await;
        let Reply::Done { id: Some(id), .. } = reply else { panic!("{reply:?}") };
        let identity_dir = self.dir.path().join(format!("id-{name}"));
        let hosts = ["127.0.0.1".to_owned()];
        self.authority.issue_observer(id, name, &hosts).unwrap().save(&identity_dir).unwrap();
        Identity::load(&identity_dir).unwrap()
    }

    async fn commit(&self, command: Command) -> Reply {
        let reply = self.one.propose(command, Origin::new("test")).await.unwrap();
        assert_matches!(reply, Reply::Done { .. });
        reply
    }

    async fn put(&self, region: &str) -> State {
        let text = format!("[[regions]]\nid = {region:?}\n");
        let config = gslb_model::document::read(&text, None, &|_| Err(String::new())).unwrap();
        let config = Arc::new(config);
        self.commit(Command::PutConfig(PutConfig::new(config))).await;
        State::clone(&self.one.state())
    }

    fn start_observer(&self, name: &str, identity: Identity, from: &Cluster) -> Cluster {
        start(self.dir.path(), name, identity, vec![from.raft_address().to_string()])
    }
}

/// Waits until an observer has received the given state of a member.
async fn wait_for_state(observer: &Cluster, state: &State) {
    let mut states = observer.watch();
    let revision = state.revision();
    let reached =
        timeout(scaled(TIMEOUT), states.wait_for(|current| current.revision() == revision)).await;
    let current = observer.state();
    assert!(
        reached.is_ok(),
        "at {}, wanted {revision}: {:?}",
        current.revision(),
        observer.feed_status()
    );
    assert_eq!((&current.config, &current.serials), (&state.config, &state.serials));
}

async fn until_feed(observer: &Cluster, fits: impl Fn(&FeedStatus) -> bool) -> FeedStatus {
    let mut changes = observer.status_changes();
    let reached = async {
        loop {
            let status = observer.feed_status().unwrap();
            if fits(&status) {
                return status;
            }
            let _ = timeout(Duration::from_millis(50), changes.changed()).await;
        }
    };
    timeout(scaled(TIMEOUT), reached)
        .await
        .unwrap_or_else(|_| panic!("{:?}", observer.feed_status()))
}

/// Waits until an observer's feed fails with an error that contains `reason`.
async fn until_refused(observer: &Cluster, reason: &str) -> FeedStatus {
    until_feed(observer, |status| status.failed.as_ref().is_some_and(|why| why.contains(reason)))
        .await
}

#[tokio::test(flavor = "multi_thread")]
async fn observer_returns_to_its_restarted_relay() {
    let lab = TestCluster::new().await;
    let (near, far) = (lab.observer("near").await, lab.observer("far").await);
    let address = format!("127.0.0.1:{}", gslb_test_loopback::fresh_port());
    let start_near = |identity| {
        let upstreams = vec![lab.one.raft_address().to_string()];
        let feed = FeedConfig { upstreams, ..FeedConfig::default() };
        start_at(&address, lab.dir.path(), "near", identity, feed)
    };
    let near = start_near(near);
    near.wait_until_fed().await;
    let far = lab.start_observer("far", far, &near);
    let follows = |name: &'static str| {
        move |status: &FeedStatus| status.path.last().is_some_and(|hop| hop.name == name)
    };
    until_feed(&far, follows("near")).await;
    near.shutdown().await;
    until_feed(&far, follows("n1")).await;

    let _near = start_near(Identity::load(&lab.dir.path().join("id-near")).unwrap());
    assert_eq!(until_feed(&far, follows("near")).await.resyncs, 0);
    wait_for_state(&far, &lab.put("eu").await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn feed_reaches_two_hops_but_not_three() {
    let lab = TestCluster::new().await;
    let (near, far, third) =
        (lab.observer("near").await, lab.observer("far").await, lab.observer("third").await);
    let near = lab.start_observer("near", near, &lab.one);
    near.wait_until_fed().await;
    let far = lab.start_observer("far", far, &near);
    far.wait_until_fed().await;
    let names = |observer: &Cluster| -> Vec<String> {
        observer.feed_status().unwrap().path.into_iter().map(|station| station.name).collect()
    };
    wait_for_state(&near, &lab.put("eu").await).await;
    wait_for_state(&far, &lab.put("us").await).await;
    assert_eq!((names(&near), names(&far)), (vec!["n1".into()], vec!["n1".into(), "near".into()]));
    assert!(far.status().quorum_age_ms.unwrap() < 5_000);
    assert_eq!(far.status().role, Role::Observer);

    // An observer receives neither sessions nor audit records, and refuses writes and linearizable reads.
    assert!(near.state().sessions.cached_reply(1, 1).is_none() && near.state().audit.count == 0);
    let refused = near.propose(Command::RemoveNode(RemoveNode { id: 1 }), Origin::new("x")).await;
    assert_matches!(refused, Err(ProposeError::Observer { .. }));
    near.linearizable().await.unwrap_err();

    // The third observer in a chain of observers is refused, because it is too far from a member. It never receives a
    // state, so it cannot learn the member's address either.
    let third = lab.start_observer("third", third, &far);
    until_refused(&third, "follow a member").await;

    // The reports of a downstream observer reach the member through the relay.
    far.report(Arc::from(b"far says".as_slice())).await.unwrap();
    near.report(Arc::from(b"near says".as_slice())).await.unwrap();
    let payloads: Vec<Vec<u8>> =
        lab.one.observer_reports().iter().map(|observer| observer.payload.to_vec()).collect();
    assert_eq!(payloads, [b"near says".to_vec(), b"far says".to_vec()]);
    assert_eq!(lab.one.observer_demands(), []);
    far.report_demand(Arc::from(b"far is asked".as_slice())).await.unwrap();
    near.report_demand(Arc::from(b"near is asked".as_slice())).await.unwrap();
    let payloads: Vec<Vec<u8>> =
        lab.one.observer_demands().iter().map(|observer| observer.payload.to_vec()).collect();
    assert_eq!(payloads, [b"near is asked".to_vec(), b"far is asked".to_vec()]);
}

#[tokio::test(flavor = "multi_thread")]
async fn traffic_feed_of_another_configuration_has_its_own_error() {
    let lab = TestCluster::new().await;
    let edge = lab.start_observer("edge", lab.observer("edge").await, &lab.one);
    edge.wait_until_fed().await;
    let (part, member) = (edge.core.observer.as_ref().unwrap(), lab.one.raft_address().to_string());
    let open = |feed, query| part.dialer.follow(feed, &member, query, Bytes::new());
    let unknown = Feed::Traffic("9.9".parse().unwrap());
    assert_eq!(open(unknown, "versions=10-11").await.unwrap_err(), FollowError::OtherConfiguration);
    let too_old = open(Feed::Main, "versions=1-9").await.unwrap_err();
    assert!(matches!(too_old, FollowError::Refused { status: 409, .. }), "{too_old}");
}

#[tokio::test(flavor = "multi_thread")]
async fn removed_observer_is_disconnected() {
    let lab = TestCluster::new().await;
    let gone = lab.observer("gone").await;
    let id = gone.node_id;
    let gone = lab.start_observer("gone", gone, &lab.one);
    gone.wait_until_fed().await;
    let before = lab.put("eu").await;
    wait_for_state(&gone, &before).await;
    lab.commit(Command::RemoveNode(RemoveNode { id })).await;
    lab.put("us").await;
    assert_eq!(until_refused(&gone, "was removed").await.upstream, None);
    assert_eq!(gone.state().config, before.config, "the observer keeps its last state");
    // A new observer gets a higher ID than the removed observer. A node that starts with a member's identity does not
    // follow the feed.
    let next = lab.observer("next").await;
    assert!(next.node_id > id);
    let member = identity(lab.dir.path(), &lab.authority, 77);
    let outsider = start(lab.dir.path(), "outsider", member, Vec::new());
    assert!(outsider.feed_status().is_none());
}

#[tokio::test(flavor = "multi_thread")]
async fn cold_start_without_upstream_serves_stored_state() {
    let lab = TestCluster::new().await;
    let cold = lab.observer("cold").await;
    let first = lab.start_observer("cold", cold, &lab.one);
    first.wait_until_fed().await;
    let state = lab.put("eu").await;
    wait_for_state(&first, &state).await;
    first.shutdown().await;
    let from = lab.one.raft_address().to_string();
    lab.one.shutdown().await;
    let again = Identity::load(&lab.dir.path().join("id-cold")).unwrap();
    let again = start(lab.dir.path(), "cold", again, vec![from]);
    wait_for_state(&again, &state).await;
    assert_eq!(again.status().quorum_age_ms, None, "no upstream node was reached");
    again.shutdown().await;
    // A corrupt state file is set aside, and the observer starts without a state.
    let file = lab.dir.path().join("cold/serving.gslb");
    let mut bytes = std::fs::read(&file).unwrap();
    bytes[40] ^= 1;
    std::fs::write(&file, bytes).unwrap();
    let again = Identity::load(&lab.dir.path().join("id-cold")).unwrap();
    let again = start(lab.dir.path(), "cold", again, Vec::new());
    assert_eq!(again.state().index, 0);
    assert!(lab.dir.path().join("cold/serving.damaged").exists());
}

#[tokio::test(flavor = "multi_thread")]
async fn geoip_download_through_relay_resumes() {
    let lab = TestCluster::new().await;
    let (near, far) = (lab.observer("near").await, lab.observer("far").await);
    let content: Vec<u8> = (0..700_000_u32).map(|n| (n % 251) as u8).collect();
    let file = lab.dir.path().join("city.mmdb");
    std::fs::write(&file, &content).unwrap();
    let geoip_files = Arc::new(PlaceFileStore::default());
    let from = vec![lab.one.raft_address().to_string()];
    let near = start_with(
        lab.dir.path(),
        "near",
        near,
        FeedConfig { upstreams: from, geoip_files: geoip_files.clone(), ..FeedConfig::default() },
    );
    geoip_files.offer("edition", "label", &[file]).unwrap();
    let far = lab.start_observer("far", far, &near);
    let mut places = far.fed_places().unwrap();
    let told =
        timeout(scaled(TIMEOUT), places.wait_for(|places| !places.files.is_empty())).await.unwrap();
    let files = told.unwrap().files.clone();
    far.wait_until_fed().await;
    // A partial file already exists, so the download resumes at its end.
    let hash: String = files[0].sha256.iter().map(|byte| format!("{byte:02x}")).collect();
    let places_dir = lab.dir.path().join("far/places");
    std::fs::create_dir_all(&places_dir).unwrap();
    std::fs::write(places_dir.join(format!("{hash}.part")), &content[..300_000]).unwrap();
    let paths: Vec<PathBuf> = far.fetch_places(files.clone()).await.unwrap();
    assert_eq!(std::fs::read(&paths[0]).unwrap(), content);
    assert_eq!(crate::follow::stored_places(&lab.dir.path().join("far")), paths);
    // The hash check detects a wrong partial file, and the next download starts from scratch.
    std::fs::remove_file(&paths[0]).unwrap();
    std::fs::write(places_dir.join(format!("{hash}.part")), vec![7; 300_000]).unwrap();
    let reason = far.fetch_places(files.clone()).await.unwrap_err();
    assert!(reason.contains("checksum"), "{reason}");
    far.fetch_places(files).await.unwrap();
}
