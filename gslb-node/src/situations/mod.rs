//! Tests automatic moves in random situations, in a closed loop and in simulated time.
//!
//! ```text
//! situation -> world: caches, clients and servers --probes--> cluster --answers--> world
//! ```
//!
//! Each situation runs with `degrade = "auto"`, with a plain monitor, and with an ideal operator. The judge sees only
//! the clients' side: their failed requests, and the time for which answers send them away although that operator
//! would not. `GSLB_TEST_SEEDS=0..5000` selects the seeds, and `-- --nocapture` shows the figures of each kind of cause.
//!
//! `pager` tests the shipped alert rules in the same situations, and in planned work.

mod cluster;
mod exporter;
mod pager;
mod prometheus;
mod situation;
mod world;

use cluster::Cluster;
use gslb_tools::random::seeds;
use situation::{Cause, Kind, Region, Situation};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use world::World;

#[derive(Default)]
struct Run {
    requests: f64,
    failed: f64,
    /// The share of the clients that are sent away in each second.
    away: Vec<f64>,
    timeline: String,
    /// The time of the last log entry.
    last_write_s: u64,
}

fn with_cluster(situation: &Situation, is_auto: bool) -> Run {
    let (mut world, mut cluster) = (World::new(situation), Cluster::new(situation, is_auto));
    let (mut run, mut shown) = (Run::default(), (0, String::new()));
    for second in 0..situation.end_s() {
        let answers = cluster.advance(&mut world, second);
        run.away.push(world.advance(second, &answers));
        if shown.0 != cluster.writes() {
            run.last_write_s = second;
            let findings = cluster.findings();
            if findings != shown.1 {
                writeln!(run.timeline, "{second:5} s {:8.0} failed  {findings}", world.failed)
                    .unwrap();
            }
            shown = (cluster.writes(), findings);
        }
    }
    Run { requests: world.requests, failed: world.failed, ..run }
}

fn with_ideal_operator(situation: &Situation) -> Run {
    let (mut world, mut away) = (World::new(situation), Vec::new());
    let usual = std::array::from_fn(|at| situation.usual(at % situation.regions.len()));
    let mut answers = world::Answers { shares: usual, ttl_s: situation.ttl_s };
    for second in 0..situation.end_s() {
        away.push(world.advance(second, &answers));
        if second.is_multiple_of(5) {
            answers = world.ideal_answers();
        }
    }
    Run { requests: world.requests, failed: world.failed, away, ..Run::default() }
}

struct Outcome {
    situation: Situation,
    auto: Run,
    /// The failed requests with `"auto"`, a plain monitor and the ideal operator, in seconds of all traffic.
    failed_s: [f64; 3],
    needless_s: f64,
}

impl Outcome {
    fn of(situation: Situation) -> Self {
        let [auto, plain] = [true, false].map(|is_auto| with_cluster(&situation, is_auto));
        let ideal = with_ideal_operator(&situation);
        let per_second = auto.requests / situation.end_s() as f64;
        let failed_s = [&auto, &plain, &ideal].map(|it| it.failed / per_second);
        // Any monitor keeps clients away during the cooldown after an outage.
        let justified = ideal.away.iter().zip(&plain.away).map(|(a, b)| a.max(*b));
        let needless_s = auto.away.iter().zip(justified).map(|(a, b)| (a - b).max(0.0)).sum();
        Self { situation, auto, failed_s, needless_s }
    }

    /// Returns the failures beyond those of a plain monitor plus a quarter, in seconds of all traffic.
    fn harm_s(&self) -> f64 {
        self.failed_s[0] - self.failed_s[1] * 1.25
    }

    fn is_clearly_worse(&self) -> bool {
        self.harm_s() > 5.0
    }

    fn describe(&self) -> String {
        let Self { situation, auto, failed_s, needless_s } = self;
        format!(
            "{situation:.3?}\n{}failed: {failed_s:.1?} s; needlessly away: {needless_s:.0} s\n",
            auto.timeline
        )
    }
}

