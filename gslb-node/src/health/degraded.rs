//! Describes degraded endpoints for `status` and `health`.

use crate::context::finding::{Finding, MayDrain};
use crate::context::text::first_and_more;
use gslb_api::{DegradedLine, WarningCode};
use gslb_data_path::compile::{Group, Lineup, Reason, names_by_group};
use gslb_data_path::demand::KeptTraffic;
use gslb_data_path::outlook::{DetourEffect, Outlook, detours};
use gslb_data_path::steer::Avoidance;
use gslb_model::percent::format_per_mille;
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId};
use gslb_state::sites::{PathState, Unprobed};
use gslb_state::{Degradation, ErrorShare, ServedState, Severity, State};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Returns the findings about degraded endpoints.
pub(super) fn findings(state: &ServedState, may_drain: MayDrain<'_>) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (key, ids) in DegradedGroups::new(state).groups {
        findings.extend(key.finding(state, &ids, may_drain));
    }
    findings
}

/// The decisions of the names that use each pool with a degraded endpoint.
pub(crate) struct Lineups<'s>(BTreeMap<&'s PoolId, Vec<Lineup>>);

impl<'s> Lineups<'s> {
    pub(crate) fn new(state: &'s State) -> Self {
        let mut by_pool: BTreeMap<&PoolId, Vec<Lineup>> = BTreeMap::new();
        for (id, health) in state.health.agreed.iter() {
            if health.degraded.is_some()
                && let Some((pool, _)) = state.config.endpoint(id)
            {
                by_pool.entry(&pool.id).or_default();
            }
        }
        if by_pool.is_empty() {
            return Self(by_pool);
        }

        for group in names_by_group(&state.config).into_keys() {
            for pool in group.pools(state) {
                if let Some(lineups) = by_pool.get_mut(pool) {
                    lineups.extend(group.lineup(state));
                }
            }
        }

        // A pool without names may be a fallback.
        for (&pool, lineups) in &mut by_pool {
            if lineups.is_empty() {
                let alone = Group { pool, policy: None, is_resolved: false, split: None };
                lineups.extend(alone.lineup(state));
            }
        }
        Self(by_pool)
    }

    fn of(&self, pool: &Pool) -> impl Iterator<Item = &Lineup> {
        self.0.get(&pool.id).into_iter().flatten()
    }
}

fn avoids(lineup: &Lineup, endpoint: &Endpoint) -> bool {
    lineup.pools.iter().any(|contender| contender.source.view.avoids(endpoint))
}

fn avoids_any_endpoint(lineup: &Lineup) -> bool {
    lineup.pools.iter().any(|contender| {
        let view = &contender.source.view;
        view.pool.endpoints.iter().any(|endpoint| view.avoids(endpoint))
    })
}

/// Returns the degradation of an endpoint.
pub(crate) fn line(
    state: &State,
    pool: &Pool,
    endpoint: &Endpoint,
    lineups: &Lineups<'_>,
) -> Option<DegradedLine> {
    let degraded = state.degraded(pool, endpoint)?;
    Some(DegradedLine {
        cause: degraded.cause.into(),
        since_ms: degraded.since_ms,
        avoided: lineups.of(pool).all(|lineup| avoids(lineup, endpoint)),
        reason: reason(state, &endpoint.id, degraded.cause),
    })
}

/// Returns the reason that a node has voted, or only the cause on an observer, which has no votes.
pub(crate) fn reason(state: &State, id: &EndpointId, cause: Degradation) -> String {
    if let Some(monitor) = state.config.monitor_by_endpoint(id)
        && state.is_unprobed(id, monitor)
    {
        return Unprobed::reason(monitor);
    }

    let on_endpoint = state.votes_and_abstentions(id).map(|(_, vote)| vote);
    let host = state.address_health.get(id);
    let addresses = host.into_iter().flat_map(|host| host.addresses.values());
    let on_addresses = addresses.flat_map(|address| address.votes.values());
    let vote = on_endpoint.chain(on_addresses).find(|vote| vote.degradation() == Some(cause));
    let reason = vote.map_or_else(|| cause.to_string(), |vote| vote.reason.clone());

    match state.config.endpoint(id).and_then(|(pool, _)| state.undone_move(&pool.id, cause)) {
        Some(undone) => format!("{reason}; {undone}"),
        None => reason,
    }
}

/// Returns the pools that shed failing requests, or have a broken path or an endpoint that is degraded beyond a cooldown.
pub(crate) fn ailing_pools(state: &State) -> impl Iterator<Item = &Pool> {
    let ailing = state.health.agreed.iter().filter(|(_, health)| {
        health.degraded.is_some_and(|degraded| degraded.cause != Degradation::Cooldown)
            || health.avoided_paths().next().is_some()
    });
    ailing
        .filter_map(|(id, _)| -> Option<&Pool> { Some(state.config.endpoint(id)?.0) })
        .chain(shedding(state).map(|shed| shed.pool))
}

