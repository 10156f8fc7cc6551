//! Selects and labels the shares of a drill's report, for the terminal and the console.

use crate::print::count;
use gslb_api::{DrillReport, DrillTraffic, DrillVerdict};
use gslb_model::text::abbreviated_list;
use gslb_state::drill::End;

/// Maximum number of nodes with incomplete counts that a period lists by name.
const LISTED_NODES_MAX: usize = 5;

/// The answers in one period of a drill.
pub(crate) struct PeriodShares {
    /// Names the period, such as `step 2`.
    pub(crate) title: String,
    /// Describes the source of the shares.
    pub(crate) basis: String,
    /// The share of the drilled region, and of every other region with answers, in per mille.
    pub(crate) shares: Vec<(String, u16)>,
}

pub(crate) fn periods(drill: &DrillReport) -> Vec<PeriodShares> {
    let before = drill.before.iter().map(|traffic| ("the minute before".to_owned(), traffic));
    let steps =
        (1..).zip(&drill.steps).map(|(number, step)| (format!("step {number}"), &step.traffic));

    // The last step of a drill has no end, and therefore no counts. A forecast beside them would only confuse.
    let is_all_counted = drill.before.is_some() && drill.ended.is_some();
    let is_shown = |traffic: &DrillTraffic| {
        traffic.counted.is_some() || !(is_all_counted || traffic.shares.is_empty())
    };
    let shown = before.chain(steps).filter(|(_, traffic)| is_shown(traffic));
    shown.map(|(title, traffic)| period(drill, title, traffic)).collect()
}

fn period(drill: &DrillReport, title: String, traffic: &DrillTraffic) -> PeriodShares {
    let (basis, shares) = traffic.shares.parts();
    let basis = match &traffic.counted {
        None if verdict(drill) == DrillVerdict::NotMeasured => {
            "forecast for all names; with few queries, it assumed equal traffic from every country"
                .to_owned()
        }
        None => format!("{basis}, for all names"),
        Some(counted) => {
            let total = count(counted.answers.values().sum::<u64>() as usize);
            let mut text = match counted.samples {
                None => format!("{basis}: {total} answers for all names"),
                Some(samples) => {
                    let samples = count(samples as usize);
                    format!(
                        "{basis} in a sample: {samples} of about {total} answers for the drilled names"
                    )
                }
            };
            if !counted.missing.is_empty() {
                let nodes = abbreviated_list(&counted.missing, LISTED_NODES_MAX);
                text += &format!("; {nodes} did not report the whole time");
            }
            text
        }
    };

    let listed = shares.iter().filter(|(region, share)| **share > 0 || **region == drill.region);
    PeriodShares {
        title,
        basis,
        shares: listed.map(|(region, share)| (region.clone(), *share)).collect(),
    }
}

fn verdict(drill: &DrillReport) -> DrillVerdict {
    drill.result.as_ref().map_or(DrillVerdict::NotMeasured, |result| result.verdict)
}

/// How an ended drill is presented.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Grade {
    Success,
    /// The drill ran as planned, but its effect is not known.
    Unknown,
    Problem,
}

/// Returns the grade of a drill that ended in this way, and the outcome in a few words.
pub(crate) fn outcome(drill: &DrillReport, how: End) -> (Grade, String) {
    let (grade, effect) = match verdict(drill) {
        _ if drill.site.is_some() => (Grade::Success, ""),
        DrillVerdict::Moved => (Grade::Success, ", all traffic left"),
        DrillVerdict::Stayed => (Grade::Problem, ", traffic stayed"),
        DrillVerdict::NoTraffic => (Grade::Problem, ", no traffic to move"),
        DrillVerdict::TooFewQueries => (Grade::Unknown, ", too few queries to tell"),
        DrillVerdict::Pending => (Grade::Unknown, ", still counting"),
        DrillVerdict::NotMeasured => (Grade::Unknown, ", not measured"),
    };
    (if how == End::Completed { grade } else { Grade::Problem }, format!("{how}{effect}"))
}
