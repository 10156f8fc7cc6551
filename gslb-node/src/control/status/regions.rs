//! The regions in `status`: health, load and overrides.

use super::clients::CurrentAnswers;
use super::endpoints::override_line;
use crate::capacity::balancers::{RegionLoads, highest_load_ratio};
use crate::context::finding::Finding;
use crate::context::reports::answers_by_region;
use crate::context::text::first_and_more;
use crate::incidents::grouping::Incident;
use crate::outcomes::names::to_percent;
use gslb_api::{Answers, HealthState, NodeStatus, RegionPool, RegionStatus, RuntimeWeightLine};
use gslb_data_path::outlook::shortage::stopped_standbys;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::{AppId, Endpoint, Pool, Region, RegionId};
use gslb_state::webhooks::Cause;
use gslb_state::{
    CheckResult, Drill, EndpointState, OverrideKind, OverrideTarget, RegionInPool, RuntimeWeight,
    State, StateSource, WeightKey,
};
use std::collections::{BTreeMap, BTreeSet};

/// Status of a region, collected over all pools.
#[derive(Default)]
struct RegionTotals {
    pools: Vec<RegionPool>,
    /// The override kind that all endpoints of the region share. It is `None` until the first endpoint has been added
    /// to the totals, and `Some(None)` if the endpoints have no common override.
    override_kind: Option<Option<OverrideKind>>,
    /// Whether a drill has removed any endpoint of the region. The drill may be one of the endpoint's site.
    is_drilled: bool,
    /// Whether a drill in all pools has removed an endpoint of the region through its site.
    is_site_drilled: bool,
}

pub(crate) fn regions(
    current: &CurrentAnswers,
    nodes: &[NodeStatus],
    balancers: &RegionLoads,
) -> Vec<RegionStatus> {
    let state = &current.state;
    let [last_minute, rates, cluster_rates] = answer_counts(current, nodes);
    let sum_for = |sums: &BTreeMap<&str, f64>, region: &RegionId| {
        sums.get(region.as_str()).copied().unwrap_or_default()
    };
    let total: f64 = state.config.regions.keys().map(|region| sum_for(&rates, region)).sum();
    let (mut gathered, standbys) = (gather(current), stopped_standbys(state));
    let with_own_incident = pools_with_own_incident(&current.incidents);
    // A standby pool that is switched off does not count for the state of its regions.
    let counts = |it: &&RegionPool| it.is_up || standbys.iter().all(|id| id.as_str() != it.pool);
    let status = |region: &Region| {
        let RegionTotals { pools, override_kind, is_drilled, is_site_drilled } =
            gathered.remove(&region.id).unwrap_or_else(|| site_totals(current, &region.id));
        let target = OverrideTarget::Region(region.id.clone());
        let own = state.overrides.get(&target);
        let override_kind = own.map(|set| set.kind).or(override_kind.flatten());
        let answers = sum_for(&rates, &region.id);
        let load = current.loads.as_ref().map_or(sum_for(&cluster_rates, &region.id), |all| {
            all.get(&region.id).copied().unwrap_or(0.0)
        });
        let counted =
            Vec::from_iter(pools.iter().filter(|it| override_kind.is_some() || counts(it)));
        let is_sound = pools.iter().all(|pool| pool.sound >= usize::from(pool.min_healthy));
        let state_of = |pools: &[&RegionPool]| match (
            health_state(pools, override_kind),
            full_drill(state, &region.id),
        ) {
            (HealthState::Down, Some(_)) => HealthState::Drill,
            (HealthState::Down, None) if is_drilled => HealthState::Drill,
            // Report the state `Drill` even if the region is still partly up. During a drill of a whole region, the
            // region keeps serving the pools that have no other region.
            (HealthState::Partial, Some(drill)) if drill.covers_all_pools() => HealthState::Drill,
            (HealthState::Partial, None) if is_site_drilled && is_sound => HealthState::Drill,
            (state, _) => state,
        };
        let (overall, of_site) = (
            state_of(&counted),
            state_of(&without_exceptions(&counted, &with_own_incident, override_kind)),
        );
        RegionStatus {
            id: region.id.to_string(),
            state: overall,
            site_state: (of_site != overall).then_some(of_site),
            weight: state.region_weight(&region.id),
            declared: region.weight,
            runtime: runtime_weight_line(state, &(None, region.id.clone())),
            overridden: own.map(|set| override_line(&target, set)),
            pools,
            answers_last_minute: sum_for(&last_minute, &region.id) as u64,
            answers_per_second: answers,
            share_percent: percent(answers, total),
            capacity: region.capacity,
            used_percent: region
                .answers_max()
                .map(|max_rate| round_to_tenth(100.0 * load / max_rate)),
            kept_per_mille: state.load_shedding.get(&region.id).copied(),
            balancers: balancers.get(&region.id).copied(),
            limit_percent: region.limits.as_ref().and_then(|limits| {
                let (part, _) = highest_load_ratio(limits, balancers.get(&region.id)?)?;
                Some((part * 100.0).round() as u32)
            }),
            failing_requests: failing_requests(current, &region.id),
        }
    };
    state.config.regions.values().map(AsRef::as_ref).map(status).collect()
}

