//! The pools that tolerate slow endpoints for a while, because moving their clients has spread the problem. Occasional
//! errors count as slowness here. `MoveWatch` in the data path decides, and the state only records its decisions.

use super::Degradation;
use crate::command::change::{Change, Sender};
use crate::schedule::Trigger;
use crate::{Generation, Reply, State};
use gslb_model::document::units::format_ms;
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// The last move of a pool's clients that was undone.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoneMove {
    pub from: RegionId,
    pub to: RegionId,
    pub duration_ms: u64,
    /// The cluster time from which slow endpoints are avoided again.
    pub until_ms: u64,
    pub is_over: bool,
}

impl fmt::Display for UndoneMove {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let duration = format_ms(self.duration_ms);
        write!(f, "the move was undone for up to {duration}, because ")?;

        let Self { from, to, .. } = self;
        if from == to {
            // The clients moved between the endpoints of one region.
            f.write_str("further endpoints became worse after one was degraded")
        } else {
            write!(f, "{} became worse after {} was degraded", to.as_str(), from.as_str())
        }
    }
}

/// Undoes the moves of some pools. `None` forgets a pool's undone move, so that its clients can move again.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UndoMoves {
    pub pools: BTreeMap<PoolId, Option<UndoneMove>>,
}

impl Change for UndoMoves {
    fn summary(&self, _: Generation) -> String {
        "the pools that tolerate slow endpoints changed".to_owned()
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.record_undone_moves(self);
        Ok(None)
    }
}

impl State {
    /// Returns the undone move because of which a pool does not avoid its endpoints with this degradation.
    pub fn undone_move(&self, pool: &PoolId, cause: Degradation) -> Option<&UndoneMove> {
        self.undone_moves.get(pool).filter(|undone| !undone.is_over && cause.is_mild())
    }

    /// Stores or forgets the undone move of each pool in `moves`. Skips the pools that no longer exist.
    pub(crate) fn record_undone_moves(&mut self, moves: &UndoMoves) {
        let config = Arc::clone(&self.config);
        for (id, undone) in &moves.pools {
            let Some(pool) = config.pools.get(id) else { continue };
            if let Some(undone) = undone {
                Arc::make_mut(&mut self.undone_moves).insert(id.clone(), undone.clone());
                // The overloaded region cannot wait for a slow start.
                self.forget_outages(id);
                self.finish_ramps_of_slow_regions(pool);
            } else {
                Arc::make_mut(&mut self.undone_moves).remove(id);
            }
            self.settle(Trigger::AvoidanceChanged, [pool]);
        }
    }

    /// Returns the next cluster time at which a pool avoids its slow endpoints again, or `None` if no pool waits.
    pub(crate) fn next_move_retry_ms(&self) -> Option<u64> {
        let running = self.undone_moves.values().filter(|undone| !undone.is_over);
        running.map(|undone| undone.until_ms).min()
    }

    /// Avoids slow endpoints again in the pools whose time is up.
    pub(crate) fn retry_moves(&mut self) {
        let config = Arc::clone(&self.config);
        let moves_before = Arc::clone(&self.undone_moves);
        for (id, undone) in moves_before.iter() {
            if undone.is_over || undone.until_ms > self.time_ms {
                continue;
            }

            // The entry stays, because the duration of the next undone move depends on it.
            if let Some(stored) = Arc::make_mut(&mut self.undone_moves).get_mut(id) {
                stored.is_over = true;
            }
            Arc::make_mut(&mut self.slow_since).retain(|(pool, _), _| pool != id);

            if let Some(pool) = config.pools.get(id) {
                self.watch_moves(pool);
                self.settle(Trigger::AvoidanceChanged, [pool]);
            }
        }
    }

    /// Forgets the slowness, error rates and undone moves of pools and regions that are no longer configured.
    pub(crate) fn prune_moves(&mut self) {
        if self.slow_since.is_empty()
            && self.undone_moves.is_empty()
            && self.relearned.is_empty()
            && self.error_shares.is_empty()
        {
            return;
        }

        let config = &self.config;
        Arc::make_mut(&mut self.slow_since)
            .retain(|(pool, region), _| config.pool_reaches(pool, region));
        Arc::make_mut(&mut self.error_shares)
            .retain(|(pool, region), _| config.pool_reaches(pool, region));
        Arc::make_mut(&mut self.relearned)
            .retain(|(pool, region), _| config.pool_reaches(pool, region));
        Arc::make_mut(&mut self.undone_moves).retain(|pool, _| config.pools.contains_key(pool));
    }
}
