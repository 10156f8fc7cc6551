//! Decides how the clients of each region set are classified, and builds the tables for that.
//!
//! ```text
//! config --[needed]--> region sets, most important first --[limits]--+-> own table: address -> class -> decision row
//!                                                                    `-> [ranker]: address -> location, ranked per query
//! ```
//!
//! A dedicated class table ("own table") is faster and gives wider ECS scopes, but its size grows with the GeoIP
//! database. Region sets without such a table look up each client in the shared GeoIP table. Which sets get a table
//! depends only on the state and the GeoIP data, so all nodes make the same choice.

mod continents;
mod limits;
mod needed;
mod ranker;

pub(super) use continents::Continents;
pub(super) use limits::TableLimits;
pub(super) use ranker::{Ranker, Rankers};

use crate::steer::{Classifier, MapKey, Ranks};
use geo::{ClassTable, Place, PlaceTable};
use gslb_model::{Client, PolicyId, PoolId};
use gslb_state::State;
use limits::{Budget, Size};
use needed::{NeededMaps, RegionSetUse};
use serde::{Deserialize, Serialize};
use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;

/// The result of building the class table of a region set.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Map {
    key: MapKey,
    size: Size,
    /// The table, or `None` if it exceeds the limits. The size is remembered, so that an oversized table is not built
    /// again.
    own: Option<OwnTable>,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct OwnTable {
    pub(super) classes: Arc<[Ranks]>,
    pub(super) table: Arc<ClassTable>,
}

/// A class table that still has to be built. Each build scans the whole GeoIP database and can run in parallel with
/// others.
#[derive(Debug)]
pub struct MissingMap {
    key: MapKey,
    classifier: Classifier,
    geoip: Arc<PlaceTable>,
}

impl Map {
    /// Returns the key of the region set, or `None` if its table exceeds the limits.
    pub fn built_key(&self) -> Option<MapKey> {
        self.own.as_ref().map(|_| self.key)
    }
}

impl MissingMap {
    pub fn build(self) -> Map {
        let own = OwnTable::build(&self.classifier, &self.geoip);
        let size = own.as_ref().map_or(Size::TOO_LARGE, |own| Size {
            bytes: own.table.memory_bytes(),
            classes: own.classes.len(),
        });
        Map { key: self.key, size, own }
    }
}

impl OwnTable {
    pub(super) fn find(maps: &[Map], key: MapKey) -> Option<Self> {
        maps.iter().find(|map| map.key == key)?.own.clone()
    }

    /// Builds the class table of a region set. Returns `None` if the set has more client classes than `ROWS_MAX`, the
    /// limit on the decision table rows of all sets together.
    pub(super) fn build(classifier: &Classifier, geoip: &PlaceTable) -> Option<Self> {
        let (table, classes) = classifier.build(geoip, limits::ROWS_MAX)?;
        Some(Self { classes: classes.into(), table: Arc::new(table) })
    }
}

/// How the clients of a name are classified.
#[derive(Clone, Debug)]
pub(super) enum Classes {
    /// Clients are classified by a precomputed class table. `map` is the index of that table in the serving set, or
    /// `None` if all clients are in one class.
    Listed {
        map: Option<u16>,
        classes: Arc<[Ranks]>,
        /// The ranker for classes that are steered to a merged rank, or `None` if clients have the ranks of their
        /// class.
        ranker: Option<Arc<Ranker>>,
    },
    Ranked(Arc<Ranker>),
}

impl Classes {
    pub(super) fn map(&self) -> Option<u16> {
        match self {
            Self::Listed { map, .. } => *map,
            Self::Ranked(_) => None,
        }
    }

    /// Returns whether a decision table built for these classes is also valid for `other`.
    pub(super) fn is_equivalent(&self, other: &Self) -> bool {
        match (self, other) {
            (
                Self::Listed { classes, ranker, .. },
                Self::Listed { classes: other, ranker: other_ranker, .. },
            ) => {
                ranker.as_ref().map(Arc::as_ptr) == other_ranker.as_ref().map(Arc::as_ptr)
                    && (Arc::ptr_eq(classes, other) || classes == other)
            }
            (Self::Ranked(ranker), Self::Ranked(other)) => Arc::ptr_eq(ranker, other),
            _ => false,
        }
    }
}

/// The class tables built from one GeoIP database. Clones share the tables.
#[derive(Clone, Debug, Default)]
pub(super) struct Maps {
    active: Arc<Assigned>,
    /// The class tables that were built for a proposed state. They are kept for reuse in case that state is committed.
    tried: Arc<Assigned>,
    /// The region sets of a new state while their tables are being built.
    pending: Option<Arc<NeededMaps>>,
    added: HashMap<MapKey, Map>,
}

/// The classification of every region set of one state.
#[derive(Debug, Default)]
struct Assigned {
    needed: Arc<NeededMaps>,
    /// The client classes of each region set, in the order of `needed`.
    classes: Vec<Classes>,
    tables: Vec<Arc<ClassTable>>,
    maps: HashMap<MapKey, Map>,
    rankers: Rankers,
}

impl Maps {
    /// Returns maps that put all clients into the class of one client. They need no class tables.
    pub(super) fn of_client(state: &State, place: &Place, address: IpAddr) -> Self {
        let needed = Arc::new(NeededMaps::new(state));
        let mut classes = Vec::new();
        for RegionSetUse { classifier, .. } in &needed.sets {
            let networks = classifier.named_networks().chain(classifier.measured_networks());
            let containing = networks.filter(|network| network.contains(address));
            let network = containing.max_by_key(|network| network.length());
            let ranks = classifier.ranks(Client { place, network, measured: None });
            classes.push(Classes::Listed { map: None, classes: Arc::from([ranks]), ranker: None });
        }
        let active = Arc::new(Assigned { needed, classes, ..Assigned::default() });
        Self { active, ..Self::default() }
    }

