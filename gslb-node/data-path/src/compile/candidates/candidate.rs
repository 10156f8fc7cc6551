//! A candidate of a name: the facts, which never change, and the treatment that the name has decided on.

use super::facts::{Facts, Role, UnconfirmedFailure};
use crate::compile::pool::rulings::Grade;
use crate::steer::Avoidance;
use gslb_state::health::HeldFailure;
use gslb_state::{Dial, EndpointState, Severity, StateSource};

/// The result of the decision for one candidate. Each field is the result of one step of [`super::judge`], in this
/// order. The default leaves a candidate as it is in its pool.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Treatment {
    /// A failure that the name holds back, although the brake of the pool has let it pass.
    pub(super) held: Option<HeldFailure>,
    /// Set if an unconfirmed failure counts, to the source of that failure.
    pub(super) removed: Option<StateSource>,
    /// Whether the candidate precedes the other failed ones, because it still replies.
    pub(super) is_first_of_failed: bool,
    /// Whether the brake keeps failed candidates of the same pool in the answers.
    pub(super) is_in_frozen_pool: bool,
    pub(super) planned_move: Option<PlannedMove>,
    pub(super) path: Option<PathEffect>,
    /// Whether the candidate takes the clients of worse ones, although it is degraded.
    pub(super) stands_in: bool,
    /// Whether a degradation of the candidate counts, because healthy candidates can take its clients in some audience.
    pub(super) has_refuge: bool,
    /// Whether the candidate counts as failed while the active site may recover.
    pub(super) waits_for_active_site: bool,
}

/// The effect of a withdrawal on a working candidate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PlannedMove {
    /// The candidate keeps this share of its traffic, in per mille.
    Partial(u16),
    /// The candidate counts as drained.
    Complete(StateSource),
    /// The candidate gets the runtime weight 0, so it keeps only the fenced clients that have nothing else.
    LastResort,
}

/// The effect of the network path from the clients' continent, while that continent reaches another candidate better.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PathEffect {
    /// The candidate keeps its clients, but gains no others.
    Doubtful,
    Degraded(Severity),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Candidate<'s> {
    facts: Facts<'s>,
    pub(super) treatment: Treatment,
}

impl<'s> Candidate<'s> {
    pub(super) fn undecided(facts: Facts<'s>) -> Self {
        Self { facts, treatment: Treatment::default() }
    }

    pub(super) fn facts(&self) -> &Facts<'s> {
        &self.facts
    }

    /// Returns the result of the decision as facts, for an outer name that has an alias to this name.
    pub(super) fn as_facts(&self) -> Facts<'s> {
        Facts {
            unconfirmed: self.unconfirmed(),
            degraded: self.degraded(),
            severity: self.severity(),
            role: self.role(),
            has_weight_0: self.has_weight_0(),
            grade: self.grade(),
            ..self.facts
        }
    }

    /// Returns the grade that results from the treatment.
    pub(super) fn grade(&self) -> Grade {
        let mut grade = Grade { avoidance: self.avoidance(), ..self.facts.grade };
        if let Some((state, cause)) = self.decided_state() {
            grade.state = state;
            grade.cause = Some(cause);
        }
        if self.treatment.held.is_some() {
            grade.is_reserve = false;
        }
        match self.treatment.planned_move {
            Some(PlannedMove::Partial(kept)) => grade.kept = grade.kept.min(kept),
            Some(PlannedMove::LastResort) => grade.dial = Dial::ZERO,
            Some(PlannedMove::Complete(_)) | None => {}
        }
        grade
    }

    /// Returns the state that the name gives the candidate, with its source, or `None` if the name keeps the state.
    fn decided_state(&self) -> Option<(EndpointState, StateSource)> {
        let treatment = &self.treatment;
        if let Some(source) = treatment.removed {
            Some((EndpointState::Sick, source))
        } else if let Some(PlannedMove::Complete(source)) = treatment.planned_move {
            Some((EndpointState::Drained, source))
        } else if treatment.waits_for_active_site {
            Some((EndpointState::Sick, StateSource::Probes))
        } else if treatment.held.is_some() {
            Some((EndpointState::Up, StateSource::Probes))
        } else {
            None
        }
    }

    /// Returns whether the name counts the candidate as up. It may still have an unconfirmed failure.
    pub(super) fn is_up(&self) -> bool {
        let state = self.decided_state().map_or(self.facts.grade.state, |(state, _)| state);
        state == EndpointState::Up
    }

    /// Returns whether the candidate is up without any doubt.
    pub(super) fn works(&self) -> bool {
        self.is_up() && self.unconfirmed().is_none()
    }

    /// Returns whether the candidate works, and some client can get it.
    pub(super) fn is_available(&self) -> bool {
        self.works() && self.facts.is_offered
    }

    /// Returns whether the candidate can take the clients of another one.
    pub(super) fn can_take_over(&self) -> bool {
        self.works() && self.facts.can_take_over()
    }

    /// Returns whether the brake keeps the failed candidate in the answers.
    pub(super) fn is_held(&self) -> bool {
        self.is_up() && matches!(self.unconfirmed(), Some(UnconfirmedFailure::Brake(_)))
    }

    pub(super) fn unconfirmed(&self) -> Option<UnconfirmedFailure> {
        self.treatment.held.map(UnconfirmedFailure::Brake).or(self.facts.unconfirmed)
    }

    /// Returns the role of the candidate. A failure that the name holds back does not count against `min_healthy`.
    pub(super) fn role(&self) -> Role {
        if self.treatment.held.is_some() { Role::Regular } else { self.facts.role }
    }

    pub(super) fn is_fallback(&self) -> bool {
        self.role() == Role::Fallback
    }

    pub(super) fn has_weight_0(&self) -> bool {
        self.facts.has_weight_0 || self.treatment.planned_move == Some(PlannedMove::LastResort)
    }

    /// Returns whether the candidate must not gain clients, because its path or the rest of its frozen pool fails.
    pub(super) fn must_not_gain_clients(&self) -> bool {
        self.treatment.is_in_frozen_pool || self.treatment.path == Some(PathEffect::Doubtful)
    }

    /// Returns the severity of the candidate's degradation or of its broken path, whichever is worse.
    pub(super) fn severity(&self) -> Option<Severity> {
        self.facts.severity.max(self.path_severity())
    }

    fn path_severity(&self) -> Option<Severity> {
        match self.treatment.path {
            Some(PathEffect::Degraded(severity)) => Some(severity),
            Some(PathEffect::Doubtful) | None => None,
        }
    }

    /// Returns the avoidance that the candidate's degradation or its broken path calls for.
    fn degraded(&self) -> Avoidance {
        if self.path_severity().is_some() { Avoidance::Full } else { self.facts.degraded }
    }

    /// Returns whether the name treats the candidate as not degraded.
    pub(super) fn counts_as_healthy(&self) -> bool {
        self.treatment.stands_in || self.degraded() == Avoidance::None
    }

    /// Returns how much of its traffic the candidate really loses. Without a refuge in the name, the avoidance within
    /// its own pool still applies.
    pub(super) fn avoidance(&self) -> Avoidance {
        if self.treatment.stands_in {
            Avoidance::None
        } else if self.treatment.has_refuge || self.path_severity().is_some() {
            self.degraded()
        } else {
            self.facts.grade.avoidance
        }
    }
}
