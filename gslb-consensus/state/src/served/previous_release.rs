//! Exchanges local changes with release 0.9, which has no [`Safeguards`](super::Safeguards).
//!
//! That release stores a held failure as a *mark*: the endpoint is up, with a special degradation.

use super::{HoldReason, LocalChanges};
use crate::formats::optional;
use crate::health::Election;
use crate::health::stored_cause::StoredCause;
use crate::sites::Paths;
use crate::{Degraded, Feature, Health, State};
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
