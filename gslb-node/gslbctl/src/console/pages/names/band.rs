//! The picture of a name's history: a lane for each region and pool, filled while it got clients.

use crate::console::pages::events::{EventLine, Timeline};
use crate::console::widgets::mark::Mark;
use crate::print::utc;
use std::collections::{BTreeMap, BTreeSet};

/// The width, in percent, that keeps a short period visible.
const WIDTH_MIN: f64 = 0.3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Lane<'t> {
    Failures,
    Changes,
    Pool(&'t str),
    Region(&'t str),
    NoRegion,
    NoData,
}

impl Lane<'_> {
    pub(super) fn label(&self) -> String {
        match self {
            Self::Failures => "Failures".to_owned(),
            Self::Changes => "Changes".to_owned(),
            Self::Pool(id) => format!("pool {id}"),
            Self::Region(id) => (*id).to_owned(),
            Self::NoRegion => "No region".to_owned(),
            Self::NoData => "No data".to_owned(),
        }
    }
}

/// A rectangle in a lane. Its position and width are in percent.
pub(super) struct Stretch {
    pub(super) x: f64,
    pub(super) width: f64,
    pub(super) mark: Mark,
    pub(super) title: String,
}

pub(super) struct Band<'t> {
    pub(super) from_ms: u64,
    pub(super) to_ms: u64,
    pub(super) lanes: BTreeMap<Lane<'t>, Vec<Stretch>>,
}

impl<'t> Band<'t> {
    /// Returns `None` if the node has not reported any past answers.
    pub(super) fn new(Timeline { events, answers, .. }: &'t Timeline, to_ms: u64) -> Option<Self> {
        let from_ms = answers.first()?.from_ms;
        let mut band = Self { from_ms, to_ms, lanes: BTreeMap::new() };
        let has_choice = BTreeSet::from_iter(answers.iter().flat_map(|it| &it.pools)).len() > 1;
        let ends = answers.iter().skip(1).map(|it| it.from_ms).chain([to_ms]);
        for (period, end_ms) in answers.iter().zip(ends) {
            let (mark, otherwise) = match &period.state {
                None => (Mark::Unknown, Lane::NoData),
                Some(state) if state.is_healthy() && period.harm.is_none() => {
                    (Mark::Up, Lane::NoRegion)
                }
                Some(_) => (Mark::Down, Lane::NoRegion),
            };
            let pools =
                period.pools.iter().filter(|_| has_choice).map(|id| Lane::Pool(id.as_str()));
            let regions = period.regions.iter().map(|id| Lane::Region(id.as_str()));
            for lane in pools.chain(regions).chain(period.regions.is_empty().then_some(otherwise)) {
                band.add(lane, period.from_ms..end_ms, mark, &format!("to {}", utc(end_ms)));
            }
        }
        let events = events.iter().flat_map(EventLine::steps);
        for EventLine { at_ms, mark, what, .. } in events.filter(|it| it.at_ms >= from_ms) {
            match mark {
                Mark::Hand => band.add(Lane::Changes, *at_ms..*at_ms, Mark::Hand, what),
                Mark::Down | Mark::Failing => {
                    band.add(Lane::Failures, *at_ms..*at_ms, Mark::Down, what)
                }
                _ => {}
            }
        }
        // Failures are drawn last, so that the next period does not cover a short one.
        band.lanes.values_mut().for_each(|lane| lane.sort_by_key(|it| it.mark == Mark::Down));
        Some(band)
    }

    fn add(&mut self, lane: Lane<'t>, ms: std::ops::Range<u64>, mark: Mark, text: &str) {
        let whole = self.to_ms.saturating_sub(self.from_ms).max(1) as f64;
        let [start, end] =
            [ms.start, ms.end].map(|at| 100.0 * at.saturating_sub(self.from_ms) as f64 / whole);
        let (x, width) = (start.min(100.0 - WIDTH_MIN), (end - start).max(WIDTH_MIN));
        let title = format!("{} {text}", utc(ms.start));
        self.lanes.entry(lane).or_default().push(Stretch { x, width, mark, title });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_api::{AnswerState, PastAnswers};

    #[test]
    fn period_with_failing_requests_is_not_green() {
        let period = PastAnswers {
            state: Some(AnswerState::Ok),
            harm: Some(gslb_api::OutcomeCause::FailingRequests),
            regions: vec!["fra".parse().unwrap()],
            ..PastAnswers::default()
        };
        let timeline = Timeline { events: Vec::new(), answers: vec![period], omitted: 0 };
        let lanes = Band::new(&timeline, 300).unwrap().lanes;
        assert_eq!(lanes[&Lane::Region("fra")][0].mark, Mark::Down);
    }

    #[test]
    fn a_failover_ends_one_lane_and_starts_another() {
        let period = |from_ms, region: &str| PastAnswers {
            from_ms,
            state: Some(AnswerState::Ok),
            regions: vec![region.parse().unwrap()],
            pools: vec!["web".parse().unwrap()],
            ..PastAnswers::default()
        };
        let answers = vec![
            period(100, "fra"),
            period(150, "iad"),
            PastAnswers { from_ms: 250, ..PastAnswers::default() },
        ];
        let (what, detail) = Default::default();
        let events = vec![EventLine {
            at_ms: 150,
            mark: Mark::Down,
            what,
            detail,
            undo: None,
            earlier: Vec::new(),
        }];
        let timeline = Timeline { events, answers, omitted: 0 };
        let lanes = Band::new(&timeline, 300).unwrap().lanes;
        let drawn = lanes
            .iter()
            .map(|(lane, all)| format!("{} {}+{}", lane.label(), all[0].x, all[0].width));
        assert_eq!(
            Vec::from_iter(drawn),
            ["Failures 25+0.3", "fra 0+25", "iad 25+50", "No data 75+25"]
        );
    }
}
