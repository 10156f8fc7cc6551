//! The cluster data that `gslbctl top` displays.

use crate::Result;
use crate::client::{Client, STATUS_WITHIN};
use crate::print::utc;
use crate::show::events::{self, Look};
use gslb_api::{LoadParams, LoadReply, ReadParams, RegionHistory};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Number of past changes that each poll fetches.
const CHANGES: usize = 50;

/// Fetches the frequently changing data: the status and the recent events.
pub(super) async fn look(client: &Client) -> Result<Look> {
    events::look(client, &ReadParams::default(), CHANGES, STATUS_WITHIN).await
}

/// The sparkline characters, from the lowest load to the highest.
const LEVELS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// The time without a response after which the displayed data counts as stale.
const LATE: Duration = Duration::from_millis(4_500);

pub(super) struct Facts {
    pub(super) look: Look,
    pub(super) days: Days,
    /// The local time of the last successful poll.
    heard: Instant,
    /// The error of the last poll, if that poll failed.
    failed: Option<String>,
}

impl Facts {
    pub(super) async fn ask(client: &Client) -> Result<Self> {
        let (look, days) = (look(client).await?, days(client).await.unwrap_or_default());
        Ok(Self { look, days, heard: Instant::now(), failed: None })
    }

    /// Updates the data with the result of a poll.
    pub(super) fn take(&mut self, answer: Result<Look>) {
        match answer {
            Ok(look) => (self.look, self.heard, self.failed) = (look, Instant::now(), None),
            Err(error) => self.failed = Some(error.in_short()),
        }
    }

    /// Returns a message that shows since when and why the data is stale, or `None` if the data is current.
    pub(super) fn unknown(&self) -> Option<String> {
        let is_late = self.heard.elapsed() > LATE;
        let why = self.failed.as_deref().or(is_late.then_some("no answer"))?;
        let since = utc(self.look.status.now_ms);
        Some(format!("Unknown since {}: {why}", since.get(11..).unwrap_or_default()))
    }
}

/// A sparkline of the last day for each region, with one character per hour.
pub(super) type Days = BTreeMap<String, String>;

/// Fetches the load of the last day. Returns `None` on errors, such as from older nodes that lack the load history.
pub(super) async fn days(client: &Client) -> Option<Days> {
    let hours = LoadParams { step_minutes: 60, ..LoadParams::default() };
    let reply = client.get::<LoadReply>("/v1/load", &hours).await.ok()?;
    Some(reply.regions.iter().map(|of| (of.region.clone(), day(of))).collect())
}

/// Draws the sparkline of a day, scaled to the region's capacity or to the day's peak, whichever is higher.
fn day(history: &RegionHistory) -> String {
    let most = history.answers.iter().flatten().fold(f64::MIN_POSITIVE, |a, b| a.max(*b));
    let top = history.answers_max.unwrap_or(most).max(most);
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
    fn a_day_is_drawn_against_the_capacity_with_gaps_where_nothing_is_known() {
        let answers = vec![None, Some(0.0), Some(50.0), Some(100.0)];
        let history = RegionHistory {
            region: "fra".into(),
            answers_max: Some(100.0),
            answers,
            ..RegionHistory::default()
        };
        assert_eq!(day(&history), " ▁▅█");
        assert_eq!(day(&RegionHistory { answers_max: Some(200.0), ..history }), " ▁▃▅");
    }
}