/// A region that sheds the traffic of a pool, because requests fail there.
struct Shedding<'s> {
    pool: &'s Pool,
    region: &'s RegionId,
    share: ErrorShare,
}

fn shedding(state: &State) -> impl Iterator<Item = Shedding<'_>> {
    state.error_shares.keys().filter_map(|(id, region)| {
        let pool = &**state.config.pools.get(id)?;
        let share = state.error_share(id, region)?;
        Some(Shedding { pool, region, share })
    })
}

/// Returns a warning for each region in which pools shed failing requests. It has the figures of the worst pool.
pub(crate) fn shedding_warnings(state: &State, traffic: &KeptTraffic) -> Vec<Finding> {
    let mut all: Vec<_> = shedding(state).collect();
    for Shedding { pool, region, share } in &mut all {
        share.kept = traffic.with_errors(state, &pool.id, region).unwrap_or(share.kept);
    }
    all.sort_by_key(|shed| (shed.region, shed.share.kept));

    let mut warnings = Vec::new();
    for in_region in all.chunk_by(|a, b| a.region == b.region) {
        let Some(Shedding { pool, region, share }) = in_region.first() else { continue };
        let pools = first_and_more(in_region.iter().map(|shed| &shed.pool.id));
        let is_uniform = in_region.iter().all(|shed| shed.share.kept == share.kept);
        let kept = format_per_mille(share.kept);
        let kept = if is_uniform { kept } else { format!("as little as {kept}") };

        let problem =
            format!("{region} keeps {kept} of its traffic in pool {pools}, because {share}");
        let warning = Finding::warning(WarningCode::Degraded, "shedding", problem);
        let advice = "The rest returns in steps once the errors stop";
        warnings.push(warning.pool(&pool.id).region(region).group(region).advice(advice));
    }
    warnings
}

/// The effect of a degraded endpoint on clients. If its names differ, the first effect in this order counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Effect {
    Undone,
    OthersAreWorse,
    MostAreDegraded,
    AliasAvoided,
    NoHealthyRegion,
    ManualFailback,
    PoolAvoided,
    RegionAvoided,
    EndpointAvoided,
    IdleRegion,
}

impl Effect {
    /// Returns the effect on the names with one lineup, or `None` if the lineup lacks the pool.
    fn in_name(state: &State, lineup: &Lineup, pool: &Pool, endpoint: &Endpoint) -> Option<Self> {
        let (own, others): (Vec<_>, Vec<_>) =
            lineup.pools.iter().partition(|contender| contender.source.view.pool.id == pool.id);
        let source = &own.first()?.source;
        let view = &source.view;
        let cause = state.degraded(pool, endpoint)?.cause;
        if state.undone_move(&pool.id, cause).is_some() {
            return Some(Self::Undone);
        }

        // Clients still get the endpoint.
        if !avoids(lineup, endpoint) {
            return Some(if view.is_single_site {
                Self::ManualFailback
            } else if cause.is_mild() && avoids_any_endpoint(lineup) {
                Self::OthersAreWorse
            } else {
                Self::MostAreDegraded
            });
        }

        // Clients prefer the endpoint's own region, then the other regions of the pool, and then other pools.
        let mut has_healthy_region = false;
        for (region, status) in view.regions.iter().zip(&view.status) {
            if !status.up || !status.is_refuge || status.avoidance != Avoidance::None {
                continue;
            }
            if region.id == endpoint.region {
                return Some(Self::EndpointAvoided);
            }
            has_healthy_region |= status.dial.millionths() > 0;
        }
        if !has_healthy_region && others.iter().any(|other| other.is_refuge()) {
            return Some(Self::PoolAvoided);
        }
        if !has_healthy_region && !view.is_single_site {
            return Some(Self::NoHealthyRegion);
        }

        let failover = source.policy.as_ref().and_then(|policy| policy.failover());
        let is_manual = failover.is_some_and(|failover| failover.is_manual());
        Some(if is_manual { Self::ManualFailback } else { Self::RegionAvoided })
    }

