//! Lists the names that a region's runtime weight does not move, because their pool has a weight of its own.

use crate::context::finding::Finding;
use crate::control::status::affected_names::format_names;
use gslb_state::State;

/// Returns the findings for the regions that are `emptied` by the weight 0, or for those that are only reduced.
pub(super) fn kept_by_pool_weights(state: &State, emptied: bool) -> Vec<Finding> {
    let findings = state.weights.pools.iter().filter_map(|((id, region), own)| {
        let weight = state.weights.get(&(None, region.clone()))?.weight;
        let pool = state.config.pools.get(id)?;
        let is_reduced = weight < own.weight && weight < state.config.regions.get(region)?.weight;
        if !is_reduced || emptied != (weight == 0) || !state.site(pool, region).is_up() {
            return None;
        }
        let names = state.config.names.values().filter(|it| it.uses_pool(id) && !it.single_site);
        let names = Vec::from_iter(names.map(|it| &it.name));
        let text = format!(
            "the weight {weight} of {region} does not move the clients of {}, because pool {id} has its own weight {} \
             there. To end that:",
            format_names(&names),
            own.weight
        );
        (!names.is_empty()).then(|| Finding::with_change(text, format!("set-weight {region} --clear --pool {id}")))
    });
    findings.collect()
}
