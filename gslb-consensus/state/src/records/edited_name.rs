//! The dynamic records of one name while an update edits them.
//!
//! The records are unpacked for the update. The state stores them packed, where each edit would copy all records of the
//! name.

use super::RecordRules;
use gslb_model::record::rtype;
use gslb_model::zone::{Records, RecordsBuilder};
use gslb_model::{DnsName, RecordRef};
use std::collections::BTreeMap;

/// Size of a record in an answer excluding its RDATA, in bytes.
const RECORD_HEAD: usize = 12;

pub(super) struct EditedName {
    /// The RRsets by type. None of them is empty.
    rrsets: BTreeMap<u16, Rrset>,
    rules: RecordRules,
}

#[derive(Default)]
struct Rrset {
    ttl: u32,
    /// The RDATA of each record, keyed by the form in which it is compared.
    rdatas: BTreeMap<Vec<u8>, Vec<u8>>,
    answer_bytes: usize,
}

impl EditedName {
    pub(super) fn unpack(records: Option<&Records>, rules: RecordRules) -> Self {
        let mut name = Self { rrsets: BTreeMap::new(), rules };
        for record in records.into_iter().flat_map(Records::iter) {
            name.add(record);
        }
        name
    }

    pub(super) fn pack(&self, name: &DnsName) -> Result<Records, &'static str> {
        let (mut builder, owner) = (RecordsBuilder::default(), name.wire());
        for (rtype, set) in &self.rrsets {
            for rdata in set.rdatas.values() {
                builder.push(RecordRef { owner, rtype: *rtype, ttl: set.ttl, rdata })?;
            }
        }
        Ok(builder.finish())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.rrsets.is_empty()
    }

    /// Returns whether adding a record of this type would make a CNAME coexist with other records.
    pub(super) fn conflicts_with(&self, rtype: u16) -> bool {
        if rtype == rtype::CNAME {
            self.rrsets.keys().any(|known| *known != rtype::CNAME)
        } else {
            self.rrsets.contains_key(&rtype::CNAME)
        }
    }

    /// Adds a record and returns the size of its RRset in an answer, in bytes.
    ///
    /// A second CNAME replaces the first, and the whole RRset gets the TTL of the record (RFC 2181 5.2). A
    /// duplicate replaces the letter case of the existing record.
    pub(super) fn add(&mut self, record: RecordRef<'_>) -> usize {
        let set = self.rrsets.entry(record.rtype).or_default();
        if record.rtype == rtype::CNAME {
            *set = Rrset::default();
        }
        set.ttl = record.ttl;
        let key = self.rules.comparable(record.rtype, record.rdata).into_owned();
        if set.rdatas.insert(key, record.rdata.to_vec()).is_none() {
            set.answer_bytes += RECORD_HEAD + record.rdata.len();
        }
        set.answer_bytes
    }

    /// Removes the records with this type and data, and returns whether there were any. `None` matches all.
    pub(super) fn remove(&mut self, rtype: Option<u16>, data: Option<&[u8]>) -> bool {
        let types =
            rtype.map_or_else(|| self.rrsets.keys().copied().collect(), |rtype| vec![rtype]);
        let mut is_removed = false;
        for rtype in types {
            is_removed |= match data {
                Some(data) => self.remove_record(rtype, data),
                None => self.rrsets.remove(&rtype).is_some(),
            };
        }
        is_removed
    }

    fn remove_record(&mut self, rtype: u16, data: &[u8]) -> bool {
        let Some(set) = self.rrsets.get_mut(&rtype) else { return false };
        if set.rdatas.remove(&*self.rules.comparable(rtype, data)).is_none() {
            return false;
        }
        set.answer_bytes -= RECORD_HEAD + data.len();
        if set.rdatas.is_empty() {
            self.rrsets.remove(&rtype);
        }
        true
    }
}
