//! The keys of the signed zones. Members decrypt the private keys. Observers have no private keys, see
//! [`super::signatures::feed`].

use bytes::Bytes;
use gslb_api::SigningReport;
use gslb_consensus::follow::SignatureStore;
use gslb_consensus::raft::WallClock;
use gslb_data_path::compile::{Names, Sign, ZoneKeys, signing};
use gslb_identity::{Identity, ZoneKey};
use gslb_model::limits::REGIONS_MAX;
use gslb_model::{DnsName, SigningAlgorithm, SteeredName};
use gslb_state::State;
use gslb_state::dnssec::{KeptKey, SignedZone};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use super::served_keys::ServedKeys;
use super::signatures::validity::SigningTime;
use super::signatures::{feed, validity};
use gslb_clock as clock;

/// Provides the signing keys of the zones. Clones share their state.
#[derive(Clone, Default)]
pub(crate) struct Keyring(Arc<Inner>);

#[derive(Default)]
struct Inner {
    /// The node's identity. `None` in tests that sign nothing.
    identity: Option<Arc<Identity>>,
    store: Arc<SignatureStore>,
    /// Decrypted keys, by public key.
    open: Mutex<BTreeMap<Vec<u8>, Arc<dyn Sign>>>,
    last: Mutex<Arc<ZoneKeys>>,
    served: Mutex<ServedKeys>,
    clock: WallClock,
    /// The latest time that was confirmed by the clocks of a majority of voters, in seconds since the Unix epoch.
    /// Initialized from the stored signatures.
    confirmed_s: AtomicU64,
}

/// Returns an upper bound for the number of signatures that the signed zones need. Each RRset counts twice: once for
/// itself, and once for a denial-of-existence record. Each steered name needs signatures for the answers of every
/// region.
pub(crate) fn signatures_needed(state: &State, keys: &ZoneKeys) -> usize {
    let signed = |zone: &DnsName| keys.contains_key(zone);
    let zones = keys.keys().filter_map(|apex| state.zone(apex));
    let declared: usize = zones.map(|zone| 2 * zone.records.len() + 8).sum();
    let records = declared + 2 * state.dynamic_records.record_count();
    // Leave room in the signature store for changed names. The signatures of unchanged names are next used when all
    // names are recompiled, and must not be evicted before then.
    let records =
        records + 2 * (records / 4).clamp(Names::LARGEST_OVERLAY / 4, Names::LARGEST_OVERLAY);
    let regions = |name: &SteeredName| {
        state.config.pools_of(name).map(|pool| pool.endpoints.len().min(REGIONS_MAX)).sum::<usize>()
    };
    let names = state.config.names.values();
    let names = names
        .filter(|name| state.config.zone_of(&name.name).is_some_and(|zone| signed(&zone.name)));
    let is_double_signed = keys.values().flatten().any(|key| key.second_full_signer().is_some());
    let all = records + names.map(|name| 3 * (3 + regions(name))).sum::<usize>();
    if is_double_signed { 2 * all } else { all }
}

impl Keyring {
    pub(crate) fn new(identity: &Arc<Identity>, store: &Arc<SignatureStore>) -> Self {
        let confirmed_s = validity::confirmed_s(feed::inceptions(store)).into();
        let (identity, store) = (Some(Arc::clone(identity)), Arc::clone(store));
        Self(Arc::new(Inner { identity, store, confirmed_s, ..Inner::default() }))
    }

    /// Returns the keys of the signed zones in `state`. An observer passes the keys from its upstream node as
    /// `from_upstream`.
    pub(crate) fn keys_for(&self, state: &State, from_upstream: Option<ZoneKeys>) -> Arc<ZoneKeys> {
        let keys = from_upstream.unwrap_or_else(|| {
            let keys = self.decrypt_keys(state);
            // Publish no zone list until this node has a state, because observers would take an empty list to mean that
            // no zone is signed.
            let is_known = state.index > 0;
            let encoded = if is_known { feed::encode_zones(&keys) } else { Bytes::new() };
            self.0.store.set_zones(encoded);
            keys
        });
        if !keys.is_empty() {
            self.0.store.set_needed(signatures_needed(state, &keys));
        }
        let mut last = self.0.last.lock();
        if **last != keys {
            *last = Arc::new(keys);
        }
        Arc::clone(&last)
    }

    /// Records that the node answers with these keys.
    pub(crate) fn note_served(&self, keys: &Arc<ZoneKeys>) {
        self.0.served.lock().record(keys, clock::now());
    }

    /// Returns whether a zone lacks its key or is due to be signed for a new validity period.
    pub(crate) fn need_renewal(&self, state: &State, keys: &ZoneKeys) -> bool {
        keys.values().any(Option::is_none) || self.has_new_period(state, keys)
    }

    /// Returns whether any of `keys` would now sign for another validity period.
    pub(crate) fn has_new_period(&self, state: &State, keys: &ZoneKeys) -> bool {
        let time = self.signing_time(state);
        keys.iter().any(|(zone, key)| {
            key.as_ref().is_some_and(|key| (key.inception, key.expiration) != time.validity(zone))
        })
    }

    /// Returns this node's report about the signatures that it serves, or `None` if it serves no signed zone.
    pub(crate) fn report(&self) -> Option<SigningReport> {
        self.0.served.lock().report(self.0.clock.voters_ms() / 1_000, clock::now())
    }

    /// Returns the signed zones whose key cannot be decrypted.
    pub(crate) fn zones_without_key(&self) -> Vec<DnsName> {
        self.0.served.lock().zones_without_key()
    }

