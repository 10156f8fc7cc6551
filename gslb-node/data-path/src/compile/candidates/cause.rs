//! The reason why a name passes over a candidate. `status`, `explain`, incidents and the history all report it.

use super::candidate::Candidate;
use super::facts::{Facts, Home, Role, UnconfirmedFailure};
use crate::steer::Avoidance;
use crate::steer::blend::WHOLE;
use geo::Continent;
use gslb_model::{EndpointId, PoolId, RegionId};
use gslb_state::sites::PathState;
use gslb_state::{EndpointState, State, StateSource};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// If several reasons apply to one candidate, the first one counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Reason {
    /// A drain or `force down`.
    TakenOut,
    Failed,
    Uplink,
    NoVerdictYet,
    AliasLoop,
    NoAddress,
    Drill,
    AwaitsFailback,
    /// The active site has time to recover from a failure of all regions.
    HeldBack,
    ZeroWeight,
    Unreachable(Continent),
    PathCooldown(Continent),
    Degraded,
    FailedRequests,
    DrillRamp,
    Capacity,
    SlowStart,
}

/// A reason, and the endpoint to which it applies. That endpoint may belong to a nested name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Cause<'s> {
    pub reason: Reason,
    /// The endpoint's region, or its site if the reason applies to the site.
    pub region: &'s RegionId,
    pub pool: &'s PoolId,
    pub endpoint: &'s EndpointId,
}

/// The causes for each pool and region of a name.
pub type Causes<'s> = BTreeMap<(&'s PoolId, &'s RegionId), BTreeSet<Cause<'s>>>;

impl Reason {
    pub fn is_path(self) -> bool {
        matches!(self, Self::Unreachable(_) | Self::PathCooldown(_))
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::TakenOut => "is taken out by an operator",
            Self::Failed => "fails its health checks",
            Self::Uplink => "has lost its uplink",
            Self::NoVerdictYet => "has no health check result yet",
            Self::AliasLoop => "has an alias loop",
            Self::NoAddress => "has a host name without addresses",
            Self::Drill => "is out of service for a drill",
            Self::AwaitsFailback => "awaits failback",
            Self::HeldBack => "waits while the active site may recover",
            Self::ZeroWeight => "has the runtime weight 0",
            Self::Unreachable(from) => return write!(f, "is unreachable from {}", from.name()),
            Self::PathCooldown(from) => {
                return write!(f, "was unreachable from {}, and is in its cooldown", from.name());
            }
            Self::Degraded => "is degraded",
            Self::FailedRequests => "sheds traffic",
            Self::DrillRamp => "is on the ramp of a drill",
            Self::Capacity => "is at its capacity or limits",
            Self::SlowStart => "is in slow start",
        })
    }
}

impl Cause<'_> {
    /// Describes the reason, with the measurement behind it if there is one.
    pub fn detailed(&self, state: &State) -> String {
        let reason = self.reason;
        if reason == Reason::Degraded
            && let Some(degradation) = state.degradation_of(&self.endpoint.into())
        {
            return format!("{reason} ({degradation})");
        }
        if reason == Reason::FailedRequests
            && let Some(error_share) = state.error_share(self.pool, self.region)
        {
            return format!("{reason} ({error_share})");
        }
        reason.to_string()
    }
}

impl fmt::Display for Cause<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in pool {} {}", self.region, self.pool, self.reason)
    }
}

/// Returns the first cause that follows from the settings of an endpoint and of its regions. It has no failures, because
/// the name may still use a failed endpoint.
pub(super) fn of_settings<'s>(
    state: &State,
    facts: &Facts<'s>,
    has_manual_failback: bool,
) -> Option<Cause<'s>> {
    let Facts { pool, entry, .. } = *facts;
    let mut found: Vec<(Reason, &RegionId)> = Vec::new();

    // The overrides of the endpoint, and the wait for its first result.
    let (own_state, source) = state.state_without_nesting(pool, entry);
    let removal = match own_state {
        EndpointState::Up => state.ignored_override(pool, entry),
        _ => Some(source),
    };
    if let Some(source) = removal {
        if matches!(source, StateSource::SiteOverride | StateSource::SitePoolOverride) {
            found.push((Reason::TakenOut, entry.physical_region()));
        } else if source.is_override() {
            found.push((Reason::TakenOut, &entry.region));
        } else if source == StateSource::NoVerdictYet {
            found.push((Reason::NoVerdictYet, &entry.region));
        }
    }

    if let Some(reason) = first_reason_in_region(state, facts, has_manual_failback) {
        found.push((reason, &entry.region));
    }

    // Drills and weights can apply to the endpoint's region or to its site.
    for region in entry.regions() {
        for drill in state.drills.running.values() {
            if drill.applies_to(&pool.id, region) {
                let reason = if drill.keep == 0 { Reason::Drill } else { Reason::DrillRamp };
                found.push((reason, region));
            }
        }
        if state.has_runtime_weight_0(&pool.id, region) {
            found.push((Reason::ZeroWeight, region));
        }
    }

    let (reason, region) = found.into_iter().min()?;
    Some(Cause { reason, region, pool: &pool.id, endpoint: &entry.id })
}

