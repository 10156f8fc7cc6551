//! Authorization: checks whether a caller may run a command.
//!
//! ```text
//!  a request -> the node that took it: grant_for, authorize  (early check against the local state)
//!            -> log -> apply:          grant_for, authorize  (authoritative check against the replicated state)
//! ```

use super::{Grant, Role, UserHash};
use crate::command::change::Scope;
use crate::config::ChangedObject;
use crate::{Command, Envelope, OldFeature, Proof, Proposal, Reply, State};
use gslb_model::{AppId, RegionId};

impl State {
    /// Returns the role and limits of a caller. Nodes are admins, because each node holds the whole state anyway.
    ///
    /// # Errors
    /// Returns a message that explains how to get access if the caller has no role.
    pub fn grant_for(&self, actor: &str, proof: Proof) -> Result<Grant, String> {
        let user = self.access.users.get(actor);
        match proof {
            Proof::Node => Ok(Grant::new(Role::Admin)),
            Proof::Token => match self.access.tokens.get(actor) {
                Some(token) => Ok(token.grant.clone()),
                None => Err(worded!(
                    self.generation,
                    "the token {actor} has expired or was removed",
                    "the token {actor} has ended or was removed"
                )),
            },
            Proof::Provider(sign_in) => self.grant_of_sign_in(actor, sign_in),
            Proof::AdminCertificate
                if self.access.received_non_admins.contains(&UserHash::of(actor)) =>
            {
                Err(format!("{actor} is no longer an admin, and observers accept only admins"))
            }
            Proof::AdminCertificate if user.is_none() => Ok(Grant::new(Role::Admin)),
            Proof::AdminCertificate | Proof::UserCertificate => {
                user.and_then(|user| user.grant.clone()).ok_or_else(|| {
                    format!(
                        "{actor} has no role in this cluster; an admin gives one: \
                         gslbctl user add {actor} --role viewer"
                    )
                })
            }
        }
    }

    /// Checks that `grant` permits the proposed command.
    pub fn authorize(&self, actor: &str, grant: &Grant, proposal: &Proposal) -> Result<(), Reply> {
        let command = &proposal.command;
        // Convert an undo or a staged configuration into the actual change, and check the rights for that change. If
        // the conversion fails, the command is refused later anyway. Converting a configuration is costly, so skip it
        // for a caller who may change the whole configuration.
        if (!grant.covers_whole_config() || self.undoes_one_change(command))
            && let Ok(Some(resolved)) = self.resolved(proposal)
        {
            return self.authorize(actor, grant, &resolved);
        }
        let needs_admin = proposal.needs_admin() || self.confirms_override(command);
        let needed = if needs_admin { Role::Admin } else { command.rules().role };
        if grant.role < needed {
            refuse!(
                Forbidden,
                "{actor} is {}; {} needs the role {needed}: gslbctl user list shows who has it",
                grant.role,
                proposal.summary_in(self.generation)
            );
        }
        if grant.role > Role::Operator || !grant.is_limited() {
            return Ok(());
        }
        let Some(OutOfScope { object, needs }) =
            grant.first_out_of_scope(self, &self.scope_in_apps(command))
        else {
            return match self.app_refusal(actor, grant, proposal).filter(|_| !grant.apps.is_empty())
            {
                Some(reason) => refuse!(Forbidden, "{actor} is {grant}; {reason}"),
                None => Ok(()),
            };
        };
        let object = object.unwrap_or_else(|| proposal.summary_in(self.generation));
        // Choose the wording by format generation. The refusal is replicated, so all members must produce the same
        // text.
        let remedy = match self.has(OldFeature::ReporterRole) {
            true if matches!(command, Command::PutConfig(put) if put.app().is_none())
                && !grant.apps.is_empty() =>
            {
                format!("it needs the role operator {needs}. To change an app, add --app")
            }
            true => format!("it needs the role operator {needs}"),
            false => "ask an admin".to_owned(),
        };
        refuse!(Forbidden, "{actor} is {grant}; {object} is outside of that: {remedy}")
    }

