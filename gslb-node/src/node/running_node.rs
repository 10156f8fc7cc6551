//! Starts, runs and stops the tasks of a node.

use bytes::Bytes;
use gslb_consensus::follow::PlaceFileStore;
use gslb_consensus::raft::Cluster;
use gslb_identity::Identity;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};

use super::free_memory::release_after_growth;
use super::opening::{cluster_config, geoip_files, open_all, prepare, seed};
use super::signals::{Signals, wait_for_stdin_eof};
use super::start_error::StartError;
use super::wiring::Wiring;
use super::{observing, removal, witness};
use crate::anycast::{Announcer, AnnouncerParams, forget_routes};
use crate::capacity::demand::report_demand;
use crate::certificates::dns_over_tls::DnsCertificate;
use crate::certificates::files::Certificates;
use crate::compiling::SharedCompiler;
use crate::config::{NodeConfig, WhenStale};
use crate::context::Context;
use crate::context::peers::Heartbeats;
use crate::context::reads::Reads;
use crate::control::{Control, ControlSlot};
use crate::dns::sampler::Sampler;
use crate::dns::server::Dns;
use crate::dns::used_names::UsedNames;
use crate::dnssec::signatures::Signatures;
use crate::fallback::Fallback;
use crate::features::Features;
use crate::geoip::files::GeoipFiles;
use crate::geoip::rollout::GeoipRollout;
use crate::health::metrics::prune_probe_metrics;
use crate::health::own_probes::{OwnProbes, publish_served, relay_upstream_changes};
use crate::probe::workload::ProbeThreads;
use crate::probe::{
    Histories, Network, OneOffProber, Outlets, ReferenceHosts, Reporter, Scheduler, TlsSettings,
    Watcher,
};
use crate::serving::{Lanes, Serving, Sources};
use crate::telemetry::Metrics;
use crate::trial::Trials;
use crate::zones::TransferSources;
use crate::zones::primary::notify::notify_secondaries;
use crate::zones::primary::watch::watch_secondaries;
use crate::{backups, certificates, control, dns, dnssec, geoip, health, hosts, leader, serving};
use gslb_clock as clock;
use gslb_data_path::answer::Staleness;
use gslb_listener::Queues;
use tokio::time::{Instant, timeout};

/// Maximum age of the last contact with a quorum for the state to count as fresh, in ms.
const FRESH_QUORUM_AGE_MS: u64 = 1_000;

/// Maximum time that a deferred task waits for the DNS listeners to open.
const DEFERRAL_MAX: Duration = Duration::from_secs(5);

/// Maximum time that a shutdown waits until the names in use are stored.
const STORE_TIMEOUT: Duration = Duration::from_secs(1);

pub struct RunningNode {
    config: Arc<NodeConfig>,
    features: Arc<Features>,
    control: Control,
    stop: watch::Sender<bool>,
    /// Background tasks that may be aborted at any time, such as GeoIP loading, builds, probes and reports.
    tasks: Tasks,
    /// The API listeners. At shutdown they exit by themselves after answering the requests in progress.
    listeners: JoinSet<()>,
    /// Whether the node must not answer, although it may have a state. See [`removal`].
    is_barred: watch::Sender<bool>,
    /// `None` on a witness, which answers no queries.
    used_names: Option<UsedNames>,
}

#[derive(Default)]
struct Tasks {
    running: JoinSet<()>,
    /// Whether the node has begun to answer queries.
    has_answered: watch::Sender<bool>,
}

impl Tasks {
    /// Starts a task. The box gives all tasks one type, so that the runtime's code for a task is compiled only once.
    fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        self.running.spawn(futures::FutureExt::boxed(task));
    }

    /// Starts a task that begins with heavy work, which would delay the node's first answers.
    fn spawn_deferred(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        let mut has_answered = self.has_answered.subscribe();
        self.spawn(async move {
            let _ = timeout(DEFERRAL_MAX, has_answered.wait_for(|it| *it)).await;
            task.await;
        });
    }
}

