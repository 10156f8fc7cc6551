//! Measures DNS updates in a zone of 100,000 records, and compares them with weight changes and traffic file changes.

use crate::figures::{Figures, ms, quantile};
use crate::options::Options;
use crate::{lab, time_used, updater, writes};
use futures::future::join_all;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::traffic;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const RECORDS: usize = 100_000;

/// Rate of the constant-rate measurement, in updates per second.
const RATE: u32 = 200;

/// The message that a node logs after it has recompiled all names in the background.
const RECOMPILED_MESSAGE: &str = "compiled all names again";

#[derive(Clone, Copy, PartialEq)]
enum Records {
    InFile,
    ByUpdates,
}

pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    measure(runtime, options, figures, "static records", zone(Records::InFile));
    measure(runtime, options, figures, "dynamic records", zone(Records::ByUpdates));
    measure_file_changes(options, figures);
}

pub(crate) fn run_signed(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    let sign = "dnssec enable large.example --reason bench --wait --timeout 120s";
    let cluster = zone(Records::InFile);
    cluster.operator.run(sign, &[]);
    let use_nsec = "dnssec hide-names large.example --off --reason bench --wait --timeout 120s";
    cluster.operator.run(use_nsec, &[]);
    measure(runtime, options, figures, "NSEC, static records", cluster);
    let cluster = zone(Records::ByUpdates);
    cluster.operator.run(sign, &[]);
    measure(runtime, options, figures, "NSEC3, dynamic records", cluster);
}

fn zone(records: Records) -> Cluster {
    let cluster = lab::three_voters("region");
    cluster.apply(&lab::large_traffic_file(if records == Records::InFile { RECORDS } else { 0 }));
    updater::add_key(&cluster);
    if records == Records::ByUpdates {
        let labels: Vec<String> = (0..RECORDS).map(|number| format!("x{number}")).collect();
        let leader = cluster.nodes[cluster.leader()].dns();
        labels.chunks(2_000).for_each(|labels| updater::add_many(leader, labels));
    }
    cluster
}

fn measure(
    runtime: &Runtime,
    options: &Options,
    figures: &mut Figures,
    zone: &str,
    mut cluster: Cluster,
) {
    let at = (cluster.leader() + 1) % 3;
    let servers: Vec<SocketAddr> = cluster.nodes.iter().map(|node| node.dns()).collect();
    let processes: Vec<u32> = cluster.nodes.iter_mut().map(|node| node.process().id()).collect();
    let cpu_ms = || processes.iter().map(|id| time_used::ms(*id)).sum::<f64>() / 3.0;
    let clients = lab::clients(&cluster);
    time_used::wait_until_idle(&processes);
    let mut one_by_one = |kind: &str, change: &dyn Fn(u64) -> f64| {
        let before = cpu_ms();
        let times: Vec<f64> = (0..options.changes).map(change).collect();
        figures.add_percentiles(&format!("{zone}: {kind}, served by all three"), &times);
        let each = (cpu_ms() - before) / times.len() as f64;
        figures.add(format!("{zone}: {kind}, CPU per node"), "ms", each);
    };
    one_by_one("a weight", &|number| writes::time_change(runtime, &clients, at, number).served_ms);
    one_by_one("an update", &|number| {
        let served = runtime.block_on(time_update(servers.clone(), at, number, Instant::now()));
        served.expect("the update is served")
    });

    let logged = |cluster: &Cluster| cluster.nodes[at].log().matches(RECOMPILED_MESSAGE).count();
    let (before, compiled, start) = (cpu_ms(), logged(&cluster), Instant::now());
    let numbers = options.changes..options.changes + 5 * options.seconds * u64::from(RATE);
    let all = runtime.block_on(send_at_constant_rate(&servers, numbers));
    let times: Vec<f64> = all.iter().flatten().copied().collect();
    let label = format!("{zone}: {RATE} updates per second");
    figures.add(format!("{label}, served"), "per second", times.len() as f64 / ms(start) * 1_000.0);
    figures.add(format!("{label}, lost"), "", (all.len() - times.len()) as f64);
    figures.add_percentiles(&format!("{label}, served by all three"), &times);
    figures.add(format!("{label}, served by all three, maximum"), "ms", quantile(&times, 100));
    figures.add(
        format!("{label}, CPU per node"),
        "% of a core",
        (cpu_ms() - before) / ms(start) * 100.0,
    );
    figures.add(
        format!("{label}, full recompilations"),
        "times",
        (logged(&cluster) - compiled) as f64,
    );
}

/// Sends updates at a constant rate to the nodes in turn, without waiting for earlier updates. Returns the latency of
/// each update in ms, or `None` if it was lost.
async fn send_at_constant_rate(
    servers: &[SocketAddr],
    numbers: std::ops::Range<u64>,
) -> Vec<Option<f64>> {
    let (mut ticks, mut sent) = (tokio::time::interval(Duration::from_secs(1) / RATE), Vec::new());
    for number in numbers {
        let due = ticks.tick().await.into_std();
        sent.push(tokio::spawn(time_update(
            servers.to_vec(),
            number as usize % servers.len(),
            number,
            due,
        )));
    }
    join_all(sent)
        .await
        .into_iter()
        .map(|served| served.expect("the task does not panic"))
        .collect()
}

/// Adds a name that sorts between the existing names. Returns the time from `start` until all nodes answer for the
/// name, in ms.
async fn time_update(
    servers: Vec<SocketAddr>,
    at: usize,
    number: u64,
    start: Instant,
) -> Option<f64> {
    let label = format!("x{}-{number}", number * 7_919 % RECORDS as u64);
    updater::add(servers[at], &label).await?;
    let served =
        join_all(servers.iter().map(|server| updater::wait_for_record(*server, &label))).await;
    served.iter().all(Option::is_some).then(|| ms(start))
}

/// Measures traffic file changes on a single node: one changed steered name among 100,000, and one changed record among
/// 100,000.
fn measure_file_changes(options: &Options, figures: &mut Figures) {
    let records = lab::large_traffic_file(RECORDS);
    let record = |round: u64| records.replace("\nx7 300 A", &format!("\nx7 {} A", 30 + round));
    let names = steered_names();
    let name = |round: u64| names.replacen("ttl = 31", &format!("ttl = {}", 31 + round), 1);
    for (kind, file) in [("steered name", &name as &dyn Fn(u64) -> String), ("record", &record)] {
        let mut cluster = Cluster::form(&Setup { nodes: 1, ..lab::setup("region") });
        let process = cluster.nodes[0].process().id();
        cluster.apply(&file(0));
        let (before, mut times) = (time_used::ms(process), Vec::new());
        for round in 1..=options.rounds {
            let (file, start) = (file(round), Instant::now());
            cluster.apply(&file);
            times.push(ms(start));
        }
        let label = format!("one changed {kind} among 100,000 in the file");
        figures.add(format!("{label}: apply --wait, median"), "ms", quantile(&times, 50));
        let each = (time_used::ms(process) - before) / times.len() as f64;
        figures.add(format!("{label}: CPU of the node"), "ms", each);
    }
}

/// Builds a traffic file with 100,000 steered names and 100 pools.
fn steered_names() -> String {
    let mut file = TrafficFile::extending(traffic::file(&[]));
    for pool in 0..100 {
        file.pool(format!("p{pool}"));
        file.endpoint(format!("e{pool}"), "iad").address(format!("203.0.113.{pool}"));
    }
    for name in 0..RECORDS {
        file.name(format!("n{name}.shop.example"), format!("p{}", name % 100)).ttl(31);
    }
    file.finish()
}
