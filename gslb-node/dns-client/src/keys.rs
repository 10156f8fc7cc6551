//! Fetches the DNSKEY records of a zone, and compares them with DS records.

use crate::QueryError;
use crate::exchange::{QueryMode, error_rcode, lookup};
use aws_lc_rs::digest::{Algorithm, SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA384, digest};
use gslb_data_path::compile::signing::key_tag;
use gslb_model::DnsName;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use std::collections::BTreeSet;
use std::net::SocketAddr;

/// The digest types of DS records (RFC 4034 A.2, RFC 4509 5, RFC 6605 7). A higher number is stronger.
const DIGEST_SHA1: u8 = 1;
const DIGEST_SHA256: u8 = 2;
const DIGEST_SHA384: u8 = 4;

/// The signing algorithms that resolvers validate: the RSA, ECDSA and EdDSA families (RFC 8624 3.1).
const VALIDATED_ALGORITHMS: [u8; 8] = [5, 7, 8, 10, 13, 14, 15, 16];

/// The offset of the key tag in the RDATA of an RRSIG record (RFC 4034 3.1).
const RRSIG_TAG_OFFSET: usize = 16;

/// The RDATA of a DS record (RFC 4034 5.1).
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Ds(pub Vec<u8>);

/// A DNSKEY record of a zone.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Dnskey {
    pub rdata: Vec<u8>,
    /// Whether the key signs the DNSKEY RRset. A DS record for any other key validates nothing (RFC 4035 5.2).
    pub is_signing: bool,
}

/// The result of validating a zone's keys with the DS RRset of its parent (RFC 4035 4.3).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Validation {
    /// There is no DS record that resolvers use, so they accept the zone as unsigned.
    Insecure,
    /// The DS records match the signing keys with these tags. There is at least one.
    Secure(BTreeSet<u16>),
    /// Resolvers reject every answer.
    Bogus,
}

impl Dnskey {
    pub fn tag(&self) -> u16 {
        key_tag(&self.rdata)
    }
}

impl Ds {
    /// Returns the key tag, or 0 if the record is too short to have one.
    pub fn tag(&self) -> u16 {
        self.0.first_chunk().map_or(0, |tag| u16::from_be_bytes(*tag))
    }

    fn digest_type(&self) -> Option<u8> {
        self.0.get(3).copied()
    }

    /// Returns the hash function of the digest, or `None` if the digest type is unknown.
    fn hash(&self) -> Option<&'static Algorithm> {
        match self.digest_type()? {
            DIGEST_SHA1 => Some(&SHA1_FOR_LEGACY_USE_ONLY),
            DIGEST_SHA256 => Some(&SHA256),
            DIGEST_SHA384 => Some(&SHA384),
            _ => None,
        }
    }

    fn is_supported(&self) -> bool {
        self.hash().is_some()
            && self.0.get(2).is_some_and(|algorithm| VALIDATED_ALGORITHMS.contains(algorithm))
    }

    /// Returns whether the record has the tag, the algorithm and the digest of a key.
    fn matches(&self, zone: &DnsName, key: &Dnskey) -> bool {
        let [_, _, algorithm, _, expected @ ..] = self.0.as_slice() else { return false };
        let Some(hash) = self.hash() else { return false };

        self.tag() == key.tag()
            && key.rdata.get(3) == Some(algorithm)
            && digest(hash, &[zone.wire(), &key.rdata].concat()).as_ref() == expected
    }
}

/// Returns the records of a DS RRset that every resolver uses. Resolvers ignore unknown algorithms and digest types
/// (RFC 6840 5.2), and SHA-1 beside SHA-256 (RFC 4509 3). Unbound also ignores SHA-256 beside SHA-384.
pub fn used_records(rrset: &[Ds]) -> Vec<&Ds> {
    let mut used: Vec<&Ds> = rrset.iter().filter(|record| record.is_supported()).collect();
    let strongest = used.iter().filter_map(|record| record.digest_type()).max();
    used.retain(|record| record.digest_type() == strongest);
    used
}

/// Validates the keys of a zone with a DS RRset, as a resolver does. One record that matches a signing key is enough.
pub fn validate(zone: &DnsName, rrset: &[Ds], keys: &[Dnskey]) -> Validation {
    let used = used_records(rrset);
    if used.is_empty() {
        return Validation::Insecure;
    }

    let tags: BTreeSet<u16> = keys
        .iter()
        .filter(|key| key.is_signing && used.iter().any(|record| record.matches(zone, key)))
        .map(Dnskey::tag)
        .collect();
    if tags.is_empty() { Validation::Bogus } else { Validation::Secure(tags) }
}

/// Queries a server of `zone` for its DNSKEY records. The signatures are not verified.
pub async fn fetch(server: SocketAddr, zone: &Name) -> Result<Vec<Dnskey>, QueryError> {
    let answer = lookup(server, zone, RecordType::DNSKEY, QueryMode::Signed).await?;
    if !answer.metadata.authoritative || error_rcode(&answer).is_some() {
        return Err(format!("it does not answer for {zone}").into());
    }
    Ok(read_keys(&answer.answers))
}

