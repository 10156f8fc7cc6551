//! Connects the node's self-checks, the cluster's anycast state and the BGP sessions.

use super::bgp::{Level, Session, SessionState};
use super::drain::{Drain, QueryRates, SAMPLE_INTERVAL};
use super::health::{Health, OwnHealth};
use super::levels::{ByFamily, Levels};
use super::other_sites::{self, PROMISE_DURATION, Promises};
use super::{own_answers, reporting, routing};
use crate::config::{AnycastConfig, Family, RouterConfig};
use gslb_api::{AnycastReport, FamilyLine, RouteState, RouterLine, SiteCondition};
use gslb_clock as clock;
use gslb_consensus::raft::Cluster;
use gslb_model::DnsName;
use gslb_state::Revision;
use gslb_state::anycast::{Condition, Route};
use std::collections::BTreeSet;
use std::mem::replace;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// Maximum time that a stopping node waits for its queries to move to other sites.
const SHUTDOWN_DRAIN_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum time that a stopping node waits for its BGP sessions to close.
const CLOSE_TIMEOUT: Duration = Duration::from_millis(200);
/// Time without any BGP session after which a node is reported as gone, in ms.
const NO_SESSION_MS: u64 = 10_000;
/// Time without a quorum after which a withdrawn site announces again, in ms. The site may be the last one left, so it
/// announces its routes with the lowest preference.
const NO_QUORUM_MS: u64 = 10_000;

pub struct AnnouncerParams {
    pub config: AnycastConfig,
    pub node: u64,
    /// The node's site, or the node's name if `node.toml` sets no site.
    pub site: String,
    pub cluster: Cluster,
    /// The revision that the node currently serves.
    pub served: watch::Receiver<Revision>,
    /// Returns the total number of queries received at the anycast addresses.
    pub queries: Arc<dyn Fn() -> u64 + Send + Sync>,
}

/// Announces the anycast addresses as long as the node answers queries at them. Clones share the same state.
#[derive(Clone)]
pub struct Announcer(Arc<Inner>);

struct Inner {
    params: AnnouncerParams,
    own: watch::Sender<OwnHealth>,
    promises: watch::Sender<Promises>,
    /// The problem that currently prevents an announcement, if any.
    problem: watch::Sender<Option<String>>,
    levels: watch::Sender<Levels>,
    level_since: watch::Sender<u64>,
    is_leaving: watch::Sender<bool>,
    sessions: Vec<(RouterConfig, watch::Receiver<SessionState>)>,
}

impl Announcer {
    pub fn start(params: AnnouncerParams, tasks: &mut JoinSet<()>) -> Self {
        let (levels, config) =
            (watch::Sender::new(Levels::all(Level::Withdrawn)), Arc::new(params.config.clone()));
        let mut sessions = Vec::new();
        for router in &config.routers {
            let session = Session::new(&config, router, levels.subscribe());
            sessions.push((router.clone(), session.state.subscribe()));
            tasks.spawn(session.run());
        }
        let announcer = Self(Arc::new(Inner {
            params,
            own: watch::Sender::new(OwnHealth::unknown()),
            promises: watch::Sender::default(),
            problem: watch::Sender::new(None),
            levels,
            level_since: watch::Sender::new(clock::unix_ms()),
            is_leaving: watch::Sender::new(false),
            sessions,
        }));
        tasks.spawn(announcer.clone().run_checks());
        tasks.spawn(other_sites::request_promises(announcer.clone()));
        // Only members run the task that reports their anycast condition. Observers send the condition as part of their
        // node report.
        if !announcer.0.params.cluster.is_observer() {
            tasks.spawn(reporting::report(announcer.clone()));
        }
        tasks.spawn(routing::reconcile_routes(announcer.clone()));
        announcer
    }

    async fn run_checks(self) {
        let AnnouncerParams { config, cluster, served, .. } = &self.0.params;
        let mut healths = ByFamily::from_fn(|_| Health::new(config.check.clone()));
        let mut zone: Option<DnsName> = None;
        loop {
            let state = cluster.state();
            // The self-check queries one of the configured zones. Keep using the previous zone until the node serves
            // the newest configuration.
            if *served.borrow() >= state.config_revision() {
                zone = state.apexes().find(|apex| state.zone(apex).is_some()).cloned();
            }
            let absent = gslb_serve::absent_addresses(&config.addresses);
            let present = ByFamily::from_fn(|family| -> Vec<SocketAddr> {
                let is_present = |address: &&SocketAddr| {
                    Family::from_address(address.ip()) == family && !absent.contains(&address.ip())
                };
                config.addresses.iter().filter(is_present).copied().collect()
            });
            let check =
                |addresses| own_answers::check(addresses, zone.as_ref(), config.check.timeout);
            let (v4, v6) = tokio::join!(check(&present.v4), check(&present.v6));
            let (now, mut pause) = (clock::now(), config.check.interval);
            for (health, found) in [(&mut healths.v4, v4), (&mut healths.v6, v6)] {
                let next = found.map(|found| health.add(found, now));
                pause = pause.min(next.unwrap_or(config.check.fast_interval));
            }
            self.publish_health(&healths, absent);
            sleep(pause).await;
        }
    }

