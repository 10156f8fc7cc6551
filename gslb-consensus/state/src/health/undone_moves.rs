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
        let Self { from, to, duration_ms, .. } = self;
        let [from, target] =
            if from == to { ["one", "further endpoints"] } else { [from.as_str(), to.as_str()] };
        write!(
            f,
            "the move was undone for up to {}, because {target} became worse after {from} was degraded",
            format_ms(*duration_ms)
        )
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
        self.undone_moves.get(pool).filter(|it| !it.is_over && cause.is_mild())
    }

    pub(crate) fn record_undone_moves(&mut self, moves: &UndoMoves) {
        let config = Arc::clone(&self.config);
        for (id, undone) in &moves.pools {
            let Some(pool) = config.pools.get(id) else { continue };
            if let Some(undone) = undone {
                Arc::make_mut(&mut self.undone_moves).insert(id.clone(), undone.clone());
                // The overloaded region cannot wait for a slow start.
                self.forget_outages(id);
            } else {
                Arc::make_mut(&mut self.undone_moves).remove(id);
            }
            self.settle(Trigger::AvoidanceChanged, [pool]);
        }
    }

    pub(crate) fn next_move_retry_ms(&self) -> Option<u64> {
        self.undone_moves.values().filter(|it| !it.is_over).map(|it| it.until_ms).min()
    }

    /// Avoids slow endpoints again in the pools whose time is up.
    pub(crate) fn retry_moves(&mut self) {
        let (all, config, now_ms) =
            (Arc::clone(&self.undone_moves), Arc::clone(&self.config), self.time_ms);
        for (id, _) in all.iter().filter(|(_, it)| !it.is_over && it.until_ms <= now_ms) {
            Arc::make_mut(&mut self.undone_moves)
                .entry(id.clone())
                .and_modify(|it| it.is_over = true);
            Arc::make_mut(&mut self.slow_since).retain(|(pool, _), _| pool != id);
            if let Some(pool) = config.pools.get(id) {
                self.watch_moves(pool);
                self.settle(Trigger::AvoidanceChanged, [pool]);
            }
        }
    }

    /// Forgets the moves of pools and regions that are no longer configured.
    pub(crate) fn prune_moves(&mut self) {
        let exists = |(pool, region): &(PoolId, RegionId)| self.config.pool_reaches(pool, region);
        if !(self.slow_since.is_empty()
            && self.undone_moves.is_empty()
            && self.relearned.is_empty()
            && self.error_shares.is_empty())
        {
            Arc::make_mut(&mut self.slow_since).retain(|key, _| exists(key));
            Arc::make_mut(&mut self.error_shares).retain(|key, _| exists(key));
            Arc::make_mut(&mut self.relearned).retain(|key, _| exists(key));
            Arc::make_mut(&mut self.undone_moves)
                .retain(|id, _| self.config.pools.contains_key(id));
        }
    }
}
