//! Judges how much traffic a drill has moved, by comparing its deepest step with the minute before it.

use crate::context::text::first_and_more;
use gslb_api::{Basis, DrillResult, DrillVerdict};
use gslb_model::RegionId;
use gslb_model::percent::format_per_mille;
use gslb_state::drill::plan::FULL_SHARE;
use gslb_state::drill::{Drill, Measurement, Period};
use std::collections::BTreeSet;

/// The number of observed answers from which a share is accurate to about ten percentage points.
const OBSERVED_MIN: u64 = 100;
/// The number of answers that the region would have got without the drill, from which their absence is no chance.
const EXPECTED_MIN: f64 = 10.0;

pub(super) fn judge(drill: &Drill) -> DrillResult {
    if !drill.is_measured {
        let summary =
            "not measured, because the drill started before the upgrade to 0.9 was finished";
        return result(DrillVerdict::NotMeasured, None, summary.to_owned());
    }

    let deepest = (0..).zip(&drill.taken).min_by_key(|(_, step)| step.keep);
    let is_turning_back = drill.is_returning || drill.ended.is_some();
    if is_turning_back && deepest.is_none_or(|(_, step)| step.keep == FULL_SHARE) {
        let summary = "no traffic moved, because the drill ended before its first step";
        return result(DrillVerdict::Stayed, Some(0), summary.to_owned());
    }

    let counted = deepest.and_then(|(position, step)| {
        if !is_turning_back {
            return None;
        }
        let before = drill.measurements.get(&Period::MinuteBefore)?;
        Some((before, drill.measurements.get(&Period::Step(position))?, step.keep))
    });
    let Some((before, during, keep)) = counted else {
        return result(
            DrillVerdict::Pending,
            None,
            "the answers are still being counted".to_owned(),
        );
    };

    // A drill that is stopped during its ramp can have a very short last step.
    let during = if keep > 0 { deepest_usable_step(drill).unwrap_or(during) } else { during };
    let mut judged = compare(&drill.region, before, during);
    judged.notes.extend(before.reasons.iter().cloned());
    if keep > 0 {
        let kept = format_per_mille(keep);
        judged
            .notes
            .push(format!("the drill ended early, and never took {} below {kept}", drill.region));
    }
    judged.notes.extend(during.reasons.iter().map(|reason| format!("forecast: {reason}")));
    if keep == 0 && judged.verdict == DrillVerdict::Stayed && during.reasons.is_empty() {
        judged.notes.push("the forecast gives no reason why traffic stayed".to_owned());
    }

    if let Some(kept) = kept_by_secondaries(&drill.region, &during.secondaries) {
        judged.verdict = DrillVerdict::Stayed;
        judged.summary = format!("{kept}. At the nodes, {}", judged.summary);
    }

    let missing: BTreeSet<&String> = before.missing.iter().chain(&during.missing).collect();
    if !missing.is_empty() {
        judged.notes.push(format!("the counts of node {} are incomplete", first_and_more(missing)));
    }
    judged
}

/// Names all secondary servers whose copies kept a region. Returns `None` if there are none.
pub(super) fn kept_by_secondaries(region: &RegionId, secondaries: &[String]) -> Option<String> {
    match secondaries {
        [] => None,
        [one] => Some(format!("the copy of secondary {one} kept {region}")),
        all => Some(format!("the copies of secondaries {} kept {region}", all.join(", "))),
    }
}

/// Returns the deepest step that has enough answers.
fn deepest_usable_step(drill: &Drill) -> Option<&Measurement> {
    let steps = (0..).zip(&drill.taken).filter_map(|(position, step)| {
        Some((step.keep, drill.measurements.get(&Period::Step(position))?))
    });
    let usable = steps.filter(|(_, measurement)| observed(measurement) >= OBSERVED_MIN);
    usable.min_by_key(|(keep, _)| *keep).map(|(_, measurement)| measurement)
}

fn compare(region: &RegionId, before: &Measurement, during: &Measurement) -> DrillResult {
    let too_few = |when: &str| {
        let summary =
            format!("there were too few queries {when} to tell whether traffic left {region}");
        result(DrillVerdict::TooFewQueries, None, summary)
    };
    let Some(now) = share(region, during) else { return too_few("during the drill") };
    let percent = |share: f64| format_per_mille(per_mille(share));

    let Some(usual) = share(region, before) else {
        if now == 0.0 {
            return too_few("before the drill");
        }
        let got =
            Basis::Measured.label(&format!("{region} still got {} of the answers", percent(now)));
        let summary = format!(
            "traffic stayed: {got}. There were too few queries before the drill to tell how much left"
        );
        return result(DrillVerdict::Stayed, None, summary);
    };
    if usual == 0.0 && now == 0.0 {
        let summary =
            format!("no traffic moved, because {region} had none in the minute before the drill");
        return result(DrillVerdict::NoTraffic, None, summary);
    }
    if now == 0.0 && usual * (observed(during) as f64) < EXPECTED_MIN {
        return too_few("for the region");
    }

    let stayed = per_mille((now / usual).min(1.0));
    let left = FULL_SHARE - stayed;
    let (verdict, headline) = match stayed {
        0 => (DrillVerdict::Moved, format!("all traffic left {region}")),
        FULL_SHARE => (DrillVerdict::Stayed, format!("no traffic left {region}")),
        _ => {
            let left = format_per_mille(left);
            let stayed = format_per_mille(stayed);
            (
                DrillVerdict::Stayed,
                format!("{left} of the traffic left {region}, and {stayed} stayed"),
            )
        }
    };
    let shares =
        format!("its share of the answers went from {} to {}", percent(usual), percent(now));
    result(verdict, Some(left), format!("{headline}: {}", Basis::Measured.label(&shares)))
}

