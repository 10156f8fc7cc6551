//! Fetches signatures for an observer from its upstream node, because observers have no private keys.
//!
//! The observer first compiles a copy of each new state to find out which signatures it lacks, and then fetches them.
//! If the signatures of a zone are unavailable, only that zone is answered with SERVFAIL.
//!
//! ```text
//!  new state or keys --compile a copy--> missing entries --fetch--> SignatureStore --> compile, publish
//!                                                           '--unavailable--> SERVFAIL for that zone only
//! ```

use bytes::Bytes;
use geo::PlaceTable;
use gslb_clock as clock;
use gslb_consensus::follow::{SIGNATURE_BYTES, SignatureStore, SignedDataHash};
use gslb_consensus::raft::Cluster;
use gslb_data_path::compile::{Sign, ZoneKeys, signing};
use gslb_model::DnsName;
use gslb_state::{ServedState, State};
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::time::sleep;

use super::validity::REMAINING_VALIDITY_MIN_S;
use crate::compiling::{SharedCompiler, run_low_priority};
use crate::dnssec::keyring;

/// Interval at which an observer fetches the list of signed zones.
const POLL_INTERVAL: Duration = Duration::from_secs(5);
/// Retry interval and number of attempts for signatures that the upstream node has not created yet.
const RETRY: (Duration, usize) = (Duration::from_millis(100), 30);
/// Threshold for detecting that the upstream node is signing a large change rather than DNS updates. An observer keeps
/// waiting as long as each fetch returns more signatures than this.
const LARGE_CHANGE_SIGNATURES: u64 = 200;

/// A signed zone as it is sent to observers. A zone without a key cannot be served.
type FeedZone = (DnsName, Option<FeedKey>);

#[derive(Serialize, Deserialize)]
struct FeedKey {
    dnskey: Vec<u8>,
    /// The second key during a rollover: its DNSKEY, whether it signs all RRsets, and whether it is published.
    second: Option<(Vec<u8>, bool, bool)>,
    for_records: Option<Vec<u8>>,
    published: Option<Vec<u8>>,
    inception: u32,
    expiration: u32,
    /// The CDS record to publish.
    cds: signing::Cds,
    hashes_names: bool,
    /// The kept keys are encoded after the list of zones, because the layout of this struct is released.
    #[serde(skip)]
    kept: Vec<FeedKeptKey>,
}

#[derive(Clone, Serialize, Deserialize)]
struct FeedKeptKey {
    dnskey: Vec<u8>,
    signs_keys: bool,
}

/// The kept keys of the zones that have any. They occur only after a takeover, which requires feed version 6.
type FeedKeptKeys = BTreeMap<DnsName, Vec<FeedKeptKey>>;

/// Encodes the signed zones and their public keys for observers.
pub(crate) fn encode_zones(keys: &ZoneKeys) -> Bytes {
    let second = |second: &signing::SecondKey| {
        (second.key.dnskey.to_vec(), second.signs_all, second.is_published)
    };
    let key = |key: &signing::ZoneKey| FeedKey {
        dnskey: key.dnskey.to_vec(),
        second: key.second.as_ref().map(second),
        for_records: key.zsk.as_ref().map(|key| key.dnskey.to_vec()),
        published: key.published_zsk.as_ref().map(|key| key.to_vec()),
        inception: key.inception,
        expiration: key.expiration,
        cds: key.cds,
        hashes_names: key.uses_nsec3,
        kept: key
            .kept
            .iter()
            .map(|key| FeedKeptKey {
                dnskey: key.dnskey.to_vec(),
                signs_keys: key.signer.is_some(),
            })
            .collect(),
    };
    let zones: Vec<FeedZone> =
        keys.iter().map(|(zone, zone_key)| (zone.clone(), zone_key.as_ref().map(key))).collect();
    let kept = |(zone, key): &FeedZone| Some((zone.clone(), key.as_ref()?.kept.clone()));
    let kept: FeedKeptKeys =
        zones.iter().filter_map(kept).filter(|(_, keys)| !keys.is_empty()).collect();
    let encoded = match kept.is_empty() {
        true => postcard::to_vec(&zones),
        false => postcard::to_vec(&(zones, kept)),
    };
    encoded.unwrap_or_default().into()
}

