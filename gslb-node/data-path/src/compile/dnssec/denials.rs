//! Builds the NSEC (RFC 4034 4) or NSEC3 (RFC 5155) chain of a signed zone. These denial records prove that a name or
//! type does not exist.

use super::name_hash::{self, NameHash, name_hash};
use super::signing::Signer;
use crate::compile::BodyId;
use crate::compile::bodies::Proof;
use crate::compile::names::{Denied, NamesBuilder};
use crate::compile::zone::build::{ZoneError, text};
use crate::compile::zone::tree::{Node, Tree};
use crate::wire::body::{BodyEncoder, Owner, Section};
use crate::wire::code::rtype;
use crate::wire::{header, name};
use gslb_model::pool::Families;
use std::borrow::Cow;
use std::cell::RefCell;
use std::cmp::Ordering;
use std::collections::BTreeSet;

#[derive(Debug)]
pub(in crate::compile) struct Denial<'a> {
    name: &'a [u8],
    /// The owner of the record: the name itself for NSEC, or its hash below the apex for NSEC3.
    pub(in crate::compile) owner: Cow<'a, [u8]>,
    pub(in crate::compile) rdata: Vec<u8>,
    pub(in crate::compile) signatures: Vec<Vec<u8>>,
}

#[derive(Debug)]
pub(in crate::compile) struct Denials<'a> {
    list: Vec<Denial<'a>>,
    /// The NSEC3 hashes of the names, in the order of `list`. `None` if the zone uses NSEC.
    hashes: Option<Vec<NameHash>>,
    pub(in crate::compile) ttl: u32,
    /// Indexes of the denial records that were added to answers.
    used: RefCell<Vec<usize>>,
}

/// A name and its record types.
type NameTypes<'a> = (&'a [u8], Vec<u16>);

impl<'a> Denials<'a> {
    /// Builds and signs the NSEC or NSEC3 records of a zone. `ttl` is the zone's negative caching TTL (RFC 9077). If
    /// `requested` is set, builds only the records that match or cover the names in it.
    pub(in crate::compile) fn new(
        tree: &Tree<'a>,
        signer: &Signer<'_>,
        ttl: u32,
        requested: Option<&BTreeSet<&[u8]>>,
    ) -> Result<Self, ZoneError> {
        let is_hashed = signer.key.uses_nsec3;
        let types = |node: &Node<'a>| Some((node.owner, types(tree, node, is_hashed)?));
        let names: Vec<NameTypes<'a>> = tree.nodes.iter().filter_map(types).collect();
        if is_hashed {
            return Self::by_hash(names, signer, ttl, requested);
        }
        let cover = |name: &[u8]| {
            let is_before = |(owner, _): &NameTypes<'_>| name::canonical_cmp(owner, name).is_le();
            names.partition_point(is_before).checked_sub(1)
        };
        let mut list = Vec::with_capacity(names.len());
        for (at, (name, types)) in needed(&names, requested, cover) {
            let next = names.get(at + 1).map_or(tree.apex, |(next, _)| *next);
            let rdata = [next, &bitmap(types)].concat();
            let signatures = signer.sign(name, rtype::NSEC, ttl, &[&rdata])?;
            list.push(Denial { name, owner: Cow::Borrowed(*name), rdata, signatures });
        }
        Ok(Self { list, hashes: None, ttl, used: RefCell::default() })
    }

    fn by_hash(
        names: Vec<NameTypes<'a>>,
        signer: &Signer<'_>,
        ttl: u32,
        requested: Option<&BTreeSet<&[u8]>>,
    ) -> Result<Self, ZoneError> {
        let mut names: Vec<_> =
            names.into_iter().map(|entry| (name_hash(entry.0), entry)).collect();
        names.sort_unstable();
        let all: Vec<NameHash> = names.iter().map(|(hash, _)| *hash).collect();
        let cover = |name: &[u8]| covering(&all, &name_hash(name));
        let (mut list, mut hashes) = (Vec::with_capacity(names.len()), Vec::new());
        for (at, (hash, (name, types))) in needed(&names, requested, cover) {
            let next = all.get(at + 1).or(all.first()).unwrap_or(hash);
            let rdata = [name_hash::rdata_prefix(next), bitmap(types)].concat();
            let owner = name_hash::owner(hash, signer.apex);
            let signatures = signer.sign(&owner, rtype::NSEC3, ttl, &[&rdata])?;
            list.push(Denial { name, owner: Cow::Owned(owner), rdata, signatures });
            hashes.push(*hash);
        }
        Ok(Self { list, hashes: Some(hashes), ttl, used: RefCell::default() })
    }

