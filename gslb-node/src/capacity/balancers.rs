//! The load that the load balancers of each region report, combined from the probes of all nodes.

use super::Capacity;
use gslb_api::{AbandonedRequests, BalancerLoad, LatestErrors, ProbeLine, ProbePhase};
use gslb_model::{Check, EndpointId, LoadLimits, MonitorId, RegionId};
use gslb_state::State;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::Mutex;
use tokio::time::Instant;

/// Maximum age of the cached probe results.
const CACHE_MAX_AGE: Duration = Duration::from_secs(2);
/// Maximum age of the cached probe results for a caller that must not wait for other nodes.
const KNOWN_MAX_AGE: Duration = Duration::from_secs(30);

pub(crate) type RegionLoads = BTreeMap<RegionId, BalancerLoad>;
pub(crate) type KnownErrors = BTreeMap<(EndpointId, MonitorId), LatestErrors>;

/// The parts of one node's probe result that describe a load balancer.
pub(crate) struct ProbeResult {
    pub(crate) node: u64,
    pub(crate) endpoint: EndpointId,
    pub(crate) monitor: MonitorId,
    pub(crate) is_down: bool,
    /// The percentage of the servers behind the endpoint that are up, if the endpoint reports it.
    pub(crate) servers_up: Option<u8>,
    pub(crate) load: Option<BalancerLoad>,
}

impl ProbeResult {
    /// Converts a result that another node has sent. Returns `None` if an ID is invalid.
    pub(super) fn from_peer(line: ProbeLine) -> Option<Self> {
        Some(Self {
            node: line.node,
            endpoint: line.endpoint.parse().ok()?,
            monitor: line.monitor.parse().ok()?,
            is_down: line.phase == ProbePhase::Down,
            servers_up: line.servers_up,
            load: line.load,
        })
    }
}

/// Cache of the latest probe results of all nodes.
#[derive(Default)]
pub(crate) struct ProbeCache {
    /// Held while the other nodes are polled.
    polling: Mutex<()>,
    latest: parking_lot::Mutex<Option<(Instant, Arc<Vec<ProbeResult>>)>>,
}

impl ProbeCache {
    fn younger_than(&self, max_age: Duration) -> Option<Arc<Vec<ProbeResult>>> {
        let (at, probes) = self.latest.lock().clone()?;
        (at.elapsed() < max_age).then_some(probes)
    }
}

impl Capacity {
    /// Returns the results of this node's own probes.
    pub(super) fn own_probes(&self) -> Vec<ProbeResult> {
        let results =
            self.probes.measures.all().into_iter().map(|((endpoint, monitor), measured)| {
                ProbeResult {
                    node: self.context.node_id(),
                    endpoint,
                    monitor,
                    is_down: ProbePhase::from(measured.phase) == ProbePhase::Down,
                    servers_up: measured.level,
                    load: measured.load,
                }
            });
        results.collect()
    }

    /// Returns the probe results of all nodes. The results are cached for 2 s.
    pub(crate) async fn cluster_probes(&self) -> Arc<Vec<ProbeResult>> {
        let _polling = self.cached_probes.polling.lock().await;
        if let Some(probes) = self.cached_probes.younger_than(CACHE_MAX_AGE) {
            return probes;
        }
        let mut probes = self.own_probes();
        let lines = self.context.collect_from_peers("/v1/probes").await;
        probes.extend(lines.into_iter().filter_map(ProbeResult::from_peer));
        let probes = Arc::new(probes);
        *self.cached_probes.latest.lock() = Some((Instant::now(), Arc::clone(&probes)));
        probes
    }

    /// Like [`Self::cluster_probes`], but returns nothing if no monitor checks load balancers.
    pub(crate) async fn balancer_probes(&self, state: &State) -> Arc<Vec<ProbeResult>> {
        if has_balancer_monitor(state) { self.cluster_probes().await } else { Arc::default() }
    }

