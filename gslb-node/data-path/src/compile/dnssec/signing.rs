//! Signs RRsets (RFC 4034 3). Signing happens when a zone or decision table is compiled, never at query time.

use crate::compile::names::Slot;
use crate::compile::zone::build::{ZoneError, text};
use crate::wire::code::{class, rtype};
use crate::wire::{canonical, name};
use gslb_model::DnsName;
use gslb_model::digest::sha256;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;

/// A signer for one DNSSEC key. Implementations may return cached signatures.
pub trait Sign: fmt::Debug + Send + Sync {
    /// Returns the signature of `data` in the format of the key's algorithm, or `None` if the key cannot be used.
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>>;
}

/// The request that a zone's CDS and CDNSKEY records make to its parent zone.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cds {
    /// No CDS or CDNSKEY records are published.
    #[default]
    None,
    /// The parent should publish the DS record of the key (RFC 7344).
    Key,
    /// The parent should remove all DS records (RFC 8078 4).
    Delete,
}

#[derive(Clone, Debug)]
pub struct ZoneKey {
    /// The RDATA of the key's DNSKEY record.
    pub dnskey: Arc<[u8]>,
    /// Start of the signature validity period, in seconds since the Unix epoch.
    pub inception: u32,
    pub expiration: u32,
    pub cds: Cds,
    /// Whether the zone uses NSEC3, which hinders zone enumeration (RFC 5155).
    pub uses_nsec3: bool,
    pub signer: Arc<dyn Sign>,
    /// The zone's other key during a key rollover.
    pub second: Option<SecondKey>,
    /// The ZSK, if the zone has one. The main key then acts as a KSK and signs only the key RRsets.
    pub zsk: Option<OtherKey>,
    /// The DNSKEY RDATA of a further ZSK that is published but currently signs nothing.
    pub published_zsk: Option<Arc<[u8]>>,
    /// The keys of another side that has rejoined after a takeover.
    pub kept: Vec<KeptKey>,
}

impl ZoneKey {
    /// Returns the RDATA of all DNSKEY records of the zone.
    pub fn dnskeys(&self) -> impl Iterator<Item = &[u8]> {
        let second =
            self.second.iter().filter(|second| second.is_published).map(|second| &second.key);
        let others = second.chain(&self.zsk).map(|key| &*key.dnskey);
        let published = self.published_zsk.iter().map(|key| &**key);
        let kept = self.kept.iter().map(|key| &*key.dnskey);
        std::iter::once(&*self.dnskey).chain(others).chain(published).chain(kept)
    }

    /// Returns a digest that is equal for key sets that produce the same records.
    pub fn digest(&self) -> [u8; 32] {
        let mut bytes = [self.inception, self.expiration].map(u32::to_be_bytes).concat();
        bytes.extend([self.cds as u8, self.uses_nsec3.into()]);
        for signing in [self.zsk.as_ref(), self.second_full_signer()] {
            bytes.extend(sha256(signing.map_or(&[], |key| &key.dnskey)));
        }
        bytes.extend(self.dnskeys().flatten());
        bytes.extend(self.kept_signers().flat_map(|(dnskey, _)| dnskey));
        sha256(&bytes)
    }

    /// Returns the DNSKEY RDATA and the signer of each kept key that signs the key RRsets.
    fn kept_signers(&self) -> impl Iterator<Item = (&[u8], &(dyn Sign + 'static))> {
        self.kept.iter().filter_map(|key| Some((&*key.dnskey, key.signer.as_deref()?)))
    }

    /// Returns the second key of a key rollover if that key signs all RRsets, as it does in an algorithm rollover.
    pub fn second_full_signer(&self) -> Option<&OtherKey> {
        self.second.as_ref().filter(|second| second.signs_all).map(|second| &second.key)
    }
}

/// The other key of a zone during a key rollover. It signs the key RRsets.
#[derive(Clone, Debug)]
pub struct SecondKey {
    pub key: OtherKey,
    /// Whether the key also signs all other RRsets. An algorithm rollover needs this, because every published algorithm
    /// must sign the whole zone (RFC 4035 2.2).
    pub signs_all: bool,
    pub is_published: bool,
}

/// An additional key of a zone, which the parent's DS record does not refer to.
#[derive(Clone, Debug)]
pub struct OtherKey {
    /// The RDATA of the key's DNSKEY record.
    pub dnskey: Arc<[u8]>,
    pub signer: Arc<dyn Sign>,
}

/// A key that stays published because resolvers may have cached its signatures or its DS record.
#[derive(Clone, Debug)]
pub struct KeptKey {
    /// The RDATA of the key's DNSKEY record.
    pub dnskey: Arc<[u8]>,
    /// The signer of a KSK, which signs the key RRsets. `None` if the key is only published.
    pub signer: Option<Arc<dyn Sign>>,
}

impl PartialEq for ZoneKey {
    /// Returns whether both key sets produce the same records.
    fn eq(&self, other: &Self) -> bool {
        let parameters = |key: &Self| (key.inception, key.expiration, key.cds, key.uses_nsec3);
        let signing = |zone_key: &Self| {
            [zone_key.zsk.as_ref(), zone_key.second_full_signer()]
                .map(|key| Some(Arc::clone(&key?.dnskey)))
        };
        parameters(self) == parameters(other)
            && signing(self) == signing(other)
            && self.dnskeys().eq(other.dnskeys())
            && self
                .kept
                .iter()
                .zip(&other.kept)
                .all(|(a, b)| a.signer.is_some() == b.signer.is_some())
    }
}

/// The keys of the signed zones. `None` means that a zone has no usable key and cannot be served.
pub type ZoneKeys = BTreeMap<DnsName, Option<ZoneKey>>;

/// Whether a zone is served, and whether it is signed.
#[derive(Clone, Copy, Debug)]
pub enum Signing<'a> {
    Unsigned,
    /// The zone is served with signatures for queries that have the DO bit.
    Signed(&'a ZoneKey),
    /// The zone is not served, because it is signed and its key is unavailable.
    NoKey,
    /// The zone is not served, because it is a secondary zone that has not been transferred yet or has expired.
    NoRecords,
}

impl<'a> Signing<'a> {
    pub(in crate::compile) fn key(self) -> Option<&'a ZoneKey> {
        if let Self::Signed(key) = self { Some(key) } else { None }
    }

