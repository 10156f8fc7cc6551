//! Predicts how the current demand grows and shrinks over the next 24 hours.
//!
//! The total demand follows the total of the history, which does not depend on past steering. The curves of the home
//! regions determine only how that total is divided.

use super::LossInputs;
use super::cases::{Cases, Home};
use super::history::{SLOT_S, SLOTS_PER_DAY, Typical};
use std::collections::BTreeMap;

/// Largest factor by which unusually high demand scales the typical day. Demand above that is added as a constant, so
/// that a burst at night does not multiply the daily peak.
const SCALE_MAX: f64 = 2.0;
/// Time in which unusually low demand is assumed to return to the typical level.
const RECOVERY_S: f64 = 6.0 * 3_600.0;
/// A region's curve is used only if the history has at least this fraction of its clients' current share. Otherwise the
/// region is new or was out of service, and its clients follow the curve of the total.
const RECORDED_SHARE_MIN: f64 = 0.25;

/// The demand at one time, relative to the current demand.
pub(super) struct Step {
    pub(super) at_ms: u64,
    pub(super) factors: BTreeMap<Home, f64>,
}

/// Returns the present, followed by the slots of the next 24 hours if the history covers them.
pub(super) fn steps(inputs: &LossInputs, cases: &Cases<'_>) -> Vec<Step> {
    let factors: BTreeMap<_, _> = cases.loads.keys().map(|home| (*home, 1.0)).collect();
    let mut steps = vec![Step { at_ms: inputs.now_ms, factors }];
    steps.extend(next_day(inputs, cases).unwrap_or_default());
    steps
}

fn next_day(inputs: &LossInputs, cases: &Cases<'_>) -> Option<Vec<Step>> {
    let typical = |slot| inputs.history.typical(slot, &cases.regions);
    let now_s = inputs.now_ms / 1_000;
    // The demand is an average over the sampling window, so compare it with the history at the middle of that window.
    // The load of a slot applies to the middle of the slot.
    let measured_s = now_s.saturating_sub((inputs.tally.covers_s.min(SLOT_S) + SLOT_S) / 2);
    let (before, after) = (typical(measured_s / SLOT_S)?, typical(measured_s / SLOT_S + 1)?);
    let usual = interpolate(&before, &after, (measured_s % SLOT_S) as f64 / SLOT_S as f64);
    let demand = cases.loads.iter().map(|(home, loads)| (*home, loads.iter().sum()));
    let demand: BTreeMap<Home, f64> = demand.collect();
    let present = Present { total: demand.values().sum(), demand, usual };
    let (mut steps, mut has_answers) = (Vec::new(), false);
    for slot in (1..SLOTS_PER_DAY).map(|ahead| now_s / SLOT_S + ahead) {
        let (later, at_s) = (typical(slot)?, slot * SLOT_S);
        has_answers |= later.total > 0.0;
        steps.push(Step { at_ms: at_s * 1_000, factors: present.factors(&later, at_s - now_s) });
    }
    (has_answers && present.total > 0.0).then_some(steps)
}

fn interpolate(from: &Typical, to: &Typical, fraction: f64) -> Typical {
    let between = |(from, to): (&f64, &f64)| from + (to - from) * fraction;
    let regions = from.regions.iter().zip(&to.regions).map(between).collect();
    Typical { total: between((&from.total, &to.total)), regions }
}

/// The current demand, and the load that is typical for the current time.
struct Present {
    demand: BTreeMap<Home, f64>,
    total: f64,
    usual: Typical,
}

impl Present {
    /// Returns the growth factor of each home for a time that is `ahead_s` away and has the typical load `later`.
    fn factors(&self, later: &Typical, ahead_s: u64) -> BTreeMap<Home, f64> {
        let (mut factors, mut sum) = (BTreeMap::new(), 0.0);
        for (home, demand) in &self.demand {
            let factor = self.share_growth(*home, *demand, later).unwrap_or(1.0);
            factors.insert(*home, factor);
            sum += demand * factor;
        }
        let total = self.expected_total(later, ahead_s);
        for factor in factors.values_mut() {
            *factor = if sum > 0.0 { *factor * total / sum } else { total / self.total };
        }
        factors
    }

    /// Returns the factor by which a home's share of the total grows, or `None` if the home has no usable curve.
    fn share_growth(&self, home: Home, demand: f64, later: &Typical) -> Option<f64> {
        let share = |load: &Typical| {
            let (own, all) = (load.regions.get(home?)?, load.regions.iter().sum::<f64>());
            (all > 0.0).then(|| own / all)
        };
        let least = RECORDED_SHARE_MIN * demand / self.total;
        Some(share(later)? / share(&self.usual).filter(|usual| *usual > least)?)
    }

    fn expected_total(&self, later: &Typical, ahead_s: u64) -> f64 {
        let excess = self.total - SCALE_MAX * self.usual.total;
        if excess >= 0.0 {
            return SCALE_MAX * later.total + excess;
        }
        let scale = self.total / self.usual.total;
        let recovered = (1.0 - scale).max(0.0) * (ahead_s as f64 / RECOVERY_S).min(1.0);
        (scale + recovered) * later.total
    }
}