impl RunningNode {
    /// Starts logging and every component except the DNS listeners, which open once there is a state to serve.
    ///
    /// # Errors
    /// Returns the reason why the node cannot start.
    async fn start(config: NodeConfig) -> Result<(Self, Signals), StartError> {
        let (config, identity, sockets) = prepare(config)?;
        let dns_certificate = config.dns.tls.as_ref().map(DnsCertificate::load).transpose();
        let dns_certificate = dns_certificate.map_err(StartError::DnsCertificate)?;
        let certificates =
            Certificates::new(Arc::clone(&identity), dns_certificate).with_supplied(&config);
        let (metrics, slot) = (Metrics::default(), ControlSlot::default());
        let (geoip_watcher, fetched) = geoip_files(&config, &metrics);
        let tables = geoip_watcher.tables.subscribe();
        let signatures = Signatures::load(&config.data, &identity);
        let compiling = SharedCompiler::new(seed()?).with_cache(geoip_watcher.cache.clone());
        let Signatures { store, keys, .. } = &signatures;
        let trials = Trials::new(config.budget, &compiling, &geoip_watcher.tables, store, keys);
        let cluster = cluster_config(&config, &identity, &slot, trials.gate(), &signatures);
        let feed = cluster.feed.clone();
        let (cluster, geoip_watcher, trail) =
            open_all(cluster, sockets.raft, geoip_watcher).await?;
        let (lost, is_lost) = watch::channel(false);
        let signatures = signatures.with_feed(identity.observer.then_some(&cluster));
        let fallback = Fallback::open(&config.data, cluster.disk_watch());
        let sampler = Sampler::default();
        let rollout =
            GeoipRollout::new(&geoip_watcher, &cluster, &compiling, &fallback, &config.data);
        let sources = Sources::new(&cluster, tables, fallback);
        let lanes = Lanes::new(sources, &compiling, signatures, feed.probes, &sampler, &metrics)
            .map_err(StartError::System)?;
        let wiring = Wiring {
            context: new_context(&config, cluster, Arc::clone(&identity), &lanes),
            metrics,
            data: &config.data,
            lanes: &lanes,
            rollout: &rollout,
            sampler: sampler.clone(),
            trail,
            trials,
            certificates: certificates.reports.subscribe(),
            makes_backups: config.scheduled_backups().is_some(),
            transfer_sources: Arc::new(TransferSources::new(&config)),
        };
        let (publication, tls) = (&lanes.outputs.publication, certificates.tls());
        let features = wiring.into_features(|requests| {
            Dns::new(&config, &identity.name, publication, requests, tls)
        });
        let features = features.map_err(|error| StartError::System(error.to_string()))?;
        // Once the API answers, a signal must stop the node in order.
        let signals = Signals::new().map_err(|error| StartError::System(error.to_string()))?;
        let mut node = Self::idle(config, features);
        let _ = slot.set(node.control.clone());
        node.tasks.spawn(certificates.watch_files());
        if identity.witness {
            node.tasks.spawn(witness::report_applied(node.cluster(), lanes.outputs.served));
            node.start_api(sockets.api, sockets.plain)?;
            return Ok((node, signals));
        }
        node.start_staleness(lost);
        node.start_cookies(feed.cookies);
        node.start_file_watchers(geoip_watcher, rollout);
        node.start_parent_watch();
        node.start_demand(sampler);
        node.start_anycast();
        node.start_feeding(feed.geoip_files, fetched);
        node.tasks.spawn(lanes.run(node.cluster().timers().clock_check_duration()));
        node.tasks.spawn(compiling.cache_maps());
        node.start_backups();
        node.start_probes(is_lost).map_err(|error| StartError::System(error.to_string()))?;
        node.start_api(sockets.api, sockets.plain)?;
        Ok((node, signals))
    }

