//! Demand grouped into cells, each holding the queries with the same pool, policy and client class.

use super::projector::Projector;
use super::shift::{Shift, Shifts};
use super::tally::{Queries, Tally};
use crate::compile::pool_view::PoolView;
use crate::compile::prediction::{MixedRate, QueryMix};
use crate::compile::{Group, GroupKey, changed_pools, names_by_group};
use crate::outlook::ClientClass;
use crate::outlook::{Outlook, Shares};
use crate::outlook::{Outlooks, join_ranks, nested_groups};
use crate::steer::{MapKey, MapKeys};
use gslb_api::PoolForecast;
use gslb_model::{PoolId, RegionId};
use gslb_state::{Revision, State};
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::Arc;

/// Maximum number of cells that [`Cells::largest`] keeps.
const LARGEST_CELLS_MAX: usize = 4_096;
/// Minimum number of queries for estimating shares. A share is then accurate to within ten percentage points.
const QUERIES_MIN: f64 = 100.0;

/// The demand of one or more nodes, by pool, policy and client class. It does not depend on health or weights, except
/// that a continent with a broken path has classes of its own.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Cells {
    /// The revision of the configuration that defines the client classes.
    pub config: Revision,
    /// Length of the measurement period, in seconds.
    pub covers_s: u64,
    groups: BTreeMap<GroupKey, Vec<Cell>>,
}

/// The region ranks of a client class, and its queries per second.
type Cell = (ClientClass, f64);

/// Answers per second, by region.
pub type Loads = BTreeMap<RegionId, f64>;

impl Cells {
    /// Groups the measured demand by the pools, policies and client classes of `state`.
    pub fn new(tally: &Tally, state: &State) -> Self {
        let (mut projector, detours) = (Projector::new(state), state.continents_with_detours());
        let mut sums: HashMap<Group<'_>, HashMap<ClientClass, MixedRate>> = HashMap::new();
        for Queries { name, client, mix, rate } in tally.direct_lines() {
            if let Some((group, mut class)) = projector.ranks(name, client) {
                class.continent.take_if(|it| !detours.contains(it));
                sums.entry(group).or_default().entry(class).or_default().add(rate, mix);
            }
        }
        let groups = sums
            .into_iter()
            .map(|(group, classes)| (GroupKey::from(group), cells(classes)))
            .collect();
        Self { config: state.config_revision(), covers_s: tally.covers_s, groups }
    }

    /// Returns synthetic demand of one query per second for each steered name, spread evenly over all countries.
    pub fn uniform(state: &State) -> Self {
        let config = &state.config;
        let (countries, detours) = (geo::country::all(), state.continents_with_detours());
        // Many pools have the same regions, so rank each region set only once.
        let mut ranked: HashMap<Vec<Vec<MapKey>>, Vec<Cell>> = HashMap::new();
        let (mut keys, mut groups) = (MapKeys::new(state), BTreeMap::new());
        for (group, names) in names_by_group(config) {
            let nested = nested_groups(state, group).into_values().map(|(_, inner)| inner);
            let by_group = [group].into_iter().chain(nested).map(|group| -> (Vec<_>, Vec<_>) {
                let pools = group.pools(state).filter_map(|id| config.pools.get(id));
                let rules = group.policy.and_then(|id| config.policies.get(id));
                pools.map(|pool| keys.key_and_classifier(rules, pool)).unzip()
            });
            let (key, classifiers): (Vec<_>, Vec<_>) = by_group.unzip();
            let classes = ranked.entry(key).or_insert_with(|| {
                let mut sums: HashMap<ClientClass, MixedRate> = HashMap::new();
                for location in &countries {
                    let mut all = classifiers.iter().map(|by_pool| {
                        join_ranks(&Vec::from_iter(by_pool.iter().map(|it| it.ranks(location))))
                    });
                    let (ranks, nested) = (all.next().unwrap_or_default(), all.collect());
                    let continent = location.continent.filter(|it| detours.contains(it));
                    let mix = QueryMix::default();
                    let sum =
                        sums.entry(ClientClass { ranks, continent, nested, mix }).or_default();
                    sum.add(1.0 / countries.len() as f64, mix);
                }
                cells(sums)
            });
            let cell = |(ranks, part): &Cell| (ranks.clone(), part * names.len() as f64);
            groups.insert(GroupKey::from(group), classes.iter().map(cell).collect());
        }
        Self { config: state.config_revision(), covers_s: 0, groups }
    }

