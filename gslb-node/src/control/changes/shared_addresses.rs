//! Warns about addresses that several regions share, such as the anycast addresses of cloud load balancers. DNS cannot
//! move the clients of such an address from one region to another.

use super::weights_and_overrides::region_and_pool;
use crate::context::finding::Finding;
use gslb_model::{Config, PoolId, RegionId, Target};
use gslb_state::command::SetWeight;
use gslb_state::{Command, OverrideKind, State};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;

/// Returns notes for a command that reduces a region's traffic. There is one note for each address that the region
/// shares with other regions, because such an address keeps routing clients to the region.
pub(crate) fn shared_notes(state: &State, command: &Command) -> Vec<Finding> {
    let reduced = match command {
        Command::SetOverride(set) if set.kind != OverrideKind::ForceUp => {
            region_and_pool(&set.target)
        }
        Command::SetWeight(set) if set.app.is_none() && is_lower(state, set) => {
            Some((&set.region, set.pool.as_ref()))
        }
        _ => None,
    };
    let Some((region, pool)) = reduced else { return Vec::new() };
    let note = |(address, others): (IpAddr, BTreeSet<&RegionId>)| {
        let others = others.into_iter().map(RegionId::as_str).collect::<Vec<_>>().join(", ");
        let problem = format!("{address} also belongs to {others}: DNS cannot move its clients");
        let advice = format!(
            "To move them, withdraw its route at {region}, in the router or load balancer that announces it"
        );
        Finding::reply(problem).advice(advice)
    };
    shared_addresses(&state.config, region, pool).into_iter().map(note).collect()
}

fn is_lower(state: &State, set: &SetWeight) -> bool {
    let declared = state.config.regions.get(&set.region).map(|region| region.weight);
    set.weight < declared && set.weight.is_some()
}

fn shared_addresses<'c>(
    config: &'c Config,
    region: &RegionId,
    pool: Option<&PoolId>,
) -> BTreeMap<IpAddr, BTreeSet<&'c RegionId>> {
    let address = |target: &Target| match target {
        Target::Address(ip) => Some(*ip),
        _ => None,
    };
    let own =
        config.endpoints().filter(|(candidate, _)| pool.is_none_or(|pool| *pool == candidate.id));
    let own = own.filter(|(_, endpoint)| endpoint.is_in(region));
    let own: BTreeSet<IpAddr> = own.filter_map(|(_, endpoint)| address(&endpoint.target)).collect();
    let mut shared = BTreeMap::<IpAddr, BTreeSet<&RegionId>>::new();
    for (_, endpoint) in config.endpoints().filter(|(_, endpoint)| !endpoint.is_in(region)) {
        if let Some(ip) = address(&endpoint.target).filter(|ip| own.contains(ip)) {
            shared.entry(ip).or_default().insert(endpoint.physical_region());
        }
    }
    shared
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::{declared, set_weight};
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn shared_address_noted_when_weight_is_lowered() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        file.pool("web");
        file.endpoint("a", "fra").address("192.0.2.1");
        file.endpoint("b", "iad").address("192.0.2.1");
        file.endpoint("c", "iad").address("192.0.2.2");
        let state = declared(&file.finish());
        let notes = shared_notes(&state, &set_weight("iad", 0));
        assert!(
            notes.len() == 1 && notes[0].problem.starts_with("192.0.2.1 also belongs to fra:"),
            "{notes:?}"
        );
        assert_eq!(shared_notes(&state, &set_weight("fra", 0)).len(), 1);
    }
}