    /// Creates the node without starting any task.
    fn idle(config: Arc<NodeConfig>, features: Arc<Features>) -> Self {
        Self {
            config,
            control: Control::new(Arc::clone(&features)),
            features,
            stop: watch::Sender::new(false),
            tasks: Tasks::default(),
            listeners: JoinSet::new(),
            is_barred: watch::Sender::new(true),
            used_names: None,
        }
    }

    fn cluster(&self) -> Cluster {
        self.features.context.cluster.clone()
    }

    fn identity(&self) -> &Arc<Identity> {
        &self.features.context.identity
    }

    /// Runs until SIGINT, SIGTERM or, if `with_stdin` is set, the end of standard input. Then stops every component.
    ///
    /// # Errors
    /// Fails if the node cannot start, or the DNS listeners cannot be opened.
    pub async fn run(config: NodeConfig, with_stdin: bool) -> Result<(), StartError> {
        let (mut node, signals) = Self::start(config).await?;
        let ended =
            match with_stdin.then(|| signals.watch("standard input ended", wait_for_stdin_eof)) {
                Some(Err(error)) => Err(StartError::System(error.to_string())),
                _ => node.serve(signals).await,
            };
        node.shut_down().await;
        ended
    }

    fn start_file_watchers(&mut self, geoip_watcher: GeoipFiles, rollout: GeoipRollout) {
        self.tasks.spawn(geoip_watcher.watch_files());
        self.tasks.spawn(rollout.run());
        self.tasks.spawn(Arc::clone(&self.features.geoip).track_missing_fields());
        let Serving { compiling, fallback, tables, .. } = &*self.features.serving;
        let states = self.cluster().watch();
        self.tasks.spawn(self.features.latency.builds.clone().build_latency_tables(
            compiling.clone(),
            fallback.clone(),
            states,
            tables.clone(),
        ));
    }

    fn start_anycast(&mut self) {
        let (cluster, node) = (self.cluster(), self.identity().node_id);
        let Some(config) = self.config.anycast.clone() else {
            // Anycast is not configured, so a member removes its earlier anycast routes from the replicated state. An
            // observer need not do so, because the leader reads an observer's anycast state from the observer's report.
            if !self.identity().observer {
                self.tasks.spawn(forget_routes(cluster, node));
            }
            return;
        };
        let dns = Arc::clone(&self.features.dns);
        let site = if self.config.site.is_empty() {
            self.identity().name.clone()
        } else {
            self.config.site.clone()
        };
        let parts = AnnouncerParams {
            config,
            node,
            site,
            cluster,
            served: self.features.context.served.clone(),
            queries: Arc::new(move || dns.total(|counters| counters.anycast.get())),
        };
        let _ =
            self.features.anycast.announcer.set(Announcer::start(parts, &mut self.tasks.running));
    }

    fn start_demand(&mut self, sampler: Sampler) {
        let used_names = UsedNames::restore(&self.config.data, sampler.clone());
        self.tasks.spawn(used_names.clone().run());
        self.used_names = Some(used_names);

        let dns = Arc::clone(&self.features.dns);
        self.tasks.spawn(Arc::clone(&dns).sample_answer_rates());
        let counts = Arc::clone(&self.features.drill_counts);
        let context = Arc::clone(&self.features.context);
        self.tasks.spawn(counts.run(context, Arc::clone(&dns), sampler.clone()));
        let suspects = self.features.probes.hints.suspects.subscribe();
        self.tasks.spawn(sampler.run(
            dns,
            self.cluster(),
            suspects,
            self.config.dns.sample_clients,
        ));
    }

