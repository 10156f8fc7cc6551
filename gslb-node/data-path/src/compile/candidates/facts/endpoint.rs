//! Reads the facts about each endpoint of a pool from the state.

use super::{Facts, Home, Role, UnconfirmedFailure, UsedPool, Withdrawal};
use crate::compile::candidates::exceptions;
use crate::compile::pool::rulings::{AddressWeight, Grade};
use crate::steer::Avoidance;
use gslb_model::{Endpoint, Pool, RegionId};
use gslb_state::health::AvoidedEndpoints;
use gslb_state::{
    Degradation, Dial, EndpointState, Health, OverrideKind, RegionInPool, State, StateSource,
};
use std::collections::BTreeMap;

/// Returns whether a name could treat any endpoint of a pool differently from its state.
pub(in crate::compile::candidates) fn needs_judging(state: &State, pool: &Pool) -> bool {
    pool.expects_one() || pool.endpoints.iter().any(|endpoint| is_in_doubt(state, pool, endpoint))
}

/// Returns whether an endpoint has a fact whose effect depends on the name, such as a degradation, a nested name, an
/// unconfirmed failure or a withdrawal.
fn is_in_doubt(state: &State, pool: &Pool, endpoint: &Endpoint) -> bool {
    let is_impaired =
        state.health.agreed.get(&endpoint.id).is_some_and(|health| {
            health.degraded.is_some() || health.avoided_paths().next().is_some()
        });
    is_impaired
        || state.fails_with_reply(&endpoint.id)
        || state.steered_target(endpoint).is_some()
        || state.has_lost_ipv4(pool, endpoint)
        || state.degraded_addresses.contains_key(&endpoint.id)
        || unconfirmed_failure(state, pool, endpoint).is_some()
        || state.is_held_back(&pool.id, &endpoint.region)
        || withdrawal(state, pool, endpoint, false).is_some()
}

/// Returns the facts about each endpoint of a pool, still without addresses.
pub(in crate::compile::candidates) fn endpoints<'s>(
    state: &'s State,
    used: UsedPool<'s>,
    has_manual_failback: bool,
) -> Vec<Facts<'s>> {
    let pool = used.pool;
    let reader = PoolReader {
        state,
        used,
        has_manual_failback,
        regions: state.regions_in(pool),
        avoided: state.avoided(pool),
    };
    let endpoints = pool.endpoints.iter().zip(state.endpoint_states(pool));
    endpoints.map(|(entry, last_resort_state)| reader.facts(entry, last_resort_state)).collect()
}

/// The values that all endpoints of a pool share.
struct PoolReader<'s> {
    state: &'s State,
    used: UsedPool<'s>,
    has_manual_failback: bool,
    regions: BTreeMap<&'s RegionId, RegionInPool>,
    avoided: AvoidedEndpoints,
}