    fn topic(self) -> &'static str {
        match self {
            Self::Undone => "undone",
            Self::OthersAreWorse => "others_worse",
            Self::MostAreDegraded => "most_degraded",
            Self::AliasAvoided => "alias_avoided",
            Self::NoHealthyRegion => "no_healthy_region",
            Self::ManualFailback => "manual_failback",
            Self::PoolAvoided => "pool_avoided",
            Self::RegionAvoided => "region_avoided",
            Self::EndpointAvoided => "endpoint_avoided",
            Self::IdleRegion => "standby",
        }
    }

    fn describe(self) -> &'static str {
        match self {
            Self::Undone => "Clients stay",
            Self::OthersAreWorse => "Clients get it because the other endpoints are worse",
            Self::MostAreDegraded => "Most of the pool is degraded, so no traffic moves",
            Self::AliasAvoided => "Only the clients of outer names move",
            Self::NoHealthyRegion => "No healthy region can take the clients",
            Self::ManualFailback => "Names with manual failback do not switch",
            Self::RegionAvoided => "Clients get healthy regions where possible",
            Self::PoolAvoided => "Clients get healthy pools where possible",
            Self::IdleRegion => "The region is a standby, so no client is affected",
            Self::EndpointAvoided => "Clients get healthy endpoints instead",
        }
    }
}

/// The answers that clients would get if no endpoint were degraded.
struct UsualAnswers<'s> {
    state: State,
    groups: BTreeMap<&'s PoolId, Vec<Group<'s>>>,
}

impl<'s> UsualAnswers<'s> {
    fn new(actual: &'s State) -> Self {
        let mut state = actual.clone();
        for health in Arc::make_mut(&mut state.health).agreed.values_mut() {
            health.degraded = None;
        }
        state.degraded_addresses = Arc::default();

        let mut groups = BTreeMap::<_, Vec<_>>::new();
        for group in names_by_group(&actual.config).into_keys() {
            for pool in group.pools(actual) {
                groups.entry(pool).or_default().push(group);
            }
        }
        Self { state, groups }
    }

    /// Returns those of `regions` that get clients in a pool. A pool without names may be a fallback, so all count.
    fn used_regions<'r>(
        &self,
        pool: &Pool,
        mut regions: BTreeSet<&'r RegionId>,
    ) -> BTreeSet<&'r RegionId> {
        let Some(groups) = self.groups.get(&pool.id) else { return regions };
        let outlooks: Vec<_> =
            groups.iter().filter_map(|group| Outlook::for_group(&self.state, *group)).collect();
        regions.retain(|id| {
            let Some(region) = self.state.config.regions.get(*id) else { return false };
            outlooks.iter().any(|outlook| outlook.uses(region))
        });
        regions
    }
}

/// Returns the degraded endpoints of nested names that some outer name avoids.
fn avoided_behind_aliases(state: &State) -> BTreeSet<&EndpointId> {
    let mut avoided = BTreeSet::new();
    for group in names_by_group(&state.config).into_keys() {
        let mut pools = group.pools(state).filter_map(|id| state.config.pools.get(id));
        if !pools.any(|pool| pool.families(None).alias) {
            continue;
        }
        for ((outer_pool, _), causes) in group.causes(state) {
            for cause in causes {
                if cause.pool != outer_pool && cause.reason == Reason::Degraded {
                    avoided.insert(cause.endpoint);
                }
            }
        }
    }
    avoided
}

/// Returns the degraded endpoints of a pool with their causes.
fn degraded_endpoints<'s>(state: &State, pool: &'s Pool) -> Vec<(&'s Endpoint, Degradation)> {
    let mut found = Vec::new();
    for endpoint in pool.endpoints.iter() {
        if let Some(degraded) = state.degraded(pool, endpoint) {
            found.push((endpoint, degraded.cause));
        }
    }
    found
}

/// The degraded endpoints, grouped by their effect, region and cause.
pub(crate) struct DegradedGroups<'s> {
    state: &'s ServedState,
    groups: BTreeMap<GroupKey<'s>, Vec<&'s EndpointId>>,
    /// The endpoints that only the names with manual failback keep.
    partly_left: Vec<&'s EndpointId>,
}