    fn publish_health(&self, healths: &ByFamily<Health>, absent: BTreeSet<IpAddr>) {
        // Report an anycast address that this machine lacks as a problem. The self-check skips such an address, because
        // another site would answer the query.
        let missing = absent.first().map(|ip| {
            let length = if ip.is_ipv4() { 32 } else { 128 };
            format!("{ip}, which is not on this machine: ip address add {ip}/{length} dev lo")
        });
        let failing = [&healths.v4, &healths.v6].into_iter().filter_map(Health::problem);
        let problems: Vec<String> = missing.into_iter().chain(failing.cloned()).collect();
        self.0.problem.send_replace((!problems.is_empty()).then(|| problems.join("; ")));
        let by = ByFamily::from_fn(|family| healths.get(family).family_health());
        let new = OwnHealth { families: by, absent };
        self.0.own.send_if_modified(|own| replace(own, new) != *own);
    }

    /// Returns the node's ID, its site and its cluster handle.
    pub(super) fn node_info(&self) -> (u64, &str, &Cluster) {
        let AnnouncerParams { node, site, cluster, .. } = &self.0.params;
        (*node, site, cluster)
    }

    /// Subscribes to the results of the node's self-checks at the anycast addresses.
    pub fn watch_health(&self) -> watch::Receiver<OwnHealth> {
        self.0.own.subscribe()
    }

    pub(super) fn queries(&self) -> u64 {
        (self.0.params.queries)()
    }

    pub(super) fn levels(&self) -> Levels {
        self.0.levels.borrow().clone()
    }

    /// Returns the promises to keep announcing routes: those that this node has given, and those that it has received
    /// from other nodes.
    pub(super) fn promises(&self) -> &watch::Sender<Promises> {
        &self.0.promises
    }

    pub(super) fn has_lost_quorum(&self) -> bool {
        self.0.params.cluster.status().quorum_age_ms.is_some_and(|age| age > NO_QUORUM_MS)
    }

    /// Promises another node that this node keeps announcing the routes of `family`. Returns the duration of the
    /// promise, or `None` if this node is not healthy and fully announced.
    pub fn promise_to_stay(&self, family: Family) -> Option<Duration> {
        if !self.is_fully_announced(family) {
            return None;
        }
        self.0.promises.send_modify(|promises| promises.give(family, clock::now()));
        // Check the health and the routes again. This node may have started to fail and to withdraw its routes before
        // the promise was recorded.
        self.is_fully_announced(family).then_some(PROMISE_DURATION)
    }

    /// Returns whether the node is healthy for `family` and announces all prefixes of that family to a connected
    /// router.
    fn is_fully_announced(&self, family: Family) -> bool {
        let (own, levels) = (self.0.own.borrow().clone(), self.levels());
        self.has_session(family)
            && own.families.get(family).condition == Condition::Well
            && *levels.families.get(family) == Level::Announced
            && own.absent.iter().all(|ip| Family::from_address(*ip) != family)
            && self.reported_condition() == Condition::Well
    }

    fn has_session(&self, family: Family) -> bool {
        let mut sessions = self.0.sessions.iter();
        sessions.any(|(router, state)| router.families.contains(&family) && state.borrow().is_up)
    }

    pub(super) fn is_leaving(&self) -> bool {
        *self.0.is_leaving.borrow()
    }

    /// Creates a drain that starts now, at a query rate of `rate` queries per second.
    pub(super) fn drain(&self, rate: f64) -> Drain {
        let config = &self.0.params.config;
        let rates = QueryRates { before: rate, own: config.own_queries() };
        Drain::new(clock::now(), self.queries(), rates, config.drain_max)
    }

    /// Returns the condition to report to the cluster. A node without a BGP session counts as gone, because no client
    /// is routed to it.
    pub(super) fn reported_condition(&self) -> Condition {
        let now_ms = clock::unix_ms();
        let has_session = self.0.sessions.iter().any(|(_, state)| {
            let state = state.borrow();
            state.is_up || now_ms.saturating_sub(state.since_ms) < NO_SESSION_MS
        });
        if self.is_leaving() || !has_session {
            Condition::Gone
        } else {
            self.0.own.borrow().condition()
        }
    }

