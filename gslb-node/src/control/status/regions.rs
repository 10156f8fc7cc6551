//! The regions in `status`: health, load and overrides.

use super::clients::CurrentAnswers;
use super::endpoints::override_line;
use crate::capacity::balancers::{RegionLoads, highest_load_ratio};
use crate::context::reports::answers_by_region;
use crate::incidents::grouping::Incident;
use crate::outcomes::names::to_percent;
use crate::outcomes::rate::RequestRate;
use crate::outcomes::requests::RegionRequests;
use gslb_api::{
    Answers, HealthState, NodeStatus, ProbeLine, ProbePhase, RegionPool, RegionStatus,
    RuntimeWeightLine,
};
use gslb_data_path::outlook::shortage::stopped_standbys;
use gslb_data_path::steer::blend::WHOLE;
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, Region, RegionId};
use gslb_state::webhooks::Cause;
use gslb_state::{
    CheckResult, Drill, EndpointState, OverrideKind, OverrideTarget, RegionInPool, RuntimeWeight,
    State, StateSource, WeightKey,
};
use std::collections::{BTreeMap, BTreeSet};

/// Status of a region, collected over all pools.
#[derive(Default)]
pub(super) struct RegionTotals {
    pools: Vec<RegionPool>,
    /// The override kind that all endpoints of the region share. It is `None` until the first endpoint has been added
    /// to the totals, and `Some(None)` if the endpoints have no common override.
    override_kind: Option<Option<OverrideKind>>,
    /// Whether a drill has removed any endpoint of the region. The drill may be one of the endpoint's site.
    is_drilled: bool,
    /// Whether a drill in all pools has removed an endpoint of the region through its site.
    is_site_drilled: bool,
}

/// The steered answers by region.
struct Traffic<'a> {
    last_minute: BTreeMap<&'a str, f64>,
    per_second: BTreeMap<&'a str, f64>,
    /// The answers per second of all apps, even in the status of one app.
    cluster_per_second: BTreeMap<&'a str, f64>,
}

/// The facts about the whole cluster from which the status of each region follows.
struct Survey<'a> {
    current: &'a CurrentAnswers,
    balancers: &'a RegionLoads,
    traffic: Traffic<'a>,
    /// The answers per second of all declared regions.
    total_per_second: f64,
    /// The standby pools that are switched off. They do not count for the state of their regions.
    stopped_standbys: BTreeSet<&'a str>,
    /// The pools of the applications that have an incident of their own.
    with_own_incident: BTreeSet<&'a str>,
}

/// Returns the status of every declared region.
pub(crate) fn regions(
    current: &CurrentAnswers,
    nodes: &[NodeStatus],
    balancers: &RegionLoads,
) -> Vec<RegionStatus> {
    let config = &current.state.config;
    let traffic = Traffic::new(current, nodes);
    let total_per_second = config.regions.keys().map(|id| count_of(&traffic.per_second, id)).sum();
    let survey = Survey {
        current,
        balancers,
        traffic,
        total_per_second,
        stopped_standbys: stopped_standbys(&current.state)
            .into_iter()
            .map(PoolId::as_str)
            .collect(),
        with_own_incident: pools_with_own_incident(&current.incidents),
    };

    let gathered = &current.facts().regions;
    let mut statuses = Vec::new();
    for (id, region) in config.regions.iter() {
        statuses.extend(gathered.get(id).map(|totals| survey.status(region, totals)));
    }
    statuses
}

/// Sets the response time of each region whose load balancers report none to the median of its passing `probes`.
pub(crate) fn add_probe_times(regions: &mut [RegionStatus], state: &State, probes: &[ProbeLine]) {
    let mut times_us: BTreeMap<&str, Vec<u32>> = BTreeMap::new();
    for probe in probes.iter().filter(|probe| probe.phase == ProbePhase::Up && probe.rtt_us_p50 > 0)
    {
        let Ok(id) = probe.endpoint.parse::<EndpointId>() else { continue };
        let Some((_, endpoint)) = state.config.endpoint(&id) else { continue };
        let other_site = endpoint.site.as_ref().filter(|site| **site != endpoint.region);
        for region in [&endpoint.region].into_iter().chain(other_site) {
            times_us.entry(region.as_str()).or_default().push(probe.rtt_us_p50);
        }
    }

    for region in regions.iter_mut().filter(|region| region.response_ms.is_none()) {
        let times = times_us.get_mut(region.id.as_str());
        region.response_ms = times.and_then(|times| median_ms(times));
    }
}

/// Returns the median of some times in µs, rounded up to whole ms.
fn median_ms(times_us: &mut [u32]) -> Option<u64> {
    times_us.sort_unstable();
    let median = times_us.get(times_us.len() / 2)?;
    Some(u64::from(median.div_ceil(1_000)))
}

