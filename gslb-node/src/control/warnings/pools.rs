//! Warnings about pools that lack an address family, a region or a failover tier, or that await a failback.

use crate::context::finding::Finding;
use crate::context::text::{failback_arguments, format_span, linked_remark};
use crate::control::status::affected_names::format_names;
use crate::dns::cluster_servfail::is_fenced;
use crate::health::active_sites;
use crate::outcomes::names::Outcomes;
use gslb_api::{AddressFamily, WarningCode};
use gslb_data_path::compile::pool_view::{Kind, PoolView};
use gslb_data_path::outlook::shortage::{
    AllDownNames, BypassedPool, ShortTier, bypassed_pools, short_tiers,
};
use gslb_data_path::steer::Serving;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::{DnsName, Endpoint, Pool, PoolId, RegionId, SteeredName};
use gslb_state::{ServedState, State};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns the findings about pools that lack an address family, a region or a failover tier.
pub(crate) fn shortages(
    state: &ServedState,
    all_down: &[AllDownNames<'_>],
    outcomes: &Outcomes,
) -> Vec<Finding> {
    let mut findings = all_down_warnings(all_down);
    findings.extend(bypassed_findings(state));
    findings.extend(family_warnings(state, outcomes));
    findings.extend(tier_warnings(state));
    findings
}

/// Returns one warning for all names that have lost IPv4, and one for those that have lost IPv6. A warning follows for
/// each other region that is up in a pool, but has no endpoint up in one address family.
fn family_warnings(state: &State, outcomes: &Outcomes) -> Vec<Finding> {
    let mut warnings = Vec::new();
    let mut reported: BTreeMap<&PoolId, Vec<Kind>> = BTreeMap::new();
    for (family, kind, effect) in [
        (AddressFamily::Ipv4, Kind::V4, "those without IPv6 cannot reach the service"),
        (AddressFamily::Ipv6, Kind::V6, "they can use only IPv4"),
    ] {
        let lost = outcomes.lost_families().filter(|(_, lost)| **lost == family);
        let names: Vec<&DnsName> = lost.map(|(name, _)| name).collect();
        if names.is_empty() {
            continue;
        }
        let listed = format_names(&names);
        let problem =
            format!("clients of {listed} get no working {} address: {effect}", family.label());
        let warning = Finding::warning(WarningCode::FamilyOut, "names", problem);
        warnings.push(warning.object(family.label()));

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

/// Returns a warning for each region of a pool that lacks an address family.
///
/// `reported` has the families whose loss is already reported for a name of the pool.
fn pool_family_warnings(
    state: &State,
    pool: &Arc<Pool>,
    has_fence: bool,
    reported: &[Kind],
) -> Vec<Finding> {
    let families = pool.families(None);
    if !families.alias && families.v4 != families.v6 {
        return Vec::new();
    }

    // The addresses behind a host name count for their families if the nodes probe them individually.
    let has_addresses = |endpoint: &Endpoint| {
        state.address_health.contains_key(&endpoint.id)
            || state.excluded_addresses.contains_key(&endpoint.id)
    };
    let view = PoolView::with_resolution(state, pool, pool.endpoints.iter().any(has_addresses));
    let ids = state.config.names.index().for_pool(&pool.id);
    let policies = Vec::from_iter(ids.filter_map(|id| state.config.policies.get(id)));
    let follows_ipv4 = if policies.is_empty() {
        state.has(gslb_state::Feature::SafeDefaults)
    } else {
        policies.iter().any(|policy| policy.keeps_families_together())
    };

    let mut warnings = Vec::new();
    for (family, rtype, kind) in [("IPv4", "A", Kind::V4), ("IPv6", "AAAA", Kind::V6)] {
        let Some(Serving { healthy, up, .. }) = view.serving(kind) else { continue };
        if healthy.is_empty() && reported.contains(&kind) {
            continue;
        }

        let instead = if state.is_single_site(&pool.id) {
            "of names with single_site use only the active site"
        } else if healthy.is_empty() {
            "use another pool or the fallback, where the name has one that works"
        } else if follows_ipv4 && kind == Kind::V6 {
            "are empty (NODATA) where they stay in the failover tier of A answers"
        } else if has_fence {
            "use other regions, unless a fence excludes those"
        } else {
            "use other regions"
        };
        for region in up.without(healthy).iter().filter_map(|at| view.regions.get(at)) {
            let (pool, region) = (&pool.id, &region.id);
            let problem = format!(
                "region {region} of pool {pool} has no {family} endpoint that is up: {rtype} answers {instead}"
            );
            let warning = Finding::warning(WarningCode::FamilyOut, "region", problem);
            warnings.push(warning.object(format!("{pool},{region},{family}")));
        }
    }
    warnings
}

/// Describes the pools that are down while other pools serve their names. An idle standby affects no client, so it gets
/// only a note.
fn bypassed_findings(state: &ServedState) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (pool, BypassedPool { names, instead, is_standby }) in bypassed_pools(state) {
        let names = format_names(&Vec::from_iter(names));
        let finding = if is_standby {
            let problem = format!(
                "standby pool {pool} of {names} is not up in all its regions; it gets no clients now"
            );
            Finding::note(WarningCode::PoolOut, "standby", problem)
        } else {
            let others: Vec<&str> = instead.into_iter().map(PoolId::as_str).collect();
            let others = others.join(" or ");
            let problem =
                format!("no region of pool {pool} is up; its clients of {names} get pool {others}");
            Finding::warning(WarningCode::PoolOut, "bypassed", problem)
        };
        findings.push(finding.pool(pool));
    }
    findings
}

/// Returns a warning for each group of names whose pools have no region up.
fn all_down_warnings(all_down: &[AllDownNames<'_>]) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for down in all_down {
        let names: Vec<&DnsName> = down.names.iter().map(|name| &name.name).collect();
        let Some(first_name) = names.first() else { continue };
        let setting = match down.policy {
            Some(policy) => {
                format!("policy {}: all_down = {:?}", policy.id, policy.all_down.keyword())
            }
            None => "no policy: all_down = \"all\"".to_owned(),
        };
        let has_single_site = down.names.iter().any(|name| name.single_site);
        let place = if has_single_site { "eligible site" } else { "region" };

        let (pool, listed, answer) = (down.pool, format_names(&names), down.effect);
        let problem = format!("no {place} of pool {pool} is up; for {listed} {answer} ({setting})");
        let warning = Finding::warning(WarningCode::AllDown, "no_region", problem);
        warnings.push(warning.pool(pool).object(first_name));
    }
    warnings
}

/// Returns a warning for each failover tier that has some endpoints up, but too few to keep all of its traffic. Such a
/// tier passes some or all of its traffic to the next tier.
fn tier_warnings(state: &ServedState) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for ShortTier { policy, pool, regions, up, needs, kept } in short_tiers(state) {
        let ids: Vec<&str> = regions.iter().map(RegionId::as_str).collect();
        let tier = ids.join(", ");
        let spilled_percent = f64::from(WHOLE - kept) / 10.0;
        let problem = format!(
            "failover tier {tier} of policy {policy} has {up} endpoints up in pool {pool} and needs {needs}: \
             {spilled_percent:.1} % of its traffic goes to the next tier"
        );
        let warning = Finding::warning(WarningCode::TierShort, "spills", problem);
        warnings.push(warning.pool(pool).object(format!("{policy},{}", ids.join(","))));
    }
    warnings
}

fn is_forced_up(state: &State, pool: &PoolId, region: &RegionId) -> bool {
    let pool = state.config.pools.get(pool);
    pool.is_some_and(|pool| {
        pool.endpoints.iter().any(|it| it.region == *region && state.is_forced_up(pool, it))
    })
}

/// Returns a warning for each region that has failed over in a pool, and awaits a manual failback.
pub(crate) fn failback_warnings(state: &State, now_ms: u64) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for ((pool, region), since_ms) in state.awaiting_failback.iter() {
        let Some(declared) = state.config.pools.get(pool) else { continue };
        let ago = format_span(now_ms.saturating_sub(*since_ms) / 1_000);
        let linked = linked_remark(state, pool);
        let active = active_sites::active_remark(state, pool);
        let (condition, advice) = failback_condition(state, declared, region, *since_ms);

        let problem = format!(
            "region {region} of pool {pool} failed over {ago} ago{linked}{active} and {condition}"
        );
        let command = format!("gslbctl {}", failback_arguments(state, region, pool));
        let warning = Finding::warning(WarningCode::RegionLeft, "awaits_failback", problem);
        warnings.push(warning.pool(pool).region(region).change(advice, command));
    }
    warnings
}

