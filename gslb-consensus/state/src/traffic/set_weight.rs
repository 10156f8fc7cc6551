//! Sets or clears a runtime weight.

use super::RuntimeWeight;
use super::weights::WeightKey;
use crate::command::change::{Change, InLog, Scope, Sender, describe_both};
use crate::command::codec::from_bytes;
use crate::{Command, Generation, Reply, Revision, State, UnknownFormat};
use gslb_model::limits::WEIGHT_MAX;
use gslb_model::{PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetWeight {
    pub region: RegionId,
    pub pool: Option<PoolId>,
    /// The weight, from 0 to 1000. `None` restores the configured weight.
    pub weight: Option<u16>,
    pub reason: String,
    /// Whether the weight is a traffic dial, which scales all traffic steered to the region. Otherwise it only splits
    /// traffic among equally ranked regions. This flag is encoded in the command kind.
    #[serde(skip)]
    pub dial: bool,
}

/// Command kind for a weight that is a traffic dial. Its body is the same as for a plain weight.
const KIND_DIAL: u16 = 110;
const KIND_SHARE: u16 = 2;

impl InLog for SetWeight {
    fn kind(&self) -> u16 {
        if self.is_dial() { KIND_DIAL } else { KIND_SHARE }
    }

    fn read(kind: u16, body: &[u8]) -> Result<Self, UnknownFormat> {
        Ok(Self { dial: kind == KIND_DIAL, ..from_bytes(kind, body)? })
    }
}

impl Change for SetWeight {
    fn summary(&self, _: Generation) -> String {
        let pool = self.pool.as_ref().map_or(String::new(), |pool| format!(" for pool {pool}"));
        match self.weight {
            Some(weight) => format!("set-weight {} {weight}{pool}", self.region),
            None => format!("set-weight {} --clear{pool}", self.region),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| self.describe(state))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let Some(region) = state.config.regions.get(&self.region) else {
            refuse!(NotFound, "there is no region {}", self.region);
        };
        if self.weight.is_some_and(|w| w > WEIGHT_MAX) {
            refuse!(Invalid, "a weight is 0 to {WEIGHT_MAX}");
        }
        if let Some(pool) = &self.pool
            && !state.config.pool_reaches(pool, &self.region)
        {
            refuse!(NotFound, "there is no pool {pool} with endpoints in region {}", self.region);
        }
        let runtime = self.weight.map(|weight| RuntimeWeight {
            weight,
            declared: region.weight,
            actor: by.name.to_owned(),
            at_ms: state.time_ms,
            changed: state.revision(),
        });
        let weights = Arc::make_mut(&mut state.weights);
        weights.put(self.key(), runtime);
        if self.is_dial() {
            weights.dials.insert(self.key());
        } else {
            weights.dials.remove(&self.key());
        }
        Ok(None)
    }
}

impl SetWeight {
    pub(crate) fn scope(&self, _: &State) -> Scope {
        Scope::Traffic(self.region.clone(), self.pool.clone())
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let dial = before.weights.dials.contains(&self.key());
        let (weight, reason) = (self.current(before).map(|was| was.weight), String::new());
        Some(Command::SetWeight(Self { weight, reason, dial, ..self.clone() }))
    }

    fn key(&self) -> WeightKey {
        (self.pool.clone(), self.region.clone())
    }

    pub fn is_dial(&self) -> bool {
        self.dial && self.weight.is_some()
    }

    pub fn current<'s>(&self, state: &'s State) -> Option<&'s RuntimeWeight> {
        state.weights.get(&self.key())
    }

    fn describe(&self, state: &State) -> String {
        let declared = || state.region_weight(&self.region);
        match (self.current(state), &self.pool) {
            (Some(runtime), _) => format!("weight {}", runtime.weight),
            (None, None) => format!("weight {} as declared", declared()),
            (None, Some(_)) => format!("weight {} as of the region", declared()),
        }
    }

    /// Returns a description of the runtime weight and the revision of its last change.
    pub(crate) fn last_change(&self, state: &State) -> (String, Option<Revision>) {
        let of_pool = self.pool.as_ref().map_or(String::new(), |pool| format!(" in pool {pool}"));
        let object = format!("runtime weight of {}{of_pool}", self.region);
        (object, self.current(state).map(|weight| weight.changed))
    }
}
