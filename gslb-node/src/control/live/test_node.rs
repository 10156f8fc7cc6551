//! A real single-node cluster for tests, with Raft on loopback, the API routes and a DNS listener without zones.

use super::documented;
use crate::compiling::SharedCompiler;
use crate::config::{BudgetConfig, WhenStale};
use crate::context::Context;
use crate::context::peers::Heartbeats;
use crate::context::reads::Reads;
use crate::control::routes::{operator_routes, peer_routes};
use crate::control::{Control, ControlSlot};
use crate::dns::sampler::Sampler;
use crate::dns::server::Dns;
use crate::dnssec::signatures::Signatures;
use crate::fallback::Fallback;
use crate::features::Features;
use crate::geoip::files::GeoipFiles;
use crate::geoip::rollout::GeoipRollout;
use crate::node::wiring::Wiring;
use crate::query_log::QueryLogs;
use crate::serving::{Lanes, Sources};
use crate::telemetry::Metrics;
use crate::trial::Trials;
use axum::Router;
use axum::body::Body;
use axum::http::Request;
use gslb_api::ACCEPT_HEADER;
use gslb_consensus::raft::{
    Cluster, ClusterConfig, FeedConfig, Gate, Origin, Role, Timers, WallClock,
};
use gslb_consensus::trail::Trail;
use gslb_data_path::compile::Steered;
use gslb_data_path::demand::{ClientPrefix, Sample, SampledQuery};
use gslb_identity::{Authority, Identity, Peer};
use gslb_listener::Queues;
use gslb_model::document;
use gslb_serve::ServeConfig;
use gslb_slowdown::scaled;
use gslb_state::command::SetWeight;
use gslb_state::{Command, Generation, Report, Revision, ServedState, State};
use gslb_test_traffic::TrafficFile;
use serde_json::Value;
use std::assert_matches;
use std::net::TcpListener;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use tempfile::TempDir;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};
use tower::ServiceExt;

/// Timeout for each step of a test, long enough for a busy machine.
const STEP_TIMEOUT: Duration = Duration::from_secs(30);

/// Returns a minimal traffic file with one zone, pool, policy and steered name, two regions and one static name.
pub(crate) fn traffic_file() -> String {
    let mut file = TrafficFile::default();
    file.zone("g.example").records(
        "@ 300 IN SOA ns1 hostmaster 1 3600 600 86400 60\n\
         @ 300 IN NS ns1\n\
         ns1 300 IN A 192.0.2.1\n",
    );
    file.region("fra").location(50.11, 8.68);
    file.region("iad").location(39.04, -77.49);
    file.pool("web");
    file.endpoint("web-fra-1", "fra").address("192.0.2.11");
    file.endpoint("web-iad-1", "iad").address("192.0.2.21");
    file.policy("near");
    file.filter("failover").strings("order", ["fra", "iad"]);
    file.filter("proximity");
    file.filter("weighted");
    file.name("www.g.example", "web").policy("near");
    file.finish()
}

pub(crate) struct TestNode {
    /// Temporary directory of the node. The cluster's CA is stored at its root.
    pub(crate) dir: TempDir,
    pub(crate) identity: Arc<Identity>,
    pub(crate) cluster: Cluster,
    pub(crate) control: Control,
    pub(crate) routes: Router,

    /// Bound socket of the API.
    pub(crate) listener: Option<TcpListener>,
}

impl TestNode {
    /// Starts the node and waits until it is the leader.
    pub(crate) async fn start() -> Self {
        Self::start_with(WallClock::system(), None).await
    }

