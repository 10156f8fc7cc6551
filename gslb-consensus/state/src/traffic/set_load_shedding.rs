//! The leader sets the share of traffic that overloaded regions keep.

use super::load_shedding::FULL_SHARE;
use crate::command::change::{Change, Sender, describe_both};
use crate::formats::optional;
use crate::old_logs::load_shedding_texts;
use crate::{Generation, OldFeature, Reply, State};
use gslb_model::RegionId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Sets the share of its traffic that each region keeps. Regions that are not listed keep all traffic.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetLoadShedding {
    /// Kept share by region, from 1 to 999 per mille, so load shedding never removes a region entirely.
    pub kept: BTreeMap<RegionId, u16>,
    /// Description of the load that caused the shedding.
    pub reason: String,
    /// The larger shares that some regions in `kept` keep in pools with manual failback, at most 1,000 per mille.
    #[serde(with = "optional")]
    pub manual_shares: BTreeMap<RegionId, u16>,
}

/// Describes how much traffic each region sheds.
fn describe_shedding(kept: &BTreeMap<RegionId, u16>) -> String {
    let mut parts = Vec::new();
    for (region, kept) in kept {
        let shed = FULL_SHARE.saturating_sub(*kept);
        parts.push(format!("{region} sheds {}.{} %", shed / 10, shed % 10));
    }
    parts.join(", ")
}

/// Describes the load shedding of a state for the audit trail.
fn describe_state(state: &State) -> String {
    let kept = &state.load_shedding;
    if !state.has(OldFeature::PlainWording) {
        return load_shedding_texts::describe_state(kept);
    }
    if kept.is_empty() { "no region sheds load".to_owned() } else { describe_shedding(kept) }
}

impl SetLoadShedding {
    pub(crate) fn reason(&self) -> &str {
        &self.reason
    }
}

impl Change for SetLoadShedding {
    /// Describes the new shares in the wording of a format generation.
    fn summary(&self, generation: Generation) -> String {
        if self.kept.is_empty() {
            return worded!(
                generation,
                "load shedding has ended",
                "every region keeps all its answers again"
            );
        }
        if !generation.has(OldFeature::PlainWording) {
            return load_shedding_texts::summary(&self.kept);
        }
        format!("load shedding: {}", describe_shedding(&self.kept))
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, describe_state)
    }

    /// Replaces the shares of all regions. Refuses a region without a capacity or limits, and a share out of range.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        for (region, kept) in &self.kept {
            if !state.can_shed_load(region) {
                refuse!(NotFound, "region {region} has no capacity");
            }
            if !(1..FULL_SHARE).contains(kept) {
                refuse!(Invalid, "{kept} is not within 1 to 999");
            }
        }
        for (region, share) in &self.manual_shares {
            if !self.kept.get(region).is_some_and(|kept| (*kept..=FULL_SHARE).contains(share)) {
                refuse!(Invalid, "{share} is not within the kept share of {region} and 1000");
            }
        }

        state.load_shedding = Arc::new(self.kept.clone());
        state.manual_shares = Arc::new(self.manual_shares.clone());
        Ok(None)
    }
}