    /// Returns at least one result for each load balancer that is up. All nodes read the same counters, so the other
    /// nodes are polled only if this one cannot read a load balancer.
    pub(crate) async fn balancer_counters(&self, state: &State) -> Arc<Vec<ProbeResult>> {
        if !has_balancer_monitor(state) {
            return Arc::default();
        }
        let loads = self.probes.measures.loads();
        if !working_balancers(state).iter().all(|balancer| loads.contains_key(balancer)) {
            return self.cluster_probes().await;
        }

        let node = self.context.node_id();
        let results = loads.into_iter().map(|((endpoint, monitor), load)| ProbeResult {
            node,
            endpoint,
            monitor,
            is_down: false,
            servers_up: None,
            load: Some(load),
        });
        Arc::new(results.collect())
    }

    /// Returns the latest error rate of each load balancer, without waiting for other nodes. Their last results stand
    /// in for the load balancers that this node cannot read.
    pub(crate) fn known_errors(&self, state: &State) -> KnownErrors {
        let mut known = KnownErrors::new();
        if !has_balancer_monitor(state) {
            return known;
        }

        let cached = self.cached_probes.younger_than(KNOWN_MAX_AGE).unwrap_or_default();
        for probe in cached.iter() {
            if let Some(errors) = probe.load.and_then(|load| load.latest_errors) {
                known.insert((probe.endpoint.clone(), probe.monitor.clone()), errors);
            }
        }
        for (balancer, load) in self.probes.measures.loads() {
            known.extend(load.latest_errors.map(|errors| (balancer, errors)));
        }
        known
    }

    /// Returns the load of each region's load balancers. Omits a region if the load of one of its balancers is unknown.
    /// Balancers that are down are ignored.
    pub(crate) async fn balancer_loads(&self, state: &State) -> RegionLoads {
        by_region(state, &self.balancer_probes(state).await)
    }
}

/// Returns whether any monitor checks load balancers.
fn has_balancer_monitor(state: &State) -> bool {
    state.config.monitors.values().any(|monitor| matches!(monitor.check, Check::Balancer(_)))
}

/// Returns the endpoints that are up, each with a monitor that reads its load balancer.
fn working_balancers(state: &State) -> Vec<(EndpointId, MonitorId)> {
    let config = &state.config;
    let mut balancers = Vec::new();
    for (pool, endpoint) in config.endpoints() {
        let Some(monitor) = config.monitor_of(pool, endpoint) else { continue };
        for leaf in config.leaves(monitor) {
            if matches!(leaf.check, Check::Balancer(_)) && state.health.is_up(&endpoint.id) {
                balancers.push((endpoint.id.clone(), leaf.id.clone()));
            }
        }
    }
    balancers
}

/// Groups the results of all nodes by load balancer, which is identified by its region, monitor and target.
pub(super) fn by_balancer<'p>(
    state: &'p State,
    probes: &'p [ProbeResult],
) -> BTreeMap<(&'p RegionId, &'p MonitorId, String), Vec<&'p ProbeResult>> {
    let config = &state.config;
    let is_balancer_monitor = |monitor: &MonitorId| {
        let monitor = config.monitors.get(monitor);
        monitor.is_some_and(|monitor| matches!(monitor.check, Check::Balancer(_)))
    };
    // A load balancer that is in several pools is counted once.
    let mut balancers = BTreeMap::<_, Vec<_>>::new();
    for probe in probes.iter().filter(|probe| is_balancer_monitor(&probe.monitor)) {
        if let Some((_, endpoint)) = config.endpoint(&probe.endpoint) {
            let target = format!("{:?} {:?}", endpoint.probe_target(), endpoint.probe);
            balancers.entry((&endpoint.region, &probe.monitor, target)).or_default().push(probe);
        }
    }
    balancers
}

