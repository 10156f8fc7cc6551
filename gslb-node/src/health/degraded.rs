//! Describes degraded endpoints for `status` and `health`.

use crate::context::finding::{Finding, MayDrain};
use crate::context::text::first_and_more;
use gslb_api::{DegradedLine, WarningCode};
use gslb_data_path::compile::Reason;
use gslb_data_path::outlook::{DetourEffect, detours};
use gslb_model::percent::format_per_mille;
use gslb_state::Severity;
use gslb_state::sites::PathState;
use gslb_state::sites::Unprobed;
use gslb_state::{ErrorShare, ServedState};

use gslb_data_path::compile::{Group, Lineup, names_by_group};
use gslb_data_path::outlook::Outlook;
use gslb_data_path::steer::Avoidance;
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, Region, RegionId};
use gslb_state::{Degradation, State};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The decisions of the names that use each pool with a degraded endpoint.
pub(crate) struct Lineups<'s>(BTreeMap<&'s PoolId, Vec<Lineup>>);

impl<'s> Lineups<'s> {
    pub(crate) fn new(state: &'s State) -> Self {
        let degraded = state.health.agreed.iter().filter(|(_, health)| health.degraded.is_some());
        let pools =
            degraded.filter_map(|(id, _)| Some((&state.config.endpoint(id)?.0.id, Vec::new())));
        let mut all = BTreeMap::from_iter(pools);
        for group in (!all.is_empty())
            .then(|| names_by_group(&state.config).into_keys())
            .into_iter()
            .flatten()
        {
            for pool in group.pools(state) {
                all.entry(pool).and_modify(|lineups| lineups.extend(group.lineup(state)));
            }
        }
        // A pool without names may be a fallback.
        for (pool, lineups) in all.iter_mut().filter(|(_, lineups)| lineups.is_empty()) {
            lineups.extend(
                Group { pool, policy: None, is_resolved: false, split: None }.lineup(state),
            );
        }
        Self(all)
    }

    fn of(&self, pool: &Pool) -> impl Iterator<Item = &Lineup> {
        self.0.get(&pool.id).into_iter().flatten()
    }
}

fn avoids(lineup: &Lineup, endpoint: &Endpoint) -> bool {
    lineup.pools.iter().any(|it| it.source.view.avoids(endpoint))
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
        avoided: lineups.of(pool).all(|it| avoids(it, endpoint)),
        reason: reason(state, &endpoint.id, degraded.cause),
    })
}

/// Returns the finding of a node, or only the cause on an observer, which has no votes.
pub(crate) fn reason(state: &State, id: &EndpointId, cause: Degradation) -> String {
    if let Some(monitor) =
        state.config.monitor_by_endpoint(id).filter(|it| state.is_unprobed(id, it))
    {
        return Unprobed::reason(monitor);
    }
    let own = state.votes_and_abstentions(id).map(|(_, vote)| vote);
    let addresses = state.address_health.get(id).into_iter().flat_map(|it| it.addresses.values());
    let vote = own
        .chain(addresses.flat_map(|it| it.votes.values()))
        .find(|vote| vote.degraded == Some(cause));
    let finding = vote.map_or_else(|| cause.to_string(), |vote| vote.reason.clone());
    match state.config.endpoint(id).and_then(|(pool, _)| state.undone_move(&pool.id, cause)) {
        Some(undone) => format!("{finding}; {undone}"),
        None => finding,
    }
}

/// Returns the pools that shed failing requests, or have a broken path or an endpoint that is degraded beyond a cooldown.
pub(crate) fn ailing_pools(state: &State) -> impl Iterator<Item = &Pool> {
    let all = state.health.agreed.iter();
    let ailing = all.filter(|(_, health)| {
        health.degraded.is_some_and(|it| it.cause != Degradation::Cooldown)
            || health.avoided_paths().next().is_some()
    });
    ailing
        .filter_map(|(id, _)| -> Option<&Pool> { Some(state.config.endpoint(id)?.0) })
        .chain(shedding(state).map(|(pool, ..)| pool))
}

fn shedding(state: &State) -> impl Iterator<Item = (&Pool, &RegionId, ErrorShare)> {
    state.error_shares.keys().filter_map(|(id, region)| {
        Some((&**state.config.pools.get(id)?, region, state.error_share(id, region)?))
    })
}

/// Returns a warning for each region in which pools shed failing requests. It has the figures of the worst pool.
pub(crate) fn shedding_warnings(state: &State) -> Vec<Finding> {
    let mut all = Vec::from_iter(shedding(state));
    all.sort_by_key(|(_, region, share)| (*region, share.kept));

    let mut warnings = Vec::new();
    for same in all.chunk_by(|a, b| a.1 == b.1) {
        let Some((pool, region, share)) = same.first() else { continue };
        let pools = first_and_more(same.iter().map(|(pool, _, _)| &pool.id));
        let is_uniform = same.iter().all(|(_, _, other)| other.kept == share.kept);
        let kept = format_per_mille(share.kept);
        let kept = if is_uniform { kept } else { format!("as little as {kept}") };
        let text = format!(
            "{region} keeps {kept} of its traffic in pool {pools}, because {share}. The rest returns in steps once the errors stop"
        );
        warnings.push(Finding::about(&pool.id, Some(region), text));
    }
    warnings
}

