//! Sets or clears the override of one region in every pool of an app.

use super::set_override::check_reason_and_duration;
use crate::OldFeature;
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::{Generation, Override, OverrideKind, OverrideTarget, Reply, State};
use gslb_model::limits::{OVERRIDES_MAX, REASON_LEN_MAX};
use gslb_model::{AppId, PoolId, RegionId};
use serde::{Deserialize, Serialize};

/// Changes the override of a region in each pool that an app has there.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverrideApp {
    pub app: AppId,
    pub region: RegionId,
    /// The kind of override to set, or `None` to clear.
    pub kind: Option<OverrideKind>,
    /// Duration of the override, in ms of cluster time. `None` if it lasts until cleared.
    pub for_ms: Option<u64>,
    pub reason: String,
}

impl Change for OverrideApp {
    fn summary(&self, _: Generation) -> String {
        let verb = self.kind.map_or_else(|| "clear".to_owned(), |kind| kind.to_string());
        format!("{verb} {}", self.describe_target())
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let targets = self.targets(before);
        describe_both(before, after, |state| state.describe_overrides(&targets))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        state.check_app_in(Some(&self.app), &self.region)?;
        match self.kind {
            Some(kind) => self.set(kind, state, by)?,
            None => self.clear(state)?,
        }
        Ok(None)
    }
}

impl OverrideApp {
    /// Returns the pools of the app that have endpoints in the region.
    pub fn pools(&self, state: &State) -> Vec<PoolId> {
        state.app_pools_in(&self.app, &self.region)
    }

    pub(crate) fn targets(&self, state: &State) -> Vec<OverrideTarget> {
        let pools = self.pools(state);
        pools.into_iter().map(|pool| OverrideTarget::Pool(pool, self.region.clone())).collect()
    }

    /// Returns whether the command is a `clear` of existing pools without an override.
    pub fn has_nothing_to_clear(&self, state: &State) -> bool {
        let targets = self.targets(state);
        self.kind.is_none()
            && !targets.is_empty()
            && !targets.iter().any(|target| state.overrides.contains_key(target))
    }

    pub fn describe_target(&self) -> String {
        format!("app {} in region {}", self.app, self.region)
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        state.scope_of_targets(&self.targets(state))
    }

    /// Adds the same override to the region in each pool of the app.
    fn set(&self, kind: OverrideKind, state: &mut State, by: Sender<'_>) -> Result<(), Reply> {
        check_reason_and_duration(&self.reason, self.for_ms)?;

        let mut new = Override::new(kind, &self.reason, self.for_ms, state, by);
        if state.has(OldFeature::AppSettings) {
            new.for_app = Some(self.app.clone());
        }
        for target in self.targets(state) {
            state.add_override(&target, new.clone())?;
        }

        if state.overrides.len() > OVERRIDES_MAX {
            refuse!(
                Limit,
                "there would be more than {OVERRIDES_MAX} overrides, with one for each pool of the app"
            );
        }
        Ok(())
    }

    /// Ends all overrides of the region in each pool of the app. Refuses the command if there are none.
    fn clear(&self, state: &mut State) -> Result<(), Reply> {
        if self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
        }
        if self.has_nothing_to_clear(state) {
            refuse!(NotFound, "there is no override on {}", self.describe_target());
        }

        for target in self.targets(state) {
            state.put_overrides(&target, Vec::new());
        }
        Ok(())
    }
}