/// Sums the load in `probes` by region. Omits a region if the load of one of its balancers is unknown. Balancers that
/// are down are ignored.
pub(crate) fn by_region(state: &State, probes: &[ProbeResult]) -> RegionLoads {
    let mut regions: BTreeMap<&RegionId, Vec<Option<BalancerLoad>>> = BTreeMap::new();
    // The shared connections that are already counted for each statistics page.
    let mut counted: BTreeMap<(&RegionId, String, Option<u16>), u64> = BTreeMap::new();
    for ((region, monitor, target), results) in by_balancer(state, probes) {
        let mut loads: Vec<BalancerLoad> =
            results.iter().filter_map(|result| result.load).collect();
        if loads.is_empty() && results.iter().all(|result| result.is_down) {
            // Skip a load balancer that is down, because it has no clients.
            continue;
        }
        // Use the median of the loads that the nodes measured.
        loads.sort_by_key(|load| (load.connections, load.errors_permille));
        let port = state.config.monitors.get(monitor).and_then(|monitor| monitor.port());
        let counted = counted.entry((region, target, port)).or_default();
        let latest_errors = newest_errors(&loads);
        let load = loads.get(loads.len() / 2).map(|load| BalancerLoad { latest_errors, ..*load });
        let load = load.map(|load| without_counted(load, counted));
        regions.entry(region).or_default().push(load);
    }
    let complete = regions.into_iter().filter_map(|(id, loads)| {
        let loads: Option<Vec<BalancerLoad>> = loads.into_iter().collect();
        Some((id.clone(), combined(&loads?)))
    });
    complete.collect()
}

/// Returns the newest error rate that the nodes have read from one load balancer, with the first change they saw.
pub(super) fn newest_errors(loads: &[BalancerLoad]) -> Option<LatestErrors> {
    let all = || loads.iter().filter_map(|load| load.latest_errors);
    // A node that has just started has no rate yet.
    let newest = all().min_by_key(|errors| (errors.permille.is_none(), errors.age_ms))?;
    Some(LatestErrors { changed_ms_ago: all().filter_map(|it| it.changed_ms_ago).max(), ..newest })
}

/// Removes the shared connections that another monitor of the same load balancer has reported, and updates `counted`.
fn without_counted(load: BalancerLoad, counted: &mut u64) -> BalancerLoad {
    let shared = load.shared_connections.unwrap_or(0);
    let repeated = shared.min(*counted);
    *counted = shared.max(*counted);
    BalancerLoad { connections: load.connections.map(|all| all.saturating_sub(repeated)), ..load }
}

/// Combines the load of several load balancers. Error rate and response time are weighted by request rate.
fn combined(loads: &[BalancerLoad]) -> BalancerLoad {
    type Figure = fn(&BalancerLoad) -> Option<u64>;
    let sum = |figure: Figure| loads.iter().filter_map(figure).reduce(|a, b| a + b);
    let mean = |figure: Figure| {
        let weight = |load: &BalancerLoad| load.requests_per_second.unwrap_or(0).max(1);
        let known = loads.iter().filter_map(|load| Some((figure(load)?, weight(load))));
        let total: u64 = known.clone().map(|(value, weight)| value * weight).sum();
        total.checked_div(known.map(|(_, weight)| weight).sum())
    };
    let errors = mean(|load| load.errors_permille.map(u64::from));
    BalancerLoad {
        servers_up: sum(|load| load.servers_up),
        servers: sum(|load| load.servers),
        connections: sum(|load| load.connections),
        shared_connections: None,
        queue: sum(|load| load.queue),
        requests_per_second: sum(|load| load.requests_per_second),
        errors_permille: errors.and_then(|errors| errors.try_into().ok()),
        response_ms: mean(|load| load.response_ms),
        latest_errors: combined_errors(loads),
        abandoned: combined_abandoned(loads),
    }
}

