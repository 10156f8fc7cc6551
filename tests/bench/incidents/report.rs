//! The counters of a run, and the table of results.

use crate::incident::Incident;
use crate::plan::{COUNTED, Server};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// A run is void if a larger share of its requests started late.
const MAX_LATE_REQUESTS: f64 = 0.01;
/// A run is void if the relay sent a larger share of its frames late.
const MAX_LATE_FRAMES: f64 = 0.02;
/// A run is void if its clients ran for less time before the incidents. Every cache entry must be renewed once,
/// because PowerDNS starts to probe only at the first query. `degrade = "auto"` also needs five probe intervals.
const MIN_WARM_UP: Duration = Duration::from_secs(65);

/// The figures of one row: the TTL alone, and then each server.
type Figures = [f64; 1 + Server::ALL.len()];

/// Counts how many scheduled events happened late.
#[derive(Debug, Default)]
pub(crate) struct Lateness {
    all: AtomicU32,
    late: AtomicU32,
}

impl Lateness {
    pub(crate) fn note(&self, is_late: bool) {
        self.all.fetch_add(1, Ordering::Relaxed);
        self.late.fetch_add(is_late.into(), Ordering::Relaxed);
    }

    /// Returns the share of late events, and resets the counters.
    pub(crate) fn take_share(&self) -> f64 {
        let [late, all] = [&self.late, &self.all].map(|count| count.swap(0, Ordering::Relaxed));
        f64::from(late) / f64::from(all.max(1))
    }
}

#[derive(Debug)]
pub(crate) struct Outcome {
    pub(crate) scores: Scores,
    pub(crate) warm_up: Duration,
    pub(crate) late_requests: f64,
    pub(crate) late_frames: f64,
}

impl Outcome {
    pub(crate) fn is_void(&self) -> bool {
        self.late_requests > MAX_LATE_REQUESTS
            || self.late_frames > MAX_LATE_FRAMES
            || self.warm_up < MIN_WARM_UP
    }
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let verdict =
            if self.is_void() { "VOID, because the machine was too busy" } else { "valid" };
        let (requests, frames) = (self.late_requests * 100.0, self.late_frames * 100.0);
        let warm_up = self.warm_up.as_secs();
        write!(
            f,
            "{verdict} (late requests {requests:.1} %, late frames {frames:.1} %, warm-up {warm_up} s)"
        )
    }
}

/// Numbers of requests.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Count {
    pub(crate) sent: u32,
    pub(crate) failed: u32,
    /// Requests whose answer had an address outside the preferred region.
    pub(crate) diverted: u32,
}

#[derive(Debug, Default)]
pub(crate) struct Scores(BTreeMap<(Incident, Server), Count>);

impl Scores {
    pub(crate) fn add(&mut self, incident: Incident, server: Server, count: Count) {
        let total = self.0.entry((incident, server)).or_default();
        total.sent += count.sent;
        total.failed += count.failed;
        total.diverted += count.diverted;
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        other.0.iter().for_each(|(&(incident, server), count)| self.add(incident, server, *count));
    }

    /// Returns the figures of one row, scaled to a client that sends one request per second.
    fn figures(&self, incident: Incident, part: fn(&Count) -> u32) -> Figures {
        let [gslb, without_statistics, probing_the_page, gdnsd, power_dns] =
            Server::ALL.map(|server| {
                let count = &self.0[&(incident, server)];
                COUNTED.as_secs_f64() * f64::from(part(count)) / f64::from(count.sent)
            });
        [incident.ttl_alone(), gslb, without_statistics, probing_the_page, gdnsd, power_dns]
    }
}

/// Formats the medians of some runs as a Markdown table. The control is not part of the sum.
pub(crate) fn table(runs: &[Scores], rows: &[Incident]) -> String {
    let mut text = format!(
        "| failed requests of {} | TTL alone | gslb | gslb without statistics | gslb probing the page | gdnsd | PowerDNS |\n\
         |---|---|---|---|---|---|---|\n",
        COUNTED.as_secs()
    );
    let (mut sums, mut control) = (vec![Figures::default(); runs.len()], String::new());
    for &incident in rows {
        let figures = |part| Vec::from_iter(runs.iter().map(|run| run.figures(incident, part)));
        let (title, failed) = (incident.title(), figures(|count| count.failed));
        if incident == Incident::Control {
            let diverted = figures(|count| count.diverted);
            control = row(title, &failed) + &row("control: sent to the standby", &diverted);
            continue;
        }
        text += &row(title, &failed);
        for (sum, failed) in sums.iter_mut().zip(failed) {
            *sum = std::array::from_fn(|column| sum[column] + failed[column]);
        }
    }
    text + &row("**sum**", &sums) + &control
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[(values.len() - 1) / 2].midpoint(values[values.len() / 2])
}

/// Formats the medians of one row.
fn row(title: &str, runs: &[Figures]) -> String {
    let figure = |column: usize| median(runs.iter().map(|run| run[column]).collect());
    let columns = 0..=Server::ALL.len();
    let figures =
        Vec::from_iter(columns.map(|column| figure(column).round().to_string())).join(" | ");
    format!("| {title} | {figures} |\n")
}
