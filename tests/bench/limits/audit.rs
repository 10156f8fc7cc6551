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

/// Adds and removes a TSIG key named `old`. Then sends almost `count` DNS updates, each of which adds one audit record.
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

/// Fills the audit trail with unlimited retention, and then removes the TSIG key `old` a second time. The record of the
/// first removal is almost `count` records back in the audit trail.
pub(super) fn records(lab: &mut Lab, count: usize) {
    lab.gslbctl("audit retention --keep-all --reason benchmark", &[]);
    fill_trail(lab, count);
    lab.gslbctl("key remove old", &[]);
    lab.gslbctl("audit --limit", &[&(count / 10).max(1).to_string()]);
}

/// Lets the older half of the audit records expire, and waits until the audit files have shrunk.
pub(super) fn records_with_retention(lab: &mut Lab, count: usize) {
    fill_trail(lab, count);
    let directory = lab.cluster.nodes[0].directory.join("data/audit");
    let trail_bytes = || -> u64 {
        let files = fs::read_dir(&directory).unwrap();
        files.filter_map(|file| Some(file.ok()?.metadata().ok()?.len())).sum()
    };
    let (full_bytes, retained) = (trail_bytes(), (count / 2).max(RETAINED_MIN));
    lab.gslbctl(&format!("audit retention --max-records {retained} --reason benchmark"), &[]);
    // Skip the wait for a small `count`. With `--scale`, so few records may expire that no file is rewritten.
    if count >= 2 * RETAINED_MIN {
        wait::until_within(TIMEOUT, "the deletion of expired records", || {
            let bytes = trail_bytes();
            if bytes < full_bytes { Ok(()) } else { Err(bytes) }
        });
    }
    lab.gslbctl("audit verify", &[]);
}