impl<'s> PoolReader<'s> {
    /// Collects the facts about an endpoint, without its addresses and without the steered name behind it.
    ///
    /// `last_resort_state` is used only if the endpoint is taken out. If its whole pool is taken out, that state ranks
    /// the working endpoints (`Drained`) before the others (`ForcedDown`).
    fn facts(&self, entry: &'s Endpoint, last_resort_state: EndpointState) -> Facts<'s> {
        let state = self.state;
        let pool = self.used.pool;

        // The state has applied a site's weight 0 without regard to fences, and a deleted host name without regard to
        // alternatives, so the name judges both again.
        let (own_state, source) = state.state_without_nesting(pool, entry);
        let withdrawal = withdrawal(state, pool, entry, self.has_manual_failback);
        let is_judged_again = source == StateSource::DeletedHost
            || (source == StateSource::SiteWeight && withdrawal.is_some());
        let entry_state = if is_judged_again {
            EndpointState::Up
        } else if own_state > EndpointState::Sick {
            last_resort_state
        } else {
            own_state
        };

        let region = self.regions.get(&entry.region);
        let is_region_up = region.is_some_and(RegionInPool::is_up);
        let role = if is_region_up || is_judged_again || source == StateSource::SiteWeight {
            self.used.role
        } else {
            self.used.role.max(Role::BelowMinHealthy)
        };

        // `force up` overrules every result of the probes.
        let health = state.health.agreed.get(&entry.id);
        let is_forced_up = state.is_forced_up(pool, entry);
        let (degradation, unconfirmed) = if is_forced_up {
            (None, None)
        } else {
            let degraded = health.and_then(|health| health.degraded);
            (degraded.map(|degraded| degraded.cause), unconfirmed_failure(state, pool, entry))
        };
        let degraded = degradation.map_or(Avoidance::None, |cause| avoidance(state, pool, cause));
        let is_avoided_in_pool = self.avoided.contains_key(&entry.id);
        let avoidance = if is_avoided_in_pool { degraded } else { Avoidance::None };

        let is_held = state.held.contains_key(&entry.id);
        let has_passed = health.is_some_and(|health| health.up && health.has_verdict());
        let failed_ms = health.filter(|health| !health.up).map(|health| health.since_ms);
        Facts {
            pool,
            entry,
            entry_state,
            is_held_back: self.has_manual_failback && state.is_held_back(&pool.id, &entry.region),
            origin: entry,
            home: Home { pool: &pool.id, region: &entry.region },
            address: None,
            final_region: Some(&entry.region),
            is_nested: false,
            is_offered: true,
            weight: AddressWeight::FULL,
            check: pool.monitor_of(entry),
            passes: has_passed && !is_held,
            failed_ms,
            failure: if is_forced_up { None } else { state.failure_kind(&entry.id) },
            hides_failure: is_forced_up && (failed_ms.is_some() || is_held),
            unbraked_failure: health.filter(|health| self.may_be_broken_check(health, source)),
            unconfirmed,
            degraded,
            severity: degradation.map(Degradation::severity),
            path: None,
            role,
            is_canary: self.used.is_canary,
            has_weight_0: region.is_some_and(|region| region.dial == Dial::ZERO),
            withdrawal,
            setting: None,
            grade: Grade { state: entry_state, avoidance, ..Grade::UP },
        }
    }

    /// Returns whether an endpoint has a committed failure that a broken check could explain. That needs a pool with a
    /// brake, and an endpoint whose state comes from its probes.
    fn may_be_broken_check(&self, health: &Health, source: StateSource) -> bool {
        self.used.pool.brake.percent() < 100
            && source == StateSource::Probes
            && health.unconfirmed_until_ms.is_some()
    }
}

/// Returns how much of its traffic an endpoint or address should lose because of a degradation.
pub(super) fn avoidance(state: &State, pool: &Pool, cause: Degradation) -> Avoidance {
    if exceptions::undone_move(state, pool, cause) {
        Avoidance::None
    } else if exceptions::trial(cause) {
        Avoidance::Trial
    } else {
        Avoidance::Full
    }
}

/// Returns the failure that leaves the decision to each name, or `None` if the endpoint has none. A lost uplink takes
/// precedence.
fn unconfirmed_failure(
    state: &State,
    pool: &Pool,
    endpoint: &Endpoint,
) -> Option<UnconfirmedFailure> {
    if state.is_offline(endpoint) {
        return Some(UnconfirmedFailure::Uplink);
    }
    if state.has_deleted_host(pool, endpoint) {
        return Some(UnconfirmedFailure::DeletedHost);
    }
    state.held.get(&endpoint.id).copied().map(UnconfirmedFailure::Brake)
}

/// Returns the withdrawal that leaves an endpoint the least traffic, or `None` if it has none. The possible causes are
/// a drill that the state has skipped in this pool, the runtime weight 0 of its site, the deletion of all its
/// addresses, and an expired override that a node without a quorum ignores.
fn withdrawal(
    state: &State,
    pool: &Pool,
    endpoint: &Endpoint,
    has_manual_failback: bool,
) -> Option<Withdrawal> {
    // The state skips a drill in a pool that has no other region, but the name may have another pool.
    let skipped_drill = state.drills.running.values().find(|drill| {
        endpoint.regions().any(|region| {
            drill.applies_to(&pool.id, region) && state.drill_on(&pool.id, region).is_none()
        })
    });
    let has_site_weight_0 =
        endpoint.site.as_ref().is_some_and(|site| state.has_runtime_weight_0(&pool.id, site));
    let is_deleted = state.kept_addresses.contains_key(&endpoint.id)
        && state.current_addresses(endpoint).is_some_and(|addresses| addresses.is_empty());

    // An override whose time is up must not send clients back to a site that awaits failback.
    let has_failed_over =
        || pool.endpoints.iter().any(|other| state.awaits_failback(&pool.id, &other.region));
    let expired = state
        .ignored_override(pool, endpoint)
        .filter(|_| !(has_manual_failback && has_failed_over()));

    let withdrawals = [
        skipped_drill.map(|drill| Withdrawal { source: StateSource::Drill, kept: drill.keep }),
        has_site_weight_0.then_some(Withdrawal::complete(StateSource::SiteWeight)),
        is_deleted.then_some(Withdrawal::complete(StateSource::Deleted)),
        expired.map(Withdrawal::complete),
    ];
    withdrawals.into_iter().flatten().min_by_key(|withdrawal| withdrawal.kept)
}

impl Facts<'_> {
    /// Returns the facts for the active site of a name with `single_site`, whose clients must not leave that site.
    ///
    /// A drained or drilled endpoint stays out only if the site can do without it. The weight of the region does not
    /// count. Failures, `force down` and deleted addresses still do.
    pub(in crate::compile::candidates) fn at_single_site(self, state: &State) -> Self {
        let Self { pool, entry, .. } = self;
        let entry_state = state.state_at_single_site(pool, entry);
        let is_site_up = state.site(pool, &entry.region).is_up();
        let withdrawal =
            self.withdrawal.filter(|withdrawal| withdrawal.source == StateSource::Deleted);
        let is_taken_out = entry_state > EndpointState::Sick || withdrawal.is_some();
        let facts = Self {
            entry_state,
            role: if is_site_up { Role::Regular } else { Role::BelowMinHealthy },
            has_weight_0: false,
            withdrawal,
            setting: if is_taken_out { self.setting } else { None },
            grade: Grade { state: entry_state, ..self.grade },
            ..self
        };

        // Without the drain of the endpoint, the `force up` of its region counts again.
        if state.is_forced(pool, entry, OverrideKind::ForceUp) {
            Self { unconfirmed: None, hides_failure: !state.health.is_up(&entry.id), ..facts }
        } else {
            facts
        }
    }

    /// Returns the facts for a pool with `expect = "one"`. Only its `leader` is up, whatever the drains, drills and
    /// weights are. A leader that no longer passes stays up as a last resort, so that each name decides whether
    /// to keep it.
    pub(in crate::compile::candidates) fn in_election(
        self,
        state: &State,
        leader: Option<&Endpoint>,
    ) -> Self {
        let facts = Self {
            failure: None,
            unconfirmed: None,
            role: Role::Regular,
            has_weight_0: false,
            withdrawal: None,
            setting: None,
            ..self
        };

        if leader.is_none_or(|leader| leader.id != self.entry.id) {
            let cause = Some(StateSource::NotLeader);
            let grade = Grade { state: EndpointState::Sick, cause, ..Grade::UP };
            return Self { entry_state: EndpointState::Sick, grade, ..facts };
        }

        let has_failed = !state.election(self.entry).passes();
        let unconfirmed = has_failed.then_some(UnconfirmedFailure::LastResort);
        Self { entry_state: EndpointState::Up, unconfirmed, grade: Grade::UP, ..facts }
    }
}
