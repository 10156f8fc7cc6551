//! The last hour of a name, an app or the cluster: the chart of its queries, and each region's response times.
//!
//! A chart is one unit wide for each minute, and draws each minute as a step.

use super::figures::{rate, response_time};
use super::query_chart::QueryChart;
use crate::console::filter::Filter;
use crate::console::frame::Visit;
use crate::console::pages::events::EventLine;
use crate::print::{minute, plural};
use gslb_api::operations::GetLastHour;
use gslb_api::{LastHourParams, LastHourReply, ProbeDigest, RegionHour};
use gslb_model::RegionId;
use std::sync::Arc;
use std::time::Duration;

/// How long a response is cached. Each request involves all members.
const CACHE_TTL: Duration = Duration::from_secs(4);
const ROWS_MAX: usize = 8;
const HEIGHT: f64 = 40.0;
/// The top of a chart, relative to its highest value.
const HEADROOM: f64 = 1.1;
/// The change within a minute that a label mentions, relative to the highest query rate.
const JUMP_MIN: f64 = 0.3;

#[derive(Default)]
pub(in crate::console) struct LastHour {
    pub(in crate::console) chart: QueryChart,
    /// The sum of all regions, if there are several, followed by the regions that are shown.
    pub(in crate::console) rows: Vec<Row>,
    /// Up to four times of day for the axis, each with its position in percent.
    pub(in crate::console) ticks: Vec<(usize, String)>,
    pub(in crate::console) notes: Vec<String>,
}

pub(in crate::console) struct Row {
    /// `None` for the sum of all regions.
    pub(in crate::console) region: Option<RegionId>,
    /// The queries in words.
    pub(in crate::console) queries: String,
    /// `None` without probes.
    pub(in crate::console) times: Option<Times>,
}

/// A line and the area below it, as SVG paths, with a summary in words.
pub(in crate::console) struct Curve {
    pub(in crate::console) line: String,
    pub(in crate::console) area: String,
    pub(in crate::console) label: String,
}

/// The response times, their limit, and the minutes with slow and failed probes. Each has an SVG path.
pub(in crate::console) struct Times {
    pub(in crate::console) curve: Curve,
    pub(in crate::console) limit: String,
    pub(in crate::console) slow: Option<Minutes>,
    pub(in crate::console) failed: Option<Minutes>,
}

pub(in crate::console) struct Minutes {
    pub(in crate::console) area: String,
    pub(in crate::console) label: String,
}

/// The records of the last hour, or a note on why there are none.
pub(in crate::console) struct Records(Result<Arc<LastHourReply>, String>);

impl Records {
    pub(in crate::console) async fn fetch(visit: &Visit, params: LastHourParams) -> Self {
        let reply =
            visit.console.last_hours.get(visit.client(), GetLastHour, params, CACHE_TTL).await;
        Self(
            reply
                .map_err(|error| format!("The contacted node sent no charts: {}", error.summary())),
        )
    }

    pub(in crate::console) fn draw(self, filter: &Filter, events: &[EventLine]) -> LastHour {
        match self.0 {
            Ok(reply) => LastHour::new(&since_first_record(&reply), filter, events),
            Err(note) => LastHour { notes: vec![note], ..LastHour::default() },
        }
    }
}

impl LastHour {
    fn new(reply: &LastHourReply, filter: &Filter, events: &[EventLine]) -> Self {
        let mut shown = Vec::from_iter(&reply.regions);
        // A filter that selects the page by another field than a region keeps all regions.
        if filter.matches(reply.regions.keys().map(RegionId::as_str)) {
            shown.retain(|(region, _)| filter.matches([region.as_str()]));
        }
        let rank = |hour: &RegionHour| {
            let bad = hour.probes.iter().flatten().filter(|it| it.failed || it.is_slow());
            let lowest = recorded(reply, &hour.queries).flatten().fold(f32::MAX, f32::min);
            // Single bad probes are common, so regions that lost or gained most of their clients come first.
            let peak = peak(&hour.queries);
            (lowest < peak / 2.0, bad.count(), peak.to_bits())
        };
        shown.sort_by_key(|entry| std::cmp::Reverse(rank(entry.1)));
        let omitted = shown.len().saturating_sub(ROWS_MAX);
        shown.truncate(ROWS_MAX);
        shown.sort_by_key(|(region, _)| *region);

        let mut sum = vec![0.0; reply.recorded.len()];
        for hour in reply.regions.values() {
            sum.iter_mut().zip(&hour.queries).for_each(|(sum, rate)| *sum += rate);
        }
        let all = Row { region: None, queries: queries(reply, &sum), times: None };
        let row = |(region, hour): (&RegionId, &RegionHour)| Row {
            region: Some(region.clone()),
            queries: queries(reply, &hour.queries),
            times: times(reply.from_s, &hour.probes),
        };
        let all = (reply.regions.len() > 1).then_some(all);
        Self {
            chart: QueryChart::new(reply, &Vec::from_iter(shown.iter().map(|(id, _)| *id)), events),
            rows: all.into_iter().chain(shown.into_iter().map(row)).collect(),
            ticks: ticks(reply),
            notes: notes(reply, omitted),
        }
    }
}

