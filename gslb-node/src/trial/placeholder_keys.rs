//! Placeholder keys for builds that are discarded. Their signatures use as much memory as real signatures, but take no
//! time to create.

use gslb_consensus::follow::{SIGNATURE_BYTES, SignatureStore};
use gslb_data_path::compile::{Sign, ZoneKeys};
use gslb_state::State;
use std::sync::Arc;

use crate::dnssec::keyring::Keyring;

/// Returns the keys of `state` with placeholder signers. Signatures that are already in `stored` use no additional
/// memory.
pub(super) fn placeholder_keys(
    keyring: &Keyring,
    state: &State,
    stored: Option<&Arc<SignatureStore>>,
) -> Arc<ZoneKeys> {
    let new = SignatureStore::default();
    new.set_needed(usize::MAX / 2);
    let signer: Arc<dyn Sign> = Arc::new(Placeholder { stored: stored.cloned(), new });
    let mut keys = keyring.decrypt_keys(state);
    for key in keys.values_mut().flatten() {
        key.signer = Arc::clone(&signer);
        let second = key.second.iter_mut().map(|second| &mut second.key);
        second.chain(&mut key.zsk).for_each(|other| other.signer = Arc::clone(&signer));
        let kept = key.kept.iter_mut().filter_map(|kept| kept.signer.as_mut());
        kept.for_each(|kept| *kept = Arc::clone(&signer));
    }
    Arc::new(keys)
}

#[derive(Debug)]
struct Placeholder {
    stored: Option<Arc<SignatureStore>>,
    /// The new placeholder signatures. This store grows as the node's real store would.
    new: SignatureStore,
}

impl Sign for Placeholder {
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>> {
        let name = SignatureStore::hash_of(data);
        let known = self
            .stored
            .iter()
            .map(Arc::as_ref)
            .chain([&self.new])
            .find_map(|store| store.get(&name));
        known.or_else(|| {
            // Each signature must be distinct, because the compiler deduplicates equal answers.
            let signature: Arc<[u8]> = name.into_iter().cycle().take(SIGNATURE_BYTES).collect();
            self.new.put(name, &signature);
            Some(signature)
        })
    }
}
