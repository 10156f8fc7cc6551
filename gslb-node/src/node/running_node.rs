//! All parts of a running node.

use bytes::Bytes;
use gslb_consensus::follow::{PlaceFileStore, PlaceStore};
use gslb_consensus::raft::Cluster;
use gslb_consensus::trail::Trail;
use gslb_identity::Identity;
use gslb_model::limits::TIMEOUT_MS_MAX;
use gslb_state::{ProbingNodes, State};
use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::timeout;

use super::local_status::LocalStatus;
use super::opening::{cluster_config, open_all, place_files, prepare, seed};
use super::signals::{Signals, input_ends};
use super::start_error::StartError;
use super::{observing, removal};
use crate::anycast::{Announcer, Parts, forget_routes};
use crate::backups::schedule::BackupReport;
use crate::capacity::history_files::LoadHistory;
use crate::certificates::dns_over_tls::DnsCertificate;
use crate::certificates::files::Certificates;
use crate::compiling::Compiling;
use crate::config::{NodeConfig, WhenStale};
use crate::control::status::metrics::Live;
use crate::control::{self, Api, ApiParts, DnsRequests};
use crate::dns::sampler::Demand;
use crate::dns::server::Dns;
use crate::dnssec::keyring::Keyring;
use crate::dnssec::parent_watch::ParentRecords;
use crate::dnssec::signatures::Signatures;
use crate::fallback::Fallback;
use crate::geoip::files::PlaceFiles;
use crate::geoip::rollout::PlaceRollout;
use crate::health::own_probes::{Alone, OwnProbes};
use crate::probe::{
    Hosts, Network, Outlets, ProbeRates, Reporter, Scheduler, Target, TargetId, TlsSettings,
    Watcher, targets,
};
use crate::serving::{Lanes, Sources};
use crate::telemetry::Metrics;
use crate::trial::Trials;
use crate::zones::primary::notify::notify_secondaries;
use crate::{backups, certificates, dns, dnssec, geoip, health, hosts, leader, serving};
use gslb_clock as clock;
use gslb_data_path::answer::Staleness;

/// A quorum that was heard of so long ago, ms, is there.
const SHORT_MS: u64 = 1_000;

pub struct RunningNode {
    config: Arc<NodeConfig>,
    /// Also has the agreed state, and the way to change it.
    api: Api,
    /// The parts that the API and the metrics read.
    local: Arc<LocalStatus>,
    stop: watch::Sender<bool>,
    /// Place data, rebuilding, probes, reports: they may be cut off at any time.
    tasks: JoinSet<()>,
    /// The API's listeners: they end by themselves, once what they have begun is answered.
    listeners: JoinSet<()>,
    /// Ends once there is something to answer by.
    ready: JoinSet<()>,
    /// Whether the node was removed from the cluster before it was started.
    removed: watch::Sender<bool>,
}

/// The parts of the API that only exist once the data directory is open.
struct ApiSources {
    cluster: Cluster,
    identity: Arc<Identity>,
    trail: Trail,
    places: PlaceStore,
}

impl ApiSources {
    fn into_api(self, config: &NodeConfig, local: &Arc<LocalStatus>, lanes: &Lanes) -> Api {
        let Self { cluster, identity, trail, places } = self;
        Api::new(ApiParts {
            cluster,
            identity,
            served: lanes.outputs.served.subscribe(),
            pending: lanes.outputs.pending.subscribe(),
            local: Arc::clone(local) as _,
            dns: config.dns.listen.clone(),
            when_stale: config.dns.when_stale,
            trail,
            places,
            loads: LoadHistory::new(&config.data.join("load")),
            query_log: local.dns.logs.searchable.clone(),
        })
    }
}

