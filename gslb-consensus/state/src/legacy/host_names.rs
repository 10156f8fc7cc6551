//! Finds the pools whose answers depend on how the addresses behind a host name are counted.
//!
//! Before generation 15, each address counted as an endpoint for `min_healthy` and `partial_weight`, and got a rounded
//! part of the endpoint's weight. Since then, a host name counts once and keeps its whole weight in each address family.

use gslb_model::{Config, Endpoint, Policy, Pool, PoolId, Target};
use std::collections::BTreeSet;

/// Returns the pools whose answers can differ between the two ways of counting.
pub fn pools_that_count_addresses(config: &Config) -> BTreeSet<PoolId> {
    let across = config.resolved_names().into_iter().filter(|name| {
        let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
        policy.is_some_and(|policy| counts_across_regions(policy))
    });
    let within = config.pools_answered_with_addresses().into_iter();
    let within =
        within.filter(|id| config.pools.get(*id).is_some_and(|pool| counts_within_region(pool)));
    across.flat_map(|name| name.pool_ids()).chain(within).cloned().collect()
}

fn counts_across_regions(policy: &Policy) -> bool {
    policy.answers_all() || policy.failover().is_some_and(|failover| !failover.is_plain())
}

fn counts_within_region(pool: &Pool) -> bool {
    let is_alias = |endpoint: &&Endpoint| matches!(endpoint.target, Target::Alias(_));
    pool.endpoints_by_region().values().any(|endpoints| {
        endpoints.iter().any(is_alias) && (endpoints.len() > 1 || pool.min_healthy > 1)
    })
}
