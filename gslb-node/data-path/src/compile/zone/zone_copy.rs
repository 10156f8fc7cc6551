//! A zone as it is transferred to secondary servers, with steered names as plain records and with signatures if the
//! zone is signed.

use super::build::{ZoneError, text};
use super::inputs::ZoneInputs;
use super::tree::Tree;
use crate::compile::dnssec::denials::{ADDRESSES, Denials};
use crate::compile::dnssec::signing::{Signer, Signing, ZoneKey};
use crate::wire::code::rtype;
use gslb_model::zone::{Records, RecordsBuilder};
use gslb_model::{Record, RecordRef, Zone};
use gslb_state::records::ServedZone;
use std::collections::{BTreeMap, BTreeSet};

/// The key in `parts` for all records that are not signatures.
const DATA: u16 = 0;

#[derive(Debug, PartialEq, Eq)]
pub struct ZoneCopy {
    pub soa: Record,
    pub serial: u32,
    /// All records except the SOA. Signatures are grouped by covered type, because each has the TTL of the RRset that
    /// it covers (RFC 4034 3).
    parts: BTreeMap<u16, Records>,
}

impl ZoneCopy {
    /// Builds the copy of a zone. `steered` holds the records of its steered names. If `dnames_hide_names` is set,
    /// the names below a DNAME record are not signed.
    pub fn new(
        zone: &Zone,
        serial: u32,
        steered: &Records,
        key: Option<&ZoneKey>,
        dnames_hide_names: bool,
    ) -> Result<Self, ZoneError> {
        let apex = zone.name.wire();
        // `zone` already includes its dynamic records, so pass an empty set.
        let (config, dynamic) = Default::default();
        let served = ServedZone::new(&config, zone, &dynamic);
        let mut inputs =
            ZoneInputs::new(served, Some(serial), key.map_or(Signing::Unsigned, Signing::Signed));
        inputs.dnames_hide_names = dnames_hide_names;
        let (Some(soa), Some(rdata)) = (zone.soa(), inputs.soa.clone()) else {
            return Err(ZoneError::NoSoa(text(apex)));
        };
        let soa = Record { owner: zone.name.clone(), rtype: rtype::SOA, ttl: soa.ttl, rdata };
        let owners: BTreeSet<&[u8]> = steered.iter().map(|record| record.owner).collect();
        let is_replaced = |record: &RecordRef<'_>| {
            ADDRESSES.contains(&record.rtype) && owners.contains(record.owner)
        };
        let own = zone.records.iter().filter(|record| !is_replaced(record));
        let source = inputs.source(own.chain(steered.iter()), Vec::new());
        let mut parts = Parts::default();
        for record in source.records.iter().filter(|record| record.rtype != rtype::SOA) {
            parts.add(DATA, *record)?;
        }
        if let Some(key) = key {
            parts.sign(&Tree::new(&source, &[])?, Signer { apex, key })?;
        }
        let parts: BTreeMap<_, _> =
            parts.0.into_iter().map(|(part, records)| (part, records.finish())).collect();
        Ok(Self { soa, serial, parts })
    }

    /// Returns all records except the SOA record.
    pub fn records(&self) -> impl Iterator<Item = RecordRef<'_>> {
        self.parts.values().flat_map(Records::iter)
    }

    /// Returns the records of this copy that `other` does not have.
    pub fn missing_in<'c>(&'c self, other: &'c Self) -> Vec<RecordRef<'c>> {
        let mut missing = Vec::new();
        for (part, records) in &self.parts {
            match other.parts.get(part) {
                Some(others) => missing.extend(records.missing_in(others)),
                None => missing.extend(records.iter()),
            }
        }
        missing
    }

    pub fn bytes(&self) -> usize {
        self.parts.values().map(|records| records.packed().len()).sum()
    }
}

#[derive(Default)]
struct Parts(BTreeMap<u16, RecordsBuilder>);

impl Parts {
    fn add(&mut self, part: u16, record: RecordRef<'_>) -> Result<(), ZoneError> {
        self.0.entry(part).or_default().push(record).map_err(|_| ZoneError::Full)
    }

    /// Adds the signatures and denial records that a signed zone requires (RFC 4035 2).
    fn sign(&mut self, tree: &Tree<'_>, signer: Signer<'_>) -> Result<(), ZoneError> {
        for node in tree.nodes.iter().filter(|node| !node.occluded) {
            for set in tree.rrsets(node).filter(|set| !node.is_cut || set.rtype() == rtype::DS) {
                let covered =
                    RecordRef { owner: node.owner, rtype: set.rtype(), ttl: set.ttl(), rdata: &[] };
                let signatures = signer.sign(node.owner, set.rtype(), set.ttl(), &set.rdatas())?;
                self.add_signatures(covered, &signatures)?;
            }
        }
        let (_, ttl) = tree.soa()?;
        let denials = Denials::new(tree, &signer, ttl, None)?;
        for denial in (0..).map_while(|at| denials.get(at)) {
            let record = RecordRef {
                owner: &denial.owner,
                rtype: denials.rtype(),
                ttl,
                rdata: &denial.rdata,
            };
            self.add(DATA, record)?;
            self.add_signatures(record, &denial.signatures)?;
        }
        Ok(())
    }

    fn add_signatures(
        &mut self,
        covered: RecordRef<'_>,
        rdatas: &[Vec<u8>],
    ) -> Result<(), ZoneError> {
        let signature = |rdata| RecordRef { rtype: rtype::RRSIG, rdata, ..covered };
        rdatas.iter().try_for_each(|rdata| self.add(covered.rtype, signature(rdata)))
    }
}
