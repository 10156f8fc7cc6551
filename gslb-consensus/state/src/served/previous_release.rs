//! Exchanges local changes with release 0.9, which has no [`Safeguards`].
//!
//! That release stores a held failure as a *mark*: the endpoint is up, with a special degradation. Marks exist only in
//! files and messages, and never in a state.

use super::{HoldReason, LocalChanges, Safeguards};
use crate::formats::optional;
use crate::health::Election;
use crate::health::stored_cause::StoredCause;
use crate::sites::Paths;
use crate::traffic::Outage;
use crate::{Degradation, Degraded, Feature, Health, State};
use gslb_model::{EndpointId, PoolId};
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::sync::Arc;

/// The kind of failure that 0.9 has marked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    Silent,
    Failed,
}

/// The health of an endpoint in [`LocalChanges`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "StoredHealth", into = "StoredHealth")]
pub(crate) struct LocalHealth {
    /// With a mark, the endpoint is up, and has been degraded since the start of its failure.
    pub(super) health: Health,
    pub(super) mark: Option<Mark>,
}

impl From<Health> for LocalHealth {
    fn from(health: Health) -> Self {
        Self { health, mark: None }
    }
}

/// The layout of [`Health`], with a cause that can be a mark.
#[derive(Serialize, Deserialize)]
struct StoredHealth {
    up: bool,
    since_ms: u64,
    #[serde(with = "optional")]
    degraded: Option<StoredDegraded>,
    #[serde(with = "optional")]
    unconfirmed_until_ms: Option<u64>,
    #[serde(with = "optional")]
    paths: Paths,
    #[serde(with = "optional")]
    election: Election,
    #[serde(with = "optional")]
    has_reply: bool,
}

#[derive(Clone, Copy, PartialEq, Serialize, Deserialize)]
struct StoredDegraded {
    cause: StoredCause,
    since_ms: u64,
}

impl From<StoredHealth> for LocalHealth {
    fn from(stored: StoredHealth) -> Self {
        let StoredHealth {
            up,
            since_ms,
            degraded,
            unconfirmed_until_ms,
            paths,
            election,
            has_reply,
        } = stored;
        // No vote gives an endpoint that is up these causes.
        let mark = match degraded.map(|degraded| degraded.cause) {
            Some(StoredCause::Unreachable) if up => Some(Mark::Silent),
            Some(StoredCause::MarkedFailure) if up => Some(Mark::Failed),
            _ => None,
        };

        let degraded = degraded
            .map(|StoredDegraded { cause, since_ms }| Degraded { cause: cause.into(), since_ms });
        let health =
            Health { up, since_ms, degraded, unconfirmed_until_ms, paths, election, has_reply };
        Self { health, mark }
    }
}

impl From<LocalHealth> for StoredHealth {
    fn from(LocalHealth { health, mark }: LocalHealth) -> Self {
        let Health { up, since_ms, degraded, unconfirmed_until_ms, paths, election, has_reply } =
            health;
        let degraded = degraded.map(|Degraded { cause, since_ms }| {
            let cause = match mark {
                Some(Mark::Silent) => StoredCause::Unreachable,
                Some(Mark::Failed) => StoredCause::MarkedFailure,
                None => cause.into(),
            };
            StoredDegraded { cause, since_ms }
        });
        Self { up, since_ms, degraded, unconfirmed_until_ms, paths, election, has_reply }
    }
}

impl LocalChanges {
    /// Replaces the marks with the true health, and with safeguards that hold the same names.
    pub(crate) fn without_marks(&self, base: &State) -> Cow<'_, Self> {
        let has_marks = self.health.values().flatten().any(|own| own.mark.is_some())
            || self.slow_starts.values().flatten().any(|start| start.is_marked);
        if !has_marks {
            return Cow::Borrowed(self);
        }

        let mut changes = self.clone();
        let mut pools = BTreeSet::new();
        for (id, own) in &mut changes.health {
            let Some(LocalHealth { health, mark }) = own else { continue };
            let Some(mark) = mark.take() else { continue };
            let Some(Degraded { since_ms, .. }) = health.degraded.take() else { continue };
            // The brake keeps an endpoint with a held failure up.
            let is_braked =
                changes.held.get(id).map_or(base.held.contains_key(id), Option::is_some);
            if !is_braked {
                health.up = false;
                health.since_ms = since_ms;
            }

            if mark == Mark::Silent {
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
    /// Until the upgrade is finished, they must be readable by 0.9, so marks take the place of the safeguards. The plain
    /// committed health would return the names that are not held to a failed site.
    pub fn for_storage(self: &Arc<Self>, base: &State) -> Arc<Self> {
        if base.has(Feature::HeldNames) || self.safeguards.is_empty() {
            return Arc::clone(self);
        }

        let own = self.served_over(base);
        let mut changes = Self { safeguards: Safeguards::default(), ..Self::clone(self) };
        for site in own.holds.sites() {
            for id in site.endpoints.keys() {
                changes.mark_failure(base, &own, id);
            }
            if site.reason == HoldReason::RecoveredStandby {
                changes.hold_back_standbys(&own, &site.pool);
            }
        }
        for key in own.holds.groups.values().flat_map(|hold| hold.shares.keys()) {
            if let Some(Some(start)) = changes.slow_starts.get_mut(key) {
                start.is_marked = true;
            }
        }
        Arc::new(changes)
    }

    /// Gives an endpoint its committed health and addresses, with a mark if it fails in the node's `own` state.
    fn mark_failure(&mut self, base: &State, own: &State, id: &EndpointId) {
        self.forget_addresses(id);
        let Some(true_health) = own.health.agreed.get(id) else { return };
        let since_ms = if true_health.up {
            let Some(failure) = own.held.get(id) else { return };
            failure.window_start_ms
        } else {
            true_health.since_ms
        };

        let mut health = base.health.agreed.get(id).cloned().unwrap_or(Health::new(true, since_ms));
        health.degraded = Some(Degraded { cause: Degradation::FailedProbes, since_ms });
        health.unconfirmed_until_ms = true_health.unconfirmed_until_ms;
        let mark =
            if own.holds.safeguards.silent.contains(id) { Mark::Silent } else { Mark::Failed };
        self.health.insert(id.clone(), Some(LocalHealth { health, mark: Some(mark) }));
    }

    /// Keeps the names with manual failback from the standbys of a pool, until the next decision about its site.
    fn hold_back_standbys(&mut self, own: &State, pool: &PoolId) {
        if let Some(mut site) = own.active_sites.get(pool).cloned() {
            site.outage.get_or_insert(Outage::Contested { until_ms: site.since_ms });
            self.active_sites.insert(pool.clone(), Some(site));
        }
    }
}