impl<'a> Traffic<'a> {
    /// The nodes count answers only by region, so those of one app follow from its sampled queries.
    fn new(current: &'a CurrentAnswers, nodes: &'a [NodeStatus]) -> Self {
        let cluster_per_second = answers_by_region(nodes, Answers::per_second);
        let Some((loads, measured_s)) = &current.app_loads else {
            return Self {
                last_minute: answers_by_region(nodes, |counts| counts.last_minute as f64),
                per_second: cluster_per_second.clone(),
                cluster_per_second,
            };
        };

        let within =
            |seconds: f64| loads.iter().map(|(id, rate)| (id.as_str(), rate * seconds)).collect();
        Self {
            last_minute: within(*measured_s as f64),
            per_second: within(1.0),
            cluster_per_second,
        }
    }
}

fn count_of(counts: &BTreeMap<&str, f64>, region: &RegionId) -> f64 {
    counts.get(region.as_str()).copied().unwrap_or_default()
}

impl Survey<'_> {
    fn status(&self, region: &Region, totals: &RegionTotals) -> RegionStatus {
        let (state, id) = (&self.current.state, &region.id);
        let target = OverrideTarget::Region(id.clone());
        let own_override = state.overrides.get(&target);
        let override_kind = own_override.map(|set| set.kind).or(totals.override_kind.flatten());
        let (overall, of_site) = self.states(id, totals, override_kind);

        let per_second = count_of(&self.traffic.per_second, id);
        let load = match self.current.loads.as_ref() {
            Some(loads) => loads.get(id).copied().unwrap_or(0.0),
            None => count_of(&self.traffic.cluster_per_second, id),
        };
        let balancers = self.balancers.get(id).copied();
        // This rate exists only with enough requests, but those can be old.
        let latest_errors = balancers.and_then(|load| load.present_errors());
        let limit_percent = region.limits.as_ref().and_then(|limits| {
            let (ratio, _) = highest_load_ratio(limits, balancers.as_ref()?)?;
            Some((ratio * 100.0).round() as u32)
        });

        RegionStatus {
            id: id.to_string(),
            state: overall,
            site_state: (of_site != overall).then_some(of_site),
            level: None,
            weight: state.region_weight(id),
            declared: region.weight,
            runtime: runtime_weight_line(state, &(None, id.clone())),
            overridden: own_override.map(|set| override_line(&target, set)),
            pools: totals.pools.clone(),
            answers_last_minute: count_of(&self.traffic.last_minute, id) as u64,
            answers_per_second: per_second,
            share_percent: percent(per_second, self.total_per_second),
            capacity: region.capacity,
            used_percent: region.answers_max().map(|max| round_to_tenth(100.0 * load / max)),
            kept_per_mille: self.current.kept.under_load(state, id),
            balancers,
            limit_percent,
            failed_requests: latest_errors.and_then(|_| failed_requests(self.current, id)),
            failing_requests: failing_requests(self.current, id),
            worst_pool: worst_pool(self.current, id).map(ToString::to_string),
            response_ms: balancers.and_then(|load| load.response_ms),
        }
    }

    /// Returns the state of a region in all its pools, and its state without the few pools that differ on their own.
    fn states(
        &self,
        region: &RegionId,
        totals: &RegionTotals,
        override_kind: Option<OverrideKind>,
    ) -> (HealthState, HealthState) {
        let counts = |pool: &&RegionPool| {
            override_kind.is_some()
                || pool.is_up
                || !self.stopped_standbys.contains(pool.pool.as_str())
        };
        let counted: Vec<&RegionPool> = totals.pools.iter().filter(counts).collect();
        let usual = without_exceptions(&counted, &self.with_own_incident, override_kind);

        let drill = full_drill(&self.current.state, region);
        let overall = totals.with_drills(health_state(&counted, override_kind), drill);
        let of_site = totals.with_drills(health_state(&usual, override_kind), drill);
        (overall, of_site)
    }
}

impl RegionTotals {
    /// Returns `Drill` if drills explain why the region is not up. `drill` is that of the region itself.
    fn with_drills(&self, state: HealthState, drill: Option<&Drill>) -> HealthState {
        let is_sound = |pool: &RegionPool| pool.sound >= usize::from(pool.min_healthy);
        let is_explained = match (state, drill) {
            (HealthState::Down, _) => drill.is_some() || self.is_drilled,
            // During a drill of a whole region, the region keeps serving the pools that have no other region.
            (HealthState::Partial, Some(drill)) => drill.covers_all_pools(),
            (HealthState::Partial, None) => self.is_site_drilled && self.pools.iter().all(is_sound),
            _ => false,
        };
        if is_explained { HealthState::Drill } else { state }
    }

    /// Adds the override and the drill that apply to one endpoint of the region.
    fn add_endpoint(&mut self, state: &State, pool: &Pool, endpoint: &Endpoint) {
        let (_, source) = state.endpoint_state(pool, endpoint);
        if source == StateSource::Drill {
            let site_drill = endpoint.site.as_ref().and_then(|site| full_drill(state, site));
            self.is_drilled = true;
            self.is_site_drilled |= site_drill.is_some_and(|drill| drill.covers_all_pools());
        }

        let kind = if source == StateSource::SiteWeight {
            Some(OverrideKind::Drain)
        } else {
            state.override_for(pool, endpoint).map(|(set, _)| set.kind)
        };
        let is_shared = self.override_kind.is_none_or(|before| before == kind);
        self.override_kind = Some(if is_shared { kind } else { None });
    }
}

