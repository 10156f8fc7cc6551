//! Exchanges local changes with release 0.9, which has no [`Safeguards`](super::Safeguards).
//!
//! That release stores a held failure as a *mark*: the endpoint is up, with a special degradation.

use super::{HoldReason, LocalChanges};
use crate::{Degradation, Feature, Health, State};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Returns the cause and the start of the failure that 0.9 has marked, or `None` if the health is true.
fn mark(health: &Health) -> Option<(Degradation, u64)> {
    let degraded = health.degraded?;
    // No vote gives an endpoint that is up these causes.
    let is_mark = matches!(degraded.cause, Degradation::Unreachable | Degradation::MarkedFailure);
    (health.up && is_mark).then_some((degraded.cause, degraded.since_ms))
}

impl LocalChanges {
    /// Replaces the marks with the true health, and with safeguards that hold the same names.
    pub(crate) fn without_marks(&self, base: &State) -> Cow<'_, Self> {
        let has_marks = self.health.values().flatten().any(|health| mark(health).is_some())
            || self.slow_starts.values().flatten().any(|start| start.is_marked);
        if !has_marks {
            return Cow::Borrowed(self);
        }

        let mut changes = self.clone();
        let mut pools = BTreeSet::new();
        for (id, health) in &mut changes.health {
            let Some(health) = health else { continue };
            let Some((cause, since_ms)) = mark(health) else { continue };
            health.degraded = None;
            // The brake keeps an endpoint with a held failure up.
            let is_braked =
                changes.held.get(id).map_or(base.held.contains_key(id), Option::is_some);
            if !is_braked {
                health.up = false;
                health.since_ms = since_ms;
            }

            if cause == Degradation::Unreachable {
                changes.safeguards.silent.insert(id.clone());
            }
            pools.extend(base.config.endpoint(id).map(|(pool, _)| pool.id.clone()));
        }
        for ((pool, _), start) in &mut changes.slow_starts {
            if let Some(start) = start.as_mut().filter(|start| start.is_marked) {
                start.is_marked = false;
                pools.insert(pool.clone());
            }
        }

        base.add_outer_pools(&mut pools);
        pools.retain(|pool| base.has_manual_failback(pool));
        changes.safeguards.postponed.extend(pools);
        Cow::Owned(changes)
    }

    /// Returns the changes in the form that the node stores, and sends to members and observers.
    ///
    /// Until the upgrade is finished, they must be readable by 0.9. The held sites then have their committed health,
    /// for all names.
    pub fn for_storage(self: &Arc<Self>, base: &State) -> Arc<Self> {
        if base.has(Feature::HeldNames) || self.safeguards.is_empty() {
            return Arc::clone(self);
        }

        let served = self.served_over(base);
        let mut changes = Self::clone(self);
        changes.safeguards = Default::default();
        for site in served.holds.sites() {
            let Some(pool) = base.config.pools.get(&site.pool) else { continue };
            for (own_pool, endpoint) in base.endpoints_behind(pool, &site.region) {
                let is_held = site.reason == HoldReason::RecoveredStandby
                    || site.endpoints.contains_key(&endpoint.id);
                if is_held {
                    changes.forget(&endpoint.id);
                    changes.slow_starts.remove(&(own_pool.id.clone(), endpoint.region.clone()));
                }
            }
        }
        for key in served.holds.groups.values().flat_map(|hold| hold.shares.keys()) {
            changes.slow_starts.remove(key);
        }
        Arc::new(changes)
    }
}
