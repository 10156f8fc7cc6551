//! Warnings about pools that lack an address family, a region or a failover tier, or that await a failback.

use crate::context::finding::Finding;
use crate::context::text::{failback_arguments, format_span, linked_remark};
use crate::control::status::affected_names::format_names;
use crate::dns::cluster_servfail::is_fenced;
use crate::health::active_sites;
use crate::outcomes::names::Outcomes;
use gslb_api::AddressFamily;
use gslb_data_path::compile::pool_view::{Kind, PoolView};
use gslb_data_path::outlook::shortage::{
    BypassedPool, ShortTier, all_down_names, bypassed_pools, short_tiers,
};
use gslb_data_path::steer::Serving;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::{DnsName, Endpoint, Pool, PoolId, RegionId, SteeredName};
use gslb_state::{Feature, ServedState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns one warning for all names that have lost IPv4, and one for those that have lost IPv6. A warning follows for
/// each other region that is up in a pool, but has no endpoint up in one address family.
pub(crate) fn family_warnings(state: &State, outcomes: &Outcomes) -> Vec<String> {
    let mut warnings = Vec::new();
    let mut reported: BTreeMap<&PoolId, Vec<Kind>> = BTreeMap::new();
    for (family, kind, effect) in [
        (AddressFamily::Ipv4, Kind::V4, "clients without IPv6 cannot reach the service"),
        (AddressFamily::Ipv6, Kind::V6, "clients can use only IPv4"),
    ] {
        let lost = outcomes.lost_families().filter(|(_, lost)| **lost == family);
        let names: Vec<&DnsName> = lost.map(|(name, _)| name).collect();
        if names.is_empty() {
            continue;
        }
        let listed = format_names(&names);
        warnings.push(format!("no {} address of {listed} works: {effect}", family.label()));

        let steered = names.iter().filter_map(|name| state.config.names.get(*name));
        for pool in steered.flat_map(|name| name.pool_ids()) {
            reported.entry(pool).or_default().push(kind);
        }
    }

    let has_fence = |name: &&Arc<SteeredName>| is_fenced(state, name);
    let fenced: BTreeSet<&PoolId> =
        state.config.names.values().filter(has_fence).flat_map(|name| name.pool_ids()).collect();
    for pool in state.config.pools.values() {
        let reported = reported.get(&pool.id).map(Vec::as_slice).unwrap_or_default();
        warnings.extend(pool_family_warnings(state, pool, fenced.contains(&pool.id), reported));
    }
    warnings
}

/// `reported` has the families whose loss is already reported for a name of the pool.
fn pool_family_warnings(
    state: &State,
    pool: &Arc<Pool>,
    has_fence: bool,
    reported: &[Kind],
) -> Vec<String> {
    // The addresses behind a host name count for their families if the nodes probe them individually.
    let has_addresses = |endpoint: &Endpoint| {
        state.address_health.contains_key(&endpoint.id)
            || state.excluded_addresses.contains_key(&endpoint.id)
    };
    let view = PoolView::with_resolution(state, pool, pool.endpoints.iter().any(has_addresses));
    let mut policies = state.config.names.index().for_pool(&pool.id);
    let follows_ipv4 = view.denies_failed_ipv6
        && policies
            .any(|id| state.config.policies.get(id).is_some_and(|it| it.keeps_families_together()));
    let mut warnings = Vec::new();
    for (family, rtype, kind) in [("IPv4", "A", Kind::V4), ("IPv6", "AAAA", Kind::V6)] {
        let Some(Serving { healthy, up, .. }) = view.serving(kind) else { continue };
        if healthy.is_empty() && reported.contains(&kind) {
            continue;
        }
        let instead = match healthy.is_empty() {
            _ if state.is_single_site(&pool.id) => {
                "of names with single_site use only the active site"
            }
            true => "use another pool or the fallback, where the name has one that works",
            false if follows_ipv4 && kind == Kind::V6 => {
                "are empty (NODATA) where they stay in the failover tier of A answers"
            }
            false if has_fence => "use other regions, unless a fence excludes those",
            false => "use other regions",
        };
        for region in up.without(healthy).iter().filter_map(|at| view.regions.get(at)) {
            let warning = format!(
                "region {} of pool {} has no {family} endpoint that is up: {rtype} answers {instead}",
                region.id, pool.id
            );
            warnings.push(warning);
        }
    }
    warnings
}

/// Describes the pools that are down while other pools serve their names. `of_standbys` selects either the idle standbys,
/// which affect no client, or all other pools.
pub(crate) fn bypassed_findings(state: &ServedState, of_standbys: bool) -> Vec<Finding> {
    let pools = bypassed_pools(state).into_iter().filter(|(_, it)| it.is_standby == of_standbys);
    let describe = |(pool, BypassedPool { names, instead, .. })| {
        let names = format_names(&Vec::from_iter(names));
        let instead = Vec::from_iter(instead.into_iter().map(PoolId::as_str)).join(" or ");
        let text = match of_standbys {
            true => format!(
                "standby pool {pool} of {names} is not up in all its regions; it gets no clients now"
            ),
            false => {
                format!("no region of pool {pool} is up; its clients of {names} get pool {instead}")
            }
        };
        Finding::about(pool, None, text)
    };
    pools.map(describe).collect()
}

pub(crate) fn all_down_warnings(state: &ServedState) -> Vec<Finding> {
    let warnings = all_down_names(state).into_iter().map(|down| {
        let policy_text = down.policy.map_or_else(
            || "no policy: all_down = \"all\"".to_owned(),
            |policy| format!("policy {}: all_down = {:?}", policy.id, policy.all_down.keyword()),
        );
        let names = format_names(&down.names.iter().map(|name| &name.name).collect::<Vec<_>>());
        let (pool, answer) = (down.pool, down.effect);
        let kind =
            if down.names.iter().any(|it| it.single_site) { "eligible site" } else { "region" };
        let text = format!("no {kind} of pool {pool} is up; for {names} {answer} ({policy_text})");
        Finding::about(pool, None, text)
    });
    warnings.collect()
}

/// Returns a warning for each failover tier that has some endpoints up, but too few to keep all of its traffic. Such a
/// tier passes some or all of its traffic to the next tier.
pub(crate) fn tier_warnings(state: &ServedState) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for tier in short_tiers(state) {
        let ids = tier.regions.iter().map(RegionId::as_str).collect::<Vec<_>>().join(", ");
        let spilled_percent = f64::from(WHOLE - tier.kept) / 10.0;
        let ShortTier { policy, pool, up, needs, .. } = tier;
        let text = format!(
            "failover tier {ids} of policy {policy} has {up} endpoints up in pool {pool} and needs {needs}: \
             {spilled_percent:.1} % of its traffic goes to the next tier"
        );
        warnings.push(Finding::about(pool, None, text));
    }
    warnings
}

