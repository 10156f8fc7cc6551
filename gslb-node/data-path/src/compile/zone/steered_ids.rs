//! Assigns each steered name its index in [`Published::steered`](crate::compile::Published::steered).
//!
//! ```text
//! | declared names | their records by region | copies of wildcards, each with its records by region |
//! ```
//!
//! The declared names come first, followed by their per-region records, and then by the names that are served as copies
//! of a wildcard. Such copies appear and disappear with dynamic records. A removed copy leaves a gap, so that no other
//! index changes.

use super::build::SteeredSource;
use super::inputs::Inputs;
use crate::compile::names::SteeredId;
use gslb_model::pool::Families;
use gslb_model::{Config, DnsName, PoolId, SteeredName};
use gslb_state::SharedMap;
use std::collections::HashMap;
use std::sync::Arc;

#[derive(Clone, Debug)]
pub(in crate::compile) struct SteeredIds {
    /// The declared names, sorted by name. This is also the order of their IDs.
    declared: Arc<[Entry]>,
    /// The wildcard copies, each with the ID of its wildcard.
    copies: SharedMap<DnsName, (Entry, SteeredId)>,
    /// Number of IDs assigned so far.
    pub(in crate::compile) count: u32,
}

#[derive(Clone, Debug)]
struct Entry {
    name: DnsName,
    kind: Families,
    denies_aaaa: bool,
    id: SteeredId,
    records: Box<[(u16, SteeredId)]>,
}

/// A name that is served with the addresses or per-region records of a steered wildcard. Adding a dynamic record can
/// create intermediate names, which the wildcard no longer matches because they now exist. Each such name becomes a
/// copy of the wildcard.
pub(in crate::compile) struct WildcardCopy<'i> {
    pub(in crate::compile) name: &'i DnsName,
    /// The type of the per-region records, or `None` for addresses.
    pub(in crate::compile) rtype: Option<u16>,
    pub(in crate::compile) id: SteeredId,
    pub(in crate::compile) original: SteeredId,
}

/// Returns the record types (A, AAAA or CNAME) that the names of each pool have.
pub(in crate::compile) fn kinds(config: &Config) -> HashMap<&PoolId, Families> {
    config.pools.iter().map(|(id, pool)| (id, pool.families(None))).collect()
}

/// Returns the record types that the pools of a name have together.
pub(in crate::compile) fn kind_of(
    name: &SteeredName,
    kinds: &HashMap<&PoolId, Families>,
) -> Families {
    name.pool_ids().filter_map(|pool| kinds.get(pool).copied()).sum()
}

impl Entry {
    fn source(&self) -> SteeredSource<'_> {
        let Self { name, kind, denies_aaaa, id, records } = self;
        SteeredSource {
            owner: name.wire(),
            kind: *kind,
            id: *id,
            records,
            denies_aaaa: *denies_aaaa,
        }
    }
}

impl SteeredIds {
    /// Assigns IDs to the declared names.
    pub(in crate::compile) fn new(inputs: &Inputs) -> Self {
        let config = &inputs.config;
        let mut count = config.names.len() as u32;
        let mut records: HashMap<&DnsName, Vec<(u16, SteeredId)>> = HashMap::new();
        for (name, rtype, _) in config.region_records() {
            records.entry(&name.name).or_default().push((rtype, SteeredId(count)));
            count += 1;
        }
        let kinds = kinds(config);
        let declared = config.names.values().zip(0..).map(|(name, id)| {
            let kind =
                inputs.resolved.get(&name.name).copied().unwrap_or_else(|| kind_of(name, &kinds));
            let denies_aaaa = kind.v4 && kind.v6;
            let records = records.remove(&name.name).unwrap_or_default().into();
            Entry { name: name.name.clone(), kind, denies_aaaa, id: SteeredId(id), records }
        });
        let declared = declared.collect();
        Self { declared, copies: SharedMap::default(), count }
    }

    pub(in crate::compile) fn all(&self) -> impl Iterator<Item = (&DnsName, SteeredSource<'_>)> {
        let copies = self.copies.iter().map(|(_, (entry, _))| entry);
        self.declared.iter().chain(copies).map(|entry| (&entry.name, entry.source()))
    }

    pub(in crate::compile) fn get(&self, name: &DnsName) -> Option<SteeredSource<'_>> {
        let copy = || self.copies.get(name).map(|(entry, _)| entry);
        self.declared(name).or_else(copy).map(Entry::source)
    }

    pub(in crate::compile) fn declared_name(&self, id: SteeredId) -> Option<&DnsName> {
        self.declared.get(id.0 as usize).map(|entry| &entry.name)
    }

    fn declared(&self, name: &DnsName) -> Option<&Entry> {
        self.declared.get(self.declared.binary_search_by(|entry| entry.name.cmp(name)).ok()?)
    }

    /// Makes `name` a copy of the declared `wildcard`, or removes the copy if `wildcard` is `None`.
    pub(super) fn set_copy(&mut self, name: &DnsName, wildcard: Option<&DnsName>) {
        let Some(original) = wildcard.and_then(|wildcard| self.declared(wildcard)).cloned() else {
            self.copies.remove(name);
            return;
        };
        if self.copies.get(name).is_some_and(|(_, known)| *known == original.id) {
            return;
        }
        let mut next = || {
            self.count += 1;
            SteeredId(self.count - 1)
        };
        let id = next();
        let records = original.records.iter().map(|(rtype, _)| (*rtype, next())).collect();
        let entry = Entry { name: name.clone(), id, records, ..original };
        self.copies.insert(name.clone(), (entry, original.id));
    }

    pub(in crate::compile) fn copies(&self) -> impl Iterator<Item = WildcardCopy<'_>> {
        self.copies.iter().flat_map(|(name, (entry, wildcard_id))| {
            let original = self
                .declared
                .get(wildcard_id.0 as usize)
                .into_iter()
                .flat_map(|wildcard| &wildcard.records);
            let records =
                entry.records.iter().zip(original).map(move |((rtype, id), (_, original_id))| {
                    WildcardCopy { name, rtype: Some(*rtype), id: *id, original: *original_id }
                });
            std::iter::once(WildcardCopy {
                name,
                rtype: None,
                id: entry.id,
                original: *wildcard_id,
            })
            .chain(records)
        })
    }
}
