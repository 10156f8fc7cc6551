//! Health overrides, each with a reason, an owner and an optional expiry.

use super::{ClearOverride, OverrideAddresses, SetOverride};
use crate::command::change::{Scope, or_none};
use crate::expiry::Expired;
use crate::{Command, Feature, Reply, Revision, State};
use gslb_model::limits::OVERRIDE_MS_MAX;
use gslb_model::{Config, EndpointId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OverrideTarget {
    Region(RegionId),
    Endpoint(EndpointId),
    /// The endpoints of one region in one pool. Requires format generation 2.
    Pool(PoolId, RegionId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum OverrideKind {
    ForceUp,
    ForceDown,
    /// The target receives no new clients. A drain implies nothing about its health.
    Drain,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Override {
    pub kind: OverrideKind,
    pub reason: String,
    pub owner: String,
    pub since_ms: u64,
    /// Expiry in cluster time (ms since 1970). `None` if the override lasts until it is cleared.
    pub expires_ms: Option<u64>,
    /// Revision at which the override was set, used for compare-and-set.
    pub changed: Revision,
}

impl Override {
    pub(crate) fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns whether a permanent override has been in place for longer than the maximum duration of a timed override.
    pub fn is_forgotten(&self, now_ms: u64) -> bool {
        self.expires_ms.is_none() && now_ms.saturating_sub(self.since_ms) > OVERRIDE_MS_MAX
    }

    fn describe(&self) -> String {
        let end = match self.expires_ms {
            Some(at) => format!("until {at} ms"),
            None => "until cleared".to_owned(),
        };
        format!("{} {end}, by {}: {}", self.kind, self.owner, self.reason)
    }
}

impl OverrideTarget {
    pub fn exists(&self, config: &Config) -> bool {
        match self {
            Self::Region(id) => config.regions.contains_key(id),
            Self::Endpoint(id) => config.endpoint(id).is_some(),
            Self::Pool(pool, region) => config.pool_reaches(pool, region),
        }
    }

    pub(super) fn check(&self, config: &Config) -> Result<(), Reply> {
        if self.exists(config) {
            return Ok(());
        }
        let message = match self {
            Self::Pool(pool, region) => {
                format!("there is no pool {pool} with endpoints in region {region}")
            }
            target => format!("there is no {target}"),
        };
        refuse!(NotFound, message)
    }

    pub(crate) fn scope(&self, state: &State) -> Scope {
        match self {
            Self::Region(region) => Scope::Traffic(region.clone(), None),
            Self::Pool(pool, region) => Scope::Traffic(region.clone(), Some(pool.clone())),
            Self::Endpoint(id) => match state.config.endpoint(id) {
                Some((pool, endpoint)) => {
                    Scope::Within(endpoint.physical_region().clone(), Some(pool.id.clone()))
                }
                None => Scope::Regions(Vec::new()),
            },
        }
    }
}

impl fmt::Display for OverrideTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Region(id) => write!(f, "region {id}"),
            Self::Endpoint(id) => write!(f, "endpoint {id}"),
            Self::Pool(pool, region) => write!(f, "pool {pool} in region {region}"),
        }
    }
}

impl fmt::Display for OverrideKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::ForceUp => "force up",
            Self::ForceDown => "force down",
            Self::Drain => "drain",
        })
    }
}

impl State {
    /// Resolves an ID to a region or an endpoint, which share one namespace.
    pub fn override_target(&self, id: &str) -> Option<OverrideTarget> {
        if let Some((region, _)) = self.config.regions.get_key_value(id) {
            return Some(OverrideTarget::Region(region.clone()));
        }
        let (_, endpoint) = self.config.endpoint(&id.parse().ok()?)?;
        Some(OverrideTarget::Endpoint(endpoint.id.clone()))
    }

    pub(crate) fn next_override_expiry(&self) -> Option<u64> {
        self.overrides.values().filter_map(|entry| entry.expires_ms).min()
    }

    pub(crate) fn expire_overrides(&mut self) -> Vec<Expired> {
        let now = self.time_ms;
        let has_ended = |o: &Override| o.expires_ms.is_some_and(|at| at <= now);
        let ended = self.overrides.iter().filter(|(_, entry)| has_ended(entry));
        let scopes: Vec<Scope> = ended.clone().map(|(target, _)| target.scope(self)).collect();
        let expired = |(targets, entry): (String, &Override)| {
            Expired::removed(format!("{} {targets}", entry.kind), entry.describe())
        };
        let ended: Vec<Expired> = self.group_overrides(ended).into_iter().map(expired).collect();
        if !ended.is_empty() {
            Arc::make_mut(&mut self.overrides).retain(|_, o| !has_ended(o));
            match scopes.as_slice() {
                [one] => self.reconcile_pools(one),
                _ => self.reconcile_pools(&Scope::Cluster),
            }
        }
        ended
    }

    /// Returns each override with a description of its target. From format generation 15 on, the endpoints that got the
    /// same override from one command share an entry.
    pub fn group_overrides<'o>(
        &self,
        overrides: impl Iterator<Item = (&'o OverrideTarget, &'o Override)>,
    ) -> Vec<(String, &'o Override)> {
        let mut groups: Vec<(&OverrideTarget, &Override, Vec<&EndpointId>)> = Vec::new();
        let mut positions = BTreeMap::new();
        for (target, entry) in overrides {
            match target {
                OverrideTarget::Endpoint(id) if self.has(Feature::AddressOverrides) => {
                    let key = (entry.changed, entry.describe());
                    let at = *positions.entry(key).or_insert(groups.len());
                    match groups.get_mut(at) {
                        Some((_, _, ids)) => ids.push(id),
                        None => groups.push((target, entry, vec![id])),
                    }
                }
                _ => groups.push((target, entry, Vec::new())),
            }
        }
        let described = groups.into_iter().map(|(target, entry, ids)| match ids.len() {
            0 | 1 => (target.to_string(), entry),
            _ => (format!("endpoints {}", OverrideAddresses::list(&ids)), entry),
        });
        described.collect()
    }

    /// Describes an override for the audit trail. Returns "none" if it does not exist.
    pub(crate) fn describe_override(&self, target: &OverrideTarget) -> String {
        or_none(self.overrides.get(target).map(Override::describe))
    }

    pub(super) fn override_command(&self, target: &OverrideTarget) -> Command {
        let target = target.clone();
        match self.overrides.get(&target) {
            None => Command::ClearOverride(ClearOverride { target, reason: String::new() }),
            Some(entry) => {
                let (kind, reason) = (entry.kind, entry.reason.clone());
                let for_ms = entry.expires_ms.map(|at| at.saturating_sub(self.time_ms));
                Command::SetOverride(SetOverride { target, kind, reason, for_ms })
            }
        }
    }

    /// Returns a description of the override and the revision of its last change.
    pub(crate) fn last_override_change(
        &self,
        target: &OverrideTarget,
    ) -> (String, Option<Revision>) {
        (format!("override on {target}"), self.overrides.get(target).map(|entry| entry.changed))
    }
}
