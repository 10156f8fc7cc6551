//! Warnings about regions that shed load or exceed their capacity.

use gslb_api::{HealthState, RegionStatus};

pub(crate) fn capacity_warnings(regions: &[RegionStatus]) -> Vec<String> {
    let mut warnings = Vec::new();
    for region in regions {
        let id = &region.id;
        if let Some(kept) = region.kept_per_mille {
            let kept = f64::from(kept) / 10.0;
            warnings.push(format!(
                "region {id} sheds load and keeps {kept:.1} % of its traffic, because all of it would \
                 exceed its capacity or limits; the rest returns automatically"
            ));
        }
        let is_out = |status: &&RegionStatus| {
            matches!(status.state, HealthState::Drained | HealthState::ForcedDown)
        };
        // Skip regions that are out of service: their measured load may predate the drain.
        let used = region.used_percent.filter(|used| *used > 100.0 && !is_out(&region));
        if let Some(used) = used {
            let hint = match regions.iter().find(is_out) {
                Some(RegionStatus { id, state, .. }) => {
                    format!("{id} is {state}: gslbctl clear {id} --plan")
                }
                None => format!("to see where traffic could go: gslbctl set-weight {id} W --plan"),
            };
            warnings.push(format!("region {id} gets {used} % of its capacity; {hint}"));
        }
    }
    warnings
}
