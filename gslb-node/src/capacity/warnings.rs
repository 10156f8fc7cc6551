//! Warnings about regions that shed load or exceed their capacity.

use crate::context::finding::Finding;
use gslb_api::{HealthState, RegionStatus};

pub(crate) fn capacity_warnings(regions: &[RegionStatus]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for region in regions {
        let id = &region.id;
        if let Some(kept) = region.kept_per_mille {
            let kept = f64::from(kept) / 10.0;
            warnings.push(Finding::from(format!(
                "region {id} sheds load and keeps {kept:.1} % of its traffic, because all of it would \
                 exceed its capacity or limits; the rest returns automatically"
            )));
        }
        let is_out = |status: &&RegionStatus| {
            matches!(status.state, HealthState::Drained | HealthState::ForcedDown)
        };
        // Skip regions that are out of service: their measured load may predate the drain.
        let used = region.used_percent.filter(|used| *used > 100.0 && !is_out(&region));
        if let Some(used) = used {
            let hint = match regions.iter().find(is_out) {
                Some(RegionStatus { id, state, .. }) => {
                    Finding::with_change(format!("{id} is {state}:"), format!("clear {id} --plan"))
                }
                None => Finding::with_change(
                    "to see where traffic could go:",
                    format!("set-weight {id} W --plan"),
                ),
            };
            warnings.push(hint.after(format!("region {id} gets {used} % of its capacity;")));
        }
    }
    warnings
}
