//! Connects a node to the feed. Every node can feed observers, and an observer follows a feed instead of running Raft.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt;
use futures::future::OptionFuture;
use reqwest::Method;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tracing::Instrument as _;

use super::cluster::{Cluster, ClusterConfig};
use super::core::Core;
use super::errors::StartError;
use crate::background::in_place;
use crate::follow::{
    BlockDecoder, CombineStates, Deaths, Dialer, Feed, FeedBroadcast, FeedProgress, FeedServer,
    FeedStatus, FeederStatus, FeederStatusSource, FollowError, Follower, ObserverReport,
    PlaceFileStore, PlaceStore, Probes, SignatureStore, SimulatedUpstream, StateSaver, Store,
    TrafficFeeds, config_revision, publish_ahead, traffic_part,
};
use crate::raft::disk::log::{DataDir, OpenError};
use crate::raft::disk::space_keeper;
use crate::raft::leader::wall_clock::ms;
use gslb_state::feed::{Assembly, FeedHop, GeoIpEdition, GeoIpFileInfo, Serving};
use gslb_state::{Generation, Revision, State};

/// Maximum number of nodes that the feed may pass through before it reaches an observer. The count includes the member
/// at which the feed starts.
const FED_HOPS_MAX: usize = 2;

const FETCH_TIMEOUT: Duration = Duration::from_secs(10);

/// Timeout for fetching signatures from the node that passed on an emergency change.
const EMERGENCY_FETCH_TIMEOUT: Duration = Duration::from_secs(2);

#[derive(Clone, Debug, Default)]
pub struct FeedConfig {
    /// The `host:port` addresses of the cluster listeners that an observer follows, in order of preference.
    pub upstreams: Vec<String>,
    pub geoip_files: Arc<PlaceFileStore>,
    pub signatures: Arc<SignatureStore>,
    /// The DNS cookie secrets, in an encoding that the daemon defines.
    pub cookies: Arc<watch::Sender<Bytes>>,
    /// The endpoint probe results on which this node bases its answers. They come from its own probes or from its
    /// upstream node.
    pub probes: watch::Sender<Probes>,
    /// Adapts the traffic state to an earlier configuration. Without it, nothing overtakes a new configuration.
    pub combine: Option<CombineStates>,
}

pub(crate) struct ObserverPart {
    pub(super) dialer: Arc<Dialer>,
    pub(super) upstreams: Vec<String>,
    progress: Arc<watch::Sender<FeedProgress>>,
    traffic_progress: Arc<watch::Sender<FeedProgress>>,
    /// The last state of the traffic feed for which the main feed was late.
    ahead: watch::Sender<Arc<State>>,
    places: watch::Sender<GeoIpEdition>,
    probes: watch::Sender<(Revision, Probes)>,
    store: Store,
    place_store: PlaceStore,
}

impl ObserverPart {
    /// Returns the time since the upstream node last confirmed a quorum.
    pub(super) fn quorum_age(&self) -> Option<Duration> {
        self.feeds().filter_map(|progress| progress.borrow().quorum_age()).min()
    }

    fn feeds(&self) -> impl Iterator<Item = &watch::Sender<FeedProgress>> {
        [&*self.progress, &*self.traffic_progress].into_iter()
    }
}

