//! Takes every recipe of the manual through the ordinary days of a cluster. Each recipe is a row, and each day a column.
//!
//! ```text
//! rows: facts about the servers --> recipe: the page's traffic file, with the row's own names and addresses
//!            |                                         |
//!            v                                         v
//! world: what clients should get <-- the day's script --> lab: three sites with real nodes and mock servers
//!            |                                         |
//!            +--> clients: DNS answers                 +--> screens: status, events, webhooks and alerts
//!                        \--> verdict: the failed cells
//! ```
//!
//! Each day starts one cluster with all rows, so that a failed day leaves the others alone. Expectations come from the
//! rows and the world, which use nothing of the product.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    reason = "test code: a panic on unexpected input ends the run"
)]

mod clients;
mod lab;
mod recipe;
mod rows;
mod screens;
mod scripts;
mod verdict;
mod world;

use gslb_tests::hosts::Hosts;
use lab::Lab;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use verdict::Day;

/// Limits the clusters of one test process, so that their probes and queries stay on time.
static TURNS: [Mutex<()>; 3] = [const { Mutex::new(()) }; 3];
static STARTED: AtomicUsize = AtomicUsize::new(0);

fn play(day: Day, script: fn(&mut Lab)) {
    let _turn = TURNS[STARTED.fetch_add(1, Ordering::Relaxed) % TURNS.len()].lock();
    let Some(()) = Hosts::enter(&["curl", "knotd", "promtool", "timeout"]) else { return };

    let mut lab = Lab::start();
    script(&mut lab);
    lab.finish().judge(day);
}

#[test]
fn calm_day() {
    play(Day::Calm, scripts::calm::run);
}

#[test]
fn edits_day() {
    play(Day::Edits, scripts::edits::run);
}

#[test]
fn secondary_day() {
    play(Day::Secondary, scripts::secondary::run);
}

#[test]
fn restore_day() {
    play(Day::Restore, scripts::nodes::restore);
}

#[test]
fn restart_day() {
    play(Day::Restart, scripts::nodes::restart);
}

#[test]
fn full_disk_day() {
    play(Day::FullDisk, scripts::nodes::fill_disk);
}

#[test]
fn dead_site_day() {
    play(Day::DeadSite, scripts::outages::lose_site);
}

#[test]
fn broken_links_day() {
    play(Day::BrokenLinks, scripts::outages::break_links);
}

#[test]
fn total_outage_day() {
    play(Day::TotalOutage, scripts::outages::fail_every_endpoint);
}

#[test]
fn maintenance_day() {
    play(Day::Maintenance, scripts::maintenance::run);
}