    /// Returns only the cells with the highest query rates, for callers that evaluate the cells many times.
    pub fn largest(&self) -> Self {
        let mut largest = self.clone();
        let mut rates: Vec<f64> = self.groups.values().flatten().map(|(_, rate)| *rate).collect();
        if rates.len() <= LARGEST_CELLS_MAX {
            return largest;
        }
        let (more, least, _) =
            rates.select_nth_unstable_by(LARGEST_CELLS_MAX - 1, |a, b| b.total_cmp(a));
        // Several cells may tie for the lowest query rate that is kept. Keep only as many of the tied cells as the
        // limit allows.
        let mut room = LARGEST_CELLS_MAX - more.iter().filter(|rate| **rate > *least).count();
        for cells in largest.groups.values_mut() {
            cells.retain(|(_, rate)| {
                let is_last = *rate <= *least;
                let is_kept = !is_last || (*rate >= *least && room > 0);
                room -= usize::from(is_last && is_kept);
                is_kept
            });
        }
        largest
    }

    /// Returns the client classes of each pool and policy, with their queries per second.
    pub(super) fn classes(&self) -> impl Iterator<Item = (Group<'_>, &[Cell])> {
        self.groups.iter().map(|(key, cells)| (key.group(), cells.as_slice()))
    }

    /// Returns the client classes of one pool and policy, with their queries per second.
    pub(super) fn classes_of(&self, group: Group<'_>) -> &[Cell] {
        self.groups.get(&GroupKey::from(group)).map_or(&[], Vec::as_slice)
    }

    /// Returns the total number of steered queries per second.
    pub fn queries(&self) -> f64 {
        self.groups.values().flatten().map(|(_, rate)| rate).sum()
    }

    /// Returns whether there were enough queries to estimate shares from them.
    pub fn is_representative(&self) -> bool {
        self.queries() * (self.covers_s as f64) >= QUERIES_MIN
    }

    /// Returns the load that this demand puts on each region in `state`.
    pub fn loads(&self, state: &State) -> Loads {
        let (mut loads, mut outlooks) = (Loads::new(), Outlooks::for_load(state));
        for (group, cells) in self.classes() {
            let Some(outlook) = outlooks.get(group) else { continue };
            cells
                .iter()
                .for_each(|(class, rate)| add_shares(&mut loads, &outlook.shares(class), *rate));
        }
        loads
    }

    /// Like `loads`, but separately for each of the `pools_max` busiest pools.
    pub fn loads_by_pool(&self, state: &State, pools_max: usize) -> BTreeMap<PoolId, Loads> {
        let mut queries: BTreeMap<&PoolId, f64> = BTreeMap::new();
        for (Group { pool, .. }, cells) in self.classes() {
            *queries.entry(pool).or_default() += cells.iter().map(|(_, rate)| rate).sum::<f64>();
        }
        let mut pools: Vec<(&PoolId, f64)> = queries.into_iter().collect();
        pools.sort_by(|a, b| b.1.total_cmp(&a.1));
        pools.truncate(pools_max);
        let mut by_pool =
            BTreeMap::from_iter(pools.iter().map(|&(id, _)| (id.clone(), Loads::new())));
        let mut outlooks = Outlooks::for_load(state);
        for (group, cells) in self.classes() {
            if !pools.iter().any(|(id, _)| *id == group.pool) {
                continue;
            }
            let Some(outlook) = outlooks.get(group) else { continue };
            // A client is load for the pool of each name that it passes.
            for (class, rate) in cells {
                for step in outlook.steps(class).0 {
                    let pool = &step.outlook.source.view.pool.id;
                    if by_pool.len() < pools_max || by_pool.contains_key(pool) {
                        let loads = by_pool.entry(pool.clone()).or_default();
                        add_shares(loads, &step.outlook.own_shares(&step.class), rate * step.part);
                    }
                }
            }
        }
        by_pool
    }

    /// Returns how the demand moves between regions when `now` changes to `after`: all of it, and only that of the names
    /// with clients that move. Both states must have the same configuration.
    pub fn shift(&self, now: &State, after: &State) -> Shifts {
        let (mut shifts, mut touched) = (Shifts::default(), BTreeSet::new());
        let pools = changed_pools(now, after);
        let is_changed =
            |view: &Arc<PoolView>| pools.as_ref().is_none_or(|all| all.contains(&view.pool.id));
        let (mut old, mut new) = (Outlooks::for_load(now), Outlooks::for_load(after));
        for (group, cells) in self.classes() {
            let Some(before) = old.get(group) else { continue };
            let may_move = before.with_nested().any(|it| {
                it.source.fallback.iter().chain(it.sources().map(|it| &it.view)).any(is_changed)
            });
            let later = if may_move { new.get(group).unwrap_or(before) } else { before };
            let mut own = Shift::default();
            for (ranks, rate) in cells {
                own.count(*rate, &before.shares(ranks), &later.shares(ranks));
            }
            shifts.all.add(&own);
            if own.moved > 0.0 {
                shifts.touched.add(&own);
                touched.insert(Group { is_resolved: false, ..group });
            }
        }
        let names = now
            .config
            .names
            .values()
            .filter(|it| Group::all_of(it, false).any(|group| touched.contains(&group)));
        Shifts { names: names.map(|it| it.name.clone()).collect(), ..shifts }
    }

