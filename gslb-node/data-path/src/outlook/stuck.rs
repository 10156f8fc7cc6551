//! Finds the names whose clients stay on a region that was taken out, because no other region may serve them.

use super::{Answer, ClientClass, Outlook, SampleClient};
use crate::compile::pool_view::Kind;
use crate::compile::{AllDownAnswer, Group, names_by_group};
use gslb_api::{StayingNames, StillGet};
use gslb_model::{DnsName, Endpoint, Pool, PoolId, RegionId, SteeredName};
use gslb_state::{Dial, EndpointState, ServedState, State, StateSource};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of names listed for each pool.
const LISTED_NAMES_MAX: usize = 100;

/// The situation that the names in one entry of the report share. The order of the fields sorts the report.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Stay {
    /// The locations whose clients a fence keeps in the region. Empty if all clients stay.
    fenced: Vec<String>,
    region: RegionId,
    pool: PoolId,
    get: StillGet,
    /// Whether the names answer from one site by design, because of `single_site` or `expect = "one"`.
    is_single_site: bool,
}

/// Returns the names whose clients cannot leave a region that was taken out, grouped by region, pool and answer. A
/// drill counts with its full effect. A name with `single_site` or an election is also listed if a weight or load
/// shedding only reduces its site.
pub fn stuck_names(state: &ServedState) -> Vec<StayingNames> {
    if !has_reducing_setting(state) {
        return Vec::new();
    }

    // Judge a drill by its full effect, also during its ramps.
    let mut state = State::clone(state);
    for drill in Arc::make_mut(&mut state.drills).running.values_mut() {
        drill.keep = 0;
    }

    let mut found: BTreeMap<Stay, Vec<&SteeredName>> = BTreeMap::new();
    for (group, names) in names_by_group(&state.config) {
        let is_single_site =
            names.iter().any(|name| name.single_site) || follows_leader(&state, group.pool);
        let stays = if is_single_site {
            Vec::from_iter(stay_at_single_site(&state, group))
        } else {
            stays_without_alternative(&state, group)
        };
        for stay in stays {
            found.entry(stay).or_default().extend(&names);
        }
    }
    found.into_iter().map(|(stay, names)| describe(&state, stay, &names)).collect()
}

/// Returns whether any runtime setting exists that can make a name stuck.
fn has_reducing_setting(state: &State) -> bool {
    if !state.overrides.is_empty() || !state.drills.running.is_empty() {
        return true;
    }

    // A single site is also reported if it should lose only a part of its clients.
    let has_single_sites = !state.config.names.index().single_site.is_empty()
        || state.config.pools.values().any(|pool| pool.expects_one());
    if has_single_sites {
        state.weights.iter().next().is_some() || !state.load_shedding.is_empty()
    } else {
        state.weights.iter().any(|(_, setting)| setting.weight == 0)
    }
}

/// Returns whether a pool answers only with its elected leader.
fn follows_leader(state: &State, pool: &PoolId) -> bool {
    state.config.pools.get(pool).is_some_and(|pool| pool.expects_one())
}

/// Builds one entry of the report.
fn describe(state: &State, stay: Stay, names: &[&SteeredName]) -> StayingNames {
    let follows_leader = follows_leader(state, &stay.pool);
    let switchover = if stay.is_single_site && !follows_leader {
        names.first().map(|name| switchover_command(state, name))
    } else {
        None
    };
    StayingNames {
        region: stay.region,
        pool: stay.pool,
        get: stay.get,
        names: names.iter().take(LISTED_NAMES_MAX).map(|name| name.name.to_string()).collect(),
        more: names.len().saturating_sub(LISTED_NAMES_MAX),
        fenced: stay.fenced,
        switchover,
        follows_leader,
    }
}

/// Returns the command that switches a name with `single_site` to its next site.
fn switchover_command(state: &State, name: &SteeredName) -> String {
    let next = state.next_site(&name.pool).map_or("REGION", RegionId::as_str);
    let name = name.name.to_string();
    let quoted_name = gslb_api::shell::quoted(name.trim_end_matches('.'));
    format!("gslbctl switchover {quoted_name} {next} --reason \"...\"")
}