impl RunningNode {
    /// Starts the log, and every part but DNS, which opens once there is something to answer by.
    ///
    /// # Errors
    /// What keeps the node from starting, in one sentence.
    pub async fn start(config: NodeConfig) -> Result<Self, StartError> {
        let (config, identity, sockets) = prepare(config)?;
        let of_dns = config.dns.tls.as_ref().map(DnsCertificate::load).transpose()?;
        let certificates = Certificates::new(Arc::clone(&identity), of_dns);
        let (metrics, slot) = (Metrics::default(), control::ApiSlot::default());
        let (places, fetched) = place_files(&config, &metrics);
        let tables = places.tables.subscribe();
        let signatures = Signatures::load(&config.data);
        let compiling = Compiling::new(seed()?, Keyring::new(&identity, &signatures.store));
        let trials =
            Trials::new(config.budget, &compiling, &places.tables, &signatures.store, &slot);
        let gate = (trials.gate(), &signatures.store, compiling.keys.clock());
        let cluster = cluster_config(&config, &identity, &slot, gate);
        let feed = cluster.feed.clone();
        let (cluster, places, trail) = open_all(cluster, sockets.raft, places).await?;
        let alone = Alone::default();
        let (own, states) = (alone.counting.subscribe(), cluster.watch());
        let signatures = signatures.fed_by(identity.observer.then_some(&cluster));
        let (fallback, demand) = (Fallback::open(&config.data), Demand::default());
        let rollout = PlaceRollout::new(&places, &cluster, &compiling, &fallback, &config.data);
        let sources = Sources { states, tables, own, fallback: fallback.clone() };
        let lanes = Lanes::new(sources, &compiling, signatures, feed.probes, &demand, &metrics)?;
        let (backups, parents) = (watch::Sender::default(), watch::Sender::default());
        let requests = Arc::new(DnsRequests::new(Arc::clone(&slot)));
        let (publication, tls) = (Arc::clone(&lanes.outputs.publication), certificates.tls());
        let dns = Arc::new(Dns::new(&config, &identity.name, &publication, requests, tls)?);
        let local = Arc::new(LocalStatus {
            metrics,
            compiling,
            trials,
            tables: places.tables.subscribe(),
            dns,
            demand,
            fallback,
            publication,
            laid: lanes.outputs.locations.subscribe(),
            subtracted: lanes.outputs.subtracted.subscribe(),
            places: rollout.reports.subscribe(),
            builds: rollout.progress.clone(),
            backups: backups.subscribe(),
            certificates: certificates.reports.subscribe(),
            anycast: OnceLock::new(),
            parents: parents.subscribe(),
            node: identity.node_id,
            board: Arc::default(),
            measures: Arc::default(),
            heartbeats: Arc::default(),
        });
        let sources = ApiSources { cluster, identity, trail, places: rollout.store.clone() };
        let api = sources.into_api(&config, &local, &lanes);
        let _ = slot.set(api.clone());
        let mut node = Self::idle(config, api, local);
        node.wait_for_state(alone.lost.clone());
        node.start_cookies(feed.cookies);
        node.follow_files(places, rollout, certificates);
        node.start_parent_watch(parents);
        node.start_demand();
        node.start_anycast();
        node.start_feeding(feed.shelf, fetched);
        node.tasks.spawn(lanes.run(node.cluster().timers().clocks_read()));
        node.start_backups(backups);
        node.start_probes(alone);
        node.start_api(sockets.api, sockets.plain)?;
        Ok(node)
    }

    /// The parts, before anything runs.
    fn idle(config: Arc<NodeConfig>, api: Api, local: Arc<LocalStatus>) -> Self {
        let makes_backups = config.backup.is_some();
        let live = Live { api: api.clone(), local: Arc::clone(&local), makes_backups };
        local.metrics.attach(Box::new(live));
        Self {
            config,
            api,
            local,
            stop: watch::Sender::new(false),
            tasks: JoinSet::new(),
            listeners: JoinSet::new(),
            ready: JoinSet::new(),
            removed: watch::Sender::new(false),
        }
    }

