//! Caches DNSSEC signatures by the hash of the signed data. Members create the signatures and observers fetch them, so
//! observers never hold a private key.
//!
//! ```text
//!  member:   key --sign--> SignatureStore --/feed/v1/signatures--> observer: SignatureStore --> its followers
//! ```

use parking_lot::{Mutex, MutexGuard};
use std::collections::HashMap;
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use bytes::Bytes;
use gslb_model::digest::sha256;
use tokio::sync::watch;

/// Spare capacity of the cache, in signatures, beyond the number that the signed zones need.
const EXTRA_CAPACITY: usize = 10_000;

/// Size of a signature in bytes, which is the same for all supported algorithms (RFC 6605, RFC 8080).
pub const SIGNATURE_BYTES: usize = 64;

/// The SHA-256 hash of signed data.
pub type SignedDataHash = [u8; 32];

#[derive(Debug, Default)]
pub struct SignatureStore {
    cache: Mutex<Generations>,
    /// Upper bound on the number of signatures that the signed zones need.
    needed: AtomicUsize,
    changes: AtomicU64,
    /// The signed zones with their public keys, in an encoding that the daemon defines.
    zones: watch::Sender<Bytes>,
}

/// The signature cache, split into a current and a previous map. When the current map is full, it replaces the previous
/// map and a new map is started.
#[derive(Debug, Default)]
struct Generations {
    current: HashMap<SignedDataHash, Arc<[u8]>>,
    previous: HashMap<SignedDataHash, Arc<[u8]>>,
}

impl SignatureStore {
    pub fn hash_of(data: &[u8]) -> SignedDataHash {
        sha256(data)
    }

    pub fn get(&self, hash: &SignedDataHash) -> Option<Arc<[u8]>> {
        let mut cache = self.lock();
        if let Some(signature) = cache.current.get(hash) {
            return Some(Arc::clone(signature));
        }
        let signature = cache.previous.remove(hash)?;
        self.add(&mut cache, *hash, &signature);
        Some(signature)
    }

    pub fn put(&self, hash: SignedDataHash, signature: &Arc<[u8]>) {
        self.add(&mut self.lock(), hash, signature);
        self.changes.fetch_add(1, Ordering::Relaxed);
    }

    /// Returns a counter that increases whenever a signature is added or the zones change. Callers use it to decide
    /// when to save the store.
    pub fn changes(&self) -> u64 {
        self.changes.load(Ordering::Relaxed)
    }

    fn add(&self, cache: &mut Generations, hash: SignedDataHash, signature: &Arc<[u8]>) {
        // Start a new map when the current map is full. One map is large enough to keep every signature that one pass
        // over the zones uses.
        if cache.current.len() >= self.needed.load(Ordering::Relaxed) + EXTRA_CAPACITY {
            cache.previous = take(&mut cache.current);
        }
        cache.current.insert(hash, Arc::clone(signature));
    }

    pub fn set_needed(&self, count: usize) {
        self.needed.store(count, Ordering::Relaxed);
    }

    pub fn zones(&self) -> watch::Receiver<Bytes> {
        self.zones.subscribe()
    }

    pub fn set_zones(&self, zones: Bytes) {
        self.zones.send_if_modified(|current| {
            let is_new = *current != zones;
            self.changes.fetch_add(u64::from(is_new), Ordering::Relaxed);
            *current = zones;
            is_new
        });
    }

    /// Looks up a list of concatenated hashes. Returns each hash that is found, followed by its signature.
    pub fn export(&self, hashes: &[u8]) -> Vec<u8> {
        let mut found = Vec::new();
        for hash in hashes.as_chunks().0 {
            if let Some(signature) =
                self.get(hash).filter(|signature| signature.len() == SIGNATURE_BYTES)
            {
                found.extend(hash);
                found.extend(signature.iter());
            }
        }
        found
    }

    /// Adds the signatures from the output of [`Self::export`], and returns their number.
    pub fn import(&self, exported: &[u8]) -> usize {
        let entries = exported.as_chunks::<{ 32 + SIGNATURE_BYTES }>().0;
        for entry in entries {
            if let Some((hash, signature)) = entry.split_first_chunk() {
                self.put(*hash, &signature.into());
            }
        }
        entries.len()
    }

    /// Returns all stored signatures, in the format of [`Self::export`].
    pub fn all(&self) -> Vec<u8> {
        let cache = self.lock();
        let mut all = Vec::with_capacity(
            (cache.current.len() + cache.previous.len()) * (32 + SIGNATURE_BYTES),
        );
        for (hash, signature) in cache.current.iter().chain(&cache.previous) {
            all.extend_from_slice(hash);
            all.extend_from_slice(signature);
        }
        all
    }

    pub fn count(&self) -> usize {
        let cache = self.lock();
        cache.current.len() + cache.previous.len()
    }

    fn lock(&self) -> MutexGuard<'_, Generations> {
        self.cache.lock()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn needed_signatures_are_kept_and_exported() {
        let (store, needed) = (SignatureStore::default(), 25_000_u32);
        store.set_needed(needed as usize);
        let name = |number: u32| SignatureStore::hash_of(&number.to_be_bytes());
        for number in 0..needed {
            store.put(name(number), &[number as u8; SIGNATURE_BYTES].as_slice().into());
        }
        // Add further signatures, then check that the needed signatures are still cached.
        for number in needed..needed + 12_000 {
            store.put(name(number), &[0; SIGNATURE_BYTES].as_slice().into());
        }
        assert!((0..needed).all(|number| store.get(&name(number)).is_some()));
        let other = SignatureStore::default();
        let requested = [name(7), name(u32::MAX), name(8)].concat();
        assert_eq!(other.import(&store.export(&requested)), 2);
        assert_eq!(other.get(&name(7)).unwrap()[..], [7; SIGNATURE_BYTES]);
        assert_eq!(other.get(&name(u32::MAX)), None);
        assert_eq!(SignatureStore::default().import(&other.all()), 2);
    }
}
