//! The warnings about names whose requests fail.

use super::names::to_percent;
use super::requests::{NameRequests, Requests};
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_list, without_dot};
use gslb_api::{WarningCode, percent};
use gslb_model::{DnsName, PoolId, RegionId};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// Returns a warning for each pool in which the requests of some name in `state` fail. It is critical once a name is
/// harmed.
pub(crate) fn findings(state: &State, requests: &Requests) -> Vec<Finding> {
    let mut by_pool: BTreeMap<&PoolId, Vec<(&DnsName, &NameRequests)>> = BTreeMap::new();
    for (name, of_name) in &requests.names {
        let Some(steered) = state.config.names.get(name) else { continue };
        if of_name.failing_since_ms.is_some() {
            let pool = of_name.harmed_in.first().map_or(&steered.pool, |(pool, _)| pool);
            by_pool.entry(pool).or_default().push((name, of_name));
        }
    }
    by_pool.into_iter().map(|(pool, names)| pool_warning(pool, &names)).collect()
}

fn pool_warning(pool: &PoolId, names: &[(&DnsName, &NameRequests)]) -> Finding {
    let ratios = names.iter().filter_map(|(_, requests)| requests.rate.failed_ratio());
    let share = percent(to_percent(ratios.fold(0.0, f64::max)));
    let listed = first_and_more(names.iter().map(|(name, _)| without_dot(name)));

    let harmed_in = names.iter().flat_map(|(_, requests)| &requests.harmed_in);
    let regions: BTreeSet<&RegionId> = harmed_in.map(|(_, region)| region).collect();
    let is_harmed = !regions.is_empty();
    let place = if is_harmed {
        format!("in {}", format_list(&Vec::from_iter(regions), "and", "regions"))
    } else {
        "at the moment".to_owned()
    };

    let problem = format!("{share} of the requests for {listed} end with server errors {place}");
    Finding::warning(WarningCode::RequestsFail, "server-errors", problem)
        .pool(pool)
        .critical_if(is_harmed)
}
