//! Lists the names that a region's runtime weight does not move, because their pool has a weight of its own.

use crate::context::finding::Finding;
use crate::control::status::affected_names::format_names;
use gslb_state::State;

/// Returns the findings for the regions that are `emptied` by the weight 0, or for those that are only reduced.
pub(super) fn kept_by_pool_weights(state: &State, emptied: bool) -> Vec<Finding> {
    let mut findings = Vec::new();
    for ((id, region), own) in state.weights.pools.iter() {
        let Some(whole_region) = state.weights.get(&(None, region.clone())) else { continue };
        let Some(pool) = state.config.pools.get(id) else { continue };
        let Some(declared) = state.config.regions.get(region) else { continue };
        let weight = whole_region.weight;
        let is_reduced = weight < own.weight && weight < declared.weight;
        if !is_reduced || emptied != (weight == 0) || !state.site(pool, region).is_up() {
            continue;
        }

        let names =
            state.config.names.values().filter(|name| name.uses_pool(id) && !name.single_site);
        let names = Vec::from_iter(names.map(|name| &name.name));
        if names.is_empty() {
            continue;
        }
        let text = format!(
            "the weight {weight} of {region} does not move the clients of {}, because pool {id} has its own weight {} \
             there. To end that:",
            format_names(&names),
            own.weight
        );
        let arguments = format!("set-weight {region} --clear --pool {id}");
        findings.push(Finding::with_change(text, arguments));
    }
    findings
}