/// Returns the condition of a region that failed over at `since_ms`, and the advice that leads up to its failback.
fn failback_condition(
    state: &State,
    pool: &Pool,
    region: &RegionId,
    since_ms: u64,
) -> (&'static str, &'static str) {
    let id = &pool.id;
    if state.may_have_stale_sites(id) {
        let settled = state.settled_failovers.get(&(id.clone(), region.clone()));
        let was_split =
            settled.is_some_and(|settled| settled.overruled.is_some() && settled.at_ms >= since_ms);
        return if was_split {
            let advice = "Once both sites have the same data, readmit it";
            ("was served at the same time, so it is no standby", advice)
        } else {
            ("may have stale data, so it is no standby", "Once it has caught up, readmit it")
        };
    }

    let linked = state.pools_linked_to(id).into_iter();
    let mut still_out = linked.filter(|linked| is_still_out(state, linked, region));
    if state.site(pool, region).is_eligible() {
        return if still_out.next().is_some() {
            ("is still out in a linked pool", "After it returns, fail back")
        } else {
            ("has recovered", "To fail back")
        };
    }

    if is_forced_up(state, id, region) {
        let advice = if still_out.all(|linked| is_forced_up(state, linked, region)) {
            "If the check is wrong, fail back"
        } else {
            "If the check is wrong, force it up in the linked pools too, and fail back"
        };
        return ("is forced up, but fails its probes", advice);
    }

    if state.site(pool, region).is_only_taken_out() {
        ("is taken out", "Once that ends, fail back")
    } else {
        ("is still down", "After it recovers, fail back")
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
    use crate::context::finding::texts;
    use crate::control::live::test_node::declared;
    use crate::control::status::clients::CurrentAnswers;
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
        let warnings = texts(&family_warnings(&state, &Outcomes::default()));
        assert!(warnings.len() == 1 && warnings[0].contains("no IPv6 endpoint"), "{warnings:?}");
    }

    #[test]
    fn lost_ipv6_is_one_warning_and_lost_ipv4_is_harm() {
        const DUAL: &str = "dual.g.example";
        for (app, failed_sites, family, is_harmed, count) in [
            (6, &SITES[..], AddressFamily::Ipv6, false, 1),
            // The IPv6 addresses of the other sites work, but are withheld. A second warning names the failed site.
            (6, &SITES[..1], AddressFamily::Ipv6, false, 2),
            (4, &SITES[..], AddressFamily::Ipv4, true, 1),
        ] {
            let mut file = TrafficFile::default();
            file.pool("dual").monitor("m");
            for (at, site) in SITES.into_iter().enumerate() {
                file.endpoint(format!("a4-{site}"), site).address(format!("198.19.{at}.1"));
                file.endpoint(format!("a6-{site}"), site).address(format!("2001:db8:{at}::1"));
            }
            file.name(DUAL, "dual");
            let mut scene = Scene::with_file(0, file);
            scene.0.generation = Generation::NEWEST;
            for site in failed_sites {
                scene.fail([app], site);
            }

            let served = ServedState::without_additions(scene.0.clone());
            let outcomes = CurrentAnswers::from_state(&served).outcomes;
            let warnings = texts(&family_warnings(&scene.0, &outcomes));
            let start = format!("clients of {DUAL} get no working {} address", family.label());
            assert!(warnings.len() == count && warnings[0].starts_with(&start), "{warnings:?}");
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
        assert_eq!(family_warnings(&state, &Outcomes::default()), Vec::<Finding>::new());
        let fail = |state: &mut State, id: &str| {
            let down = Health::new(false, 1);
            Arc::make_mut(&mut state.health).agreed.insert(id.parse().unwrap(), down);
        };
        fail(&mut state, "b");
        let warnings = texts(&family_warnings(&state, &Outcomes::default()));
        assert!(
            warnings.len() == 1 && warnings[0].contains("no IPv6 endpoint that is up"),
            "{warnings:?}"
        );
        fail(&mut state, "a");
        assert_eq!(
            family_warnings(&state, &Outcomes::default()),
            Vec::<Finding>::new(),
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
                warnings.iter().filter(|it| it.text().contains("has recovered. To fail back"));
            assert_eq!(advice.count(), advised, "{is_up}");
        }
    }
}
