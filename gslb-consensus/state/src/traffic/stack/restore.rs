//! Undoes a change of overrides, and leaves those that other authors have set since.

use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::{
    Command, Generation, OldFeature, Override, OverrideKind, OverrideTarget, Reply, State,
};
use gslb_model::limits::OVERRIDES_MAX;
use gslb_model::{AppId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// Overrides, each with its targets. The endpoints of an address range share one entry.
type Groups = Vec<(Override, Vec<OverrideTarget>)>;

/// Ends the overrides that a change has set, and restores those that it has ended, with their authors and expiries.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RestoreOverrides {
    /// The target as the change named it, such as `region fra` or `address 192.0.2.1`.
    subject: String,
    /// The overrides that the change has set.
    ends: Groups,
    /// The overrides that the change has ended.
    restores: Groups,
    /// If the change named an app: that app, the region, and the pools that the app had there.
    #[serde(with = "optional")]
    app: Option<(AppId, RegionId, Vec<PoolId>)>,
}

impl Change for RestoreOverrides {
    fn summary(&self, _: Generation) -> String {
        match self.restores.as_slice() {
            [] => format!("clear {}", self.subject),
            [(only, _)] if self.named_target().is_some() => {
                format!("{} {}", only.kind, self.subject)
            }
            _ => format!("restore the overrides of {}", self.subject),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        describe_both(before, after, |state| match self.named_target() {
            Some(target) => state.describe_override(target),
            None => state.describe_overrides(&self.targets()),
        })
    }

    /// Ends the overrides in `ends`, and then adds those in `restores`.
    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        for (ended, target) in pairs(&self.ends) {
            let mut kept = state.overrides_on(target);
            kept.retain(|entry| !entry.is_same(ended));
            state.put_overrides(target, kept);
        }

        // Whether an override gets a new revision depends on how many return to its target.
        for (target, entries) in by_target(&self.restores) {
            let mut restored: Vec<Override> = entries.into_iter().cloned().collect();
            state.renew_revision(&mut restored);
            for entry in restored {
                state.add_override(target, entry)?;
            }
        }

        if state.overrides.len() > OVERRIDES_MAX {
            refuse!(Limit, "there would be more than {OVERRIDES_MAX} overrides");
        }
        Ok(None)
    }
}

impl RestoreOverrides {
    /// Returns the command that undoes `command`, which turned `before` into `after`. Returns `None` if `command`
    /// changes no overrides, or if overrides do not stack yet.
    pub(crate) fn undoing(command: &Command, before: &State, after: &State) -> Option<Self> {
        if !after.has(OldFeature::StackedOverrides) {
            return None;
        }
        let subject = match command {
            Command::SetOverride(set) => set.target.to_string(),
            Command::ClearOverride(clear) => clear.target.to_string(),
            Command::OverrideAddresses(change) => change.describe_target(),
            Command::OverrideApp(change) => change.describe_target(),
            Command::RestoreOverrides(restore) => restore.subject.clone(),
            _ => return None,
        };

        // An emergency change keeps the endpoints that its node found, which can differ from those of `command`.
        let targets = before.overrides.keys().chain(after.overrides.keys());
        let changed: BTreeSet<&OverrideTarget> = targets
            .filter(|target| before.overrides.get(target) != after.overrides.get(target))
            .collect();
        let ends = only_in(after, before, &changed);
        let restores = only_in(before, after, &changed);

        let named_app = match command {
            Command::OverrideApp(change) if after.has(OldFeature::AppSettings) => {
                Some((&change.app, &change.region))
            }
            Command::RestoreOverrides(Self { app: Some((app, region, _)), .. }) => {
                Some((app, region))
            }
            _ => None,
        };
        let app = named_app
            .map(|(app, region)| (app.clone(), region.clone(), after.app_pools_in(app, region)));
        Some(Self { subject, ends, restores, app })
    }

    /// Converts an undo that was recorded before overrides stacked, and that must therefore replace the override of
    /// any author. Returns other commands unchanged.
    pub(crate) fn upgrade(undo: Command, state: &State, actor: &str) -> Result<Command, Reply> {
        if !state.has(OldFeature::StackedOverrides) || undo.override_targets(state).is_empty() {
            return Ok(undo);
        }

        // Apply the undo to a copy in which overrides do not stack.
        let mut undone = State { generation: Generation::FIFTEENTH, ..state.clone() };
        undo.change().apply(&mut undone, Sender { name: actor, caller: None })?;

        // The command that reverts a change from `undone` to `state` has the effect of the old undo.
        match Self::undoing(&undo, &undone, state) {
            Some(restore) => Ok(Command::RestoreOverrides(restore)),
            None => Ok(undo),
        }
    }