    /// Returns the answer to every query if the zone cannot be served.
    pub(in crate::compile) fn failure(self) -> Option<Slot> {
        match self {
            Self::NoKey => Some(Slot::NO_KEY),
            Self::NoRecords => Some(Slot::NO_RECORDS),
            Self::Unsigned | Self::Signed(_) => None,
        }
    }
}

/// The record types of the key RRsets.
pub(in crate::compile) const KEY_TYPES: [u16; 3] = [rtype::DNSKEY, rtype::CDS, rtype::CDNSKEY];

/// Computes the key tag, by which signatures refer to a key (RFC 4034 appendix B).
pub fn key_tag(dnskey: &[u8]) -> u16 {
    let add = |sum: u32, (at, byte): (usize, &u8)| {
        sum + if at % 2 == 0 { u32::from(*byte) << 8 } else { u32::from(*byte) }
    };
    let sum = dnskey.iter().enumerate().fold(0, add);
    (sum + (sum >> 16)) as u16
}

/// Signs the RRsets of one zone.
#[derive(Clone, Copy, Debug)]
pub(in crate::compile) struct Signer<'a> {
    pub(in crate::compile) apex: &'a [u8],
    pub(in crate::compile) key: &'a ZoneKey,
}

impl<'a> Signer<'a> {
    /// Signs an RRset and returns the RDATA of its RRSIG records. `owner` is the declared owner, which is the wildcard
    /// name if a wildcard matched.
    pub(in crate::compile) fn sign<D: AsRef<[u8]>>(
        &self,
        owner: &[u8],
        rtype: u16,
        ttl: u32,
        rdatas: &[D],
    ) -> Result<Vec<Vec<u8>>, ZoneError> {
        geo::checkpoint::step();
        let is_key_rrset = KEY_TYPES.contains(&rtype);
        let main_key = (&*self.key.dnskey, &*self.key.signer);
        let key_and_signer = |key: &'a OtherKey| (&*key.dnskey, &*key.signer);
        let first =
            self.key.zsk.as_ref().filter(|_| !is_key_rrset).map_or(main_key, key_and_signer);
        let second = self.key.second.as_ref().filter(|second| second.signs_all || is_key_rrset);
        let all = [Some(first), second.map(|second| key_and_signer(&second.key))];
        all.into_iter()
            .flatten()
            .chain(self.key.kept_signers().filter(|_| is_key_rrset))
            .map(|(dnskey, signer)| self.sign_with(dnskey, signer, owner, rtype, ttl, rdatas))
            .collect()
    }

    fn sign_with<D: AsRef<[u8]>>(
        &self,
        dnskey: &[u8],
        signer: &dyn Sign,
        owner: &[u8],
        rtype: u16,
        ttl: u32,
        rdatas: &[D],
    ) -> Result<Vec<u8>, ZoneError> {
        let is_wildcard = owner.starts_with(b"\x01*");
        let labels = name::labels(owner) - usize::from(is_wildcard);
        let algorithm = dnskey.get(3).copied().unwrap_or_default();
        let mut data = rtype.to_be_bytes().to_vec();
        data.extend([algorithm, labels as u8]);
        for number in [ttl, self.key.expiration, self.key.inception] {
            data.extend(number.to_be_bytes());
        }
        data.extend(key_tag(dnskey).to_be_bytes());
        data.extend(self.apex);
        let head = data.len();
        let canonical = rdatas.iter().map(|rdata| canonical::rdata(rtype, rdata.as_ref()));
        let mut records: Vec<Cow<'_, [u8]>> = canonical.collect();
        records.sort_unstable();
        records.dedup();
        records.iter().for_each(|rdata| put_record(&mut data, owner, rtype, ttl, rdata));
        let signature = signer.sign(&data);
        let signature = signature.ok_or_else(|| ZoneError::Unsigned(text(self.apex)))?;
        data.truncate(head);
        data.extend(signature.iter());
        Ok(data)
    }
}

/// Appends a record in wire format. `owner` is an uncompressed name or a compression pointer.
pub(super) fn put_record(bytes: &mut Vec<u8>, owner: &[u8], rtype: u16, ttl: u32, rdata: &[u8]) {
    bytes.extend(owner);
    bytes.extend(rtype.to_be_bytes());
    bytes.extend(class::IN.to_be_bytes());
    bytes.extend(ttl.to_be_bytes());
    bytes.extend((rdata.len() as u16).to_be_bytes());
    bytes.extend(rdata);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn key_tag_matches_rfc_example() {
        // The first example from RFC 8080 6.1.
        let key = "l02Woi0iS8Aa25FQkUd9RMzZHJpBoRQwAQEX1SxZJA4=";
        let mut dnskey = vec![1, 1, 3, 15];
        dnskey.extend(data_encoding::BASE64.decode(key.as_bytes()).unwrap());
        assert_eq!(key_tag(&dnskey), 3_613);
    }
}
