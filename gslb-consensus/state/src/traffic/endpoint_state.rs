//! The effective state of an endpoint and its cause.

use crate::{Override, OverrideKind, OverrideTarget, State};
use gslb_model::{Endpoint, Pool, RegionId, Target};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum EndpointState {
    Up,
    /// The endpoint fails its probes. It is served only if all endpoints are down.
    Sick,
    /// An operator has drained the endpoint. It is served only if nothing else is left.
    Drained,
    /// An operator has forced the endpoint down. Like a drained endpoint, it is served only if nothing else is left.
    ForcedDown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum StateSource {
    Probes,
    NoVerdictYet,
    NoMonitor,
    OwnOverride,
    RegionOverride,
    PoolOverride,
    SiteOverride,
    /// An override of the endpoint's site that is limited to its pool.
    SitePoolOverride,
    /// The endpoint's site has a runtime weight of 0.
    SiteWeight,
    /// A drill of the endpoint's region or site.
    Drill,
    /// The `uplink` of the endpoint's region or site has failed.
    Uplink,
    /// The endpoint is an alias to a steered name that has no healthy endpoint.
    SteeredName,
    /// The endpoint is an alias that returns to its own pool, or has too many aliases behind it.
    AliasLoop,
    /// The addresses behind the host name were deleted.
    Deleted,
    /// The pool has `expect = "one"`, and the endpoint is not its leader.
    NotLeader,
}

impl StateSource {
    /// Returns whether the source is a drain or a forced state.
    pub fn is_override(self) -> bool {
        matches!(
            self,
            Self::OwnOverride
                | Self::RegionOverride
                | Self::PoolOverride
                | Self::SiteOverride
                | Self::SitePoolOverride
        )
    }
}

impl fmt::Display for EndpointState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Up => "up",
            Self::Sick => "down",
            Self::Drained => "drained",
            Self::ForcedDown => "forced down",
        })
    }
}

impl fmt::Display for StateSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Probes => "by probes",
            Self::NoVerdictYet => "no verdict yet",
            Self::NoMonitor => "no monitor",
            Self::OwnOverride => "override",
            Self::RegionOverride => "override of its region",
            Self::PoolOverride => "override of its pool in its region",
            Self::SiteOverride => "override of its site",
            Self::SitePoolOverride => "override of its pool in its site",
            Self::SiteWeight => "weight 0 of its site",
            Self::Uplink => "uplink of its region",
            Self::SteeredName => "its steered name has no healthy endpoint",
            Self::Deleted => "its addresses were deleted",
            Self::NotLeader => "not the leader",
            Self::AliasLoop => "loop of aliases",
            Self::Drill => "drill of its region",
        })
    }
}

impl OverrideTarget {
    /// Returns the targets whose overrides apply to an endpoint, narrowest first.
    pub fn covering(
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> impl Iterator<Item = (Self, StateSource)> + use<> {
        let (region, site) = (&endpoint.region, endpoint.site.as_ref());
        let in_pool = |region: &RegionId| Self::Pool(pool.id.clone(), region.clone());
        let targets = [
            Some((Self::Endpoint(endpoint.id.clone()), StateSource::OwnOverride)),
            Some((in_pool(region), StateSource::PoolOverride)),
            site.map(|site| (in_pool(site), StateSource::SitePoolOverride)),
            Some((Self::Region(region.clone()), StateSource::RegionOverride)),
            site.map(|site| (Self::Region(site.clone()), StateSource::SiteOverride)),
        ];
        targets.into_iter().flatten()
    }
}

impl State {
    /// Returns an endpoint's effective state and its source: an override if there is one, otherwise the committed
    /// health.
    ///
    /// A drill that has fully removed the endpoint's region or site takes precedence, unless the endpoint is forced
    /// down anyway. An alias to a steered name is down with that name, unless the alias is forced up.
    pub fn endpoint_state(&self, pool: &Pool, endpoint: &Endpoint) -> (EndpointState, StateSource) {
        let own = self.state_without_nesting(pool, endpoint);
        if own.0 > EndpointState::Sick || own.1.is_override() {
            return own;
        }
        self.nested_failure(pool, endpoint).map_or(own, |source| (EndpointState::Sick, source))
    }

    /// Like `endpoint_state`, but ignores the steered name behind an alias.
    pub fn state_without_nesting(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> (EndpointState, StateSource) {
        let without = self.state_without_drill(pool, endpoint);
        if without.0 != EndpointState::ForcedDown && self.is_removed_by_drill(pool, endpoint) {
            return (EndpointState::Drained, StateSource::Drill);
        }
        if without.0 == EndpointState::Up && self.is_removed_by_site_weight(pool, endpoint) {
            return (EndpointState::Drained, StateSource::SiteWeight);
        }
        if without.0 == EndpointState::Up
            && !without.1.is_override()
            && self.is_offline(endpoint)
            && self.has_replacement(pool, endpoint, |_| true)
        {
            return (EndpointState::Sick, StateSource::Uplink);
        }
        without
    }

    /// Returns whether an endpoint works, regardless of its overrides.
    pub(crate) fn is_healthy(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        (!pool.is_monitored(endpoint) || self.health.is_up(&endpoint.id))
            && self.nested_failure(pool, endpoint).is_none()
    }

    /// Returns the endpoints of a pool that are more than a last resort.
    pub(crate) fn in_service<'p>(&self, pool: &'p Pool) -> Vec<&'p Endpoint> {
        let regions = self.regions_in(pool);
        pool.endpoints
            .iter()
            .filter(|endpoint| {
                self.endpoint_state(pool, endpoint).0 == EndpointState::Up
                    && !self.is_held_back(&pool.id, &endpoint.region)
                    && regions
                        .get(&endpoint.region)
                        .is_some_and(|it| it.is_up() && it.weight > 0 && !it.awaits_failback)
            })
            .collect()
    }

