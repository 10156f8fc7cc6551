//! Raises the format generation of the cluster. `gslb_model::Generation` lists the generations.

use super::command::change::{Change, Sender, describe_both};
use super::{Command, Feature, Generation, OldFeature, Reply, State};
use crate::formats::check_generation;
use crate::safety::Rule;
use crate::schedule::Stage;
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
        state.raise_generation(self.to);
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
        let had_protected_regions = state.has(Feature::ProtectedRegions);
        self.raise.apply(state, by)?;
        if !had_protected_regions && state.has(Feature::ProtectedRegions) {
            state.add_new_default_rule(Rule::ProtectRegions, by)?;
        }
        Ok(None)
    }
}

impl State {
    pub fn has(&self, feature: impl Into<Generation>) -> bool {
        self.generation.has(feature)
    }

    /// Returns whether the cluster was just created: it has no configuration, was never restored, and has not chosen
    /// its format generation yet.
    pub fn is_new(&self) -> bool {
        self.generation == Generation::default() && self.config_index == 0 && self.history == 0
    }

    /// Returns the state from which a member serves: this one, or a copy that is raised to [`Generation::FLOOR`].
    ///
    /// The copy bridges the time until the log has the raise. Members raise it at different entries, so it must not be
    /// stored, and no entry may be applied to it. Use [`Self::stored`] for both.
    pub fn raised_copy(self: Arc<Self>) -> Arc<Self> {
        if self.generation >= Generation::FLOOR {
            return self;
        }
        let raise = Command::SetGeneration(SetGeneration { to: Generation::FLOOR });
        let Ok(raised) = self.dry_run(raise) else { return self };

        // The raise has not happened, so it gets no revision, and nothing that nodes record or secondaries compare.
        Arc::new(Self {
            index: self.index,
            sessions: Arc::clone(&self.sessions),
            audit: Arc::clone(&self.audit),
            audit_retention: self.audit_retention,
            changes: Arc::clone(&self.changes),
            health_transitions: Arc::clone(&self.health_transitions),
            serials: Arc::clone(&self.serials),
            raised_from: Some(self),
            ..raised
        })
    }

    /// Like [`Self::raised_copy`], for a state that has only the inputs of the answers, as on an observer. Without
    /// votes and monitors, the copy must take no decision of its own.
    pub fn raised_serving_copy(self: Arc<Self>) -> Arc<Self> {
        if self.generation >= Generation::FLOOR {
            return self;
        }
        let mut copy = Self::clone(&self);
        copy.raise_meanings(Generation::FLOOR);
        copy.generation = Generation::FLOOR;
        if !self.has(OldFeature::OwnAliases) {
            copy.resolve_own_hosts();
        }
        copy.raised_from = Some(self);
        Arc::new(copy)
    }

    /// Returns the state as the log or the feed has it, which differs from this one only if that is a raised copy.
    pub fn stored(&self) -> &Self {
        self.raised_from.as_deref().unwrap_or(self)
    }

    /// Raises the format generation, and initializes the data that the new generation adds.
    pub(crate) fn raise_generation(&mut self, to: Generation) {
        let before = self.clone();
        if to.has(OldFeature::AuditRetention) {
            self.limit_audit_if_new();
        }
        self.raise_meanings(to);
        if to.has(OldFeature::ReceivedMoves) {
            self.slow_since = Arc::default();
        }
        if to.has(Feature::FollowingSecondaries) && !self.has(Feature::FollowingSecondaries) {
            self.let_secondaries_follow_health();
        }
        self.generation = to;

        self.settle_stage(Stage::Upgraded { before: &before });
        self.raise_serials_for_record_rules(&before);
    }

    /// Returns whether this format generation counts votes by other rules than that of the state `before`.
    pub(crate) fn counts_votes_unlike(&self, before: &Self) -> bool {
        [OldFeature::SiteVotes, OldFeature::ActiveSites, OldFeature::JudgedChecks]
            .into_iter()
            .any(|feature| self.has(feature) && !before.has(feature))
    }
}
