//! Fetches the DNSKEY records of a zone, and compares them with DS records.

use crate::QueryError;
use crate::exchange::{QueryMode, error_rcode, lookup};
use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, SHA384, digest};
use gslb_data_path::compile::signing::key_tag;
use gslb_model::DnsName;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use std::net::SocketAddr;

/// The digest types of DS records (RFC 4034 A.2, RFC 4509 5, RFC 6605 7).
const DIGEST_SHA1: u8 = 1;
const DIGEST_SHA256: u8 = 2;
const DIGEST_SHA384: u8 = 4;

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

    pub fn uses_sha256(&self) -> bool {
        self.0.get(3) == Some(&DIGEST_SHA256)
    }

    /// Returns whether the record has the tag and the algorithm of a key.
    pub fn refers_to(&self, key: &Dnskey) -> bool {
        self.tag() == key.tag() && self.0.get(2) == key.rdata.get(3)
    }

    /// Returns whether the record has the tag, the algorithm and the digest of a key. A digest of an unknown type is
    /// not compared.
    pub fn matches(&self, zone: &DnsName, key: &Dnskey) -> bool {
        let [_, _, _, digest_type, expected @ ..] = self.0.as_slice() else { return false };
        if !self.refers_to(key) {
            return false;
        }
        let algorithm = match *digest_type {
            DIGEST_SHA1 => &SHA1_FOR_LEGACY_USE_ONLY,
            DIGEST_SHA256 => &SHA256,
            DIGEST_SHA384 => &SHA384,
            _ => return true,
        };
        digest(algorithm, &[zone.wire(), &key.rdata].concat()).as_ref() == expected
    }
}

/// Returns a signing key that one of the DS records matches. One such key is enough for validation, so the other DS
/// records do not matter.
pub fn trusted_key<'k>(zone: &DnsName, ds: &[Ds], keys: &'k [Dnskey]) -> Option<&'k Dnskey> {
    keys.iter().find(|key| key.is_signing && ds.iter().any(|record| record.matches(zone, key)))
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

    #[test]
    fn each_digest_type_is_compared() {
        let zone: DnsName = "Lab.example.".parse().unwrap();
        let digests = [
            (DIGEST_SHA1, "e23f72ce26a8dfaa64c15d2265265f1ffde89b51"),
            (DIGEST_SHA256, "dda343928983ca088df29596ee5be85e4bf330d5902e4c81a4f3165b86132d56"),
            (
                DIGEST_SHA384,
                "a7b5e358175e1c2bf4f249aa0281f2aea9a1d1bc6ddc6a72c22b266217ce07ec29679085fd5b3790ec2d67b052008350",
            ),
        ];
        for (digest_type, digest) in digests {
            let right = ds(digest_type, digest);
            let wrong = ds(digest_type, &"0".repeat(digest.len()));
            assert!(right.matches(&zone, &key(7)), "type {digest_type}");
            assert!(!right.matches(&zone, &key(8)), "type {digest_type}");
            assert!(!wrong.matches(&zone, &key(7)), "type {digest_type}");

            let with_spare = [wrong, right];
            assert_eq!(trusted_key(&zone, &with_spare, &[key(8), key(7)]), Some(&key(7)));
            let published = Dnskey { is_signing: false, ..key(7) };
            assert_eq!(trusted_key(&zone, &with_spare, &[published]), None);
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