/// Returns the stay of a group at its single site, if other names would leave that site in whole or in part.
fn stay_at_single_site(state: &State, group: Group<'_>) -> Option<Stay> {
    let pool = state.config.pools.get(group.pool)?;
    let region = if pool.expects_one() {
        reduced_region_of_leader(state, pool)?
    } else {
        reduced_single_site(state, pool)?
    };
    Some(Stay {
        fenced: Vec::new(),
        region: region.clone(),
        pool: group.pool.clone(),
        get: StillGet::Region,
        is_single_site: true,
    })
}

/// Returns the site or region of a pool's leader, if it is taken out or turned down.
fn reduced_region_of_leader<'s>(state: &State, pool: &'s Pool) -> Option<&'s RegionId> {
    let leader = state.leader(pool)?;
    if let Some(region) = taken_out(state, pool, leader) {
        return Some(region);
    }
    is_turned_down(state, pool, &leader.region).then_some(&leader.region)
}

/// Returns the single site of a pool, if it works but is taken out or turned down.
fn reduced_single_site<'s>(state: &'s State, pool: &'s Pool) -> Option<&'s RegionId> {
    let site = state.single_site(pool)?;
    if state.site(pool, site).has_failed() {
        return None;
    }

    // An endpoint that is taken out does not count while the site as a whole stays eligible.
    let mut endpoints = pool.endpoints.iter().filter(|endpoint| endpoint.region == *site);
    if let Some(region) = endpoints.find_map(|endpoint| taken_out(state, pool, endpoint))
        && !state.site(pool, site).is_eligible()
    {
        return Some(region);
    }
    is_turned_down(state, pool, site).then_some(site)
}

/// Returns whether a runtime weight or load shedding reduces the traffic of a region.
fn is_turned_down(state: &State, pool: &Pool, region: &RegionId) -> bool {
    state.region_in(pool, region).dial < Dial::WHOLE || state.load_shedding.contains_key(region)
}

/// Returns the stays of a group whose clients would move if another region could serve them.
fn stays_without_alternative(state: &State, group: Group<'_>) -> Vec<Stay> {
    let mut pools = group.pools(state).filter_map(|id| state.config.pools.get(id));
    if !pools.any(|pool| has_endpoint_taken_out(state, pool)) {
        return Vec::new();
    }
    let Some(outlook) = Outlook::eligible(state, group) else { return Vec::new() };

    let mut locations: BTreeMap<(&RegionId, StillGet), Vec<String>> = BTreeMap::new();
    for client in SampleClient::by_fence(&outlook) {
        for key in stuck_regions(state, &outlook, &outlook.ranks(&client)) {
            // An entry without locations already covers all clients.
            if locations.get(&key).is_some_and(Vec::is_empty) {
                continue;
            }
            locations.entry(key).or_default().extend(client.fenced.iter().map(ToString::to_string));
        }
    }

    let mut stays = Vec::new();
    for ((region, get), fenced) in locations {
        let pool = group.pool_in(state, [region]).clone();
        stays.push(Stay { fenced, region: region.clone(), pool, get, is_single_site: false });
    }
    stays
}

fn has_endpoint_taken_out(state: &State, pool: &Pool) -> bool {
    pool.endpoints.iter().any(|endpoint| taken_out(state, pool, endpoint).is_some())
}

/// Returns the regions that were taken out but that a class cannot leave, each with the answer that the class gets. A
/// class that gets the fallback has left, but one that gets NODATA or SERVFAIL is stuck.
fn stuck_regions<'o>(
    state: &State,
    outlook: &'o Outlook,
    class: &ClientClass,
) -> BTreeMap<&'o RegionId, StillGet> {
    let answers = outlook.answers(class);
    let mut found = BTreeMap::new();
    for answer in &answers {
        let get = match (answer.all_down, answer.kind) {
            (Some(AllDownAnswer::Fallback), _) => continue,
            (Some(AllDownAnswer::Nodata), _) => StillGet::Nodata,
            (Some(AllDownAnswer::Servfail), _) => StillGet::Servfail,
            (_, Kind::V4) if answers.len() > 1 => StillGet::RegionV4,
            (_, Kind::V6) if answers.len() > 1 => StillGet::RegionV6,
            _ => StillGet::Region,
        };
        let is_served = !matches!(get, StillGet::Nodata | StillGet::Servfail);

        for (pool, endpoint) in deciding_endpoints(state, outlook, class, answer) {
            let Some(region) = taken_out(state, pool, endpoint) else { continue };
            if is_served && has_left(state, endpoint, region) {
                continue;
            }

            // If the clients stay with more than one kind of answer, report the region as a whole.
            let reported = found.entry(region).or_insert(get);
            if *reported != get {
                *reported = StillGet::Region;
            }
        }
    }
    found
}

