//! The regions in `status`: health, load and overrides.

use super::clients::AnswersNow;
use super::endpoints::override_line;
use crate::capacity::balancers::{RegionLoads, used};
use crate::context::reports::answers;
use gslb_api::{Answers, HealthState, NodeStatus, RegionPool, RegionStatus, RuntimeWeightLine};
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::{Pool, Region, RegionId};
use gslb_state::{
    CheckResult, Drill, OverrideKind, OverrideTarget, RegionInPool, RuntimeWeight, State as Agreed,
};
use std::collections::BTreeMap;

/// Status of a region, collected over all pools.
#[derive(Default)]
struct Gathered {
    pools: Vec<RegionPool>,
    /// Override kind that all endpoints of the region share. `Some(None)` if they have no common override, and `None`
    /// before the first endpoint.
    said: Option<Option<OverrideKind>>,
}

pub(crate) fn regions(
    now: &AnswersNow,
    nodes: &[NodeStatus],
    balancers: &RegionLoads,
) -> Vec<RegionStatus> {
    let state = &*now.state;
    let [last_minute, lately] =
        [answers(nodes, |of| of.last_minute as f64), answers(nodes, Answers::per_second)];
    let of_region = |sums: &BTreeMap<&str, f64>, region: &RegionId| {
        sums.get(region.as_str()).copied().unwrap_or_default()
    };
    let total: f64 = state.config.regions.keys().map(|region| of_region(&lately, region)).sum();
    let mut gathered = gather(now);
    let status = |region: &Region| {
        let Gathered { pools, said } = gathered.remove(&region.id).unwrap_or_default();
        let target = OverrideTarget::Region(region.id.clone());
        let own = state.overrides.get(&target);
        let said = own.map(|of| of.kind).or(said.flatten());
        let answers = of_region(&lately, &region.id);
        RegionStatus {
            id: region.id.to_string(),
            state: match (health_state(&pools, said), drilled(state, &region.id)) {
                (HealthState::Down, Some(_)) => HealthState::Drill,
                // A drilled region keeps serving the pools that have no other region, so it can be partly up.
                (HealthState::Partial, Some(drill)) if drill.pool.is_none() => HealthState::Drill,
                (state, _) => state,
            },
            weight: state.region_weight(&region.id),
            declared: region.weight,
            runtime: state.weights.regions.get(&region.id).map(runtime),
            overridden: own.map(|of| override_line(&target, of)),
            pools,
            answers_last_minute: of_region(&last_minute, &region.id) as u64,
            answers_per_second: answers,
            share_percent: percent(answers, total),
            capacity: region.capacity,
            used_percent: region.answers_max().map(|most| tenths(100.0 * answers / most)),
            kept_per_mille: state.load_shedding.get(&region.id).copied(),
            balancers: balancers.get(&region.id).copied(),
            limit_percent: region.limits.as_ref().and_then(|limits| {
                let (part, _) = used(limits, balancers.get(&region.id)?)?;
                Some((part * 100.0).round() as u32)
            }),
        }
    };
    state.config.regions.values().map(AsRef::as_ref).map(status).collect()
}

fn gather(now: &AnswersNow) -> BTreeMap<&RegionId, Gathered> {
    let state = &*now.state;
    let mut regions: BTreeMap<&RegionId, Gathered> = BTreeMap::new();
    for pool in state.config.pools.values() {
        let mut here: BTreeMap<&RegionId, RegionPool> = BTreeMap::new();
        for (region, counts) in state.regions_in(pool) {
            here.insert(region, region_pool(state, pool, region, counts));
        }
        for endpoint in &pool.endpoints {
            if let Some(region) = here.get_mut(&endpoint.region) {
                let result = now.checks.result(pool, &endpoint.id);
                region.sound += usize::from(result != CheckResult::Failing);
                region.unknown += usize::from(result == CheckResult::NoResult);
                region.failing += usize::from(now.failing.contains(&endpoint.id));
            }
            let kind = state.override_for(pool, endpoint).map(|(of, _)| of.kind);
            let said = &mut regions.entry(&endpoint.region).or_default().said;
            *said = Some(said.map_or(kind, |before| before.filter(|_| before == kind)));
        }
        for (region, of) in here {
            regions.entry(region).or_default().pools.push(of);
        }
    }
    regions
}

fn drilled<'s>(state: &'s Agreed, region: &RegionId) -> Option<&'s Drill> {
    state.drills.running.values().find(|drill| drill.region == *region && drill.keep == 0)
}

/// Builds the status of a region in a pool. The caller fills in the counts of health check results.
fn region_pool(state: &Agreed, pool: &Pool, region: &RegionId, of: RegionInPool) -> RegionPool {
    let key = (pool.id.clone(), region.clone());
    RegionPool {
        pool: pool.id.to_string(),
        weight: of.weight,
        runtime: state.weights.pools.get(&key).map(runtime),
        up: of.up,
        sound: 0,
        failing: 0,
        unknown: 0,
        of: of.declared,
        min_healthy: u16::try_from(of.needs).unwrap_or(u16::MAX),
        is_up: of.is_up(),
        started_per_mille: Some(state.started(&pool.id, region)).filter(|kept| *kept < WHOLE),
    }
}

