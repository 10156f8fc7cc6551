//! Sets or clears the overrides of all endpoints within an address range.

use super::range::{AddressMatch, AddressRange};
use super::selection::AddressSelection;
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

impl SavedOverride {
    /// Saves the override in force on an endpoint. Returns `None` if the endpoint has no override of its own.
    fn of_endpoint(state: &State, id: &EndpointId) -> Option<Self> {
        let entry = state.overrides.get(&OverrideTarget::Endpoint(id.clone()))?;
        Some(Self {
            kind: entry.kind,
            reason: entry.reason.clone(),
            for_ms: entry.expires_ms.map(|at_ms| at_ms.saturating_sub(state.time_ms)),
        })
    }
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

    /// Sets, clears or restores one override for each endpoint. Refuses a command that sets and removes no override, or
    /// that leaves too many overrides.
    fn apply(&self, state: &mut State, by: Sender<'_>) -> Result<Option<u64>, Reply> {
        let endpoints = self.endpoints(state);
        self.check(state, &endpoints)?;

        let has_changed = match &self.action {
            AddressAction::Set { kind, for_ms } => {
                let new = Override {
                    for_addresses: self.selection().recorded_for(*kind, state),
                    ..Override::new(*kind, &self.reason, *for_ms, state, by)
                };
                replace(state, &endpoints, Some(&new))?
            }
            AddressAction::Clear => replace(state, &endpoints, None)?,
            AddressAction::Restore(groups) => {
                let mut has_changed = false;
                for (saved, endpoints) in groups {
                    let restored = saved.as_ref().map(|saved| {
                        Override::new(saved.kind, &saved.reason, saved.for_ms, state, by)
                    });
                    has_changed |= replace(state, endpoints, restored.as_ref())?;
                }
                has_changed
            }
        };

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
        let mut endpoints: Vec<EndpointId> = match &self.action {
            AddressAction::Set { .. } => self.covered_endpoints(state),
            AddressAction::Clear => {
                let mut covered = self.covered_endpoints(state);
                covered.retain(|id| {
                    state.overrides.contains_key(&OverrideTarget::Endpoint(id.clone()))
                });
                covered
            }
            AddressAction::Restore(groups) => {
                groups.iter().flat_map(|(_, ids)| ids).cloned().collect()
            }
        };
        endpoints.sort();
        endpoints
    }

    /// Returns the matching endpoints that have no address of the range's family outside the range.
    fn covered_endpoints(&self, state: &State) -> Vec<EndpointId> {
        let covered = self.matches(state).into_iter().filter(AddressMatch::is_covered);
        covered.map(|found| found.endpoint.id.clone()).collect()
    }

    /// Returns the endpoints that have an address within the range, whether or not the command covers them.
    pub fn matches<'s>(&self, state: &'s State) -> Vec<AddressMatch<'s>> {
        self.selection().matches(state)
    }

    fn selection(&self) -> AddressSelection {
        AddressSelection { range: self.range, pool: self.pool.clone(), app: self.app.clone() }
    }

    /// Returns the physical regions of [`Self::endpoints`].
    pub fn regions(&self, state: &State) -> BTreeSet<RegionId> {
        let mut regions = BTreeSet::new();
        for id in self.endpoints(state) {
            if let Some((_, endpoint)) = state.config.endpoint(&id) {
                regions.insert(endpoint.physical_region().clone());
            }
        }
        regions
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

    /// Returns the command that gives each endpoint the override that was in force in the state `before`. The result is
    /// never `None`.
    pub(crate) fn inverse(&self, before: &State) -> Option<Command> {
        let mut groups = Vec::new();
        for ids in by_override(before, &self.endpoints(before)).into_values() {
            // The endpoints of a group have the same override, so the first represents all.
            let saved = ids.first().and_then(|id| SavedOverride::of_endpoint(before, id));
            groups.push((saved, ids));
        }

        Some(Command::OverrideAddresses(Self {
            range: self.range,
            pool: self.pool.clone(),
            action: AddressAction::Restore(groups),
            reason: String::new(),
            app: self.app.clone(),
        }))
    }

    /// Shortens the overrides to restore by `passed_ms`, so that they keep their original expiry. Drops those that have
    /// expired.
    pub(crate) fn later_by(mut self, passed_ms: u64) -> Self {
        let AddressAction::Restore(groups) = &mut self.action else { return self };
        for (saved, _) in groups {
            let Some(SavedOverride { for_ms: Some(for_ms), .. }) = saved else { continue };
            *for_ms = for_ms.saturating_sub(passed_ms);
            if *for_ms == 0 {
                *saved = None;
            }
        }
        self
    }

    /// Returns a description of the overrides and the revision of the newest one.
    pub(crate) fn last_change(&self, state: &State) -> (String, Option<Revision>) {
        let targets = self.endpoints(state).into_iter().map(OverrideTarget::Endpoint);
        let newest = targets.filter_map(|target| state.newest_override(&target)).max();
        (format!("override on {}", self.describe_target()), newest)
    }

    /// Refuses an invalid reason or duration, and a command that has no `endpoints` to change.
    fn check(&self, state: &State, endpoints: &[EndpointId]) -> Result<(), Reply> {
        if let AddressAction::Set { for_ms, .. } = self.action {
            check_reason_and_duration(&self.reason, for_ms)?;
        } else if self.reason.len() > REASON_LEN_MAX {
            refuse!(Invalid, "a reason has at most {REASON_LEN_MAX} bytes");
        }
        if !endpoints.is_empty() {
            return Ok(());
        }

        // The command has no effect. The remaining checks only choose the message.
        if let Some(pool) = &self.pool
            && !state.config.pools.contains_key(pool)
        {
            refuse!(NotFound, "there is no pool {pool}");
        }

        let target = self.describe_target();
        let found = self.matches(state);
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

        // Only a `clear` skips covered endpoints, namely those without an override.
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
    new: Option<&Override>,
) -> Result<bool, Reply> {
    let config = Arc::clone(&state.config);

    let mut has_changed = false;
    for id in endpoints.iter().filter(|id| config.endpoint(id).is_some()) {
        let target = OverrideTarget::Endpoint(id.clone());
        if let Some(new) = new {
            state.add_override(&target, new.clone())?;
            has_changed = true;
        } else {
            has_changed |= state.overrides.contains_key(&target);
            state.put_overrides(&target, Vec::new());
        }
    }
    Ok(has_changed)
}