/// Returns the endpoints in an answer, or the endpoints whose absence leaves the answer empty.
fn deciding_endpoints<'o>(
    state: &State,
    outlook: &Outlook,
    class: &ClientClass,
    answer: &Answer<'o>,
) -> Vec<(&'o Pool, &'o Endpoint)> {
    let mut endpoints: Vec<(&Pool, &Endpoint)> =
        answer.endpoints_in_pools().map(|(pool, endpoint, _)| (pool, endpoint)).collect();

    if endpoints.is_empty() {
        // A failed endpoint would be missing anyway, so it counts only if all allowed regions are out of service.
        let allowed = BTreeMap::from_iter(outlook.allowed(class));
        let is_all_out = allowed.values().all(|status| !status.servable);
        for &pool in &answer.pools {
            for endpoint in &pool.endpoints {
                let counts = is_all_out || state.health.is_up(&endpoint.id);
                if counts && allowed.contains_key(&endpoint.region) {
                    endpoints.push((pool, endpoint));
                }
            }
        }
    }

    // A flattened answer has one copy of an alias for each address.
    endpoints.dedup_by_key(|(_, endpoint)| endpoint.id.clone());
    endpoints
}

/// Returns whether an endpoint is an alias whose nested names have moved all its clients out of a region.
fn has_left(state: &State, alias: &Endpoint, region: &RegionId) -> bool {
    let Some(first) = nested_name(state, alias) else { return false };
    let mut pending = vec![first];
    let mut seen = BTreeSet::from([first]);

    // Clients can only have left if some nested name has a server in the region.
    let mut was_there = false;
    while let Some(next) = pending.pop() {
        let Some(name) = state.config.names.get(next) else { break };
        let is_resolved = state.config.resolves_aliases(name);
        let Some(group) = Group::all_of(name, is_resolved).next() else { return false };
        let Some(outlook) = Outlook::eligible(state, group) else { return false };

        let mut pools = name.public_pools().filter_map(|id| state.config.pools.get(id));
        was_there |= pools.any(|pool| {
            pool.endpoints.iter().any(|endpoint| is_server_out(state, pool, endpoint, region))
        });

        for client in SampleClient::by_fence(&outlook) {
            let answers = outlook.answers(&outlook.ranks(&client));
            for (pool, endpoint, _) in answers.iter().flat_map(Answer::endpoints_in_pools) {
                if is_server_out(state, pool, endpoint, region) {
                    return false;
                }
                if let Some(inner) = nested_name(state, endpoint)
                    && seen.insert(inner)
                {
                    pending.push(inner);
                }
            }
        }
    }
    was_there
}

/// Returns the steered name behind an endpoint, or `None` if the endpoint is no alias to a steered name.
fn nested_name<'s>(state: &'s State, endpoint: &Endpoint) -> Option<&'s DnsName> {
    // In a flattened answer, the endpoint is a copy with an address. Only the declared endpoint has the alias.
    let (_, declared) = state.config.endpoint(&endpoint.id)?;
    state.steered_target(declared)
}

/// Returns whether an endpoint was taken out with `region`, and is no alias to a steered name.
fn is_server_out(state: &State, pool: &Pool, endpoint: &Endpoint, region: &RegionId) -> bool {
    nested_name(state, endpoint).is_none() && taken_out(state, pool, endpoint) == Some(region)
}

