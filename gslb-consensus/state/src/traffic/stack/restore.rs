//! Undoes a change of overrides, and leaves those that other authors have set since.

use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::{Command, Feature, Generation, Override, OverrideKind, OverrideTarget, Reply, State};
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
    ends: Groups,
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

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        for (ended, target) in pairs(&self.ends) {
            let mut kept = state.overrides_on(target);
            kept.retain(|it| !it.is_same(ended));
            state.put_overrides(target, kept);
        }
        let mut by_target: BTreeMap<&OverrideTarget, Vec<Override>> = BTreeMap::new();
        for (restored, target) in pairs(&self.restores) {
            by_target.entry(target).or_default().push(restored.clone());
        }
        for (target, mut restored) in by_target {
            state.renew_revision(&mut restored);
            restored.into_iter().try_for_each(|it| state.add_override(target, it))?;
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
        if !after.has(Feature::StackedOverrides) {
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
        let changed = targets.filter(|it| before.overrides.get(it) != after.overrides.get(it));
        let changed = changed.collect();
        let (ends, restores) = (only_in(after, before, &changed), only_in(before, after, &changed));
        let app = match command {
            Command::OverrideApp(change) if after.has(Feature::AppSettings) => {
                Some((&change.app, &change.region))
            }
            Command::RestoreOverrides(Self { app: Some((app, region, _)), .. }) => {
                Some((app, region))
            }
            _ => None,
        };
        let app =
            app.map(|(app, region)| (app.clone(), region.clone(), after.app_pools_in(app, region)));
        Some(Self { subject, ends, restores, app })
    }

    /// Converts an undo that was recorded before overrides stacked, and that must therefore replace the override of
    /// any author. Returns other commands unchanged.
    pub(crate) fn upgrade(undo: Command, state: &State, actor: &str) -> Result<Command, Reply> {
        if !state.has(Feature::StackedOverrides) || undo.override_targets(state).is_empty() {
            return Ok(undo);
        }
        let mut undone = State { generation: Generation::FIFTEENTH, ..state.clone() };
        undo.change().apply(&mut undone, Sender { name: actor, caller: None })?;
        Ok(Self::undoing(&undo, &undone, state).map_or(undo, Command::RestoreOverrides))
    }

    /// Drops the overrides that cannot return, because they have expired or their target is gone. The overrides of an app
    /// follow its pools.
    #[must_use]
    pub(crate) fn in_state(mut self, state: &State) -> Self {
        if let Some((app, region, known)) = &self.app {
            let later =
                state.app_pools_in(app, region).into_iter().filter(|pool| !known.contains(pool));
            let later =
                Vec::from_iter(later.map(|pool| OverrideTarget::Pool(pool, region.clone())));
            for (set, targets) in self.ends.iter_mut().chain(&mut self.restores) {
                targets.retain(|target| target.exists(&state.config));
                targets.extend(later.iter().filter(|_| set.for_app.as_ref() == Some(app)).cloned());
            }
        }
        self.restores.retain_mut(|(restored, targets)| {
            targets.retain(|target| target.exists(&state.config));
            !targets.is_empty() && !restored.has_expired(state.time_ms)
        });
        self
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.ends.is_empty() && self.restores.is_empty()
    }

    /// Returns whether an override to end is gone, or one to restore would replace a newer one.
    pub(crate) fn conflicts_with(&self, state: &State) -> bool {
        let ends: BTreeMap<&OverrideTarget, Vec<&Override>> =
            pairs(&self.ends).fold(BTreeMap::new(), |mut all, (ended, target)| {
                all.entry(target).or_default().push(ended);
                all
            });
        let is_gone = |(ended, target): (&Override, &OverrideTarget)| {
            !state.overrides_on(target).iter().any(|it| it.is_same(ended))
        };
        let replaces = |(restored, target): (&Override, &OverrideTarget)| {
            let ends = |it: &Override| {
                ends.get(target).into_iter().flatten().any(|ended| it.is_same(ended))
            };
            let all = state.overrides.get(target).into_iter().flat_map(Override::all);
            all.filter(|it| !ends(it)).any(|it| it.yields_to(restored.kind, &restored.owner))
        };
        pairs(&self.ends).any(is_gone) || pairs(&self.restores).any(replaces)
    }

    pub(crate) fn only_clears(&self) -> bool {
        self.restores.is_empty()
    }

    /// Returns the target that the command takes out, if the change named one target.
    pub(crate) fn taken_out(&self) -> Option<&OverrideTarget> {
        let takes_out = self.restores.iter().any(|(it, _)| it.kind != OverrideKind::ForceUp);
        self.named_target().filter(|_| takes_out)
    }

    pub(super) fn targets(&self) -> Vec<OverrideTarget> {
        let all = pairs(&self.ends).chain(pairs(&self.restores)).map(|(_, target)| target);
        all.collect::<BTreeSet<_>>().into_iter().cloned().collect()
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        match self.named_target().map(|target| target.scope(state)) {
            Some(scope) if self.only_clears() => scope.within(),
            Some(scope) => scope,
            None => state.scope_of_targets(&self.targets()),
        }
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

/// Returns the overrides of `targets` that `state` has and `other` lacks.
fn only_in(state: &State, other: &State, targets: &BTreeSet<&OverrideTarget>) -> Groups {
    let mut groups = BTreeMap::new();
    for &target in targets {
        let others = other.overrides_on(target);
        for entry in state.overrides_on(target).into_iter().filter(|it| !others.contains(it)) {
            let key = (entry.changed, entry.describe());
            groups.entry(key).or_insert((entry, Vec::new())).1.push(target.clone());
        }
    }
    groups.into_values().collect()
}