    /// Returns the wall clock, which is compared with the clocks of the other voters.
    pub(crate) fn clock(&self) -> WallClock {
        self.0.clock.clone()
    }

    /// Decrypts the zone keys in `state`. Only members can do this.
    pub(crate) fn decrypt_keys(&self, state: &State) -> ZoneKeys {
        let time = self.signing_time(state);
        let key = |(zone, signed): (&DnsName, &SignedZone)| {
            let (inception, expiration) = time.validity(zone);
            let other = |public: &[u8], sealed: &[u8], dnskey: Vec<u8>| {
                let signer = self.open(public, sealed)?;
                Some(signing::OtherKey { dnskey: dnskey.into(), signer })
            };
            let second = signed.rollover.as_ref().map(|rollover| {
                Some(signing::SecondKey {
                    key: other(&rollover.public, &rollover.sealed, rollover.dnskey())?,
                    signs_all: rollover.changes_algorithm(signed),
                    is_published: rollover.is_published(),
                })
            });
            let signing = signed.zone_signing.as_ref();
            let zsk = signing
                .and_then(|signing| signing.current.as_ref())
                .map(|key| other(&key.public, &key.sealed, key.dnskey()));
            // The zone cannot be served if any of its signing keys is unavailable.
            let signer = self.open(&signed.public, &signed.sealed);
            let signer =
                signer.filter(|_| !(matches!(second, Some(None)) || matches!(zsk, Some(None))));
            let published = signing.and_then(|signing| signing.published());
            let key = signer.map(|signer| signing::ZoneKey {
                dnskey: signed.dnskey().into(),
                inception,
                expiration,
                cds: match () {
                    () if signed.disabling.is_some() => signing::Cds::Delete,
                    () if signed.ds_allowed => signing::Cds::Key,
                    () => signing::Cds::None,
                },
                uses_nsec3: signed.hides_names,
                signer,
                second: second.flatten(),
                zsk: zsk.flatten(),
                published_zsk: published.map(|key| key.dnskey().into()),
                kept: signed.kept_keys.iter().map(|key| self.open_kept(key)).collect(),
            });
            (zone.clone(), key)
        };
        state.dnssec.iter().map(key).collect()
    }

    fn signing_time(&self, state: &State) -> SigningTime {
        let (clock, cluster_s) = (&self.0.clock, state.time_ms / 1_000);
        // Clocks that are behind the start of this node's certificate were never set, even if they agree.
        let issued_s =
            self.0.identity.as_ref().map_or(0, |it| it.validity().begins_s.unsigned_abs());
        if let Some(now_s) = clock.confirmed_ms().map(|ms| ms / 1_000).filter(|s| *s >= issued_s) {
            self.0.confirmed_s.store(now_s, Ordering::Relaxed);
            return SigningTime::covering(now_s, &[cluster_s.max(now_s)]);
        }
        let last_s = Some(self.0.confirmed_s.load(Ordering::Relaxed))
            .filter(|s| *s > 0)
            .unwrap_or(cluster_s);
        let own_s = clock.voters_ms() / 1_000;
        SigningTime::covering(own_s.max(last_s), &[own_s, last_s, cluster_s.max(last_s)])
    }

    /// Decrypts a key of another side. If that fails, the key is only published, and the zone is still served.
    fn open_kept(&self, key: &KeptKey) -> signing::KeptKey {
        let signer = key.sealed.as_ref().and_then(|sealed| self.open(&key.public, sealed));
        signing::KeptKey { dnskey: key.dnskey().into(), signer }
    }

    fn open(&self, public: &[u8], sealed: &[u8]) -> Option<Arc<dyn Sign>> {
        let mut open = self.0.open.lock();
        if let Some(known) = open.get(public) {
            return Some(Arc::clone(known));
        }
        let cluster = self.0.identity.as_ref()?.cluster_key().ok().flatten()?;
        match ZoneKey::open(&cluster, SigningAlgorithm::from_public_key(public), sealed) {
            Ok(key) => {
                let key: Arc<dyn Sign> =
                    Arc::new(CachingSigner { key, store: Arc::clone(&self.0.store) });
                open.insert(public.to_vec(), Arc::clone(&key));
                Some(key)
            }
            Err(error) => {
                tracing::error!(%error, "cannot decrypt the key of a signed zone: it is answered with SERVFAIL");
                None
            }
        }
    }
}

/// A decrypted key. It reuses signatures from the store, and adds the new signatures to it.
#[derive(Debug)]
struct CachingSigner {
    key: ZoneKey,
    store: Arc<SignatureStore>,
}

impl Sign for CachingSigner {
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>> {
        let name = SignatureStore::hash_of(data);
        if let Some(signature) = self.store.get(&name) {
            return Some(signature);
        }
        let signature: Arc<[u8]> = self.key.sign(data).ok()?.into();
        self.store.put(name, &signature);
        Some(signature)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signed_zones_unknown_until_first_state() {
        let keyring = Keyring::default();
        // A zone list from the data directory may be outdated, so it is cleared while the node has no state.
        keyring.0.store.set_zones(Bytes::from_static(b"before"));
        keyring.keys_for(&State::default(), None);
        assert!(keyring.0.store.zones().borrow().is_empty());
        keyring.keys_for(&State { index: 1, ..State::default() }, None);
        assert_eq!(&keyring.0.store.zones().borrow()[..], [0], "an encoded empty list");
    }
}