/// The effect of a degraded endpoint on clients.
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
    fn in_name(state: &State, lineup: &Lineup, pool: &Pool, endpoint: &Endpoint) -> Option<Self> {
        let (own, others): (Vec<_>, Vec<_>) =
            lineup.pools.iter().partition(|it| it.source.view.pool.id == pool.id);
        let view = &own.first()?.source.view;
        let policy = own.first()?.source.policy.as_ref();
        let is_manual = policy.and_then(|it| it.failover()).is_some_and(|it| it.is_manual());
        let regions = view.regions.iter().zip(&view.status);
        let healthy =
            regions.filter(|(_, it)| it.up && it.is_refuge && it.avoidance == Avoidance::None);
        let has_region = healthy.clone().any(|(_, it)| it.dial.millionths() > 0);
        let cause = state.degraded(pool, endpoint)?.cause;
        let avoids_any = || {
            lineup
                .pools
                .iter()
                .map(|it| &it.source.view)
                .any(|view| view.pool.endpoints.iter().any(|it| view.avoids(it)))
        };
        Some(match () {
            () if state.undone_move(&pool.id, cause).is_some() => Self::Undone,
            () if view.is_single_site && !avoids(lineup, endpoint) => Self::ManualFailback,
            () if cause.is_mild() && !avoids(lineup, endpoint) && avoids_any() => {
                Self::OthersAreWorse
            }
            () if !avoids(lineup, endpoint) => Self::MostAreDegraded,
            () if healthy.clone().any(|(it, _)| it.id == endpoint.region) => Self::EndpointAvoided,
            () if !has_region && others.iter().any(|it| it.is_refuge()) => Self::PoolAvoided,
            () if !has_region && !view.is_single_site => Self::NoHealthyRegion,
            () if is_manual => Self::ManualFailback,
            () => Self::RegionAvoided,
        })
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
        let (mut state, mut groups) = (actual.clone(), BTreeMap::<_, Vec<_>>::new());
        Arc::make_mut(&mut state.health).agreed.values_mut().for_each(|it| it.degraded = None);
        state.degraded_addresses = Arc::default();
        for group in names_by_group(&actual.config).into_keys() {
            group.pools(actual).for_each(|pool| groups.entry(pool).or_default().push(group));
        }
        Self { state, groups }
    }

    /// Returns those of `regions` that get clients in a pool. A pool without names may be a fallback, so all count.
    fn used_regions<'r>(
        &self,
        pool: &Pool,
        mut regions: BTreeSet<&'r RegionId>,
    ) -> BTreeSet<&'r RegionId> {
        if let Some(groups) = self.groups.get(&pool.id) {
            let outlooks =
                Vec::from_iter(groups.iter().filter_map(|it| Outlook::for_group(&self.state, *it)));
            let is_used = |region: &Arc<Region>| outlooks.iter().any(|it| it.uses(region));
            regions.retain(|id| self.state.config.regions.get(*id).is_some_and(is_used));
        }
        regions
    }
}

/// Returns the degraded endpoints of nested names that some outer name avoids.
fn avoided_behind_aliases(state: &State) -> BTreeSet<&EndpointId> {
    let has_alias =
        |id: &PoolId| state.config.pools.get(id).is_some_and(|it| it.families(None).alias);
    let outer =
        names_by_group(&state.config).into_keys().filter(|it| it.pools(state).any(has_alias));
    let causes = outer
        .flat_map(|it| it.causes(state))
        .flat_map(|((pool, _), all)| all.into_iter().filter(move |it| it.pool != pool));
    causes.filter(|it| it.reason == Reason::Degraded).map(|it| it.endpoint).collect()
}

/// The degraded endpoints, grouped by their effect, region and cause.
pub(crate) struct DegradedGroups<'s> {
    state: &'s ServedState,
    groups: BTreeMap<(Effect, &'s RegionId, Degradation), Vec<&'s EndpointId>>,
    /// The endpoints that only the names with manual failback keep.
    partly_left: Vec<&'s EndpointId>,
}

