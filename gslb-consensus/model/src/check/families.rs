//! Finds settings under which IPv6 clients are steered differently from IPv4 clients.

use crate::config::Config;
use crate::error::Fault;
use crate::traffic::pool::Families;
use std::collections::BTreeSet;

/// Returns a warning for each group in which one pool lacks an address family that another pool has. A lack of IPv6
/// needs none if the name then denies all AAAA queries, because its shares hold.
pub(super) fn unequal_pools(config: &Config) -> Vec<Fault> {
    let (mut seen, mut warnings) = (BTreeSet::new(), Vec::new());
    for name in config.names.values().filter(|name| !name.pools.is_empty()) {
        let policy = name.policy.as_ref().and_then(|id| config.policies.get(id));
        let denies_all = policy.is_none_or(|policy| {
            policy.keeps_families_together() && !policy.is_steered_by_location()
        });
        for group in name.pools_by_group() {
            if !seen.insert((group.clone(), denies_all)) {
                continue;
            }
            let all = config.targets_in(group.iter().copied(), None);
            for pool in group {
                let own = config.targets_in([pool], None);
                let effect = match own {
                    Families { alias: true, .. } => continue,
                    Families { v6: false, .. } if all.v6 && !denies_all => {
                        "no IPv6 endpoint: its share of AAAA queries gets NODATA, which a resolver caches for all of its \
                         clients"
                    }
                    Families { v4: false, .. } if all.v4 => {
                        "no IPv4 endpoint: it gets no A queries"
                    }
                    _ => continue,
                };
                let message = format!("unlike another pool of its group, pool {pool} has {effect}");
                warnings.push(Fault::new(format!("names[{}].pools", name.name), message));
            }
        }
    }
    warnings
}

/// Returns a note for each pool in which the first failover tier of a policy lacks IPv6, while a standby has it. Only
/// policies that steer by location get one, because the others keep the families together unless they opt out.
pub(super) fn standbys_with_ipv6(config: &Config) -> Vec<Fault> {
    let mut warnings = Vec::new();
    for (id, policies) in config.names.index().iter() {
        let Some(pool) = config.pools.get(id).filter(|pool| pool.families(None).v6) else {
            continue;
        };
        let policies = policies.iter().filter_map(|policy| config.policies.get(policy));
        for policy in policies {
            if policy.keeps_families_together() || !policy.is_steered_by_location() {
                continue;
            }
            let tiers = policy.failover().into_iter().flat_map(|failover| &failover.tiers);
            let mut tiers = tiers
                .map(|tier| tier.regions.iter().map(|region| pool.families(Some(region))).sum());
            let first = tiers.find(|has: &Families| *has != Families::default());
            if first.is_some_and(|has| !has.v6 && !has.alias) {
                let message = format!(
                    "the first tier has no IPv6 endpoint in pool {id}, so IPv6 clients get a standby while that tier \
                     is healthy; to prevent this, set families = \"together\""
                );
                warnings.push(Fault::new(format!("policies[{}]", policy.id), message));
            }
        }
    }
    warnings
}