    fn cluster(&self) -> Cluster {
        self.api.parts.cluster.clone()
    }

    fn identity(&self) -> &Arc<Identity> {
        &self.api.parts.identity
    }

    /// Runs until SIGINT, SIGTERM or, if asked for, the end of standard input; then ends every part.
    ///
    /// # Errors
    /// DNS cannot be opened once there is something to answer.
    pub async fn run(mut self, with_stdin: bool) -> Result<(), StartError> {
        let signals = Signals::new().and_then(|signals| {
            if with_stdin {
                signals.watch("standard input ended", input_ends)?;
            }
            Ok(signals)
        });
        let ended = match signals {
            Ok(signals) => self.serve(signals).await,
            Err(error) => Err(StartError::System(error.to_string())),
        };
        self.end().await;
        ended
    }

    fn follow_files(
        &mut self,
        places: PlaceFiles,
        rollout: PlaceRollout,
        certificates: Certificates,
    ) {
        self.tasks.spawn(places.follow());
        self.tasks.spawn(rollout.follow());
        let LocalStatus { builds, compiling, fallback, tables, .. } = &*self.local;
        let states = self.cluster().watch();
        self.tasks.spawn(builds.clone().build_latency_tables(
            compiling.clone(),
            fallback.clone(),
            states,
            tables.clone(),
        ));
        self.tasks.spawn(certificates.follow());
    }

    fn start_anycast(&mut self) {
        let (cluster, node) = (self.cluster(), self.identity().node_id);
        let Some(config) = self.config.anycast.clone() else {
            // The leader sees it in an observer's report.
            if !self.identity().observer {
                self.tasks.spawn(forget_routes(cluster, node));
            }
            return;
        };
        let dns = Arc::clone(&self.local.dns);
        let site = if self.config.site.is_empty() {
            self.identity().name.clone()
        } else {
            self.config.site.clone()
        };
        let parts = Parts {
            config,
            node,
            site,
            cluster,
            served: self.api.parts.served.clone(),
            queries: Arc::new(move || dns.total(|counters| counters.anycast.get())),
        };
        let _ = self.local.anycast.set(Announcer::start(parts, &mut self.tasks));
    }

    fn start_demand(&mut self) {
        let (demand, dns) = (self.local.demand.clone(), Arc::clone(&self.local.dns));
        self.tasks.spawn(demand.follow(dns, self.config.dns.sample_clients));
    }

    async fn serve(&mut self, mut signals: Signals) -> Result<(), StartError> {
        tracing::info!(
            node = self.identity().name,
            cluster = self.identity().cluster,
            api = self.config.api.advertise,
            "started"
        );
        tokio::select! {
            signal = signals.wait() => {
                tracing::info!(signal, "ending");
                Ok(())
            }
            Err(error) = self.answer() => Err(error),
        }
    }

    /// Answers DNS once there is something to answer by, unless it turns out to be what a removed node has.
    async fn answer(&mut self) -> Result<(), StartError> {
        self.ready.join_next().await;
        let mut removed = self.removed.subscribe();
        while removed.wait_for(|removed| !removed).await.is_ok() {
            // The first answers must not be those of a node that waited for word: it came just now.
            if self.cluster().status().quorum_age_ms.is_some_and(|age| age < SHORT_MS) {
                self.local.publication.set_stale(Staleness::Fresh);
            }
            let addresses = self.local.dns.open().map_err(StartError::Dns)?;
            tracing::info!(?addresses, "answering DNS");
            let _ = removed.wait_for(|removed| *removed).await;
            let dns = Arc::clone(&self.local.dns);
            let _ = spawn_blocking(move || dns.close()).await;
        }
        Ok(())
    }