fn result(verdict: DrillVerdict, left_per_mille: Option<u16>, summary: String) -> DrillResult {
    DrillResult { verdict, left_per_mille, summary, notes: Vec::new() }
}

/// Returns a region's share of the answers, from 0 to 1, or `None` if there were too few.
fn share(region: &RegionId, measurement: &Measurement) -> Option<f64> {
    let own = measurement.answers.get(region).copied().unwrap_or(0);
    let total = measurement.total().max(1);
    (observed(measurement) >= OBSERVED_MIN).then(|| own as f64 / total as f64)
}

fn observed(measurement: &Measurement) -> u64 {
    measurement.samples.unwrap_or_else(|| measurement.total())
}

pub(super) fn per_mille(share: f64) -> u16 {
    (share * f64::from(FULL_SHARE)).round() as u16
}

#[cfg(test)]
mod tests {
    use super::*;
    use DrillVerdict::{Moved, NoTraffic, NotMeasured, Pending, Stayed, TooFewQueries};
    use gslb_state::Revision;
    use gslb_state::drill::TakenStep;

    /// Returns a drill of `fra` that has returned. Each period has the answers for `fra` and for `iad`.
    fn drill(before: [u64; 2], during: [u64; 2]) -> Drill {
        let measurement = |answers: [u64; 2]| Measurement {
            answers: ["fra", "iad"]
                .map(|id| id.parse().unwrap())
                .into_iter()
                .zip(answers)
                .collect(),
            ..Measurement::default()
        };
        let step = |keep| TakenStep { keep, at_ms: 0, revision: Revision::default(), note: None };
        Drill {
            is_measured: true,
            is_returning: true,
            taken: vec![step(500), step(0), step(500)],
            measurements: [
                (Period::MinuteBefore, measurement(before)),
                (Period::Step(1), measurement(during)),
            ]
            .into(),
            ..Drill::minimal(1, "fra".parse().unwrap(), None, 500)
        }
    }

    #[test]
    fn only_a_region_that_lost_all_of_its_traffic_is_a_success() {
        for (before, during, verdict, left) in [
            ([50, 50], [0, 100], Moved, Some(1_000)),
            ([50, 50], [0, 99], TooFewQueries, None),
            ([50, 49], [0, 100], TooFewQueries, None),
            ([10, 90], [0, 100], Moved, Some(1_000)),
            ([9, 91], [0, 100], TooFewQueries, None),
            ([600, 400], [1_500, 8_500], Stayed, Some(750)),
            ([600, 400], [700, 300], Stayed, Some(0)),
            ([0, 100], [5, 95], Stayed, Some(0)),
            ([0, 0], [800, 400], Stayed, None),
            ([0, 100], [0, 100], NoTraffic, None),
        ] {
            let judged = judge(&drill(before, during));
            assert_eq!(
                (judged.verdict, judged.left_per_mille),
                (verdict, left),
                "{}",
                judged.summary
            );
        }
    }

    #[test]
    fn summary_has_both_parts_and_the_basis() {
        assert_eq!(
            judge(&drill([600, 400], [150, 850])).summary,
            "75.0 % of the traffic left fra, and 25.0 % stayed: its share of the answers went from 60.0 % to 15.0 % \
             (measured)"
        );
    }

    #[test]
    fn drill_is_no_success_if_a_secondary_kept_the_region() {
        let mut kept = drill([50, 50], [0, 100]);
        let during = kept.measurements.get_mut(&Period::Step(1)).unwrap();
        during.secondaries = vec!["ns2".to_owned(), "ns3".to_owned()];
        let judged = judge(&kept);
        assert_eq!((judged.verdict, judged.left_per_mille), (Stayed, Some(1_000)));
        let start =
            "the copies of secondaries ns2, ns3 kept fra. At the nodes, all traffic left fra";
        assert!(judged.summary.starts_with(start), "{}", judged.summary);
        assert!(judged.notes.is_empty(), "{:?}", judged.notes);
    }

    #[test]
    fn drill_that_stops_during_its_ramp_is_judged_by_a_step_with_enough_answers() {
        let mut stopped = drill([500, 500], [200, 800]);
        stopped.taken[1].keep = 400;
        stopped.taken[2].keep = 300;
        stopped.measurements.insert(Period::Step(2), Measurement::default());
        assert_eq!(judge(&stopped).left_per_mille, Some(600));
    }

    #[test]
    fn unfinished_and_older_drills_have_no_result() {
        let complete = drill([50, 50], [0, 100]);
        assert_eq!(judge(&Drill { is_returning: false, ..complete.clone() }).verdict, Pending);
        assert_eq!(judge(&Drill { is_measured: false, ..complete }).verdict, NotMeasured);
    }
}
