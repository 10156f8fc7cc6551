//! The reverse delta from a configuration to the one before it.

use crate::command::codec::append;
use crate::config::changes::Changes;
use crate::config::delta;
use crate::traffic::weights::Weighed;
use crate::{ChunkBytes, Override, OverrideTarget, RuntimeWeight, State, Weights};
use gslb_model::Config;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// All that taking back one applied configuration needs. Its bytes are agreed state: they change with a
/// new generation only.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Back {
    pub(super) changes: Changes,
    pub(super) ended: Ended,
    /// Turns the changed objects as it left them into the changed and removed ones as they were.
    delta: ChunkBytes,
}

/// The part of a [`Back`] that depends on the two configurations alone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReverseDelta {
    pub(super) changes: Changes,
    packed_changes: Vec<u8>,
    delta: ChunkBytes,
}

impl ReverseDelta {
    pub(crate) fn new(old: &Config, new: &Config) -> Self {
        let changes = Changes::new(old, new);
        let delta = delta::delta(&changes.changed.of(new), &changes.old_objects(old));
        let packed_changes = append(&changes, Vec::new());
        Self { changes, packed_changes, delta: delta.as_slice().into() }
    }

    /// Returns the encoded [`Back`] that leads from `after` to `before`.
    pub(super) fn pack(&self, before: &State, after: &State) -> ChunkBytes {
        let rest = (Ended::new(before, after), &self.delta);
        append(&rest, self.packed_changes.clone()).as_slice().into()
    }
}

/// What operators had set and a configuration ended, for it declared something else or nothing there.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Ended {
    /// Overrides, with the end that they had.
    pub(super) overrides: BTreeMap<OverrideTarget, Override>,
    pub(super) weights: BTreeMap<Weighed, (RuntimeWeight, bool)>,
}

pub(super) fn weight_told((pool, region): &Weighed, weight: u16) -> String {
    let pool = pool.as_ref().map_or_else(String::new, |pool| format!(" in pool {pool}"));
    format!("weight {weight} of region {region}{pool}")
}

impl Ended {
    /// What one state has set and the next one has not.
    fn new(before: &State, after: &State) -> Self {
        let mut overrides = (*before.overrides).clone();
        overrides.retain(|target, _| !after.overrides.contains_key(target));
        let Weights { regions, pools, dials } = &*before.weights;
        let regions = regions.iter().map(|(region, of)| ((None, region.clone()), of));
        let pools = pools.iter();
        let pools = pools.map(|((pool, region), of)| ((Some(pool.clone()), region.clone()), of));
        let with_dial = |(about, of): (Weighed, &RuntimeWeight)| {
            let is_dial = dials.contains(&about);
            (about, (of.clone(), is_dial))
        };
        let mut weights: BTreeMap<_, _> = regions.chain(pools).map(with_dial).collect();
        weights.retain(|about, _| after.weights.get(about).is_none());
        Self { overrides, weights }
    }

    pub(super) fn told(&self) -> Vec<String> {
        let overrides = self.overrides.iter().map(|(target, of)| {
            format!("the {} on {target} (by {}: {})", of.kind, of.owner, of.reason)
        });
        let weights = self
            .weights
            .iter()
            .map(|(key, (of, _))| format!("the {} (by {})", weight_told(key, of.weight), of.actor));
        overrides.chain(weights).collect()
    }
}

impl Back {
    /// Reads the result of [`ReverseDelta::pack`].
    pub(super) fn unpack(bytes: &ChunkBytes) -> Result<Self, String> {
        postcard::from_bytes(bytes.as_slice()).map_err(|error| error.to_string())
    }

    /// Turns the configuration into the one before; it must be the very one that was applied.
    pub(super) fn step(&self, config: &mut Config) -> Result<(), String> {
        let changed = self.changes.changed.of(config);
        let delta = std::iter::once(self.delta.as_slice());
        let was = delta::restored(&changed, delta).map_err(|error| error.to_string())?;
        self.changes.all().into_iter().for_each(|objects| objects.copy(&was, config));
        Ok(())
    }
}