    /// Passes the new announcement levels (such as announced, draining or withdrawn) to the BGP sessions. Does nothing
    /// while the node is shutting down.
    pub(super) fn set_levels(&self, levels: Levels) {
        if !self.is_leaving() {
            self.publish_levels(levels);
        }
    }

    fn publish_levels(&self, levels: Levels) {
        let routes = ByFamily::from_fn(|family| self.route_state(&levels, family));
        if self.0.levels.send_if_modified(|current| replace(current, levels) != *current) {
            self.0.level_since.send_replace(clock::unix_ms());
            let reason = self.0.problem.borrow().clone();
            let [ipv4, ipv6] = [&routes.v4, &routes.v6]
                .map(|route| route.as_ref().map_or("none", RouteState::as_str));
            tracing::info!(ipv4, ipv6, reason, "anycast routes changed");
        }
    }

    /// Returns the route state of an address family, or `None` if the family has no prefixes.
    fn route_state(&self, levels: &Levels, family: Family) -> Option<RouteState> {
        let prefixes = &self.0.params.config.prefixes;
        let mut family_prefixes =
            prefixes.iter().filter(|prefix| Family::from_prefix(prefix) == family).peekable();
        family_prefixes.peek()?;
        let is_withdrawn =
            family_prefixes.all(|prefix| levels.for_prefix(prefix) == Level::Withdrawn);
        Some(if is_withdrawn {
            route_state(Level::Withdrawn)
        } else {
            route_state(*levels.families.get(family))
        })
    }

    /// Drains clients to other sites before the node stops, then closes the BGP sessions.
    pub async fn leave(&self) {
        self.0.is_leaving.send_replace(true);
        // Wake the background tasks, so that they notice the shutdown.
        self.0.own.send_modify(|_| ());
        let (node, _, cluster) = self.node_info();
        let anycast = Arc::clone(&cluster.state().anycast);
        let mut others = anycast.announcers.keys().filter(|id| **id != node);
        let has_other = others.any(|id| anycast.route_of(*id).is_some_and(Route::is_announced));
        let levels = self.levels();
        if matches!(levels.best(), Level::Announced | Level::Draining) && has_other {
            self.publish_levels(levels.drained());
            let mut drain = self.drain(0.0);
            let moved = async {
                while !drain.is_over(clock::now(), self.queries()) {
                    sleep(SAMPLE_INTERVAL).await;
                }
            };
            let _ = timeout(SHUTDOWN_DRAIN_TIMEOUT, moved).await;
        }
        self.publish_levels(Levels::all(Level::Closed));
        let ended = async {
            for (_, state) in &self.0.sessions {
                let mut state = state.clone();
                // When the session's task ends, it drops the sender and closes this channel.
                while state.changed().await.is_ok() {}
            }
        };
        let _ = timeout(CLOSE_TIMEOUT, ended).await;
    }

    pub fn status(&self) -> AnycastReport {
        let AnnouncerParams { config, site, .. } = &self.0.params;
        let router = |(router, state): &(RouterConfig, watch::Receiver<SessionState>)| {
            let state = state.borrow().clone();
            RouterLine {
                address: router.address.ip().to_string(),
                asn: router.asn,
                is_up: state.is_up,
                since_ms: state.since_ms,
                problem: state.problem,
            }
        };
        let (levels, own) = (self.levels(), self.0.own.borrow().clone());
        let families = Family::ALL.into_iter().filter_map(|family| {
            let is_absent = own.absent.iter().any(|ip| Family::from_address(*ip) == family);
            let fails = is_absent || own.families.get(family).condition != Condition::Well;
            let wanted = self.route_state(&levels, family)?;
            let route = if self.has_session(family) { wanted } else { RouteState::Gone };
            Some(FamilyLine { family: family.as_str().into(), route, fails })
        });
        AnycastReport {
            site: site.clone(),
            condition: site_condition(&self.reported_condition()),
            route: route_state(levels.best()),
            families: families.collect(),
            since_ms: *self.0.level_since.borrow(),
            failing: self.0.problem.borrow().clone(),
            prefixes: config.prefixes.iter().map(ToString::to_string).collect(),
            routers: self.0.sessions.iter().map(router).collect(),
        }
    }
}

fn site_condition(condition: &Condition) -> SiteCondition {
    match condition {
        Condition::Well => SiteCondition::Well,
        Condition::Failing(_) => SiteCondition::Failing,
        Condition::Gone => SiteCondition::Gone,
    }
}

fn route_state(level: Level) -> RouteState {
    match level {
        Level::Announced => RouteState::Announced,
        Level::Draining => RouteState::Draining,
        Level::Withdrawn | Level::Closed => RouteState::Withdrawn,
    }
}
