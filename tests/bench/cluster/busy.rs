//! Measures failover while the cluster processes large changes: the time until no node returns a failed or drained
//! endpoint.
//!
//! One region has 250 endpoints behind 4,000 names. During the [large changes](crate::busy_work), one endpoint after
//! the other fails its probes or is drained. One client per node queries all names in turn with the DO bit, and records
//! when it last saw each address. Each address appears in about every 30th answer, so the time resolution is about 10
//! ms.

use crate::api::Api;
use crate::busy_work::{self, Work};
use crate::figures::{Figures, quantile};
use crate::lab;
use crate::options::Options;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::list;
use gslb_tests::{loopback, traffic};
use parking_lot::Mutex;
use serde_json::json;
use std::collections::HashMap;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::{self, park_timeout};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const NAMES: usize = 4_000;
const ENDPOINTS: usize = 250;
/// Number of endpoints that are taken down. Even-numbered endpoints fail their probes, and odd-numbered endpoints are
/// drained.
const VICTIMS: usize = 100;
const BETWEEN_VICTIMS: Duration = Duration::from_millis(250);
const BETWEEN_QUERIES: Duration = Duration::from_micros(700);
const PROBE_INTERVAL: Duration = Duration::from_secs(4);
/// The measurement ends when no failed or drained endpoint has appeared in an answer for this long.
const QUIET: Duration = Duration::from_secs(2);
/// The failover time of an endpoint is only measured if the endpoint was in an answer at most this long before it went
/// down.
const RECENT: Duration = Duration::from_millis(250);

/// The time at which each address was last in an answer.
type LastSeen = Mutex<HashMap<String, Instant>>;

pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    for work in options.works() {
        eprintln!("  {work:?} ...");
        let [probes, drains] = measure(runtime, options, work);
        for (cause, times) in [("the deciding probe", probes), ("a drain", drains)] {
            let label =
                format!("during {}: from {cause} until no node returns it", work.describe());
            figures.add(format!("{label}, samples"), "", times.len() as f64);
            figures.add(format!("{label}, median"), "ms", quantile(&times, 50));
            figures.add(format!("{label}, p99"), "ms", quantile(&times, 99));
        }
    }
}

/// Measures the failover times during `work`. Returns one list for failed endpoints and one for drained endpoints, in
/// ms.
fn measure(runtime: &Runtime, options: &Options, work: Work) -> [Vec<f64>; 2] {
    let healthy = Endpoint::start(loopback::fresh());
    let servers: Vec<_> = (0..VICTIMS / 2).map(|_| Endpoint::start(loopback::fresh())).collect();
    let cluster = Cluster::form(&lab::setup("region"));
    let base = traffic_file(&servers, healthy.address());
    let mut worker = busy_work::Worker::prepare(work, runtime, options, &cluster, base);
    cluster.operator.until("all votes on all endpoints", "health", |health| {
        let probed = list(&health["endpoints"])
            .iter()
            .filter(|endpoint| list(&endpoint["votes"]).len() == 3);
        probed.count() >= ENDPOINTS
    });
    let (seen, is_running) = (LastSeen::default(), AtomicBool::new(true));
    let is_working = AtomicBool::new(true);
    let api = lab::clients(&cluster).remove(cluster.leader());
    let times = thread::scope(|scope| {
        for node in cluster.nodes.iter().map(|node| node.dns()) {
            let (seen, is_running) = (&seen, &is_running);
            scope.spawn(move || query(node, seen, is_running));
        }
        park_timeout(QUIET);
        let working = scope.spawn(|| worker.repeat_while(&is_working));
        let down_at = take_down(runtime, &api, &servers);
        is_working.store(false, Ordering::Relaxed);
        let worked = working.join();
        while last_victim(&seen).elapsed() < QUIET {
            park_timeout(BETWEEN_VICTIMS);
        }
        is_running.store(false, Ordering::Relaxed);
        worked.expect("the work succeeds");
        down_at
    });
    let seen = seen.into_inner();
    let mut results = [Vec::new(), Vec::new()];
    for (victim, down_at) in times.into_iter().enumerate() {
        if let Some(last) = seen.get(&address(victim)).filter(|last| **last + RECENT > down_at) {
            results[victim % 2].push(last.saturating_duration_since(down_at).as_secs_f64() * 1e3);
        }
    }
    results
}

/// Alternately makes one endpoint fail and drains another. Returns the time at which each endpoint was taken down: the
/// time of the probe that decided its failure, or the time of its drain request.
fn take_down(runtime: &Runtime, api: &Api, servers: &[Endpoint]) -> Vec<Instant> {
    let mut drained_at = Vec::new();
    for (number, server) in servers.iter().enumerate() {
        server.answer_with(0);
        park_timeout(BETWEEN_VICTIMS);
        let target = format!("e{}", 2 * number + 1);
        let drain =
            json!({ "target": target, "kind": "drain", "reason": "benchmark", "for": "1h" });
        drained_at.push(Instant::now());
        runtime.block_on(api.post("/v1/overrides", &drain)).expect("the drain is accepted");
        park_timeout(BETWEEN_VICTIMS);
    }
    // With three nodes and `fall = 1`, the second failed probe gives the majority that marks an endpoint down.
    let decided_at = servers.iter().map(|server| {
        gslb_tests::wait::until("two failed probes", || {
            server.failed_at().get(1).copied().ok_or(())
        })
    });
    decided_at.zip(drained_at).flat_map(<[Instant; 2]>::from).collect()
}

fn query(node: SocketAddr, seen: &LastSeen, is_running: &AtomicBool) {
    for name in (0..NAMES).cycle().take_while(|_| is_running.load(Ordering::Relaxed)) {
        let answer = Query::new(&format!("n{name}.shop.example."), "A").dnssec().ask(node);
        assert_eq!(answer.rcode, "NOERROR");
        let now = Instant::now();
        let addresses = answer.data().into_iter().filter(|data| data.starts_with("198.51."));
        seen.lock().extend(addresses.map(|address| (address, now)));
        park_timeout(BETWEEN_QUERIES);
    }
}

fn last_victim(seen: &LastSeen) -> Instant {
    let seen = seen.lock();
    (0..VICTIMS).filter_map(|victim| seen.get(&address(victim))).copied().max().expect("answers")
}

fn address(endpoint: usize) -> String {
    format!("198.51.100.{}", endpoint + 1)
}

fn traffic_file(servers: &[Endpoint], healthy: SocketAddr) -> String {
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    let interval = format!("{}s", PROBE_INTERVAL.as_secs());
    file.monitor("http", "http").path("/health").interval(interval).timeout("3s").fall(1);
    file.pool("edge").monitor("http");
    for endpoint in 0..ENDPOINTS {
        let server = servers.get(endpoint / 2).filter(|_| endpoint % 2 == 0);
        let probe = server.map_or(healthy, Endpoint::address);
        file.endpoint(format!("e{endpoint}"), "fra").address(address(endpoint)).probe(probe);
    }
    for name in 0..NAMES {
        file.name(format!("n{name}.shop.example."), "edge");
    }
    file.finish()
}
