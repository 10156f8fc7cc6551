//! Notes about regions that keep failing, but work at the moment. No other finding explains their open incidents.

use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_span};
use crate::incidents::grouping::Incident;
use crate::incidents::relapses::CALM_MS;
use gslb_api::WarningCode;
use gslb_model::{PoolId, RegionId};
use std::collections::{BTreeMap, BTreeSet};

/// Returns one note for each region, however many of its pools flap.
pub(super) fn findings(incidents: &[Incident]) -> Vec<Finding> {
    let resting = incidents.iter().filter(|incident| incident.is_resting());
    let mut by_region: BTreeMap<&RegionId, BTreeSet<&PoolId>> = BTreeMap::new();
    for failure in resting.flat_map(|incident| &incident.failures) {
        by_region.entry(&failure.site).or_default().insert(&failure.pool);
    }
    by_region.into_iter().map(|(region, pools)| note(region, &pools)).collect()
}

fn note(region: &RegionId, pools: &BTreeSet<&PoolId>) -> Finding {
    let (pools, calm) = (first_and_more(pools), format_span(CALM_MS / 1_000));
    let problem = format!(
        "region {region} is flapping in pool {pools}. It works at the moment, and its incident ends once it has \
         worked for {calm}"
    );
    Finding::note(WarningCode::Degraded, "flapping", problem)
        .region(region)
        .command("To see why it failed", "gslbctl health --history")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::incidents::scene::Scene;

    #[test]
    fn region_that_is_down_gets_no_note() {
        let mut scene = Scene::new(3);
        scene.fail(0..3, "fra");
        let incidents = scene.incidents();
        assert_eq!(incidents.len(), 1);
        assert!(findings(&incidents).is_empty());
    }
}