/// Returns the percentage of failed requests in the worst pool of a region, or `None` if no pool has too many.
fn failing_requests(current: &CurrentAnswers, region: &RegionId) -> Option<f64> {
    let pools = current.requests.regions.values().filter_map(|of_pool| of_pool.get(region));
    pools.filter_map(RegionRequests::failing_ratio).reduce(f64::max).map(to_percent)
}

/// Returns the present percentage of failed requests in the worst pool of a region, or `None` if this node reads none
/// of its load balancers.
fn failed_requests(current: &CurrentAnswers, region: &RegionId) -> Option<f64> {
    let pools = current.requests.regions.values().filter_map(|of_pool| of_pool.get(region));
    let by_pool: Vec<RequestRate> = pools.map(rate_of_balancers).collect();
    (!by_pool.is_empty()).then(|| to_percent(worst_ratio(&by_pool)))
}

fn rate_of_balancers(requests: &RegionRequests) -> RequestRate {
    requests.balancers.values().map(|balancer| balancer.rate).sum()
}

/// Returns the pool whose error rate a region shows, or `None` if that is the rate of the whole region.
fn worst_pool<'c>(current: &'c CurrentAnswers, region: &RegionId) -> Option<&'c PoolId> {
    let mut ratios = Vec::new();
    for (pool, of_pool) in &current.requests.regions {
        let Some(requests) = of_pool.get(region) else { continue };
        // Errors that harm clients come first, as in `RegionStatus::errors_permille`.
        let failing = requests.failing_ratio().unwrap_or(0.0);
        let failed = rate_of_balancers(requests).failed_ratio().unwrap_or(0.0);
        ratios.push((failing, failed, pool));
    }
    if ratios.len() < 2 {
        return None;
    }

    ratios.retain(|(failing, failed, _)| *failing > 0.0 || *failed > 0.0);
    let worst = ratios.into_iter().max_by(|a, b| a.0.total_cmp(&b.0).then(a.1.total_cmp(&b.1)));
    worst.map(|(.., pool)| pool)
}

/// Returns the highest share of failed requests. The pools count together if none has enough requests for a share of
/// its own.
fn worst_ratio(by_pool: &[RequestRate]) -> f64 {
    let worst = by_pool.iter().filter_map(RequestRate::failed_ratio).reduce(f64::max);
    worst.unwrap_or_else(|| by_pool.iter().copied().sum::<RequestRate>().ratio())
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

/// Collects the status of each declared region.
pub(super) fn gather(current: &CurrentAnswers) -> BTreeMap<RegionId, RegionTotals> {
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
            regions.entry(&endpoint.region).or_default().add_endpoint(state, pool, endpoint);
        }

        for (region, status) in in_pool {
            regions.entry(region).or_default().pools.push(status);
        }
    }

    let mut declared = BTreeMap::new();
    for id in state.config.regions.keys() {
        let totals = regions.remove(id).unwrap_or_else(|| site_totals(current, id));
        declared.insert(id.clone(), totals);
    }
    declared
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
    let is_single_site =
        state.single_site(pool) == Some(region) && !state.site(pool, region).has_failed();
    let up = if is_single_site {
        here.filter(|it| state.state_at_single_site(pool, it) == EndpointState::Up).count()
    } else {
        counts.up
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn busy_pool_does_not_hide_the_errors_of_another() {
        let rate = |per_second, failed_per_second, counted| RequestRate {
            per_second,
            failed_per_second,
            counted,
        };
        let busy = rate(990.0, 0.0, 9_900);
        assert_eq!(worst_ratio(&[busy, rate(10.0, 5.0, 100)]), 0.5);
        assert_eq!(worst_ratio(&[busy, rate(1.0, 1.0, 1)]), 0.0, "one request proves nothing");
        assert_eq!(worst_ratio(&[rate(3.0, 0.0, 15), rate(1.0, 1.0, 5)]), 0.25);
    }

    #[test]
    fn shares_round_to_nearest_tenth() {
        assert_eq!(percent(7.0, 16.0), Some(43.8));
        assert_eq!(percent(6.0, 17.0), Some(35.3));
        assert_eq!(percent(0.0, 16.0), Some(0.0));
        assert_eq!(percent(3.0, 3.0), Some(100.0));
        assert_eq!(percent(0.0, 0.0), None);
    }

    #[test]
    fn response_time_is_the_median_in_whole_ms() {
        assert_eq!(median_ms(&mut [900_000, 300, 45_200]), Some(46));
        assert_eq!(median_ms(&mut [300]), Some(1));
        assert_eq!(median_ms(&mut []), None);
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
