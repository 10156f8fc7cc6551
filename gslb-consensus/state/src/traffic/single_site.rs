//! The stricter manual failback of the names with `single_site`.
//!
//! ```text
//! standby --[switchover, or the active site fails]--> active --[fails, and a standby is eligible]--> awaiting failback
//!    ^------------------[switchover]--------------------'                                                  |
//!    ^------------------[failback --standby]---------------------------------------------------------------'
//! ```
//!
//! Planned work neither removes the active site nor hides its failure. It only makes a standby ineligible. Names
//! without manual failback may share the pool, and follow the usual rules.

use super::linked_pools::{LinkedPools, Waiting};
use crate::sites::LocalFailover;
use crate::{EndpointState, OverrideKind, State, SwitchCause};
use gslb_model::{Endpoint, Pool, PoolId, RegionId};
use std::sync::Arc;

impl State {
    /// Returns whether the names that use a pool with manual failback have `single_site`.
    pub fn is_single_site(&self, pool: &PoolId) -> bool {
        self.config.names.index().single_site.contains(pool)
    }

    /// Returns the region from which the pool's names with `single_site` answer, or `None` if it has no such name.
    pub fn single_site<'s>(&'s self, pool: &'s Pool) -> Option<&'s RegionId> {
        self.is_single_site(&pool.id).then(|| self.active_regions_in(pool).pop())?
    }

    /// Returns the state of an endpoint at a single site. A drain applies only if the site can do without the endpoint.
    pub fn state_at_single_site(&self, pool: &Pool, endpoint: &Endpoint) -> EndpointState {
        match self.state_without_nesting(pool, endpoint).0 {
            EndpointState::Drained if self.site(pool, &endpoint.region).is_eligible() => {
                EndpointState::Drained
            }
            _ => self.undrained_state(pool, endpoint),
        }
    }

    fn undrained_state(&self, pool: &Pool, endpoint: &Endpoint) -> EndpointState {
        match () {
            () if self.is_forced(pool, endpoint, OverrideKind::ForceDown) => {
                EndpointState::ForcedDown
            }
            () if self.is_forced(pool, endpoint, OverrideKind::ForceUp)
                || self.is_healthy(pool, endpoint) =>
            {
                EndpointState::Up
            }
            () => EndpointState::Sick,
        }
    }

    /// Returns whether an endpoint has an override of this kind, even behind a drain.
    pub fn is_forced(&self, pool: &Pool, endpoint: &Endpoint, kind: OverrideKind) -> bool {
        self.overrides_for(pool, endpoint).any(|(set, _)| set.kind == kind)
    }

    /// Makes the failovers that follow from assumed failures. Other names need no record to leave a failed region.
    pub fn update_single_sites(&mut self) {
        let config = Arc::clone(&self.config);
        self.update_active_sites(&config.names.index().single_site, SwitchCause::Failure);
    }

    /// Returns the site to which a pool with `single_site` would fail over, or `None` if no standby is eligible.
    pub fn next_site(&self, pool: &PoolId) -> Option<&RegionId> {
        let linked = self.linked_pools(pool);
        linked.next_site(&linked.waiting())
    }

    /// Returns the standbys that failovers since `before` have skipped. A node without a quorum must bar them too,
    /// because a remembered failover does not name its destination.
    pub(crate) fn skipped_standbys(&self, before: &Self) -> Vec<LocalFailover> {
        let mut found = Vec::new();
        for (id, site) in self.active_sites.iter().filter(|(id, _)| self.is_single_site(id)) {
            if before.active_sites.get(id).is_some_and(|it| it.regions != site.regions) {
                let passed = before
                    .linked_pools(id)
                    .sites()
                    .into_iter()
                    .take_while(|it| !site.regions.contains(*it));
                let new = passed.filter(|it| !self.awaits_failback(id, it));
                found.extend(
                    new.map(|it| LocalFailover::new((id.clone(), it.clone()), site.since_ms)),
                );
            }
        }
        found
    }
}

impl<'s> LinkedPools<'s> {
    pub(super) fn is_single_site(&self) -> bool {
        self.pools.first().is_some_and(|it| self.state.is_single_site(&it.id))
    }

    /// Returns the regions in order of preference. Names with `single_site` have one order for all linked pools.
    fn sites(&self) -> Vec<&'s RegionId> {
        self.orders().into_iter().flat_map(|order| self.tiers(order).concat()).collect()
    }

    fn next_site(&self, waiting: &Waiting<'_>) -> Option<&'s RegionId> {
        let standbys = self.sites().into_iter().filter(|id| !waiting.contains_key(id)).skip(1);
        standbys.filter(|id| self.works(id)).min_by_key(|id| self.is_turned_off(id))
    }

    /// Replaces a failed single site with an eligible standby, and bars the failed one.
    pub(super) fn replace_failed_site(&mut self, waiting: &mut Waiting<'s>) {
        if let Some(failed) = self.chosen.filter(|id| self.has_failed(id) && !self.is_unseen(id))
            && let Some(next) = self.next_site(waiting)
        {
            waiting.insert(failed, self.state.time_ms);
            self.chosen = Some(next);
        }
    }
}
