//! Regions and policies for the steering tests.

use super::blend::{WHOLE, portions};
use super::{Avoidance, Avoided, Part, RegionStatus, Stages, Tiers, shares};
use gslb_model::{AllDown, Filter, Policy, Region};
use gslb_state::Dial;

pub(super) const UP: RegionStatus = RegionStatus {
    passes: false,
    is_refuge: true,
    is_turned_off: false,
    is_chosen: false,
    up: true,
    servable: true,
    endpoints: (1, 1),
    weight: 1,
    dial: Dial::WHOLE,
    capacity: Dial::WHOLE,
    kept_per_mille: WHOLE,
    awaits_failback: false,
    avoidance: Avoidance::None,
};
pub(super) const SICK: RegionStatus = RegionStatus { up: false, ..UP };
pub(super) const OUT: RegionStatus = RegionStatus { servable: false, ..SICK };

pub(super) fn policy(filters: Vec<Filter>) -> Policy {
    Policy {
        id: "p".parse().unwrap(),
        filters,
        max_answers: 8,
        all_down: AllDown::All,
        families: Default::default(),
    }
}

/// Returns `count` regions named `a`, `b` and so on.
pub(super) fn regions(count: usize) -> Vec<Region> {
    let region = |id: char| Region::new(id.to_string().parse().unwrap(), None);
    ('a'..).take(count).map(region).collect()
}

pub(super) fn blend(tiers: &Tiers, status: &[RegionStatus], stages: Option<&Stages>) -> Vec<Part> {
    let mut parts = Vec::new();
    portions(tiers, status, stages, Avoided::from_status(status), &mut |portion| {
        parts.push(Part { choice: tiers.choice(portion.selection), part: portion.part });
    });
    parts
}

/// Returns the share of each region in percent, rounded to two decimals.
pub(super) fn percent(parts: &[Part], regions: usize) -> Vec<f64> {
    let shares = shares(parts);
    let share = |region| shares.get(&region).copied().unwrap_or_default();
    (0..regions).map(|region| (share(region) * 1e4).round() / 1e2).collect()
}
