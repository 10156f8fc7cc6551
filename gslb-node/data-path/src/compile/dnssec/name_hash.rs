//! Names by their hashes, so that nobody can list a signed zone (RFC 5155): SHA-1, without salt and more iterations
//! (RFC 9276).

use data_encoding::BASE32HEX_NOPAD;
/// The hash of a lower-case name.
pub(in crate::compile) use gslb_model::digest::sha1 as name_hash;

pub(in crate::compile) type NameHash = [u8; 20];

/// How names are hashed, as NSEC3PARAM records say it and NSEC3 records begin.
pub(in crate::compile) const PARAMETERS: [u8; 5] = [1, 0, 0, 0, 0];

pub(in crate::compile) fn owner(hash: &NameHash, apex: &[u8]) -> Vec<u8> {
    let label = BASE32HEX_NOPAD.encode(hash).to_ascii_lowercase();
    [&[label.len() as u8], label.as_bytes(), apex].concat()
}

/// The RDATA of an NSEC3 record before its types.
pub(super) fn before_types(next: &NameHash) -> Vec<u8> {
    [&PARAMETERS[..], &[next.len() as u8], next].concat()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tests::name;

    #[test]
    fn the_owner_of_a_record_is_the_hash_of_its_name() {
        // As `ldns-nsec3-hash -t 0 a.example` says it.
        let (name, apex) = (name("a.example"), name("example"));
        let owner = owner(&name_hash(&name), &apex);
        assert_eq!(&owner[..33], b"\x206cd522290vma0nr8lqu1ivtcofj94rga");
    }
}