/// Returns the first of the reasons that always name the endpoint's own region. They are tested in the order of
/// [`Reason`].
fn first_reason_in_region(
    state: &State,
    facts: &Facts<'_>,
    has_manual_failback: bool,
) -> Option<Reason> {
    let Facts { pool, entry, .. } = *facts;
    let region = &entry.region;
    let is_deleted =
        facts.withdrawal.is_some_and(|withdrawal| withdrawal.source == StateSource::Deleted);
    let has_no_address = state.steered_target(entry).is_none()
        && state.current_addresses(entry).is_some_and(|addresses| addresses.is_empty());

    if state.nested_failure(pool, entry) == Some(StateSource::AliasLoop) {
        Some(Reason::AliasLoop)
    } else if is_deleted || has_no_address {
        Some(Reason::NoAddress)
    } else if has_manual_failback && state.awaits_failback(&pool.id, region) {
        Some(Reason::AwaitsFailback)
    } else if facts.is_held_back {
        Some(Reason::HeldBack)
    } else if state.error_share(&pool.id, region).is_some() {
        Some(Reason::FailedRequests)
    } else if state.load_shedding.contains_key(region) {
        Some(Reason::Capacity)
    } else if facts.grade.kept.min(state.slow_start_share(&pool.id, region)) < WHOLE {
        Some(Reason::SlowStart)
    } else {
        None
    }
}

/// Collects the causes of judged candidates. While a region has usable candidates, their causes explain its loss of
/// clients better than those of the removed candidates. `from` is the continent for which they were judged. The
/// fallback is omitted.
pub(super) fn by_region<'s>(
    state: &State,
    candidates: &[Candidate<'s>],
    from: Option<Continent>,
) -> Causes<'s> {
    let mut of_usable = Causes::new();
    let mut of_removed = Causes::new();
    for candidate in candidates.iter().filter(|candidate| !candidate.is_fallback()) {
        let facts = candidate.facts();
        let of_health = of_health(state, candidate, from);
        let Some(cause) = of_health.into_iter().chain(facts.setting).min() else { continue };

        let is_usable = candidate.is_up() && candidate.role() == Role::Regular && facts.is_offered;
        let causes = if is_usable { &mut of_usable } else { &mut of_removed };
        causes.entry((&facts.pool.id, &facts.entry.region)).or_default().insert(cause);
    }

    // For a region that is in both maps, `append` keeps only the causes of the usable candidates.
    of_removed.append(&mut of_usable);
    of_removed
}

/// Returns the failure or degradation of a judged candidate. Returns `None` if its health costs it no clients, or if a
/// setting or a nested name explains why it is not up. `from` is the continent for which it was judged.
fn of_health<'s>(
    state: &State,
    candidate: &Candidate<'s>,
    from: Option<Continent>,
) -> Option<Cause<'s>> {
    let facts = candidate.facts();

    // An alias has probes of its own, whose degradation also applies to healthy endpoints behind it.
    let mut home = Home { pool: &facts.pool.id, region: &facts.entry.region };
    let mut endpoint = &facts.entry.id;
    if is_impaired_itself(state, candidate) {
        home = facts.home;
        endpoint = &facts.origin.id;
    }
    let has_failed = !state.health.is_up(endpoint) && !state.awaiting_verdict.contains(endpoint);

    let mut region = home.region;
    let reason = if candidate.is_up() {
        reason_while_up(candidate, has_failed, from)?
    } else if candidate.unconfirmed() == Some(UnconfirmedFailure::Uplink) {
        region = facts.origin.regions().find(|id| state.offline_regions.contains(*id))?;
        Reason::Uplink
    } else if candidate.unconfirmed() == Some(UnconfirmedFailure::DeletedHost) {
        Reason::NoAddress
    } else if has_failed || candidate.unconfirmed().is_some() || !has_other_cause(state, facts) {
        Reason::Failed
    } else {
        return None;
    };
    Some(Cause { reason, region, pool: home.pool, endpoint })
}

/// Returns whether the final endpoint of a candidate has a problem, as opposed to an alias on the way to it.
fn is_impaired_itself(state: &State, candidate: &Candidate<'_>) -> bool {
    if !candidate.is_up() {
        return true;
    }
    let facts = candidate.facts();
    let Some(health) = state.health.agreed.get(&facts.origin.id) else { return false };
    health.degraded.is_some()
        || facts.path > Some(PathState::Doubtful)
        || (!health.up && candidate.unconfirmed().is_some())
}

/// Returns the reason for which a candidate that counts as up loses clients, if there is one.
fn reason_while_up(
    candidate: &Candidate<'_>,
    has_failed: bool,
    from: Option<Continent>,
) -> Option<Reason> {
    let path = candidate.facts().path;
    if candidate.is_held() && has_failed {
        // The brake of an outer name has restored the candidate, but its own name has given it up.
        Some(Reason::Failed)
    } else if path >= Some(PathState::JustBroken) {
        from.map(Reason::Unreachable)
    } else if candidate.avoidance() == Avoidance::None {
        None
    } else if path == Some(PathState::Recovering) {
        from.map(Reason::PathCooldown)
    } else {
        Some(Reason::Degraded)
    }
}

/// Returns whether something other than a failure explains why a candidate is not up. That is a setting that removes it
/// completely, or a nested name that offers nothing, whose own candidates have the causes.
fn has_other_cause(state: &State, facts: &Facts<'_>) -> bool {
    facts.setting.is_some_and(|setting| setting.reason <= Reason::ZeroWeight)
        || state.steered_target(facts.origin).is_some()
}
