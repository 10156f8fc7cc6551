//! Hash functions and hexadecimal encoding.

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, SHA256, digest};
use data_encoding::HEXLOWER_PERMISSIVE;

pub fn sha256(bytes: &[u8]) -> [u8; 32] {
    let mut hash = [0; 32];
    hash.copy_from_slice(digest(&SHA256, bytes).as_ref());
    hash
}

/// Returns the SHA-1 hash of `bytes`. Use it only for NSEC3 name hashing (RFC 5155).
pub fn sha1(bytes: &[u8]) -> [u8; 20] {
    let mut hash = [0; 20];
    hash.copy_from_slice(digest(&SHA1_FOR_LEGACY_USE_ONLY, bytes).as_ref());
    hash
}

pub fn hex(bytes: &[u8]) -> String {
    HEXLOWER_PERMISSIVE.encode(bytes)
}

pub fn unhex(digits: &str) -> Option<Vec<u8>> {
    HEXLOWER_PERMISSIVE.decode(digits.as_bytes()).ok()
}

pub fn unhex_hash(digits: &str) -> Option<[u8; 32]> {
    unhex(digits)?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hash_round_trips_through_hex() {
        let hash = sha256(b"x");
        assert_eq!(unhex_hash(&hex(&hash)), Some(hash));
        for bad in
            ["", "0", &"g".repeat(64), &"0".repeat(63), &"+f".repeat(32), &"\u{e9}".repeat(32)]
        {
            assert_eq!(unhex_hash(bad), None, "{bad}");
        }
    }
}