impl<'s> DegradedGroups<'s> {
    pub(crate) fn new(state: &'s ServedState) -> Self {
        let lineups = Lineups::new(state);
        let usual = LazyCell::new(|| UsualAnswers::new(state));
        let behind_aliases = LazyCell::new(|| avoided_behind_aliases(state));

        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let mut partly_left = Vec::new();
        for pool in state.config.pools.values() {
            let degraded = degraded_endpoints(state, pool);
            if degraded.is_empty() {
                continue;
            }
            let regions = degraded.iter().map(|&(endpoint, _)| &endpoint.region).collect();
            let used_regions = usual.used_regions(pool, regions);

            for (endpoint, cause) in degraded {
                let is_used = used_regions.contains(&endpoint.region);
                let effects: BTreeSet<_> = lineups
                    .of(pool)
                    .filter_map(|lineup| Effect::in_name(state, lineup, pool, endpoint))
                    .collect();
                if is_used
                    && cause != Degradation::Cooldown
                    && effects.contains(&Effect::ManualFailback)
                    && effects.contains(&Effect::RegionAvoided)
                {
                    partly_left.push(&endpoint.id);
                }

                let effect = match effects.first().copied() {
                    // The endpoint has clients now, even if its region usually has none.
                    Some(Effect::OthersAreWorse) => Effect::OthersAreWorse,
                    Some(Effect::MostAreDegraded)
                        if is_used && behind_aliases.contains(&endpoint.id) =>
                    {
                        Effect::AliasAvoided
                    }
                    Some(effect) if is_used => effect,
                    _ => Effect::IdleRegion,
                };
                // The measured times of slow endpoints differ, and must not split a group.
                let is_slow = cause.severity() == Severity::Slow;
                let cause = if is_slow { Degradation::SlowProbes } else { cause };
                let key = GroupKey { effect, region: &endpoint.region, cause };
                groups.entry(key).or_default().push(&endpoint.id);
            }
        }
        Self { state, groups, partly_left }
    }

    /// Returns the endpoints whose clients have moved to other regions or pools, even if that was undone. A cooldown does
    /// not count, because it follows a failure that is over. A confirmed broken path also counts if its clients stay.
    pub(crate) fn abandoned(self) -> BTreeSet<&'s EndpointId> {
        let state = self.state;
        let mut abandoned = BTreeSet::from_iter(self.partly_left);
        for (key, ids) in self.groups {
            let has_moved = matches!(
                key.effect,
                Effect::PoolAvoided | Effect::RegionAvoided | Effect::AliasAvoided | Effect::Undone
            );
            if has_moved && key.cause != Degradation::Cooldown {
                abandoned.extend(ids);
            }
        }

        let usual = LazyCell::new(|| UsualAnswers::new(state));
        for Shedding { pool, region, .. } in shedding(state) {
            // An idle standby can shed too, but has no clients to lose.
            if usual.used_regions(pool, [region].into()).is_empty() {
                continue;
            }
            let in_region = pool.endpoints.iter().filter(|endpoint| endpoint.region == *region);
            abandoned.extend(in_region.map(|endpoint| &endpoint.id));
        }

        for detour in detours(state, None) {
            if detour.effect > DetourEffect::Moved {
                continue;
            }
            for id in detour.endpoints {
                if state.avoided_paths(id).any(|(_, path)| path.state == PathState::Broken) {
                    abandoned.insert(id);
                }
            }
        }
        abandoned
    }
}

/// What the endpoints of one finding have in common.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct GroupKey<'s> {
    effect: Effect,
    region: &'s RegionId,
    cause: Degradation,
}

impl GroupKey<'_> {
    /// Returns the finding about the endpoints of the group. The first endpoint provides the reason and the pool.
    fn finding(
        self,
        state: &State,
        ids: &[&EndpointId],
        may_drain: MayDrain<'_>,
    ) -> Option<Finding> {
        let Self { effect, region, cause } = self;
        let first = *ids.first()?;
        let (pool, endpoint) = state.config.endpoint(first)?;
        let reason = reason(state, first, state.degraded(pool, endpoint)?.cause);
        let verb = if ids.len() == 1 { "is" } else { "are" };
        let listed = first_and_more(ids);
        let problem =
            format!("{listed} in {region} {verb} degraded: {reason}. {}", effect.describe());

        let topic = effect.topic();
        let finding = match (effect, cause) {
            (Effect::EndpointAvoided | Effect::IdleRegion, _) => {
                Finding::note(WarningCode::Degraded, topic, problem)
            }
            (Effect::PoolAvoided | Effect::RegionAvoided, _) | (_, Degradation::Cooldown) => {
                Finding::warning(WarningCode::Degraded, topic, problem)
            }
            // The endpoints fail requests and keep their clients.
            _ => Finding::warning(WarningCode::DegradedServed, topic, problem),
        };
        let finding = finding
            .pool(&pool.id)
            .region(endpoint.physical_region())
            .group(format!("{region},{cause:?}"));
        if effect != Effect::ManualFailback {
            return Some(finding);
        }

        let monitor = state.config.monitor_by_endpoint(first);
        let is_unprobed = monitor.is_some_and(|monitor| state.is_unprobed(first, monitor));
        let pool = &pool.id;
        if is_unprobed || !state.can_drain_active_site(pool) {
            Some(finding.advice("They need a `switchover`"))
        } else if may_drain(pool, region) {
            let command = format!("gslbctl drain {region} --pool {pool} --for 1h --reason \"...\"");
            Some(finding.change(format!("To move those of pool {pool}"), command))
        } else {
            Some(finding)
        }
    }
}
