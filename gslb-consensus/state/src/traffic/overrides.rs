//! Health overrides, each with a reason, an owner and an optional expiry.

use super::{ClearOverride, OverrideAddresses, SetOverride};
use crate::command::change::{Scope, Sender, or_none};
use crate::expiry::Expired;
use crate::formats::optional;
use crate::{Command, Feature, Reply, Revision, State};
use gslb_model::limits::OVERRIDE_MS_MAX;
use gslb_model::{AppId, Config, EndpointId, PoolId, RegionId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// Maximum number of different overrides that an audit record describes.
const DESCRIBED_MAX: usize = 10;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum OverrideTarget {
    Region(RegionId),
    Endpoint(EndpointId),
    /// The endpoints of one region in one pool. Requires format generation 2.
    Pool(PoolId, RegionId),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
    /// The overrides of other authors on the same target. None of them outlasts this one, or has a stack of its own.
    #[serde(with = "optional")]
    pub stacked: Vec<Self>,
    /// The app by whose rights the author set the override. The callers of an app can end no other overrides.
    #[serde(with = "optional")]
    pub app: Option<AppId>,
    /// The app, if the override was set for all its pools.
    #[serde(with = "optional")]
    pub for_app: Option<AppId>,
}

impl Override {
    /// Returns an override without an author, a reason or an expiry.
    pub fn anonymous(kind: OverrideKind) -> Self {
        let (reason, owner, since_ms, expires_ms, changed, stacked, app) = Default::default();
        Self { kind, reason, owner, since_ms, expires_ms, changed, stacked, app, for_app: None }
    }

    /// Returns an override that the current command sets for `for_ms`, or until it is cleared.
    pub(super) fn new(
        kind: OverrideKind,
        reason: &str,
        for_ms: Option<u64>,
        state: &State,
        by: Sender<'_>,
    ) -> Self {
        Self {
            reason: reason.to_owned(),
            owner: by.name.to_owned(),
            since_ms: state.time_ms,
            expires_ms: for_ms.map(|ms| state.time_ms.saturating_add(ms)),
            changed: state.revision(),
            ..Self::anonymous(kind)
        }
    }

    /// Compares two overrides without their revisions, which an undo can renew.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        (self.kind, &self.owner, &self.reason, self.expires_ms)
            == (other.kind, &other.owner, &other.reason, other.expires_ms)
    }

    pub(crate) fn has_expired(&self, now_ms: u64) -> bool {
        self.expires_ms.is_some_and(|at_ms| at_ms <= now_ms)
    }

    /// Returns whether a permanent override has been in place for longer than the maximum duration of a timed override.
    pub fn is_forgotten(&self, now_ms: u64) -> bool {
        self.expires_ms.is_none() && now_ms.saturating_sub(self.since_ms) > OVERRIDE_MS_MAX
    }

    pub(super) fn describe(&self) -> String {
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

    /// Returns the targets that contain this one, narrowest first.
    pub fn wider(&self, config: &Config) -> Vec<Self> {
        match self {
            Self::Region(_) => Vec::new(),
            Self::Pool(_, region) => vec![Self::Region(region.clone())],
            Self::Endpoint(id) => {
                let covering =
                    config.endpoint(id).into_iter().flat_map(|(pool, it)| Self::covering(pool, it));
                covering.skip(1).map(|(wider, _)| wider).collect()
            }
        }
    }

    /// Returns the name of the target in a list, where an endpoint is just its ID.
    pub fn in_list(&self) -> String {
        match self {
            Self::Endpoint(id) => id.to_string(),
            other => other.to_string(),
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

    /// Iterates over all overrides, including the stacked ones.
    pub fn all_overrides(&self) -> impl Iterator<Item = (&OverrideTarget, &Override)> + Clone {
        self.overrides.iter().flat_map(|(target, top)| top.all().map(move |entry| (target, entry)))
    }

    pub(crate) fn next_override_expiry(&self) -> Option<u64> {
        self.all_overrides().filter_map(|(_, entry)| entry.expires_ms).min()
    }

    pub(crate) fn expire_overrides(&mut self) -> Vec<Expired> {
        let now = self.time_ms;
        let has_ended = |o: &Override| o.expires_ms.is_some_and(|at| at <= now);
        let ended = self.all_overrides().filter(|(_, entry)| has_ended(entry));
        let scopes: Vec<Scope> = ended.clone().map(|(target, _)| target.scope(self)).collect();
        let expired = |(targets, entry): (String, &Override)| {
            let mut staying = self.overrides.values().filter(|top| !has_ended(top));
            let after = staying.find(|top| top.stacked.contains(entry)).map(Override::describe);
            let object = format!("{} {targets}", entry.kind);
            Expired { object, before: entry.describe(), after: or_none(after) }
        };
        let ended: Vec<Expired> = self.group_overrides(ended).into_iter().map(expired).collect();
        if !ended.is_empty() {
            Arc::make_mut(&mut self.overrides).retain(|_, top| {
                top.stacked.retain(|entry| !has_ended(entry));
                !has_ended(top)
            });
            match scopes.as_slice() {
                [one] => self.settle_settings(one),
                _ => self.settle_settings(&Scope::Cluster),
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

    /// Describes the overrides of a target for the audit trail. Returns "none" if it has none.
    pub(crate) fn describe_override(&self, target: &OverrideTarget) -> String {
        let describe = |top: &Override| Vec::from_iter(top.all().map(Override::describe));
        or_none(self.overrides.get(target).map(|top| describe(top).join("; and ")))
    }

    /// Describes the overrides of several targets for the audit trail. Targets with the same overrides share an entry.
    pub(super) fn describe_overrides(&self, targets: &[OverrideTarget]) -> String {
        let mut groups: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for target in targets {
            groups.entry(self.describe_override(target)).or_default().push(target.in_list());
        }
        let describe = |(text, names): (&String, &Vec<String>)| {
            format!("{}: {text}", OverrideAddresses::list(names))
        };
        let mut parts: Vec<String> = groups.iter().take(DESCRIBED_MAX).map(describe).collect();
        let omitted: usize = groups.values().skip(DESCRIBED_MAX).map(Vec::len).sum();
        parts.extend((omitted > 0).then(|| format!("{omitted} more with other overrides")));
        parts.join("; ")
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
        (format!("override on {target}"), self.newest_override(target))
    }
}