/// Returns the percentage of failed requests in the worst pool of a region, or `None` if no pool has too many.
fn failing_requests(current: &CurrentAnswers, region: &RegionId) -> Option<f64> {
    let rates = current.requests.regions.values().filter_map(|of_pool| of_pool.get(region));
    let ratios = rates.filter(|rate| rate.fails_clearly()).filter_map(|rate| rate.failed_ratio());
    ratios.reduce(f64::max).map(to_percent)
}

/// Returns the answers by region: in the last minute, per second, and per second for all apps. The nodes count answers
/// only by region, so those of one app follow from its sampled queries.
fn answer_counts<'a>(
    current: &'a CurrentAnswers,
    nodes: &'a [NodeStatus],
) -> [BTreeMap<&'a str, f64>; 3] {
    let rates = answers_by_region(nodes, Answers::per_second);
    let Some((loads, covers_s)) = &current.app_loads else {
        return [
            answers_by_region(nodes, |counts| counts.last_minute as f64),
            rates.clone(),
            rates,
        ];
    };
    let within =
        |seconds: f64| loads.iter().map(|(id, rate)| (id.as_str(), rate * seconds)).collect();
    [within(*covers_s as f64), within(1.0), rates]
}

/// Returns the pools of the applications that have an incident of their own.
fn pools_with_own_incident(incidents: &[Incident]) -> BTreeSet<&str> {
    let own = incidents.iter().filter(|incident| !matches!(incident.cause, Cause::Site(_)));
    own.flat_map(|incident| &incident.failures).map(|failure| failure.pool.as_str()).collect()
}

/// Omits the pools that fail or are drained on their own, if they are a minority.
fn without_exceptions<'p>(
    pools: &[&'p RegionPool],
    with_own_incident: &BTreeSet<&str>,
    override_kind: Option<OverrideKind>,
) -> Vec<&'p RegionPool> {
    let is_exception = |pool: &RegionPool| {
        let is_taken_out = !pool.is_up && pool.sound >= usize::from(pool.min_healthy);
        with_own_incident.contains(pool.pool.as_str()) || (is_taken_out && override_kind.is_none())
    };
    let others = Vec::from_iter(pools.iter().copied().filter(|pool| !is_exception(pool)));
    if others.len() * 2 > pools.len() { others } else { pools.to_vec() }
}

fn gather(current: &CurrentAnswers) -> BTreeMap<&RegionId, RegionTotals> {
    let state = &*current.state;
    let mut regions: BTreeMap<&RegionId, RegionTotals> = BTreeMap::new();
    for pool in state.config.pools.values() {
        let mut in_pool: BTreeMap<&RegionId, RegionPool> = BTreeMap::new();
        for (region, counts) in state.regions_in(pool) {
            in_pool.insert(region, region_pool(state, pool, region, counts));
        }
        for endpoint in &pool.endpoints {
            if let Some(region) = in_pool.get_mut(&endpoint.region) {
                count_result(current, pool, endpoint, region);
            }
            let source = state.endpoint_state(pool, endpoint).1;
            let by_weight = (source == StateSource::SiteWeight).then_some(OverrideKind::Drain);
            let kind = by_weight.or_else(|| Some(state.override_for(pool, endpoint)?.0.kind));
            let totals = regions.entry(&endpoint.region).or_default();
            totals.is_drilled |= source == StateSource::Drill;
            let site_drill = endpoint.site.as_ref().and_then(|site| full_drill(state, site));
            totals.is_site_drilled |= source == StateSource::Drill
                && site_drill.is_some_and(|drill| drill.covers_all_pools());
            let override_kind = &mut totals.override_kind;
            *override_kind =
                Some(override_kind.map_or(kind, |before| before.filter(|_| before == kind)));
        }
        for (region, status) in in_pool {
            regions.entry(region).or_default().pools.push(status);
        }
    }
    regions
}

