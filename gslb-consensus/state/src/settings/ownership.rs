//! Decides who may end a setting of another author.

use super::{Setting, SettingTarget};
use crate::formats::optional;
use crate::traffic::shifts::STEP_MILLIONTHS;
use crate::{Command, Grant, OldFeature, Proposal, Reply, Role, Sender, State};
use gslb_model::limits::REASON_LEN_MAX;
use gslb_model::{AppId, PoolId};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// How a setting was made. Weights and shifts from before format generation 17 have the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Origin {
    /// Whether the author's rights did not come from the app that owns the target.
    pub is_protected: bool,
    pub reason: String,
    /// The app, if the setting was made for all its pools.
    #[serde(with = "optional")]
    pub for_app: Option<AppId>,
}

impl State {
    /// Returns whether a caller who may steer `target` may also end or replace a setting there.
    pub fn may_end(&self, grant: &Grant, target: &SettingTarget, is_protected: bool) -> bool {
        !(is_protected && self.acts_for_app(grant, target))
    }

    /// Returns whether the role and the limits of a caller cover `target`.
    pub fn may_steer(&self, grant: &Grant, target: &SettingTarget) -> bool {
        let is_covered = match (target, target.app_and_region(self)) {
            (SettingTarget::Share(name, _), (None, _)) => {
                self.config.zone_of(name).is_some_and(|it| grant.zones.contains(&it.name))
            }
            (SettingTarget::Split(pool), (app, _)) => {
                let pool = self.config.pools.get(pool);
                let mut regions = pool.into_iter().flat_map(|pool| pool.regions());
                app.is_some_and(|app| grant.apps.contains(app))
                    || regions.all(|region| grant.regions.contains(region))
            }
            (_, (app, region)) => {
                app.is_some_and(|it| grant.apps.contains(it))
                    || region.is_some_and(|it| grant.regions.contains(&it))
            }
        };
        grant.role >= Role::Operator && (is_covered || !grant.is_limited())
    }

    /// Returns whether only its apps give a caller any influence on `target`.
    pub(crate) fn acts_for_app(&self, grant: &Grant, target: &SettingTarget) -> bool {
        let (app, region) = target.app_and_region(self);
        grant.is_limited_to_apps()
            && region.map_or(app.is_some(), |it| !grant.regions.contains(&it))
    }

    /// Returns the rights of a caller who is limited to apps, or `None` for any other caller.
    pub(crate) fn app_grant(&self, by: Sender<'_>) -> Option<Grant> {
        self.grant_for(by.name, by.caller?.proof).ok().filter(Grant::is_limited_to_apps)
    }

    /// Returns whether the setting that a caller now makes on `target` is protected from the callers of an app.
    pub(crate) fn protects(&self, by: Sender<'_>, target: &SettingTarget) -> bool {
        self.has(OldFeature::AppSettings)
            && self.app_grant(by).is_none_or(|grant| !self.acts_for_app(&grant, target))
    }

    pub(crate) fn origin(&self, by: Sender<'_>, target: &SettingTarget, reason: &str) -> Origin {
        let mut reason =
            if self.has(OldFeature::AppSettings) { reason.to_owned() } else { String::new() };
        crate::audit::truncate_text(&mut reason, REASON_LEN_MAX);
        let for_app =
            if let SettingTarget::App(app, _) = target { Some(app.clone()) } else { None };
        Origin { is_protected: self.protects(by, target), reason, for_app }
    }

    /// Refuses a change that turned `before` into this state, if it ends or restores a setting that is protected from
    /// its caller. A rollback is exempt, because it would also happen without the caller.
    pub(crate) fn protect_settings(
        &mut self,
        before: &Self,
        proposal: &Proposal,
        by: Sender<'_>,
    ) -> Result<(), Reply> {
        let grant = before
            .app_grant(by)
            .filter(|_| self.has(OldFeature::AppSettings) && !proposal.is_rollback());
        let Some(grant) = grant else { return Ok(()) };
        let is_foreign =
            |it: &Setting<'_>| !before.may_end(&grant, &it.target, it.origin.is_protected);
        let mut ended = before.settings_missing_in(self);
        // A newer shift of another pool takes its share first.
        ended.extend(before.settings().into_iter().filter(|it| {
            matches!(&it.target, SettingTarget::Share(name, pool) if before.millionths_of(name, pool).abs_diff(self.millionths_of(name, pool)) > STEP_MILLIONTHS)
        }));
        // A temporary split hides the lasting one.
        let in_effect =
            |state: &Self, pool: &PoolId| state.split_of(pool).map(|split| split.changed);
        ended.extend(before.settings().into_iter().filter(|setting| match &setting.target {
            SettingTarget::Split(pool) => in_effect(before, pool) != in_effect(self, pool),
            _ => false,
        }));
        for drill in before.drills.running.values().filter(|_| proposal.command.moves_traffic()) {
            let setting = Setting::of_drill(drill);
            if is_foreign(&setting) && !self.continue_drill(drill.id) {
                ended.push(setting);
            }
        }
        let is_config = matches!(proposal.command, Command::PutConfig(_));
        let restored = if is_config { Vec::new() } else { self.settings_missing_in(before) };
        for (verb, all) in [("end", ended), ("restore", restored)] {
            if let Some(setting) = all.into_iter().find(is_foreign) {
                refuse!(
                    Forbidden,
                    "{} is {grant}; this would {verb} {setting}, which was set from outside the app: ask {}",
                    by.name,
                    setting.author
                );
            }
        }
        Ok(())
    }

    /// Lets a drill tolerate the regions that are out of service now. Returns `false` if the drill must abort anyway.
    fn continue_drill(&mut self, id: u64) -> bool {
        let Some(mut drill) = self.drills.running.get(&id).cloned() else { return false };
        drill.down_before = self.other_regions_out(&drill).collect();
        let continues = self.drill_abort_reason(&drill).is_none();
        Arc::make_mut(&mut self.drills).running.insert(id, drill);
        continues
    }
}
