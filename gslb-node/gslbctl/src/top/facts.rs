//! What the screen shows of the cluster.

use crate::Result;
use crate::client::{Client, STATUS_WITHIN};
use crate::print::utc;
use crate::show::events::{self, Look};
use gslb_api::{LoadParams, LoadReply, ReadParams, RegionHistory};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// Past changes that are asked for.
const CHANGES: usize = 50;

/// Asks for all that changes from moment to moment.
pub(super) async fn look(client: &Client) -> Result<Look> {
    events::look(client, &ReadParams::default(), CHANGES, STATUS_WITHIN).await
}

/// From next to nothing to the most.
const LEVELS: [char; 8] = ['▁', '▂', '▃', '▄', '▅', '▆', '▇', '█'];

/// After so long without an answer nothing on the screen is a fact of now.
const LATE: Duration = Duration::from_millis(4_500);

pub(super) struct Facts {
    pub(super) look: Look,
    pub(super) days: Days,
    /// When the cluster answered last, and by which clock of its own.
    heard: Instant,
    /// Why it does not, if the last question failed.
    failed: Option<String>,
}

impl Facts {
    pub(super) async fn ask(client: &Client) -> Result<Self> {
        let (look, days) = (look(client).await?, days(client).await.unwrap_or_default());
        Ok(Self { look, days, heard: Instant::now(), failed: None })
    }

    /// Takes in what came of a question.
    pub(super) fn take(&mut self, answer: Result<Look>) {
        match answer {
            Ok(look) => (self.look, self.heard, self.failed) = (look, Instant::now(), None),
            Err(error) => self.failed = Some(error.in_short()),
        }
    }

    /// Since when nobody knows how the cluster is, and why; none: the facts are of now.
    pub(super) fn unknown(&self) -> Option<String> {
        let is_late = self.heard.elapsed() > LATE;
        let why = self.failed.as_deref().or(is_late.then_some("no answer"))?;
        let since = utc(self.look.status.now_ms);
        Some(format!("Unknown since {}: {why}", since.get(11..).unwrap_or_default()))
    }
}

/// The last day of each region, a letter an hour.
pub(super) type Days = BTreeMap<String, String>;

/// Asks for the last day; a node of an older version does not know it.
pub(super) async fn days(client: &Client) -> Option<Days> {
    let hours = LoadParams { step_minutes: 60, ..LoadParams::default() };
    let reply = client.get::<LoadReply>("/v1/load", &hours).await.ok()?;
    Some(reply.regions.iter().map(|of| (of.region.clone(), day(of))).collect())
}

/// A day against the capacity, or against its own fullest hour.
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