    /// Returns the sorted NSEC3 hashes of the names, or an empty slice if the zone uses NSEC.
    pub(in crate::compile) fn hashes(&self) -> &[NameHash] {
        self.hashes.as_deref().unwrap_or_default()
    }

    /// Returns the names whose denial records were added to answers since the last call.
    pub(in crate::compile) fn take_used(&self) -> Vec<&'a [u8]> {
        self.used.take().into_iter().filter_map(|at| Some(self.list.get(at)?.name)).collect()
    }

    pub(in crate::compile) fn rtype(&self) -> u16 {
        if self.hashes.is_some() { rtype::NSEC3 } else { rtype::NSEC }
    }

    /// Returns the denial record of an existing name.
    pub(in crate::compile) fn own(&self, name: &[u8]) -> Option<&Denial<'a>> {
        let at = match &self.hashes {
            Some(hashes) => hashes.binary_search(&name_hash(name)).ok(),
            None => self.covering(name),
        };
        self.list.get(at?)
    }

    /// Returns the indexes of the denial records for `qname`. They prove either that the name does not exist, or that
    /// it has only the listed record types.
    pub(in crate::compile) fn proving(&self, qname: &[u8]) -> Vec<usize> {
        let Some(hashes) = &self.hashes else { return self.covering(qname).into_iter().collect() };
        let qname = qname.to_ascii_lowercase();
        let mut below = None;
        for name in name::ancestry(&qname) {
            if let Ok(own) = hashes.binary_search(&name_hash(name)) {
                // Prove that the closest encloser exists and that the next closer name does not.
                let missing = below.and_then(|below| covering(hashes, &name_hash(below)));
                return missing.into_iter().chain([own]).collect();
            }
            below = Some(name);
        }
        Vec::new()
    }

    /// Returns the index of the NSEC record that matches or covers a name.
    fn covering(&self, qname: &[u8]) -> Option<usize> {
        let is_before =
            |denial: &Denial<'_>| name::canonical_cmp(&denial.owner, qname) != Ordering::Greater;
        self.list.partition_point(is_before).checked_sub(1)
    }

    /// Returns the NSEC or NSEC3 RDATA of a steered name, with the `denied` types removed from the type bitmap. It is
    /// used while the name has no records to serve.
    pub(in crate::compile) fn without_types<'n>(
        &self,
        tree: &Tree<'n>,
        node: &Node<'n>,
        denied: Denied,
    ) -> Vec<u8> {
        let own = self.own(node.owner);
        let is_hashed = self.hashes.is_some();
        let next = own.map_or(&[][..], |denial| {
            let length = if is_hashed {
                name_hash::rdata_prefix(&NameHash::default()).len()
            } else {
                name::length_at_start(&denial.rdata).map_or(0, |(length, _)| length)
            };
            denial.rdata.get(..length).unwrap_or_default()
        });
        let mut types = types(tree, node, is_hashed).unwrap_or_default();
        let by_region = tree.steered(node).map_or(&[][..], |steered| steered.records);
        types.retain(|rtype| {
            if denied == Denied::Aaaa {
                return *rtype != rtype::AAAA;
            }
            let is_steered = [rtype::A, rtype::AAAA, rtype::CNAME].contains(rtype);
            !is_steered && by_region.iter().all(|(regional_type, _)| regional_type != rtype)
        });
        if types == [rtype::RRSIG] {
            types.clear();
        }
        [next, &bitmap(&types)].concat()
    }

    pub(in crate::compile) fn get(&self, at: usize) -> Option<&Denial<'a>> {
        self.used.borrow_mut().push(at);
        self.list.get(at)
    }

    /// Encodes the denial record of each name for which `is_due` returns `true`. Each record is stored as the answer to
    /// an NSEC or NSEC3 query.
    pub(in crate::compile) fn encode(
        &self,
        apex: &[u8],
        is_due: impl Fn(&[u8]) -> bool,
        builder: &mut NamesBuilder,
    ) -> Result<Vec<(&'a [u8], BodyId)>, ZoneError> {
        let body = |denial: &Denial<'_>, signatures: &[Vec<u8>]| {
            let (mut encoder, owner) = (BodyEncoder::new(apex), Owner::Name(&denial.owner));
            encoder.record(Section::Answer, owner, self.rtype(), self.ttl, &denial.rdata);
            for signature in signatures {
                encoder.record(Section::Answer, owner, rtype::RRSIG, self.ttl, signature);
            }
            encoder.finish(header::AA, 0).ok_or_else(|| ZoneError::TooLarge(text(&denial.owner)))
        };
        let mut encoded = Vec::with_capacity(self.list.len());
        for denial in self.list.iter().filter(|denial| is_due(denial.name)) {
            let signed = body(denial, &denial.signatures)?;
            encoded.push((
                denial.name,
                builder.bodies.add_signed(&body(denial, &[])?, &signed, Proof::NotNeeded)?,
            ));
        }
        Ok(encoded)
    }
}

