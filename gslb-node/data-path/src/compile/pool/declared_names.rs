//! Builds the decision tables of the declared names, and reuses the tables that a change does not affect.

use super::changed_pools::changed_pools;
use super::name_index::{Entry, NameIndex};
use crate::compile::candidates::Views;
use crate::compile::compiler::CompileError;
use crate::compile::decision::answer_source::AnswerSource;
use crate::compile::decision::decisions::{self, ONE_CLASS, TableAndBodies};
use crate::compile::decision::destinations::with_destinations;
use crate::compile::decision::groups::Group;
use crate::compile::decision::known_tables::KnownTables;
use crate::compile::decision::pool_choice::{CompiledPool, CompiledPools};
use crate::compile::decision::region_records::RegionRecordSet;
use crate::compile::decision::table::TableError;
use crate::compile::maps::Continents;
use crate::compile::maps::{Classes, Maps};
use crate::compile::published::Steered;
use geo::PlaceTable;
use gslb_model::{DnsName, PolicyId, PoolEntry, PoolId, RegionId, SteeredName};
use gslb_state::State;
use smallvec::SmallVec;
use std::cell::OnceCell;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

/// Cache of the decision tables from the last update.
#[derive(Clone, Debug, Default)]
pub(in crate::compile) struct DeclaredNames {
    tables: Tables,
    records: RecordTables,
    last: Option<Arc<LastUpdate>>,
}

/// The inputs of the last update, and its unsigned result for the declared names.
#[derive(Debug)]
struct LastUpdate {
    state: State,
    geoip: Arc<PlaceTable>,
    maps: Maps,
    steered: Vec<Steered>,
    index: Arc<NameIndex>,
}

#[derive(Clone, Debug)]
struct BuiltTable {
    answer_source: AnswerSource,
    classes: Classes,
    output: TableAndBodies,
}

/// The pool, policy and TTL of a name, and whether its aliases are resolved. Names with equal keys share a decision
/// table, unless their other pools lead to different rulings.
type TableKey = (PoolId, Option<PolicyId>, u32, bool);

type Tables = HashMap<TableKey, SmallVec<BuiltTable, 1>>;

/// The decision tables of per-region records, keyed by name, record type and pool. Each table is stored with the declaration
/// of the name that it was built from.
type RecordTables = HashMap<(DnsName, u16, PoolId), (Arc<SteeredName>, BuiltTable)>;

impl DeclaredNames {
    /// Builds or reuses the decision tables for the declared names and their per-region records.
    pub(in crate::compile) fn update(
        &mut self,
        state: &State,
        geoip: Arc<PlaceTable>,
        regions: &[RegionId],
        maps: &Maps,
    ) -> Result<Vec<Steered>, CompileError> {
        let last = self.last.as_deref();
        let index = match last.filter(|last| Arc::ptr_eq(&last.state.config, &state.config)) {
            Some(last) => Arc::clone(&last.index),
            None => Arc::new(NameIndex::new(&state.config)),
        };
        let last =
            last.filter(|last| Arc::ptr_eq(&last.geoip, &geoip) && maps.continues(&last.maps));
        let changed = last.and_then(|last| Some((last, changed_pools(&last.state, state)?)));
        let mut build = Build::new(self, state, &geoip, regions, maps, &index);
        let steered = if let Some((last, pools)) = changed {
            let (outdated, fresh) = (last.index.served_by(&pools), index.served_by(&pools));
            // Both configurations list the entries that no changed pool serves in the same order.
            let (mut skipped, mut due) = (outdated.iter().peekable(), fresh.iter().peekable());
            let known = last.steered.iter().enumerate();
            let mut kept = known.filter(|(position, _)| skipped.next_if_eq(&position).is_none());
            let mut steered = Vec::with_capacity(index.entries.len());
            for (position, entry) in index.entries.iter().enumerate() {
                let same = due.next_if_eq(&&position).is_none().then(|| kept.next()).flatten();
                steered.push(match same {
                    Some((_, same)) => same.clone(),
                    None => build.entry(entry)?,
                });
            }
            let Build { tables, records, .. } = build;
            for entry in outdated.iter().filter_map(|position| last.index.entries.get(*position)) {
                // Remove the tables for both the normal and the minimum TTL, because the name may have switched from
                // one TTL to the other.
                let Entry { name, records } = entry;
                for key in table_keys(name, &last.index) {
                    if let Some((rtype, _)) = records {
                        self.records.remove(&(name.name.clone(), *rtype, key.0.clone()));
                    }
                    self.tables.remove(&key);
                }
            }
            self.tables.extend(tables);
            self.records.extend(records);
            steered
        } else {
            let steered = index.entries.iter().map(|entry| build.entry(entry));
            let steered = steered.collect::<Result<Vec<_>, _>>()?;
            let Build { tables, records, .. } = build;
            (self.tables, self.records) = (tables, records);
            steered
        };
        let (state, maps) = (state.clone(), maps.active_only());
        let last = LastUpdate { state, geoip, maps, steered: steered.clone(), index };
        self.last = Some(Arc::new(last));
        Ok(steered)
    }

