//! The NSEC or NSEC3 records of a zone, in chain order.
//!
//! The *base* records come from the last full compilation. Each record contains the next name of the chain. When that
//! next name changes, the base record is marked as *retired* and a new record is encoded. A base record that is not
//! retired therefore still covers its original range of names. Newer records cover the ranges of the retired records.

use crate::compile::BodyId;
use crate::compile::dnssec::name_hash::{NameHash, name_hash};
use crate::wire::name::{SORT_KEY_LENGTH, sort_key};
use gslb_state::SharedMap;
use std::sync::Arc;

/// The ordered NSEC or NSEC3 records of a zone. Empty if the zone is unsigned.
#[derive(Clone, Debug, Default)]
pub struct DenialOrder {
    base: Arc<Base>,
    /// Indexes of the base records that were replaced or removed.
    retired: SharedMap<usize, ()>,
    /// The records added since the last full compilation, by sort key.
    later: SharedMap<Arc<[u8]>, Later>,
}

/// The denial records from the last full compilation.
#[derive(Debug, Default)]
struct Base {
    ids: Box<[BodyId]>,
    names: Packed,
    /// Sort keys whose byte order equals the canonical order of the names.
    keys: Packed,
    /// The NSEC3 hashes of the names. An NSEC3 zone has these instead of `keys`.
    hashes: Box<[NameHash]>,
}

#[derive(Clone, Debug)]
struct Later {
    name: Arc<[u8]>,
    id: BodyId,
}

/// Byte strings stored contiguously in one buffer.
#[derive(Debug, Default)]
struct Packed {
    /// The start and end offset of each string.
    ranges: Vec<(u32, u32)>,
    bytes: Vec<u8>,
}

impl Packed {
    fn push(&mut self, item: &[u8]) {
        let begin = self.bytes.len() as u32;
        self.bytes.extend(item);
        self.ranges.push((begin, self.bytes.len() as u32));
    }

    #[inline]
    fn at(&self, (begin, end): &(u32, u32)) -> &[u8] {
        self.bytes.get(*begin as usize..*end as usize).unwrap_or_default()
    }
}

impl DenialOrder {
    /// Creates the order from names and their encoded records. They must be sorted by `hashes`, or canonically if
    /// `hashes` is empty.
    pub fn new(denials: &[(&[u8], BodyId)], hashes: &[NameHash]) -> Self {
        let ids = denials.iter().map(|(_, id)| *id).collect();
        let mut base = Base { ids, hashes: hashes.into(), ..Base::default() };
        let mut key = [0; SORT_KEY_LENGTH];
        for (name, _) in denials {
            base.names.push(name);
            if hashes.is_empty() {
                base.keys.push(sort_key(name, &mut key));
            }
        }
        Self { base: Arc::new(base), ..Self::default() }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.base.ids.is_empty()
    }

    /// Returns whether the zone uses NSEC3.
    pub(super) fn is_hashed(&self) -> bool {
        !self.base.hashes.is_empty()
    }

    /// Returns the denial record that matches or covers a name.
    pub(super) fn covering(&self, qname: &[u8]) -> Option<BodyId> {
        self.with_key(qname, |key| {
            let at = self.base.before(self.base.count(|other| other <= key))?;
            if self.is_retired(at) {
                return self.last_later(|other| other <= key).map(|later| later.id);
            }
            self.base.ids.get(at).copied()
        })
    }

    /// Returns the name that precedes `name` in the chain. The chain wraps around, so the last name precedes the first.
    pub(in crate::compile) fn previous(&self, name: &[u8]) -> Option<&[u8]> {
        self.with_key(name, |key| {
            let at = self.base.before(self.base.count(|other| other < key))?;
            if self.is_retired(at) {
                return self.last_later(|other| other < key).map(|later| &*later.name);
            }
            self.base.name(at)
        })
    }

    /// Returns two candidates for the name that follows `name` in the NSEC or NSEC3 chain. The first comes from the
    /// last full compilation, and the second from the records added since then. The chain wraps around.
    pub(in crate::compile) fn following(&self, name: &[u8]) -> [Option<&[u8]>; 2] {
        self.with_key(name, |key| {
            let after = self.base.count(|other| other <= key);
            let at = (after..self.base.ids.len()).chain(0..after).find(|at| !self.is_retired(*at));
            let later =
                self.later.skipping(|other| **other <= *key).chain(self.later.iter()).next();
            [at.and_then(|at| self.base.name(at)), later.map(|(_, later)| &*later.name)]
        })
    }

    /// Removes the denial record of a name, if there is one.
    pub(in crate::compile) fn remove(&mut self, name: &[u8]) {
        let key = self.with_key(name, <[u8]>::to_vec);
        let at = self.base.count(|other| other < key.as_slice());
        if self.base.name(at) == Some(name) {
            self.retired.insert(at, ());
        }
        self.later.remove(key.as_slice());
    }

    /// Adds the denial record of a name that does not have one yet.
    pub(in crate::compile) fn insert(&mut self, name: &[u8], id: BodyId) {
        let key = self.with_key(name, |key| Arc::from(key));
        self.later.insert(key, Later { name: name.into(), id });
    }

    #[inline]
    fn with_key<T>(&self, name: &[u8], work: impl FnOnce(&[u8]) -> T) -> T {
        let (hash, mut key);
        work(if self.is_hashed() {
            hash = name_hash(name);
            &hash
        } else {
            key = [0; SORT_KEY_LENGTH];
            sort_key(name, &mut key)
        })
    }

    #[inline]
    fn is_retired(&self, at: usize) -> bool {
        !self.retired.is_empty() && self.retired.get(&at).is_some()
    }

    #[cold]
    fn last_later(&self, is_before: impl Fn(&[u8]) -> bool) -> Option<&Later> {
        let last = self.later.last_where(|key| is_before(key)).or(self.later.last());
        last.map(|(_, later)| later)
    }
}

impl Base {
    /// Returns the number of records whose key satisfies `is_before`.
    #[inline]
    fn count(&self, is_before: impl Fn(&[u8]) -> bool) -> usize {
        if self.hashes.is_empty() {
            return self.keys.ranges.partition_point(|range| is_before(self.keys.at(range)));
        }
        self.hashes.partition_point(|hash| is_before(hash))
    }

    /// Returns the index before `at`, wrapping around to the last record.
    #[inline]
    fn before(&self, at: usize) -> Option<usize> {
        at.checked_sub(1).or(self.ids.len().checked_sub(1))
    }

    fn name(&self, at: usize) -> Option<&[u8]> {
        Some(self.names.at(self.names.ranges.get(at)?))
    }
}