/// Returns the entries of `all` that cover the requested names, with their indexes. `cover` maps a name to the index of
/// its entry. Returns all entries if `requested` is `None`.
fn needed<'l, T>(
    all: &'l [T],
    requested: Option<&BTreeSet<&[u8]>>,
    cover: impl Fn(&[u8]) -> Option<usize>,
) -> Vec<(usize, &'l T)> {
    let indexes: Option<BTreeSet<usize>> =
        requested.map(|requested| requested.iter().filter_map(|name| cover(name)).collect());
    all.iter()
        .enumerate()
        .filter(|(at, _)| indexes.as_ref().is_none_or(|indexes| indexes.contains(at)))
        .collect()
}

/// Returns the index of the NSEC3 hash that matches or covers `target`. The last hash also covers everything before the
/// first.
pub(in crate::compile) fn covering(hashes: &[NameHash], target: &NameHash) -> Option<usize> {
    let after = hashes.partition_point(|hash| hash <= target);
    after.checked_sub(1).or(hashes.len().checked_sub(1))
}

/// Returns the types for the type bitmap of a name, or `None` if the name gets no denial record.
fn types<'a>(tree: &Tree<'a>, node: &Node<'a>, is_hashed: bool) -> Option<Vec<u16>> {
    if node.occluded && !node.is_child {
        return None;
    }
    let own = tree.rrsets(node).map(|rrset| rrset.rtype());
    let steered = tree.steered(node);
    let is_delegation = node.is_cut || node.is_child;
    let mut types: Vec<u16> = match steered {
        _ if is_delegation => own.filter(|rtype| *rtype == rtype::DS).chain([rtype::NS]).collect(),
        Some(steered) if steered.kind.alias => vec![rtype::CNAME],
        Some(steered) => {
            let by_region = steered.records.iter().map(|(rtype, _)| *rtype);
            let own = own.filter(|rtype| !ADDRESSES.contains(rtype));
            own.chain(address_types(steered.kind)).chain(by_region).collect()
        }
        None => own.collect(),
    };
    if types.is_empty() && steered.is_none() {
        // An empty non-terminal gets an NSEC3 record, but no NSEC record (RFC 5155 7.1).
        return is_hashed.then_some(types);
    }
    // An NSEC record and its RRSIG are at the name itself, so they appear in the bitmap. An NSEC3 record has a
    // different owner.
    if !is_hashed {
        types.extend([rtype::RRSIG, rtype::NSEC]);
    } else if !is_delegation || types.contains(&rtype::DS) {
        types.push(rtype::RRSIG);
    }
    types.sort_unstable();
    Some(types)
}

pub(in crate::compile) const ADDRESSES: [u16; 2] = [rtype::A, rtype::AAAA];

/// Returns the address record types that a steered name serves.
pub(in crate::compile) fn address_types(kind: Families) -> impl Iterator<Item = u16> {
    let types = [kind.v4, kind.v6].into_iter().zip(ADDRESSES);
    types.filter(|(has, _)| *has).map(|(_, rtype)| rtype)
}

/// Encodes sorted types as an NSEC type bitmap (RFC 4034 4.1.2).
pub(super) fn bitmap(types: &[u16]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for window in types.chunk_by(|a, b| a >> 8 == b >> 8) {
        let mut bits = [0_u8; 32];
        let mut length = 0;
        for rtype in window {
            let at = usize::from(rtype & 0xff);
            if let Some(byte) = bits.get_mut(at / 8) {
                *byte |= 0x80 >> (at % 8);
            }
            length = at / 8 + 1;
        }
        let number = window.first().map_or(0, |rtype| (rtype >> 8) as u8);
        bytes.extend([number, length as u8]);
        bytes.extend(bits.iter().take(length));
    }
    bytes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn type_bitmap_matches_rfc_example() {
        // The example from RFC 4034 4.3.
        let types = [rtype::A, rtype::MX, rtype::RRSIG, rtype::NSEC, 1_234];
        let mut wanted = vec![0, 6, 0x40, 0x01, 0, 0, 0, 0x03, 4, 0x1b];
        wanted.extend([0; 26]);
        wanted.push(0x20);
        assert_eq!(bitmap(&types), wanted);
    }
}