    /// Returns the answer source and the TTL of the table of each of a name's pools.
    pub(in crate::compile) fn sources(&self, name: &SteeredName) -> Vec<(&AnswerSource, u32)> {
        let keys = self.last.iter().flat_map(|last| table_keys(name, &last.index));
        let source = |key @ (_, _, ttl, _): TableKey| {
            Some((&self.tables.get(&key)?.first()?.answer_source, ttl))
        };
        let mut sources = Vec::from_iter(keys.filter_map(source));
        sources.dedup_by_key(|(source, _)| source.view.pool.id.clone());
        sources
    }
}

/// Builds the decision tables of the wanted names and of their per-region records, without a cache.
pub(in crate::compile) fn build_names(
    state: &State,
    geoip: &Arc<PlaceTable>,
    regions: &[RegionId],
    maps: &Maps,
    is_wanted: impl Fn(&SteeredName) -> bool,
) -> Result<Vec<Steered>, CompileError> {
    let cache = DeclaredNames::default();
    let index = NameIndex::new(&state.config);
    let mut build = Build::new(&cache, state, geoip, regions, maps, &index);
    let wanted = index.entries.iter().filter(|entry| is_wanted(&entry.name));
    wanted.map(|entry| build.entry(entry)).collect()
}

/// Returns the keys that the tables of a name can have: for each pool, one for the normal TTL and one for the minimum.
fn table_keys<'n>(
    name: &'n SteeredName,
    index: &NameIndex,
) -> impl Iterator<Item = TableKey> + use<'n> {
    let is_resolved = index.resolved.contains(&name.name);
    name.pool_ids().flat_map(move |pool| {
        [name.ttl, name.ttl_min()].map(|ttl| (pool.clone(), name.policy.clone(), ttl, is_resolved))
    })
}

/// The state of one compilation: the previous tables, and the tables collected so far.
struct Build<'a> {
    state: &'a State,
    regions: HashMap<&'a RegionId, u16>,
    maps: &'a Maps,
    geoip: &'a Arc<PlaceTable>,
    continents: OnceCell<Continents>,
    old_tables: &'a Tables,
    tables: Tables,
    old_records: &'a RecordTables,
    records: RecordTables,
    views: Views,
    /// The names whose alias endpoints are resolved to addresses.
    resolved: &'a HashSet<DnsName>,
    /// Cache of results by pool, policy and TTLs. A configuration may have very many names, but few such combinations.
    answered: HashMap<DecisionKey<'a>, Answered>,
    known_tables: KnownTables,
}

/// Cache key of a name's decisions: the group of its main pool, its entries, and its normal and minimum TTL.
type DecisionKey<'a> = (Group<'a>, &'a [PoolEntry], (u32, u32));

fn ttl_of(name: &SteeredName, answer_source: &AnswerSource) -> u32 {
    if answer_source.view.is_unsettled { name.ttl_min() } else { name.ttl }
}

/// The compiled data of a steered name.
#[derive(Clone)]
enum Answered {
    /// The index of the class map, the decision table and the encoded answers of the only pool.
    Pool(Option<u16>, TableAndBodies),
    Pools(Arc<CompiledPools>),
}

impl<'a> Build<'a> {
    fn new(
        cache: &'a DeclaredNames,
        state: &'a State,
        geoip: &'a Arc<PlaceTable>,
        regions: &'a [RegionId],
        maps: &'a Maps,
        index: &'a NameIndex,
    ) -> Self {
        Self {
            state,
            regions: regions.iter().zip(0..).collect(),
            maps,
            geoip,
            continents: OnceCell::new(),
            old_tables: &cache.tables,
            tables: Tables::new(),
            old_records: &cache.records,
            records: RecordTables::new(),
            views: Views::default(),
            resolved: &index.resolved,
            answered: HashMap::new(),
            known_tables: KnownTables::default(),
        }
    }

    fn entry(&mut self, Entry { name, records }: &'a Entry) -> Result<Steered, CompileError> {
        let mut key = Steered::key_of(name.name.wire());
        let answered = match records {
            None => self.addresses(name),
            Some((rtype, data)) => {
                // Give these records a separate statistics key, so that only address queries count as demand.
                key ^= u64::from(*rtype);
                let records = RegionRecordSet { rtype: *rtype, data };
                self.answered(name, |build, source, classes| {
                    build.records(name, records, source, classes)
                })
            }
        };
        Ok(match answered.map_err(|error| CompileError::Table(name.name.clone(), error))? {
            Answered::Pool(map, (table, bodies)) => {
                Steered { map, table, bodies, key, signed: None }
            }
            Answered::Pools(pools) => pools.steered(
                self.state,
                name,
                key,
                self.continents.get_or_init(|| Continents::new(self.geoip)),
            ),
        })
    }

