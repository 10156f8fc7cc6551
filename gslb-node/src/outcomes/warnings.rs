//! The warnings about names whose requests fail, and about errors at load balancers without clients.

use super::names::to_percent;
use super::requests::{NameRequests, Requests};
use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_list, without_dot};
use gslb_api::{WarningCode, percent};
use gslb_model::{DnsName, EndpointId, PoolId, RegionId};
use gslb_state::State;
use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};

pub(crate) fn findings(state: &State, requests: &Requests) -> Vec<Finding> {
    let mut findings = name_warnings(state, requests);
    findings.extend(unused_warnings(requests));
    findings
}

/// Returns a warning for each pool in which the requests of some name in `state` fail. It is critical once a name is
/// harmed.
fn name_warnings(state: &State, requests: &Requests) -> Vec<Finding> {
    let mut by_pool: BTreeMap<&PoolId, Vec<(&DnsName, &NameRequests)>> = BTreeMap::new();
    for (name, of_name) in &requests.names {
        let Some(steered) = state.config.names.get(name) else { continue };
        if of_name.fail_now() || of_name.is_harmed() {
            let pool = of_name.harmed_in.first().map_or(&steered.pool, |(pool, _)| pool);
            by_pool.entry(pool).or_default().push((name, of_name));
        }
    }
    by_pool.into_iter().map(|(pool, names)| pool_warning(pool, &names)).collect()
}

fn pool_warning(pool: &PoolId, names: &[(&DnsName, &NameRequests)]) -> Finding {
    let ratios = names.iter().filter_map(|(_, requests)| requests.failing_ratio());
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

    let problem = if names.iter().any(|(_, requests)| requests.fail_now()) {
        format!("{share} of the requests for {listed} end with server errors {place}")
    } else {
        format!(
            "the errors of {listed} {place} have stopped; this alarm ends 30 s after the last one"
        )
    };
    Finding::warning(WarningCode::RequestsFail, "server-errors", problem)
        .pool(pool)
        .critical_if(is_harmed)
}

/// A load balancer that fails requests, although no name sends clients to it.
struct UnusedBalancer<'r> {
    pool: &'r PoolId,
    endpoint: &'r EndpointId,
    failed_ratio: f64,
}

impl UnusedBalancer<'_> {
    fn worst_first(&self, other: &Self) -> Ordering {
        other.failed_ratio.total_cmp(&self.failed_ratio)
    }
}

/// Returns a warning for each region with such load balancers. It has the figure of the worst one.
fn unused_warnings(requests: &Requests) -> Vec<Finding> {
    let mut by_region: BTreeMap<&RegionId, Vec<UnusedBalancer<'_>>> = BTreeMap::new();
    for (pool, regions) in &requests.regions {
        for (region, in_region) in regions {
            for (endpoint, balancer) in &in_region.balancers {
                if !balancer.has_clients && balancer.has_errors && balancer.rate.fails_clearly() {
                    let failed_ratio = balancer.rate.ratio();
                    let unused = UnusedBalancer { pool, endpoint, failed_ratio };
                    by_region.entry(region).or_default().push(unused);
                }
            }
        }
    }

    let mut warnings = Vec::new();
    for (region, mut balancers) in by_region {
        balancers.sort_by(UnusedBalancer::worst_first);
        let Some(worst) = balancers.first() else { continue };
        let up_to = if balancers.len() > 1 { "up to " } else { "" };
        let share = percent(to_percent(worst.failed_ratio));
        let listed = first_and_more(balancers.iter().map(|balancer| balancer.endpoint));

        let problem = format!(
            "region {region}: {up_to}{share} of the requests to load balancer {listed} end with server errors, but no \
             name sends clients there"
        );
        let warning = Finding::warning(WarningCode::Degraded, "errors-without-clients", problem);
        let advice = "Check that it works before it gets clients";
        warnings.push(warning.pool(worst.pool).region(region).group(region).advice(advice));
    }
    warnings
}