/// Decodes the list of signed zones that this observer has received. A zone is missing from the result if its keys have
/// not arrived yet.
fn received_zones(store: &SignatureStore) -> BTreeMap<DnsName, Option<FeedKey>> {
    let encoded = store.zones().borrow().clone();
    let (zones, rest): (Vec<FeedZone>, _) = postcard::take_from_bytes(&encoded).unwrap_or_default();
    let mut zones: BTreeMap<_, _> = zones.into_iter().collect();
    for (zone, kept) in postcard::from_bytes::<FeedKeptKeys>(rest).unwrap_or_default() {
        if let Some(Some(key)) = zones.get_mut(&zone) {
            key.kept = kept;
        }
    }
    zones
}

/// Returns the inception time of the stored signatures for each zone.
pub(crate) fn inceptions(store: &SignatureStore) -> impl Iterator<Item = u32> {
    received_zones(store).into_values().flatten().map(|key| key.inception)
}

/// Builds the keys of the signed zones in `state`. `signer` returns the source of a zone's signatures.
fn build_keys(
    state: &State,
    mut received: BTreeMap<DnsName, Option<FeedKey>>,
    signer: impl Fn(&DnsName) -> Arc<dyn Sign>,
) -> ZoneKeys {
    let other = |zone: &DnsName, dnskey: Vec<u8>| signing::OtherKey {
        dnskey: dnskey.into(),
        signer: signer(zone),
    };
    let key = |zone: &DnsName, key: FeedKey| signing::ZoneKey {
        dnskey: key.dnskey.into(),
        inception: key.inception,
        expiration: key.expiration,
        cds: key.cds,
        uses_nsec3: key.hashes_names,
        signer: signer(zone),
        second: key.second.map(|(dnskey, signs_all, is_published)| signing::SecondKey {
            key: other(zone, dnskey),
            signs_all,
            is_published,
        }),
        zsk: key.for_records.map(|dnskey| other(zone, dnskey)),
        published_zsk: key.published.map(Into::into),
        kept: key
            .kept
            .into_iter()
            .map(|FeedKeptKey { dnskey, signs_keys }| signing::KeptKey {
                dnskey: dnskey.into(),
                signer: signs_keys.then(|| signer(zone)),
            })
            .collect(),
    };
    let zones = state.dnssec.keys();
    zones
        .map(|zone| {
            (zone.clone(), received.remove(zone).flatten().map(|feed_key| key(zone, feed_key)))
        })
        .collect()
}

/// A signer that returns fetched signatures and records the missing signatures.
#[derive(Debug)]
pub(crate) struct FedSigner {
    store: Arc<SignatureStore>,
    missing: Mutex<BTreeSet<SignedDataHash>>,
    /// The value returned for a missing signature, so that compilation can continue. The compiled result must not be
    /// served.
    placeholder: Option<Arc<[u8]>>,
}

impl FedSigner {
    /// Returns a signer that fails for a missing signature.
    pub(crate) fn strict(store: &Arc<SignatureStore>) -> Arc<Self> {
        Arc::new(Self { store: Arc::clone(store), missing: Mutex::default(), placeholder: None })
    }

    fn collecting(store: &Arc<SignatureStore>) -> Arc<Self> {
        let placeholder = Some([0; SIGNATURE_BYTES].as_slice().into());
        Arc::new(Self { store: Arc::clone(store), missing: Mutex::default(), placeholder })
    }

    fn take_missing(&self) -> BTreeSet<SignedDataHash> {
        take(&mut *self.missing.lock())
    }
}

impl Sign for FedSigner {
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>> {
        let name = SignatureStore::hash_of(data);
        if let Some(signature) = self.store.get(&name) {
            return Some(signature);
        }
        self.missing.lock().insert(name);
        self.placeholder.clone()
    }
}

/// Fetches signatures for an observer. Clones share their state.
#[derive(Clone)]
pub(crate) struct SignatureFeed {
    cluster: Cluster,
    store: Arc<SignatureStore>,
    /// The signer for all served answers. It fails if a signature is missing.
    strict: Arc<FedSigner>,
    /// Time at which the list of signed zones was last fetched from the upstream node, in seconds since the Unix epoch
    /// by the local clock.
    last_fetch_s: Arc<AtomicU64>,
}

impl SignatureFeed {
    pub(crate) fn new(cluster: &Cluster, store: &Arc<SignatureStore>) -> Self {
        let strict = FedSigner::strict(store);
        Self {
            cluster: cluster.clone(),
            store: Arc::clone(store),
            strict,
            last_fetch_s: Arc::default(),
        }
    }

