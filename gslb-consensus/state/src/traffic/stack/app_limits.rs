//! Keeps a caller whose rights come from an app from ending or overruling the overrides of others.

use crate::command::change::Sender;
use crate::settings::{Setting, SettingTarget};
use crate::{Command, Grant, Override, OverrideKind, OverrideTarget, RefusalCode, Reply, State};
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
    /// as those of the app, and puts back the overrides of others that the change has ended.
    ///
    /// Refuses a change that ends an override of others, unless it is a `clear` that also has another effect. A refusal
    /// does not revert this state.
    pub(crate) fn confine_to_apps(
        &mut self,
        before: &Self,
        targets: &[OverrideTarget],
        edit: Edit,
        by: Sender<'_>,
    ) -> Result<(), Reply> {
        let Some(grant) = before.app_grant(by) else { return Ok(()) };

        let mut first_refusal = None;
        for target in targets {
            let setting_target = SettingTarget::Endpoints(target.clone());
            let (Some(app), _) = setting_target.app_and_region(before) else { continue };
            if !before.acts_for_app(&grant, &setting_target) {
                continue;
            }
            let access = AppAccess { before, by, grant: &grant, app, target };

            let old = before.overrides_on(target);
            let mut new = self.overrides_on(target);
            for added in new.iter_mut().filter(|entry| !old.contains(entry)) {
                access.check_added(self, added, edit)?;
                added.app = Some(app.clone());
            }

            // Put back the overrides that the caller may not end.
            for entry in &old {
                if access.is_foreign(entry) && !new.contains(entry) {
                    first_refusal.get_or_insert_with(|| access.refusal("end", entry, target));
                    new.push(entry.clone());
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

        let Some(refusal) = first_refusal else { return Ok(()) };
        let has_cleared_some = edit == Edit::Clear && self.overrides != before.overrides;
        if has_cleared_some { Ok(()) } else { Err(refusal) }
    }

    /// Returns an override from outside `app` that takes out `target` as part of a wider target, with that wider target.
    fn wider_drain(
        &self,
        target: &OverrideTarget,
        app: &AppId,
    ) -> Option<(OverrideTarget, &Override)> {
        for wider in target.wider(&self.config) {
            let Some(top) = self.overrides.get(&wider) else { continue };
            for entry in top.all() {
                if entry.kind != OverrideKind::ForceUp && entry.app.as_ref() != Some(app) {
                    return Some((wider, entry));
                }
            }
        }
        None
    }
}

/// A caller's access to one target, which the caller may change only by the rights of an app.
struct AppAccess<'a> {
    /// The state before the change, which determines the caller's rights.
    before: &'a State,
    by: Sender<'a>,
    grant: &'a Grant,
    /// The app that owns the target.
    app: &'a AppId,
    target: &'a OverrideTarget,
}

impl AppAccess<'_> {
    /// Returns whether an override of the target is protected from the caller.
    fn is_foreign(&self, entry: &Override) -> bool {
        let setting = Setting::of_override(self.target, entry, self.before);
        !self.before.may_end(self.grant, &setting.target, setting.origin.is_protected)
    }

    /// Refuses an added override if it restores a protected override, or if it forces up a target that others have taken
    /// out in the state `after`.
    fn check_added(&self, after: &State, added: &Override, edit: Edit) -> Result<(), Reply> {
        if edit == Edit::Restore && self.is_foreign(added) {
            return Err(self.refusal("restore", added, self.target));
        }
        if added.kind == OverrideKind::ForceUp
            && let Some((wider, drain)) = after.wider_drain(self.target, self.app)
        {
            return Err(self.refusal("overrule", drain, &wider));
        }
        Ok(())
    }

    /// Returns the refusal of an attempt to end, restore or overrule the override `entry` on `target`.
    fn refusal(&self, verb: &str, entry: &Override, target: &OverrideTarget) -> Reply {
        let actor = self.by.name;
        let app = self.app;
        let Override { kind, owner, reason, .. } = entry;
        let message = format!(
            "{actor} is limited to app {app}, and cannot {verb} the {kind} on {target} (by {owner}: {reason}): ask {owner} \
             or an operator of that region"
        );
        Reply::refused(RefusalCode::Forbidden, message)
    }
}
