//! Computes which regions can serve a pool if one region is removed.
//!
//! `apply` judges logged commands by these rules, so they must not change. They ignore fences and address families;
//! predictions belong in the `outlook` module of the data path.

use super::{Risk, Violation};
use crate::Drill;
use crate::command::OverrideApp;
use crate::command::{SetOverride, SetWeight};
use crate::drill::StartDrill;
use crate::drill::pools_of;
use crate::traffic::OutReason;
use crate::{
    Command, EndpointState, OldFeature, OverrideKind, OverrideTarget, Proposal, RegionInPool,
    Reply, State,
};
use gslb_model::{AllDown, Endpoint, Pool, PoolId, RegionId, SteeredName};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The status of the best region that remains to serve a pool. The variants are ordered from worst to best.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Remaining {
    /// No region remains, either because there is none or because operators have taken all of them out.
    Nothing,
    /// Only regions that fail their probes remain.
    Down,
    /// Only regions of weight 0 remain.
    WithoutWeight,
    /// A region that is up and has a weight remains.
    Region,
}

impl State {
    /// Returns the status of the best region that remains in a pool if the region `gone` is removed, together
    /// with the endpoints that have it as their site.
    pub fn remaining(&self, pool: &Pool, gone: Option<&RegionId>) -> Remaining {
        let state = |endpoint: &Endpoint| match gone.is_some_and(|site| endpoint.has_site(site)) {
            true => EndpointState::Drained,
            false => self.endpoint_state(pool, endpoint).0,
        };
        // From format generation 13 on, a forced-up endpoint counts as up even if it fails its probes. In older
        // generations, such an endpoint counts as up only if `gone` is set, as in the checks for drills.
        let counts_forced = self.has(OldFeature::StrictLastRegionCheck) || gone.is_some();
        let is_up = |endpoint: &Endpoint| {
            state(endpoint) == EndpointState::Up
                && (counts_forced || self.health.is_up(&endpoint.id))
                && !self.is_offline(endpoint)
        };
        // A region that awaits failback counts, because it still serves as a last resort. Before format generation 14,
        // checks for drills do not count it.
        let waits = |status: &RegionInPool| {
            status.awaits_failback && gone.is_some() && !self.has(OldFeature::FailbackAwareDrills)
        };
        let mut best: BTreeMap<&RegionId, EndpointState> = BTreeMap::new();
        for endpoint in &pool.endpoints {
            let state = state(endpoint);
            let known = best.entry(&endpoint.region).or_insert(state);
            *known = (*known).min(state);
        }
        let takes = |(id, status): (&RegionId, RegionInPool)| match best.get(id).copied() {
            Some(_) if status.is_up() && !waits(&status) && status.weight == 0 => {
                Remaining::WithoutWeight
            }
            Some(_) if status.is_up() && !waits(&status) => Remaining::Region,
            Some(best) if best <= EndpointState::Sick => Remaining::Down,
            _ => Remaining::Nothing,
        };
        let regions = self.regions_if(pool, is_up).into_iter();
        let others = regions.filter(|(id, _)| gone != Some(*id));
        others.map(takes).max().unwrap_or(Remaining::Nothing)
    }

    /// Returns whether a pool's only region is healthy but was taken out by an operator, and therefore still serves the
    /// clients.
    pub fn is_served_while_out(&self, pool: &Pool) -> bool {
        let is_taken_out = |region: &RegionInPool| region.out_reason() == Some(OutReason::TakenOut);
        !pool.endpoints.is_empty()
            && has_single_region(pool)
            && self.regions_in(pool).values().all(is_taken_out)
    }

    /// Returns the pools that a drill of `region` affects. These are the pools that contain `region` and at least one
    /// other region. Clients of single-region pools stay on the region.
    ///
    /// If `region` is the only region in each of its pools, returns all those pools, so that the drill is refused.
    /// Before format generation 14, single-region pools are never left out.
    pub(crate) fn drilled_pools(&self, drill: &Drill) -> Vec<&Arc<Pool>> {
        let (region, mut pools) = (&drill.region, Vec::from_iter(drill.pools(&self.config)));
        if self.has(OldFeature::DrillsSpareLocalPools) && self.can_leave(&pools, region) {
            pools.retain(|pool| !self.is_confined_to(pool, region));
        }
        pools
    }

    /// Returns whether some clients of these pools can leave `region`.
    fn can_leave(&self, pools: &[&Arc<Pool>], region: &RegionId) -> bool {
        pools.iter().any(|pool| !self.is_confined_to(pool, region))
            || pools.iter().any(|pool| self.has_alternative(pool, |it| !it.is_in(region)))
    }

