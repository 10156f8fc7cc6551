//! The reason why a name passes over a candidate. `status`, `explain`, incidents and the history all report it.

use super::facts::{Candidate, Role, UnconfirmedFailure};
use crate::steer::Avoidance;
use crate::steer::blend::WHOLE;
use geo::Continent;
use gslb_model::{Endpoint, EndpointId, Pool, PoolId, RegionId};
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
        let detail = match self.reason {
            Reason::Degraded => {
                state.degradation_of(&self.endpoint.into()).map(|it| it.to_string())
            }
            Reason::FailedRequests => {
                state.error_share(self.pool, self.region).map(|it| it.to_string())
            }
            _ => None,
        };
        detail.map_or_else(|| self.reason.to_string(), |it| format!("{} ({it})", self.reason))
    }
}

impl fmt::Display for Cause<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} in pool {} {}", self.region, self.pool, self.reason)
    }
}

/// Returns the cause that follows from the state of an endpoint and the settings of its regions. `is_manual` is set for
/// a name with manual failback.
pub(super) fn own_cause<'s>(
    state: &State,
    own: &Candidate<'s>,
    is_manual: bool,
) -> Option<Cause<'s>> {
    let (pool, entry): (&Pool, &Endpoint) = (own.pool, own.entry);
    let (region, site) = (&entry.region, entry.physical_region());
    let by_state = match state.state_without_nesting(pool, entry) {
        (EndpointState::Up, _) => None,
        (_, StateSource::SiteOverride | StateSource::SitePoolOverride) => {
            Some((Reason::TakenOut, site))
        }
        (_, source) if source.is_override() => Some((Reason::TakenOut, region)),
        (_, StateSource::NoVerdictYet) => Some((Reason::NoVerdictYet, region)),
        // `Candidate::cause` adds failures, because the name may still use a failed endpoint.
        _ => None,
    };
    let is_deleted = matches!(own.withdrawal, Some((StateSource::Deleted, _)));
    let has_no_address = state.current_addresses(entry).is_some_and(|all| all.is_empty());
    let of_region = [
        (Reason::AliasLoop, state.nested_failure(pool, entry) == Some(StateSource::AliasLoop)),
        (
            Reason::NoAddress,
            is_deleted || (has_no_address && state.steered_target(entry).is_none()),
        ),
        (Reason::AwaitsFailback, is_manual && state.awaits_failback(&pool.id, region)),
        (Reason::HeldBack, is_manual && state.is_held_back(&pool.id, region)),
        (Reason::FailedRequests, state.error_share(&pool.id, region).is_some()),
        (Reason::Capacity, state.load_shedding.contains_key(region)),
        (Reason::SlowStart, (1..WHOLE).contains(&state.slow_start_share(&pool.id, region))),
    ];
    let of_region =
        of_region.into_iter().filter(|(_, applies)| *applies).map(|(reason, _)| (reason, region));
    let settings = entry.regions().flat_map(|id| {
        let drills = state.drills.running.values().filter(move |it| it.applies_to(&pool.id, id));
        let drills = drills.map(|it| if it.keep == 0 { Reason::Drill } else { Reason::DrillRamp });
        let weight = state.has_runtime_weight_0(&pool.id, id).then_some(Reason::ZeroWeight);
        drills.chain(weight).map(move |reason| (reason, id))
    });
    let (reason, region) = of_region.chain(by_state).chain(settings).min()?;
    Some(Cause { reason, region, pool: &pool.id, endpoint: &entry.id })
}

impl<'s> Candidate<'s> {
    /// Returns the cause that counts after the name has judged the candidate.
    fn cause(&self, state: &State, from: Option<Continent>) -> Option<Cause<'s>> {
        // An alias has probes of its own, whose degradation also applies to healthy endpoints behind it.
        let is_own = self.grade.state != EndpointState::Up
            || state.health.agreed.get(&self.origin.id).is_some_and(|it| {
                it.degraded.is_some()
                    || self.path > Some(PathState::Doubtful)
                    || (!it.up && self.unconfirmed.is_some())
            });
        let ((pool, region), endpoint) = match is_own {
            true => (self.home, &self.origin.id),
            false => ((&self.pool.id, &self.entry.region), &self.entry.id),
        };
        let has_removing_setting = self.setting.is_some_and(|it| it.reason <= Reason::ZeroWeight);
        let has_failed =
            !state.health.is_up(endpoint) && !state.awaiting_verdict.contains(endpoint);
        let judged = match (self.grade.state, self.unconfirmed) {
            // The brake of an outer name has revived the candidate, but its own name has given it up.
            (EndpointState::Up, Some(UnconfirmedFailure::Brake(_))) if has_failed => {
                Some((Reason::Failed, region))
            }
            (EndpointState::Up, _) if self.path >= Some(PathState::JustBroken) => {
                Some((Reason::Unreachable(from?), region))
            }
            (EndpointState::Up, _) if self.grade.avoidance == Avoidance::None => None,
            (EndpointState::Up, _) if self.path == Some(PathState::Recovering) => {
                Some((Reason::PathCooldown(from?), region))
            }
            (EndpointState::Up, _) => Some((Reason::Degraded, region)),
            (_, Some(UnconfirmedFailure::Uplink)) => self
                .origin
                .regions()
                .find(|it| state.offline_regions.contains(*it))
                .map(|it| (Reason::Uplink, it)),
            (_, None) if has_removing_setting && !has_failed => None,
            // The nested name offers nothing, and its own candidates have the causes.
            (_, None) if state.steered_target(self.origin).is_some() && !has_failed => None,
            _ => Some((Reason::Failed, region)),
        };
        let judged = judged.map(|(reason, region)| Cause { reason, region, pool, endpoint });
        judged.into_iter().chain(self.setting).min()
    }
}

/// Collects the causes of judged candidates. While a region has usable candidates, their causes explain its loss of
/// clients better than those of the removed candidates.
pub(super) fn by_region<'s>(
    state: &State,
    candidates: &[Candidate<'s>],
    from: Option<Continent>,
) -> Causes<'s> {
    let (mut usable, mut all) = (Causes::new(), Causes::new());
    for it in candidates.iter().filter(|it| it.role != Role::Fallback) {
        let is_usable =
            it.grade.state == EndpointState::Up && it.role == Role::Regular && it.is_offered;
        if let Some(cause) = it.cause(state, from) {
            let causes = if is_usable { &mut usable } else { &mut all };
            causes.entry((&it.pool.id, &it.entry.region)).or_default().insert(cause);
        }
    }
    all.append(&mut usable);
    all
}
