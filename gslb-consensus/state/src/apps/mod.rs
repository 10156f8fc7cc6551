//! Apps: the traffic files of single teams, each with its own rights, history and automatic rollback.
//!
//! ```text
//!  PutConfig with one owner's objects --> merge --> PutConfig with the whole configuration --> applied as usual
//!  Revert --> the owner's view of the history --^
//! ```
//!
//! The log holds only the objects of one owner, and they are merged when the entry is applied. Changes by different
//! owners therefore do not conflict, and [`State::config`] is still the whole configuration.

mod claims;
mod merge;
mod records;
mod rights;

#[cfg(test)]
pub(crate) mod tests;

pub use merge::Ownership;

use crate::formats::optional;
use crate::history::PendingRollback;
use crate::{OldFeature, Reply, State};
use gslb_model::apps::Owners;
use gslb_model::document::input::closest;
use gslb_model::zone::Records;
use gslb_model::{AppId, Config, PoolId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// The state of all apps. An app exists while it owns an object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Apps {
    pub owners: Arc<Owners>,
    /// The JSON documents from which the current objects were read. Terraform compares them with its own.
    pub sources: BTreeMap<AppId, Arc<str>>,
    pub(crate) rollbacks: BTreeMap<AppId, Arc<PendingRollback>>,
    /// The static records of the main file that steered names of apps have replaced.
    #[serde(with = "optional")]
    pub adopted_records: Records,
}

impl Apps {
    pub fn owner_of_pool(&self, pool: &PoolId) -> Option<&AppId> {
        self.owners.pools.get(pool)
    }

    pub fn pools_of<'a>(&'a self, app: &'a AppId) -> impl Iterator<Item = &'a PoolId> {
        self.owners.pools.iter().filter(move |(_, owner)| *owner == app).map(|(pool, _)| pool)
    }
}

impl State {
    /// Fails if there is no such app. An empty list would look as if all its objects were healthy.
    pub fn check_app(&self, app: &AppId) -> Result<(), Reply> {
        let owners = &self.apps.owners;
        if owners.has(app) {
            return Ok(());
        }
        match closest(app.as_str(), owners.apps().into_iter().map(AppId::as_str)) {
            Some(similar) => refuse!(NotFound, "there is no app {app}; did you mean {similar}?"),
            None => refuse!(NotFound, "there is no app {app}: run gslbctl app list on a member"),
        }
    }

    /// Returns the objects of an app, or of the main file for `None`.
    pub fn declared_by(&self, owner: Option<&AppId>) -> Arc<Config> {
        match owner.is_none() && self.apps.owners.is_empty() {
            true => Arc::clone(&self.config),
            false => Arc::new(self.apps.owners.declared(&self.config, owner)),
        }
    }

    /// Returns the log index at which the objects of an owner last changed, or an earlier index if that is unknown.
    pub fn last_change_by(&self, owner: Option<&AppId>) -> u64 {
        let mut newest_first = self.applied.iter().rev().peekable();
        match owner {
            None if newest_first.peek().is_none_or(|newest| newest.app.is_none()) => {
                self.config_index
            }
            _ => match newest_first.find(|applied| applied.app.as_ref() == owner) {
                Some(applied) => applied.revision.index,
                None => owner.map_or(self.applied.since().index, |_| 0),
            },
        }
    }

    /// Returns the log index of the last change to the objects that an owner can use.
    pub fn last_change_for(&self, owner: Option<&AppId>) -> u64 {
        self.last_change_by(owner).max(self.last_change_by(None))
    }

    /// Returns a state that has only the objects and the history of one owner. Use it to read that history.
    #[must_use]
    pub fn view_of(&self, owner: Option<&AppId>) -> Self {
        let mut view = self.clone();
        if self.has(OldFeature::Apps) {
            view.config = self.declared_by(owner);
            view.config_index = self.last_change_by(owner);
            view.applied = Arc::new(self.applied.of(owner));
        }
        view
    }
}
