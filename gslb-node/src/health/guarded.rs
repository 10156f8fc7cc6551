//! Describes the clients that a node keeps at failing endpoints, because it is probably cut off from a majority.

use crate::context::finding::Finding;
use crate::context::text::first_and_more;
use gslb_api::WarningCode;
use gslb_model::{EndpointId, PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// Returns a warning for each region in which clients get such endpoints. `served` has the failing endpoints in answers.
pub(crate) fn warnings<'e>(
    state: &State,
    served: impl IntoIterator<Item = &'e EndpointId>,
) -> Vec<Finding> {
    let mut regions = BTreeMap::<&RegionId, BTreeSet<&PoolId>>::new();
    let guarded = served.into_iter().filter(|id| state.is_guarded(id));
    for (pool, endpoint) in guarded.filter_map(|id| state.config.endpoint(id)) {
        regions.entry(&endpoint.region).or_default().insert(&pool.id);
    }

    let mut warnings = Vec::new();
    for (region, pools) in regions {
        let Some(&first) = pools.first() else { continue };
        let listed = first_and_more(&pools);
        let problem = format!(
            "{region} fails this node's probes in pool {listed}, but names with manual failback or a declared all_down \
             stay there"
        );
        let advice = format!(
            "A majority of the nodes probably still serves it. If {region} has really failed"
        );

        let scope = if pools.len() == 1 { format!(" --pool {first}") } else { String::new() };
        let command =
            format!("gslbctl force {region} down{scope} --for 4h --emergency --reason \"...\"");
        let warning = Finding::warning(WarningCode::NamesStay, "guarded", problem)
            .critical_if(true)
            .pool(first)
            .region(region)
            .group(region)
            .command(advice, command);
        warnings.push(warning);
    }
    warnings
}
