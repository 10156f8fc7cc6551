//! Charts of each region's load over the last day, with a forecast based on the previous day.

use super::bar;
use super::figures::rate;
use crate::console::serve::Console;
use crate::print::minute;
use gslb_api::operations::GetLoad;
use gslb_api::{LoadParams, LoadReply, PoolHistory, RegionHistory};
use std::sync::Arc;
use std::time::Duration;

/// The request parameters for one week of load in ten-minute steps. The first day of the result is then the same
/// weekday as today.
const WEEK_PARAMS: LoadParams = LoadParams { hours: 168, step_minutes: 10, region: None };
/// Number of ten-minute steps in a day. A chart shows one day, followed by `FORECAST_STEPS` steps of forecast.
const STEPS_PER_DAY: usize = 144;
/// With less than an hour of data, the chart of a day is nearly empty.
const STEPS_MIN: usize = 6;
const FORECAST_STEPS: usize = 48;
/// Number of ten-minute steps that are averaged to estimate a past day's load at the current time of day.
const BASELINE_STEPS: usize = 3;
/// Maximum number of pools that are shown for a region.
const POOLS_MAX: usize = 8;
/// How long the load history is cached. The history gains a new data point once a minute.
const CACHE_TTL: Duration = Duration::from_secs(60);
/// The width, height and vertical scale of a chart. The capacity line is at five sixths of the height.
const WIDTH: f64 = 320.0;
const HEIGHT: f64 = 40.0;
const FULL_SCALE: f64 = 1.2;

impl Console {
    /// Returns the regions' load over the last week. The history is empty if the request fails.
    pub(in crate::console) async fn loads(&self) -> Loads {
        let reply = self.last_loads.get(&self.client, GetLoad, WEEK_PARAMS, CACHE_TTL).await;
        Loads(reply.unwrap_or_default())
    }

    /// Returns a chart of the last day for up to `POOLS_MAX` pools of a region, busiest pool first. Omits pools with
    /// fewer than two data points.
    pub(in crate::console) async fn pool_strips(&self, region: &str) -> Vec<(String, Strip)> {
        let params = LoadParams { hours: 24, region: Some(region.to_owned()), ..WEEK_PARAMS };
        let reply = self.client.get_with(GetLoad, &params).await.unwrap_or_default();
        let strip = |history: PoolHistory| {
            let highest = max_value(&history.answers);
            let label = format!("at most {} answers/s", rate(highest));
            Some((highest, history.pool, past_strip(last_day(&history.answers), highest, label)?))
        };
        let mut strips: Vec<_> = reply.pools.into_iter().filter_map(strip).collect();
        strips.sort_by(|a, b| b.0.total_cmp(&a.0));
        strips.into_iter().take(POOLS_MAX).map(|(_, pool, strip)| (pool, strip)).collect()
    }
}

fn max_value(steps: &[Option<f64>]) -> f64 {
    steps.iter().flatten().fold(f64::MIN_POSITIVE, |a, b| a.max(*b))
}

/// Builds the chart of a past day, without a forecast. Returns `None` if there are fewer than two data points.
fn past_strip(day: &[Option<f64>], top: f64, label: String) -> Option<Strip> {
    let top = FULL_SCALE * top;
    (day.iter().flatten().count() >= STEPS_MIN).then(|| Strip {
        area: curve(day, 0, top, true),
        past: curve(day, 0, top, false),
        ahead: String::new(),
        has_capacity: false,
        tone: "up",
        label,
    })
}

pub(in crate::console) struct Loads(Arc<LoadReply>);

/// The chart of a region's last day and next eight hours, as SVG paths.
pub(in crate::console) struct Strip {
    pub(in crate::console) area: String,
    pub(in crate::console) past: String,
    pub(in crate::console) ahead: String,
    pub(in crate::console) has_capacity: bool,
    pub(in crate::console) tone: &'static str,
    pub(in crate::console) label: String,
}

/// The forecast peak load of a region.
#[derive(Debug, PartialEq)]
pub(in crate::console) struct Peak {
    pub(in crate::console) text: String,
    pub(in crate::console) tone: &'static str,
}

impl Loads {
    fn history(&self, region: &str) -> Option<&RegionHistory> {
        self.0.regions.iter().find(|history| history.region == region)
    }