    pub fn is_offline(&self, endpoint: &Endpoint) -> bool {
        !self.offline_regions.is_empty()
            && endpoint.regions().any(|region| self.offline_regions.contains(region))
    }

    fn is_removed_by_drill(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        endpoint.regions().any(|region| self.kept_share(&pool.id, region) == 0)
    }

    /// Returns whether a runtime weight of 0 on the endpoint's site takes the endpoint out. Like a region of weight 0,
    /// the site remains the last resort: it serves while no other endpoint of the same address family can.
    fn is_removed_by_site_weight(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let is_zero = |region: &RegionId| self.has_runtime_weight_0(&pool.id, region);
        endpoint.site.as_ref().is_some_and(is_zero)
            && self.has_replacement(pool, endpoint, |other| {
                !other.regions().any(is_zero) && !self.is_removed_by_drill(pool, other)
            })
    }

    /// Returns whether an eligible endpoint of the same address family can take the clients of `endpoint`.
    fn has_replacement(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
        is_eligible: impl Fn(&Endpoint) -> bool,
    ) -> bool {
        let can_replace = |other: &Endpoint| {
            let is_same_family = match (&endpoint.target, &other.target) {
                (Target::Address(a), Target::Address(b)) => a.is_ipv4() == b.is_ipv4(),
                _ => true,
            };
            is_same_family
                && is_eligible(other)
                && !self.is_offline(other)
                && self.state_without_drill(pool, other).0 == EndpointState::Up
        };
        pool.endpoints.iter().any(can_replace)
    }

    /// Returns the states of a pool's endpoints, in pool order.
    ///
    /// If operators have taken out all endpoints, clients must still receive some of them, so the states are adjusted
    /// to prefer working endpoints. An endpoint counts as drained if it would be up without the override of its region.
    /// All other endpoints count as forced down, which makes them the last choice.
    pub fn endpoint_states(&self, pool: &Pool) -> Vec<EndpointState> {
        let states = pool.endpoints.iter().map(|endpoint| self.endpoint_state(pool, endpoint).0);
        let states: Vec<EndpointState> = states.collect();
        if states.iter().any(|state| *state <= EndpointState::Sick) {
            return states;
        }
        let is_up = |endpoint: &Endpoint| {
            let own = self.overrides.get(&OverrideTarget::Endpoint(endpoint.id.clone()));
            own.map_or_else(
                || self.is_healthy(pool, endpoint),
                |own| own.kind == OverrideKind::ForceUp,
            )
        };
        let last = |endpoint| match is_up(endpoint) {
            true => EndpointState::Drained,
            false => EndpointState::ForcedDown,
        };
        pool.endpoints.iter().map(last).collect()
    }

    /// Returns the override that applies to an endpoint. The narrowest override takes precedence: first the endpoint's,
    /// then the one for its pool in its region or site, then the region's or the site's.
    ///
    /// As an exception, a wider override that takes the endpoint out beats a narrower force-up. A forgotten force-up
    /// therefore cannot keep a drained region in service.
    pub fn override_for(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> Option<(&Override, StateSource)> {
        if self.overrides.is_empty() {
            return None;
        }
        let mut matching = self.overrides_for(pool, endpoint);
        let first = matching.next()?;
        let takes_out = |(entry, _): &(&Override, StateSource)| entry.kind != OverrideKind::ForceUp;
        if takes_out(&first) { Some(first) } else { matching.find(takes_out).or(Some(first)) }
    }

    /// Returns all overrides that apply to an endpoint, narrowest first.
    pub(super) fn overrides_for(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> impl Iterator<Item = (&Override, StateSource)> + use<'_> {
        let rescued_ms = self.rescued.get(&endpoint.id);
        OverrideTarget::covering(pool, endpoint)
            .filter_map(|(target, source)| Some((self.overrides.get(&target)?, source)))
            .filter(move |(set, _)| !rescued_ms.is_some_and(|at_ms| set.has_expired(*at_ms)))
    }

    pub(crate) fn state_without_drill(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> (EndpointState, StateSource) {
        let state_for = |kind: OverrideKind| match kind {
            OverrideKind::ForceUp => EndpointState::Up,
            OverrideKind::ForceDown => EndpointState::ForcedDown,
            OverrideKind::Drain => EndpointState::Drained,
        };
        if let Some((entry, source)) = self.override_for(pool, endpoint) {
            return (state_for(entry.kind), source);
        }
        if !pool.is_monitored(endpoint) {
            return (EndpointState::Up, StateSource::NoMonitor);
        }
        match self.health.agreed.get(&endpoint.id) {
            None => (EndpointState::Up, StateSource::NoVerdictYet),
            Some(health) if health.up => (EndpointState::Up, StateSource::Probes),
            Some(_) if self.awaiting_verdict.contains(&endpoint.id) => {
                (EndpointState::Sick, StateSource::NoVerdictYet)
            }
            Some(_) => (EndpointState::Sick, StateSource::Probes),
        }
    }
}
