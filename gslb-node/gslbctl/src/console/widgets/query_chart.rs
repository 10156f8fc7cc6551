//! The stacked chart of the last hour's queries by region, with markers for failures and changes.
//!
//! The plot is one unit wide for each minute. `console.js` shows the values of the minute under the pointer.

use super::figures::rate;
use super::mark::Mark;
use crate::console::pages::events::EventLine;
use crate::print::{minute, plural};
use gslb_api::LastHourReply;
use gslb_model::RegionId;

const HEIGHT: f64 = 100.0;
const MINUTE_MS: u64 = 60_000;
/// The most events that are listed for one minute.
const EVENTS_MAX: usize = 4;

#[derive(Default)]
pub(in crate::console) struct QueryChart {
    /// The bands from bottom to top.
    pub(in crate::console) bands: Vec<Band>,
    /// The labels of the query axis at 0, 25, 50, 75 and 100 % of its height.
    pub(in crate::console) levels: [String; 5],
    pub(in crate::console) minutes: Vec<Minute>,
}

pub(in crate::console) struct Band {
    pub(in crate::console) name: String,
    /// The suffix of the band's colour class.
    pub(in crate::console) colour: String,
    pub(in crate::console) path: String,
    pub(in crate::console) now: String,
}

pub(in crate::console) struct Minute {
    pub(in crate::console) time: String,
    /// The rate of each band, separated by `|`. Empty if the minute was not recorded.
    pub(in crate::console) rates: String,
    /// The events, one on each line.
    pub(in crate::console) events: String,
    /// The markers for a failure and for an operator's change.
    pub(in crate::console) marks: Vec<Mark>,
}

impl QueryChart {
    /// Gives each of the `shown` regions a band. All other regions share one.
    pub(in crate::console) fn new(
        reply: &LastHourReply,
        shown: &[&RegionId],
        events: &[EventLine],
    ) -> Self {
        let own = shown.iter().enumerate().filter_map(|(at, id)| {
            Some((id.to_string(), at.to_string(), reply.regions.get(*id)?.queries.clone()))
        });
        let mut series = Vec::from_iter(own);
        let others = Vec::from_iter(reply.regions.iter().filter(|(id, _)| !shown.contains(id)));
        if !others.is_empty() {
            let sum = |step| others.iter().filter_map(|(_, hour)| hour.queries.get(step)).sum();
            let sums = (0..reply.recorded.len()).map(sum).collect();
            series.push((plural(others.len(), "other region"), "others".to_owned(), sums));
        }
        let rates_at = |step: usize| {
            series
                .iter()
                .map(move |(.., rates)| f64::from(rates.get(step).copied().unwrap_or_default()))
        };
        let steps = || 0..reply.recorded.len();
        let top =
            4.0 * round_up(steps().map(|step| rates_at(step).sum()).fold(0.0, f64::max) / 4.0);
        let band = |(at, (name, colour, rates)): (usize, &(String, String, Vec<f32>))| {
            let edge = |bands| {
                Vec::from_iter(steps().map(|step| rates_at(step).take(bands).sum::<f64>() / top))
            };
            let now = rate(rates.last().copied().unwrap_or_default().into());
            Band {
                name: name.clone(),
                colour: colour.clone(),
                path: area(&edge(at), &edge(at + 1)),
                now,
            }
        };
        let minute = |(step, is_recorded): (usize, &bool)| {
            let rates = Vec::from_iter(rates_at(step).filter(|_| *is_recorded).map(rate)).join("|");
            Minute::new(reply.from_s * 1_000 + step as u64 * MINUTE_MS, rates, events)
        };
        Self {
            bands: series.iter().enumerate().map(band).collect(),
            levels: [0.0, 0.25, 0.5, 0.75, 1.0].map(|share| rate(top * share)),
            minutes: reply.recorded.iter().enumerate().map(minute).collect(),
        }
    }
}

