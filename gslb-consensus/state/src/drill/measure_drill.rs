//! The leader adds the answers that the nodes have counted to a drill's report.

use super::record::Drill;
use crate::command::change::{Change, Sender};
use crate::formats::optional;
use crate::{Generation, Reply, State};
use gslb_model::RegionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A span of time for which a report has the answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Period {
    MinuteBefore,
    /// The time from the step with this index until the next step.
    Step(u32),
}

/// The answers of all nodes in one period.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Measurement {
    /// The number of answers that pointed to each region.
    pub answers: BTreeMap<RegionId, u64>,
    /// The number of sampled answers from which `answers` is scaled up. `None` if every answer was counted.
    pub samples: Option<u64>,
    /// The names of the nodes that did not report the whole period.
    pub missing: Vec<String>,
    /// For a step, the forecast's reasons for the answers that still pointed to the drilled region. For the minute before
    /// the drill, the reasons why it may not be typical.
    pub reasons: Vec<String>,
    /// The secondary servers whose copies kept the region while the drill had taken it out.
    #[serde(with = "optional")]
    pub secondaries: Vec<String>,
}

impl Measurement {
    pub fn total(&self) -> u64 {
        self.answers.values().fold(0, |sum, count| sum.saturating_add(*count))
    }
}

impl Drill {
    /// Returns the periods that have ended and are not in the report yet.
    pub fn unmeasured_periods(&self) -> impl Iterator<Item = Period> {
        let steps = (0..).map(Period::Step).take(self.taken.len().saturating_sub(1));
        let ended = [Period::MinuteBefore].into_iter().chain(steps);
        ended.filter(|period| self.is_measured && !self.measurements.contains_key(period))
    }
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MeasureDrill {
    pub id: u64,
    pub period: Period,
    pub measurement: Measurement,
}

impl Change for MeasureDrill {
    fn summary(&self, _: Generation) -> String {
        format!("drill {}: record the counted answers", self.id)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        let is_due = |drill: &Drill| drill.unmeasured_periods().any(|due| due == self.period);
        if !state.drills.find(self.id).is_some_and(is_due) {
            refuse!(Conflict, "drill {} needs no answers for this period", self.id);
        }

        state.amend_report(self.id, |drill| {
            drill.measurements.insert(self.period, self.measurement.clone());
        });
        Ok(None)
    }
}
