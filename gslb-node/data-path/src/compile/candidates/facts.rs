//! Collects the facts about each endpoint. No rule here depends on whether the name has an alternative.

use super::Cause;
use crate::compile::pool::rulings::Grade;
use crate::steer::Avoidance;
use gslb_model::{Endpoint, MonitorId, Pool, PoolId, RegionId};
use gslb_state::Severity;
use gslb_state::health::HeldFailure;
use gslb_state::sites::PathState;
use gslb_state::{
    Degradation, Dial, EndpointState, Feature, Health, OverrideKind, State, StateSource,
};
use std::net::IpAddr;

/// The conditions under which a name uses a working candidate, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Role {
    Regular,
    /// The region is below its `min_healthy`.
    Short,
    Fallback,
}

/// A failure that counts only if the name has an alternative.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum UnconfirmedFailure {
    /// The node in the endpoint's site has lost its uplink.
    Uplink,
    /// The candidate has failed, but removing it could switch a name or select `all_down` by mistake.
    Guarded(Guard),
    /// So many endpoints failed at once that the check may be broken.
    Brake(HeldFailure),
}

/// The reason for which some names keep a failed candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Guard {
    /// Only a node that is probably cut off from a majority finds the candidate down.
    Failure,
    /// Like `Failure`, but without any reply, so it must not select `all_down` either.
    Silence,
    /// No server of an election passes, so the last leader stays in the answers.
    LastLeader,
}

/// An address or CNAME target that a name could return.
#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'s> {
    /// The pool and endpoint of the name. Behind an alias, the other fields describe the final endpoint.
    pub(super) pool: &'s Pool,
    pub(super) entry: &'s Endpoint,
    /// The state of `entry` itself, without its addresses and nested names.
    pub(super) entry_state: EndpointState,
    /// The pool and region of the final endpoint.
    pub(super) home: (&'s PoolId, &'s RegionId),
    pub(super) origin: &'s Endpoint,
    /// The setting that takes the most clients from the candidate. It is collected only for reports.
    pub(super) setting: Option<Cause<'s>>,
    pub(super) address: Option<IpAddr>,
    pub(super) grade: Grade,
    pub(super) role: Role,
    pub(super) check: Option<&'s MonitorId>,
    /// Whether the committed votes show that `check` passes.
    pub(super) passes: bool,
    /// Whether the endpoint is forced up although `check` fails.
    pub(super) hides_failure: bool,
    /// A failure that the brake of the pool does not hold, but that a broken check could explain.
    pub(super) unbraked_failure: Option<&'s Health>,
    pub(super) unconfirmed: Option<UnconfirmedFailure>,
    /// A reason to move clients away from a working endpoint, with the share that it leaves in per mille.
    pub(super) withdrawal: Option<(StateSource, u16)>,
    /// The avoidance that the endpoint's degradation calls for.
    pub(super) degraded: Avoidance,
    pub(super) severity: Option<Severity>,
    /// The state of the network path from the clients' continent. `None` if the path works.
    pub(super) path: Option<PathState>,
    /// Whether the candidate takes the clients of worse ones, although it is degraded.
    pub(super) stands_in: bool,
    pub(super) is_canary: bool,
    /// Whether the candidate must not gain clients, because its path or the rest of its frozen pool fails.
    pub(super) must_not_gain_clients: bool,
    /// Whether a region on the way to the candidate has the runtime weight 0.
    pub(super) is_turned_off: bool,
    /// Whether every nested name on the way gives the candidate to some client.
    pub(super) is_offered: bool,
    pub(super) is_nested: bool,
}

impl Candidate<'_> {
    pub(super) fn is_ipv6(&self) -> bool {
        self.address.is_some_and(|it| it.is_ipv6())
    }

    pub(super) fn works(&self) -> bool {
        self.grade.state == EndpointState::Up && self.unconfirmed.is_none()
    }

    /// Returns whether the brake keeps the failed candidate in the answers.
    pub(super) fn is_held(&self) -> bool {
        self.grade.state == EndpointState::Up
            && matches!(self.unconfirmed, Some(UnconfirmedFailure::Brake(_)))
    }

    /// Drops the drains, drills and weights of a candidate at a single site.
    pub(super) fn ignore_planned_work(&mut self, state: &State) {
        let Self { pool, entry, .. } = *self;
        self.entry_state = state.state_at_single_site(pool, entry);
        (self.grade.state, self.is_turned_off) = (self.entry_state, false);
        self.role =
            if state.site(pool, &entry.region).is_up() { Role::Regular } else { Role::Short };
        self.withdrawal.take_if(|(source, _)| *source != StateSource::Deleted);
        self.setting
            .take_if(|_| self.entry_state <= EndpointState::Sick && self.withdrawal.is_none());
        if state.is_forced(pool, entry, OverrideKind::ForceUp) {
            (self.unconfirmed, self.hides_failure) = (None, !state.health.is_up(&entry.id));
        }
    }

    /// Offers the candidate only if it is the `leader` of its pool, whatever the drains, drills and weights are.
    pub(super) fn follow_election(&mut self, state: &State, leader: Option<&Endpoint>) {
        let is_leader = leader.is_some_and(|it| it.id == self.entry.id);
        let has_failed = !state.election(self.entry).passes() || state.is_guarded(&self.entry.id);
        self.entry_state = if is_leader { EndpointState::Up } else { EndpointState::Sick };
        let cause = (!is_leader).then_some(StateSource::NotLeader);
        self.grade = Grade { state: self.entry_state, cause, ..Grade::UP };
        (self.role, self.is_turned_off, self.withdrawal, self.setting) =
            (Role::Regular, false, None, None);
        self.unconfirmed =
            (is_leader && has_failed).then_some(UnconfirmedFailure::Guarded(Guard::LastLeader));
    }

    /// Returns whether the candidate can take the clients of another one.
    pub(super) fn can_take_over(&self) -> bool {
        self.works() && self.is_offered && self.role == Role::Regular
    }
}

