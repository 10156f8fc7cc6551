//! Sets or clears the overrides of all endpoints within an address range.

use super::range::{AddressMatch, AddressRange};
use crate::command::change::{Change, Scope, Sender, describe_both};
use crate::formats::optional;
use crate::traffic::set_override::check_reason_and_duration;
use crate::{Command, Generation, Override, OverrideKind, OverrideTarget, Reply, Revision, State};
use gslb_model::AppId;
use gslb_model::limits::{OVERRIDES_MAX, REASON_LEN_MAX};
use gslb_model::{EndpointId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Maximum number of endpoints that a text names in one list.
const LISTED_MAX: usize = 20;

/// Changes the override of every endpoint within an address range. The endpoints are selected when the command is
/// applied, so a concurrent change of the configuration cannot make the command miss one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct OverrideAddresses {
    pub range: AddressRange,
    /// The only pool to search. `None` for all pools.
    pub pool: Option<PoolId>,
    pub action: AddressAction,
    pub reason: String,
    /// Limits the search to the pools of this app.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AddressAction {
    /// Sets an override for `for_ms` of cluster time, or until it is cleared.
    Set {
        kind: OverrideKind,
        for_ms: Option<u64>,
    },
    Clear,
    /// Undoes an earlier command. Gives the listed endpoints their previous override, or none.
    Restore(Vec<(Option<SavedOverride>, Vec<EndpointId>)>),
}

/// An override that an undo can restore.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SavedOverride {
    kind: OverrideKind,
    reason: String,
    /// The remaining duration, in ms of cluster time. `None` if the override lasts until cleared.
    for_ms: Option<u64>,
}

impl Change for OverrideAddresses {
    fn summary(&self, _: Generation) -> String {
        let target = self.describe_target();
        match &self.action {
            AddressAction::Set { kind, .. } => format!("{kind} {target}"),
            _ if self.only_clears() => format!("clear {target}"),
            _ => format!("restore the overrides of {target}"),
        }
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let targets =
            Vec::from_iter(self.endpoints(before).into_iter().map(OverrideTarget::Endpoint));
        describe_both(before, after, |state| state.describe_overrides(&targets))
    }

    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let endpoints = self.endpoints(state);
        self.check(state, &endpoints)?;
        let mut has_changed = false;
        match &self.action {
            AddressAction::Set { kind, for_ms } => {
                let new =
                    SavedOverride { kind: *kind, reason: self.reason.clone(), for_ms: *for_ms };
                has_changed = replace(state, &endpoints, Some(&new), by)?;
            }
            AddressAction::Clear => has_changed = replace(state, &endpoints, None, by)?,
            AddressAction::Restore(groups) => {
                for (saved, endpoints) in groups {
                    has_changed |= replace(state, endpoints, saved.as_ref(), by)?;
                }
            }
        }
        if !has_changed {
            let target = self.describe_target();
            refuse!(NotFound, "the overrides of {target} would have ended by now");
        }
        if state.overrides.len() > OVERRIDES_MAX {
            let count = state.overrides.len();
            refuse!(
                Limit,
                "there would be {count} overrides, one for each endpoint, but the limit is {OVERRIDES_MAX}: \
                 name the region instead"
            );
        }
        Ok(None)
    }
}

impl OverrideAddresses {
    /// Returns the endpoints whose overrides the command changes in `state`, sorted by ID.
    pub fn endpoints(&self, state: &State) -> Vec<EndpointId> {
        let covered = || {
            let found = self.matches(state).into_iter().filter(AddressMatch::is_covered);
            found.map(|found| found.endpoint.id.clone())
        };
        let has_override =
            |id: &EndpointId| state.overrides.contains_key(&OverrideTarget::Endpoint(id.clone()));
        let mut endpoints: Vec<EndpointId> = match &self.action {
            AddressAction::Set { .. } => covered().collect(),
            AddressAction::Clear => covered().filter(has_override).collect(),
            AddressAction::Restore(groups) => {
                groups.iter().flat_map(|(_, ids)| ids).cloned().collect()
            }
        };
        endpoints.sort();
        endpoints
    }