fn ticks(reply: &LastHourReply) -> Vec<(usize, String)> {
    let minutes = reply.recorded.len();
    let starts = (0..minutes).step_by(minutes.div_ceil(4).max(1));
    starts.map(|minute| (100 * minute / minutes, time_of(reply.from_s, minute))).collect()
}

/// Removes the minutes before the first queries, or before the first record if there were none.
fn since_first_record(reply: &LastHourReply) -> LastHourReply {
    let hours = reply.regions.values();
    let first_queries =
        hours.filter_map(|hour| hour.queries.iter().position(|rate| *rate > 0.0)).min();
    let first_record = reply.recorded.iter().position(|is_recorded| *is_recorded);
    let skipped = first_queries.or(first_record).unwrap_or(0).min(reply.recorded.len());

    let mut reply = reply.clone();
    reply.from_s += skipped as u64 * 60;
    reply.recorded.drain(..skipped);
    for hour in reply.regions.values_mut() {
        hour.queries.drain(..skipped.min(hour.queries.len()));
        hour.probes.drain(..skipped.min(hour.probes.len()));
    }
    reply
}

/// Returns the notes about missing data. `omitted` is the number of regions without a row.
fn notes(reply: &LastHourReply, omitted: usize) -> Vec<String> {
    let mut notes = Vec::new();
    if reply.regions.is_empty() {
        notes.push("No queries or probes were recorded.".to_owned());
    }
    if omitted > 0 {
        let more = plural(omitted, "other region");
        let note = format!(
            "These regions had large changes, problems or the most queries. Use the filter for {more}."
        );
        notes.push(note);
    }
    if !reply.complete {
        notes.push("The node had no room for some names or pools.".to_owned());
    }
    notes
}

fn peak(rates: &[f32]) -> f32 {
    rates.iter().copied().fold(0.0, f32::max)
}

/// Returns the time of day of a step.
fn time_of(from_s: u64, step: usize) -> String {
    minute((from_s + step as u64 * 60) * 1_000)
}

/// Returns the query rates, with `None` for the minutes that were not recorded.
fn recorded(reply: &LastHourReply, rates: &[f32]) -> impl Iterator<Item = Option<f32>> {
    rates.iter().zip(&reply.recorded).map(|(rate, is_recorded)| is_recorded.then_some(*rate))
}

fn queries(reply: &LastHourReply, rates: &[f32]) -> String {
    let (now, peak) = (rates.last().copied().unwrap_or_default(), peak(rates));
    let mut label = format!("{} queries/s now, at most {}", rate(now.into()), rate(peak.into()));
    let values = Vec::from_iter(recorded(reply, rates).map(|it| it.map(f64::from)));
    let jump = values.array_windows().enumerate().rev().find_map(|(step, [before, after])| {
        let (before, after) = before.zip(*after)?;
        ((after - before).abs() > f64::from(peak) * JUMP_MIN).then(|| {
            let verb = if after > before { "rose" } else { "fell" };
            format!("; {verb} to {} at {}", rate(after), time_of(reply.from_s, step + 1))
        })
    });
    label.extend(jump);
    label
}

fn times(from_s: u64, probes: &[Option<ProbeDigest>]) -> Option<Times> {
    let latest = probes.iter().flatten().next_back()?;
    let rtt_us = |it: &Option<ProbeDigest>| Some(it.as_ref()?.rtt_us).filter(|us| *us > 0);
    let limit_us = |it: &Option<ProbeDigest>| Some(u32::from(it.as_ref()?.slow_above_ms?) * 1_000);
    let slowest = probes.iter().filter_map(rtt_us).max();
    let top = probes.iter().filter_map(limit_us).chain(slowest).max().unwrap_or(0);
    let path = |us: fn(&Option<ProbeDigest>) -> Option<u32>| {
        steps(probes.iter().map(|it| us(it).map(f64::from)), f64::from(top) * HEADROOM)
    };
    // The current minute may have no probe yet.
    let now = match probes.iter().rev().take(2).flatten().next() {
        None => "No recent probe".to_owned(),
        Some(it) if it.rtt_us > 0 => format!("{} now", response_time(it.rtt_us)),
        Some(it) if it.failed => "No probe passes now".to_owned(),
        // The heartbeats of a `push` monitor have no response time.
        Some(_) => "Probes pass now".to_owned(),
    };
    let parts = [
        Some(now),
        slowest.map(|us| format!("at most {}", response_time(us))),
        Some(latest.slow_above_ms.map_or("no limit".to_owned(), |ms| format!("limit {ms} ms"))),
    ];
    let minutes = |what: &str, is: fn(ProbeDigest) -> bool, height| {
        let marked = Vec::from_iter(probes.iter().map(|it| it.is_some_and(is)));
        let last = marked.iter().rposition(|it| *it)?;
        let first = marked.iter().take(last).rposition(|it| !it).map_or(0, |step| step + 1);
        let mut label = format!("{what} probes at {}", time_of(from_s, first));
        label.extend((last > first).then(|| format!("–{}", time_of(from_s, last))));
        label.extend(marked.iter().take(first).any(|it| *it).then_some(" and earlier"));
        let area = steps(marked.iter().map(|is| is.then_some(height)), 1.0).1;
        Some(Minutes { area, label })
    };
    let (line, area) = path(rtt_us);
    Some(Times {
        curve: Curve { line, area, label: Vec::from_iter(parts.into_iter().flatten()).join(", ") },
        limit: path(limit_us).0,
        slow: minutes("slow", ProbeDigest::is_slow, 1.0),
        failed: minutes("failed", |it| it.failed, 0.15),
    })
}

