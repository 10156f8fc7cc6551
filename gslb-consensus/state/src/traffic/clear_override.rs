//! Clears an override.

use super::OverrideTarget;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::{Command, Generation, OldFeature, Reply, State};
use gslb_model::RegionId;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClearOverride {
    pub target: OverrideTarget,
    pub reason: String,
}

impl Change for ClearOverride {
    fn summary(&self, _: Generation) -> String {
        format!("clear {}", self.target)
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| state.describe_override(&self.target))
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if Arc::make_mut(&mut state.overrides).remove(&self.target).is_none() {
            let mut message = format!("there is no override on {}", self.target);
            message.extend(state.hint_for_clear(&self.target));
            refuse!(NotFound, message);
        }
        Ok(None)
    }
}

impl ClearOverride {
    pub(crate) fn scope(&self, state: &State) -> Scope {
        self.target.scope(state).within()
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        Some(before.override_command(&self.target))
    }
}

impl State {
    /// Returns a hint for an operator who tries to clear a region-wide override that does not exist. The hint names a
    /// drill or a narrower override in that region, and explains how to end it. Returns `None` if the region has
    /// neither, or if the target is not a region.
    pub fn hint_for_clear(&self, target: &OverrideTarget) -> Option<String> {
        let OverrideTarget::Region(region) = target else { return None };
        if let Some(drill) = self.drills.running.values().find(|drill| drill.region == *region) {
            return Some(format!("; drill {0} runs on it: gslbctl drill stop {0}", drill.id));
        }
        self.overrides.keys().find_map(|other| self.hint_about_override(other, region))
    }

    /// Returns the hint that names the override on `target`, or `None` if `target` is not a part of `region`.
    fn hint_about_override(&self, target: &OverrideTarget, region: &RegionId) -> Option<String> {
        match target {
            OverrideTarget::Pool(pool, other) if other == region => {
                Some(format!("; one stands on pool {pool}: gslbctl clear {region} --pool {pool}"))
            }
            // Omit the hint about endpoints in format generation 1, because older members lack it and all members must
            // return the same reply.
            OverrideTarget::Endpoint(id) if self.has(OldFeature::OverrideNotes) => {
                let (_, endpoint) = self.config.endpoint(id)?;
                let is_here = endpoint.is_in(region);
                is_here.then(|| format!("; one stands on endpoint {id}: gslbctl clear {id}"))
            }
            _ => None,
        }
    }
}
