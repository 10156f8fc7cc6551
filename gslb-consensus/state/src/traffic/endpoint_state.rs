//! The effective state of an endpoint and its cause.

use crate::{Override, OverrideKind, OverrideTarget, State};
use gslb_model::{Endpoint, Pool, Target};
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
    /// The endpoint has no monitor, and its host name no longer exists.
    DeletedHost,
}

impl EndpointState {
    /// Returns whether an override, a drill or a site's weight has taken the endpoint out.
    fn is_taken_out(self) -> bool {
        matches!(self, Self::Drained | Self::ForcedDown)
    }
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
            Self::DeletedHost => "its host name no longer exists",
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
        let region = &endpoint.region;
        let site = endpoint.site.as_ref();
        let targets = [
            Some((Self::Endpoint(endpoint.id.clone()), StateSource::OwnOverride)),
            Some((Self::Pool(pool.id.clone(), region.clone()), StateSource::PoolOverride)),
            site.map(|site| {
                (Self::Pool(pool.id.clone(), site.clone()), StateSource::SitePoolOverride)
            }),
            Some((Self::Region(region.clone()), StateSource::RegionOverride)),
            site.map(|site| (Self::Region(site.clone()), StateSource::SiteOverride)),
        ];
        targets.into_iter().flatten()
    }
}

/// Returns whether two endpoints have the same address family. An alias matches both families.
fn is_same_family(endpoint: &Endpoint, other: &Endpoint) -> bool {
    match (&endpoint.target, &other.target) {
        (Target::Address(own), Target::Address(other)) => own.is_ipv4() == other.is_ipv4(),
        _ => true,
    }
}

impl State {
    /// Returns an endpoint's effective state and its source: an override if there is one, otherwise the committed
    /// health.
    ///
    /// A drill that has fully removed the endpoint's region or site takes precedence, unless the endpoint is forced
    /// down anyway. An alias to a steered name is down with that name, unless the alias is forced up.
    pub fn endpoint_state(&self, pool: &Pool, endpoint: &Endpoint) -> (EndpointState, StateSource) {
        let (state, source) = self.state_without_nesting(pool, endpoint);
        if state.is_taken_out() || source.is_override() {
            return (state, source);
        }

        match self.nested_failure(pool, endpoint) {
            Some(failure) => (EndpointState::Sick, failure),
            None => (state, source),
        }
    }

    /// Returns the same as [`Self::endpoint_state`], but ignores the steered name behind an alias.
    ///
    /// Applies drills, the weight of the endpoint's site and failed uplinks to the result of overrides and probes.
    pub fn state_without_nesting(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> (EndpointState, StateSource) {
        let (state, source) = self.state_without_drill(pool, endpoint);
        if state != EndpointState::ForcedDown && self.is_removed_by_drill(pool, endpoint) {
            return (EndpointState::Drained, StateSource::Drill);
        }
        if state != EndpointState::Up {
            return (state, source);
        }

        if self.is_removed_by_site_weight(pool, endpoint) {
            return (EndpointState::Drained, StateSource::SiteWeight);
        }

        // A force-up beats a failed uplink, but neither a drill nor a weight of 0.
        let is_forced_up = source.is_override();
        if !is_forced_up && self.is_removed_by_uplink(pool, endpoint) {
            return (EndpointState::Sick, StateSource::Uplink);
        }
        (state, source)
    }

    /// Returns whether an endpoint works, regardless of its overrides.
    pub(crate) fn is_healthy(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        (!pool.is_monitored(endpoint) || self.health.is_up(&endpoint.id))
            && !self.has_deleted_host(pool, endpoint)
            && self.nested_failure(pool, endpoint).is_none()
    }

    /// Returns the endpoints of a pool that are more than a last resort. Such an endpoint is up, and its region is up,
    /// has a weight above 0, and is not excluded by manual failback.
    pub(crate) fn in_service<'p>(&self, pool: &'p Pool) -> Vec<&'p Endpoint> {
        let regions = self.regions_in(pool);

