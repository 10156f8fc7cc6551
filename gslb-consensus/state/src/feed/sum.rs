//! An incremental hash of many objects.

use super::object::Object;
use aws_lc_rs::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A checksum that adds up the SHA-256 hashes of all objects, treating each hash as four independent 64-bit integers.
/// It does not depend on the order of objects, and adding or removing an object costs one hash.
///
/// The checksum detects bugs and corruption. It does not protect against a malicious sender; senders are authenticated
/// by their certificates.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sum([u64; 4]);

impl Sum {
    pub fn add(&mut self, object: &Object) {
        self.change(object, u64::wrapping_add);
    }

    /// Removes a previously added object from the checksum.
    pub fn remove(&mut self, object: &Object) {
        self.change(object, u64::wrapping_sub);
    }

    fn change(&mut self, object: &Object, step: fn(u64, u64) -> u64) {
        let hash = digest(&SHA256, &object.encode());
        let (lanes, _) = hash.as_ref().as_chunks::<8>();
        for (sum, lane) in self.0.iter_mut().zip(lanes) {
            *sum = step(*sum, u64::from_le_bytes(*lane));
        }
    }
}

impl fmt::Display for Sum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.iter().try_for_each(|lane| write!(f, "{lane:016x}"))
    }
}

impl std::str::FromStr for Sum {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let expected = "expected 64 hexadecimal digits";
        if text.len() != 64 || !text.is_ascii() {
            return Err(expected);
        }
        let mut lanes = [0; 4];
        for (index, lane) in lanes.iter_mut().enumerate() {
            let digits = text.get(index * 16..index * 16 + 16).ok_or(expected)?;
            *lane = u64::from_str_radix(digits, 16).map_err(|_| expected)?;
        }
        Ok(Self(lanes))
    }
}
