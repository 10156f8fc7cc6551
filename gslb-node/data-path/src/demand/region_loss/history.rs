//! The load of the regions during the last week, and the load that is typical for a time of day.

use gslb_model::RegionId;
use std::collections::BTreeMap;

pub const DAY_S: u64 = 86_400;
/// Number of past days that determine the typical load.
pub const HISTORY_DAYS: u64 = 7;
/// Length of a slot, which is the resolution of the forecast. Slots are numbered from 1970.
pub(super) const SLOT_S: u64 = 600;
pub(super) const SLOTS_PER_DAY: u64 = DAY_S / SLOT_S;
/// Longest gap that is filled with the preceding load, so that the restart of a node does not prevent a forecast.
const GAP_SLOTS_MAX: u64 = 3;

/// The answers of each region in each slot of the last week.
#[derive(Clone, Debug, Default)]
pub struct WeekLoads {
    /// The position of each region in [`Slot::answers`].
    columns: BTreeMap<String, usize>,
    slots: BTreeMap<u64, Slot>,
}

#[derive(Clone, Debug, Default)]
struct Slot {
    minutes: u32,
    answers: Vec<f64>,
}

/// The typical answers per second in one slot.
pub(super) struct Typical {
    pub(super) total: f64,
    pub(super) regions: Vec<f64>,
}

impl WeekLoads {
    /// Adds the answers by region of the minute that starts at `at_s`, and drops expired slots.
    pub fn add_minute(&mut self, at_s: u64, answers: &BTreeMap<String, u64>) {
        let slot = self.slots.entry(at_s / SLOT_S).or_default();
        slot.minutes += 1;
        for (region, count) in answers {
            if !self.columns.contains_key(region) {
                self.columns.insert(region.clone(), self.columns.len());
            }
            slot.answers.resize(self.columns.len(), 0.0);
            if let Some(sum) = self.columns.get(region).and_then(|at| slot.answers.get_mut(*at)) {
                *sum += *count as f64;
            }
        }
        let oldest = at_s.saturating_sub((HISTORY_DAYS + 1) * DAY_S) / SLOT_S;
        self.slots = self.slots.split_off(&oldest);
    }

    /// Returns the typical load in a slot, or `None` if no earlier day has data for that time.
    pub(super) fn typical(&self, slot: u64, regions: &[&RegionId]) -> Option<Typical> {
        (0..=GAP_SLOTS_MAX).find_map(|gap| self.of_earlier_days(slot.checked_sub(gap)?, regions))
    }

    /// Returns the median of the earlier days, which ignores a single day's drain or outage. The total is at least that
    /// of the same weekday, because the median would hide a weekly peak.
    fn of_earlier_days(&self, slot: u64, regions: &[&RegionId]) -> Option<Typical> {
        let earlier = |days: u64| self.slots.get(&slot.checked_sub(days * SLOTS_PER_DAY)?);
        let days: Vec<&Slot> = (1..=HISTORY_DAYS).filter_map(earlier).collect();
        let total = median(days.iter().map(|day| day.total_rate()))?;
        let of_region = |region: &&RegionId| {
            let column = *self.columns.get(region.as_str())?;
            median(days.iter().map(|day| day.rate(column)))
        };
        Some(Typical {
            total: total.max(earlier(HISTORY_DAYS).map_or(0.0, Slot::total_rate)),
            regions: regions.iter().map(|region| of_region(region).unwrap_or(0.0)).collect(),
        })
    }
}

impl Slot {
    fn rate(&self, column: usize) -> f64 {
        self.answers.get(column).map_or(0.0, |sum| sum / f64::from(self.minutes) / 60.0)
    }

    fn total_rate(&self) -> f64 {
        (0..self.answers.len()).map(|column| self.rate(column)).sum()
    }
}

fn median(values: impl Iterator<Item = f64>) -> Option<f64> {
    let mut values: Vec<f64> = values.collect();
    values.sort_by(f64::total_cmp);
    let lower = values.get(values.len().checked_sub(1)? / 2)?;
    Some(lower.midpoint(*values.get(values.len() / 2)?))
}