/// Returns whether any endpoint of a pool could be treated differently from its state.
pub(super) fn needs_judging(state: &State, pool: &Pool) -> bool {
    pool.expects_one()
        || pool.endpoints.iter().any(|it| {
            state.steered_target(it).is_some()
                || state.health.agreed.get(&it.id).is_some_and(|health| {
                    health.degraded.is_some() || health.avoided_paths().next().is_some()
                })
                || state.degraded_addresses.contains_key(&it.id)
                || unconfirmed(state, it).is_some()
                || state.is_held_back(&pool.id, &it.region)
                || withdrawal(state, pool, it).is_some()
        })
}

pub(super) fn avoidance_for(state: &State, pool: &Pool, cause: Option<Degradation>) -> Avoidance {
    match cause.filter(|it| state.undone_move(&pool.id, *it).is_none()) {
        None => Avoidance::None,
        Some(Degradation::RequestErrors) => Avoidance::Trial,
        Some(_) => Avoidance::Full,
    }
}

fn unconfirmed(state: &State, endpoint: &Endpoint) -> Option<UnconfirmedFailure> {
    let guard = || {
        let cause =
            state.is_guarded(&endpoint.id).then(|| state.degradation_of(&(&endpoint.id).into()))?;
        Some(UnconfirmedFailure::Guarded(if cause == Some(Degradation::GuardedFailure) {
            Guard::Failure
        } else {
            Guard::Silence
        }))
    };
    let held = || state.held.get(&endpoint.id).copied().map(UnconfirmedFailure::Brake);
    state.is_offline(endpoint).then_some(UnconfirmedFailure::Uplink).or_else(held).or_else(guard)
}

fn withdrawal(state: &State, pool: &Pool, endpoint: &Endpoint) -> Option<(StateSource, u16)> {
    if !state.steers_with(Feature::WholeNames) {
        return None;
    }
    let skipped = state.drills.running.values().find(|drill| {
        endpoint
            .regions()
            .any(|id| drill.applies_to(&pool.id, id) && state.drill_on(&pool.id, id).is_none())
    });
    let is_site_off =
        endpoint.site.as_ref().is_some_and(|site| state.has_runtime_weight_0(&pool.id, site));
    let is_deleted = state.kept_addresses.contains_key(&endpoint.id)
        && state.current_addresses(endpoint).is_some_and(|all| all.is_empty());
    let causes = [
        skipped.map(|drill| (StateSource::Drill, drill.keep)),
        is_site_off.then_some((StateSource::SiteWeight, 0)),
        is_deleted.then_some((StateSource::Deleted, 0)),
    ];
    causes.into_iter().flatten().min_by_key(|(_, kept)| *kept)
}

/// Returns one candidate without an address for each endpoint of a pool.
pub(super) fn endpoints<'s>(
    state: &'s State,
    pool: &'s Pool,
    role: Role,
    is_canary: bool,
) -> Vec<Candidate<'s>> {
    let (regions, avoided) = (state.regions_in(pool), state.avoided(pool));
    let candidate = |(entry, with_nesting): (&'s Endpoint, EndpointState)| {
        let (own, source) = state.state_without_nesting(pool, entry);
        let withdrawal = withdrawal(state, pool, entry);
        let entry_state = match source {
            // The state has found a replacement in the pool, but has ignored fences.
            StateSource::SiteWeight if withdrawal.is_some() => EndpointState::Up,
            _ if own > EndpointState::Sick => with_nesting,
            _ => own,
        };
        let (check, region) = (pool.monitor_of(entry), regions.get(&entry.region));
        let health = state.health.agreed.get(&entry.id);
        let is_forced_up = state.is_forced_up(pool, entry);
        let cause = health.and_then(|it| it.degraded).filter(|_| !is_forced_up).map(|it| it.cause);
        let degraded = avoidance_for(state, pool, cause);
        let avoidance = if avoided.contains_key(&entry.id) { degraded } else { Avoidance::None };
        let may_be_broken = |it: &&Health| match state.steers_with(Feature::JudgedChecks) {
            true => it.unconfirmed_until_ms.is_some(),
            false => !it.up && regions.len() == 1,
        };
        let has_brake = pool.brake.percent() < 100 && source == StateSource::Probes;
        let is_short = source != StateSource::SiteWeight && !region.is_some_and(|it| it.is_up());
        Candidate {
            pool,
            entry,
            entry_state,
            home: (&pool.id, &entry.region),
            origin: entry,
            setting: None,
            address: None,
            grade: Grade { state: entry_state, avoidance, ..Grade::UP },
            role: if is_short { role.max(Role::Short) } else { role },
            check,
            passes: health.is_some_and(|it| it.up && it.has_verdict())
                && !state.held.contains_key(&entry.id),
            hides_failure: is_forced_up && health.is_some_and(|it| !it.up),
            unbraked_failure: health.filter(|it| has_brake && may_be_broken(it)),
            severity: cause.map(Degradation::severity),
            unconfirmed: unconfirmed(state, entry).filter(|_| !is_forced_up),
            withdrawal,
            degraded,
            is_canary,
            is_turned_off: region.is_some_and(|it| it.dial == Dial::ZERO),
            must_not_gain_clients: false,
            stands_in: false,
            path: None,
            is_offered: true,
            is_nested: false,
        }
    };
    pool.endpoints.iter().zip(state.endpoint_states(pool)).map(candidate).collect()
}
