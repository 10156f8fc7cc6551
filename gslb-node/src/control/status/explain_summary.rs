//! Describes the answer of a steered name in one sentence.

use gslb_api::{
    AllDownAction, DecisionBasis, ExplainedEndpoint, ExplainedPools, ExplainedRegion, Explanation,
    StickyAssignment,
};
use gslb_model::pool::Families;
use gslb_model::{DnsName, EndpointId, Pool, Target};
use gslb_state::State;
use std::net::{IpAddr, Ipv6Addr};

/// Returns whether the pool of a decision has endpoints for a query type.
pub(super) fn has_type(state: &State, decision: &Explanation, rtype: &str) -> bool {
    let pool = state.config.pools.get(decision.pool.as_str());
    let families = pool.map(|pool| families(state, decision, pool));
    families.is_none_or(|f| match rtype {
        "A" => f.v4 || f.alias,
        "AAAA" => f.v6 || f.alias,
        "CNAME" => f.alias,
        _ => false,
    })
}

/// Returns the record types that the answers can have. For resolved aliases, the types depend on the current addresses.
fn families(state: &State, decision: &Explanation, pool: &Pool) -> Families {
    let Some(name) = state.config.names.get(&decision.steered) else { return pool.families(None) };
    let declared = state.config.families_of(name);
    let is_replaced =
        decision.fallback.is_some() || decision.all_down == Some(AllDownAction::Servfail);
    if is_replaced || !state.config.resolves_aliases(name) {
        return declared;
    }
    let known = state.with_addresses(pool).families(None);
    if known.v4 || known.v6 { Families { alias: false, ..known } } else { declared }
}

pub(super) fn summary(state: &State, decision: &Explanation, rtype: &str) -> String {
    let in_pool = summary_in_pool(state, decision, rtype);
    let Some(ExplainedPools { resolver, source, pools, .. }) = &decision.pools else {
        return in_pool;
    };
    if pools.is_empty() {
        return format!("NODATA: no entry of the name serves queries from {resolver}");
    }
    let by_source =
        source.as_ref().map(|it| format!("the source is in {it}, so ")).unwrap_or_default();
    let used = pools.iter().filter(|pool| pool.share > 0.0);
    let used = Vec::from_iter(used.map(|it| format!("{} ({:.1} %)", it.pool, it.share * 100.0)));
    match used.len() {
        1 => format!("{by_source}pool {} answers: {in_pool}", decision.pool),
        _ => {
            format!("{by_source}pools {} answer; in {}, {in_pool}", used.join(", "), decision.pool)
        }
    }
}

/// Describes why the AAAA queries of a name with IPv6 endpoints get NODATA.
fn aaaa_denial(decision: &Explanation) -> String {
    let regions = shares(&decision.regions);
    let place = if regions.is_empty() { "the fallback" } else { &regions };
    let reason = if has_unused_ipv6(decision) {
        "but not every region with a share has a healthy IPv6 endpoint"
    } else {
        "where no IPv6 endpoint is healthy"
    };
    format!("NODATA: this client is steered to {place}, {reason}")
}

/// Returns whether a region with a share has an IPv6 endpoint that is up.
fn has_unused_ipv6(decision: &Explanation) -> bool {
    let regions = decision.regions.iter().filter(|region| region.share > 0.0);
    let mut endpoints = regions.flat_map(|region| &region.endpoints);
    endpoints.any(|endpoint| endpoint.state == "up" && endpoint.target.parse::<Ipv6Addr>().is_ok())
}

