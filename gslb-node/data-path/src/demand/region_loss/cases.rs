//! Adds up the exposures of all groups to one case for each region.

use super::exposure::{Exposure, Exposures, GroupLoads, Unserved, Variants};
use crate::compile::prediction::Reuse;
use crate::compile::{Group, names_by_group};
use crate::demand::Cells;
use crate::outlook::baseline_state;
use gslb_api::{SingleRegionPool, UnservedName};
use gslb_model::{RegionId, SteeredName};
use gslb_state::State;
use std::cmp::Reverse;
use std::collections::BTreeMap;

pub(super) use super::exposure::Home;

/// Maximum number of unserved names that a case lists.
pub(super) const LISTED_NAMES_MAX: usize = 20;

/// Answers per second, by the home of the clients and the index of the region that they get.
pub(super) type LoadsByHome = BTreeMap<Home, Vec<f64>>;

/// The effect of losing one region at the current demand.
#[derive(Default)]
pub(super) struct Case {
    /// Whether the region has an endpoint that is up, or a standby that can become the leader.
    pub(super) is_in_service: bool,
    /// The load that each region gains or loses.
    pub(super) moved: LoadsByHome,
    pub(super) unserved: Vec<UnservedName>,
    pub(super) unserved_names: usize,
}

pub(super) struct Cases<'s> {
    /// All regions, sorted by ID. A region's index is its position in this list.
    pub(super) regions: Vec<&'s RegionId>,
    /// The load without any loss.
    pub(super) loads: LoadsByHome,
    /// The case of each region that physically has an endpoint of a steered name.
    pub(super) by_region: BTreeMap<usize, Case>,
    pub(super) single_region_pools: Vec<SingleRegionPool>,
}

impl<'s> Cases<'s> {
    /// `known` has exposures for the same queries as `cells`.
    pub(super) fn new(state: &'s State, cells: &Cells, known: &Reuse<'_, Exposure>) -> Self {
        let mut cases = Self {
            regions: state.config.regions.keys().collect(),
            loads: LoadsByHome::new(),
            by_region: BTreeMap::new(),
            single_region_pools: Vec::new(),
        };
        let variants = Variants::new(state);
        let baseline = baseline_state(state);
        let mut exposures = Exposures::new(&variants, &baseline, cells);

        // Start with the busiest names, because a case lists only its first unserved names.
        let mut groups = Vec::from_iter(names_by_group(&state.config));
        groups.sort_by_cached_key(|(group, _)| {
            let rates = cells.classes_of(*group).iter().map(|(_, rate)| rate);
            Reverse((rates.sum::<f64>() * 1_000.0) as u64)
        });
        for (group, names) in groups {
            if let Some(exposure) = known.get_or(group, || exposures.of(group)) {
                cases.add(group, &names, &exposure);
            }
        }

        cases.single_region_pools.sort_by(|a, b| a.pool.cmp(&b.pool));
        cases.single_region_pools.dedup();
        cases
    }

    fn add(&mut self, group: Group<'_>, names: &[&SteeredName], exposure: &Exposure) {
        let region_count = self.regions.len();
        add_loads(&mut self.loads, &exposure.loads, region_count);
        if let Some(region) = &exposure.only_region {
            let pool = group.pool.to_string();
            self.single_region_pools.push(SingleRegionPool { pool, region: region.to_string() });
        }

        for (lost, loss) in &exposure.losses {
            let case = self.by_region.entry(*lost).or_default();
            case.is_in_service |= loss.is_in_service;
            add_loads(&mut case.moved, &loss.moved, region_count);
            if let Some(unserved) = &loss.unserved {
                case.add_unserved(names, unserved);
            }
        }
    }
}

impl Case {
    fn add_unserved(&mut self, names: &[&SteeredName], unserved: &Unserved) {
        let (fenced_clients, family) = match unserved {
            Unserved::All => (None, None),
            Unserved::Fenced(places) => (Some(places), None),
            Unserved::Family(family) => (None, Some(family)),
        };

        self.unserved_names += names.len();
        let listed = names.iter().take(LISTED_NAMES_MAX - self.unserved.len());
        self.unserved.extend(listed.map(|name| UnservedName {
            name: name.name.to_string(),
            pool: name.pool.to_string(),
            fenced_clients: fenced_clients.cloned(),
            family: family.cloned(),
        }));
    }
}

fn add_loads(sums: &mut LoadsByHome, loads: &GroupLoads, region_count: usize) {
    for ((home, region), rate) in &loads.0 {
        let by_region = sums.entry(*home).or_insert_with(|| vec![0.0; region_count]);
        if let Some(sum) = by_region.get_mut(*region) {
            *sum += rate;
        }
    }
}

pub(super) fn add_scaled(sums: &mut [f64], values: &[f64], factor: f64) {
    sums.iter_mut().zip(values).for_each(|(sum, value)| *sum += value * factor);
}
