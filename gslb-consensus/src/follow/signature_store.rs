//! Caches DNSSEC signatures by the hash of the signed data. Members create the signatures and observers fetch them, so
//! observers never hold a private key.
//!
//! ```text
//!  member:   key --sign--> SignatureStore --/feed/v1/signatures--> observer: SignatureStore --> its followers
//! ```

use gslb_sync::IgnorePoison;
use std::collections::HashMap;
use std::mem::take;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use bytes::Bytes;
use gslb_model::digest::sha256;
use tokio::sync::watch;

/// Number of signatures that are kept in addition to the number that the signed zones need.
const KEPT_MORE: usize = 10_000;

/// Size of a signature in bytes, which is the same for all supported algorithms (RFC 6605, RFC 8080).
pub const SIGNATURE_BYTES: usize = 64;

/// The SHA-256 hash of signed data.
pub type Signed = [u8; 32];

#[derive(Debug, Default)]
pub struct SignatureStore {
    known: Mutex<Known>,
    /// Upper bound on the number of signatures that the signed zones need.
    needed: AtomicUsize,
    changes: AtomicU64,
    /// The signed zones with their public keys, in an encoding that the daemon defines.
    zones: watch::Sender<Bytes>,
}

/// Two generations of cached signatures. When the current generation is full, it replaces the previous one.
#[derive(Debug, Default)]
struct Known {
    now: HashMap<Signed, Arc<[u8]>>,
    before: HashMap<Signed, Arc<[u8]>>,
}

impl SignatureStore {
    pub fn name(data: &[u8]) -> Signed {
        sha256(data)
    }

    pub fn get(&self, signed: &Signed) -> Option<Arc<[u8]>> {
        let mut known = self.lock();
        if let Some(signature) = known.now.get(signed) {
            return Some(Arc::clone(signature));
        }
        let signature = known.before.remove(signed)?;
        self.add(&mut known, *signed, &signature);
        Some(signature)
    }

    pub fn put(&self, signed: Signed, signature: &Arc<[u8]>) {
        self.add(&mut self.lock(), signed, signature);
        self.changes.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns a counter that increases whenever a signature is added or the zones change. Callers use it to decide
    /// when to save the store.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Relaxed)
    }

    fn add(&self, known: &mut Known, signed: Signed, signature: &Arc<[u8]>) {
        // A generation is large enough that all signatures used in one pass over the zones stay in the cache.
        if known.now.len() >= self.needed.load(Ordering::Relaxed) + KEPT_MORE {
            known.before = take(&mut known.now);
        }
        known.now.insert(signed, Arc::clone(signature));
    }

    pub fn need(&self, count: usize) {
        self.needed.store(count, Ordering::Relaxed);
    }

    pub fn zones(&self) -> watch::Receiver<Bytes> {
        self.zones.subscribe()
    }

    pub fn set_zones(&self, zones: Bytes) {
        self.zones.send_if_modified(|now| {
            let is_new = *now != zones;
            self.changes.fetch_add(u64::from(is_new), Ordering::Relaxed);
            *now = zones;
            is_new
        });
    }

    /// Looks up a list of concatenated hashes. Returns each hash that is found, followed by its signature.
    pub fn found(&self, signed: &[u8]) -> Vec<u8> {
        let mut found = Vec::new();
        for signed in signed.as_chunks().0 {
            if let Some(signature) = self.get(signed).filter(|of| of.len() == SIGNATURE_BYTES) {
                found.extend(signed);
                found.extend(signature.iter());
            }
        }
        found
    }

    /// Adds the signatures from the output of [`Self::export`], and returns their number.
    pub fn take_in(&self, found: &[u8]) -> usize {
        let each = found.as_chunks::<{ 32 + SIGNATURE_BYTES }>().0;
        for one in each {
            if let Some((signed, signature)) = one.split_first_chunk() {
                self.put(*signed, &signature.into());
            }
        }
        each.len()
    }

    /// Returns all stored signatures, in the format of [`Self::export`].
    pub fn all(&self) -> Vec<u8> {
        let known = self.lock();
        let mut all =
            Vec::with_capacity((known.now.len() + known.before.len()) * (32 + SIGNATURE_BYTES));
        for (signed, signature) in known.now.iter().chain(&known.before) {
            all.extend_from_slice(signed);
            all.extend_from_slice(signature);
        }
        all
    }

    pub fn count(&self) -> usize {
        let known = self.lock();
        known.now.len() + known.before.len()
    }

    fn lock(&self) -> MutexGuard<'_, Known> {
        self.known.lock().ignore_poison()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_that_is_needed_is_kept_and_goes_from_one_store_to_another() {
        let (store, needed) = (SignatureStore::default(), 25_000_u32);
        store.need(needed as usize);
        let name = |number: u32| SignatureStore::name(&number.to_be_bytes());
        for number in 0..needed {
            store.put(name(number), &[number as u8; SIGNATURE_BYTES].as_slice().into());
        }
        // Add further signatures, then check that the needed signatures are still cached.
        for number in needed..needed + 12_000 {
            store.put(name(number), &[0; SIGNATURE_BYTES].as_slice().into());
        }
        assert!((0..needed).all(|number| store.get(&name(number)).is_some()));
        let other = SignatureStore::default();
        let asked = [name(7), name(u32::MAX), name(8)].concat();
        assert_eq!(other.take_in(&store.found(&asked)), 2);
        assert_eq!(other.get(&name(7)).unwrap()[..], [7; SIGNATURE_BYTES]);
        assert_eq!(other.get(&name(u32::MAX)), None);
        assert_eq!(SignatureStore::default().take_in(&other.all()), 2);
    }
}
