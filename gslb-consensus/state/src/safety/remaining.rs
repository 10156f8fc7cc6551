//! What is left of a pool without one region.
//!
//! Drains, weights, drills, `apply` and `undo` are judged by [`State::remaining`], and by it `status` knows which names stay
//! on a region that was taken out.

use crate::command::{SetOverride, SetWeight};
use crate::drill::StartDrill;
use crate::drill::pools_of;
use crate::history::Past;
use crate::{
    Command, EndpointState, Generation, OverrideKind, OverrideTarget, Proposal, RegionInPool,
    Reply, State,
};
use gslb_model::{AllDown, Pool, PoolId, RegionId, SteeredName, Target};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// What takes the clients of a pool, worst first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Remaining {
    /// No region: there is none, or operators have taken them all out.
    Nothing,
    /// Only regions that the probes call down.
    Down,
    /// Only regions of weight 0.
    WithoutWeight,
    /// A region that takes traffic.
    Region,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Family {
    V4,
    V6,
}

impl Family {
    fn holds(self, target: &Target) -> bool {
        matches!(target, Target::Address(address) if address.is_ipv4() == (self == Self::V4))
    }
}

impl State {
    /// What takes the clients of a pool once a region is `gone`, or those of them that want one kind of address.
    pub fn remaining(
        &self,
        pool: &Pool,
        gone: Option<&RegionId>,
        family: Option<Family>,
    ) -> Remaining {
        let state = |endpoint| self.endpoint_state(pool, endpoint).0;
        // Versions before did not count what is forced up while its probes fail, unless a drill asked.
        let counts_forced = self.generation >= Generation::THIRTEENTH || gone.is_some();
        let is_up = |endpoint| {
            state(endpoint) == EndpointState::Up
                && (counts_forced || self.health.is_up(&endpoint.id))
        };
        // One that awaits failback takes what nobody else can. Versions before let no drill count on it.
        let waits = |of: &RegionInPool| {
            of.awaits_failback && gone.is_some() && self.generation < Generation::FOURTEENTH
        };
        let mut best: BTreeMap<&RegionId, EndpointState> = BTreeMap::new();
        for endpoint in &pool.endpoints {
            if family.is_none_or(|family| family.holds(&endpoint.target)) {
                let state = state(endpoint);
                let known = best.entry(&endpoint.region).or_insert(state);
                *known = (*known).min(state);
            }
        }
        let takes = |(id, of): (&RegionId, RegionInPool)| match best.get(id).copied() {
            Some(_) if of.is_up() && !waits(&of) && of.weight == 0 => Remaining::WithoutWeight,
            Some(_) if of.is_up() && !waits(&of) => Remaining::Region,
            Some(best) if best <= EndpointState::Sick => Remaining::Down,
            _ => Remaining::Nothing,
        };
        let regions = self.regions_if(pool, is_up).into_iter();
        let others = regions.filter(|(id, _)| gone != Some(*id));
        others.map(takes).max().unwrap_or(Remaining::Nothing)
    }

    /// The pools that a drill of a region is about: those with another region. Where it is alone its clients stay.
    ///
    /// If it is alone in all, these: then there is nothing to rehearse. Versions before took all of them in any case.
    pub(crate) fn drilled_pools(
        &self,
        region: &RegionId,
        pool: Option<&PoolId>,
    ) -> Vec<&Arc<Pool>> {
        let mut pools: Vec<&Arc<Pool>> = pools_of(&self.config, region, pool).collect();
        if self.generation >= Generation::FOURTEENTH && pools.iter().any(|pool| !is_alone(pool)) {
            pools.retain(|pool| !is_alone(pool));
        }
        pools
    }

    /// Whether drills pass over a pool, because it has one region only.
    pub(crate) fn is_spared_by_drills(&self, pool: &PoolId) -> bool {
        // The state of an observer has no generation, and is told of such drills only by members that know them. In a
        // cluster of the first generation there are no drills.
        let is_known =
            self.generation >= Generation::FOURTEENTH || self.generation == Generation::FIRST;
        is_known && self.config.pools.get(pool).is_some_and(|pool| is_alone(pool))
    }

    /// Refuses to take a region out where it alone serves all its pools: nothing would move.
    ///
    /// To be asked before a command is proposed. Once it is in the log no state refuses it for this.
    pub fn check_something_moves(&self, proposal: &Proposal) -> Result<(), Reply> {
        if proposal.overrides_safety() {
            return Ok(());
        }
        let undone;
        let command = match &proposal.command {
            Command::Revert(revert) => match revert.to {
                Past::Undo(at) if self.inverses.at(at).is_some() => {
                    undone = self.reverted(revert)?;
                    &undone.command
                }
                _ => return Ok(()),
            },
            other => other,
        };
        let Some((region, pool)) = taken_out(command) else { return Ok(()) };
        let pools: Vec<&Arc<Pool>> = pools_of(&self.config, region, pool).collect();
        if pools.iter().any(|pool| !is_alone(pool)) {
            return Ok(());
        }
        let ids: BTreeSet<&PoolId> = pools.iter().map(|pool| &pool.id).collect();
        let here = |name: &&Arc<SteeredName>| ids.contains(&name.pool);
        let mut names = self.config.names.values().filter(here).peekable();
        // A weight and a drill leave the region up, so that nothing is resorted to.
        let has_fallback = |name: &Arc<SteeredName>| {
            matches!(command, Command::SetOverride(_))
                && matches!(self.all_down(name), AllDown::Fallback(_))
        };
        if names.peek().is_none() || names.any(has_fallback) {
            return Ok(());
        }
        let what = match pools.as_slice() {
            [only] => format!("{region} is the only region of pool {}", only.id),
            several => format!("{region} is the only region of all its {} pools", several.len()),
        };
        let what = format!(
            "{what}: no other region can take its clients, so nothing would move. Add endpoints in another region first"
        );
        if let Command::StartDrill(_) = command {
            refuse!(Drill, what);
        }
        let hint = "An admin can use --override-safety --reason to set it all the same";
        refuse!(SafetyRule, "{what}. {hint}")
    }

    /// What a name is answered with while no region of its pool is up.
    pub(super) fn all_down(&self, name: &SteeredName) -> &AllDown {
        let policy = name.policy.as_ref().and_then(|id| self.config.policies.get(id));
        policy.map_or(&AllDown::All, |policy| &policy.all_down)
    }
}

/// The region that a command takes out, and of which pool; none: of all. None at all: it takes none out.
fn taken_out(command: &Command) -> Option<(&RegionId, Option<&PoolId>)> {
    match command {
        Command::SetWeight(SetWeight { region, pool, weight: Some(0), .. })
        | Command::StartDrill(StartDrill { region, pool, .. }) => Some((region, pool.as_ref())),
        Command::SetOverride(SetOverride { target, kind, .. })
            if *kind != OverrideKind::ForceUp =>
        {
            match target {
                OverrideTarget::Region(region) => Some((region, None)),
                OverrideTarget::Pool(pool, region) => Some((region, Some(pool))),
                OverrideTarget::Endpoint(_) => None,
            }
        }
        _ => None,
    }
}

/// Whether all endpoints of a pool are in one region.
pub(super) fn is_alone(pool: &Pool) -> bool {
    pool.endpoints.windows(2).all(|two| matches!(two, [a, b] if a.region == b.region))
}