    /// Returns whether drills skip a pool because all its endpoints are in the drilled `region`.
    pub(crate) fn is_spared_by_drills(&self, pool: &PoolId, region: &RegionId) -> bool {
        self.has(OldFeature::DrillsSpareLocalPools)
            && self.config.pools.get(pool).is_some_and(|pool| self.is_confined_to(pool, region))
    }

    /// Refuses to take out a region that is the only region of all its pools, because no traffic would move.
    ///
    /// Call this before proposing a command. `apply` does not repeat the check.
    pub fn check_something_moves(&self, proposal: &Proposal) -> Result<(), Reply> {
        let undone = self.undoes_one_change(&proposal.command).then(|| self.resolved(proposal));
        let undone = undone.transpose()?.flatten();
        let found = self.nothing_moves(&undone.as_ref().unwrap_or(proposal).command)?;
        let open = found.filter(|found| !proposal.accepts(found.risk));
        open.map_or(Ok(()), |found| Err(found.refusal(self.generation)))
    }

    pub(crate) fn nothing_moves(&self, command: &Command) -> Result<Option<Violation>, Reply> {
        let Some((region, pool)) = taken_out(command) else { return Ok(None) };
        let mut pools: Vec<&Arc<Pool>> = pools_of(&self.config, region, pool).collect();
        if let Command::OverrideApp(OverrideApp { app, .. })
        | Command::SetWeight(SetWeight { app: Some(app), .. })
        | Command::StartDrill(StartDrill { app: Some(app), .. }) = command
        {
            pools.retain(|pool| self.apps.owner_of_pool(&pool.id) == Some(app));
        }
        if self.can_leave(&pools, region) {
            return Ok(None);
        }
        let ids: BTreeSet<&PoolId> = pools.iter().map(|pool| &pool.id).collect();
        let here = |name: &&Arc<SteeredName>| name.pool_ids().any(|id| ids.contains(id));
        let mut names = self.config.names.values().filter(here).peekable();
        // Count a fallback only if the command is an override. A weight or a drill leaves the region up, so the
        // fallback would not be served.
        let has_fallback = |name: &Arc<SteeredName>| {
            command.changes_overrides() && matches!(self.all_down(name), AllDown::Fallback(_))
        };
        if names.peek().is_none() || names.any(has_fallback) {
            return Ok(None);
        }
        let problem = match pools.as_slice() {
            [only] => format!("{region} is the only region of pool {}", only.id),
            several => format!("{region} is the only region of all its {} pools", several.len()),
        };
        let message = format!(
            "{problem}: no other region can take its clients, so nothing would move. Add endpoints in another region first"
        );
        if let Command::StartDrill(_) = command {
            refuse!(Drill, message);
        }
        let released_advice =
            ". An admin can use --override-safety --reason to set it all the same".to_owned();
        Ok(Some(Violation { risk: Risk::NothingMoves, problem: message, released_advice }))
    }

    /// Returns a name's policy for the case that no region of its pool is up.
    pub(crate) fn all_down(&self, name: &SteeredName) -> &AllDown {
        let policy = name.policy.as_ref().and_then(|id| self.config.policies.get(id));
        policy.map_or(&AllDown::All, |policy| &policy.all_down)
    }
}

/// Returns the region that a command takes out and its pool (`None` for all pools). Returns `None` if the command takes
/// no region out.
fn taken_out(command: &Command) -> Option<(&RegionId, Option<&PoolId>)> {
    let target = match command {
        Command::SetWeight(SetWeight { region, pool, weight: Some(0), .. })
        | Command::StartDrill(StartDrill { region, pool, .. }) => {
            return Some((region, pool.as_ref()));
        }
        Command::SetOverride(SetOverride { target, kind, .. })
            if *kind != OverrideKind::ForceUp =>
        {
            target
        }
        Command::OverrideApp(change) if change.kind? != OverrideKind::ForceUp => {
            return Some((&change.region, None));
        }
        Command::RestoreOverrides(restore) => restore.taken_out()?,
        _ => return None,
    };
    match target {
        OverrideTarget::Region(region) => Some((region, None)),
        OverrideTarget::Pool(pool, region) => Some((region, Some(pool))),
        OverrideTarget::Endpoint(_) => None,
    }
}

/// Returns whether all endpoints of a pool are physically in one region.
pub(crate) fn has_single_region(pool: &Pool) -> bool {
    let is_together =
        |two: &[Endpoint]| matches!(two, [a, b] if a.physical_region() == b.physical_region());
    pool.endpoints.windows(2).all(is_together)
}