    /// Drops the overrides that cannot return, because they have expired or their target is gone. The overrides of an app
    /// follow its pools.
    #[must_use]
    pub(crate) fn in_state(mut self, state: &State) -> Self {
        self.follow_pools_of_app(state);
        self.restores.retain_mut(|(restored, targets)| {
            targets.retain(|target| target.exists(&state.config));
            !targets.is_empty() && !restored.has_expired(state.time_ms)
        });
        self
    }

    /// Drops the targets that are gone, and extends the overrides of the whole app to the pools that the app has gained
    /// since the change. Does nothing if the change named no app.
    fn follow_pools_of_app(&mut self, state: &State) {
        let Some((app, region, known_pools)) = &self.app else { return };

        let mut new_targets = Vec::new();
        for pool in state.app_pools_in(app, region) {
            if !known_pools.contains(&pool) {
                new_targets.push(OverrideTarget::Pool(pool, region.clone()));
            }
        }

        for (entry, targets) in self.ends.iter_mut().chain(&mut self.restores) {
            targets.retain(|target| target.exists(&state.config));
            if entry.for_app.as_ref() == Some(app) {
                targets.extend_from_slice(&new_targets);
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.ends.is_empty() && self.restores.is_empty()
    }

    /// Returns whether an override to end is gone, or one to restore would replace a newer one.
    pub(crate) fn conflicts_with(&self, state: &State) -> bool {
        for (ended, target) in pairs(&self.ends) {
            if !state.overrides_on(target).iter().any(|entry| entry.is_same(ended)) {
                return true;
            }
        }

        let ends_by_target = by_target(&self.ends);
        for (restored, target) in pairs(&self.restores) {
            let Some(top) = state.overrides.get(target) else { continue };
            let ends = ends_by_target.get(target).map(Vec::as_slice).unwrap_or_default();
            for current in top.all() {
                let ends_anyway = ends.iter().any(|ended| current.is_same(ended));
                if !ends_anyway && current.yields_to(restored.kind, &restored.owner) {
                    return true;
                }
            }
        }
        false
    }

    pub(crate) fn only_clears(&self) -> bool {
        self.restores.is_empty()
    }

    /// Returns the target that the command takes out, if the change named one target.
    pub(crate) fn taken_out(&self) -> Option<&OverrideTarget> {
        let takes_out = self.restores.iter().any(|(entry, _)| entry.kind != OverrideKind::ForceUp);
        if takes_out { self.named_target() } else { None }
    }

    pub(super) fn targets(&self) -> Vec<OverrideTarget> {
        let all = pairs(&self.ends).chain(pairs(&self.restores)).map(|(_, target)| target);
        all.collect::<BTreeSet<_>>().into_iter().cloned().collect()
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        let Some(target) = self.named_target() else {
            return state.scope_of_targets(&self.targets());
        };
        let scope = target.scope(state);
        if self.only_clears() { scope.within() } else { scope }
    }

    /// Returns the target if the change named it, and `None` if the change stood for a set of targets.
    fn named_target(&self) -> Option<&OverrideTarget> {
        let (_, first) = pairs(&self.ends).chain(pairs(&self.restores)).next()?;
        (first.to_string() == self.subject).then_some(first)
    }
}

fn pairs(groups: &Groups) -> impl Iterator<Item = (&Override, &OverrideTarget)> {
    groups.iter().flat_map(|(entry, targets)| targets.iter().map(move |target| (entry, target)))
}

/// Regroups overrides by their target.
fn by_target(groups: &Groups) -> BTreeMap<&OverrideTarget, Vec<&Override>> {
    let mut overrides: BTreeMap<&OverrideTarget, Vec<&Override>> = BTreeMap::new();
    for (entry, target) in pairs(groups) {
        overrides.entry(target).or_default().push(entry);
    }
    overrides
}

/// Returns the overrides of `targets` that `state` has and `other` lacks. Overrides with the same revision and
/// description form one group.
fn only_in(state: &State, other: &State, targets: &BTreeSet<&OverrideTarget>) -> Groups {
    let mut groups = BTreeMap::new();
    for &target in targets {
        let in_other = other.overrides_on(target);
        for entry in state.overrides_on(target) {
            if in_other.contains(&entry) {
                continue;
            }
            let key = (entry.changed, entry.describe());
            let (_, group_targets) = groups.entry(key).or_insert((entry, Vec::new()));
            group_targets.push(target.clone());
        }
    }
    groups.into_values().collect()
}
