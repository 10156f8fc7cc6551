//! NSEC3 name hashing, which hinders the enumeration of a signed zone (RFC 5155). It uses SHA-1 with no salt and no
//! extra iterations (RFC 9276).

use data_encoding::BASE32HEX_NOPAD;
/// Returns the NSEC3 hash of a lowercase name.
pub(in crate::compile) use gslb_model::digest::sha1 as name_hash;

pub(in crate::compile) type NameHash = [u8; 20];

/// The hash parameters, which form the RDATA of NSEC3PARAM and the start of each NSEC3 RDATA.
pub(in crate::compile) const PARAMETERS: [u8; 5] = [1, 0, 0, 0, 0];

pub(in crate::compile) fn owner(hash: &NameHash, apex: &[u8]) -> Vec<u8> {
    let label = BASE32HEX_NOPAD.encode(hash).to_ascii_lowercase();
    [&[label.len() as u8], label.as_bytes(), apex].concat()
}

/// Returns the RDATA of an NSEC3 record up to its type bitmap.
pub(super) fn rdata_prefix(next: &NameHash) -> Vec<u8> {
    [&PARAMETERS[..], &[next.len() as u8], next].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::name;

    #[test]
    fn nsec3_owner_is_hashed_name() {
        // The expected hash is the output of `ldns-nsec3-hash -t 0 a.example`.
        let (name, apex) = (name("a.example"), name("example"));
        let owner = owner(&name_hash(&name), &apex);
        assert_eq!(&owner[..33], b"\x206cd522290vma0nr8lqu1ivtcofj94rga");
    }
}