fn read_keys(records: &[Record]) -> Vec<Dnskey> {
    let signers: Vec<u16> = rdata_of(records, RecordType::RRSIG)
        .filter_map(|rrsig| rrsig.get(RRSIG_TAG_OFFSET..)?.first_chunk())
        .map(|tag| u16::from_be_bytes(*tag))
        .collect();
    // A firewall on the path can strip the signatures, so an answer without any is no evidence against a key.
    let is_signing = |rdata| signers.is_empty() || signers.contains(&key_tag(rdata));
    rdata_of(records, RecordType::DNSKEY)
        .map(|rdata| Dnskey { rdata: rdata.to_vec(), is_signing: is_signing(rdata) })
        .collect()
}

/// Returns the RDATA of the records of one DNSSEC type. `hickory_proto` leaves those types unparsed.
pub(crate) fn rdata_of(records: &[Record], rtype: RecordType) -> impl Iterator<Item = &[u8]> {
    records.iter().filter_map(move |record| match &record.data {
        RData::Unknown { code, rdata } if *code == rtype => Some(rdata.anything.as_slice()),
        _ => None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use gslb_model::digest::unhex;
    use hickory_proto::rr::rdata::NULL;

    fn key(public: u8) -> Dnskey {
        Dnskey { rdata: vec![1, 1, 3, 13, public, 7], is_signing: true }
    }

    fn ds(digest_type: u8, digest: &str) -> Ds {
        let tag = key(7).tag().to_be_bytes();
        Ds([&tag[..], &[13, digest_type], &unhex(digest).unwrap()].concat())
    }

    const SHA1_DIGEST: &str = "e23f72ce26a8dfaa64c15d2265265f1ffde89b51";
    const SHA256_DIGEST: &str = "dda343928983ca088df29596ee5be85e4bf330d5902e4c81a4f3165b86132d56";
    const SHA384_DIGEST: &str = "a7b5e358175e1c2bf4f249aa0281f2aea9a1d1bc6ddc6a72c22b266217ce07ec29679085fd5b3790ec2d67b052008350";

    fn zone() -> DnsName {
        "Lab.example.".parse().unwrap()
    }

    fn secure() -> Validation {
        Validation::Secure([key(7).tag()].into())
    }

    /// Returns the SHA-256 record of another provider's key.
    fn foreign(algorithm: u8) -> Ds {
        Ds([&[0, 1, algorithm, DIGEST_SHA256][..], &[0xab; 32]].concat())
    }

    #[test]
    fn each_digest_type_is_compared() {
        for (digest_type, digest) in [
            (DIGEST_SHA1, SHA1_DIGEST),
            (DIGEST_SHA256, SHA256_DIGEST),
            (DIGEST_SHA384, SHA384_DIGEST),
        ] {
            let wrong = [ds(digest_type, &"0".repeat(digest.len()))];
            assert_eq!(validate(&zone(), &wrong, &[key(7)]), Validation::Bogus, "{digest_type}");

            let with_spare = [wrong[0].clone(), ds(digest_type, digest)];
            assert_eq!(validate(&zone(), &with_spare, &[key(8), key(7)]), secure());
            assert_eq!(validate(&zone(), &with_spare, &[key(8)]), Validation::Bogus);
            let published = Dnskey { is_signing: false, ..key(7) };
            assert_eq!(validate(&zone(), &with_spare, &[published]), Validation::Bogus);
        }
    }

    #[test]
    fn ignored_records_neither_validate_nor_break_a_zone() {
        let sha1 = ds(DIGEST_SHA1, SHA1_DIGEST);
        let unknown_type = ds(3, SHA256_DIGEST);
        for (rrset, expected) in [
            (vec![], Validation::Insecure),
            (vec![ds(DIGEST_SHA256, SHA256_DIGEST), foreign(8)], secure()),
            (vec![sha1.clone(), foreign(13)], Validation::Bogus),
            (vec![ds(DIGEST_SHA384, SHA384_DIGEST), foreign(13)], secure()),
            (vec![ds(DIGEST_SHA256, SHA256_DIGEST), ds(DIGEST_SHA384, "00")], Validation::Bogus),
            (vec![sha1.clone(), foreign(200)], secure()),
            (vec![sha1, unknown_type.clone()], secure()),
            (vec![unknown_type.clone(), foreign(13)], Validation::Bogus),
            (vec![unknown_type], Validation::Insecure),
            (vec![foreign(200), Ds(vec![1])], Validation::Insecure),
        ] {
            assert_eq!(validate(&zone(), &rrset, &[key(7)]), expected, "{rrset:?}");
        }
    }

    #[test]
    fn signatures_show_which_keys_sign() {
        let record = |code, rdata| {
            Record::from_rdata(Name::root(), 60, RData::Unknown { code, rdata: NULL::with(rdata) })
        };
        let signing = |records: &[Record]| -> Vec<bool> {
            read_keys(records).iter().map(|key| key.is_signing).collect()
        };
        let mut records = vec![
            record(RecordType::DNSKEY, key(7).rdata),
            record(RecordType::DNSKEY, key(8).rdata),
        ];
        assert_eq!(signing(&records), [true, true]);

        let rrsig = [&[0; RRSIG_TAG_OFFSET][..], &key(8).tag().to_be_bytes()].concat();
        records.push(record(RecordType::RRSIG, rrsig));
        assert_eq!(signing(&records), [false, true]);
    }
}
