//! Digests in records: resolvers drop a whole answer if one has another length than its type says.

use crate::dns::record::{RecordRef, rtype};

/// Digest types with their names and lengths.
type Known = &'static [(u8, &'static str, usize)];

/// RFC 4034, 4509, 6605 and 9558.
const OF_KEYS: Known = &[
    (1, "SHA-1", 20),
    (2, "SHA-256", 32),
    (3, "GOST R 34.11-94", 32),
    (4, "SHA-384", 48),
    (5, "GOST R 34.11-2012", 32),
];
/// RFC 4255 and 6594.
const OF_HOSTS: Known = &[(1, "SHA-1", 20), (2, "SHA-256", 32)];
/// RFC 6698; type 0 is the data itself.
const OF_CERTIFICATES: Known = &[(1, "SHA-256", 32), (2, "SHA-512", 64)];
/// RFC 8976.
const OF_ZONES: Known = &[(1, "SHA-384", 48), (2, "SHA-512", 64)];

/// What is wrong with the digest of a record, if it has one.
pub fn fault_of_digest(record: &RecordRef<'_>) -> Option<String> {
    let (known, type_at) = match record.rtype {
        rtype::DS | rtype::CDS => (OF_KEYS, 3),
        rtype::SSHFP => (OF_HOSTS, 1),
        rtype::TLSA | rtype::SMIMEA => (OF_CERTIFICATES, 2),
        rtype::ZONEMD => (OF_ZONES, 5),
        _ => return None,
    };
    let number = record.rdata.get(type_at)?;
    let (_, name, length) = known.iter().find(|(of, ..)| of == number)?;
    let has = record.rdata.len() - type_at - 1;
    (has != *length).then(|| {
        format!(
            "the digest has {has} bytes, but {name} (type {number}) has {length}: copy all of it"
        )
    })
}
