//! Computes the keys of the objects that differ between two configurations.

use gslb_model::{Config, DnsName, MonitorId, PolicyId, PoolId, RegionId, differing};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A set of configuration objects, identified by key. All custom prefixes count as one object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Objects {
    zones: BTreeSet<DnsName>,
    regions: BTreeSet<RegionId>,
    monitors: BTreeSet<MonitorId>,
    pools: BTreeSet<PoolId>,
    policies: BTreeSet<PolicyId>,
    names: BTreeSet<DnsName>,
    pub(crate) places: bool,
}

/// The objects of one kind in a set.
pub(crate) struct Kind {
    /// The singular and the plural name of the kind.
    pub(crate) one: &'static str,
    pub(crate) many: &'static str,
    pub(crate) count: usize,
    /// The keys of the first objects.
    pub(crate) keys: Vec<String>,
}

/// Invokes a macro once for each kind of keyed object.
macro_rules! each_kind {
    ($each:ident) => {
        $each!(zones);
        $each!(regions);
        $each!(monitors);
        $each!(pools);
        $each!(policies);
        $each!(names);
    };
}

impl Objects {
    pub(crate) fn len(&self) -> usize {
        let mut count = usize::from(self.places);
        macro_rules! add {
            ($kind:ident) => {
                count += self.$kind.len();
            };
        }
        each_kind!(add);
        count
    }

    /// Groups the keyed objects by kind, with at most `keys_max` keys for each kind.
    pub(crate) fn by_kind(&self, keys_max: usize) -> [Kind; 6] {
        macro_rules! kind {
            ($one:literal, $kind:ident) => {
                Kind {
                    one: $one,
                    many: stringify!($kind),
                    count: self.$kind.len(),
                    keys: self.$kind.iter().take(keys_max).map(ToString::to_string).collect(),
                }
            };
        }
        [
            kind!("zone", zones),
            kind!("region", regions),
            kind!("monitor", monitors),
            kind!("pool", pools),
            kind!("policy", policies),
            kind!("name", names),
        ]
    }

    /// Returns a configuration that contains only these objects of `config`.
    pub(crate) fn extract_from(&self, config: &Config) -> Config {
        let mut alone = Config::default();
        self.copy(config, &mut alone);
        alone
    }

    /// Copies the objects in this set from the configuration `from` to `into`. An object that `from` lacks is removed
    /// from `into`.
    pub(crate) fn copy(&self, from: &Config, into: &mut Config) {
        macro_rules! copy {
            ($kind:ident) => {
                for key in &self.$kind {
                    match from.$kind.get(key) {
                        Some(object) => drop(into.$kind.insert(key.clone(), object.clone())),
                        None => drop(into.$kind.remove(key)),
                    }
                }
            };
        }
        each_kind!(copy);
        if self.places {
            into.places = from.places.clone();
        }
    }

    /// Returns the subset of these objects that differs between the two configurations.
    pub(crate) fn differing(&self, one: &Config, other: &Config) -> Self {
        let mut found =
            Self { places: self.places && one.places != other.places, ..Self::default() };
        macro_rules! compare {
            ($kind:ident) => {
                let differs = |key: &&_| one.$kind.get(*key) != other.$kind.get(*key);
                found.$kind = self.$kind.iter().filter(differs).cloned().collect();
            };
        }
        each_kind!(compare);
        found
    }

    pub(crate) fn intersects(&self, other: &Self) -> bool {
        let mut meets = self.places && other.places;
        macro_rules! compare {
            ($kind:ident) => {
                meets |= !self.$kind.is_disjoint(&other.$kind);
            };
        }
        each_kind!(compare);
        meets
    }

    /// Returns the path of the first object, such as `pools[web]`, or `None` if the set is empty.
    pub(crate) fn first(&self) -> Option<String> {
        macro_rules! first {
            ($kind:ident) => {
                if let Some(key) = self.$kind.first() {
                    return Some(format!(concat!(stringify!($kind), "[{}]"), key));
                }
            };
        }
        each_kind!(first);
        self.places.then(|| "places".to_owned())
    }
}

/// The objects that were added, changed or removed between two configurations.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Changes {
    pub(crate) added: Objects,
    /// Objects that exist in both configurations with different content.
    pub(crate) changed: Objects,
    /// Objects that exist only in the old configuration.
    pub(crate) removed: Objects,
}

impl Changes {
    pub(crate) fn new(old: &Config, new: &Config) -> Self {
        let mut changes = Self::default();
        macro_rules! compare {
            ($kind:ident) => {
                for key in differing(&old.$kind, &new.$kind) {
                    let these = match (old.$kind.contains_key(key), new.$kind.contains_key(key)) {
                        (false, _) => &mut changes.added,
                        (true, true) => &mut changes.changed,
                        (true, false) => &mut changes.removed,
                    };
                    these.$kind.insert(key.clone());
                }
            };
        }
        each_kind!(compare);
        changes.changed.places = old.places != new.places;
        changes
    }

    pub(crate) fn touch(&self, objects: &Objects) -> bool {
        self.all().into_iter().any(|these| these.intersects(objects))
    }

    /// Returns the old versions of the changed and removed objects.
    pub(crate) fn old_objects(&self, old: &Config) -> Config {
        let mut previous = self.removed.extract_from(old);
        self.changed.copy(old, &mut previous);
        previous
    }

    /// Returns whether any monitor was changed or removed.
    pub(crate) fn has_old_monitors(&self) -> bool {
        !self.changed.monitors.is_empty() || !self.removed.monitors.is_empty()
    }

    /// Returns whether only zones differ, and none of them is a secondary zone in `config`.
    pub(crate) fn are_only_records(&self, config: &Config) -> bool {
        let is_secondary =
            |apex: &DnsName| config.zones.get(apex).is_some_and(|zone| zone.is_secondary());
        self.all().into_iter().all(|objects| {
            objects.len() == objects.zones.len() && !objects.zones.iter().any(is_secondary)
        })
    }

    pub(crate) fn leave_out_zones(&mut self) {
        for objects in [&mut self.added, &mut self.changed, &mut self.removed] {
            objects.zones.clear();
        }
    }

    pub(crate) fn all(&self) -> [&Objects; 3] {
        [&self.added, &self.changed, &self.removed]
    }
}