/// Builds the feed server and, on an observer, the observer's state. `simulated` replaces the network in a simulation.
pub(super) fn build_feed_parts(
    config: &ClusterConfig,
    simulated: Option<Arc<dyn SimulatedUpstream>>,
) -> Result<(FeedServer, Option<ObserverPart>), StartError> {
    let (identity, geoip_files) = (&config.identity, Arc::clone(&config.feed.geoip_files));
    let broadcast = FeedBroadcast::new(
        &identity.cluster_uuid,
        geoip_files.places(),
        config.feed.probes.subscribe(),
    );
    let feed_server = FeedServer {
        broadcast,
        traffic: TrafficFeeds::new(&identity.cluster_uuid, config.feed.combine),
        observer_reports: Arc::default(),
        demands: Arc::default(),
        geoip_files,
        signatures: Arc::clone(&config.feed.signatures),
        cookies: Arc::clone(&config.feed.cookies),
    };
    if !identity.observer {
        return Ok((feed_server, None));
    }
    if config.data_dir.join("data.toml").exists() {
        let reason = "it contains the log of a member, but this node is an observer".to_owned();
        let dir = config.data_dir.clone();
        return Err(StartError::Open(OpenError::Foreign { dir, reason }));
    }
    let dialer = match simulated {
        Some(upstream) => Dialer::simulated(upstream),
        None => Dialer::new(identity)?,
    };
    let part = ObserverPart {
        dialer: Arc::new(dialer),
        upstreams: config.feed.upstreams.clone(),
        progress: Arc::default(),
        traffic_progress: Arc::default(),
        ahead: watch::Sender::default(),
        places: watch::Sender::default(),
        probes: watch::Sender::default(),
        store: Store::new(&config.data_dir),
        place_store: PlaceStore::new(&config.data_dir),
    };
    Ok((feed_server, Some(part)))
}

impl Core {
    pub(super) fn register_feeder_status(self: &Arc<Self>) {
        self.feed_server.broadcast.set_status_source(self.feeder_status_source());
    }

    fn feeder_status_source(self: &Arc<Self>) -> FeederStatusSource {
        let core = Arc::downgrade(self);
        Arc::new(move || core.upgrade()?.feeder_status())
    }

    pub(super) fn feeder_status(&self) -> Option<FeederStatus> {
        let own = FeedHop { id: self.identity.node_id, name: self.identity.name.clone() };
        let (age, mut path) = match &self.observer {
            // A removed node reports no quorum, so that its observers move to another node at once.
            None => (self.quorum_age().filter(|_| !self.is_removed_by_takeover()), Vec::new()),
            Some(part) => {
                // Return `None` until the first heartbeat arrives, because the feed's path from a member is unknown
                // until then.
                let mut paths = part.feeds().map(|progress| progress.borrow().status.path.clone());
                (part.quorum_age(), paths.find(|path| !path.is_empty())?)
            }
        };
        path.push(own);
        // A witness sends no feed, because it has neither signatures nor GeoIP files.
        let feeds =
            path.len() <= FED_HOPS_MAX && self.view.state().index > 0 && !self.identity.witness;
        feeds.then(|| FeederStatus { quorum_age_ms: age.map(ms), path })
    }

    pub(super) async fn feed(self: Arc<Self>) {
        let FeedServer { broadcast, traffic, .. } = self.feed_server.clone();
        let ahead = self.observer.as_ref().map(|part| part.ahead.clone()).unwrap_or_default();
        let states = [self.view.watch_state(), ahead.subscribe()];
        let following = self.observer.as_ref().map(|part| self.follow_traffic(part));
        tokio::select! {
            () = broadcast.run(self.view.watch_state()) => {}
            () = traffic.run(states, self.feeder_status_source()) => {}
            Some(()) = OptionFuture::from(following) => {}
            () = self.closed() => {}
        }
        traffic.stop();
    }

    /// Follows the traffic feed for this observer's configuration, once the cluster has left its old generation.
    async fn follow_traffic(&self, part: &ObserverPart) {
        let mut main = self.view.watch_state();
        let _ = main.wait_for(|state| state.stored().generation >= Generation::FLOOR).await;
        loop {
            let state = self.view.state();
            let (revision, config) = (config_revision(&state), Arc::clone(&state.config));
            // The upstream node need not send the traffic state that the main feed has already delivered.
            let assembly = Assembly::from(Serving::from_state(&traffic_part(&state)));
            drop(state);
            let follower = Follower { assembly, ..self.follower(part, Feed::Traffic(revision)) };
            let states = follower.states.subscribe();
            tokio::select! {
                () = follower.run().instrument(tracing::info_span!("traffic feed")) => {}
                () = publish_ahead(config, states, self.view.watch_state(), &part.ahead) => {}
                _ = main.wait_for(|state| config_revision(state) != revision).map(drop) => {}
            }
        }
    }