/// Prints the mean figures of the situations with each kind of cause, and the worst seeds.
fn report(outcomes: &mut [Outcome]) {
    let mut sums = BTreeMap::<Option<Kind>, [f64; 6]>::new();
    for it in &*outcomes {
        let [auto, plain, ideal] = it.failed_s;
        let figures = [1.0, auto, plain, ideal, it.needless_s, it.is_clearly_worse().into()];
        let kinds = BTreeSet::from_iter(it.situation.causes.iter().map(|it| Some(it.kind)));
        for kind in kinds.into_iter().chain([None]) {
            sums.entry(kind).or_default().iter_mut().zip(figures).for_each(|(sum, it)| *sum += it);
        }
    }
    eprintln!("cause                  runs  failed: auto   plain   ideal  needless   worse");
    for (kind, [runs, figures @ .., worse]) in sums {
        let [auto, plain, ideal, needless] = figures.map(|sum| sum / runs);
        let kind = kind.map_or("all".to_owned(), |it| format!("{it:?}"));
        eprintln!(
            "{kind:20}{runs:7}{auto:12.1} s{plain:6.1} s{ideal:6.1} s{needless:8.1} s{worse:8}"
        );
    }
    outcomes.sort_by(|a, b| b.harm_s().total_cmp(&a.harm_s()));
    outcomes.iter().take(5).for_each(|it| eprintln!("\n{}", it.describe()));
}

#[test]
fn clients_leave_a_bad_release_and_return_however_often_its_balancer_is_reloaded() {
    for seed in seeds(0..5) {
        for reload_s in [None, Some(2), Some(5), Some(10), Some(15), Some(36)] {
            let region = Region { demand: 50.0, capacity: 400.0, usual_s: 0.05 };
            let start_s = 120 + seed % 10;
            let situation = Situation {
                regions: vec![region; 2],
                ttl_s: 30,
                keeps_connections: 0.0,
                tail: 0.0,
                has_balancers: true,
                reload_s,
                causes: vec![Cause::bad_release(start_s..start_s + 300)],
                ..Situation::draw(seed)
            };
            let run = with_cluster(&situation, true);

            let first_move = run.away.iter().position(|share| *share > 0.0);
            let delay_s = first_move.and_then(|second| (second as u64).checked_sub(start_s));
            let context = format!("{situation:?}\n{}", run.timeline);
            assert!(delay_s.is_some_and(|delay_s| delay_s <= 34), "{delay_s:?}\n{context}");
            assert_eq!(run.away.last(), Some(&0.0), "{context}");
        }
    }
}

#[test]
fn steady_cluster_writes_nothing() {
    for seed in seeds(0..20) {
        let situation = Situation { causes: Vec::new(), ..Situation::draw(seed) };
        let run = with_cluster(&situation, true);
        // Health pages that are often slow need a few minutes of learning.
        let learning_s = if situation.tail > 0.05 { 400 } else { 20 };
        assert!(
            run.last_write_s < learning_s,
            "{situation:?}\n{}{}",
            run.timeline,
            run.last_write_s
        );
    }
}

mod long {
    use super::*;

    #[test]
    fn automatic_moves_help_clients_in_random_situations() {
        let mut outcomes = Vec::from_iter(seeds(0..100).map(Situation::draw).map(Outcome::of));
        report(&mut outcomes);
        let mean = |figure: fn(&Outcome) -> f64| {
            outcomes.iter().map(figure).sum::<f64>() / outcomes.len() as f64
        };
        let worst = outcomes[0].describe();
        assert!(mean(|it| it.is_clearly_worse().into()) <= 0.02, "{worst}");
        assert!(mean(|it| it.failed_s[0]) < mean(|it| it.failed_s[1]) * 0.9, "{worst}");
        let longest = outcomes.iter().max_by(|a, b| a.needless_s.total_cmp(&b.needless_s)).unwrap();
        assert!(mean(|it| it.needless_s) < 35.0, "{}", longest.describe());
    }
}