    /// Authorizes a logged command and returns the caller's role for the audit trail. The role is empty for commands
    /// sent by the cluster itself.
    pub(crate) fn role_for(&self, envelope: &Envelope) -> Result<String, Reply> {
        // Skip the check for commands from nodes, and for log entries that predate roles. Such entries have no caller
        // and were authorized when they were logged.
        let Some(caller) = envelope.caller.as_ref().filter(|c| c.is_operator()) else {
            return Ok(String::new());
        };
        let grant = match self.grant_for(&envelope.actor, caller.proof) {
            Ok(grant) => grant,
            Err(reason) => refuse!(Forbidden, reason),
        };
        self.authorize(&envelope.actor, &grant, &envelope.proposal)?;
        Ok(grant.to_string())
    }
}

/// An object outside the zones, regions and apps that an operator is limited to.
struct OutOfScope {
    /// Description of the object. `None` if the command affects the whole cluster.
    object: Option<String>,
    /// The words that describe the required role limit in the refusal message, such as `of region fra`.
    needs: String,
}

impl Grant {
    /// Returns the first object in `scope` that this grant does not cover.
    fn first_out_of_scope(&self, state: &State, scope: &Scope) -> Option<OutOfScope> {
        let unlimited =
            if self.apps.is_empty() { "without --zone or --region" } else { "without limits" };
        let has_app = |owner: Option<&AppId>| owner.is_some_and(|app| self.apps.contains(app));
        let region = |id| {
            let out_of_scope = || OutOfScope {
                object: Some(format!("region {id}")),
                needs: format!("of region {id}"),
            };
            (!self.regions.contains(id)).then(out_of_scope)
        };
        match scope {
            Scope::Traffic(id, _) | Scope::Within(id, _) => region(id),
            Scope::Regions(regions) => regions.iter().find_map(region),
            Scope::Pools(pools) => pools.iter().find_map(|(pool, id)| {
                let outside = region(id).filter(|_| !has_app(state.apps.owner_of_pool(pool)))?;
                if self.apps.is_empty() {
                    return Some(outside);
                }
                let app = state
                    .apps
                    .owner_of_pool(pool)
                    .map_or_else(String::new, |app| format!(" or of app {app}"));
                Some(OutOfScope {
                    object: Some(format!("pool {pool}")),
                    needs: outside.needs + &app,
                })
            }),
            Scope::Objects(objects) => {
                let object = objects.iter().find(|object| match state.owner_of(object) {
                    Some(app) => !self.apps.contains(app),
                    None => !self.covers(object),
                })?;
                let needs = match state
                    .owner_of(object)
                    .cloned()
                    .map(ChangedObject::App)
                    .as_ref()
                    .unwrap_or(object)
                {
                    ChangedObject::App(app) => format!("of app {app}"),
                    ChangedObject::Zone(zone) | ChangedObject::Name(_, Some(zone)) => {
                        format!("of zone {zone}")
                    }
                    ChangedObject::Region(id) => format!("of region {id}"),
                    ChangedObject::Endpoints(_, regions) => {
                        let ids: Vec<&str> = regions.iter().map(RegionId::as_str).collect();
                        format!("of region {}", ids.join(" and "))
                    }
                    ChangedObject::Name(_, None) | ChangedObject::Other(_) => unlimited.to_owned(),
                };
                Some(OutOfScope { object: Some(object.path()), needs })
            }
            Scope::Cluster => Some(OutOfScope { object: None, needs: unlimited.to_owned() }),
        }
    }

    fn covers(&self, object: &ChangedObject) -> bool {
        match object {
            ChangedObject::Zone(zone) => self.zones.contains(zone),
            ChangedObject::Name(_, zone) => {
                zone.as_ref().is_some_and(|zone| self.zones.contains(zone))
            }
            ChangedObject::Region(region) => self.regions.contains(region),
            ChangedObject::Endpoints(_, regions) => regions.is_subset(&self.regions),
            ChangedObject::Other(_) | ChangedObject::App(_) => false,
        }
    }
}