pub(crate) fn runtime(of: &RuntimeWeight) -> RuntimeWeightLine {
    let RuntimeWeight { weight, at_ms, changed, .. } = *of;
    RuntimeWeightLine { weight, actor: of.actor.clone(), at_ms, changed }
}

fn health_state(pools: &[RegionPool], said: Option<OverrideKind>) -> HealthState {
    let lacks = |of: &RegionPool, healthy: usize| healthy < usize::from(of.min_healthy);
    let up = pools.iter().filter(|pool| pool.is_up).count();
    match said {
        _ if pools.is_empty() => HealthState::Unused,
        _ if pools.iter().any(|of| of.failing > 0 && lacks(of, of.sound)) => HealthState::Failing,
        Some(OverrideKind::Drain) if up == 0 => HealthState::Drained,
        Some(OverrideKind::ForceDown) if up == 0 => HealthState::ForcedDown,
        _ if up == 0 => HealthState::Down,
        _ if up < pools.len() || pools.iter().any(|of| of.failing > 0) => HealthState::Partial,
        _ if pools.iter().any(|of| lacks(of, of.sound - of.unknown)) => HealthState::Unknown,
        _ => HealthState::Up,
    }
}

/// Returns `part` as a percentage of `total`, rounded to one decimal. Returns `None` if `total` is zero.
fn percent(part: f64, total: f64) -> Option<f64> {
    (total > 0.0).then(|| tenths(100.0 * part / total))
}

fn tenths(of: f64) -> f64 {
    (of * 10.0).round() / 10.0
}

pub(crate) fn region_warnings(regions: &[RegionStatus]) -> Vec<String> {
    let told = regions.iter().filter_map(|RegionStatus { id, state, .. }| {
        Some(match state {
            HealthState::Failing => {
                format!("region {id} fails its health checks and still gets clients")
            }
            HealthState::Down => format!("region {id} is down in every pool"),
            HealthState::Drained | HealthState::ForcedDown => {
                format!("region {id} is {state} by an operator")
            }
            HealthState::Partial => format!("region {id} is down in some pools"),
            _ => return None,
        })
    });
    told.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shares_are_rounded_to_the_nearest_tenth() {
        assert_eq!(percent(7.0, 16.0), Some(43.8));
        assert_eq!(percent(6.0, 17.0), Some(35.3));
        assert_eq!(percent(0.0, 16.0), Some(0.0));
        assert_eq!(percent(3.0, 3.0), Some(100.0));
        assert_eq!(percent(0.0, 0.0), None);
    }

    /// Builds a pool with two endpoints, of which one must be up. The arguments count the endpoints that are up, that
    /// pass their checks, that are in answers although failing, and that have no result.
    fn pool(up: usize, sound: usize, failing: usize, unknown: usize) -> RegionPool {
        let (of, min_healthy, is_up) = (2, 1, up > 0);
        let (pool, weight, runtime, started_per_mille) = ("web".to_owned(), 100, None, None);
        RegionPool {
            pool,
            weight,
            runtime,
            up,
            sound,
            failing,
            unknown,
            of,
            min_healthy,
            is_up,
            started_per_mille,
        }
    }

    #[test]
    fn a_region_is_what_its_clients_get() {
        use HealthState::{Down, Drained, Failing, ForcedDown, Partial, Unknown, Unused, Up};
        let (up, down) = (pool(2, 2, 0, 0), pool(0, 0, 0, 0));
        for (pools, said, expected) in [
            (vec![up.clone()], None, Up),
            (vec![up.clone()], Some(OverrideKind::ForceUp), Up),
            (vec![pool(1, 1, 0, 0)], None, Up),
            (vec![down.clone()], None, Down),
            (vec![down.clone()], Some(OverrideKind::ForceUp), Down),
            (vec![pool(0, 2, 0, 0)], Some(OverrideKind::Drain), Drained),
            (vec![pool(0, 2, 0, 0)], Some(OverrideKind::ForceDown), ForcedDown),
            (vec![up.clone(), down.clone()], Some(OverrideKind::Drain), Partial),
            // Failing endpoints stay in answers because of the mass-failure brake, a force-up override, or the lack of
            // an alternative.
            (vec![pool(2, 0, 2, 0)], None, Failing),
            (vec![pool(0, 0, 2, 0)], None, Failing),
            (vec![up, pool(2, 0, 2, 0)], None, Failing),
            (vec![pool(2, 1, 1, 0)], None, Partial),
            (vec![pool(2, 2, 0, 2)], None, Unknown),
            (vec![pool(2, 2, 0, 1)], None, Up),
            (Vec::new(), Some(OverrideKind::Drain), Unused),
        ] {
            assert_eq!(health_state(&pools, said), expected, "{said:?} {pools:?}");
        }
    }
}
