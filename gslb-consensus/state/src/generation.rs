//! Raises the format generation of the cluster. `gslb_model::Generation` lists the generations and their features.

use super::command::change::{Change, Sender, describe_both};
use super::{Feature, Generation, Reply, State};

use crate::formats::check_generation;
use gslb_model::limits::REASON_LEN_MAX;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SetGeneration {
    /// The new format generation, which must be higher than the current generation.
    #[serde(deserialize_with = "known")]
    pub to: Generation,
}

/// Refuses an unsupported generation like an unknown command, because this node could not apply the following entries.
fn known<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Generation, D::Error> {
    check_generation(Generation::deserialize(deserializer)?)
        .map_err(|error| D::Error::custom(error.message))
}

impl Change for SetGeneration {
    fn summary(&self, _: Generation) -> String {
        format!("generation {}", self.to)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| format!("generation {}", state.generation))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.to <= state.generation {
            refuse!(Conflict, "the cluster is at generation {} already", state.generation);
        }
        let before = state.clone();
        state.raise_generation(self.to);
        state.raise_serials_for_record_rules(&before);
        Ok(None)
    }
}

/// An operator's decision to raise the generation, after which no node can return to the previous release.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishUpgrade {
    pub raise: SetGeneration,
    pub reason: String,
}

impl Change for FinishUpgrade {
    fn summary(&self, _: Generation) -> String {
        format!("cluster finish-upgrade to {}", self.raise.to.formats().release)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        self.raise.before_and_after(before, after)
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
        }
        self.raise.apply(state, by)
    }
}

impl State {
    /// Returns whether the cluster uses a feature. Code that also runs on observers needs [`Self::steers_with`].
    pub fn has(&self, feature: Feature) -> bool {
        self.generation.has(feature)
    }

    /// Returns whether the cluster was just created: it has no configuration, was never restored, and has not chosen
    /// its format generation yet.
    pub fn is_new(&self) -> bool {
        self.generation == Generation::default() && self.config_index == 0 && self.history == 0
    }

    /// Raises the format generation, and initializes the data that the new generation adds.
    pub(crate) fn raise_generation(&mut self, to: Generation) {
        if to.has(Feature::AuditRetention) {
            self.limit_audit_if_new();
        }
        if !self.has(Feature::NewMeanings) && to.has(Feature::NewMeanings) {
            self.keep_old_meanings();
        }
        let recounts_votes = [Feature::SiteVotes, Feature::ActiveSites, Feature::JudgedChecks]
            .iter()
            .any(|it| !self.has(*it) && to.has(*it));
        if to.has(Feature::ReceivedMoves) {
            self.slow_since = Arc::default();
        }
        self.generation = to;
        self.resolve_own_hosts();
        self.derive_active_sites();
        if recounts_votes {
            self.recount_votes();
        }
        self.update_sticky_salts(&Arc::clone(&self.config));
        // Find the disputed endpoints, for which a node's probe result differs from the committed health. Format
        // generation 1 does not track them.
        let health = Arc::clone(&self.health);
        health.votes.keys().for_each(|endpoint| self.update_dispute(endpoint));
    }
}
