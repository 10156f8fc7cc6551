//! Merges one owner's objects into the configuration, and records the new owners.

use crate::command::PutConfig;
use crate::history::ReverseDelta;
use crate::{ApplyDetails, RefusalCode, Reply, State};
use gslb_model::apps::{Merged, Owners, contains_only_app_objects, describe_owner};
use gslb_model::limits::APPS_MAX;
use gslb_model::zone::Records;
use gslb_model::{AppId, Faults};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The owner of a change that has been merged, and the effect of the change on the owners of objects.
#[derive(Debug, PartialEq, Eq)]
pub struct Ownership {
    /// The app that the change is for. `None` for the main file.
    pub app: Option<AppId>,
    /// The owners after the change.
    pub owners: Arc<Owners>,
    /// The previous owners of the adopted objects.
    pub adopted_from: BTreeSet<Option<AppId>>,
    /// Whether objects change their owner, as opposed to only static records.
    pub(crate) moves_objects: bool,
    adopted_records: Records,
    source: Option<Arc<str>>,
}

impl PutConfig {
    /// Returns the app that a merged change is for.
    pub fn app(&self) -> Option<&AppId> {
        self.ownership.as_ref()?.app.as_ref()
    }

    /// Returns the previous owners of the objects that a merged change adopts.
    pub fn adopted_from(&self) -> impl Iterator<Item = Option<&AppId>> {
        self.ownership.iter().flat_map(|it| &it.adopted_from).map(Option::as_ref)
    }
}

impl State {
    /// Returns whether `put` has only one owner's objects, and there are other owners.
    pub(crate) fn needs_merge(&self, put: &PutConfig, details: &ApplyDetails) -> bool {
        put.ownership.is_none() && (details.app.is_some() || !self.apps.owners.is_empty())
    }

    /// Adds the objects of all other owners to a change.
    pub(crate) fn merged(
        &self,
        put: &PutConfig,
        details: &ApplyDetails,
    ) -> Result<PutConfig, Reply> {
        let invalid = |Faults(faults)| {
            let owner = describe_owner(details.app.as_ref());
            let message = format!("{owner} conflicts with other owners; nothing was changed");
            Reply::Refused { code: RefusalCode::Invalid, message, faults }
        };
        let (app, old) = (details.app.as_ref(), &self.apps.owners);
        if app.is_some() {
            contains_only_app_objects(&put.config).or(()).map_err(invalid)?;
        }
        let mut merged = self.merge_objects(&put.config, details).map_err(invalid)?;
        let moves_objects = !merged.adopted_from.is_empty();
        let adopted_records = self.move_records(&mut merged, put, details);
        let Merged { config, owners, adopted_from } = merged;
        if app.is_some_and(|app| !old.has(app)) && owners.apps().len() > APPS_MAX {
            refuse!(Limit, "there are {APPS_MAX} apps already");
        }
        if !adopted_from.is_empty() && details.rollback.is_some() {
            refuse!(
                Invalid,
                "--adopt moves no traffic, and cannot be combined with --rollback-after"
            );
        }
        for previous in &adopted_from {
            self.check_confirmed(previous.as_ref())?;
        }
        let owners = if owners == **old { Arc::clone(old) } else { Arc::new(owners) };
        let (app, source) = (app.cloned(), details.source.clone());
        let ownership =
            Ownership { app, owners, adopted_from, moves_objects, adopted_records, source };
        Ok(PutConfig {
            config: Arc::new(config),
            ownership: Some(Arc::new(ownership)),
            ..put.clone()
        })
    }

    /// Returns the history entries of an adoption, with the adopter last. Each previous owner records a removal, so
    /// that the history of one owner never depends on that of another.
    pub(crate) fn adoption_deltas(&self, put: &PutConfig) -> Vec<(Option<AppId>, ReverseDelta)> {
        let Some(ownership) = put.ownership.as_ref().filter(|it| !it.adopted_from.is_empty())
        else {
            return Vec::new();
        };
        let owners = put.adopted_from().chain([put.app()]);
        let delta = |owner: Option<&AppId>| {
            let new = ownership.owners.declared(&put.config, owner);
            (owner.cloned(), ReverseDelta::new(&self.declared_by(owner), &new))
        };
        owners.map(delta).collect()
    }

    /// Stores the owners after a change, and drops the documents that no longer describe their apps.
    pub(crate) fn record_ownership(&mut self, put: &PutConfig, has_changed: bool) {
        let Some(ownership) = &put.ownership else { return };
        let apps = Arc::make_mut(&mut self.apps);
        apps.owners = Arc::clone(&ownership.owners);
        apps.adopted_records.clone_from(&ownership.adopted_records);
        for app in put.adopted_from().chain([put.app().filter(|_| has_changed)]).flatten() {
            apps.sources.remove(app);
        }
        if let (Some(app), Some(source)) = (put.app(), &ownership.source)
            && apps.owners.has(app)
        {
            apps.sources.insert(app.clone(), Arc::clone(source));
        }
    }
}
