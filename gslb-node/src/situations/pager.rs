//! Tests that the shipped alert rules page when clients suffer, and not for planned work.
//!
//! ```text
//! world <--> cluster --> exporter --scrapes--> prometheus --critical alerts--> judge
//!   `------------------- the requests that have failed ------------------------^
//! ```
//!
//! An incident is a period of at least three minutes in which over 5 % of the requests fail in every second. The judge
//! finds the incidents in the world alone. Each seed gives one unplanned situation, one with planned work, and one
//! with errors that are short, or in a region without clients.

use super::cluster::Cluster;
use super::exporter::Exporter;
use super::prometheus::{Firing, Prometheus, SCRAPE_INTERVAL_S};
use super::situation::{Kind, Situation};
use super::world::{Traffic, World};
use crate::probe::simulated::NODES;
use gslb_data_path::demand::Cells;
use gslb_tools::programs;
use gslb_tools::random::seeds;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::ops::Range;
use std::sync::Arc;

/// The share of failed requests above which clients are harmed.
const FAILED_SHARE_MAX: f64 = 0.05;
/// The shortest incident, and the time after its start by which a critical alert must fire.
const DEADLINE_S: usize = 180;
/// The time in which the errors must show, so that the alert can wait 45 s and still meet the deadline.
const EVIDENCE_S: usize = DEADLINE_S - 45;
/// The number of standard deviations by which a count must exceed its limit to rule out chance.
const SIGNIFICANT_DEVIATIONS: f64 = 3.0;
/// The requests per second below which a service can have too few errors for any alert.
const REQUEST_RATE_MIN: f64 = 1.0;
/// The number of situations of each sort whose timelines are printed.
const TIMELINES_MAX: usize = 5;

struct Run {
    situation: Situation,
    /// The requests in each second.
    traffic: Vec<Traffic>,
    has_moved_clients: bool,
    /// The problems that the cluster had found at each scrape.
    findings: BTreeMap<u64, String>,
    firing: Firing,
}

/// An incident that probes or counters can show.
struct Incident {
    /// The time until a critical alert fired. `None` if none fired before the incident ended.
    delay_s: Option<usize>,
    is_quiet: bool,
    /// Whether so few requests failed at first that chance could explain their excess over the limit.
    is_within_chance: bool,
}

impl Incident {
    fn is_missed(&self) -> bool {
        self.delay_s.is_none_or(|delay_s| delay_s > DEADLINE_S)
    }

    /// Returns whether a service that is not quiet got no alert, or got it later than its errors allowed.
    fn is_clearly_missed(&self) -> bool {
        !self.is_quiet && (self.delay_s.is_none() || (self.is_missed() && !self.is_within_chance))
    }
}

impl Run {
    /// Runs a situation, and stores its scrapes with the label `cluster`. The alerts are still missing in the result.
    fn simulate(situation: Situation, label: usize, prometheus: &mut Prometheus) -> Self {
        let mut world = World::new(&situation);
        let mut cluster = Cluster::new(&situation, true);
        let uniform_demand = Arc::new(Cells::uniform(cluster.state()));
        // The nodes export almost the same values, so one is enough unless they restart.
        let has_restarts = situation.causes.iter().any(|cause| cause.kind == Kind::Restart);
        let nodes = if has_restarts { NODES } else { 1 };
        let mut exporters: Vec<Exporter> = (0..nodes).map(Exporter::new).collect();

        let mut traffic = Vec::new();
        let mut findings = BTreeMap::new();
        let mut has_moved_clients = false;
        for second in 0..situation.end_s() {
            let answers = cluster.advance(&mut world, second);
            has_moved_clients |= world.advance(second, &answers) > 0.001;
            traffic.push(world.last_second);

            for node in situation.causes.iter().filter_map(|cause| cause.restarted_node(second)) {
                exporters[node].restart(second);
            }
            for exporter in &mut exporters {
                exporter.advance(&cluster, second);
            }

            if second.is_multiple_of(SCRAPE_INTERVAL_S) {
                findings.insert(second, cluster.findings());
                for (node, exporter) in exporters.iter().enumerate() {
                    let metrics = exporter.scrape(&uniform_demand, second);
                    prometheus.store(label, node, second, metrics.as_deref());
                }
            }
        }
        Self { situation, traffic, has_moved_clients, findings, firing: Firing::new() }
    }

