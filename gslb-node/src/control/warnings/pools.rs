//! Regions that are up and have no healthy endpoint for one address family.

use gslb_model::{Endpoint, Pool, RegionId, Target};
use gslb_state::{EndpointState, State};

/// Regions that are up in a pool while all of their IPv4 or all of their IPv6 endpoints are not: who asks for that
/// family is led to others.
pub(crate) fn family_warnings(state: &State) -> Vec<String> {
    let pools = state.config.pools.values();
    pools.flat_map(|pool| of_pool(state, pool)).collect()
}

fn of_pool(state: &State, pool: &Pool) -> Vec<String> {
    let is_up = |endpoint: &Endpoint| state.endpoint_state(pool, endpoint).0 == EndpointState::Up;
    let up: Vec<&RegionId> = state
        .regions_in(pool)
        .into_iter()
        .filter(|(_, region)| region.is_up())
        .map(|(id, _)| id)
        .collect();
    let mut told = Vec::new();
    for (family, rtype, is_v4) in [("IPv4", "A", true), ("IPv6", "AAAA", false)] {
        let (served, lacking): (Vec<&RegionId>, Vec<&RegionId>) =
            up.iter().copied().partition(|region| endpoints(pool, region, is_v4).any(is_up));
        let instead = match served.is_empty() {
            true => "still contain these endpoints, because no other region has one that is up",
            false => "use other regions",
        };
        // One that declares none is not expected to serve it.
        for region in lacking {
            if endpoints(pool, region, is_v4).next().is_none() {
                continue;
            }
            told.push(format!(
                "region {region} of pool {} has no {family} endpoint that is up: {rtype} answers {instead}",
                pool.id
            ));
        }
    }
    told
}

fn endpoints<'p>(
    pool: &'p Pool,
    region: &'p RegionId,
    is_v4: bool,
) -> impl Iterator<Item = &'p Endpoint> {
    let is_of_it = move |endpoint: &&Endpoint| match endpoint.target {
        Target::Address(address) => address.is_ipv4() == is_v4 && endpoint.region == *region,
        Target::Alias(_) => false,
    };
    pool.endpoints.iter().filter(is_of_it)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::tests::test_node::declared;
    use gslb_state::Health;
    use std::sync::Arc;

    #[test]
    fn a_family_that_is_down_in_a_region_that_is_up_is_told() {
        let text = "[[regions]]\nid = \"fra\"\n[[monitors]]\nid = \"m\"\nkind = \"icmp\"\n[[pools]]\nid = \"web\"\n\
                    monitor = \"m\"\nendpoints = [\n{ id = \"a\", region = \"fra\", address = \"192.0.2.1\" },\n\
                    { id = \"b\", region = \"fra\", address = \"2001:db8::1\" },\n]\n";
        let mut state = declared(text);
        assert_eq!(family_warnings(&state), Vec::<String>::new());
        let fall = |state: &mut State, id: &str| {
            let down = Health { up: false, since_ms: 1 };
            Arc::make_mut(&mut state.health).agreed.insert(id.parse().unwrap(), down);
        };
        fall(&mut state, "b");
        let told = family_warnings(&state);
        assert!(told.len() == 1 && told[0].contains("no IPv6 endpoint that is up"), "{told:?}");
        fall(&mut state, "a");
        assert_eq!(family_warnings(&state), Vec::<String>::new(), "the region is down");
    }
}