    /// Returns the load chart of a region that currently gets `now` answers per second, or `None` if there is too
    /// little data.
    pub(in crate::console) fn strip(&self, region: &str, now: f64) -> Option<Strip> {
        let history = self.history(region)?;
        let day = last_day(&history.answers);
        let ahead = scaled(day, now);
        let next = ahead.get(..FORECAST_STEPS).unwrap_or(&ahead);
        let peak = max_value(day);
        let top = history.answers_max.unwrap_or(peak.max(max_value(next)));
        let tone = bar::tone(history.answers_max.map(|max| 100.0 * peak / max));
        let label = format!("{region}: the last day, at most {} answers/s", rate(peak));
        Some(Strip {
            ahead: curve(next, STEPS_PER_DAY, FULL_SCALE * top, false),
            has_capacity: history.answers_max.is_some(),
            tone,
            ..past_strip(day, top, label)?
        })
    }

    /// Returns the chart of the response times of a region's endpoints over the last day, or `None` if there is too
    /// little data.
    pub(in crate::console) fn response_times(&self, region: &str) -> Option<Strip> {
        let times = last_day(&self.history(region)?.rtt_ms);
        let highest = max_value(times);
        past_strip(
            times,
            highest,
            format!("Response times over the last day: at most {highest:.1} ms"),
        )
    }

    /// Returns the chart of the connections at a region's load balancers over the last day, or `None` if the load
    /// balancers are not polled.
    pub(in crate::console) fn connections(&self, region: &str) -> Option<Strip> {
        let loads = self.history(region)?.balancers.iter();
        let counts: Vec<_> = loads.map(|load| Some((*load)?.connections? as f64)).collect();
        let day = last_day(&counts);
        let highest = max_value(day);
        past_strip(day, highest, format!("Connections over the last day: at most {highest:.0}"))
    }

    /// Forecasts a region's peak utilization within the next day. The load curves of yesterday and of the same weekday
    /// last week are scaled to the current rate `now`, and the higher peak is used. Returns `None` if the region
    /// declares no capacity or has too little data.
    pub(in crate::console) fn peak(&self, region: &str, now: f64, now_ms: u64) -> Option<Peak> {
        let history = self.history(region)?;
        let max = history.answers_max.filter(|max| *max > 0.0)?;
        let week =
            history.answers.get(..STEPS_PER_DAY).filter(|_| history.answers.len() > STEPS_PER_DAY);
        let days = [(Some(last_day(&history.answers)), "yesterday"), (week, "last week")];
        let expected = days.into_iter().filter_map(|(day, name)| {
            let ahead = scaled(day?, now);
            let steps = ahead.iter().enumerate().filter_map(|(step, load)| Some((step, (*load)?)));
            let (step, highest) = steps.max_by(|a, b| a.1.total_cmp(&b.1))?;
            Some((
                ahead.iter().position(|load| load.is_some_and(|load| load > max)),
                step,
                highest,
                name,
            ))
        });
        let (full, step, highest, name) = expected.max_by(|a, b| a.2.total_cmp(&b.2))?;
        let at = |step: usize| minute(now_ms + step as u64 * self.0.step_s * 1_000);
        let percent = 100.0 * highest / max;
        Some(match full {
            Some(step) => Peak {
                text: format!("full at about {} UTC, going by {name}", at(step)),
                tone: "down",
            },
            None => Peak {
                text: format!("{percent:.0} % at about {} UTC, going by {name}", at(step)),
                tone: if bar::is_nearly_full(percent) { "warn" } else { "none" },
            },
        })
    }
}

fn last_day(steps: &[Option<f64>]) -> &[Option<f64>] {
    steps.get(steps.len().saturating_sub(STEPS_PER_DAY)..).unwrap_or_default()
}

/// Scales the load curve of a past day so that it starts at the current rate `now`. Returns an empty list if the day is
/// useless for a forecast: it has too little data, or the region was almost idle at this time of day.
fn scaled(day: &[Option<f64>], now: f64) -> Vec<Option<f64>> {
    let near: Vec<f64> = day.iter().take(BASELINE_STEPS).copied().flatten().collect();
    let then = near.iter().sum::<f64>() / near.len().max(1) as f64;
    let is_known =
        day.iter().flatten().count() * 2 >= STEPS_PER_DAY && then > max_value(day) / 20.0;
    if is_known {
        day.iter().map(|load| load.map(|load| load * now / then)).collect()
    } else {
        Vec::new()
    }
}