/// Combines the abandoned requests of several load balancers. The shares have their own request rates as weights,
/// because Envoy's `requests_per_second` omits abandoned requests.
fn combined_abandoned(loads: &[BalancerLoad]) -> Option<AbandonedRequests> {
    let mut sum = AbandonedRequests::default();
    let (mut total, mut weights) = (0_u128, 0_u128);
    for abandoned in loads.iter().filter_map(|load| load.abandoned) {
        let weight = u128::from(abandoned.requests_per_second.max(1));
        total += u128::from(abandoned.permille) * weight;
        weights += weight;
        sum.count = sum.count.saturating_add(abandoned.count);
        sum.requests_per_second =
            sum.requests_per_second.saturating_add(abandoned.requests_per_second);
    }
    let permille = u16::try_from(total.checked_div(weights)?).ok()?;
    Some(AbandonedRequests { permille, ..sum })
}

/// Combines the latest error rates of several load balancers. Idle balancers count only if all are idle.
pub(super) fn combined_errors(loads: &[BalancerLoad]) -> Option<LatestErrors> {
    let all = loads.iter().filter_map(|load| Some((load.latest_errors?, load.requests_per_second)));
    let is_idle = all.clone().map(|(errors, _)| errors.is_idle).min()?;
    let (mut sum, mut total, mut weights) = (LatestErrors::default(), 0.0, 0.0);
    for (errors, per_second) in all.filter(|(errors, _)| errors.is_idle == is_idle) {
        sum.age_ms = sum.age_ms.max(errors.age_ms);
        sum.changed_ms_ago = sum.changed_ms_ago.max(errors.changed_ms_ago);
        if let Some(permille) = errors.permille {
            let weight = per_second.unwrap_or(0).max(1) as f64;
            (total, weights) = (total + f64::from(permille) * weight, weights + weight);
            sum.requests = sum.requests.saturating_add(errors.requests);
        }
    }
    let permille = (weights > 0.0).then(|| (total / weights) as u16);
    Some(LatestErrors { permille, is_idle, ..sum })
}