    /// Performs the next step of selecting the class tables for `state`. Returns the maps that the caller must build
    /// and [add](Self::add) before the next call, or an empty list when done.
    pub(super) fn reconcile(
        &mut self,
        state: &State,
        geoip: &Arc<PlaceTable>,
        limits: TableLimits,
    ) -> Vec<MissingMap> {
        if self.active.needed.matches(state) {
            return Vec::new();
        }
        let known =
            self.pending.iter().chain([&self.tried.needed]).find(|needed| needed.matches(state));
        let needed = known.cloned().unwrap_or_else(|| Arc::new(NeededMaps::new(state)));
        match self.select(&needed, geoip, limits) {
            Ok(maps) => {
                *self =
                    Self { active: Arc::new(self.assign(needed, maps, geoip)), ..Self::default() }
            }
            Err(missing) => {
                self.pending = Some(needed);
                return missing;
            }
        }
        Vec::new()
    }

    pub(super) fn add(&mut self, maps: Vec<Map>) {
        self.added.extend(maps.into_iter().map(|map| (map.key, map)));
    }

    /// Adopts the class tables that were built for a proposed configuration, for reuse in case it is committed.
    pub(super) fn adopt_trial(&mut self, tried: Self) {
        self.tried = tried.active;
    }

    /// Returns how the clients of a pool are classified, or `None` if the policy does not depend on location.
    pub(super) fn classes_for(&self, pool: &PoolId, policy: Option<&PolicyId>) -> Option<&Classes> {
        self.active.classes.get(self.active.needed.number(pool, policy?)?)
    }

    /// Returns a copy without the tables of proposed or pending states.
    pub(super) fn active_only(&self) -> Self {
        Self { active: Arc::clone(&self.active), ..Self::default() }
    }

    /// Returns whether each region set that `earlier` also has keeps its classes and the index of its table. Answers
    /// that were compiled with `earlier` then stay valid.
    pub(super) fn continues(&self, earlier: &Self) -> bool {
        let (new, old) = (&self.active, &earlier.active);
        let (mut sets, mut classes) =
            (new.needed.sets.iter().zip(&old.needed.sets), new.classes.iter().zip(&old.classes));
        Arc::ptr_eq(new, old)
            || (sets.all(|(new, old)| new.key == old.key)
                && classes.all(|(new, old)| new.map() == old.map() && new.is_equivalent(old)))
    }

    pub(super) fn active(&self) -> Vec<Map> {
        self.active.maps.values().cloned().collect()
    }

    pub(super) fn tables(&self) -> &[Arc<ClassTable>] {
        &self.active.tables
    }

    /// Assigns class tables to the region sets in priority order, within the limits. If the size of some tables is not
    /// known yet, returns `Err` with the tables to build first.
    fn select(
        &self,
        needed: &NeededMaps,
        geoip: &Arc<PlaceTable>,
        limits: TableLimits,
    ) -> Result<HashMap<MapKey, Map>, Vec<MissingMap>> {
        let (mut budget, mut maps, mut missing) = (Budget::new(limits), HashMap::new(), Vec::new());
        for set in &needed.sets {
            if !budget.admit(set, geoip) {
                continue;
            }
            let sources = [&self.added, &self.active.maps, &self.tried.maps];
            let known = || sources.iter().filter_map(|maps| maps.get(&set.key));
            let known = known().find(|map| map.own.is_some()).or_else(|| known().next());
            // If the table is not built yet, guess its size. After a guess, the remaining budget is only an estimate.
            // The estimate is used only to decide which further tables to build in the same batch.
            let size = known.map_or_else(|| Size::guess(set, geoip), |map| map.size);
            let fits = budget.take(size, set);
            if !fits && !missing.is_empty() {
                break;
            }
            match known {
                Some(map) if !fits => drop(maps.insert(set.key, Map { own: None, ..map.clone() })),
                Some(map) if map.own.is_some() => drop(maps.insert(set.key, map.clone())),
                _ => {
                    let (classifier, geoip) = (set.classifier.clone(), Arc::clone(geoip));
                    missing.push(MissingMap { key: set.key, classifier, geoip });
                    if !fits {
                        break;
                    }
                }
            }
        }
        if missing.is_empty() { Ok(maps) } else { Err(missing) }
    }

    fn assign(
        &self,
        needed: Arc<NeededMaps>,
        maps: HashMap<MapKey, Map>,
        geoip: &Arc<PlaceTable>,
    ) -> Assigned {
        let (mut tables, mut rankers) = (Vec::new(), Rankers::default());
        let earlier = [&self.active.rankers, &self.tried.rankers];
        let classes = needed.sets.iter().map(|set| {
            let mut ranker = || rankers.get(set.key, &set.classifier, geoip, &earlier);
            let Some(own) = maps.get(&set.key).and_then(|map| map.own.as_ref()) else {
                return Classes::Ranked(ranker());
            };
            let map = u16::try_from(tables.len()).ok();
            tables.push(Arc::clone(&own.table));
            let ranker = set.classifier.refines_classes().then(ranker);
            Classes::Listed { map, classes: Arc::clone(&own.classes), ranker }
        });
        let classes = classes.collect();
        Assigned { needed, classes, tables, maps, rankers }
    }
}

#[cfg(test)]
mod tests;