    /// Returns a follower that starts without a state, and stores nothing.
    fn follower(&self, part: &ObserverPart, feed: Feed) -> Follower {
        Follower {
            feed,
            identity: Arc::clone(&self.identity),
            dialer: Arc::clone(&part.dialer),
            upstreams: part.upstreams.clone(),
            assembly: Assembly::default(),
            blocks: BlockDecoder::default(),
            deaths: Deaths::default(),
            states: watch::Sender::new(self.view.state()),
            to_store: watch::Sender::default(),
            progress: Arc::clone(if feed == Feed::Main {
                &part.progress
            } else {
                &part.traffic_progress
            }),
            places: watch::Sender::default(),
            probes: watch::Sender::default(),
            logged_failures: BTreeMap::new(),
        }
    }

    pub(super) fn start_observing(
        self: &Arc<Self>,
        data_dir: DataDir,
    ) -> Result<JoinSet<()>, StartError> {
        let mut tasks = JoinSet::new();
        let Some(part) = &self.observer else { return Ok(tasks) };
        let store = part.store.counting_deaths();
        let stored = in_place(|| store.load()).map_err(StartError::System)?;
        if let Some(serving) = &stored {
            tracing::info!(revision = %serving.mark().revision, "loaded the stored serving state");
            self.learn_addresses(serving.state());
            self.view.publish_from_feed(Arc::new(serving.state().clone()));
        }
        let to_store = watch::Sender::new(None);
        let id = self.identity.node_id;
        let deaths = store.deaths.clone();
        let saver = StateSaver::new(store, to_store.subscribe(), stored.is_some(), id);
        let (core, at_stop) = (Arc::clone(self), deaths.clone());
        tasks.spawn(async move {
            saver.run(core.closed()).await;
            // Reset the crash count on a clean shutdown, so that the next start tries to load the full state again. The
            // observer may have more memory by then.
            at_stop.reset();
            // Release the lock on the data directory last.
            drop(data_dir);
        });
        let follower = Follower {
            assembly: stored.map_or_else(Assembly::default, Assembly::from),
            deaths,
            to_store,
            places: part.places.clone(),
            probes: part.probes.clone(),
            ..self.follower(part, Feed::Main)
        };
        tasks.spawn(Arc::clone(self).publish_fed_states(follower.states.subscribe()));
        let core = Arc::clone(self);
        tasks.spawn(async move {
            tokio::select! {
                () = follower.run() => {}
                () = core.closed() => {}
            }
        });
        tasks.spawn(space_keeper::run(Arc::clone(self)));
        tasks.spawn(Arc::clone(self).feed());
        Ok(tasks)
    }

    async fn publish_fed_states(self: Arc<Self>, mut states: watch::Receiver<Arc<State>>) {
        loop {
            tokio::select! {
                changed = states.changed() => if changed.is_err() { return },
                () = self.closed() => return,
            }
            let mut state = Arc::clone(&states.borrow_and_update());
            if let Some(fault_injector) = &self.fault_injector {
                fault_injector.corrupt(Arc::make_mut(&mut state));
            }
            self.learn_addresses(&state);
            self.view.publish_from_feed(state);
            self.refresh_status();
        }
    }
}

impl Cluster {
    pub fn is_observer(&self) -> bool {
        self.core.observer.is_some()
    }

    pub fn feed_status(&self) -> Option<FeedStatus> {
        self.core.observer.as_ref().map(|part| part.progress.borrow().status())
    }

    pub fn followers(&self) -> usize {
        self.core.feed_server.broadcast.followers()
    }

    /// Returns the latest reports of the observers that this node feeds, directly or through relays.
    pub fn observer_reports(&self) -> Vec<ObserverReport> {
        self.core.feed_server.observer_reports.all()
    }