fn is_forced_up(state: &State, pool: &PoolId, region: &RegionId) -> bool {
    let pool = state.config.pools.get(pool);
    pool.is_some_and(|pool| {
        pool.endpoints.iter().any(|it| it.region == *region && state.is_forced_up(pool, it))
    })
}

pub(crate) fn failback_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for ((pool, region), since_ms) in state.awaiting_failback.iter() {
        let Some(declared) = state.config.pools.get(pool) else { continue };
        let since = format_span(now_ms.saturating_sub(*since_ms) / 1_000);
        let active = active_sites::active_remark(state, pool);
        let linked = linked_remark(state, pool);
        let prefix =
            format!("region {region} of pool {pool} failed over {since} ago{linked}{active}");
        let advice = failback_advice(state, declared, region, *since_ms);
        let text = Finding::with_change(
            format!("{prefix} and {advice}"),
            failback_arguments(state, region, pool),
        );
        warnings.push(Finding::about(pool, Some(region), text));
    }
    warnings.extend(active_sites::warnings(state, now_ms));
    warnings
}

/// Describes the condition of a region that failed over at `since_ms`. The text leads up to the failback command.
fn failback_advice(state: &State, pool: &Pool, region: &RegionId, since_ms: u64) -> &'static str {
    let id = &pool.id;
    if state.may_have_stale_sites(id) {
        let settled = state.settled_failovers.get(&(id.clone(), region.clone()));
        let was_split =
            settled.is_some_and(|settled| settled.overruled.is_some() && settled.at_ms >= since_ms);
        return if was_split {
            "was served at the same time, so it is no standby; once both sites have the same data, readmit it with"
        } else {
            "may have stale data, so it is no standby; once it has caught up, readmit it with"
        };
    }

    if state.site(pool, region).is_eligible() {
        let is_out_elsewhere =
            state.pools_linked_to(id).iter().any(|linked| is_still_out(state, linked, region));
        return if is_out_elsewhere {
            "is still out in a linked pool; after it returns, fail back with"
        } else {
            "has recovered; to fail back:"
        };
    }

    if is_forced_up(state, id, region) {
        let linked = state.pools_linked_to(id).into_iter();
        let mut still_out = linked.filter(|linked| is_still_out(state, linked, region));
        return if state.generation == Feature::Switchovers.generation() {
            "is forced up, but fails its probes; if the check is wrong, finish the upgrade, and fail back with"
        } else if still_out.all(|linked| is_forced_up(state, linked, region)) {
            "is forced up, but fails its probes; if the check is wrong, fail back with"
        } else {
            "is forced up, but fails its probes; if the check is wrong, force it up in the linked pools \
             too, and fail back with"
        };
    }

    if state.site(pool, region).is_only_taken_out() {
        "is taken out; once that ends, fail back with"
    } else {
        "is still down; after it recovers, fail back with"
    }
}

