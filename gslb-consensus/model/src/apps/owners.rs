//! The owner of each object, and the merging of one owner's file with the objects of all others.

use super::references;
use crate::{AppId, Config, DnsName, Fault, Faults, MonitorId, PolicyId, PoolId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// The objects that belong to apps. All other objects belong to the main file.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Owners {
    pub monitors: BTreeMap<MonitorId, AppId>,
    pub pools: BTreeMap<PoolId, AppId>,
    pub policies: BTreeMap<PolicyId, AppId>,
    pub names: BTreeMap<DnsName, AppId>,
}

/// The result of replacing one owner's objects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Merged {
    pub config: Config,
    pub owners: Owners,
    /// The previous owners of adopted objects.
    pub adopted_from: BTreeSet<Option<AppId>>,
}

/// Invokes a macro once for each kind of object that an app can own.
macro_rules! each_kind {
    ($each:ident) => {
        $each!(monitors);
        $each!(pools);
        $each!(policies);
        $each!(names);
    };
}

/// Returns the name of an owner in messages.
pub fn describe_owner(owner: Option<&AppId>) -> String {
    owner.map_or_else(|| "the main file".to_owned(), |app| format!("app {app}"))
}

impl Owners {
    pub fn is_empty(&self) -> bool {
        self.of_all_objects().next().is_none()
    }

    pub fn apps(&self) -> BTreeSet<&AppId> {
        self.of_all_objects().collect()
    }

    pub fn has(&self, app: &AppId) -> bool {
        self.of_all_objects().any(|owner| owner == app)
    }

    fn of_all_objects(&self) -> impl Iterator<Item = &AppId> {
        let Self { monitors, pools, policies, names } = self;
        pools.values().chain(names.values()).chain(monitors.values()).chain(policies.values())
    }

    /// Returns the objects of `config` that `owner` declares.
    pub fn declared(&self, config: &Config, owner: Option<&AppId>) -> Config {
        let mut declared = if owner.is_some() { Config::default() } else { config.clone() };
        macro_rules! select {
            ($kind:ident) => {
                for (key, app) in &self.$kind {
                    if owner.is_none() {
                        declared.$kind.remove(key);
                    } else if owner == Some(app) {
                        let object = config.$kind.get(key);
                        declared.$kind.extend(object.map(|it| (key.clone(), Arc::clone(it))));
                    }
                }
            };
        }
        each_kind!(select);
        declared
    }

    /// Returns `config` with the objects of `owner` replaced by `declared`, which wins every clash.
    pub fn overlay(&self, config: &Config, owner: Option<&AppId>, declared: &Config) -> Config {
        let mut next = if owner.is_some() { config.clone() } else { declared.clone() };
        macro_rules! combine {
            ($kind:ident) => {
                for (key, app) in &self.$kind {
                    if owner == Some(app) {
                        next.$kind.remove(key);
                    } else if owner.is_none()
                        && let Some(object) = config.$kind.get(key)
                    {
                        next.$kind.entry(key.clone()).or_insert_with(|| Arc::clone(object));
                    }
                }
                if owner.is_some() {
                    let objects = declared.$kind.iter();
                    next.$kind.extend(objects.map(|(key, it)| (key.clone(), Arc::clone(it))));
                }
            };
        }
        each_kind!(combine);
        next
    }

    /// Replaces the objects of `owner` in `config` with `declared`. With `adopts`, identical copies of other owners'
    /// objects move to `owner`. Without it, only the main file may contain such copies, and they stay with their apps.
    ///
    /// # Errors
    /// Returns the clashes, or else the references to objects that their user may not use.
    pub fn merge(
        &self,
        config: &Config,
        owner: Option<&AppId>,
        declared: &Config,
        adopts: bool,
    ) -> Result<Merged, Faults> {
        let (mut owners, mut adopted_from) = (self.clone(), BTreeSet::new());
        let mut errors = Faults::default();
        macro_rules! assign {
            ($kind:ident) => {
                owners.$kind.retain(|_, app| owner != Some(app));
                for (key, object) in declared.$kind.iter() {
                    let previous = self.$kind.get(key);
                    if let Some(current) = config.$kind.get(key).filter(|_| previous != owner) {
                        if let Some(clash) = clash(owner, previous, adopts, current == object) {
                            errors.add(format!("{}[{key}]", stringify!($kind)), clash);
                        }
                        if !adopts {
                            continue;
                        }
                        adopted_from.insert(previous.cloned());
                    }
                    match owner {
                        Some(app) => owners.$kind.insert(key.clone(), app.clone()),
                        None => owners.$kind.remove(key),
                    };
                }
            };
        }
        each_kind!(assign);
        errors.or(())?;
        let config = self.overlay(config, owner, declared);
        // Only the objects of an app can refer to that app's objects.
        let users = if owner.is_some() && adopted_from.is_empty() { declared } else { &config };
        references::check(&owners, users, &config).or(Merged { config, owners, adopted_from })
    }

    /// Returns an error for each endpoint in `declared` whose ID occurs in a pool of another owner.
    pub fn endpoint_clashes(
        &self,
        config: &Config,
        owner: Option<&AppId>,
        declared: &Config,
    ) -> Faults {
        let mut errors = Faults::default();
        for (pool, endpoint) in declared.endpoints() {
            let Some((other, _)) = config.endpoint(&endpoint.id) else { continue };
            let previous = self.pools.get(&other.id);
            if previous != owner && !declared.pools.contains_key(&other.id) {
                let message = format!(
                    "pool {} of {} has an endpoint with this ID",
                    other.id,
                    describe_owner(previous)
                );
                errors.add(format!("pools[{}].endpoints[{}]", pool.id, endpoint.id), message);
            }
        }
        errors
    }

    /// Adds the owner to each error in an object that does not belong to `owner`.
    pub fn name_other_owners(&self, owner: Option<&AppId>, errors: &mut [Fault]) {
        for error in errors {
            let Some((kind, rest)) = error.path.split_once('[') else { continue };
            let key = rest.split(']').next().unwrap_or_default();
            let app = match kind {
                "monitors" => self.monitors.get(key),
                "pools" => self.pools.get(key),
                "policies" => self.policies.get(key),
                "names" => key.parse().ok().and_then(|name: DnsName| self.names.get(&name)),
                _ => None,
            };
            if let Some(app) = app.filter(|app| owner != Some(app)) {
                error.message.push_str(&format!(" (in app {app})"));
            }
        }
    }
}

/// Returns why `owner` cannot declare an object of `previous`, or `None` if it can.
fn clash(
    owner: Option<&AppId>,
    previous: Option<&AppId>,
    adopts: bool,
    is_identical: bool,
) -> Option<String> {
    let advice = match (owner, adopts, is_identical) {
        (_, true, true) | (None, false, true) => return None,
        (_, true, false) => {
            " and differs from your file: adopt it unchanged first, as gslbctl export prints it"
        }
        (None, false, false) => ": remove it from this file, or change it there",
        (Some(_), false, _) => ": choose another name, or move it here with --adopt",
    };
    Some(format!("it belongs to {}{advice}", describe_owner(previous)))
}
