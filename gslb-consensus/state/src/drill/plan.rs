//! The steps of a drill, and when each is due.

use gslb_model::limits::DRILL_STEPS_MAX;
use serde::{Deserialize, Serialize};

/// The share of its normal traffic that a region receives when no drill is running, per mille.
pub const FULL_SHARE: u16 = 1_000;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PlannedStep {
    /// Due time of the step in cluster time (ms since 1970).
    pub at_ms: u64,
    /// Share of its normal traffic that the region receives after this step, per mille.
    pub keep: u16,
}

/// Returns all steps of a drill: a ramp down, a hold, and a ramp up that finishes at the end of the drill.
pub fn plan(start_ms: u64, for_ms: u64, ramp_ms: u64) -> Vec<PlannedStep> {
    let end_ms = start_ms.saturating_add(for_ms);
    let mut steps = ramp(start_ms, ramp_ms, FULL_SHARE, 0);
    steps.extend(ramp(end_ms.saturating_sub(ramp_ms), ramp_ms, 0, FULL_SHARE));
    steps
}

/// Returns the steps that ramp a region from the traffic share `keep` back to full traffic. If `ramp_ms` is zero, there
/// is one immediate step.
pub fn ramp_back(now_ms: u64, keep: u16, ramp_ms: u64) -> Vec<PlannedStep> {
    let removed = u64::from(FULL_SHARE.saturating_sub(keep));
    ramp(now_ms, ramp_ms.saturating_mul(removed) / u64::from(FULL_SHARE), keep, FULL_SHARE)
}

/// Returns evenly spaced steps from one share to another. Each step is due at the end of its interval.
pub(crate) fn ramp(from_ms: u64, ramp_ms: u64, from: u16, to: u16) -> Vec<PlannedStep> {
    let count = (ramp_ms / 1_000).clamp(1, DRILL_STEPS_MAX);
    let (from, to) = (i64::from(from), i64::from(to));
    let step = |k: u64| {
        // There are at most ten steps, so the product cannot overflow.
        let part = (to - from) * k as i64 / count as i64;
        let keep = u16::try_from(from + part).unwrap_or(FULL_SHARE);
        PlannedStep { at_ms: from_ms.saturating_add(ramp_ms.saturating_mul(k) / count), keep }
    };
    (1..=count).map(step).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pairs(steps: &[PlannedStep]) -> Vec<(u64, u16)> {
        steps.iter().map(|step| (step.at_ms, step.keep)).collect()
    }

    #[test]
    fn plan_ramps_evenly_and_ends_on_time() {
        assert_eq!(pairs(&plan(100, 5_000, 0)), [(100, 0), (5_100, 1_000)]);
        assert_eq!(
            pairs(&plan(0, 10_000, 3_000)),
            [(1_000, 667), (2_000, 334), (3_000, 0), (8_000, 333), (9_000, 666), (10_000, 1_000)]
        );
        let long = plan(0, 1_800_000, 300_000);
        assert_eq!(long.len(), 20);
        assert_eq!(pairs(&long)[0], (30_000, 900));
        assert_eq!(pairs(&long)[9..11], [(300_000, 0), (1_530_000, 100)]);
        assert_eq!(pairs(&long)[19], (1_800_000, 1_000));
        for (start, duration, ramp) in [(7, 1_000, 500), (9, 61_000, 30_499), (0, 259_200_000, 1)] {
            let steps = plan(start, duration, ramp);
            assert!(steps.is_sorted_by_key(|step| step.at_ms), "{steps:?}");
            assert_eq!(
                steps.last().map(|s| (s.at_ms, s.keep)),
                Some((start + duration, FULL_SHARE))
            );
            assert!(steps.iter().any(|step| step.keep == 0), "{steps:?}");
        }
    }

    #[test]
    fn ramp_back_time_is_proportional_to_reduction() {
        assert_eq!(pairs(&ramp_back(50, 0, 0)), [(50, 1_000)]);
        assert_eq!(pairs(&ramp_back(0, 500, 4_000)), [(1_000, 750), (2_000, 1_000)]);
        assert_eq!(pairs(&ramp_back(0, 900, 4_000)), [(400, 1_000)]);
    }
}