    pub fn observer_report_changes(&self) -> watch::Receiver<u64> {
        self.core.feed_server.observer_reports.changes()
    }

    /// Waits until this observer is following an upstream node.
    pub async fn wait_until_fed(&self) {
        if let Some(part) = &self.core.observer {
            let mut progress = part.progress.subscribe();
            let _ = progress.wait_for(|current| current.status.upstream.is_some()).await;
        }
    }

    /// Waits until this observer can send requests upstream. The main feed may still be delivering the state.
    pub async fn wait_until_connected(&self) {
        let Some(part) = &self.core.observer else { return };
        let mut traffic = part.traffic_progress.subscribe();
        tokio::select! {
            () = self.wait_until_fed() => {}
            _ = traffic.wait_for(|current| current.status.upstream.is_some()) => {}
        }
    }

    /// Returns a receiver for the newest traffic state that has overtaken an observer's main feed. It applies only while
    /// its revision is higher than that of [`Self::state`]. Returns `None` on a member.
    pub fn watch_ahead(&self) -> Option<watch::Receiver<Arc<State>>> {
        self.core.observer.as_ref().map(|part| part.ahead.subscribe())
    }

    /// Sends this observer's report upstream, together with the reports of the observers that it feeds.
    pub async fn report(&self, payload: Arc<[u8]>) -> Result<(), FollowError> {
        self.send_reports("/feed/v1/report", self.observer_reports(), payload).await
    }

    /// Returns the query demand reported by the observers that this node feeds, directly or through relays.
    pub fn observer_demands(&self) -> Vec<ObserverReport> {
        self.core.feed_server.demands.all()
    }

    /// Stores the query demand that observers reported to other members, so that the reports survive the loss of those
    /// members.
    pub fn remember_demands(&self, reports: Vec<ObserverReport>) {
        let state = self.state();
        let is_known_observer =
            |observer: &ObserverReport| state.observers.contains_key(&observer.id);
        self.core
            .feed_server
            .demands
            .record(reports.into_iter().filter(is_known_observer).collect());
    }

    /// Sends this observer's query demand upstream, together with the demand of the observers that it feeds.
    pub async fn report_demand(&self, payload: Arc<[u8]>) -> Result<(), FollowError> {
        self.send_reports("/feed/v1/demand", self.observer_demands(), payload).await
    }

    async fn send_reports(
        &self,
        path: &'static str,
        mut observer_reports: Vec<ObserverReport>,
        payload: Arc<[u8]>,
    ) -> Result<(), FollowError> {
        let (part, upstream) = self.upstream()?;
        let dialer = Arc::clone(&part.dialer);
        observer_reports.push(ObserverReport {
            id: self.core.identity.node_id,
            age_ms: 0,
            payload,
        });
        let lost = |error: &dyn std::fmt::Display| FollowError::Lost(error.to_string());
        let body = postcard::to_vec(&observer_reports).map_err(|error| lost(&error))?;
        let sent = self.core.runtime.spawn(async move {
            dialer.call(&upstream, Method::POST, path, body.into()).await.map(drop)
        });
        sent.await.map_err(|error| lost(&error))?
    }

    /// Returns a receiver for the GeoIP edition that the upstream node uses. `None` on a member.
    pub fn fed_places(&self) -> Option<watch::Receiver<GeoIpEdition>> {
        self.core.observer.as_ref().map(|part| part.places.subscribe())
    }

    /// Returns a receiver for the probe results that the upstream node uses for its answers. Each value includes the
    /// revision from which the results apply. Returns `None` on a member.
    pub fn fed_probes(&self) -> Option<watch::Receiver<(Revision, Probes)>> {
        self.core.observer.as_ref().map(|part| part.probes.subscribe())
    }

