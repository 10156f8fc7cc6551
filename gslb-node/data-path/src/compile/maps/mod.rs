//! Decides how the clients of each region set are classified, and builds the tables for that.
//!
//! ```text
//! config --[needed]--> region sets, most important first --[limits]--+-> own table: address -> class -> decision row
//!                                                                    `-> [ranker]: address -> location, ranked per query
//! ```
//!
//! An own table is faster and gives wider ECS scopes, but its size grows with the GeoIP database. The other sets share
//! the GeoIP table itself. The result depends only on the state and the GeoIP data, so all nodes choose alike.

mod limits;
mod needed;
mod ranker;

pub(super) use limits::TableLimits;
pub(super) use ranker::{Ranker, Rankers};

use crate::steer::{Classifier, MapKey, Ranks};
use geo::{ClassTable, PlaceTable};
use gslb_model::SteeredName;
use gslb_state::State;
use limits::{Budget, Size};
use needed::NeededMaps;
use std::collections::HashMap;
use std::sync::Arc;

/// The own table of a region set, as it was built.
#[derive(Clone, Debug)]
pub struct Map {
    key: MapKey,
    size: Size,
    /// `None` if it does not fit into the limits. The size is kept, so that it is not built again to find that out.
    own: Option<OwnTable>,
}

#[derive(Clone, Debug)]
pub(super) struct OwnTable {
    pub(super) classes: Arc<[Ranks]>,
    pub(super) table: Arc<ClassTable>,
}

/// A map that is still to be built: each goes over all GeoIP data, and can be built beside others.
#[derive(Debug)]
pub struct MissingMap {
    key: MapKey,
    classifier: Classifier,
    places: Arc<PlaceTable>,
}

impl MissingMap {
    pub fn build(self) -> Map {
        let own = OwnTable::build(&self.classifier, &self.places);
        let size = own.as_ref().map_or(Size::TOO_LARGE, |own| Size {
            bytes: own.table.memory_bytes(),
            classes: own.classes.len(),
        });
        Map { key: self.key, size, own }
    }
}

impl OwnTable {
    /// Returns `None` if the table has more classes than all tables together may have rows.
    pub(super) fn build(classifier: &Classifier, places: &PlaceTable) -> Option<Self> {
        let (table, classes) = classifier.build(places, limits::ROWS_MAX)?;
        Some(Self { classes: classes.into(), table: Arc::new(table) })
    }
}

/// How the clients of a name are classified.
#[derive(Clone, Debug)]
pub(super) enum Classes {
    /// By a table that was built for the region set; `map` is its index in the serving set, or `None` for a single class.
    Listed {
        map: Option<u16>,
        classes: Arc<[Ranks]>,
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

    /// Returns whether decisions for one hold for the other.
    pub(super) fn are_like(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Listed { classes, .. }, Self::Listed { classes: other, .. }) => {
                Arc::ptr_eq(classes, other) || classes == other
            }
            (Self::Ranked(ranker), Self::Ranked(other)) => Arc::ptr_eq(ranker, other),
            _ => false,
        }
    }
}

/// The maps of one GeoIP table. A clone shares them.
#[derive(Clone, Debug, Default)]
pub(super) struct Maps {
    active: Arc<Assigned>,
    /// Those of a state that was tried and may come next.
    tried: Arc<Assigned>,
    /// The region sets of a new state, while their maps are being built.
    pending: Option<Arc<NeededMaps>>,
    added: HashMap<MapKey, Map>,
}

/// The result for one state.
#[derive(Debug, Default)]
struct Assigned {
    needed: Arc<NeededMaps>,
    /// For each of the needed sets.
    classes: Vec<Classes>,
    tables: Vec<Arc<ClassTable>>,
    maps: HashMap<MapKey, Map>,
    rankers: Rankers,
}

impl Maps {
    /// Moves towards a state. Returns the maps to [add](Self::add) before the next call, or none once the state is reached.
    pub(super) fn follow(
        &mut self,
        state: &State,
        places: &Arc<PlaceTable>,
        limits: TableLimits,
    ) -> Vec<MissingMap> {
        if self.active.needed.are_of(state) {
            return Vec::new();
        }
        let known =
            self.pending.iter().chain([&self.tried.needed]).find(|needed| needed.are_of(state));
        let needed = known.cloned().unwrap_or_else(|| Arc::new(NeededMaps::new(state)));
        match self.select(&needed, places, limits) {
            Ok(maps) => {
                *self =
                    Self { active: Arc::new(self.assign(needed, maps, places)), ..Self::default() }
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

    /// Takes over what was built for a configuration that may come next.
    pub(super) fn take_over(&mut self, tried: Self) {
        self.tried = tried.active;
    }

    /// Returns how the clients of a name are classified, or `None` if locations play no part.
    pub(super) fn of(&self, name: &SteeredName) -> Option<&Classes> {
        self.active.classes.get(self.active.needed.number(name)?)
    }

    pub(super) fn tables(&self) -> &[Arc<ClassTable>] {
        &self.active.tables
    }

    /// Gives own tables to the sets in order, within the limits. Fails with the maps whose size has to be known first.
    fn select(
        &self,
        needed: &NeededMaps,
        places: &Arc<PlaceTable>,
        limits: TableLimits,
    ) -> Result<HashMap<MapKey, Map>, Vec<MissingMap>> {
        let (mut budget, mut maps, mut missing) = (Budget::new(limits), HashMap::new(), Vec::new());
        for set in &needed.sets {
            if !budget.admit(set, places) {
                continue;
            }
            let sources = [&self.added, &self.active.maps, &self.tried.maps];
            let known = || sources.iter().filter_map(|maps| maps.get(&set.key));
            let known = known().find(|map| map.own.is_some()).or_else(|| known().next());
            // After a missing map, the budget is a guess. It only batches builds that are very likely to be needed.
            let size = known.map_or_else(|| Size::guess(set, places), |map| map.size);
            let fits = budget.take(size, set);
            if !fits && !missing.is_empty() {
                break;
            }
            match known {
                Some(map) if !fits => drop(maps.insert(set.key, Map { own: None, ..map.clone() })),
                Some(map) if map.own.is_some() => drop(maps.insert(set.key, map.clone())),
                _ => {
                    let (classifier, places) = (set.classifier.clone(), Arc::clone(places));
                    missing.push(MissingMap { key: set.key, classifier, places });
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
        places: &Arc<PlaceTable>,
    ) -> Assigned {
        let (mut tables, mut rankers) = (Vec::new(), Rankers::default());
        let earlier = [&self.active.rankers, &self.tried.rankers];
        let classes = needed.sets.iter().map(|set| {
            let Some(own) = maps.get(&set.key).and_then(|map| map.own.as_ref()) else {
                return Classes::Ranked(rankers.get(set.key, &set.classifier, places, &earlier));
            };
            let map = u16::try_from(tables.len()).ok();
            tables.push(Arc::clone(&own.table));
            Classes::Listed { map, classes: Arc::clone(&own.classes) }
        });
        let classes = classes.collect();
        Assigned { needed, classes, tables, maps, rankers }
    }
}

#[cfg(test)]
mod tests;