    /// Has clients go elsewhere, then ends DNS, so that no query is taken that will not be answered, and the cluster
    /// last.
    async fn end(mut self) {
        self.local.fallback.close();
        if let Some(anycast) = self.local.anycast.get() {
            anycast.leave().await;
        }
        let dns = Arc::clone(&self.local.dns);
        if spawn_blocking(move || dns.close()).await.is_err() {
            tracing::error!("the DNS threads did not stop cleanly");
        }
        self.local.dns.logs.close().await;
        self.stop.send_replace(true);
        self.tasks.abort_all();
        while self.tasks.join_next().await.is_some() {}
        while self.listeners.join_next().await.is_some() {}
        self.cluster().shutdown().await;
        tracing::info!("ended");
    }

    fn wait_for_state(&mut self, lost: watch::Sender<bool>) {
        let (api, local) = (self.api.clone(), Arc::clone(&self.local));
        self.ready.spawn(async move { serving::freshness::wait_for_state(&api, &local).await });
        let when = (self.config.stale_after, self.config.dns.when_stale);
        let publication = Arc::clone(&self.local.publication);
        self.tasks.spawn(serving::freshness::mark_stale(self.cluster(), publication, when, lost));
    }

    fn start_cookies(&mut self, offered: Arc<watch::Sender<Bytes>>) {
        if self.config.dns.cookies {
            let identity = Arc::clone(self.identity());
            let publication = Arc::clone(&self.local.publication);
            let (cluster, given) = (self.cluster(), self.config.dns.cookie_secret);
            self.tasks.spawn(dns::cookies::follow(identity, cluster, publication, offered, given));
        }
    }

    fn start_parent_watch(&mut self, seen: watch::Sender<ParentRecords>) {
        let servers = self.config.dns.parents.clone();
        if !servers.is_empty() {
            self.tasks.spawn(dnssec::parent_watch::follow(servers, self.cluster().watch(), seen));
        }
    }

    fn start_backups(&mut self, report: watch::Sender<BackupReport>) {
        if let Some(plan) = self.config.backup.clone() {
            let reserve_bytes = self.config.space.low_bytes;
            self.tasks.spawn(backups::schedule::run(self.api.clone(), plan, reserve_bytes, report));
        }
    }

    /// An observer probes nothing: it is told what the node finds that it follows.
    fn start_probes(&mut self, Alone { lost, counting }: Alone) {
        let when = self.config.dns.when_stale;
        let (cluster, node) = (self.cluster(), self.identity().node_id);
        if self.identity().observer {
            if when == WhenStale::Failover {
                self.tasks.spawn(health::own_probes::follow(cluster, counting));
            }
            return;
        }
        let (metrics, board) = (self.local.metrics.clone(), Arc::clone(&self.local.board));
        let watcher: Watcher = Arc::new(move |endpoint, observation, up| {
            metrics.probed(endpoint.as_str(), observation.ok, observation.took, up);
        });
        let outlets = Outlets {
            board: Arc::clone(&board),
            measures: Arc::clone(&self.local.measures),
            heartbeats: Arc::clone(&self.local.heartbeats),
            watcher,
        };
        let tls = Arc::new(TlsSettings::new(self.config.probe_certificate.clone()));
        let scheduler = Scheduler::new(node, ProbeRates::default(), outlets, Arc::clone(&tls));
        self.tasks.spawn(scheduler.run(cluster.watch()));
        self.tasks.spawn(forget_probes(self.local.metrics.clone(), node, cluster.watch()));
        let sink = health::reports::sink(&cluster, &self.local.metrics);
        let hosts = Hosts::new(self.config.references.clone());
        self.tasks.spawn(hosts.clone().learn());
        let network = (hosts.references(), health::reports::hears(&cluster));
        let states = cluster.watch();
        let reporter =
            Reporter::new(node, clock::unix_ms(), Arc::clone(&board), states, sink, network);
        self.tasks.spawn(reporter.run());
        if matches!(when, WhenStale::Failover | WhenStale::Subtract) {
            let own = OwnProbes {
                node,
                board,
                states: cluster.watch(),
                timers: cluster.timers(),
                term: Arc::new(move || cluster.status().term),
                lost: lost.subscribe(),
                network: Network::new(hosts, tls),
            };
            self.tasks.spawn(own.run(when, counting));
        }
    }