    /// Downloads the missing GeoIP files from the upstream node.
    ///
    /// # Errors
    /// Fails if there is no upstream node, or if a download is incomplete. A partial file is kept, so that the next
    /// call can resume it.
    pub async fn fetch_places(&self, files: Vec<GeoIpFileInfo>) -> Result<Vec<PathBuf>, String> {
        let (part, upstream) = self.upstream().map_err(|error| error.to_string())?;
        let (dialer, store) = (Arc::clone(&part.dialer), part.place_store.clone());
        let fetch_piece = move |hash: String, from: u64| {
            let (dialer, upstream) = (Arc::clone(&dialer), upstream.clone());
            let path = format!("/feed/v1/place/{hash}?from={from}");
            async move { dialer.download(&upstream, &path).await }.boxed()
        };
        let fetched =
            self.core.runtime.spawn(async move { store.fetch(&files, &fetch_piece).await });
        fetched.await.map_err(|error| error.to_string())?
    }

    pub async fn fetch_signed_zones(&self) -> Result<Bytes, String> {
        self.fetch(Method::GET, "/feed/v1/signed-zones", Vec::new()).await
    }

    /// Fetches signatures from the upstream node. While there are emergency changes, first tries the node that passed
    /// them on, because the upstream node may be gone or may not have them.
    pub async fn fetch_signatures(&self, signed: Vec<u8>) -> Result<Bytes, String> {
        const PATH: &str = "/feed/v1/signatures";
        let Some(source) = self.core.emergency_source() else {
            return self.fetch(Method::POST, PATH, signed).await;
        };
        let from_source = self.fetch_from(source, Method::POST, PATH, signed.clone());
        match timeout(EMERGENCY_FETCH_TIMEOUT, from_source).await {
            Ok(Ok(signatures)) if !signatures.is_empty() => Ok(signatures),
            // The source may only need a moment to sign, so do not wait long for an upstream node that is gone.
            Ok(Ok(none)) => {
                let fetched = self.fetch(Method::POST, PATH, signed);
                timeout(self.core.timers.heartbeat() * 2, fetched).await.unwrap_or(Ok(none))
            }
            _ => self.fetch(Method::POST, PATH, signed).await,
        }
    }

    pub async fn fetch_cookie_secrets(&self) -> Result<Bytes, String> {
        self.fetch(Method::GET, "/feed/v1/cookie-secrets", Vec::new()).await
    }

    /// Sends a POST request to one of the daemon's own routes on the upstream node.
    pub async fn post_upstream(&self, path: &'static str, body: Vec<u8>) -> Result<Bytes, String> {
        self.fetch(Method::POST, path, body).await
    }

    async fn fetch(
        &self,
        method: Method,
        path: &'static str,
        body: Vec<u8>,
    ) -> Result<Bytes, String> {
        let (_, upstream) = self.upstream().map_err(|error| error.to_string())?;
        self.fetch_from(upstream, method, path, body).await
    }

    async fn fetch_from(
        &self,
        upstream: String,
        method: Method,
        path: &'static str,
        body: Vec<u8>,
    ) -> Result<Bytes, String> {
        let part = self.core.observer.as_ref().ok_or("this node is not an observer")?;
        let dialer = Arc::clone(&part.dialer);
        let fetched = self.core.runtime.spawn(async move {
            let answer = dialer.call(&upstream, method, path, body.into()).await;
            let answer = answer.map_err(|error| error.to_string())?;
            let bytes = timeout(FETCH_TIMEOUT, answer.bytes()).await;
            bytes.map_err(|_| "timed out".to_owned())?.map_err(|error| error.to_string())
        });
        fetched.await.map_err(|error| error.to_string())?
    }

    fn upstream(&self) -> Result<(&ObserverPart, String), FollowError> {
        let not_connected = || FollowError::Lost("not connected to any node".to_owned());
        let part = self.core.observer.as_ref().ok_or_else(not_connected)?;
        let upstream = part.feeds().find_map(|progress| progress.borrow().status.upstream.clone());
        upstream.map(|address| (part, address)).ok_or_else(not_connected)
    }
}
