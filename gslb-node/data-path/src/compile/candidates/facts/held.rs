//! Gives the endpoints of held sites their committed health. `gslb_state::served::Holds` lists these sites.

use super::endpoint::avoidance;
use super::{Facts, Role, UnconfirmedFailure};
use crate::compile::pool::rulings::Grade;
use crate::steer::Avoidance;
use gslb_model::{EndpointId, PoolId, RegionId};
use gslb_state::served::{CommittedHealth, Hold, HoldReason};
use gslb_state::{Degradation, Dial, EndpointState, State, StateSource};

/// The holds of the name that is being decided and of its outer names, outermost first. An outer name's hold includes
/// the endpoints behind its aliases.
#[derive(Default)]
pub(in crate::compile::candidates) struct ActiveHolds<'s>(Vec<&'s Hold>);

impl<'s> ActiveHolds<'s> {
    pub(in crate::compile::candidates) fn push(&mut self, hold: &'s Hold) {
        self.0.push(hold);
    }

    pub(in crate::compile::candidates) fn pop(&mut self) {
        self.0.pop();
    }

    pub(in crate::compile::candidates) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the committed health of an endpoint, or `None` if its true health applies.
    pub(in crate::compile::candidates) fn health_of(
        &self,
        id: &EndpointId,
    ) -> Option<&'s CommittedHealth> {
        self.0.iter().find_map(|hold| hold.health_of(id))
    }

    /// Returns the regions of a pool that skip their slow start, each with its share in per mille.
    pub(in crate::compile::candidates) fn shares_in(&self, pool: &PoolId) -> Vec<(RegionId, u16)> {
        let shares = self.0.iter().flat_map(|hold| &hold.shares);
        let of_pool = shares.filter(|((id, _), _)| id == pool);
        of_pool.map(|((_, region), share)| (region.clone(), *share)).collect()
    }
}

impl Facts<'_> {
    /// Returns the facts about an endpoint that works according to its `committed` health. Overrides, drills and
    /// elections still apply.
    pub(in crate::compile::candidates) fn with_committed_health(
        self,
        state: &State,
        committed: &CommittedHealth,
    ) -> Self {
        if self.entry_state > EndpointState::Sick
            || self.grade.cause == Some(StateSource::NotLeader)
        {
            return self;
        }

        let role = if self.role == Role::BelowMinHealthy { Role::Regular } else { self.role };
        let id = &self.entry.id;
        let has_failed = !state.health.is_up(id) || state.held.contains_key(id);
        if !has_failed || self.hides_failure {
            return Self { role, ..self };
        }

        let degradation = committed.degradation;
        let degraded =
            degradation.map_or(Avoidance::None, |cause| avoidance(state, self.pool, cause));
        Self {
            entry_state: EndpointState::Up,
            failure: None,
            unbraked_failure: None,
            unconfirmed: Some(UnconfirmedFailure::HeldByName),
            degraded,
            severity: degradation.map(Degradation::severity),
            role,
            grade: Grade { state: EndpointState::Up, avoidance: degraded, ..self.grade },
            ..self
        }
    }

    /// Applies the rules that the name's own `hold` has for the site of a candidate.
    pub(in crate::compile::candidates) fn at_held_site(self, hold: &Hold) -> Self {
        let Some(site) = hold.site(&self.pool.id, &self.entry.region) else { return self };
        if site.reason == HoldReason::RecoveredStandby {
            Self { is_held_back: true, ..self }
        } else if site.is_last_resort {
            Self { has_weight_0: true, grade: Grade { dial: Dial::ZERO, ..self.grade }, ..self }
        } else {
            self
        }
    }

    /// Returns the facts that an outer name gets about a candidate of a nested name. An outer name that is not held
    /// itself leaves a held failure if it has somewhere else to go.
    pub(super) fn for_outer_name(self, outer: &ActiveHolds<'_>) -> Self {
        let is_held = self.unconfirmed == Some(UnconfirmedFailure::HeldByName);
        if is_held && outer.health_of(&self.origin.id).is_none() {
            let grade = Grade { overrules_probes: true, ..self.grade };
            return Self { unconfirmed: Some(UnconfirmedFailure::LastResort), grade, ..self };
        }
        self
    }
}
