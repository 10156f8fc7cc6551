//! Workloads for the audit trail, with and without retention.

use super::files::{ZONE, services};
use super::lab::{Lab, TIMEOUT};
use super::updater;
use gslb_tests::wait;
use std::fs;

/// Number of distinct names in the updates. The names repeat, so that the zone stays small while the audit trail grows.
const NAMES: usize = 5_000;

/// The smallest accepted value of `--max-records`.
const RETAINED_MIN: usize = 1_000;

/// Allowance for the audit records that the node adds by itself.
const OTHER_RECORDS: usize = 10;

/// Removes the key `old`, and then adds almost `count` audit records with one DNS update each.
fn fill_trail(lab: &mut Lab, count: usize) {
    lab.apply(&services(1, 2, 1));
    updater::add_key(&lab.cluster);
    lab.gslbctl(&format!("key add old --zone {ZONE}"), &[]);
    lab.gslbctl("key remove old", &[]);
    lab.reset_cpu_time();
    for n in 0..count.saturating_sub(OTHER_RECORDS) {
        updater::add_many(lab.dns(), &[format!("d{}", n % NAMES)]);
    }
    lab.gslbctl("audit verify", &[]);
}

/// Retains all audit records, and repeats a key removal that is almost `count` records old.
pub(super) fn records(lab: &mut Lab, count: usize) {
    lab.gslbctl("audit retention --keep-all --reason benchmark", &[]);
    fill_trail(lab, count);
    lab.gslbctl("key remove old", &[]);
    lab.gslbctl("audit --limit", &[&(count / 10).max(1).to_string()]);
}

/// Lets the older half of the records expire, and waits until the node has deleted files or parts of them.
pub(super) fn records_with_retention(lab: &mut Lab, count: usize) {
    fill_trail(lab, count);
    let directory = lab.cluster.nodes[0].directory.join("data/audit");
    let trail_bytes = || -> u64 {
        let files = fs::read_dir(&directory).unwrap();
        files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
    };
    let (full_bytes, retained) = (trail_bytes(), (count / 2).max(RETAINED_MIN));
    lab.gslbctl(&format!("audit retention --max-records {retained} --reason benchmark"), &[]);
    // With `--scale`, too few records may expire for a file to be rewritten.
    if count >= 2 * RETAINED_MIN {
        wait::until_within(TIMEOUT, "the deletion of expired records", || {
            let bytes = trail_bytes();
            if bytes < full_bytes { Ok(()) } else { Err(bytes) }
        });
    }
    lab.gslbctl("audit verify", &[]);
}
