//! Keeps a caller whose rights come from an app from ending or overruling the overrides of others.

use crate::command::change::Sender;
use crate::settings::{Setting, SettingTarget};
use crate::{Command, Override, OverrideKind, OverrideTarget, Reply, State};
use gslb_model::AppId;
use gslb_model::limits::OVERRIDES_MAX;

/// Apps cannot raise the number of overrides above this, so that a site can always be drained.
pub(crate) const APP_OVERRIDES_MAX: usize = OVERRIDES_MAX / 10 * 9;

/// The way in which a change treats the overrides of its targets.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Edit {
    /// The change cannot be made in part.
    Set,
    /// The change skips the overrides that its caller may not end.
    Clear,
    /// The change adds overrides that keep their original authors.
    Restore,
}

impl Edit {
    pub(super) fn of(command: &Command) -> Self {
        match command {
            Command::RestoreOverrides(_) => Self::Restore,
            _ if command.clears_overrides() => Self::Clear,
            _ => Self::Set,
        }
    }
}

impl State {
    /// Checks a change that turned `before` into this state, if its caller is limited to apps. Marks the new overrides
    /// as those of the app, and puts back the overrides of others that a `clear` has ended.
    pub(crate) fn confine_to_apps(
        &mut self,
        before: &Self,
        targets: &[OverrideTarget],
        edit: Edit,
        by: Sender<'_>,
    ) -> Result<(), Reply> {
        let Some(grant) = before.app_grant(by) else { return Ok(()) };
        let mut skipped = None;
        for target in targets {
            let named = SettingTarget::Endpoints(target.clone());
            let app =
                named.app_and_region(before).0.filter(|_| before.acts_for_app(&grant, &named));
            let Some(app) = app else { continue };
            let is_foreign = |it: &Override| {
                !before.may_end(
                    &grant,
                    &named,
                    Setting::of_override(target, it, before).origin.is_protected,
                )
            };
            let (old, mut new) = (before.overrides_on(target), self.overrides_on(target));
            for added in new.iter_mut().filter(|it| !old.contains(it)) {
                if edit == Edit::Restore && is_foreign(added) {
                    return forbid(by, app, "restore", added, target);
                }
                if added.kind == OverrideKind::ForceUp
                    && let Some((wider, set)) = self.wider_drain(target, app)
                {
                    return forbid(by, app, "overrule", set, &wider);
                }
                added.app = Some(app.clone());
            }
            for ended in old.iter().filter(|it| is_foreign(it)) {
                if !new.contains(ended) {
                    skipped = skipped.or_else(|| forbid(by, app, "end", ended, target).err());
                    new.push(ended.clone());
                }
            }
            self.put_overrides(target, new);
            if self.overrides.len() > before.overrides.len().max(APP_OVERRIDES_MAX) {
                refuse!(
                    Limit,
                    "apps cannot add overrides beyond {APP_OVERRIDES_MAX}: clear some first"
                );
            }
        }
        skipped
            .filter(|_| edit != Edit::Clear || self.overrides == before.overrides)
            .map_or(Ok(()), Err)
    }

    /// Returns an override from outside `app` that takes out `target` as part of a wider target.
    fn wider_drain(
        &self,
        target: &OverrideTarget,
        app: &AppId,
    ) -> Option<(OverrideTarget, &Override)> {
        let wider = target.wider(&self.config);
        wider.into_iter().find_map(|wider| {
            let mut all = self.overrides.get(&wider)?.all();
            let set =
                all.find(|it| it.kind != OverrideKind::ForceUp && it.app.as_ref() != Some(app))?;
            Some((wider, set))
        })
    }
}

fn forbid(
    by: Sender<'_>,
    app: &AppId,
    verb: &str,
    set: &Override,
    target: &OverrideTarget,
) -> Result<(), Reply> {
    let (actor, Override { kind, owner, reason, .. }) = (by.name, set);
    refuse!(
        Forbidden,
        "{actor} is limited to app {app}, and cannot {verb} the {kind} on {target} (by {owner}: {reason}): ask {owner} \
         or an operator of that region"
    )
}
