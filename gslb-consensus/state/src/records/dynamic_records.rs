//! Storage of dynamic records by zone and name.

use super::PointerIndex;
use crate::SharedMap;
use gslb_model::DnsName;
use gslb_model::zone::Records;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::Arc;

/// The apex of a zone and an owner name in that zone.
type Key = (DnsName, DnsName);

/// All dynamic records. Neither an update nor a clone visits every record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DynamicRecords {
    by_name: SharedMap<Key, Arc<Records>>,
    pointers: PointerIndex,
    records: usize,
    bytes: usize,
}

impl DynamicRecords {
    pub fn record_count(&self) -> usize {
        self.records
    }

    /// Returns the total packed size of the records, in bytes.
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    pub fn pointers(&self) -> &PointerIndex {
        &self.pointers
    }

    /// Returns a zone's dynamic records at and below `name`, in canonical order.
    pub fn at_and_below(
        &self,
        zone: &DnsName,
        name: &DnsName,
    ) -> impl Iterator<Item = (&DnsName, &Arc<Records>)> + use<'_> {
        let (first, (zone, name)) = ((zone.clone(), name.clone()), (zone.clone(), name.clone()));
        let rest = self.by_name.skipping(move |key| *key < first);
        let within = rest.take_while(move |((apex, own), _)| *apex == zone && own.is_in(&name));
        within.map(|((_, name), records)| (name, records))
    }

    /// Counts the names that [`Self::at_and_below`] returns, without visiting them.
    pub(crate) fn count_at_and_below(&self, zone: &DnsName, name: &DnsName) -> usize {
        let is_before = |(apex, own): &Key| (apex, own) < (zone, name);
        let is_within = |(apex, own): &Key| apex == zone && own.is_in(name);
        self.count_before(|key| is_before(key) || is_within(key)) - self.count_before(is_before)
    }

    pub(crate) fn insert(&mut self, key: Key, records: Arc<Records>) {
        if let Some(replaced) = self.by_name.insert(key.clone(), Arc::clone(&records)) {
            self.forget(&key, &replaced);
        }

        let (zone, name) = &key;
        self.pointers.insert(zone, name, &records);
        self.records += records.len();
        self.bytes += records.packed().len();
    }

    pub(crate) fn remove(&mut self, key: &Key) {
        if let Some(removed) = self.by_name.remove(key) {
            self.forget(key, &removed);
        }
    }

    fn forget(&mut self, (zone, name): &Key, gone: &Records) {
        self.pointers.remove(zone, name, gone);
        self.records -= gone.len();
        self.bytes -= gone.packed().len();
    }
}

impl Deref for DynamicRecords {
    type Target = SharedMap<Key, Arc<Records>>;

    fn deref(&self) -> &Self::Target {
        &self.by_name
    }
}

impl Serialize for DynamicRecords {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_name.serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for DynamicRecords {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let mut all = Self::default();
        for (key, records) in BTreeMap::<Key, Arc<Records>>::deserialize(deserializer)? {
            all.insert(key, records);
        }
        Ok(all)
    }
}