    /// Like [`Self::start`], but sets the source of cluster time and the leader's last check of each command.
    pub(crate) async fn start_with(clock: WallClock, gate: Option<Gate>) -> Self {
        let dir = tempfile::tempdir().unwrap();
        // The test nodes of one process need more files than a shell allows by default.
        crate::node::open_files::raise_limit();
        let [raft, listener] = [(), ()].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        listener.set_nonblocking(true).unwrap();
        let [raft_at, api_at] = [&raft, &listener].map(|l| l.local_addr().unwrap().to_string());
        let authority = Authority::create("lab").unwrap();
        authority.save(dir.path()).unwrap();
        let own = dir.path().join("n1");
        let host = ["127.0.0.1".to_owned()];
        authority.issue_node(1, "n1", true, &host).unwrap().save(&own).unwrap();
        let identity = Arc::new(Identity::load(&own).unwrap());
        let slot = ControlSlot::default();
        let config = ClusterConfig {
            data_dir: dir.path().join("data"),
            identity: Arc::clone(&identity),
            advertise: raft_at,
            peers: Vec::new(),
            api: api_at,
            site: String::new(),
            continent: None,
            timers: Timers::Patient,
            extra: peer_routes(Arc::clone(&slot)),
            space: gslb_consensus::raft::SpaceLimits::default(),
            clock,
            gate,
            feed: FeedConfig::default(),
        };
        let start = tokio::task::spawn_blocking(|| Cluster::start(config, raft));
        let cluster = start.await.unwrap().unwrap();
        let mut status = cluster.status_changes();
        let leads = status.wait_for(|status| status.role == Role::Leader);
        timeout(scaled(STEP_TIMEOUT), leads).await.unwrap().unwrap();
        let mut state = cluster.watch();
        let is_settled = |state: &Arc<State>| {
            state.nodes.contains_key(&1) && state.generation == Generation::NEWEST
        };
        let recorded = state.wait_for(is_settled);
        timeout(scaled(STEP_TIMEOUT), recorded).await.unwrap().unwrap();
        let features = features(dir.path(), &cluster, &identity);
        features.dns.open().unwrap();
        tokio::spawn(features.audit.write_trail());
        let control = Control::new(features);
        assert!(slot.set(control.clone()).is_ok());
        let routes = operator_routes(control.clone());
        Self { dir, identity, cluster, control, routes, listener: Some(listener) }
    }

    pub(crate) async fn request(&self, method: &str, path: &str, body: &str) -> (u16, Value) {
        self.request_as(Some(Peer::Admin("ann".into())), &[], method, path, body).await
    }

    /// Sends a request that must succeed, and returns the reply.
    pub(crate) async fn request_ok(&self, method: &str, path: &str, body: &str) -> Value {
        let (status, reply) = self.request(method, path, body).await;
        assert_eq!(status, 200, "{method} {path}: {reply}");
        reply
    }

    /// Sends a request that must fail with the given status and error code, and returns the error message.
    pub(crate) async fn request_refused(
        &self,
        method: &str,
        path: &str,
        body: &str,
        expected: (u16, &str),
    ) -> String {
        let (status, error) = self.request(method, path, body).await;
        assert_eq!((status, text(&error["code"])), expected, "{method} {path}: {error}");
        text(&error["message"]).to_owned()
    }