/// Returns the site or region that an operator or a drill has taken out together with this endpoint, or `None` if it is
/// in service. A drill counts at any step, and the runtime weight 0 counts if the endpoint is up. For an override of
/// the endpoint alone, returns its physical region.
fn taken_out<'e>(state: &State, pool: &Pool, endpoint: &'e Endpoint) -> Option<&'e RegionId> {
    let (effective, source) = state.endpoint_state(pool, endpoint);

    for region in endpoint.regions() {
        let is_drilled =
            state.drills.running.values().any(|drill| drill.applies_to(&pool.id, region));
        if is_drilled
            || (effective == EndpointState::Up && state.has_runtime_weight_0(&pool.id, region))
        {
            return Some(region);
        }
    }

    // What remains is an override, or the weight 0 of the endpoint's site, which makes the endpoint `Drained`.
    if effective <= EndpointState::Sick {
        return None;
    }
    match source {
        StateSource::RegionOverride | StateSource::PoolOverride => Some(&endpoint.region),
        _ => Some(endpoint.physical_region()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{as_served, state, with_override};
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Drill, Generation, OverrideKind, RuntimeWeight};
    use gslb_test_traffic::TrafficFile;

    fn pools() -> State {
        let mut file = TrafficFile::default();
        for region in ["fra", "iad", "rack"] {
            file.region(region);
        }
        file.policy("all").string("families", "separate");
        file.policy("nodata").string("all_down", "nodata");
        file.policy("sorry").string("all_down", "fallback").strings("fallback", ["192.0.2.9"]);
        for (pool, policy, endpoints) in [
            ("web", "all", "fra4 fra6 iad4 iad6"),
            ("v4", "all", "fra4 fra6 iad4"),
            ("lone", "all", "fra4 fra6"),
            ("local", "all", "rack4"),
            ("nodata", "nodata", "fra4"),
            ("sorry", "sorry", "fra4"),
        ] {
            file.name(format!("{pool}.g.example"), pool).policy(policy);
            file.pool(pool);
            for (id, n) in endpoints.split(' ').zip(1..) {
                let (region, family) = id.split_at(id.len() - 1);
                let network = if family == "4" { "192.0.2." } else { "2001:db8::" };
                let table =
                    file.endpoint(format!("{pool}-{id}"), region).address(format!("{network}{n}"));
                if region == "rack" {
                    table.string("site", "fra");
                }
            }
        }
        State { generation: Generation::NEWEST, ..state(&file.finish()) }
    }

    #[test]
    fn names_are_stuck_without_another_region() {
        let before = pools();
        let fra: RegionId = "fra".parse().unwrap();
        let mut weighted = before.clone();
        let mut drilled = before.clone();
        Arc::make_mut(&mut weighted.weights)
            .put((None, fra.clone()), Some(RuntimeWeight::default()));
        Arc::make_mut(&mut drilled.drills)
            .running
            .insert(1, Drill::minimal(1, fra.clone(), None, 500));
        let out = "local Region, lone Region, nodata Nodata";
        let still_up = "local Region, lone Region, nodata Region, sorry Region";
        for (state, expected) in [
            (with_override(&before, "fra", OverrideKind::Drain), out),
            (with_override(&before, "fra", OverrideKind::ForceDown), out),
            (with_override(&before, "v4-fra6", OverrideKind::Drain), ""),
            (with_override(&before, "fra", OverrideKind::ForceUp), ""),
            (with_override(&before, "iad", OverrideKind::Drain), ""),
            (weighted, &format!("{still_up}, v4 RegionV6")),
            (drilled, still_up),
        ] {
            let stuck = stuck_names(&as_served(&state));
            assert!(stuck.iter().all(|entry| entry.region == fra));
            let lines =
                Vec::from_iter(stuck.iter().map(|entry| format!("{} {:?}", entry.pool, entry.get)));
            assert_eq!(lines.join(", "), expected);
        }
    }

    #[test]
    fn alias_is_stuck_only_while_its_nested_name_stays() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.region("iad");
        for (pool, regions) in [("both", "fra iad"), ("lone", "fra"), ("away", "iad")] {
            file.name(format!("{pool}.g.example"), pool);
            file.pool(pool);
            for (region, n) in regions.split(' ').zip(1..) {
                file.endpoint(format!("{pool}-{region}"), region).address(format!("192.0.2.{n}"));
            }
        }
        for pool in ["to-both", "to-to-both", "flat-both", "to-lone", "flat-lone", "to-away"] {
            let (kind, inner) = pool.split_once('-').unwrap();
            file.name(format!("{pool}.g.example"), pool);
            file.pool(pool).value("flatten", (kind == "flat").to_string());
            file.endpoint(format!("{pool}-1"), "fra").string("alias", format!("{inner}.g.example"));
        }
        let put = Command::PutConfig(PutConfig::new(state(&file.finish()).config));
        let before = State { generation: Generation::NEWEST, ..State::default() };
        let drained = with_override(&before.dry_run(put).unwrap(), "fra", OverrideKind::Drain);
        let pools = Vec::from_iter(
            stuck_names(&as_served(&drained)).into_iter().map(|entry| entry.pool.to_string()),
        );
        // The file declares that `to-away` is in fra, and nothing behind that alias moves.
        assert_eq!(pools, ["flat-lone", "lone", "to-away", "to-lone"]);
    }
}
