//! Separates the healthy candidates (rank 1) from the degraded ones (rank 2), and orders the degraded ones.
//!
//! Each function takes one group: the name's own candidates in one address family, or those of its fallback.

use super::{Audience, permits};
use crate::compile::candidates::candidate::{Candidate, PathEffect};
use crate::compile::candidates::exceptions;
use crate::compile::candidates::facts::Role;
use gslb_model::PoolId;
use gslb_state::Severity;
use gslb_state::sites::PathState;
use std::collections::BTreeSet;

/// Returns whether a working candidate is in rank 1 or 2. Only such a candidate takes the clients of a degraded one.
fn is_in_service(candidate: &Candidate<'_>) -> bool {
    candidate.role() != Role::BelowMinHealthy && !candidate.has_weight_0()
}

/// The finding that the clients' continent reaches some candidates better than others.
pub(super) struct BrokenPaths {
    /// The best path to a candidate that can take more clients. `None` is a path that works.
    best: Option<PathState>,
}

impl BrokenPaths {
    /// Returns `None` if the continent reaches no candidate that can take more clients, or if no working candidate has a
    /// broken or recovering path that is worse than the best one.
    pub(super) fn find(group: &[&mut Candidate<'_>]) -> Option<Self> {
        let available = group.iter().filter(|candidate| candidate.is_available());
        let reached = available.clone().filter(|candidate| is_reached(candidate));
        let best = reached.map(|candidate| candidate.facts().path).min()?;

        // A doubtful path alone moves no client.
        let tolerated = best.max(Some(PathState::Doubtful));
        let worst = available.map(|candidate| candidate.facts().path).max()?;
        (worst > tolerated).then_some(Self { best })
    }

    /// Returns the effect of a candidate's path. A doubtful path always has one. Any other path has none if it is as
    /// good as the best one. Otherwise a recovering path ranks like frequent errors, and a broken one ranks last.
    pub(super) fn effect_on(&self, candidate: &Candidate<'_>) -> Option<PathEffect> {
        match candidate.facts().path? {
            PathState::Doubtful => Some(PathEffect::Doubtful),
            path if Some(path) <= self.best => None,
            PathState::Recovering => Some(PathEffect::Degraded(Severity::Errors)),
            PathState::JustBroken | PathState::Broken => {
                Some(PathEffect::Degraded(Severity::Unreachable))
            }
        }
    }
}

/// Returns whether the continent reaches a working candidate now, and the candidate can take more clients.
fn is_reached(candidate: &Candidate<'_>) -> bool {
    let facts = candidate.facts();
    matches!(facts.path, None | Some(PathState::Recovering))
        && facts.passes
        && is_in_service(candidate)
        && !candidate.must_not_gain_clients()
}

/// Returns the severity of the least degraded candidates, which then take the clients of worse ones. Returns `None` if
/// a healthy candidate can do that, or if all candidates are equally degraded. Only offered, working candidates in rank
/// 1 or 2 count, and none with a doubtful path.
pub(super) fn severity_of_stand_ins(group: &[&mut Candidate<'_>]) -> Option<Severity> {
    let mut severities = BTreeSet::new();
    for candidate in group {
        let facts = candidate.facts();
        let has_result = facts.passes || candidate.severity().is_some();
        let is_doubtful =
            candidate.must_not_gain_clients() && facts.path == Some(PathState::Doubtful);
        if candidate.is_available() && is_in_service(candidate) && has_result && !is_doubtful {
            severities.insert(candidate.severity());
        }
    }

    if severities.len() < 2 {
        return None;
    }
    // A healthy candidate has the severity `None`, which sorts first.
    severities.pop_first().flatten()
}

/// The healthy candidates to which the clients of one audience could move.
pub(in crate::compile::candidates) struct Refuges<'p, 's> {
    audience: Audience<'p>,
    /// The number of candidates that work, have a monitor and are within the audience's fence, whether or not they have
    /// clients now. It includes degraded ones, standbys, and regions below `min_healthy` or with the runtime weight 0.
    /// It excludes those with the severity `Unknown` or `Unreachable`.
    pub(in crate::compile::candidates) working: usize,
    /// The number of monitored, working candidates within the fence that count as healthy and may gain clients. That
    /// excludes regions below `min_healthy` or with the runtime weight 0, frozen pools and doubtful paths.
    pub(in crate::compile::candidates) healthy: usize,
    /// Whether clients can get a healthy candidate that is not in a canary pool.
    pub(in crate::compile::candidates) has_regular_pool: bool,
    /// The canary pools in which clients can get a healthy candidate.
    pub(in crate::compile::candidates) canary_pools: BTreeSet<&'s PoolId>,
}

impl<'p, 's> Refuges<'p, 's> {
    pub(super) fn new(group: &[&mut Candidate<'s>], audience: Audience<'p>) -> Self {
        let mut refuges = Self {
            audience,
            working: 0,
            healthy: 0,
            has_regular_pool: false,
            canary_pools: BTreeSet::new(),
        };
        for candidate in group {
            if refuges.covers(candidate) {
                refuges.add(candidate);
            }
        }
        refuges
    }

    /// Returns whether a candidate works, has a monitor, and may be given to the audience.
    fn covers(&self, candidate: &Candidate<'_>) -> bool {
        candidate.works() && candidate.facts().check.is_some() && permits(self.audience, candidate)
    }

    /// Counts a candidate. A healthy one makes its pool a refuge only if some client can get it.
    fn add(&mut self, candidate: &Candidate<'s>) {
        if candidate.severity().is_none_or(|severity| severity < Severity::Unknown) {
            self.working += 1;
        }

        let can_gain_clients = is_in_service(candidate) && !candidate.must_not_gain_clients();
        if !candidate.counts_as_healthy() || !can_gain_clients {
            return;
        }
        self.healthy += 1;

        let facts = candidate.facts();
        if !facts.is_offered {
            return;
        }
        if facts.is_canary {
            self.canary_pools.insert(facts.home.pool);
        } else {
            self.has_regular_pool = true;
        }
    }

    /// Returns whether the audience would leave this candidate if it is degraded.
    pub(super) fn take_clients_of(&self, candidate: &Candidate<'s>) -> bool {
        self.covers(candidate) && !exceptions::overload(candidate, self)
    }
}