/// Returns whether a region awaits failback in a pool, and is not eligible there.
fn is_still_out(state: &State, pool: &PoolId, region: &RegionId) -> bool {
    state.awaits_failback(pool, region)
        && state.config.pools.get(pool).is_some_and(|pool| !state.site(pool, region).is_eligible())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::control::status::clients::CurrentAnswers;
    use crate::control::tests::test_node::declared;
    use crate::incidents::scene::{SITES, Scene};
    use gslb_state::Replica;
    use gslb_state::addresses::Exclusion;
    use gslb_state::{Generation, Health};
    use gslb_test_traffic::TrafficFile;

    #[test]
    fn dead_family_of_a_host_name_warns() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "icmp");
        file.pool("web").monitor("m");
        file.endpoint("a", "fra").string("alias", "lb.example.net");
        let mut state = declared(&file.finish());
        let [v4, v6] = ["192.0.2.1", "2001:db8::1"].map(|text| text.parse().unwrap());
        Arc::make_mut(&mut state.hosts).insert("lb.example.net".parse().unwrap(), vec![v4, v6]);
        let excluded = Arc::make_mut(&mut state.excluded_addresses);
        excluded.insert("a".parse().unwrap(), [(v6, Exclusion::Down)].into());
        let warnings = family_warnings(&state, &Outcomes::default());
        assert!(warnings.len() == 1 && warnings[0].contains("no IPv6 endpoint"), "{warnings:?}");
    }

    #[test]
    fn lost_ipv6_is_one_warning_and_lost_ipv4_is_harm() {
        const DUAL: &str = "dual.g.example";
        for (app, family, is_harmed) in
            [(6, AddressFamily::Ipv6, false), (4, AddressFamily::Ipv4, true)]
        {
            let mut file = TrafficFile::default();
            file.pool("dual").monitor("m");
            for (at, site) in SITES.into_iter().enumerate() {
                file.endpoint(format!("a4-{site}"), site).address(format!("198.19.{at}.1"));
                file.endpoint(format!("a6-{site}"), site).address(format!("2001:db8:{at}::1"));
            }
            file.name(DUAL, "dual");
            let mut scene = Scene::with_file(0, file);
            scene.0.generation = Generation::NEWEST;
            for site in SITES {
                scene.fail([app], site);
            }

            let served = ServedState::without_additions(scene.0.clone());
            let outcomes = CurrentAnswers::from_state(&served).outcomes;
            let warnings = family_warnings(&scene.0, &outcomes);
            let start = format!("no {} address of {DUAL} works", family.label());
            assert!(warnings.len() == 1 && warnings[0].starts_with(&start), "{warnings:?}");
            let outcome = outcomes.of(&DUAL.parse().unwrap());
            assert_eq!((outcome.is_harmed(), outcome.lost_family), (is_harmed, Some(family)));
        }
    }

    #[test]
    fn address_family_outage_warns() {
        let mut file = TrafficFile::default();
        file.region("fra");
        file.monitor("m", "icmp");
        file.pool("web").monitor("m");
        file.endpoint("a", "fra").address("192.0.2.1");
        file.endpoint("b", "fra").address("2001:db8::1");
        let mut state = declared(&file.finish());
        assert_eq!(family_warnings(&state, &Outcomes::default()), Vec::<String>::new());
        let fail = |state: &mut State, id: &str| {
            let down = Health::new(false, 1);
            Arc::make_mut(&mut state.health).agreed.insert(id.parse().unwrap(), down);
        };
        fail(&mut state, "b");
        let warnings = family_warnings(&state, &Outcomes::default());
        assert!(
            warnings.len() == 1 && warnings[0].contains("no IPv6 endpoint that is up"),
            "{warnings:?}"
        );
        fail(&mut state, "a");
        assert_eq!(
            family_warnings(&state, &Outcomes::default()),
            Vec::<String>::new(),
            "the region is down"
        );
    }

    #[test]
    #[expect(clippy::disallowed_methods, reason = "the test starts from a given failover")]
    fn failback_is_advised_once_all_linked_pools_have_recovered() {
        let mut file = TrafficFile::default();
        file.zone("a.example").records("@ 60 SOA ns h 1 2 3 4 5\n@ 60 NS ns\nns 60 A 192.0.2.53");
        file.region("fra");
        file.region("iad");
        file.monitor("m", "icmp");
        for pool in ["web", "office"] {
            file.pool(pool).monitor("m");
            file.endpoint(format!("{pool}-fra"), "fra").address("192.0.2.1");
            file.endpoint(format!("{pool}-iad"), "iad").address("192.0.2.2");
        }
        file.policy("order");
        file.filter("failover").strings("order", ["fra", "iad"]).string("resume", "manual");
        let name = r#"
[[names]]
name = "www.a.example"
policy = "order"
pools = [{ pool = "web" }, { pool = "office", sources = ["10.0.0.0/8"] }]
"#;
        let mut state =
            State { generation: Generation::NEWEST, ..declared(&(file.finish() + name)) };
        let waiting = |pool: &str| ((pool.parse().unwrap(), "fra".parse().unwrap()), 1);
        Arc::make_mut(&mut state.awaiting_failback)
            .content_of_copy()
            .extend(["web", "office"].map(waiting));
        for (is_up, advised) in [(false, 0), (true, 2)] {
            let health = &mut Arc::make_mut(&mut state.health).agreed;
            health.insert("office-fra".parse().unwrap(), Health::new(is_up, 1));
            let warnings = failback_warnings(&state, 1);
            let advice =
                warnings.iter().filter(|it| it.text.contains("has recovered; to fail back"));
            assert_eq!(advice.count(), advised, "{is_up}");
        }
    }
}