    /// Returns the time until which the upstream node's signatures are known to be valid, in seconds since the Unix
    /// epoch. It is relative to the local clock, because an observer's clock may be wrong and is never compared with
    /// other clocks.
    pub(crate) fn valid_until_s(&self) -> u64 {
        self.last_fetch_s.load(Ordering::Relaxed).saturating_add(REMAINING_VALIDITY_MIN_S)
    }

    /// Periodically fetches the list of signed zones, until the node stops.
    pub(crate) async fn poll_zones(self) {
        loop {
            self.cluster.wait_until_fed().await;
            self.fetch_zones().await;
            sleep(POLL_INTERVAL).await;
        }
    }

    async fn fetch_zones(&self) {
        match self.cluster.fetch_signed_zones().await {
            // An empty reply means that the upstream node has not compiled a state yet.
            Ok(zones) if !zones.is_empty() => {
                self.store.set_zones(zones);
                self.last_fetch_s.store(clock::unix_ms() / 1_000, Ordering::Relaxed);
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(error, "cannot fetch the list of signed zones"),
        }
    }

    /// Fetches all signatures that `state` needs, and returns the keys of the signed zones. A zone with missing
    /// signatures gets no key. Does not wait for zones that already have no key in `served`.
    ///
    /// The upstream node combines closely spaced changes into one build, so it may never sign the zone serials of
    /// `state`. While signatures are missing, this function therefore replaces `state` with the result of `newest`.
    pub(crate) async fn prepare(
        &self,
        compiling: &SharedCompiler,
        state: &mut ServedState,
        newest: &(impl Fn() -> ServedState + Sync),
        table: &Arc<PlaceTable>,
        is_cut_off: bool,
        served: &ZoneKeys,
    ) -> ZoneKeys {
        let is_new = |zone: &DnsName| !matches!(served.get(zone), Some(None));
        // Do not retry while this node is cut off from the cluster.
        let tries = if is_cut_off { 1 } else { RETRY.1 };
        let (mut missing, mut tries_left) = (BTreeMap::new(), tries);
        while tries_left > 0 {
            let newest = newest();
            // Only switch to a newer state that uses the same GeoIP data.
            if newest.places == state.places {
                *state = newest;
            }
            if state.dnssec.is_empty() {
                return ZoneKeys::new();
            }
            let (revision, fetched) = (state.revision(), self.store.changes());
            missing = self.fetch_missing(compiling, state, table).await;
            if !missing.keys().any(is_new) {
                break;
            }
            // The upstream node may need minutes for a large zone, so keep waiting while signatures arrive.
            let is_arriving = self.store.changes() - fetched > LARGE_CHANGE_SIGNATURES;
            tracing::debug!(%revision, is_arriving, "waiting for signatures");
            tries_left = if is_arriving && tries > 1 { tries } else { tries_left - 1 };
            sleep(RETRY.0).await;
        }
        let strict = |_: &DnsName| Arc::clone(&self.strict) as Arc<dyn Sign>;
        let mut keys = build_keys(state, received_zones(&self.store), strict);
        for (zone, reason) in missing {
            if is_new(&zone) {
                tracing::warn!(%zone, reason, "cannot fetch the signatures of a zone");
            }
            keys.insert(zone, None);
        }
        keys
    }

    /// Fetches the signatures that `state` needs. Returns the zones that still lack signatures, each with the reason.
    async fn fetch_missing(
        &self,
        compiling: &SharedCompiler,
        state: &ServedState,
        table: &Arc<PlaceTable>,
    ) -> BTreeMap<DnsName, String> {
        let mut known = received_zones(&self.store);
        if state.dnssec.keys().any(|zone| !known.contains_key(zone)) {
            self.fetch_zones().await;
            known = received_zones(&self.store);
        }
        let zone_signer = |zone: &DnsName| (zone.clone(), FedSigner::collecting(&self.store));
        let signers: BTreeMap<_, _> = state.dnssec.keys().map(zone_signer).collect();
        let unknown = state.dnssec.keys().filter(|zone| !known.contains_key(*zone));
        let mut missing: BTreeMap<_, _> = unknown
            .map(|zone| (zone.clone(), "its keys have not been received yet".to_owned()))
            .collect();
        let fallback = FedSigner::strict(&self.store);
        let keys = build_keys(state, known, |zone| {
            Arc::clone(signers.get(zone).unwrap_or(&fallback)) as Arc<dyn Sign>
        });
        // Resize the signature store before fetching. A store that is still sized for the previous state would evict
        // the new signatures as they arrive.
        self.store.set_needed(keyring::signatures_needed(state, &keys));
        let (compiling, state) = (compiling.clone(), state.clone());
        let table = Arc::clone(table);
        let tried = run_low_priority(move || {
            compiling.try_keys(Arc::new(keys), &state, &table);
        });
        let tried = tried.await;
        let needed: BTreeMap<_, _> =
            signers.into_iter().map(|(zone, signer)| (zone, signer.take_missing())).collect();
        let all = needed.values().flatten().copied().collect();
        let fetched = match tried {
            Ok(()) => self.fetch(&all).await.map(drop),
            Err(reason) => Err(reason),
        };
        for (zone, needed) in needed {
            let count = needed.iter().filter(|name| self.store.get(name).is_none()).count();
            if count > 0 {
                let reason = fetched.clone().err();
                missing.insert(
                    zone,
                    reason.unwrap_or_else(|| format!("{count} signatures are not available yet")),
                );
            }
        }
        missing
    }

    /// Prefetches the signatures of failover answers, as far as the upstream node has them.
    pub(crate) async fn fetch_ahead(
        &self,
        compiling: SharedCompiler,
        state: Arc<State>,
        is_cancelled: Arc<AtomicBool>,
    ) {
        let signer = FedSigner::collecting(&self.store);
        let keys = build_keys(&state, received_zones(&self.store), |_| {
            Arc::clone(&signer) as Arc<dyn Sign>
        });
        let signed =
            run_low_priority(move || compiling.sign_ahead(Arc::new(keys), &state, &is_cancelled));
        if let Err(error) = signed.await {
            tracing::warn!(error, "cannot find out which signatures may be needed");
        }
        if let Err(error) = self.fetch(&signer.take_missing()).await {
            tracing::debug!(error, "cannot prefetch signatures");
        }
    }

    /// Fetches the signatures that the active serving set was missing, and returns how many of them are available now.
    pub(crate) async fn fetch_wanted(&self) -> usize {
        let wanted = self.strict.take_missing();
        if let Err(error) = self.fetch(&wanted).await {
            tracing::debug!(error, "cannot fetch the signatures of changed answers");
        }
        wanted.iter().filter(|signed| self.store.get(signed).is_some()).count()
    }

    /// Fetches the `missing` signatures into the store, and returns how many were received.
    async fn fetch(&self, missing: &BTreeSet<SignedDataHash>) -> Result<usize, String> {
        /// Maximum number of signatures per request.
        const BATCH_MAX: usize = 50_000;
        let mut count = 0;
        for part in missing.iter().collect::<Vec<_>>().chunks(BATCH_MAX) {
            let signed = part.iter().flat_map(|signed| signed.iter().copied()).collect();
            count += self.store.import(&self.cluster.fetch_signatures(signed).await?);
        }
        Ok(count)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dnssec::warnings::tests::signed;

    #[test]
    fn observers_receive_kept_keys_after_the_released_list() {
        let (zone, state) = signed(true);
        let store = Arc::new(SignatureStore::default());
        let signer: Arc<dyn Sign> = FedSigner::strict(&store);
        let keys = |kept| {
            let key = signing::ZoneKey {
                dnskey: [1].into(),
                inception: 1,
                expiration: 2,
                cds: signing::Cds::Key,
                uses_nsec3: false,
                signer: Arc::clone(&signer),
                second: None,
                zsk: None,
                published_zsk: None,
                kept,
            };
            ZoneKeys::from([(zone.clone(), Some(key))])
        };
        let ksk = signing::KeptKey { dnskey: [2].into(), signer: Some(Arc::clone(&signer)) };
        let zsk = signing::KeptKey { dnskey: [3].into(), signer: None };
        let (plain, with_kept) = (keys(Vec::new()), keys(vec![ksk, zsk]));
        assert!(encode_zones(&with_kept).starts_with(&encode_zones(&plain)));
        for sent in [plain, with_kept] {
            store.set_zones(encode_zones(&sent));
            assert_eq!(build_keys(&state, received_zones(&store), |_| Arc::clone(&signer)), sent);
        }
    }
}
