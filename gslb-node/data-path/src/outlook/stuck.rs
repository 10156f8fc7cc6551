//! Finds the names whose clients stay on a region that was taken out, because no other region may serve them.

use super::{Answer, Outlook, SampleClient};
use crate::compile::pool_view::Kind;
use crate::compile::{AllDownAnswer, Group, names_by_group};
use crate::outlook::ClientClass;
use gslb_api::{StayingNames, StillGet};
use gslb_model::PoolId;
use gslb_model::{Endpoint, Pool, RegionId, SteeredName};
use gslb_state::{Dial, EndpointState, State, StateSource};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of names listed for each pool.
const LISTED_NAMES_MAX: usize = 100;

pub fn stuck_names(state: &State) -> Vec<StayingNames> {
    let is_reduced = match state.config.names.index().single_site.is_empty()
        && !state.config.pools.values().any(|it| it.expects_one())
    {
        true => state.weights.iter().any(|(_, set)| set.weight == 0),
        false => state.weights.iter().next().is_some() || !state.load_shedding.is_empty(),
    };
    if state.overrides.is_empty() && state.drills.running.is_empty() && !is_reduced {
        return Vec::new();
    }
    // Judge a drill by its full effect, also during its ramps.
    let mut state = state.clone();
    Arc::make_mut(&mut state.drills).running.values_mut().for_each(|drill| drill.keep = 0);
    let is_elected = |id: &PoolId| state.config.pools.get(id).is_some_and(|it| it.expects_one());
    let mut found: BTreeMap<_, Vec<&SteeredName>> = BTreeMap::new();
    for (group, names) in names_by_group(&state.config) {
        if names.iter().any(|it| it.single_site) || is_elected(group.pool) {
            if let Some(region) = reduced_single_site(&state, group) {
                found
                    .entry((Vec::new(), region.clone(), group.pool.clone(), StillGet::Region, true))
                    .or_default()
                    .extend(names);
            }
            continue;
        }
        let is_touched = |pool: &&Arc<Pool>| {
            pool.endpoints.iter().any(|it| taken_out(&state, pool, it).is_some())
        };
        let touched =
            group.pools(&state).filter_map(|id| state.config.pools.get(id)).find(is_touched);
        let Some(outlook) = touched.and_then(|_| Outlook::eligible(&state, group)) else {
            continue;
        };
        let mut fences: BTreeMap<_, Vec<String>> = BTreeMap::new();
        for client in SampleClient::by_fence(&outlook) {
            for key in stuck_regions(&state, &outlook, &outlook.ranks(&client)) {
                // An entry without locations already covers all clients.
                if !fences.get(&key).is_some_and(Vec::is_empty) {
                    fences
                        .entry(key)
                        .or_default()
                        .extend(client.fenced.iter().map(ToString::to_string));
                }
            }
        }
        for ((region, get), fenced) in fences {
            let pool = group.pool_in(&state, [region]);
            found
                .entry((fenced, region.clone(), pool.clone(), get, false))
                .or_default()
                .extend(&names);
        }
    }
    let line = |((fenced, region, pool, get, is_single_site), names): (_, Vec<&SteeredName>)| {
        let is_switchable = is_single_site && !is_elected(&pool);
        let switchover =
            names.first().filter(|_| is_switchable).map(|it| switchover_command(&state, it));
        let more = names.len().saturating_sub(LISTED_NAMES_MAX);
        let names = names.iter().take(LISTED_NAMES_MAX).map(|it| it.name.to_string()).collect();
        StayingNames {
            follows_leader: is_elected(&pool),
            region,
            pool,
            get,
            names,
            more,
            fenced,
            switchover,
        }
    };
    found.into_iter().map(line).collect()
}

fn switchover_command(state: &State, name: &SteeredName) -> String {
    let next = state.next_site(&name.pool).map_or("REGION", RegionId::as_str);
    let name = name.name.to_string();
    format!(
        "gslbctl switchover {} {next} --reason \"...\"",
        gslb_api::shell::quoted(name.trim_end_matches('.'))
    )
}

/// Returns the working single site of a group, if other names would leave it in whole or in part.
fn reduced_single_site<'s>(state: &'s State, group: Group<'_>) -> Option<&'s RegionId> {
    let pool = state.config.pools.get(group.pool)?;
    if pool.expects_one() {
        let leader = state.leader(pool)?;
        let is_reduced = state.region_in(pool, &leader.region).dial < Dial::WHOLE
            || state.load_shedding.contains_key(&leader.region);
        return taken_out(state, pool, leader).or(is_reduced.then_some(&leader.region));
    }
    let site = state.single_site(pool).filter(|it| !state.site(pool, it).has_failed())?;
    let usual = state.region_in(pool, site);
    let out = pool
        .endpoints
        .iter()
        .filter(|it| it.region == *site)
        .find_map(|it| taken_out(state, pool, it));
    let is_reduced = usual.dial < Dial::WHOLE || state.load_shedding.contains_key(site);
    out.filter(|_| !state.site(pool, site).is_eligible()).or(is_reduced.then_some(site))
}