fn summary_in_pool(state: &State, decision: &Explanation, rtype: &str) -> String {
    let pool = state.config.pools.get(decision.pool.as_str());
    if !has_type(state, decision, rtype) {
        let pool = &decision.pool;
        return match rtype {
            "A" => format!("NODATA: no endpoint of pool {pool} has an IPv4 address"),
            "AAAA" => format!("NODATA: no endpoint of pool {pool} has an IPv6 address"),
            _ => format!("NODATA: pool {pool} has no such endpoint, so there is no {rtype}"),
        };
    }
    if decision.denies_aaaa {
        return aaaa_denial(decision);
    }
    if let Some(fence) = decision.fence.as_ref().filter(|fence| fence.lacks_type) {
        return format!(
            "a fence restricts this client to {}, where no {rtype} address is known: this client gets SERVFAIL",
            fence.regions.join(", ")
        );
    }
    let regions = match &decision.sticky {
        Some(StickyAssignment { region, endpoint, target, .. }) => {
            format!("{region}, endpoint {endpoint} ({target})")
        }
        None => combined(state, decision, rtype).unwrap_or_else(|| shares(&decision.regions)),
    };
    let by_fence = fence_reason(decision);
    let host = pool.and_then(|pool| unresolved_host(state, &decision.steered, pool));
    let reason = match (host, &by_fence) {
        (Some(host), _) => format!("no address of {host} is known"),
        (None, Some(reason)) => reason.clone(),
        (None, None) => format!("no region of pool {} is up", decision.pool),
    };
    if let Some(text) = fallback_summary(decision, &reason) {
        return text;
    }
    let is_all_down = matches!(decision.basis, DecisionBasis::AllSick | DecisionBasis::AllOut);
    if by_fence.is_some() || (is_all_down && decision.sticky.is_some()) {
        return format!("{reason}: this client is still sent to {regions}");
    }
    match decision.basis {
        _ if decision.all_down == Some(AllDownAction::LastGood) => {
            format!(
                "all endpoints are down: this client gets the endpoints of {regions} that were up last"
            )
        }
        DecisionBasis::Up if let Some(id) = forced_failure(state, decision) => {
            format!(
                "this client is sent to {regions}, where {id} fails its health checks but is forced up"
            )
        }
        DecisionBasis::Up => format!("this client is sent to {regions}"),
        DecisionBasis::AllSick
            if state.config.pools.get(decision.pool.as_str()).is_some_and(|pool| {
                state.regions_in(pool).values().any(|it| it.up > 0 && !it.is_up())
            }) =>
        {
            format!("no region meets `min_healthy`: this client is still sent to {regions}")
        }
        DecisionBasis::AllSick => format!(
            "all endpoints are down: this client gets those of {regions} that no operator has drained or forced down"
        ),
        _ => format!(
            "operators have taken out all endpoints: this client gets all endpoints of {regions}"
        ),
    }
}

/// Returns a failed endpoint that the client gets because of `force up`.
fn forced_failure<'s>(state: &'s State, decision: &Explanation) -> Option<&'s EndpointId> {
    let chosen = decision.regions.iter().filter(|region| region.share > 0.0);
    let given = chosen.flat_map(|region| &region.endpoints).filter(|it| it.given);
    let mut given = given.filter_map(|it| state.config.endpoint(&it.id.parse().ok()?));
    given
        .find(|(pool, it)| state.is_forced_up(pool, it) && !state.health.is_up(&it.id))
        .map(|(_, it)| &it.id)
}

/// Lists the regions in the answer of a policy with the filter `all`, which is not split by weight. Returns `None` for
/// other policies, and for an answer without endpoints.
fn combined(state: &State, decision: &Explanation, rtype: &str) -> Option<String> {
    let policy = state.config.policies.get(decision.policy.as_ref()?.as_str())?;
    if !policy.answers_all() {
        return None;
    }

    let is_in_answer = |endpoint: &ExplainedEndpoint| match endpoint.target.parse::<IpAddr>() {
        Ok(address) => endpoint.given && address.is_ipv6() == (rtype == "AAAA"),
        Err(_) => endpoint.given,
    };
    let chosen = decision.regions.iter().filter(|region| region.share > 0.0);
    let given = chosen.filter(|region| region.endpoints.iter().any(is_in_answer));
    let ids: Vec<&str> = given.map(|region| region.id.as_str()).collect();
    match ids[..] {
        [] => None,
        [id] => Some(id.to_owned()),
        _ => Some(format!("{} (tied regions share one answer)", ids.join(", "))),
    }
}

fn shares(regions: &[ExplainedRegion]) -> String {
    let mut shares: Vec<_> = regions.iter().filter(|r| r.share > 0.0).collect();
    shares.sort_by(|a, b| b.share.total_cmp(&a.share));
    let share = |r: &&ExplainedRegion| match r.share {
        whole if whole >= 1.0 => r.id.clone(),
        part => format!("{} ({:.1} %)", r.id, part * 100.0),
    };
    shares.iter().map(share).collect::<Vec<_>>().join(", ")
}

