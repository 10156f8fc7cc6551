//! Measures the latency of sequential changes until all nodes serve them, and the throughput of concurrent changes.

use crate::api::Api;
use crate::figures::{Figures, ms};
use crate::lab;
use crate::options::Options;
use gslb_tests::cluster::Cluster;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

/// Number of clients that send changes concurrently, each over its own connection.
const CLIENTS: usize = 16;

/// Number of admin certificates that the clients share. Several are needed because each caller is limited to 1,000
/// requests per second.
const ADMINS: usize = 4;

/// Measures sequential and concurrent changes on a three-node cluster.
pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    let cluster = lab::three_voters("region");
    let clients = lab::clients(&cluster);
    let leader = cluster.leader();
    for (role, at) in [("the leader", leader), ("a follower", (leader + 1) % 3)] {
        let (mut acknowledged, mut served) = (Vec::new(), Vec::new());
        for number in 0..options.changes {
            let took = time_change(runtime, &clients, at, number);
            acknowledged.push(took.acknowledged_ms);
            served.push(took.served_ms);
        }
        figures.add_percentiles(&format!("change sent to {role}: acknowledged"), &acknowledged);
        figures.add_percentiles(&format!("change sent to {role}: served by all three"), &served);
    }
    let duration = Duration::from_secs(options.seconds);
    let (clients, start) = (many_clients(&cluster, &[0, 1, 2]), Instant::now());
    let times =
        runtime.block_on(time_concurrent_changes(&clients, move |_| start.elapsed() < duration));
    let rate = times.len() as f64 / duration.as_secs_f64();
    figures.add(format!("changes by {CLIENTS} concurrent clients"), "per second", rate);
    figures.add_percentiles(&format!("change by one of {CLIENTS} clients"), &times);
}

pub(crate) struct Latency {
    acknowledged_ms: f64,
    /// Time until all nodes served the change.
    pub(crate) served_ms: f64,
}

/// Sets a weight through the node at index `at`, and returns the latency of that change.
pub(crate) fn time_change(runtime: &Runtime, clients: &[Api], at: usize, weight: u64) -> Latency {
    let start = Instant::now();
    let revision = runtime.block_on(clients[at].set_weight(weight)).expect("a change");
    let acknowledged_ms = ms(start);
    let wait = clients.iter().map(|client| client.wait_for_revision(&revision));
    runtime.block_on(futures::future::join_all(wait));
    Latency { acknowledged_ms, served_ms: ms(start) }
}

/// Creates `CLIENTS` clients with separate connections, distributed round-robin over `nodes`.
pub(crate) fn many_clients(cluster: &Cluster, nodes: &[usize]) -> Vec<Api> {
    let admin = |number: usize| {
        let out = cluster.directory().join(format!("admin-{number}"));
        if !out.exists() {
            let line = format!("cluster add-admin admin-{number} --out");
            cluster.operator.run(&line, &[&out.display().to_string()]);
        }
        out
    };
    let admins: Vec<_> = (0..ADMINS).map(admin).collect();
    let client = |number: usize| {
        let at = nodes[number % nodes.len()];
        Api::new(&admins[number % ADMINS], &cluster.nodes[at])
    };
    (0..CLIENTS).map(client).collect()
}

/// Sends changes from all clients concurrently, and returns the latency of each change in ms. `should_continue`
/// receives the number of changes started so far; a client stops when it returns false.
pub(crate) async fn time_concurrent_changes(
    clients: &[Api],
    should_continue: impl Fn(u64) -> bool + Clone + Send + 'static,
) -> Vec<f64> {
    let count = Arc::new(AtomicU64::new(0));
    let work = clients.iter().cloned().map(|client| {
        let (count, should_continue) = (Arc::clone(&count), should_continue.clone());
        tokio::spawn(async move {
            let mut times = Vec::new();
            loop {
                let (number, start) = (count.fetch_add(1, Ordering::Relaxed), Instant::now());
                if !should_continue(number) {
                    return times;
                }
                client.set_weight(number).await.expect("a change");
                times.push(ms(start));
            }
        })
    });
    let ended = futures::future::join_all(work).await;
    ended.into_iter().flat_map(|times| times.expect("the task does not panic")).collect()
}
