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
const MISSED: u64 = 7_000;

/// The message that a node logs after installing a snapshot. The duration follows on the same line.
const TAKEN: &str = "installed a snapshot";

/// In each round, stops a voter, makes so many changes that it needs a snapshot, and times its recovery.
pub(crate) fn run(runtime: &Runtime, options: &Options, figures: &mut Figures) {
    let mut cluster = lab::three("region");
    cluster.apply(&lab::large(RECORDS));
    let (mut installed, mut back) = (Vec::new(), Vec::new());
    for _ in 0..options.rounds {
        let away = (cluster.leader() + 1) % 3;
        cluster.nodes[away].kill();
        let others = [(away + 1) % 3, (away + 2) % 3];
        runtime.block_on(writes::many(&writes::many_clients(&cluster, &others), |n| n < MISSED));
        let mut clients = lab::clients(&cluster);
        let one = clients.remove(away);
        let revision = lab::write(runtime, &clients);
        let before = cluster.nodes[away].log().len();
        let begun = Instant::now();
        cluster.nodes[away].start();
        wait::until("the node to serve the missed changes", || {
            runtime.block_on(one.try_serves(&revision))
        });
        back.push(ms(begun));
        let log = cluster.nodes[away].log();
        let taken = log[before..].lines().find(|line| line.contains(TAKEN));
        installed.push(ms_of(taken.expect("the voter caught up from a snapshot, not from the log")));
    }
    let what = "snapshot of 100,000 records";
    figures.add(format!("{what}: size"), "KiB", snapshot_kib(&cluster.nodes[0].folder));
    figures.add(format!("{what}: time to install, median"), "ms", quantile(&installed, 50));
    let what = format!("voter that missed {MISSED} changes: from start until caught up");
    figures.add(format!("{what}, median"), "ms", quantile(&back, 50));
}

/// Returns the size of the largest snapshot file below `directory`, in KiB.
fn snapshot_kib(folder: &Path) -> f64 {
    let entries = std::fs::read_dir(folder).expect("the node's directory is readable").flatten();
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

fn ms_of(line: &str) -> f64 {
    let ms = line.split_whitespace().find_map(|word| word.strip_prefix("ms="));
    ms.and_then(|ms| ms.parse().ok()).unwrap_or_else(|| panic!("no time in {line:?}"))
}