impl<'s> DegradedGroups<'s> {
    pub(crate) fn new(state: &'s ServedState) -> Self {
        let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
        let (lineups, mut partly_left) = (Lineups::new(state), Vec::new());
        let usual = LazyCell::new(|| UsualAnswers::new(state));
        let behind_aliases = LazyCell::new(|| avoided_behind_aliases(state));
        for pool in state.config.pools.values() {
            let found =
                pool.endpoints.iter().filter_map(|it| Some((it, state.degraded(pool, it)?)));
            // These endpoints have their own warning.
            let found = Vec::from_iter(found.filter(|(it, _)| !state.is_guarded(&it.id)));
            if found.is_empty() {
                continue;
            }
            let used = usual.used_regions(pool, found.iter().map(|(it, _)| &it.region).collect());
            for (endpoint, degraded) in found {
                let effects =
                    lineups.of(pool).filter_map(|it| Effect::in_name(state, it, pool, endpoint));
                let effects = BTreeSet::from_iter(effects);
                if effects.contains(&Effect::ManualFailback)
                    && effects.contains(&Effect::RegionAvoided)
                    && used.contains(&endpoint.region)
                    && degraded.cause != Degradation::Cooldown
                {
                    partly_left.push(&endpoint.id);
                }
                let effect = effects
                    .first()
                    .copied()
                    .filter(|it| used.contains(&endpoint.region) || *it == Effect::OthersAreWorse)
                    .unwrap_or(Effect::IdleRegion);
                let effect = match effect {
                    Effect::MostAreDegraded if behind_aliases.contains(&endpoint.id) => {
                        Effect::AliasAvoided
                    }
                    other => other,
                };
                // The measured times of slow endpoints differ.
                let cause = if degraded.cause.severity() == Severity::Slow {
                    Degradation::SlowProbes
                } else {
                    degraded.cause
                };
                let group = groups.entry((effect, &endpoint.region, cause)).or_default();
                group.push(&endpoint.id);
            }
        }
        Self { state, groups, partly_left }
    }

    /// Returns the warnings with one code. `DegradedServed` is for endpoints that fail requests and keep their clients.
    pub(crate) fn warnings(&self, code: &WarningCode, may_drain: MayDrain<'_>) -> Vec<Finding> {
        self.texts(Some(code), may_drain)
    }

    /// Returns the endpoints whose clients have moved to other regions or pools, even if that was undone. A cooldown does
    /// not count, because it follows a failure that is over. A confirmed broken path also counts if its clients stay.
    pub(crate) fn abandoned(self) -> BTreeSet<&'s EndpointId> {
        let groups = self.groups.into_iter().filter(|((effect, _, cause), _)| {
            matches!(
                effect,
                Effect::PoolAvoided | Effect::RegionAvoided | Effect::AliasAvoided | Effect::Undone
            ) && *cause != Degradation::Cooldown
        });
        let shed = shedding(self.state).flat_map(|(pool, region, _)| {
            pool.endpoints.iter().filter(move |it| it.region == *region)
        });
        let cut_off = detours(self.state, None)
            .into_iter()
            .filter(|it| it.effect <= DetourEffect::Moved)
            .flat_map(|it| it.endpoints);
        let cut_off = cut_off
            .filter(|id| self.state.avoided_paths(id).any(|(_, it)| it.state == PathState::Broken));
        groups
            .flat_map(|(_, ids)| ids)
            .chain(self.partly_left)
            .chain(shed.map(|it| &it.id))
            .chain(cut_off)
            .collect()
    }

    /// Returns notes on the endpoints that no client needs.
    pub(crate) fn notes(&self) -> Vec<Finding> {
        self.texts(None, &|_, _| false)
    }

    fn texts(&self, wanted: Option<&WarningCode>, may_drain: MayDrain<'_>) -> Vec<Finding> {
        let texts = self.groups.iter().filter_map(|(&(effect, region, cause), ids)| {
            let code = match (effect, cause) {
                (Effect::EndpointAvoided | Effect::IdleRegion, _) => None,
                (Effect::PoolAvoided | Effect::RegionAvoided, _) | (_, Degradation::Cooldown) => {
                    Some(&WarningCode::Degraded)
                }
                _ => Some(&WarningCode::DegradedServed),
            };
            let first = ids.first().filter(|_| code == wanted)?;
            let verb = if ids.len() == 1 { "is" } else { "are" };
            let (pool, endpoint) = self.state.config.endpoint(first)?;
            let reason = reason(self.state, first, self.state.degraded(pool, endpoint)?.cause);
            let ids = first_and_more(ids);
            let text =
                format!("{ids} in {region} {verb} degraded: {reason}. {}", effect.describe());
            let monitor = self.state.config.monitor_by_endpoint(first);
            let text = match effect {
                Effect::ManualFailback
                    if !self.state.can_drain_active_site(&pool.id)
                        || monitor.is_some_and(|it| self.state.is_unprobed(first, it)) =>
                {
                    format!("{text}; they need a `switchover`").into()
                }
                Effect::ManualFailback if may_drain(&pool.id, region) => Finding::with_change(
                    format!("{text}; to move those of pool {}:", pool.id),
                    format!("drain {region} --pool {} --for 1h --reason \"...\"", pool.id),
                ),
                _ => text.into(),
            };
            Some(Finding::about(&pool.id, Some(endpoint.physical_region()), text))
        });
        texts.collect()
    }
}