    async fn serve(&mut self, mut signals: Signals) -> Result<(), StartError> {
        tracing::info!(
            node = self.identity().name,
            cluster = self.identity().cluster,
            api = self.config.api.advertise,
            version = gslb_api::version::text(),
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

    /// Opens the DNS listeners once there is a state to serve. Keeps them closed while the node is barred, and
    /// closes them if that is discovered later.
    async fn answer(&mut self) -> Result<(), StartError> {
        if self.identity().witness {
            return Ok(());
        }
        let Features { context, geoip, serving, .. } = &*self.features;
        let mut is_barred = self.is_barred.subscribe();
        while is_barred.wait_for(|it| !it).await.is_ok() {
            tokio::select! {
                () = serving::freshness::wait_for_state(context, geoip, &serving.fallback) => {}
                _ = is_barred.wait_for(|it| *it) => continue,
            }
            // If a quorum has just been reached, clear the stale flag now, so that the first answers are not treated as
            // stale.
            if self.cluster().status().quorum_age_ms.is_some_and(|age| age < FRESH_QUORUM_AGE_MS) {
                self.features.serving.publication.set_stale(Staleness::Fresh);
            }
            let addresses = self.features.dns.open().map_err(StartError::Dns)?;
            tracing::info!(?addresses, "answering DNS");
            self.tasks.has_answered.send_replace(true);
            self.cluster().serving_reporter().set_closed(false);
            let _ = is_barred.wait_for(|it| *it).await;
            self.cluster().serving_reporter().set_closed(true);
            let dns = Arc::clone(&self.features.dns);
            let _ = spawn_blocking(move || dns.close()).await;
        }
        Ok(())
    }

    /// Shuts the node down. Withdraws anycast routes first, then closes DNS so that no accepted query goes unanswered,
    /// and stops the cluster last.
    async fn shut_down(mut self) {
        self.features.serving.fallback.close();
        self.cluster().serving_reporter().set_closed(true);
        if let Some(anycast) = self.features.anycast.announcer.get() {
            anycast.leave().await;
        }
        // The latest questions are in the rings of the DNS threads, so store them first.
        if let Some(used_names) = &self.used_names {
            let _ = timeout(STORE_TIMEOUT, used_names.store()).await;
        }
        let dns = Arc::clone(&self.features.dns);
        if spawn_blocking(move || dns.close()).await.is_err() {
            tracing::error!("the DNS threads did not stop cleanly");
        }
        self.features.dns.logs.close().await;
        self.stop.send_replace(true);
        self.tasks.running.abort_all();
        while self.tasks.running.join_next().await.is_some() {}
        while self.listeners.join_next().await.is_some() {}
        self.cluster().shutdown().await;
        tracing::info!("ended");
    }

    fn start_staleness(&mut self, lost: watch::Sender<bool>) {
        self.cluster().serving_reporter().set_closed(true);
        let (after, when) = (self.config.stale_after, self.config.dns.when_stale);
        let publication = Arc::clone(&self.features.serving.publication);
        self.tasks.spawn(serving::freshness::mark_stale(
            self.cluster(),
            publication,
            after,
            when,
            lost,
        ));
    }

    fn start_cookies(&mut self, offered: Arc<watch::Sender<Bytes>>) {
        if self.config.dns.cookies {
            let identity = Arc::clone(self.identity());
            let publication = Arc::clone(&self.features.serving.publication);
            let (cluster, configured) = (self.cluster(), self.config.dns.cookie_secret);
            self.tasks.spawn(dns::cookies::sync_secrets(
                identity,
                cluster,
                publication,
                offered,
                configured,
            ));
        }
    }

    fn start_parent_watch(&mut self) {
        let records = self.features.dnssec.parent_records.clone();
        let servers = self.config.dns.parents.clone();
        if !servers.is_empty() {
            self.tasks.spawn(dnssec::parent_watch::run(servers, self.cluster().watch(), records));
        }
    }

    fn start_backups(&mut self) {
        if let Some(plan) = self.config.scheduled_backups() {
            let reserve = backups::schedule::Reserve::new(&self.config);
            self.tasks.spawn(backups::schedule::run(
                Arc::clone(&self.features.backups),
                plan,
                reserve,
            ));
        }
    }

    /// Starts the health probes. An observer does not probe, and receives the results of its upstream node instead.
    fn start_probes(&mut self, lost: watch::Receiver<bool>) -> std::io::Result<()> {
        let when = self.config.dns.when_stale;
        let (cluster, node) = (self.cluster(), self.identity().node_id);
        if self.identity().observer {
            if when == WhenStale::Failover {
                self.tasks.spawn(relay_upstream_changes(cluster));
            } else {
                cluster.set_local_changes(Arc::default(), true);
            }
            return Ok(());
        }
        let (metrics, board) =
            (self.features.metrics.clone(), Arc::clone(&self.features.probes.board));
        let watcher: Watcher = Arc::new(move |endpoint, observation, up| {
            metrics.probed(endpoint.as_str(), observation.ok, observation.took, up);
        });
        let histories = Arc::new(Histories::read(&self.config.data));
        self.tasks.spawn(Arc::clone(&histories).write(self.config.data.clone()));
        let outlets = Outlets {
            histories,
            board: Arc::clone(&board),
            measures: Arc::clone(&self.features.probes.measures),
            heartbeats: Arc::clone(&self.features.probes.pushed),
            hints: Arc::clone(&self.features.probes.hints),
            watcher: Some(watcher),
        };
        let tls = Arc::new(TlsSettings::new(self.config.probe_certificate.clone()));
        let scheduler = Scheduler::new(node, outlets, Arc::clone(&tls));
        let (output, served) = watch::channel(cluster.served_state().into());
        self.tasks.spawn(publish_served(cluster.clone(), output));
        self.tasks.spawn(ProbeThreads::start()?.run(scheduler, served));
        self.tasks.spawn(health::hints::send(Arc::clone(&self.features.probes)));
        self.tasks.spawn(prune_probe_metrics(self.features.metrics.clone(), node, cluster.watch()));
        let sink = health::reports::sink(&cluster, &self.features.metrics);
        let hosts = ReferenceHosts::new(self.config.references.clone());
        self.tasks.spawn(hosts.clone().learn());
        let check = (!self.config.references.is_empty()).then(|| hosts.as_check());
        self.tasks.spawn(health::uplink::watch_uplink(
            cluster.clone(),
            check,
            self.features.probes.uplink.clone(),
        ));
        let prober = || OneOffProber::new(hosts.clone(), Arc::clone(&tls));
        self.features.probe_first.prober.get_or_init(prober);
        let (references, hears) = (hosts.as_check(), health::reports::reachability_check(&cluster));
        let states = cluster.watch();
        let reporter = Reporter::new(
            node,
            clock::unix_ms(),
            Arc::clone(&board),
            states,
            sink,
            references,
            hears,
        );
        self.tasks.spawn(reporter.run());
        let (names, network) =
            (Arc::clone(&self.features.host_names), Network::new(hosts.as_check(), tls));
        self.tasks.spawn(
            OwnProbes::new(cluster, board, names, lost, network)
                .run(when, self.features.probes.survivor.clone()),
        );
        Ok(())
    }

    /// Starts offering GeoIP files to downstream observers. On an observer, also starts reporting to the upstream node
    /// and, if configured, downloading its GeoIP files.
    fn start_feeding(&mut self, store: Arc<PlaceFileStore>, fetched: watch::Sender<Vec<PathBuf>>) {
        self.tasks.spawn_deferred(geoip::feed::offer(store, self.features.geoip.report.clone()));
        if !self.identity().observer {
            return;
        }
        if self.config.geoip_from_feed {
            self.tasks.spawn(geoip::feed::fetch(self.cluster(), fetched));
        }
        self.tasks.spawn(self.features.serving.fallback.clone().persist_traffic());
        self.tasks.spawn(report_demand(Arc::clone(&self.features.capacity)));
        let anycast = self.features.anycast.announcer.get().map(Announcer::watch_health);
        self.tasks.spawn(observing::report(Arc::clone(&self.control.reports), anycast));
    }

    fn start_api(
        &mut self,
        listener: std::net::TcpListener,
        plain: Option<std::net::TcpListener>,
    ) -> Result<(), StartError> {
        let system = |error: std::io::Error| StartError::System(error.to_string());
        let Features { context, audit, capacity, host_names, zones, .. } = &*self.features;
        let reports = &self.control.reports;
        let listener = tokio::net::TcpListener::from_std(listener).map_err(system)?;
        let routes = control::operator_routes(self.control.clone());
        let (identity, stop) = (Arc::clone(self.identity()), self.stop.subscribe());
        self.listeners.spawn(control::serve_tls(listener, identity, routes, stop));
        if let Some(plain) = plain {
            let plain = tokio::net::TcpListener::from_std(plain).map_err(system)?;
            let routes = control::probe_routes(self.control.clone());
            self.listeners.spawn(control::serve_plain(plain, routes, self.stop.subscribe()));
        }
        // Start the tasks that run only on members. They include certificate renewal: the cluster only signs the
        // certificates of members, so an operator has to renew an observer's certificate.
        if !self.identity().observer {
            self.tasks.spawn(removal::once_accepted(self.cluster(), audit.write_trail()));
            self.tasks.spawn(Arc::clone(audit).maintain_trail());
            self.tasks.spawn(Arc::clone(&self.features.expiries).record_use());
            self.tasks.spawn(Arc::clone(&self.features.dnssec).watch_clock());
            self.tasks.spawn(certificates::renewal::run(Arc::clone(context)));
        }
        if !self.identity().witness {
            self.tasks.spawn(Arc::clone(capacity).follow_lineups());
        }
        if !self.identity().observer && !self.identity().witness {
            self.tasks.spawn(Arc::clone(capacity).record_load_history(Arc::clone(reports)));
            self.tasks.spawn(Arc::clone(capacity).record_last_hour());
            self.tasks.spawn(Arc::clone(capacity).watch_aliases());
            self.tasks.spawn(Arc::clone(capacity).forecast_region_losses());
            let Features { incidents, probes, .. } = &*self.features;
            let watch = Arc::clone(incidents).watch(Arc::clone(&probes.measures));
            self.tasks.spawn_deferred(removal::once_accepted(self.cluster(), watch));
            self.tasks.spawn(Arc::clone(incidents).fill_gaps());
            self.tasks.spawn(crate::outcomes::balancers::watch(
                Arc::clone(context),
                Arc::clone(capacity),
                incidents.balancer_rates.clone(),
            ));
            self.tasks
                .spawn(crate::webhooks::queue::run(Arc::clone(context), Arc::clone(incidents)));
            self.tasks.spawn(crate::webhooks::quorum::watch(Arc::clone(context)));
            self.tasks.spawn(self.control.sso().refresh_keys());
            self.tasks.spawn(leader::lead(
                Arc::clone(&self.features),
                Arc::clone(reports),
                Arc::clone(&self.control.changes),
            ));
            self.tasks
                .spawn(notify_secondaries(Arc::clone(zones), self.config.own_dns_addresses()));
            self.tasks.spawn(watch_secondaries(Arc::clone(zones), self.config.own_dns_addresses()));
            let resolvers = self.config.dns.resolvers.clone();
            let found = Arc::clone(host_names);
            self.tasks.spawn(hosts::run_lookups(found, context.cluster.watch(), resolvers));
        }
        self.tasks.spawn(release_after_growth());
        self.tasks.spawn(removal::watch_removal(Arc::clone(context), self.is_barred.clone()));
        self.tasks.spawn(Arc::clone(context).send_heartbeats());
        self.tasks.spawn(Arc::clone(context).record_budget());
        Ok(())
    }
}

fn new_context(
    config: &NodeConfig,
    cluster: Cluster,
    identity: Arc<Identity>,
    lanes: &Lanes,
) -> Arc<Context> {
    Arc::new(Context {
        cluster,
        identity,
        served: lanes.outputs.served.subscribe(),
        pending: lanes.outputs.pending.subscribe(),
        when_stale: config.dns.when_stale,
        outbound: config.outbound.clone(),
        settings: config.reported_settings(),
        budget: config.budget,
        heartbeats: Heartbeats::default(),
        queues: Queues::default(),
        reads: Reads::default(),
        started: Instant::now(),
    })
}
