//! The cluster data that `gslbctl top` displays.

use crate::Result;
use crate::client::{Client, STATUS_TIMEOUT};
use crate::print::utc;
use crate::show::events::{self, Observation};
use gslb_api::operations::GetLoad;
use gslb_api::{LoadParams, ReadParams, RegionHistory};
use gslb_model::AppId;
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Number of past changes that each poll fetches.
const CHANGES_MAX: usize = 50;

/// Fetches the frequently changing data: the status and the recent events.
pub(super) async fn poll(client: &Client, app: Option<AppId>) -> Result<Observation> {
    events::observe(client, &ReadParams::default(), app, CHANGES_MAX, STATUS_TIMEOUT).await
}

/// The sparkline characters, from the lowest load to the highest.
const LEVELS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// The time without a response after which the displayed data counts as stale.
const STALE_AFTER: Duration = Duration::from_millis(4_500);

pub(super) struct ClusterData {
    pub(super) latest: Observation,
    pub(super) days: Sparklines,
    /// The local time of the last successful poll.
    updated_at: Instant,
    /// The error of the last poll, if that poll failed.
    failed: Option<String>,
}

impl ClusterData {
    pub(super) async fn fetch(client: &Client, app: Option<AppId>) -> Result<Self> {
        let (latest, days) =
            (poll(client, app).await?, fetch_sparklines(client).await.unwrap_or_default());
        Ok(Self { latest, days, updated_at: Instant::now(), failed: None })
    }

    /// Updates the data with the result of a poll.
    pub(super) fn update(&mut self, result: Result<Observation>) {
        match result {
            Ok(latest) => {
                (self.latest, self.updated_at, self.failed) = (latest, Instant::now(), None)
            }
            Err(error) => self.failed = Some(error.summary()),
        }
    }

    /// Returns a message that shows since when and why the data is stale, or `None` if the data is current.
    pub(super) fn stale_message(&self) -> Option<String> {
        let is_late = self.updated_at.elapsed() > STALE_AFTER;
        let reason = self.failed.as_deref().or(is_late.then_some("no answer"))?;
        let since = utc(self.latest.status.now_ms);
        Some(format!("Unknown since {}: {reason}", since.get(11..).unwrap_or_default()))
    }
}

/// A sparkline of the last day for each region, with one character per hour.
pub(super) type Sparklines = BTreeMap<String, String>;

/// Fetches the load of the last day. Returns `None` if the request fails.
pub(super) async fn fetch_sparklines(client: &Client) -> Option<Sparklines> {
    let hours = LoadParams { step_minutes: 60, ..LoadParams::default() };
    let reply = client.get_with(GetLoad, &hours).await.ok()?;
    Some(reply.regions.iter().map(|history| (history.region.clone(), sparkline(history))).collect())
}

/// Draws the sparkline of a day, scaled to the region's capacity or to the day's peak, whichever is higher.
fn sparkline(history: &RegionHistory) -> String {
    let peak = history.answers.iter().flatten().fold(f64::MIN_POSITIVE, |a, b| a.max(*b));
    let top = history.answers_max.unwrap_or(peak).max(peak);
    let letter = |load: &Option<f64>| {
        let level = load.map(|load| (load / top * 7.0).round() as usize);
        level.map_or(' ', |level| LEVELS.get(level).copied().unwrap_or('█'))
    };
    history.answers.iter().map(letter).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sparkline_scales_to_capacity_and_shows_gaps() {
        let answers = vec![None, Some(0.0), Some(50.0), Some(100.0)];
        let history = RegionHistory {
            region: "fra".into(),
            answers_max: Some(100.0),
            answers,
            ..RegionHistory::default()
        };
        assert_eq!(sparkline(&history), " ▁▅█");
        assert_eq!(sparkline(&RegionHistory { answers_max: Some(200.0), ..history }), " ▁▃▅");
    }
}