impl Minute {
    fn new(from_ms: u64, rates: String, events: &[EventLine]) -> Self {
        let all = events.iter().flat_map(EventLine::steps);
        let own =
            Vec::from_iter(all.filter(|it| (from_ms..from_ms + MINUTE_MS).contains(&it.at_ms)));
        let find = |marks: &[Mark]| {
            marks.iter().copied().find(|mark| own.iter().any(|it| it.mark == *mark))
        };
        let marks = [find(&[Mark::Down, Mark::Failing, Mark::Warn]), find(&[Mark::Hand])];
        let mut lines = Vec::from_iter(own.iter().take(EVENTS_MAX).map(|it| it.what.clone()));
        lines.extend(
            (own.len() > EVENTS_MAX).then(|| format!("and {} more", own.len() - EVENTS_MAX)),
        );
        Self {
            time: minute(from_ms),
            rates,
            events: lines.join("\n"),
            marks: marks.into_iter().flatten().collect(),
        }
    }
}

/// Returns the next value that makes a readable step of an axis.
fn round_up(value: f64) -> f64 {
    let unit = 10_f64.powf(value.max(0.1).log10().floor());
    let steps = [1.0, 2.0, 3.0, 4.0, 5.0, 6.0, 8.0].map(|factor| factor * unit);
    steps.into_iter().find(|step| *step >= value).unwrap_or(10.0 * unit)
}

/// Returns the SVG path of the area between two step lines, whose values are fractions of the height.
fn area(lower: &[f64], upper: &[f64]) -> String {
    let y = |share: &f64| format!("V{:.1}", HEIGHT * (1.0 - share));
    let forward = upper
        .chunk_by(|a, b| y(a) == y(b))
        .filter_map(|run| Some(format!("{}h{}", y(run.first()?), run.len())));
    let back = lower.chunk_by(|a, b| y(a) == y(b)).rev();
    let back = back.filter_map(|run| Some(format!("{}h-{}", y(run.first()?), run.len())));
    format!("M0,{HEIGHT}{}z", String::from_iter(forward.chain(back)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::RegionHour;

    #[test]
    fn bands_are_stacked_and_events_mark_their_minute() {
        let regions = [
            ("ams", [0.0, 1.0, 1.0]),
            ("fra", [0.0, 30.0, 0.0]),
            ("iad", [0.0, 8.0, 38.0]),
            ("sin", [0.0, 1.0, 1.0]),
        ];
        let hour = |(id, rates): (&str, [f32; 3])| {
            (id.parse().unwrap(), RegionHour { queries: rates.into(), probes: Vec::new() })
        };
        let (regions, recorded) = (regions.map(hour).into(), vec![false, true, true]);
        let reply = LastHourReply { from_s: 60, complete: true, recorded, regions };
        let event = |at_ms, mark, what: &str| EventLine {
            at_ms,
            mark,
            what: what.to_owned(),
            detail: String::new(),
            undo: None,
            earlier: Vec::new(),
        };
        let events = [
            event(239_999, Mark::Hand, "drain fra"),
            event(180_000, Mark::Down, "fra is down"),
            event(59_999, Mark::Hand, "apply"),
        ];
        let chart =
            QueryChart::new(&reply, &[&"fra".parse().unwrap(), &"iad".parse().unwrap()], &events);

        assert_eq!(chart.levels, ["0", "10", "20", "30", "40"]);
        let bands = Vec::from_iter(chart.bands.iter().map(|it| (&*it.name, &*it.now)));
        assert_eq!(bands, [("fra", "0"), ("iad", "38"), ("2 other regions", "2.0")]);
        assert_eq!(chart.bands[1].path, "M0,100V100.0h1V5.0h2V100.0h-1V25.0h-1V100.0h-1z");
        let minutes =
            Vec::from_iter(chart.minutes.iter().map(|it| (&*it.rates, &*it.events, &*it.marks)));
        let last = ("0|38|2.0", "drain fra\nfra is down", &[Mark::Down, Mark::Hand][..]);
        assert_eq!(minutes, [("", "", &[][..]), ("30|8.0|2.0", "", &[]), last]);
    }
}
