//! Measures how fast a voter catches up from a snapshot, after the log entries that it missed have been purged.

use crate::figures::{Figures, ms, quantile};
use crate::lab;
use crate::options::Options;
use crate::writes;
use gslb_tests::wait;
use std::path::Path;
use std::time::Instant;
use tokio::runtime::Runtime;

const RECORDS: usize = 100_000;

/// Number of changes that the voter misses. It is well above the number of log entries retained after a snapshot.
const MISSED_CHANGES: u64 = 7_000;

/// The message that a node logs after installing a snapshot. The duration follows on the same line.
const SNAPSHOT_INSTALLED: &str = "installed a snapshot";

/// In each round, stops a voter, makes so many changes that it needs a snapshot, and times its recovery.
pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    let mut cluster = lab::three_voters("region");
    cluster.apply(&lab::large_traffic_file(RECORDS));
    let (mut installed, mut caught_up) = (Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        let stopped = (cluster.leader() + 1) % 3;
        cluster.nodes[stopped].kill();
        let others = [(stopped + 1) % 3, (stopped + 2) % 3];
        runtime.block_on(writes::time_concurrent_changes(
            &writes::many_clients(&cluster, &others),
            |n| n < MISSED_CHANGES,
        ));
        let mut clients = lab::clients(&cluster);
        let stopped_client = clients.remove(stopped);
        let revision = lab::write(runtime, &clients);
        let before = cluster.nodes[stopped].log().len();
        let start = Instant::now();
        cluster.nodes[stopped].start();
        wait::until("the node to serve the missed changes", || {
            runtime.block_on(stopped_client.try_wait_for_revision(&revision))
        });
        caught_up.push(ms(start));
        let log = cluster.nodes[stopped].log();
        let log_line = log[before..].lines().find(|line| line.contains(SNAPSHOT_INSTALLED));
        installed.push(parse_ms(
            log_line.expect("the voter caught up from a snapshot, not from the log"),
        ));
    }
    let label = "snapshot of 100,000 records";
    figures.add(format!("{label}: size"), "KiB", snapshot_kib(&cluster.nodes[0].directory));
    figures.add(format!("{label}: time to install, median"), "ms", quantile(&installed, 50));
    let label = format!("voter that missed {MISSED_CHANGES} changes: from start until caught up");
    figures.add(format!("{label}, median"), "ms", quantile(&caught_up, 50));
}

/// Returns the size of the largest snapshot file below `directory`, in KiB.
fn snapshot_kib(directory: &Path) -> f64 {
    let entries = std::fs::read_dir(directory).expect("the node's directory is readable").flatten();
    let kib = entries.map(|entry| {
        let path = entry.path();
        match path.extension() {
            _ if path.is_dir() => snapshot_kib(&path),
            // The node may have deleted its oldest snapshot since the directory was listed.
            Some(end) if end == "snp" => {
                path.metadata().map_or(0.0, |meta| meta.len() as f64 / 1024.0)
            }
            _ => 0.0,
        }
    });
    kib.fold(0.0, f64::max)
}

fn parse_ms(line: &str) -> f64 {
    let ms = line.split_whitespace().find_map(|word| word.strip_prefix("ms="));
    ms.and_then(|ms| ms.parse().ok()).unwrap_or_else(|| panic!("no time in {line:?}"))
}