/// Collects the status of a region that has no endpoints of its own from the endpoints that have it as their site.
fn site_totals(current: &CurrentAnswers, site: &RegionId) -> RegionTotals {
    let state = &*current.state;
    let mut totals = RegionTotals::default();
    for pool in state.config.pools.values().filter(|pool| pool.reaches(site)) {
        let mut status = region_pool(state, pool, site, state.site_in(pool, site));
        for endpoint in pool.endpoints.iter().filter(|endpoint| endpoint.has_site(site)) {
            count_result(current, pool, endpoint, &mut status);
            if state.endpoint_state(pool, endpoint).1 == StateSource::SiteWeight {
                totals.override_kind = Some(Some(OverrideKind::Drain));
            }
        }
        totals.pools.push(status);
    }
    totals
}

/// Adds the result of an endpoint's health checks to the counts of its region.
fn count_result(
    current: &CurrentAnswers,
    pool: &Pool,
    endpoint: &Endpoint,
    region: &mut RegionPool,
) {
    let result = current.checks.result(pool, endpoint);
    region.sound += usize::from(result != CheckResult::Failing);
    region.degraded += usize::from(current.state.degraded(pool, endpoint).is_some());
    region.unknown += usize::from(result == CheckResult::NoResult);
    // A failure behind a working alias counts in the region of the failed endpoint.
    let is_own = result == CheckResult::Failing || current.state.steered_target(endpoint).is_none();
    region.failing += usize::from(is_own && current.failing.contains(&endpoint.id));
}

fn full_drill<'s>(state: &'s State, region: &RegionId) -> Option<&'s Drill> {
    state.drills.running.values().find(|drill| drill.region == *region && drill.keep == 0)
}

/// Builds the status of a region in a pool. The caller fills in the counts of health check results.
fn region_pool(state: &State, pool: &Pool, region: &RegionId, counts: RegionInPool) -> RegionPool {
    // A single site stays in use during its drain.
    let here = pool.endpoints.iter().filter(|it| it.region == *region);
    let up = match state.single_site(pool) == Some(region) && !state.site(pool, region).has_failed()
    {
        true => here.filter(|it| state.state_at_single_site(pool, it) == EndpointState::Up).count(),
        false => counts.up,
    };
    RegionPool {
        degraded: 0,
        pool: pool.id.to_string(),
        weight: counts.weight,
        runtime: runtime_weight_line(state, &(Some(pool.id.clone()), region.clone())),
        up,
        sound: 0,
        failing: 0,
        unknown: 0,
        of: counts.declared,
        min_healthy: u16::try_from(counts.needs).unwrap_or(u16::MAX),
        is_up: counts.is_up(),
        started_per_mille: Some(state.slow_start_share(&pool.id, region))
            .filter(|kept| *kept < WHOLE),
    }
}

pub(crate) fn runtime_weight_line(state: &State, key: &WeightKey) -> Option<RuntimeWeightLine> {
    let RuntimeWeight { weight, actor, at_ms, changed, .. } = state.weights.get(key)?.clone();
    let expires_ms = state.weights.expiry(key).map(|expiry| expiry.at_ms);
    let returns_to = state.weight_after_expiry(key);
    Some(RuntimeWeightLine { weight, actor, at_ms, changed, expires_ms, returns_to })
}

fn health_state(pools: &[&RegionPool], override_kind: Option<OverrideKind>) -> HealthState {
    let is_below_min = |pool: &RegionPool, healthy: usize| healthy < usize::from(pool.min_healthy);
    // A region that counts as up despite its failures is failing, even if the policies currently prefer other regions.
    let is_failing =
        |pool: &RegionPool| (pool.failing > 0 || pool.is_up) && is_below_min(pool, pool.sound);
    let up = pools.iter().filter(|pool| pool.is_up).count();
    match override_kind {
        _ if pools.is_empty() => HealthState::Unused,
        _ if pools.iter().copied().any(is_failing) => HealthState::Failing,
        Some(OverrideKind::Drain) if up == 0 => HealthState::Drained,
        Some(OverrideKind::ForceDown) if up == 0 => HealthState::ForcedDown,
        _ if up == 0 => HealthState::Down,
        _ if up < pools.len() || pools.iter().any(|pool| pool.failing > 0) => HealthState::Partial,
        _ if pools.iter().any(|pool| is_below_min(pool, pool.sound - pool.unknown)) => {
            HealthState::Unknown
        }
        _ => HealthState::Up,
    }
}

/// Returns `part` as a percentage of `total`, rounded to one decimal. Returns `None` if `total` is zero.
fn percent(part: f64, total: f64) -> Option<f64> {
    (total > 0.0).then(|| round_to_tenth(100.0 * part / total))
}

