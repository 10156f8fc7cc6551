//! The NSEC or NSEC3 records of a zone, in their order.
//!
//! A record names the next one, so it is laid out again when that comes or goes. One of the base that is not retired
//! therefore still covers what it did, and what a retired one covered is covered by one of the later ones.

use crate::compile::BodyId;
use crate::compile::dnssec::name_hash::{NameHash, name_hash};
use crate::wire::name::{SORT_KEY, sort_key};
use gslb_state::SharedMap;
use std::sync::Arc;

/// The records that prove what does not exist in a zone; none: it is not signed.
#[derive(Clone, Debug, Default)]
pub struct DenialOrder {
    base: Arc<Base>,
    /// The places in the base of those that were replaced, or are gone.
    retired: SharedMap<usize, ()>,
    /// Those that were laid out later, by key.
    later: SharedMap<Arc<[u8]>, Later>,
}

/// Those that were laid out when all names were.
#[derive(Debug, Default)]
struct Base {
    ids: Box<[BodyId]>,
    names: Packed,
    /// They compare byte by byte as the names do in canonical order.
    keys: Packed,
    /// The hashes of the names, if these are hidden; then there are no keys.
    hashes: Box<[NameHash]>,
}

#[derive(Clone, Debug)]
struct Later {
    name: Arc<[u8]>,
    id: BodyId,
}

/// Strings of bytes, one behind the other.
#[derive(Debug, Default)]
struct Packed {
    /// Where each begins and ends.
    places: Vec<(u32, u32)>,
    bytes: Vec<u8>,
}

impl Packed {
    fn push(&mut self, one: &[u8]) {
        let begin = self.bytes.len() as u32;
        self.bytes.extend(one);
        self.places.push((begin, self.bytes.len() as u32));
    }

    #[inline]
    fn at(&self, (begin, end): &(u32, u32)) -> &[u8] {
        self.bytes.get(*begin as usize..*end as usize).unwrap_or_default()
    }
}

impl DenialOrder {
    /// Those of these names, which are in the order of their hashes, or without any in canonical order.
    pub fn new(denials: &[(&[u8], BodyId)], hashes: &[NameHash]) -> Self {
        let ids = denials.iter().map(|(_, id)| *id).collect();
        let mut base = Base { ids, hashes: hashes.into(), ..Base::default() };
        let mut key = [0; SORT_KEY];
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

    /// Whether the names are hidden by their hashes.
    pub(super) fn is_hashed(&self) -> bool {
        !self.base.hashes.is_empty()
    }

    /// That of the last name, in the order of the records, that does not come behind this one.
    pub(super) fn covering(&self, asked: &[u8]) -> Option<BodyId> {
        self.with_key(asked, |key| {
            let at = self.base.before(self.base.count(|of| of <= key))?;
            if self.is_retired(at) {
                return self.last_later(|of| of <= key).map(|later| later.id);
            }
            self.base.ids.get(at).copied()
        })
    }

    /// The last name before this one; before the first one, the last of all.
    pub(in crate::compile) fn previous(&self, name: &[u8]) -> Option<&[u8]> {
        self.with_key(name, |key| {
            let at = self.base.before(self.base.count(|of| of < key))?;
            if self.is_retired(at) {
                return self.last_later(|of| of < key).map(|later| &*later.name);
            }
            self.base.name(at)
        })
    }

    /// Two names at most, of which one is the first behind this one; behind the last one, the first of all.
    pub(in crate::compile) fn following(&self, name: &[u8]) -> [Option<&[u8]>; 2] {
        self.with_key(name, |key| {
            let behind = self.base.count(|of| of <= key);
            let at =
                (behind..self.base.ids.len()).chain(0..behind).find(|at| !self.is_retired(*at));
            let later = self.later.skipping(|of| **of <= *key).chain(self.later.iter()).next();
            [at.and_then(|at| self.base.name(at)), later.map(|(_, later)| &*later.name)]
        })
    }

    /// Takes the record of a name out, if it has one.
    pub(in crate::compile) fn remove(&mut self, name: &[u8]) {
        let key = self.with_key(name, <[u8]>::to_vec);
        let at = self.base.count(|of| of < key.as_slice());
        if self.base.name(at) == Some(name) {
            self.retired.insert(at, ());
        }
        self.later.remove(key.as_slice());
    }

    /// Adds the record of a name that has none.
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
            key = [0; SORT_KEY];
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
    /// How many have a key that `is_before`.
    #[inline]
    fn count(&self, is_before: impl Fn(&[u8]) -> bool) -> usize {
        if self.hashes.is_empty() {
            return self.keys.places.partition_point(|place| is_before(self.keys.at(place)));
        }
        self.hashes.partition_point(|hash| is_before(hash))
    }

    /// The place before another; the records form a ring.
    #[inline]
    fn before(&self, at: usize) -> Option<usize> {
        at.checked_sub(1).or(self.ids.len().checked_sub(1))
    }

    fn name(&self, at: usize) -> Option<&[u8]> {
        Some(self.names.at(self.names.places.get(at)?))
    }
}
