//! Sets up a three-node cluster and API clients for the cluster benchmarks.

use crate::api::Api;
use gslb_test_traffic::TrafficFile;
use gslb_tests::cluster::{Cluster, Setup};
use gslb_tests::traffic;
use std::fmt::Write as _;
use std::path::PathBuf;
use tokio::runtime::Runtime;

/// Starts three voters with the given Raft timer preset, and applies a small traffic file.
pub(crate) fn three_voters(timers: &'static str) -> Cluster {
    let cluster = Cluster::form(&setup(timers));
    cluster.apply(&traffic::file(&[]));
    cluster
}

pub(crate) fn setup(timers: &'static str) -> Setup {
    Setup { geoip_files: Vec::new(), timers, ..Setup::default() }
}

pub(crate) fn large_traffic_file(records: usize) -> String {
    let mut lines =
        "@ 300 SOA ns1 host 1 7200 900 86400 60\n@ 300 NS ns1\nns1 300 A 192.0.2.53\n".to_owned();
    for record in 0..records {
        let _ = writeln!(lines, "x{record} 300 A 192.0.2.{}", record % 250);
    }
    let mut file = TrafficFile::extending(traffic::file(&[]));
    file.zone("large.example.").records(lines);
    file.finish()
}

pub(crate) fn admin_directory(cluster: &Cluster) -> PathBuf {
    cluster.operator.context().parent().expect("the context file has a parent directory").to_owned()
}

pub(crate) fn clients(cluster: &Cluster) -> Vec<Api> {
    let directory = admin_directory(cluster);
    cluster.nodes.iter().map(|node| Api::new(&directory, node)).collect()
}

/// Retries a weight change on each node in turn until one acknowledges it. Returns the new revision.
pub(crate) fn write(runtime: &Runtime, clients: &[Api]) -> String {
    let mut last_error = String::new();
    for attempt in 0..1_000 {
        let client = &clients[attempt % clients.len()];
        match runtime.block_on(client.set_weight(attempt as u64)) {
            Ok(revision) => return revision,
            Err(reason) => last_error = reason,
        }
        std::thread::park_timeout(std::time::Duration::from_millis(10));
    }
    panic!("no change was acknowledged: {last_error}");
}