    /// Returns the share of each pool in the answers of a group. It is empty without queries.
    pub(super) fn pool_shares(&self, group: Group<'_>, outlook: &Outlook) -> BTreeMap<PoolId, f64> {
        let (cells, mut shares) = (self.classes_of(group), BTreeMap::new());
        let queries: f64 = cells.iter().map(|(_, rate)| rate).sum();
        for (ranks, rate) in cells.iter().filter(|_| queries > 0.0) {
            for (pool, share) in outlook.pool_shares(ranks) {
                *shares.entry(pool.clone()).or_default() += share * rate / queries;
            }
        }
        shares
    }

    /// Returns the pool that gains the most clients from the other pools of its name, if it gains at least 1 %.
    pub fn largest_pool_gain(&self, now: &State, after: &State) -> Option<PoolForecast> {
        let (mut old, mut new, mut gains) = (Outlooks::new(now), Outlooks::new(after), Vec::new());
        let changed = changed_pools(now, after);
        for (group, _) in self.classes() {
            if let Some((name, _)) = group.split
                && group.pools(now).nth(1).is_some()
                && changed.as_ref().is_none_or(|all| group.pools(now).any(|id| all.contains(id)))
                && let Some((old, new)) = old.get(group).zip(new.get(group))
            {
                let before = self.pool_shares(group, old);
                gains.extend(self.pool_shares(group, new).into_iter().map(|(pool, after)| {
                    let now = before.get(&pool).copied().unwrap_or_default();
                    PoolForecast { name: name.to_string(), pool: pool.to_string(), now, after }
                }));
            }
        }
        let gain = |it: &PoolForecast| it.after - it.now;
        gains.into_iter().filter(|it| gain(it) >= 0.01).max_by(|a, b| gain(a).total_cmp(&gain(b)))
    }

    /// Returns the cells of the groups whose answers a change can affect.
    pub fn touched_by(&self, now: &State, after: &State) -> Self {
        let Some(pools) = changed_pools(now, after) else { return self.clone() };
        let groups = self.groups.iter().filter(|(key, _)| key.group().uses_any(after, &pools));
        Self { groups: groups.map(|(key, cells)| (key.clone(), cells.clone())).collect(), ..*self }
    }

    /// Returns the cells of the pools that a change touches, for the names that have no queries in `measured`.
    pub fn missing_in(&self, measured: &Self, now: &State, after: &State) -> Self {
        let pools = changed_pools(now, after);
        let is_wanted = |key: &GroupKey| {
            !measured.groups.contains_key(key)
                && pools
                    .as_ref()
                    .is_none_or(|all| key.group().pools(now).any(|pool| all.contains(pool)))
        };
        let groups = self.groups.iter().filter(|(key, _)| is_wanted(key));
        Self { groups: groups.map(|(key, cells)| (key.clone(), cells.clone())).collect(), ..*self }
    }
}

fn add_shares(loads: &mut Loads, shares: &Shares, rate: f64) {
    for (region, share) in shares.iter() {
        *loads.entry(region.clone()).or_default() += share * rate;
    }
}

/// Converts the query rates of client classes into cells. The cells are sorted, so that floating-point sums over them
/// are reproducible.
fn cells(classes: HashMap<ClientClass, MixedRate>) -> Vec<Cell> {
    let mut cells = Vec::with_capacity(classes.len());
    for (class, sum) in classes {
        cells.push((ClientClass { mix: sum.mix(), ..class }, sum.total));
    }
    cells.sort_unstable_by(|a, b| a.0.cmp(&b.0));
    cells
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn largest_keeps_busiest_cells_in_any_order() {
        let cell = |rate| (ClientClass::default(), rate);
        let group = |id: &str| {
            let pool = &id.parse().unwrap();
            GroupKey::from(Group { pool, policy: None, is_resolved: false, split: None })
        };
        let groups = BTreeMap::from([
            (group("a"), vec![cell(1.0); LARGEST_CELLS_MAX + 10]),
            (group("b"), vec![cell(9.0), cell(0.5)]),
        ]);
        let largest = Cells { groups, ..Cells::default() }.largest();
        let kept = largest.groups.values().map(Vec::len).collect::<Vec<_>>();
        assert_eq!(kept, [LARGEST_CELLS_MAX - 1, 1]);
        assert!((largest.queries() - (LARGEST_CELLS_MAX as f64 + 8.0)).abs() < 1e-6);
    }
}
