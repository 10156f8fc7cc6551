//! Finds the apps that a command affects, and the limits of a caller whose rights come from an app.

use crate::OverrideTarget;
use crate::command::change::Scope;
use crate::config::ChangedObject;
use crate::safety::Risk;
use crate::settings::SettingTarget;
use crate::{Command, Grant, OldFeature, Proposal, State};
use gslb_model::AppId;
use std::collections::BTreeSet;

impl State {
    /// Returns the scope of a command, narrowed to single pools where the command names them.
    pub(crate) fn scope_in_apps(&self, command: &Command) -> Scope {
        let in_pools = |target: SettingTarget| match target {
            SettingTarget::Endpoints(OverrideTarget::Pool(pool, region)) => {
                Some(vec![(pool, region)])
            }
            SettingTarget::App(app, region) => Some(
                self.app_pools_in(&app, &region)
                    .into_iter()
                    .map(|pool| (pool, region.clone()))
                    .collect(),
            ),
            _ => None,
        };
        let pools = match command {
            Command::StartDrill(start) => in_pools(start.target()),
            Command::Resume(resume) => resume
                .pools(self)
                .filter(|all| !all.is_empty())
                .map(|all| all.into_iter().map(|id| (id, resume.region.clone())).collect()),
            Command::OverrideAddresses(_) if self.has(OldFeature::Apps) => {
                return self.scope_of_targets(&command.override_targets(self));
            }
            Command::StopDrill(stop) => {
                let drill = self.drills.running.get(&stop.id);
                drill.and_then(|drill| in_pools(drill.target()))
            }
            Command::SetSchedule(set) => {
                let old = self.drills.schedules.get(&set.name).map(|schedule| &schedule.plan);
                let all: Option<Vec<_>> =
                    set.plan.iter().chain(old).map(|plan| in_pools(plan.target())).collect();
                all.map(|it| it.concat())
            }
            _ => None,
        };
        match pools.map_or_else(|| command.scope(self), Scope::Pools) {
            Scope::Traffic(region, Some(pool)) | Scope::Within(region, Some(pool)) => {
                Scope::Pools(vec![(pool, region)])
            }
            other => other,
        }
    }

    /// Returns the app to which a command is confined, if any.
    pub fn app_of(&self, command: &Command) -> Option<AppId> {
        if let Command::PutConfig(put) = command {
            return put.app().cloned();
        } else if self.apps.owners.is_empty() {
            return None;
        }
        let owners: BTreeSet<Option<AppId>> = match self.scope_in_apps(command) {
            Scope::Pools(pools) => {
                pools.iter().map(|(pool, _)| self.apps.owner_of_pool(pool).cloned()).collect()
            }
            Scope::Objects(objects) => {
                objects.iter().map(|object| self.owner_of(object).cloned()).collect()
            }
            _ => return None,
        };
        owners.first().filter(|_| owners.len() == 1)?.clone()
    }

    pub(crate) fn owner_of<'s>(&'s self, object: &'s ChangedObject) -> Option<&'s AppId> {
        match object {
            ChangedObject::App(app) => Some(app),
            ChangedObject::Name(name, _) => self.apps.owners.names.get(name),
            _ => None,
        }
    }

    /// Returns why a caller who is limited to apps may not make a change within them, or `None` if it may.
    pub(crate) fn app_refusal(
        &self,
        actor: &str,
        grant: &Grant,
        proposal: &Proposal,
    ) -> Option<String> {
        match &proposal.command {
            Command::PutConfig(put)
                if put.app().is_some() && proposal.details.accepted.contains(&Risk::EndsDrain) =>
            {
                let refusal = "only an operator without limits can accept ends-drain: keep the IDs and regions of drained endpoints";
                Some(refusal.to_owned())
            }
            // An automatic rollback may restore names that another caller had added.
            Command::PutConfig(put) if !proposal.is_rollback() => {
                self.dropped_override(put).or_else(|| self.claim_refusal(actor, grant, put))
            }
            // A weight in one pool replaces the runtime weight of the whole region.
            Command::SetWeight(set) if set.sets_any() && !grant.regions.contains(&set.region) => {
                let site = self.weights.regions.get(&set.region)?;
                Some(format!(
                    "{} has set the weight of the whole region {}",
                    site.actor, set.region
                ))
            }
            _ => None,
        }
    }
}