        let mut in_service = Vec::new();
        for endpoint in &pool.endpoints {
            let (state, _) = self.endpoint_state(pool, endpoint);
            if state != EndpointState::Up || self.is_held_back(&pool.id, &endpoint.region) {
                continue;
            }
            let Some(region) = regions.get(&endpoint.region) else { continue };
            if region.is_up() && region.weight > 0 && !region.awaits_failback {
                in_service.push(endpoint);
            }
        }
        in_service
    }

    /// Returns whether the `uplink` of the endpoint's region or site has failed.
    pub fn is_offline(&self, endpoint: &Endpoint) -> bool {
        !self.offline_regions.is_empty()
            && endpoint.regions().any(|region| self.offline_regions.contains(region))
    }

    /// Returns whether the endpoint's region or site keeps no traffic, which only a drill can cause.
    fn is_removed_by_drill(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        endpoint.regions().any(|region| self.kept_share(&pool.id, region) == 0)
    }

    /// Returns whether a runtime weight of 0 on the endpoint's site takes the endpoint out. Like a region of weight 0,
    /// the site remains the last resort: it serves while no other endpoint of the same address family can.
    fn is_removed_by_site_weight(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        let Some(site) = &endpoint.site else { return false };
        if !self.has_runtime_weight_0(&pool.id, site) {
            return false;
        }

        pool.endpoints.iter().any(|other| {
            is_same_family(endpoint, other)
                && !other.regions().any(|region| self.has_runtime_weight_0(&pool.id, region))
                && !self.is_removed_by_drill(pool, other)
                && self.is_up_and_online(pool, other)
        })
    }

    /// Returns whether a failed uplink takes the endpoint out. That needs another endpoint of the same address family
    /// that is up and online.
    fn is_removed_by_uplink(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        if !self.is_offline(endpoint) {
            return false;
        }
        pool.endpoints
            .iter()
            .any(|other| is_same_family(endpoint, other) && self.is_up_and_online(pool, other))
    }

    /// Returns whether an endpoint is up by its overrides and probes, and has no failed uplink.
    fn is_up_and_online(&self, pool: &Pool, endpoint: &Endpoint) -> bool {
        if self.is_offline(endpoint) {
            return false;
        }
        let (state, _) = self.state_without_drill(pool, endpoint);
        state == EndpointState::Up
    }

    /// Returns the states of a pool's endpoints, in pool order.
    ///
    /// If operators have taken out all endpoints, clients must still receive some of them, so the states are adjusted
    /// to prefer working endpoints. An endpoint counts as drained if it would be up without the override of its region.
    /// All other endpoints count as forced down, which makes them the last choice.
    pub fn endpoint_states(&self, pool: &Pool) -> Vec<EndpointState> {
        let states: Vec<EndpointState> =
            pool.endpoints.iter().map(|endpoint| self.endpoint_state(pool, endpoint).0).collect();
        if !states.iter().all(|state| state.is_taken_out()) {
            return states;
        }

        pool.endpoints.iter().map(|endpoint| self.state_as_last_resort(pool, endpoint)).collect()
    }

    /// Ranks an endpoint of a pool in which all endpoints are taken out. Returns `Drained`, the better rank, if the
    /// endpoint's own override is a force-up, or if the endpoint is healthy and has no override of its own.
    fn state_as_last_resort(&self, pool: &Pool, endpoint: &Endpoint) -> EndpointState {
        let target = OverrideTarget::Endpoint(endpoint.id.clone());
        let would_be_up = match self.overrides.get(&target) {
            Some(own) => own.kind == OverrideKind::ForceUp,
            None => self.is_healthy(pool, endpoint),
        };
        if would_be_up { EndpointState::Drained } else { EndpointState::ForcedDown }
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

        let mut narrowest_force_up = None;
        for (entry, source) in self.overrides_for(pool, endpoint) {
            if entry.kind != OverrideKind::ForceUp {
                return Some((entry, source));
            }
            if narrowest_force_up.is_none() {
                narrowest_force_up = Some((entry, source));
            }
        }
        narrowest_force_up
    }

    /// Returns the override in force on each target that covers an endpoint, narrowest first.
    ///
    /// If a node without a quorum has rescued the endpoint, omits the overrides that expire by the time of the rescue.
    pub(super) fn overrides_for(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> impl Iterator<Item = (&Override, StateSource)> + use<'_> {
        let rescued_ms = self.rescued.get(&endpoint.id);
        OverrideTarget::covering(pool, endpoint).filter_map(move |(target, source)| {
            let entry = self.overrides.get(&target)?;
            let counts_as_expired = rescued_ms.is_some_and(|at_ms| entry.has_expired(*at_ms));
            if counts_as_expired { None } else { Some((entry, source)) }
        })
    }

    /// Returns an endpoint's state by its overrides, its committed health and its host name. Ignores drills, weights,
    /// uplinks and the steered name behind an alias.
    pub fn state_without_drill(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> (EndpointState, StateSource) {
        if let Some((entry, source)) = self.override_for(pool, endpoint) {
            let state = match entry.kind {
                OverrideKind::ForceUp => EndpointState::Up,
                OverrideKind::ForceDown => EndpointState::ForcedDown,
                OverrideKind::Drain => EndpointState::Drained,
            };
            return (state, source);
        }
        if self.has_deleted_host(pool, endpoint) {
            return (EndpointState::Sick, StateSource::DeletedHost);
        }
        if !pool.is_monitored(endpoint) {
            return (EndpointState::Up, StateSource::NoMonitor);
        }

        match self.health.agreed.get(&endpoint.id) {
            None => (EndpointState::Up, StateSource::NoVerdictYet),
            Some(health) if health.up => (EndpointState::Up, StateSource::Probes),
            // A new endpoint that has to wait for its first verdict is stored as down.
            Some(_) if self.awaiting_verdict.contains(&endpoint.id) => {
                (EndpointState::Sick, StateSource::NoVerdictYet)
            }
            Some(_) => (EndpointState::Sick, StateSource::Probes),
        }
    }
}
