//! Temporary runtime weights, which give way to the previous weight when they expire.
//!
//! Temporary weights do not stack. A second temporary weight replaces the first, and inherits its previous weight.
//! The feed does not carry expiries: an observer receives the returning weight as an ordinary change.

use super::RuntimeWeight;
use super::weights::{WeightKey, describe_weight};
use crate::State;
use crate::command::change::Scope;
use crate::expiry::Expired;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The end of a temporary runtime weight.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct WeightExpiry {
    /// Expiry in cluster time (ms since 1970).
    pub at_ms: u64,
    /// The runtime weight that returns. If `None`, the expiry clears the runtime weight.
    pub previous: Option<PreviousWeight>,
}

/// A runtime weight without an expiry, which a temporary weight has replaced.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct PreviousWeight {
    pub runtime: RuntimeWeight,
    pub is_dial: bool,
}

impl WeightExpiry {
    /// Returns the runtime weight that follows the expiry, or `None` if the expiry clears the weight.
    pub(crate) fn into_previous(self) -> Option<RuntimeWeight> {
        let previous = self.previous?;
        Some(RuntimeWeight { is_dial: previous.is_dial, ..previous.runtime })
    }
}

pub type WeightExpiries = BTreeMap<WeightKey, WeightExpiry>;

impl State {
    /// Returns the weight that applies to `key` once its temporary weight has expired. Returns `None` if `key` has no
    /// temporary weight.
    pub fn weight_after_expiry(&self, key: &WeightKey) -> Option<u16> {
        if let Some(previous) = &self.weights.expiry(key)?.previous {
            return Some(previous.runtime.weight);
        }

        // A pool falls back to the region's effective weight, and a region to its configured weight.
        let (pool, region) = key;
        if pool.is_some() {
            Some(self.region_weight(region))
        } else {
            Some(self.config.regions.get(region)?.weight)
        }
    }

    /// Returns the runtime weight that a new temporary weight for `key` must restore.
    pub fn lasting_weight(&self, key: &WeightKey) -> Option<PreviousWeight> {
        if let Some(expiry) = self.weights.expiry(key) {
            return expiry.previous.clone();
        }
        let runtime = self.weights.get(key)?.plain();
        Some(PreviousWeight { runtime, is_dial: self.weights.is_dial(key) })
    }

    /// Describes the weight of a region, or of a region in one pool, for the audit trail.
    pub(super) fn describe_weight_of(&self, key: &WeightKey) -> String {
        let (pool, region) = key;
        let Some(RuntimeWeight { weight, .. }) = self.weights.get(key) else {
            let source = if pool.is_some() { "of the region" } else { "declared" };
            return format!("weight {} as {source}", self.region_weight(region));
        };
        match self.weights.expiry(key) {
            None => format!("weight {weight}"),
            Some(WeightExpiry { at_ms, previous: None }) => {
                format!("weight {weight} until {at_ms} ms, then cleared")
            }
            Some(WeightExpiry { at_ms, previous: Some(previous) }) => {
                format!("weight {weight} until {at_ms} ms, then {}", previous.runtime.weight)
            }
        }
    }

    pub(crate) fn next_weight_expiry(&self) -> Option<u64> {
        self.weights.expiries().map(|(_, expiry)| expiry.at_ms).min()
    }

    /// Replaces each expired weight with its previous weight. As with drains, no safety rule can prevent an expiry.
    pub(crate) fn expire_weights(&mut self) -> Vec<Expired> {
        let weights = Arc::clone(&self.weights);
        let now_ms = self.time_ms;

        let mut records = Vec::new();
        for (key, expiry) in weights.expiries().filter(|(_, expiry)| expiry.at_ms <= now_ms) {
            let Some(temporary) = weights.get(&key) else { continue };
            let object = describe_weight(&key, temporary.weight);
            let before = self.describe_weight_of(&key);

            // A rollback may have rebased the temporary weight on another declared weight.
            let runtime = expiry
                .previous
                .clone()
                .map(|previous| RuntimeWeight { declared: temporary.declared, ..previous.runtime });
            let is_dial = expiry.previous.as_ref().is_some_and(|previous| previous.is_dial);
            Arc::make_mut(&mut self.weights).set(key.clone(), runtime, is_dial, None);

            let (pool, region) = key.clone();
            self.settle_settings(&Scope::Traffic(region, pool));
            records.push(Expired { object, before, after: self.describe_weight_of(&key) });
        }
        records
    }
}