/// Returns the SVG paths of a line with one step for each value, and of the area below it. `None` leaves a gap.
fn steps(values: impl Iterator<Item = Option<f64>>, top: f64) -> (String, String) {
    let heights =
        values.map(|it| it.map(|value| HEIGHT * (1.0 - value / top.max(f64::MIN_POSITIVE))));
    let heights = Vec::from_iter(heights);
    let (mut line, mut area, mut x) = (String::new(), String::new(), 0);
    for run in heights.chunk_by(|a, b| a.is_some() == b.is_some()) {
        if let Some(Some(first)) = run.first() {
            let rest = String::from_iter(run.iter().flatten().map(|y| format!("V{y:.1}h1")));
            line += &format!("M{x},{first:.1}{rest}");
            area += &format!("M{x},{HEIGHT}{rest}V{HEIGHT}z");
        }
        x += run.len();
    }
    (line, area)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn passed(ms: u32) -> Option<ProbeDigest> {
        Some(ProbeDigest { rtt_us: ms * 1_000, slow_above_ms: Some(800), failed: false })
    }

    #[test]
    fn missing_minutes_leave_gaps() {
        let (line, area) = steps([Some(1.0), Some(2.0), None, Some(0.0)].into_iter(), 4.0);
        assert_eq!(line, "M0,30.0V30.0h1V20.0h1M3,40.0V40.0h1");
        assert_eq!(area, "M0,40V30.0h1V20.0h1V40zM3,40V40.0h1V40z");
        assert_eq!(steps([Some(0.0)].into_iter(), 0.0).0, "M0,40.0V40.0h1");
    }

    #[test]
    fn response_times_are_described_in_words() {
        let failed = passed(0).map(|it| ProbeDigest { failed: true, ..it });
        let chart = times(0, &[passed(1_000), failed, failed, passed(20), None]).unwrap();
        assert_eq!(chart.curve.label, "20 ms now, at most 1000 ms, limit 800 ms");
        assert_eq!(chart.limit, "M0,10.9V10.9h1V10.9h1V10.9h1V10.9h1");
        assert_eq!(chart.slow.unwrap().label, "slow probes at 00:00");
        assert_eq!(chart.failed.unwrap().label, "failed probes at 00:01–00:02");
        for (last, expected) in [
            (None, "No recent probe"),
            (failed, "No probe passes now"),
            (passed(0), "Probes pass now"),
        ] {
            let label = times(0, &[passed(20), None, last]).unwrap().curve.label;
            assert_eq!(label, format!("{expected}, at most 20 ms, limit 800 ms"));
        }
        assert!(times(0, &[None, None]).is_none());
        let twice = times(0, &[failed, passed(20), failed]).unwrap();
        assert_eq!(twice.failed.unwrap().label, "failed probes at 00:02 and earlier");
    }

    #[test]
    fn drained_regions_are_shown_first_then_slow_then_busy_ones() {
        let region = |number: u8| {
            let probes = vec![passed(if [1, 9].contains(&number) { 20 } else { 900 }); 3];
            let queries = vec![0.0, number.into(), if number == 1 { 0.0 } else { number.into() }];
            (format!("r{number}").parse().unwrap(), RegionHour { queries, probes })
        };
        let (regions, recorded) = ((0..10).map(region).collect(), vec![false, true, true]);
        let reply = LastHourReply { from_s: 0, complete: true, recorded, regions };
        let shown = |filter| {
            let hour = LastHour::new(&reply, &Filter::new(filter), &[]);
            assert_eq!(hour.rows[0].queries, "44 queries/s now, at most 45");
            let ids = hour.rows.iter().flat_map(|row| row.region.as_ref().map(RegionId::as_str));
            (Vec::from_iter(ids).join(" "), hour.notes.concat().contains("2 other regions"))
        };
        assert_eq!(shown(""), ("r1 r2 r3 r4 r5 r6 r7 r8".to_owned(), true));
        assert_eq!(shown("www"), shown(""));
        assert_eq!(shown("r2 r3"), ("r2 r3".to_owned(), false));
        let drained = &LastHour::new(&reply, &Filter::new("r1"), &[]).rows[1];
        assert_eq!(drained.queries, "0 queries/s now, at most 1.0; fell to 0 at 00:02");
    }
}
