//! Measures many observers that follow one node: that node's CPU usage, and the time until all observers serve a
//! change.
//!
//! The observers are real nodes that share this machine's cores and disk with their upstream node. On separate machines
//! they would compile and store changes without slowing each other down.

use crate::api::Api;
use crate::figures::{Figures, quantile};
use crate::lab;
use crate::options::Options;
use crate::time_used;
use gslb_tests::cluster::Cluster;
use gslb_tests::node::Node;
use gslb_tests::operator::list;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;
use tokio::time::{Interval, MissedTickBehavior};

/// Number of observers in the small measurement.
const FEW_OBSERVERS: u64 = 5;

/// Number of changes in each measurement. Each change is timed until all observers serve it.
const CHANGES: u64 = 30;

/// Interval between changes, long enough for all work caused by the previous change to finish.
const CHANGE_INTERVAL: Duration = Duration::from_secs(1);

/// Connects increasing numbers of observers to the leader of a three-node cluster, and measures each step.
pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    let mut cluster = lab::three_voters("region");
    let leader = cluster.leader();
    let from = [cluster.nodes[leader].raft()];
    let mut observers: Vec<Node> = Vec::new();
    for count in [0, FEW_OBSERVERS, options.followers] {
        while (observers.len() as u64) < count {
            let name = format!("edge-{}", observers.len());
            observers.push(cluster.add_observer(&name, &lab::setup("region"), &from, &[]));
        }
        wait_until_caught_up(&cluster, &observers);
        let [busy] = time_used::percent([cluster.nodes[leader].process().id()], options.seconds);
        let label = format!("idle leader with {count} observers");
        figures.add(label, "% of a core", busy);
    }
    let directory = lab::admin_directory(&cluster);
    let clients = observers.iter().map(|observer| Api::new(&directory, observer));
    let clients: Vec<Api> = clients.collect();
    let leader = lab::clients(&cluster).swap_remove(leader);
    let mut revision = runtime.block_on(leader.set_weight(0)).expect("a change");
    // Query the observers one by one, so that all connections are open before the first change is timed.
    for client in &clients {
        runtime.block_on(client.wait_for_revision(&revision));
    }
    let (mut first, mut times) = (None, Vec::new());
    let mut ticks = tokio::time::interval(CHANGE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    for number in 1..=CHANGES {
        let pending = change(&leader, &clients, number, &mut revision, &mut ticks);
        let took = runtime.block_on(pending);
        first.get_or_insert(took);
        times.push(took);
    }
    let label = format!("change until all {} observers serve it", observers.len());
    figures.add(
        format!("{label}, first change"),
        "ms",
        first.expect("at least one change was made"),
    );
    figures.add(format!("{label}, median"), "ms", quantile(&times, 50));
    figures.add(format!("{label}, maximum of {CHANGES}"), "ms", quantile(&times, 100));
}

fn wait_until_caught_up(cluster: &Cluster, observers: &[Node]) {
    cluster.operator.until("all observers to serve the cluster's revision", "status", |status| {
        let serves = |node: &&serde_json::Value| {
            node["member"] == "observer" && node["report"]["served"] == status["revision"]
        };
        list(&status["nodes"]).iter().filter(serves).count() == observers.len()
    });
}

/// Makes one change while a request waits for it on every observer. Returns the time from sending the change until the
/// last observer serves it, in ms.
async fn change(
    leader: &Api,
    observers: &[Api],
    number: u64,
    revision: &mut String,
    ticks: &mut Interval,
) -> f64 {
    loop {
        let next = next_revision(revision);
        let waiters = observers.iter().map(|observer| {
            let (observer, next) = (observer.clone(), next.clone());
            tokio::spawn(async move {
                observer.wait_for_revision(&next).await;
                Instant::now()
            })
        });
        let waiters: Vec<_> = waiters.collect();
        ticks.tick().await;
        let start = Instant::now();
        *revision = leader.set_weight(number).await.expect("a change");
        let ends = futures::future::join_all(waiters).await;
        let last = ends.into_iter().map(|end| end.expect("the observer serves the revision")).max();
        // Try again if the change did not get the expected revision. Another log entry then came first, and the
        // observers waited for that entry instead.
        if *revision == next {
            let took = last.expect("there are observers").saturating_duration_since(start);
            return took.as_secs_f64() * 1_000.0;
        }
    }
}

/// Returns the revision that follows `revision`.
fn next_revision(revision: &str) -> String {
    let (history, index) = revision.split_once('.').expect("history and index");
    format!("{history}.{}", index.parse::<u64>().expect("an index") + 1)
}
