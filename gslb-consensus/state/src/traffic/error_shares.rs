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
        let config = Arc::clone(&state.config);
        for &ErrorStep { ref key, kept, errors_per_mille } in &self.steps {
            let last = Arc::make_mut(&mut state.error_shares).remove(key);
            let pool = config.pools.get(&key.0).filter(|it| it.reaches(&key.1));
            let Some(pool) = pool.filter(|_| (1..FULL_SHARE).contains(&kept)) else { continue };
            let share = match last {
                Some(last) if last.kept <= kept => ErrorShare { kept, ..last },
                Some(last) => ErrorShare { kept, errors_per_mille, ..last },
                None => {
                    pool.endpoints
                        .iter()
                        .filter(|it| it.region == key.1)
                        .for_each(|it| state.start_settling(&it.id));
                    ErrorShare { kept, errors_per_mille, since_ms: state.time_ms }
                }
            };
            Arc::make_mut(&mut state.error_shares).insert(key.clone(), share);
            state.watch_moves(pool);
        }
        Ok(None)
    }
}

impl State {
    /// Returns the share that a region keeps because of failed requests, unless an operator has forced it up.
    pub fn error_share(&self, pool: &PoolId, region: &RegionId) -> Option<ErrorShare> {
        if self.error_shares.is_empty() {
            return None;
        }
        let share = *self.error_shares.get(&(pool.clone(), region.clone()))?;
        let pool = self.config.pools.get(pool).filter(|it| !self.has_manual_failback(&it.id))?;
        pool.endpoints
            .iter()
            .any(|it| it.region == *region && !self.is_forced(pool, it, OverrideKind::ForceUp))
            .then_some(share)
    }
}
