//! The traffic that a pool sheds in a region because requests fail there. The leader computes the shares.

use super::load_shedding::FULL_SHARE;
use crate::command::change::{Change, Sender};
use crate::{Generation, OverrideKind, Reply, State};
use gslb_model::percent::format_per_mille;
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorShare {
    /// The share of its traffic that the region keeps, from 1 to 999 per mille.
    pub kept: u16,
    /// The error rate at the last decrease.
    pub errors_per_mille: u16,
    pub since_ms: u64,
}

impl fmt::Display for ErrorShare {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of its requests failed", format_per_mille(self.errors_per_mille))
    }
}

/// The new share of a region, and its current error rate. Both are per mille.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ErrorStep {
    pub key: (PoolId, RegionId),
    pub kept: u16,
    pub errors_per_mille: u16,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ShedErrors {
    pub steps: Vec<ErrorStep>,
}

impl Change for ShedErrors {
    fn summary(&self, _: Generation) -> String {
        "the traffic of regions with failed requests changed".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        for step in &self.steps {
            step.apply(state);
        }
        Ok(None)
    }
}

impl ErrorStep {
    /// Stores the region's new share. Ends the shedding instead if the share is not from 1 to 999, or if the pool no
    /// longer reaches the region.
    fn apply(&self, state: &mut State) {
        let Self { kept, errors_per_mille, .. } = *self;
        let (pool, region) = &self.key;
        let previous = Arc::make_mut(&mut state.error_shares).remove(&self.key);

        let config = Arc::clone(&state.config);
        let Some(pool) = config.pools.get(pool) else { return };
        if !pool.reaches(region) || !(1..FULL_SHARE).contains(&kept) {
            return;
        }

        let share = match previous {
            // Only a decrease records its error rate.
            Some(previous) if previous.kept <= kept => ErrorShare { kept, ..previous },
            Some(previous) => ErrorShare { kept, errors_per_mille, ..previous },
            None => {
                // The start of the shedding shortens the TTL, as a failure does.
                for endpoint in pool.endpoints.iter().filter(|endpoint| endpoint.region == *region)
                {
                    state.start_settling(&endpoint.id);
                }
                ErrorShare { kept, errors_per_mille, since_ms: state.time_ms }
            }
        };
        Arc::make_mut(&mut state.error_shares).insert(self.key.clone(), share);
        state.watch_moves(pool);
    }
}

impl State {
    /// Returns the share that a region keeps because of failed requests. Returns `None` if the region sheds nothing, if
    /// the pool has manual failback, or if all endpoints of the region are forced up.
    pub fn error_share(&self, pool: &PoolId, region: &RegionId) -> Option<ErrorShare> {
        if self.error_shares.is_empty() {
            return None;
        }
        let share = *self.error_shares.get(&(pool.clone(), region.clone()))?;
        let pool = self.config.pools.get(pool)?;
        if self.has_manual_failback(&pool.id) {
            return None;
        }

        let is_forced_up = pool
            .endpoints
            .iter()
            .filter(|endpoint| endpoint.region == *region)
            .all(|endpoint| self.is_forced(pool, endpoint, OverrideKind::ForceUp));
        if is_forced_up { None } else { Some(share) }
    }
}