    /// Returns the endpoints that have an address within the range, whether or not the command covers them.
    pub fn matches<'s>(&self, state: &'s State) -> Vec<AddressMatch<'s>> {
        let mut found = state.endpoints_at(self.range, self.pool.as_ref());
        found.retain(|it| {
            self.app.is_none() || state.apps.owner_of_pool(&it.pool.id) == self.app.as_ref()
        });
        found
    }

    /// Returns the physical regions of [`Self::endpoints`].
    pub fn regions(&self, state: &State) -> BTreeSet<RegionId> {
        let region = |id: &EndpointId| Some(state.config.endpoint(id)?.1.physical_region().clone());
        self.endpoints(state).iter().filter_map(region).collect()
    }

    /// Describes the range and the pool, such as `address 192.0.2.1 in pool web`.
    pub fn describe_target(&self) -> String {
        match (&self.pool, &self.app) {
            (Some(pool), _) => format!("{} in pool {pool}", self.range),
            (None, Some(app)) => format!("{} in app {app}", self.range),
            (None, None) => self.range.to_string(),
        }
    }

    /// Formats a list of endpoints or pools. The end of a long list is replaced by a count.
    pub fn list(items: &[impl ToString]) -> String {
        let listed: Vec<String> = items.iter().take(LISTED_MAX).map(ToString::to_string).collect();
        match items.len() - listed.len() {
            0 => listed.join(", "),
            more => format!("{} and {more} more", listed.join(", ")),
        }
    }

    /// Returns whether the command sets no override.
    pub(crate) fn only_clears(&self) -> bool {
        match &self.action {
            AddressAction::Set { .. } => false,
            AddressAction::Clear => true,
            AddressAction::Restore(groups) => groups.iter().all(|(saved, _)| saved.is_none()),
        }
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        Scope::Regions(self.regions(state).into_iter().collect())
    }

    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let save = |ids: Vec<EndpointId>| {
            let first = ids.first().map(|id| OverrideTarget::Endpoint(id.clone()));
            let previous = first.and_then(|target| before.overrides.get(&target));
            let saved = previous.map(|entry| SavedOverride {
                kind: entry.kind,
                reason: entry.reason.clone(),
                for_ms: entry.expires_ms.map(|at| at.saturating_sub(before.time_ms)),
            });
            (saved, ids)
        };
        let groups = by_override(before, &self.endpoints(before)).into_values().map(save).collect();
        let (action, pool) = (AddressAction::Restore(groups), self.pool.clone());
        let inverse =
            Self { range: self.range, pool, action, reason: String::new(), app: self.app.clone() };
        Some(Command::OverrideAddresses(inverse))
    }

    /// Shortens the overrides to restore by `passed_ms`, so that they keep their original expiry. Drops those that have
    /// expired.
    pub(crate) fn later_by(mut self, passed_ms: u64) -> Self {
        if let AddressAction::Restore(groups) = &mut self.action {
            for (saved, _) in groups {
                saved.take_if(|saved| {
                    saved.for_ms = saved.for_ms.map(|ms| ms.saturating_sub(passed_ms));
                    saved.for_ms == Some(0)
                });
            }
        }
        self
    }

    /// Returns a description of the overrides and the revision of the newest one.
    pub(crate) fn last_change(&self, state: &State) -> (String, Option<Revision>) {
        let changed = |id| state.newest_override(&OverrideTarget::Endpoint(id));
        let newest = self.endpoints(state).into_iter().filter_map(changed).max();
        (format!("override on {}", self.describe_target()), newest)
    }

    fn check(&self, state: &State, endpoints: &[EndpointId]) -> Result<(), Reply> {
        if let AddressAction::Set { for_ms, .. } = self.action {
            check_reason_and_duration(&self.reason, for_ms)?;
        } else if self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
        }
        if !endpoints.is_empty() {
            return Ok(());
        }
        if let Some(pool) = self.pool.as_ref().filter(|id| !state.config.pools.contains_key(*id)) {
            refuse!(NotFound, "there is no pool {pool}");
        }
        let (target, found) = (self.describe_target(), self.matches(state));
        if found.is_empty() {
            if let Some(policy) = state.fallbacks_at(self.range).first() {
                refuse!(
                    NotFound,
                    "no endpoint matches {target}. To remove it from the `fallback` of policy {policy}, edit the \
                     traffic file"
                );
            }
            refuse!(NotFound, "no endpoint matches {target}: see gslbctl health");
        }
        if found.iter().any(AddressMatch::is_covered) {
            refuse!(NotFound, "there is no override on {target}");
        }
        let ids: Vec<&EndpointId> = found.iter().map(|found| &found.endpoint.id).collect();
        refuse!(
            NotFound,
            "{target} matches only host names that also have other addresses. An override applies to all \
             addresses of an endpoint, so name the endpoint instead: {}",
            Self::list(&ids)
        )
    }
}

/// Groups endpoints by the description of their override.
fn by_override(state: &State, endpoints: &[EndpointId]) -> BTreeMap<String, Vec<EndpointId>> {
    let mut groups: BTreeMap<String, Vec<EndpointId>> = BTreeMap::new();
    for id in endpoints {
        let text = state.describe_override(&OverrideTarget::Endpoint(id.clone()));
        groups.entry(text).or_default().push(id.clone());
    }
    groups
}

/// Sets or clears the override of each endpoint that still exists. Returns whether any override was set or removed.
fn replace(
    state: &mut State,
    endpoints: &[EndpointId],
    new: Option<&SavedOverride>,
    by: Sender<'_>,
) -> Result<bool, Reply> {
    let new = new.map(|new| Override::new(new.kind, &new.reason, new.for_ms, state, by));
    let (config, mut has_changed) = (Arc::clone(&state.config), false);
    for id in endpoints.iter().filter(|id| config.endpoint(id).is_some()) {
        let target = OverrideTarget::Endpoint(id.clone());
        has_changed |= new.is_some() || state.overrides.contains_key(&target);
        match &new {
            Some(new) => state.add_override(&target, new.clone())?,
            None => state.put_overrides(&target, Vec::new()),
        }
    }
    Ok(has_changed)
}
