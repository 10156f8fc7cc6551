//! Measures the time from the failure of an endpoint until no node returns it in answers.
//!
//! ```text
//!  dies ------- probe fails --- probe of another node fails: the majority is reached ---- last wrong answer
//!   |<--------------------------- from the failure ---------------------------------------------->|
//!                                                  |<---- from the deciding probe --------------->|
//! ```
//!
//! The deciding probe is the failed probe that completes the majority for marking the endpoint down. The test endpoint
//! records the time of each failed probe, but not the probing node. With `fall = 1`, the second failed probe is
//! therefore taken as the deciding probe. If one node sent both probes, the measured time is too long, never too short.

use crate::figures::{Figures, ms};
use crate::lab;
use crate::options::Options;
use gslb_test_traffic::TrafficFile;
use gslb_tests::client::Query;
use gslb_tests::cluster::Cluster;
use gslb_tests::endpoint::Endpoint;
use gslb_tests::operator::list;
use gslb_tests::{loopback, traffic, wait};
use std::net::SocketAddr;
use std::time::{Duration, Instant};

/// Number of endpoints that fail in rotation. Each endpoint recovers long before its next turn.
const VICTIMS: usize = 10;

/// Pause between two queries to a node, needed because clients, nodes and probes may share two cores.
const QUERY_INTERVAL: Duration = Duration::from_millis(2);

/// The address that replaces a failed endpoint in answers.
const FALLBACK_ADDRESS: &str = "198.51.100.200";

/// Measures the detection time for endpoints that are probed every second, with `fall = 1` and with `fall = 3`.
pub(crate) fn run(options: &Options, figures: &mut Figures) {
    let label = "endpoint fails, probed every second";
    let once = deaths(options.kills, 1);
    let decided: Vec<f64> = once.iter().map(|death| death.from_probe_ms).collect();
    let to_last = "until it is last returned";
    figures.add_percentiles(&format!("{label}: from the deciding probe {to_last}"), &decided);
    let all: Vec<f64> = once.iter().map(|death| death.from_death_ms).collect();
    figures.add_percentiles(&format!("{label}, fall 1: {to_last}"), &all);
    let thrice = deaths(options.kills.div_ceil(4), 3);
    let all: Vec<f64> = thrice.iter().map(|death| death.from_death_ms).collect();
    figures.add_percentiles(&format!("{label}, fall 3: {to_last}"), &all);
}

struct Death {
    from_death_ms: f64,
    from_probe_ms: f64,
}

fn deaths(count: u64, fall: u8) -> Vec<Death> {
    let healthy = Endpoint::start(loopback::fresh());
    let victims: Vec<Endpoint> = (0..VICTIMS).map(|_| Endpoint::start(loopback::fresh())).collect();
    let cluster = Cluster::form(&lab::setup("region"));
    cluster.apply(&traffic(&victims, healthy.address(), fall));
    let nodes: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.dns()).collect();
    cluster.operator.until("all votes on all endpoints", "health", |health| {
        list(&health["endpoints"])
            .iter()
            .all(|endpoint| list(&endpoint["votes"]).len() == nodes.len())
    });
    let turns = (0..VICTIMS).cycle().take(usize::try_from(count).unwrap_or(usize::MAX));
    turns.map(|victim| death(&nodes, &victims[victim], victim)).collect()
}

fn death(nodes: &[SocketAddr], endpoint: &Endpoint, victim: usize) -> Death {
    let query = Query::new(&format!("n{victim}.shop.example."), "A");
    for node in nodes {
        query.until(*node, |answer| answer.data() == [address(victim)]);
    }
    let earlier_failures = endpoint.failed_at().len();
    let died = Instant::now();
    endpoint.answer_with(0);
    let last_wrong = std::thread::scope(|scope| {
        let threads = nodes.iter().map(|node| scope.spawn(|| last_wrong(&query, *node, victim)));
        let threads: Vec<_> = threads.collect();
        threads
            .into_iter()
            .map(|node| node.join().expect("the query thread does not panic"))
            .max()
            .expect("nodes")
    });
    let failed = endpoint.failed_at();
    endpoint.answer_with(200);
    let deciding = failed.get(earlier_failures + 1).copied().expect("at least two probes failed");
    let from = |moment: Instant| last_wrong.saturating_duration_since(moment).as_secs_f64() * 1e3;
    Death { from_death_ms: from(died), from_probe_ms: from(deciding) }
}

/// Queries a node until it returns the fallback address. Returns the time of its last answer with the failed endpoint.
fn last_wrong(query: &Query, node: SocketAddr, victim: usize) -> Instant {
    let mut last = Instant::now();
    wait::until("the failed endpoint to leave the answers", || {
        let start = Instant::now();
        while ms(start) < 1_000.0 {
            let data = query.ask(node).data();
            if data == [FALLBACK_ADDRESS] {
                return Ok(last);
            }
            assert_eq!(data, [address(victim)]);
            last = Instant::now();
            std::thread::park_timeout(QUERY_INTERVAL);
        }
        Err("the endpoint is still returned")
    })
}

fn address(victim: usize) -> String {
    format!("198.51.100.{}", victim + 1)
}

/// Builds a traffic file with one name for each endpoint in `victims`. Each name fails over to a healthy endpoint in
/// another region.
fn traffic(victims: &[Endpoint], healthy: SocketAddr, fall: u8) -> String {
    let mut file = TrafficFile::extending(traffic::base(traffic::ZONE));
    file.monitor("http", "http")
        .path("/health")
        .interval("1s")
        .recheck("1s")
        .timeout("1s")
        .fall(fall)
        .rise(1)
        .cooldown("0ms");
    for (victim, endpoint) in victims.iter().enumerate() {
        let (pool, probe) = (format!("p{victim}"), endpoint.address());
        file.pool(&pool).monitor("http");
        file.endpoint(format!("a{victim}"), "fra").address(address(victim)).probe(probe);
        file.endpoint(format!("b{victim}"), "iad").address(FALLBACK_ADDRESS).probe(healthy);
        file.name(format!("n{victim}.shop.example."), &pool).policy("first-fra");
    }
    file.finish()
}