    /// Offers the place data to those who follow; an observer also tells the node that feeds it how
    /// it is, and may fetch that node's place data.
    fn start_feeding(&mut self, shelf: Arc<PlaceFileStore>, fetched: watch::Sender<Vec<PathBuf>>) {
        self.tasks.spawn(geoip::feed::offer(shelf, self.local.places.clone()));
        if !self.identity().observer {
            return;
        }
        if self.config.places_from_feed {
            self.tasks.spawn(geoip::feed::fetch(self.cluster(), fetched));
        }
        self.tasks.spawn(self.local.fallback.clone().keep_traffic_in_file());
        self.tasks.spawn(observing::tell_demand(self.api.clone()));
        let anycast = self.local.anycast.get().map(Announcer::watch_own);
        self.tasks.spawn(observing::report(self.api.clone(), anycast));
    }

    fn start_api(
        &mut self,
        listener: std::net::TcpListener,
        plain: Option<std::net::TcpListener>,
    ) -> Result<(), StartError> {
        let system = |error: std::io::Error| StartError::System(error.to_string());
        let api = &self.api;
        let listener = tokio::net::TcpListener::from_std(listener).map_err(system)?;
        let routes = control::operator_routes(api.clone());
        let (identity, stop) = (Arc::clone(self.identity()), self.stop.subscribe());
        self.listeners.spawn(control::serve_tls(listener, identity, routes, stop));
        if let Some(plain) = plain {
            let plain = tokio::net::TcpListener::from_std(plain).map_err(system)?;
            let routes = control::probe_routes(api.clone());
            self.listeners.spawn(control::serve_plain(plain, routes, self.stop.subscribe()));
        }
        // The nodes sign certificates of nodes only: an observer's is renewed by an operator.
        if !self.identity().observer {
            self.tasks.spawn(api.keep_trail());
            self.tasks.spawn(api.clone().mend_trail());
            self.tasks.spawn(api.clone().keep_load_history());
            self.tasks.spawn(leader::lead(api.clone()));
            self.tasks.spawn(certificates::renewal::run(api.clone()));
            self.tasks.spawn(notify_secondaries(api.clone(), self.config.own_dns_addresses()));
            let resolvers = self.config.dns.resolvers.clone();
            let found = Arc::clone(&api.host_names);
            self.tasks.spawn(hosts::follow(found, api.parts.cluster.watch(), resolvers));
        }
        self.tasks.spawn(removal::follow(api.clone(), self.removed.clone()));
        self.tasks.spawn(api.clone().send_heartbeats());
        Ok(())
    }
}

/// Forgets what was counted of endpoints that are no longer probed.
async fn forget_probes(metrics: Metrics, node: u64, mut states: watch::Receiver<Arc<State>>) {
    let keep = |probed: &BTreeMap<TargetId, Target>| {
        metrics.keep_probes(&probed.keys().map(|(endpoint, _)| endpoint.as_str()).collect());
    };
    loop {
        let state = Arc::clone(&states.borrow_and_update());
        let (config, probing_nodes) = (Arc::clone(&state.config), ProbingNodes::of(&state));
        let probed =
            targets(&state, &|endpoint, monitor| probing_nodes.probes(node, endpoint, monitor));
        keep(&probed);
        let same = |state: &State| {
            Arc::ptr_eq(&state.config, &config) && ProbingNodes::of(state) == probing_nodes
        };
        // A probe that was under way puts its endpoint back once.
        let ended = Duration::from_millis(2 * TIMEOUT_MS_MAX);
        let soon = timeout(ended, states.wait_for(|state| !same(state))).await.is_ok();
        if !soon {
            keep(&probed);
        }
        if states.wait_for(|state| !same(state)).await.is_err() {
            return;
        }
    }
}