/// Returns the highest ratio of load to limit, with a description of that load. Returns `None` if `load` contains none
/// of the metrics that have a limit.
pub(crate) fn highest_load_ratio(
    limits: &LoadLimits,
    load: &BalancerLoad,
) -> Option<(f64, String)> {
    let ratio = |limit: Option<u32>, current: Option<u64>, describe: fn(u64) -> String| {
        Some((current? as f64 / f64::from(limit?.max(1)), describe(current?)))
    };
    let (errors_max, errors) =
        (limits.errors_per_mille.map(u32::from), load.errors_permille.map(u64::from));
    let ratios = [
        ratio(limits.connections, load.connections, |count| format!("{count} connections")),
        ratio(limits.response_time_ms, load.response_ms, |ms| format!("responses in {ms} ms")),
        ratio(errors_max, errors, |per_mille| format!("{} % errors", per_mille as f64 / 10.0)),
    ];
    ratios.into_iter().flatten().max_by(|a, b| a.0.total_cmp(&b.0))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_test_traffic::TrafficFile;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.monitor("lb", "haproxy");
        file.monitor("other", "tcp").port(1);
        file.pool("web").monitor("lb");
        file.endpoint("f1", "fra").address("192.0.2.1");
        file.endpoint("f2", "fra").address("192.0.2.2");
        file.endpoint("i1", "iad").address("192.0.2.3");
        file.pool("api").monitor("lb");
        file.endpoint("f3", "fra").address("192.0.2.1");
        file.finish()
    }

    fn probe_result(endpoint: &str, phase: &str, figures: Option<(u64, u64, u16)>) -> ProbeResult {
        let load = |(connections, requests, errors)| BalancerLoad {
            connections: Some(connections),
            requests_per_second: Some(requests),
            errors_permille: Some(errors),
            ..BalancerLoad::default()
        };
        let line = ProbeLine {
            endpoint: endpoint.to_owned(),
            monitor: "lb".to_owned(),
            phase: phase.into(),
            load: figures.map(load),
            ..ProbeLine::default()
        };
        ProbeResult::from_peer(line).unwrap()
    }

    #[test]
    fn region_load_counts_each_balancer_once() {
        let config =
            gslb_model::document::read(&traffic_file(), None, &|_| Err(String::new())).unwrap();
        let state = State { config: Arc::new(config), ..State::default() };
        let summary = |probes: &[ProbeResult]| -> Vec<(String, Option<u64>, Option<u16>)> {
            let loads = by_region(&state, probes).into_iter();
            loads
                .map(|(id, load)| (id.to_string(), load.connections, load.errors_permille))
                .collect()
        };
        let first = [("f1", 100), ("f1", 110), ("f1", 900), ("f3", 110)];
        let mut probes: Vec<ProbeResult> = first
            .iter()
            .map(|(id, count)| probe_result(id, "up", Some((*count, 30, 10))))
            .collect();
        probes.push(probe_result("f2", "up", Some((50, 10, 50))));
        let fra = |connections, errors| ("fra".to_owned(), Some(connections), Some(errors));
        assert_eq!(summary(&probes), [fra(160, 20)]);
        // Region `fra` keeps its load when a balancer that is down reports no load, because that balancer has no
        // clients. The region is omitted when any other balancer reports no load, because that balancer may have many
        // clients.
        probes.push(probe_result("i1", "down", None));
        assert_eq!(summary(&probes), [fra(160, 20)]);
        probes[4] = probe_result("f2", "falling", None);
        assert_eq!(summary(&probes), []);
    }

    #[test]
    fn abandoned_requests_are_weighted_by_all_requests() {
        let load = |permille, count, requests_per_second| BalancerLoad {
            abandoned: Some(AbandonedRequests { permille, count, requests_per_second }),
            ..BalancerLoad::default()
        };
        let loads = [load(1_000, 300, 10), load(0, 0, 30), BalancerLoad::default()];
        assert_eq!(combined(&loads).abandoned, load(250, 300, 40).abandoned);
        assert_eq!(combined(&[BalancerLoad::default()]).abandoned, None);
    }

    #[test]
    fn connections_of_shared_frontends_count_once() {
        let document = traffic_file()
            .replace("kind = \"tcp\"\nport = 1", "kind = \"haproxy\"\nbackend = \"api\"");
        let config = gslb_model::document::read(&document, None, &|_| Err(String::new())).unwrap();
        let state = State { config: Arc::new(config), ..State::default() };
        let result = |endpoint: &str, monitor: &str, connections, shared_connections| ProbeResult {
            monitor: monitor.parse().unwrap(),
            load: Some(BalancerLoad { connections, shared_connections, ..BalancerLoad::default() }),
            ..probe_result(endpoint, "up", None)
        };
        let probes = [
            result("f1", "lb", Some(230), Some(200)),
            result("f3", "other", Some(205), Some(205)),
            result("f2", "lb", Some(1_000), Some(1_000)),
        ];
        let load = by_region(&state, &probes).into_values().next().unwrap();
        assert_eq!(load.connections, Some(30 + 205 + 1_000));
    }

    #[test]
    fn utilization_is_highest_ratio_to_limit() {
        let limits = LoadLimits {
            connections: Some(1_000),
            errors_per_mille: Some(20),
            response_time_ms: None,
        };
        let load = |connections, errors_permille| BalancerLoad {
            connections: Some(connections),
            errors_permille,
            response_ms: Some(9_999),
            ..BalancerLoad::default()
        };
        let highest = |load| highest_load_ratio(&limits, &load).unwrap();
        assert_eq!(highest(load(900, None)), (0.9, "900 connections".to_owned()));
        assert_eq!(highest(load(900, Some(25))), (1.25, "2.5 % errors".to_owned()));
        assert_eq!(highest_load_ratio(&limits, &BalancerLoad::default()), None);
    }
}