    /// Returns the longest periods in which the requests that `failed` selects exceed the limit in every second.
    fn harmful_periods(&self, failed: fn(&Traffic) -> f64) -> Vec<Range<usize>> {
        let mut periods: Vec<Range<usize>> = Vec::new();
        for (second, traffic) in self.traffic.iter().enumerate() {
            if failed(traffic) <= traffic.requests * FAILED_SHARE_MAX {
                continue;
            }
            match periods.last_mut() {
                Some(period) if period.end == second => period.end += 1,
                _ => periods.push(second..second + 1),
            }
        }
        periods
    }

    fn lasting_periods(&self, failed: fn(&Traffic) -> f64) -> Vec<Range<usize>> {
        let mut periods = self.harmful_periods(failed);
        periods.retain(|period| period.len() >= DEADLINE_S);
        periods
    }

    fn visible_incidents(&self) -> Vec<Incident> {
        let periods = self.lasting_periods(|traffic| traffic.visibly_failed);
        let incident = |period: &Range<usize>| Incident {
            delay_s: self.alert_delay_s(period),
            is_quiet: self.situation.demand() < REQUEST_RATE_MIN,
            is_within_chance: is_within_chance(&self.traffic[period.start..][..EVIDENCE_S]),
        };
        periods.iter().map(incident).collect()
    }

    /// Returns the incidents of which probes and counters can show no three minutes.
    fn invisible_incidents(&self) -> Vec<Range<usize>> {
        let visible = self.lasting_periods(|traffic| traffic.visibly_failed);
        let mut periods = self.lasting_periods(|traffic| traffic.failed);
        periods.retain(|period| !visible.iter().any(|part| period.contains(&part.start)));
        periods
    }

    fn alert_delay_s(&self, period: &Range<usize>) -> Option<usize> {
        let (second, _) = self.firing.range(period.start as u64..=period.end as u64).next()?;
        Some(*second as usize - period.start)
    }

    fn is_harmless(&self) -> bool {
        self.harmful_periods(|traffic| traffic.failed).is_empty()
    }

    fn pages_without_harm(&self) -> bool {
        !self.firing.is_empty() && self.is_harmless()
    }

    /// Orders runs by their worst incident: first clear misses, then other misses, then the longest delays.
    fn badness(&self) -> Option<(bool, usize)> {
        let badness = |incident: &Incident| {
            (incident.is_clearly_missed(), incident.delay_s.unwrap_or(usize::MAX))
        };
        self.visible_incidents().iter().map(badness).max()
    }

    /// Describes the situation, and each scrape at which the failures, the findings or the alerts have changed.
    fn describe(&self) -> String {
        let mut text = format!("{:.3?}\n", self.situation);
        let periods = self.lasting_periods(|traffic| traffic.visibly_failed);
        writeln!(text, "visible incidents: {periods:?} s").unwrap();

        let mut shown = String::new();
        for (second, findings) in &self.findings {
            let traffic = self.traffic[*second as usize];
            let failed = 100.0 * traffic.failed / traffic.requests;
            let visible = 100.0 * traffic.visibly_failed / traffic.requests;
            let alerts = self.firing.get(second).cloned().unwrap_or_default();
            let line =
                format!("{failed:3.0} % fail, {visible:3.0} % visibly  {findings}  {alerts:?}");
            if line != shown {
                writeln!(text, "{second:5} s  {line}").unwrap();
                shown = line;
            }
        }
        text
    }
}

/// Returns whether a service that fails exactly the tolerated share could show as many failures by chance.
fn is_within_chance(seconds: &[Traffic]) -> bool {
    let requests: f64 = seconds.iter().map(|traffic| traffic.requests).sum();
    let failed: f64 = seconds.iter().map(|traffic| traffic.visibly_failed).sum();
    let tolerated = requests * FAILED_SHARE_MAX;
    let deviation = (tolerated * (1.0 - FAILED_SHARE_MAX)).sqrt();
    failed < tolerated + SIGNIFICANT_DEVIATIONS * deviation
}

/// The counts of one row of the report.
#[derive(Default)]
struct Figures {
    runs: usize,
    visible: usize,
    paged_in_time: usize,
    missed_while_quiet: usize,
    invisible: usize,
    invisible_paged_in_time: usize,
    harmless: usize,
    harmless_paged: usize,
}