    /// Sends a request as `peer` with the given headers. A response body that is not JSON is returned as a JSON string.
    pub(crate) async fn request_as(
        &self,
        peer: Option<Peer>,
        headers: &[(&'static str, &str)],
        method: &str,
        path: &str,
        body: &str,
    ) -> (u16, Value) {
        let mut request = Request::builder().method(method).uri(path);
        for (key, value) in headers {
            request = request.header(*key, *value);
        }
        let mut request = request.body(Body::from(body.to_owned())).unwrap();
        if path.starts_with("/sign-in/") {
            let (from, certificate) = Default::default();
            request
                .extensions_mut()
                .insert(crate::context::caller::ConnectionInfo { from, certificate });
        }
        if let Some(peer) = peer {
            request.extensions_mut().insert(peer);
        }
        let answer = timeout(scaled(STEP_TIMEOUT), self.routes.clone().oneshot(request))
            .await
            .unwrap()
            .unwrap();
        let status = answer.status();
        let bytes = axum::body::to_bytes(answer.into_body(), 64 << 20).await.unwrap();
        let text = String::from_utf8_lossy(&bytes).into_owned();
        let reply = serde_json::from_str(&text).unwrap_or(Value::String(text));
        documented::assert_matches_schema(method, path, status, &reply);
        (status.as_u16(), reply)
    }

    /// Sends a request as an admin who accepts the findings in `codes`.
    pub(crate) async fn accepting(
        &self,
        codes: &str,
        method: &str,
        path: &str,
        body: &str,
    ) -> (u16, Value) {
        // Each admin has a rate limit.
        let admin = Peer::Admin(format!("ann-{}", self.cluster.state().index));
        self.request_as(Some(admin), &[(ACCEPT_HEADER, codes)], method, path, body).await
    }

    /// Commits probe results in which only these endpoints fail.
    pub(crate) async fn report_down(&self, down: &[&str]) {
        let state = self.cluster.state();
        let ids = state.config.endpoints().map(|(_, endpoint)| &endpoint.id);
        let changes =
            ids.map(|id| (id.clone(), !down.contains(&id.as_str()), "test".into())).collect();
        let report = Report { node: 1, incarnation: 1, seq: state.index, changes };
        let reply = self.cluster.propose(Command::ReportHealth(report), Origin::new("n1")).await;
        assert_matches!(reply, Ok(gslb_state::Reply::Done { .. }));
    }

    pub(crate) async fn apply(&self) {
        self.request_ok("PUT", "/v1/config", &traffic_file()).await;
    }

    /// Starts a node and applies [`traffic_file`].
    pub(crate) async fn with_traffic() -> Self {
        let node = Self::start().await;
        node.apply().await;
        node
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Returns a state that contains only the configuration of a traffic file.
pub(crate) fn declared(text: &str) -> State {
    let config = document::read(text, None, &|_| Err(String::new()));
    let config = Arc::new(config.unwrap_or_else(|errors| panic!("{errors}")));
    State { config, ..State::default() }
}

/// Returns `state` as a node serves it that has nothing to add.
pub(crate) fn as_served(state: &State) -> ServedState {
    ServedState::without_additions(state.clone())
}

pub(crate) fn set_weight(region: &str, weight: u16) -> Command {
    let (region, pool, reason) = (region.parse().unwrap(), None, String::new());
    Command::SetWeight(SetWeight {
        region,
        pool,
        weight: Some(weight),
        reason,
        dial: true,
        limit: None,
        app: None,
        earlier: Vec::new(),
    })
}

/// Spawns a stub publisher that reports each committed revision as served immediately.
fn served(cluster: &Cluster) -> watch::Receiver<Revision> {
    let mut state = cluster.watch();
    let (publish, served) = watch::channel(state.borrow().revision());
    tokio::spawn(async move {
        while state.changed().await.is_ok() {
            let revision = state.borrow_and_update().revision();
            publish.send_replace(revision);
        }
    });
    served
}

/// Creates the features of a node that has run for a minute. None of their tasks is started.
fn features(data: &Path, cluster: &Cluster, identity: &Arc<Identity>) -> Arc<Features> {
    let budget = BudgetConfig { memory_bytes: Some(u64::MAX), cpu: Duration::from_secs(60) };
    let (metrics, sampler) = (Metrics::default(), Sampler::with_sample(demand()));
    let (compiling, fallback) =
        (SharedCompiler::new(0), Fallback::open(data, cluster.disk_watch()));
    let (files, signatures) = (GeoipFiles::new(&[], &metrics), Signatures::load(data, identity));
    let trials =
        Trials::new(budget, &compiling, &files.tables, &signatures.store, &signatures.keys);
    let rollout = GeoipRollout::new(&files, cluster, &compiling, &fallback, data);
    let own = watch::Sender::default();
    let sources = Sources::new(cluster, files.tables.subscribe(), fallback);
    let lanes = Lanes::new(sources, &compiling, signatures, own, &sampler, &metrics).unwrap();
    let context = Arc::new(Context {
        cluster: cluster.clone(),
        identity: Arc::clone(identity),
        served: served(cluster),
        pending: watch::Sender::default().subscribe(),
        when_stale: WhenStale::Serve,
        outbound: Default::default(),
        settings: gslb_api::NodeSettings::default(),
        budget,
        heartbeats: Heartbeats::default(),
        queues: Queues::default(),
        reads: Reads::default(),
        // Backdate the start, so that a peer that never responded counts as silent immediately.
        started: Instant::now() - Duration::from_secs(60),
    });
    let wiring = Wiring {
        context,
        metrics,
        data,
        lanes: &lanes,
        rollout: &rollout,
        sampler,
        trail: Trail::open(&data.join("audit")).unwrap(),
        trials,
        certificates: watch::Sender::default().subscribe(),
        makes_backups: false,
        transfer_sources: Arc::default(),
    };
    let config = ServeConfig::new(vec!["127.0.0.1:0".parse().unwrap()]);
    let dns = Dns::with_config(config, QueryLogs::default(), &lanes.outputs.publication);
    wiring.into_features(|_| Ok(dns)).unwrap()
}

/// Returns a sample of three queries for the steered name, each of which represents ten queries.
fn demand() -> Sample {
    let name = Steered::key_of(b"\x03www\x01g\x07example\x00");
    let query_from = |client: &str| {
        let client = ClientPrefix::from_address(client.parse().unwrap());
        SampledQuery {
            name,
            client,
            qtype: 1,
            region: 0,
            source: ClientPrefix::from_address([192, 0, 2, 53].into()),
        }
    };
    let mut sample = Sample::default();
    sample.add(1, 30, &[query_from("10.1.0.1"), query_from("10.1.2.3"), query_from("10.9.9.9")]);
    sample
}