fn stuck_regions<'o>(
    state: &State,
    outlook: &'o Outlook,
    ranks: &ClientClass,
) -> BTreeMap<&'o RegionId, StillGet> {
    let (answers, mut found) = (outlook.answers(ranks), BTreeMap::new());
    for answer @ Answer { kind, pools, all_down, .. } in &answers {
        let get = match (all_down, kind) {
            (Some(AllDownAnswer::Fallback), _) => continue,
            (Some(AllDownAnswer::Nodata), _) => StillGet::Nodata,
            (Some(AllDownAnswer::Servfail), _) => StillGet::Servfail,
            (_, Kind::V4) if answers.len() > 1 => StillGet::RegionV4,
            (_, Kind::V6) if answers.len() > 1 => StillGet::RegionV6,
            _ => StillGet::Region,
        };
        let mut causes =
            Vec::from_iter(answer.endpoints_in_pools().map(|(pool, endpoint, _)| (pool, endpoint)));
        if causes.is_empty() {
            let allowed = BTreeMap::from_iter(outlook.allowed(ranks));
            let is_planned = allowed.values().all(|status| !status.servable);
            let all =
                pools.iter().flat_map(|pool| pool.endpoints.iter().map(move |it| (*pool, it)));
            causes.extend(all.filter(|(_, it)| {
                (is_planned || state.health.is_up(&it.id)) && allowed.contains_key(&it.region)
            }));
        }
        // A flattened answer has one copy of an alias for each address.
        causes.dedup_by_key(|(_, it)| it.id.clone());
        for (pool, endpoint) in causes {
            let Some(region) = taken_out(state, pool, endpoint) else { continue };
            let is_served = !matches!(get, StillGet::Nodata | StillGet::Servfail);
            if is_served && has_left(state, endpoint, region) {
                continue;
            }
            if *found.entry(region).or_insert(get) != get {
                found.insert(region, StillGet::Region);
            }
        }
    }
    found
}

/// Returns whether an endpoint is an alias whose nested names have moved all its clients out of a region.
fn has_left(state: &State, alias: &Endpoint, region: &RegionId) -> bool {
    let target = |it: &Endpoint| state.steered_target(state.config.endpoint(&it.id)?.1);
    let is_out = |pool: &Pool, it: &Endpoint| {
        target(it).is_none() && taken_out(state, pool, it) == Some(region)
    };
    let mut open = Vec::from_iter(target(alias));
    let (mut seen, mut was_there) = (BTreeSet::from_iter(open.clone()), false);
    while let Some(name) = open.pop().and_then(|name| state.config.names.get(name)) {
        let group = Group::all_of(name, state.config.resolves_aliases(name)).next();
        let Some(outlook) = group.and_then(|it| Outlook::eligible(state, it)) else { return false };
        let mut pools = name.public_pools().filter_map(|id| state.config.pools.get(id));
        was_there |= pools.any(|pool| pool.endpoints.iter().any(|it| is_out(pool, it)));
        for client in SampleClient::by_fence(&outlook) {
            let answers = outlook.answers(&outlook.ranks(&client));
            for (pool, endpoint, _) in answers.iter().flat_map(Answer::endpoints_in_pools) {
                if is_out(pool, endpoint) {
                    return false;
                }
                open.extend(target(endpoint).filter(|inner| seen.insert(inner)));
            }
        }
    }
    was_there
}

/// Returns the site or region that an operator or a drill has taken out together with this endpoint.
fn taken_out<'e>(state: &State, pool: &Pool, endpoint: &'e Endpoint) -> Option<&'e RegionId> {
    let (effective, source) = state.endpoint_state(pool, endpoint);
    let is_out = |region: &&RegionId| {
        state.drills.running.values().any(|drill| drill.applies_to(&pool.id, region))
            || (effective == EndpointState::Up && state.has_runtime_weight_0(&pool.id, region))
    };
    let is_by_region = matches!(source, StateSource::RegionOverride | StateSource::PoolOverride);
    let overridden = if is_by_region { &endpoint.region } else { endpoint.physical_region() };
    endpoint.regions().find(is_out).or((effective > EndpointState::Sick).then_some(overridden))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::{state, with_override};
    use gslb_state::command::PutConfig;
    use gslb_state::{Command, Drill, Generation, OverrideKind, RuntimeWeight};
    use gslb_test_traffic::TrafficFile;

    fn pools() -> State {
        let mut file = TrafficFile::default();
        for region in ["fra", "iad", "rack"] {
            file.region(region);
        }
        file.policy("all");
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
        let (before, fra) = (pools(), "fra".parse::<RegionId>().unwrap());
        let (mut weighted, mut drilled) = (before.clone(), before.clone());
        Arc::make_mut(&mut weighted.weights)
            .put((None, fra.clone()), Some(RuntimeWeight::default()));
        Arc::make_mut(&mut drilled.drills)
            .running
            .insert(1, Drill::minimal(1, fra.clone(), None, 500));
        let out = "local Region, lone Region, nodata Nodata";
        let still_up = "local Region, lone Region, nodata Region, sorry Region";
        let old = State { generation: Generation::FIFTEENTH, ..before.clone() };
        for (state, expected) in [
            (with_override(&before, "fra", OverrideKind::Drain), out),
            (with_override(&before, "fra", OverrideKind::ForceDown), out),
            (with_override(&before, "v4-fra6", OverrideKind::Drain), ""),
            (with_override(&old, "v4-fra6", OverrideKind::Drain), "v4 RegionV6"),
            (with_override(&before, "fra", OverrideKind::ForceUp), ""),
            (with_override(&before, "iad", OverrideKind::Drain), ""),
            (weighted, &format!("{still_up}, v4 RegionV6")),
            (drilled, still_up),
        ] {
            let stuck = stuck_names(&state);
            assert!(stuck.iter().all(|it| it.region == fra));
            let lines = Vec::from_iter(stuck.iter().map(|it| format!("{} {:?}", it.pool, it.get)));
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
        let pools = Vec::from_iter(stuck_names(&drained).into_iter().map(|it| it.pool.to_string()));
        // The file declares that `to-away` is in fra, and nothing behind that alias moves.
        assert_eq!(pools, ["flat-lone", "lone", "to-away", "to-lone"]);
    }
}