/// Builds an SVG path from `steps`, starting at step `first`. Missing values leave gaps.
fn curve(steps: &[Option<f64>], first: usize, top: f64, is_area: bool) -> String {
    let x = |step: usize| (first + step) as f64 * WIDTH / (STEPS_PER_DAY + FORECAST_STEPS) as f64;
    let mut path = String::new();
    let mut segment_start = None;
    for (step, load) in steps.iter().copied().chain([None]).enumerate() {
        match (load, segment_start) {
            (Some(load), _) => {
                let y = HEIGHT - HEIGHT * (load / top).clamp(0.0, 1.0);
                let letter = if segment_start.is_none() { "M" } else { " " };
                path.push_str(&format!("{letter}{:.0},{y:.1}", x(step)));
                segment_start = segment_start.or(Some(step));
            }
            (None, Some(from)) => {
                if is_area {
                    path.push_str(&format!(
                        " {:.0},{HEIGHT} {:.0},{HEIGHT}z",
                        x(step - 1),
                        x(from)
                    ));
                }
                segment_start = None;
            }
            (None, None) => {}
        }
    }
    path
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A timestamp at 12:00 UTC, in ms.
    const NOON: u64 = 1_797_768_000_000;

    /// Builds a week of load. `days` holds the peak of each day, which occurs one hour after the current time of day.
    fn loads(answers_max: Option<f64>, days: [f64; 7]) -> Loads {
        let day = |highest: f64| {
            (0..STEPS_PER_DAY).map(move |step| Some(if step == 6 { highest } else { 10.0 }))
        };
        let answers = days.into_iter().flat_map(day).collect();
        let region = RegionHistory {
            region: "fra".to_owned(),
            answers_max,
            answers,
            ..RegionHistory::default()
        };
        Loads(Arc::new(LoadReply { step_s: 600, regions: vec![region], ..LoadReply::default() }))
    }

    fn peak(loads: &Loads, now: f64) -> Option<(String, &'static str)> {
        loads.peak("fra", now, NOON).map(|peak| (peak.text, peak.tone))
    }

    #[test]
    fn peak_forecast_scales_past_days_to_current_load() {
        let steady = loads(Some(100.0), [10.0, 10.0, 10.0, 10.0, 10.0, 10.0, 70.0]);
        let expected = ("70 % at about 13:00 UTC, going by yesterday".to_owned(), "none");
        assert_eq!(peak(&steady, 10.0), Some(expected));
        let more = ("full at about 13:00 UTC, going by yesterday".to_owned(), "down");
        assert_eq!(peak(&steady, 15.0), Some(more));
        assert_eq!(peak(&loads(None, [10.0; 7]), 10.0), None, "no capacity is declared");
        let monday = loads(Some(100.0), [90.0, 10.0, 10.0, 10.0, 10.0, 10.0, 20.0]);
        let text = "90 % at about 13:00 UTC, going by last week";
        assert_eq!(peak(&monday, 10.0), Some((text.to_owned(), "warn")));
    }

    #[test]
    fn no_forecast_from_idle_or_sparse_day() {
        assert_eq!(scaled(&[Some(0.0); STEPS_PER_DAY], 10.0), []);
        assert_eq!(scaled(&[Some(10.0); 20], 10.0), [], "too few data points");
        assert_eq!(scaled(&[Some(10.0); STEPS_PER_DAY], 5.0), [Some(5.0); STEPS_PER_DAY]);
    }

    #[test]
    fn chart_has_gaps_for_missing_values() {
        let steps = [Some(0.0), Some(6.0), None, None, Some(12.0)];
        assert_eq!(curve(&steps, 0, 12.0, false), "M0,40.0 2,20.0M7,0.0");
        assert_eq!(curve(&steps, 0, 12.0, true), "M0,40.0 2,20.0 2,40 0,40zM7,0.0 7,40 7,40z");
        let new = RegionHistory {
            region: "fra".to_owned(),
            answers: vec![None],
            ..RegionHistory::default()
        };
        let loads =
            Loads(Arc::new(LoadReply { step_s: 600, regions: vec![new], ..LoadReply::default() }));
        assert!(loads.strip("fra", 1.0).is_none() && loads.strip("iad", 1.0).is_none());
    }
}