fn round_to_tenth(value: f64) -> f64 {
    (value * 10.0).round() / 10.0
}

pub(crate) fn region_warnings(regions: &[RegionStatus], app: Option<&AppId>) -> Vec<Finding> {
    let warnings = regions.iter().filter_map(|region| {
        let (id, state) = (&region.id, region.own_state());
        let text = match state {
            HealthState::Up | HealthState::Unknown
                if matches!(region.state, HealthState::Failing | HealthState::Partial) =>
            {
                let is_exception = |pool: &&RegionPool| {
                    !pool.is_up || pool.sound < usize::from(pool.min_healthy) || pool.failing > 0
                };
                let pools =
                    first_and_more(region.pools.iter().filter(is_exception).map(|pool| &pool.pool));
                format!("region {id} is up, except in pool {pools}")
            }
            HealthState::Down if let Some(app) = app => {
                format!("region {id} is down for app {app}")
            }
            HealthState::Down if region.site_state.is_some() => format!("region {id} is down"),
            HealthState::Failing => {
                format!("region {id} fails its health checks and still gets clients")
            }
            HealthState::Down => format!("region {id} is down in every pool"),
            HealthState::Drained | HealthState::ForcedDown => {
                format!("region {id} is {state} by an operator")
            }
            HealthState::Partial => format!("region {id} is down in some pools"),
            _ => return None,
        };
        // An app that has left a region has no critical problem.
        let is_critical = region.state == HealthState::Down && app.is_none();
        let is_planned = matches!(state, HealthState::Drained | HealthState::ForcedDown);
        Some(Finding {
            text,

            region: id.parse().ok().filter(|_| !is_planned),
            is_critical,
            ..Finding::default()
        })
    });
    warnings.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_round_to_nearest_tenth() {
        assert_eq!(percent(7.0, 16.0), Some(43.8));
        assert_eq!(percent(6.0, 17.0), Some(35.3));
        assert_eq!(percent(0.0, 16.0), Some(0.0));
        assert_eq!(percent(3.0, 3.0), Some(100.0));
        assert_eq!(percent(0.0, 0.0), None);
    }

    /// Builds the status of a pool with two endpoints, of which one must be up. Each argument is a number of endpoints.
    /// `up` is the number that count as up, and `sound` the number that pass their checks. `failing` is the number that
    /// are in answers although they fail, and `unknown` the number without a result.
    fn pool(up: usize, sound: usize, failing: usize, unknown: usize) -> RegionPool {
        let (declared, min_healthy, is_up) = (2, 1, up > 0);
        let (pool, weight, runtime, started_per_mille) = ("web".to_owned(), 100, None, None);
        RegionPool {
            degraded: 0,
            pool,
            weight,
            runtime,
            up,
            sound,
            failing,
            unknown,
            of: declared,
            min_healthy,
            is_up,
            started_per_mille,
        }
    }

    #[test]
    fn region_state_reflects_client_answers() {
        use HealthState::{Down, Drained, Failing, ForcedDown, Partial, Unknown, Unused, Up};
        let (up, down) = (pool(2, 2, 0, 0), pool(0, 0, 0, 0));
        for (pools, override_kind, expected) in [
            (vec![up.clone()], None, Up),
            (vec![up.clone()], Some(OverrideKind::ForceUp), Up),
            (vec![pool(1, 1, 0, 0)], None, Up),
            (vec![down.clone()], None, Down),
            (vec![down.clone()], Some(OverrideKind::ForceUp), Down),
            (vec![pool(0, 2, 0, 0)], Some(OverrideKind::Drain), Drained),
            (vec![pool(0, 2, 0, 0)], Some(OverrideKind::ForceDown), ForcedDown),
            (vec![up.clone(), down.clone()], Some(OverrideKind::Drain), Partial),
            // The region is `Failing` if its failing endpoints stay in answers. The cause may be the mass-failure
            // brake, a force-up override, or the lack of an alternative.
            (vec![pool(2, 0, 2, 0)], None, Failing),
            (vec![pool(0, 0, 2, 0)], None, Failing),
            (vec![pool(2, 0, 0, 0)], None, Failing),
            (vec![up, pool(2, 0, 2, 0)], None, Failing),
            (vec![pool(2, 1, 1, 0)], None, Partial),
            (vec![pool(2, 2, 0, 2)], None, Unknown),
            (vec![pool(2, 2, 0, 1)], None, Up),
            (Vec::new(), Some(OverrideKind::Drain), Unused),
        ] {
            assert_eq!(
                health_state(&Vec::from_iter(&pools), override_kind),
                expected,
                "{override_kind:?} {pools:?}"
            );
        }
    }
}