/// Returns the first host name of a pool whose endpoints are all unresolved host names. Returns `None` if any endpoint
/// has an address, or if the answers for `name` do not use resolved addresses.
fn unresolved_host(state: &State, name: &DnsName, pool: &Pool) -> Option<DnsName> {
    if !state.config.resolves_aliases(state.config.names.get(name)?) {
        return None;
    }
    let resolved = state.with_addresses(pool);
    let Target::Alias(first) = &resolved.endpoints.first()?.target else { return None };
    resolved.endpoints.iter().all(|it| matches!(it.target, Target::Alias(_))).then(|| first.clone())
}

/// Describes the answer for a client that is not routed to any region of the pool. Returns `None` if the client does
/// get a region.
fn fallback_summary(decision: &Explanation, reason: &str) -> Option<String> {
    let answer = match (decision.all_down.as_ref()?, &decision.fallback) {
        (AllDownAction::Nodata, _) => "NODATA".to_owned(),
        (AllDownAction::Servfail, _) => "SERVFAIL".to_owned(),
        (_, Some(fallback)) => match &fallback.pool {
            Some(pool) => {
                format!("the fallback pool {pool}, regions {}", shares(&fallback.regions))
            }
            None => format!("the fallback {}", fallback.addresses.join(", ")),
        },
        _ => return None,
    };
    Some(format!("{reason}: this client gets {answer}"))
}

/// Returns the reason why a fence leaves the client without a region that is up. Returns `None` if the client has such
/// a region, or if the client's answer is due to an outage of the whole pool.
fn fence_reason(decision: &Explanation) -> Option<String> {
    let (allowed, pool) = (&decision.fence.as_ref()?.regions, &decision.pool);
    if allowed.is_empty() {
        return Some(format!("a fence excludes this client from every region of pool {pool}"));
    }
    let is_normal = decision.all_down.is_none() && decision.basis == DecisionBasis::Up;
    (!is_normal && decision.regions.iter().any(|region| region.up)).then(|| {
        let state = if allowed.len() == 1 { "which is not up" } else { "none of which is up" };
        format!("a fence restricts this client to {}, {state}", allowed.join(", "))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::live::test_node::as_served;
    use crate::control::live::test_node::declared;
    use geo::PlaceTable;
    use gslb_data_path::compile::explain::{Asker, Lookup, explain};
    use gslb_data_path::compile::pool_view::Kind;
    use gslb_test_traffic::TrafficFile;
    use std::sync::Arc;

    fn traffic_file() -> String {
        let mut file = TrafficFile::default();
        file.zone("a.example")
            .records("@ 60 SOA ns1 host 1 2 3 4 5\n@ 60 NS ns1\nns1 60 A 192.0.2.53");
        file.region("fra").weight(1);
        file.region("iad").weight(3);
        file.pool("web");
        file.endpoint("f1", "fra").alias("lb.example.net");
        file.endpoint("i1", "iad").address("192.0.2.2");
        file.policy("p");
        file.filter("all");
        file.name("www.a.example", "web").policy("p");
        file.finish()
    }

    /// Returns the summary for a query type, while the host name has this address.
    fn summary_with(address: &str, kind: Kind, rtype: &str) -> String {
        let (mut state, addresses) = (declared(&traffic_file()), vec![address.parse().unwrap()]);
        Arc::make_mut(&mut state.hosts).insert("lb.example.net".parse().unwrap(), addresses);
        let (geoip, name) = (Arc::new(PlaceTable::empty()), "www.a.example".parse().unwrap());
        let client = Asker::Source("10.0.0.1".parse().unwrap());
        let decision =
            explain(&as_served(&state), &geoip, &name, client, kind, Lookup::Table(&[])).unwrap();
        summary(&state, &decision, rtype)
    }

    #[test]
    fn family_that_no_host_name_provides_is_nodata() {
        let aaaa = |address| summary_with(address, Kind::V6, "AAAA");
        assert_eq!(aaaa("192.0.2.1"), "NODATA: no endpoint of pool web has an IPv6 address");
        assert_eq!(aaaa("2001:db8::1"), "this client is sent to fra");
    }

    #[test]
    fn combined_regions_have_no_shares() {
        let expected = "this client is sent to fra, iad (tied regions share one answer)";
        assert_eq!(summary_with("192.0.2.1", Kind::V4, "A"), expected);
    }
}