impl Figures {
    fn add(&mut self, run: &Run) {
        self.runs += 1;
        for incident in run.visible_incidents() {
            self.visible += 1;
            self.paged_in_time += usize::from(!incident.is_missed());
            self.missed_while_quiet += usize::from(incident.is_missed() && incident.is_quiet);
        }
        for period in run.invisible_incidents() {
            let is_paged = run.alert_delay_s(&period).is_some_and(|delay_s| delay_s <= DEADLINE_S);
            self.invisible += 1;
            self.invisible_paged_in_time += usize::from(is_paged);
        }
        self.harmless += usize::from(run.is_harmless());
        self.harmless_paged += usize::from(run.pages_without_harm());
    }
}

fn rate(part: usize, whole: usize) -> String {
    if whole == 0 {
        return "-".to_owned();
    }
    format!("{part}/{whole} ({:.0} %)", 100.0 * part as f64 / whole as f64)
}

/// Prints the rates of the situations with each kind of cause. A situation counts for each of its causes.
fn print_rates(title: &str, runs: &[Run]) {
    let mut rows = BTreeMap::<Option<Kind>, Figures>::new();
    for run in runs {
        let kinds: BTreeSet<Kind> = run.situation.causes.iter().map(|cause| cause.kind).collect();
        for kind in kinds.into_iter().map(Some).chain([None]) {
            rows.entry(kind).or_default().add(run);
        }
    }

    let headings = "runs   visible: paged in time     misses while quiet   invisible: paged in time   harmless: paged";
    eprintln!("\n{title:22}{headings}");
    for (kind, figures) in rows {
        let kind = kind.map_or_else(|| "all".to_owned(), |kind| format!("{kind:?}"));
        let Figures { runs, missed_while_quiet, .. } = figures;
        let visible = rate(figures.paged_in_time, figures.visible);
        let invisible = rate(figures.invisible_paged_in_time, figures.invisible);
        let harmless = rate(figures.harmless_paged, figures.harmless);
        eprintln!(
            "{kind:20}{runs:6}{visible:>25}{missed_while_quiet:23}{invisible:>27}{harmless:>18}"
        );
    }
}

fn print_timelines<'r>(title: &str, runs: impl Iterator<Item = &'r Run>) {
    for run in runs.take(TIMELINES_MAX) {
        eprintln!("\n{title}: {}", run.describe());
    }
}

/// Runs all situations, and adds their critical alerts.
fn run_all(situations: impl Iterator<Item = Situation>) -> Vec<Run> {
    let mut prometheus = Prometheus::new();
    let mut runs = Vec::new();
    for (label, situation) in situations.enumerate() {
        runs.push(Run::simulate(situation, label, &mut prometheus));
    }
    for (label, firing) in prometheus.critical_alerts() {
        runs[label].firing = firing;
    }
    runs
}

mod long {
    use super::*;

    #[test]
    fn critical_alerts_follow_the_clients_in_random_situations() {
        programs::need(&["promtool"]);
        let draws = [Situation::draw, Situation::draw_planned, Situation::draw_harmless];
        let mut runs = run_all(draws.into_iter().flat_map(|draw| seeds(0..20).map(draw)));
        let count = runs.len() / draws.len();
        let harmless = runs.split_off(2 * count);
        let planned = runs.split_off(count);
        let mut unplanned = runs;
        unplanned.sort_by_cached_key(|run| Reverse(run.badness()));

        print_rates("unplanned", &unplanned);
        print_rates("planned", &planned);
        let paged = harmless.iter().filter(|run| !run.firing.is_empty());
        eprintln!(
            "\nshort errors, or none for clients: {} paged",
            rate(paged.clone().count(), count)
        );
        print_timelines("short or without clients, but paged", paged);
        print_timelines("latest alert", unplanned.iter().filter(|run| run.badness().is_some()));
        print_timelines("planned, but paged", planned.iter().filter(|run| !run.firing.is_empty()));
        print_timelines(
            "harmless, but paged",
            unplanned.iter().filter(|run| run.pages_without_harm()),
        );

        for run in &unplanned {
            let is_missed = run.visible_incidents().iter().any(Incident::is_clearly_missed);
            assert!(!is_missed, "no critical alert fired in time: {}", run.describe());
        }
        for run in &planned {
            assert!(run.has_moved_clients, "planned work moved no clients: {}", run.describe());
            assert!(run.is_harmless(), "planned work harmed clients: {}", run.describe());
            assert!(run.firing.is_empty(), "planned work paged: {}", run.describe());
        }
        for run in &harmless {
            assert!(run.firing.is_empty(), "harmless errors paged: {}", run.describe());
        }
    }
}
