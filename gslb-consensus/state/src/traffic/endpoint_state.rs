//! The effective state of an endpoint, and why.

use crate::{Override, OverrideKind, OverrideTarget, State};
use gslb_model::{Endpoint, Pool};
use std::fmt;

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum EndpointState {
    Up,
    /// Probes say that it is down: given out only if everything is.
    Sick,
    /// An operator drains it: given out only if nothing else is left at all.
    Drained,
    /// An operator says that it is down: as drained.
    ForcedDown,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Why {
    Probes,
    NoVerdictYet,
    NoMonitor,
    OwnOverride,
    RegionOverride,
    PoolOverride,
    Drill,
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

impl fmt::Display for Why {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Probes => "by probes",
            Self::NoVerdictYet => "no verdict yet",
            Self::NoMonitor => "no monitor",
            Self::OwnOverride => "override",
            Self::RegionOverride => "override of its region",
            Self::PoolOverride => "override of its pool in its region",
            Self::Drill => "drill of its region",
        })
    }
}

impl State {
    /// Whether an endpoint is given out: by an override, else by what the probing nodes agree on.
    ///
    /// A drill that has taken its region out goes before all of it but what is forced down anyway.
    pub fn endpoint_state(&self, pool: &Pool, endpoint: &Endpoint) -> (EndpointState, Why) {
        let without = self.state_without_drill(pool, endpoint);
        if without.0 != EndpointState::ForcedDown && self.kept(&pool.id, &endpoint.region) == 0 {
            return (EndpointState::Drained, Why::Drill);
        }
        without
    }

    /// The states of the endpoints of a pool, in its order.
    ///
    /// Where operators have taken out all of them clients get them all the same. Then those count as drained that are up if
    /// nothing is said of their region, and the others as forced down, so that they are given out last.
    pub fn endpoint_states(&self, pool: &Pool) -> Vec<EndpointState> {
        let states = pool.endpoints.iter().map(|endpoint| self.endpoint_state(pool, endpoint).0);
        let states: Vec<EndpointState> = states.collect();
        if states.iter().any(|state| *state <= EndpointState::Sick) {
            return states;
        }
        let is_up = |endpoint: &Endpoint| {
            let own = self.overrides.get(&OverrideTarget::Endpoint(endpoint.id.clone()));
            own.map_or_else(
                || pool.monitor.is_none() || self.health.is_up(&endpoint.id),
                |own| own.kind == OverrideKind::ForceUp,
            )
        };
        let last = |endpoint| match is_up(endpoint) {
            true => EndpointState::Drained,
            false => EndpointState::ForcedDown,
        };
        pool.endpoints.iter().map(last).collect()
    }

    /// The override that counts for an endpoint: its own, else that of its pool in its region, else its
    /// region's. But what takes it out goes before a narrower one that forces it up: who drains a region is
    /// not to find that something forgotten goes on answering there.
    pub fn override_for(&self, pool: &Pool, endpoint: &Endpoint) -> Option<(&Override, Why)> {
        if self.overrides.is_empty() {
            return None;
        }
        let region = &endpoint.region;
        let targets = [
            (OverrideTarget::Endpoint(endpoint.id.clone()), Why::OwnOverride),
            (OverrideTarget::Pool(pool.id.clone(), region.clone()), Why::PoolOverride),
            (OverrideTarget::Region(region.clone()), Why::RegionOverride),
        ];
        let mut said =
            targets.iter().filter_map(|(target, why)| Some((self.overrides.get(target)?, *why)));
        let first = said.next()?;
        let takes_out = |(of, _): &(&Override, Why)| of.kind != OverrideKind::ForceUp;
        if takes_out(&first) { Some(first) } else { said.find(takes_out).or(Some(first)) }
    }

    pub(crate) fn state_without_drill(
        &self,
        pool: &Pool,
        endpoint: &Endpoint,
    ) -> (EndpointState, Why) {
        let of = |kind: OverrideKind| match kind {
            OverrideKind::ForceUp => EndpointState::Up,
            OverrideKind::ForceDown => EndpointState::ForcedDown,
            OverrideKind::Drain => EndpointState::Drained,
        };
        if let Some((said, why)) = self.override_for(pool, endpoint) {
            return (of(said.kind), why);
        }
        if pool.monitor.is_none() {
            return (EndpointState::Up, Why::NoMonitor);
        }
        match self.health.agreed.get(&endpoint.id) {
            None => (EndpointState::Up, Why::NoVerdictYet),
            Some(health) if health.up => (EndpointState::Up, Why::Probes),
            Some(_) => (EndpointState::Sick, Why::Probes),
        }
    }
}