    fn addresses(&mut self, name: &'a SteeredName) -> Result<Answered, TableError> {
        let group = Group::new(name, self.resolved.contains(&name.name));
        // A shifted name has its own shares.
        let split = self.state.shifts.contains_key(&name.name).then_some((&name.name, 0));
        let decision_key =
            (Group { split, ..group }, name.pools.as_slice(), (name.ttl, name.ttl_min()));
        if let Some(known) = self.answered.get(&decision_key) {
            return Ok(known.clone());
        }
        let answered = self.answered(name, |build, source, classes| {
            build.get_or_build_table(name, source, classes)
        })?;
        Ok(self.answered.entry(decision_key).or_insert(answered).clone())
    }

    /// Combines the tables that `table` returns for the pools of a name.
    fn answered(
        &mut self,
        name: &SteeredName,
        table: impl Fn(&mut Self, AnswerSource, &Classes) -> Result<TableAndBodies, TableError>,
    ) -> Result<Answered, TableError> {
        let mut groups = Vec::new();
        for (at, group) in Group::all_of(name, self.resolved.contains(&name.name)).enumerate() {
            crate::compile::cost::begin_answers(group.pool, group.policy);
            let mut lineup =
                group.lineup_with(self.state, &mut self.views).ok_or(TableError::EmptyRow)?;
            let is_alone = name.pools.is_empty()
                && lineup.ipv4_fallback.is_none()
                && lineup.detours.is_empty();
            let detours =
                std::mem::take(&mut lineup.detours).into_iter().map(|(from, it)| (Some(from), it));
            for (continent, lineup) in detours.chain([(None, lineup)]) {
                let mut pools = Vec::new();
                for pool in lineup.contenders() {
                    let classes = self.classes(name, &pool.source.view.pool.id);
                    let output = table(self, pool.source.clone(), &classes)?;
                    if is_alone {
                        return Ok(Answered::Pool(classes.map(), output));
                    }
                    pools.push(CompiledPool::new(pool, &classes, output));
                }
                groups.push(((at, continent), pools));
            }
        }
        Ok(Answered::Pools(Arc::new(CompiledPools::new(name, groups)?)))
    }

    /// Builds or reuses the decision table for a name's per-region records of one type.
    fn records(
        &mut self,
        name: &Arc<SteeredName>,
        records: RegionRecordSet<'_>,
        answer_source: AnswerSource,
        classes: &Classes,
    ) -> Result<TableAndBodies, TableError> {
        let table_key = (name.name.clone(), records.rtype, answer_source.view.pool.id.clone());
        let fits = |(declared, cached): &&(Arc<SteeredName>, BuiltTable)| {
            cached.answer_source == answer_source
                && cached.classes.is_equivalent(classes)
                && *declared == *name
        };
        let decided = match self.old_records.get(&table_key).filter(fits) {
            Some((_, old)) => old.output.clone(),
            None => {
                let ttl = ttl_of(name, &answer_source);
                let index = |id: &RegionId| self.regions.get(id).copied().unwrap_or(0);
                let known = &mut self.known_tables;
                decisions::table(&answer_source, ttl, classes, index, known, Some(records))?
            }
        };
        let built = BuiltTable { answer_source, classes: classes.clone(), output: decided.clone() };
        self.records.insert(table_key, (Arc::clone(name), built));
        Ok(decided)
    }

    /// Returns the client classes of one of a name's pools.
    fn classes(&self, name: &SteeredName, id: &PoolId) -> Classes {
        crate::compile::cost::begin_answers(id, name.policy.as_ref());
        let one_class =
            || Classes::Listed { map: None, classes: Arc::clone(&ONE_CLASS), ranker: None };
        self.maps.classes_for(id, name.policy.as_ref()).cloned().unwrap_or_else(one_class)
    }

    /// Returns the decision table of an answer source. Reuses a table from the current or the previous compilation if
    /// it is still valid, and otherwise builds a new table.
    fn get_or_build_table(
        &mut self,
        name: &SteeredName,
        answer_source: AnswerSource,
        classes: &Classes,
    ) -> Result<TableAndBodies, TableError> {
        let ttl = ttl_of(name, &answer_source);
        let is_resolved = self.resolved.contains(&name.name);
        let key = (answer_source.view.pool.id.clone(), name.policy.clone(), ttl, is_resolved);
        let mut built = self.tables.get(&key).into_iter().flatten();
        if let Some(known) = built.find(|it| it.answer_source == answer_source) {
            return Ok(known.output.clone());
        }
        let fits = |cached: &&BuiltTable| {
            cached.answer_source == answer_source && cached.classes.is_equivalent(classes)
        };
        let decided = match self.old_tables.get(&key).into_iter().flatten().find(fits) {
            Some(old) => old.output.clone(),
            None => {
                let index = |id: &RegionId| self.regions.get(id).copied().unwrap_or(0);
                let known = &mut self.known_tables;
                let (table, bodies) =
                    decisions::table(&answer_source, ttl, classes, index, known, None)?;
                (table, with_destinations(bodies, &answer_source, index))
            }
        };
        let built = BuiltTable { answer_source, classes: classes.clone(), output: decided.clone() };
        self.tables.entry(key).or_default().push(built);
        Ok(decided)
    }
}
