//! Tests the shipped alert rules on metrics that are scraped from real nodes.
//!
//! ```text
//! situations: provoke a failure -> recording: scrape the nodes -> promtool: replay the scrapes, evaluate the rules
//! ```
//!
//! A new alert needs a situation in which it fires, or one of the `timelines` if it depends on the past. No alert may
//! fire in a situation that does not list it.

mod promtool;
mod recording;
mod situations;
mod target_labels;
mod timelines;

use crate::failures::disk::mount_error;
pub(super) use gslb_tests::alerts::rules;
use gslb_tests::{loopback, programs, tree};
use recording::Situation;
use std::collections::BTreeSet;

/// Returns the values of all lines in the rules that start with `key`.
fn values_of_key<'r>(rules: &'r str, key: &str) -> BTreeSet<&'r str> {
    rules.lines().filter_map(|line| line.trim().strip_prefix(key)).map(str::trim).collect()
}

#[test]
fn each_runbook_exists() {
    for page in values_of_key(&rules(), "runbook:") {
        assert!(tree::root().join(page).exists(), "{page}");
    }
}

#[test]
fn each_alert_fires_only_for_its_failure() {
    programs::need(&["promtool", "strace", "knotd", &programs::libfaketime()]);
    if let Some(reason) = mount_error().or_else(loopback::port_53_refused) {
        programs::lacking(&reason);
    }
    // The clusters run concurrently, because each spends most of its time waiting for timers.
    let threads = situations::CLUSTERS.map(std::thread::spawn);
    let recorded = threads.map(|thread| thread.join());
    let situations: Vec<Situation> = recorded.into_iter().flat_map(Result::unwrap).collect();
    let rules = rules();
    promtool::check_alerts(&situations).unwrap_or_else(|output| panic!("{output}"));
    let mut provoked: BTreeSet<&str> =
        situations.iter().flat_map(|situation| &situation.firing).copied().collect();
    provoked.extend(timelines::TIMELINES.iter().flat_map(|timeline| timeline.firing).copied());
    let all = values_of_key(&rules, "- alert:");
    let missing: Vec<_> = all.difference(&provoked).collect();
    assert!(missing.is_empty(), "no situation provokes {missing:?}");
}
