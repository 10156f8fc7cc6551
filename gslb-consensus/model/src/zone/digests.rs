//! Checks the length of digests in records. Resolvers drop the whole answer if a digest's length does not match its
//! type.

use crate::dns::record::{RecordRef, rtype};

/// A list of digest types, each with its number, name and length in bytes.
type DigestTypes = &'static [(u8, &'static str, usize)];

/// Digest types of DS and CDS records (RFC 4034, 4509, 6605 and 9558).
const DS_DIGESTS: DigestTypes = &[
    (1, "SHA-1", 20),
    (2, "SHA-256", 32),
    (3, "GOST R 34.11-94", 32),
    (4, "SHA-384", 48),
    (5, "GOST R 34.11-2012", 32),
];
/// Fingerprint types of SSHFP records (RFC 4255 and 6594).
const SSHFP_DIGESTS: DigestTypes = &[(1, "SHA-1", 20), (2, "SHA-256", 32)];
/// Matching types of TLSA and SMIMEA records (RFC 6698). Type 0 is the full data, which has no fixed length.
const TLSA_DIGESTS: DigestTypes = &[(1, "SHA-256", 32), (2, "SHA-512", 64)];
/// Hash algorithms of ZONEMD records (RFC 8976).
const ZONEMD_DIGESTS: DigestTypes = &[(1, "SHA-384", 48), (2, "SHA-512", 64)];

/// Returns an error message if the record has a digest whose length does not match its type.
pub fn digest_error(record: &RecordRef<'_>) -> Option<String> {
    let (known, type_at) = match record.rtype {
        rtype::DS | rtype::CDS => (DS_DIGESTS, 3),
        rtype::SSHFP => (SSHFP_DIGESTS, 1),
        rtype::TLSA | rtype::SMIMEA => (TLSA_DIGESTS, 2),
        rtype::ZONEMD => (ZONEMD_DIGESTS, 5),
        _ => return None,
    };
    let number = record.rdata.get(type_at)?;
    let (_, name, length) = known.iter().find(|(digest_type, ..)| digest_type == number)?;
    let actual = record.rdata.len() - type_at - 1;
    (actual != *length).then(|| {
        format!(
            "the digest has {actual} bytes, but {name} (type {number}) has {length}: copy all of it"
        )
    })
}
