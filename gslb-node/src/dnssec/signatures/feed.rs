//! An observer has no keys: it fetches the signatures that its answers need from the node that it follows.
//!
//! ```text
//!  new state or keys --compile a copy--> what is missing --fetch--> SignatureStore --> compile, publish
//!                                                           '--cannot be had--> SERVFAIL for that zone alone
//! ```

use bytes::Bytes;
use gslb_clock as clock;
use gslb_consensus::follow::{SIGNATURE_BYTES, SignatureStore, Signed};
use gslb_consensus::raft::Cluster;
use gslb_data_path::compile::{Sign, ZoneKeys, signing};
use gslb_model::DnsName;
use gslb_state::State;
use gslb_sync::IgnorePoison;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::mem::take;
use std::sync::atomic::AtomicBool;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use tokio::time::sleep;

use super::validity::GOOD_FOR_S;
use crate::compiling::{Compiling, LocalInputs, aside};
use crate::dnssec::keyring;

/// How often an observer asks which zones are signed.
const LOOK: Duration = Duration::from_secs(5);
/// How often signatures are asked for that the followed node has not made yet, and how many times.
const AGAIN: (Duration, usize) = (Duration::from_millis(100), 30);
/// More signatures than this in one fetch show that the followed node is signing a large change, not DNS updates.
const ARRIVING: u64 = 200;

/// A signed zone as observers are told of it; without a key there are no answers.
type FedZone = (DnsName, Option<FedKey>);

#[derive(Serialize, Deserialize)]
struct FedKey {
    dnskey: Vec<u8>,
    /// Whether it signs all, and whether it is published.
    second: Option<(Vec<u8>, bool, bool)>,
    for_records: Option<Vec<u8>>,
    published: Option<Vec<u8>>,
    inception: u32,
    expiration: u32,
    /// Of two values up to generation 13.
    cds: signing::Cds,
    hashes_names: bool,
}

/// What observers are told of the signed zones.
pub(crate) fn told(keys: &ZoneKeys) -> Bytes {
    let second = |of: &signing::SecondKey| (of.key.dnskey.to_vec(), of.signs_all, of.is_published);
    let key = |key: &signing::ZoneKey| FedKey {
        dnskey: key.dnskey.to_vec(),
        second: key.second.as_ref().map(second),
        for_records: key.for_records.as_ref().map(|key| key.dnskey.to_vec()),
        published: key.published.as_ref().map(|key| key.to_vec()),
        inception: key.inception,
        expiration: key.expiration,
        cds: key.cds,
        hashes_names: key.hashes_names,
    };
    let zones: Vec<FedZone> =
        keys.iter().map(|(zone, of)| (zone.clone(), of.as_ref().map(key))).collect();
    postcard::to_stdvec(&zones).unwrap_or_default().into()
}

/// What this observer was told of the signed zones; one that is not there is not known yet.
fn fed(store: &SignatureStore) -> BTreeMap<DnsName, Option<FedKey>> {
    let told = store.zones().borrow().clone();
    let zones: Vec<FedZone> = postcard::from_bytes(&told).unwrap_or_default();
    zones.into_iter().collect()
}

/// The inception of the signatures in the store, for each zone.
pub(crate) fn inceptions(store: &SignatureStore) -> impl Iterator<Item = u32> {
    fed(store).into_values().flatten().map(|key| key.inception)
}

/// The keys of the signed zones of a state; `signer` has the signatures of a zone.
fn keys(
    state: &State,
    mut fed: BTreeMap<DnsName, Option<FedKey>>,
    signer: impl Fn(&DnsName) -> Arc<dyn Sign>,
) -> ZoneKeys {
    let other = |zone: &DnsName, dnskey: Vec<u8>| signing::OtherKey {
        dnskey: dnskey.into(),
        signer: signer(zone),
    };
    let key = |zone: &DnsName, key: FedKey| signing::ZoneKey {
        dnskey: key.dnskey.into(),
        inception: key.inception,
        expiration: key.expiration,
        cds: key.cds,
        hashes_names: key.hashes_names,
        signer: signer(zone),
        second: key.second.map(|(dnskey, signs_all, is_published)| signing::SecondKey {
            key: other(zone, dnskey),
            signs_all,
            is_published,
        }),
        for_records: key.for_records.map(|dnskey| other(zone, dnskey)),
        published: key.published.map(Into::into),
    };
    let zones = state.dnssec.keys();
    zones.map(|zone| (zone.clone(), fed.remove(zone).flatten().map(|of| key(zone, of)))).collect()
}

/// Returns the signatures that were fetched, and records the missing ones.
#[derive(Debug)]
pub(crate) struct FedSigner {
    store: Arc<SignatureStore>,
    missing: Mutex<BTreeSet<Signed>>,
    /// Returned for a missing signature, so that compiling goes on. Such a result must not be served.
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

    fn missing(&self) -> BTreeSet<Signed> {
        take(&mut *self.missing.lock().ignore_poison())
    }
}

impl Sign for FedSigner {
    fn sign(&self, data: &[u8]) -> Option<Arc<[u8]>> {
        let name = SignatureStore::name(data);
        if let Some(signature) = self.store.get(&name) {
            return Some(signature);
        }
        self.missing.lock().ignore_poison().insert(name);
        self.placeholder.clone()
    }
}

/// Fetches signatures for an observer; clones are the same one.
#[derive(Clone)]
pub(crate) struct SignatureFeed {
    cluster: Cluster,
    store: Arc<SignatureStore>,
    /// The signer of everything that is served.
    strict: Arc<FedSigner>,
    /// When the followed node told of the signed zones last, s since 1970 by this node's clock.
    heard_s: Arc<AtomicU64>,
}

impl SignatureFeed {
    pub(crate) fn new(cluster: &Cluster, store: &Arc<SignatureStore>) -> Self {
        let strict = FedSigner::strict(store);
        Self { cluster: cluster.clone(), store: Arc::clone(store), strict, heard_s: Arc::default() }
    }

    /// Until when signatures hold at least by what the followed node told, s since 1970 by this node's clock: that may be
    /// wrong, and nobody compares it.
    pub(crate) fn good_until_s(&self) -> u64 {
        self.heard_s.load(Ordering::Relaxed).saturating_add(GOOD_FOR_S)
    }

    /// Asks which zones are signed for as long as the node lives.
    pub(crate) async fn follow_zones(self) {
        loop {
            self.cluster.is_fed().await;
            self.ask_zones().await;
            sleep(LOOK).await;
        }
    }

    async fn ask_zones(&self) {
        match self.cluster.fetch_signed_zones().await {
            // A node that has not compiled anything yet does not know.
            Ok(zones) if !zones.is_empty() => {
                self.store.set_zones(zones);
                self.heard_s.store(clock::unix_ms() / 1_000, Ordering::Relaxed);
            }
            Ok(_) => {}
            Err(error) => tracing::debug!(error, "cannot ask which zones are signed"),
        }
    }

    /// The keys of the signed zones, with all signatures that a state needs. A zone that some are missing of has no key,
    /// and neither had those that are `served` without: nobody waits for them.
    ///
    /// The followed node builds changes together that come close to each other, so it may never sign the serial of this
    /// state: while signatures are missing, the `newest` state takes its place.
    pub(crate) async fn prepare(
        &self,
        compiling: &Compiling,
        state: &mut Arc<State>,
        newest: &(impl Fn() -> Arc<State> + Sync),
        parts: LocalInputs<'_>,
        served: &ZoneKeys,
    ) -> ZoneKeys {
        let is_new = |zone: &DnsName| !matches!(served.get(zone), Some(None));
        // A node that is cut off has nobody to wait for.
        let tries = if parts.own.is_empty() { AGAIN.1 } else { 1 };
        let (mut missing, mut tries_left) = (BTreeMap::new(), tries);
        while tries_left > 0 {
            let newest = newest();
            // The GeoIP data belongs to the state.
            if newest.places == state.places {
                *state = newest;
            }
            if state.dnssec.is_empty() {
                return ZoneKeys::new();
            }
            let (revision, fetched) = (state.revision(), self.store.changes());
            missing = self.fetch_missing(compiling, state, parts).await;
            if !missing.keys().any(is_new) {
                break;
            }
            // The followed node may need minutes for a large zone: wait for as long as it delivers.
            let is_arriving = self.store.changes() - fetched > ARRIVING;
            tracing::debug!(%revision, is_arriving, "waiting for signatures");
            tries_left = if is_arriving && tries > 1 { tries } else { tries_left - 1 };
            sleep(AGAIN.0).await;
        }
        let strict = |_: &DnsName| Arc::clone(&self.strict) as Arc<dyn Sign>;
        let mut keys = keys(state, fed(&self.store), strict);
        for (zone, why) in missing {
            if is_new(&zone) {
                tracing::warn!(%zone, why, "cannot fetch the signatures of a zone");
            }
            keys.insert(zone, None);
        }
        keys
    }

    /// Fetches the signatures that a state needs; the zones that some are still missing of, and why.
    async fn fetch_missing(
        &self,
        compiling: &Compiling,
        state: &Arc<State>,
        LocalInputs { own, table }: LocalInputs<'_>,
    ) -> BTreeMap<DnsName, String> {
        let mut known = fed(&self.store);
        if state.dnssec.keys().any(|zone| !known.contains_key(zone)) {
            self.ask_zones().await;
            known = fed(&self.store);
        }
        let of_zone = |zone: &DnsName| (zone.clone(), FedSigner::collecting(&self.store));
        let signers: BTreeMap<_, _> = state.dnssec.keys().map(of_zone).collect();
        let unknown = state.dnssec.keys().filter(|zone| !known.contains_key(*zone));
        let mut missing: BTreeMap<_, _> =
            unknown.map(|zone| (zone.clone(), "not told of its keys yet".to_owned())).collect();
        let none = FedSigner::strict(&self.store);
        let keys = keys(state, known, |zone| {
            Arc::clone(signers.get(zone).unwrap_or(&none)) as Arc<dyn Sign>
        });
        // A store that is still sized for the previous state would evict the new signatures as they arrive.
        self.store.need(keyring::needed(state, &keys));
        let (compiling, state) = (compiling.clone(), Arc::clone(state));
        let (own, table) = (own.clone(), Arc::clone(table));
        let tried = aside(move || {
            compiling.try_keys(Arc::new(keys), &state, LocalInputs { own: &own, table: &table });
        });
        let tried = tried.await;
        let needed: BTreeMap<_, _> =
            signers.into_iter().map(|(zone, signer)| (zone, signer.missing())).collect();
        let all = needed.values().flatten().copied().collect();
        let fetched = match tried {
            Ok(()) => self.fetch(&all).await.map(drop),
            Err(why) => Err(why),
        };
        for (zone, needed) in needed {
            let count = needed.iter().filter(|one| self.store.get(one).is_none()).count();
            if count > 0 {
                let why = fetched.clone().err();
                missing.insert(zone, why.unwrap_or_else(|| format!("{count} are not there yet")));
            }
        }
        missing
    }

    /// Fetches what would be answered if regions failed, as far as it is there.
    pub(crate) async fn fetch_ahead(
        &self,
        compiling: Compiling,
        state: Arc<State>,
        is_cancelled: Arc<AtomicBool>,
    ) {
        let signer = FedSigner::collecting(&self.store);
        let keys = keys(&state, fed(&self.store), |_| Arc::clone(&signer) as Arc<dyn Sign>);
        let signed = aside(move || compiling.sign_ahead(Arc::new(keys), &state, &is_cancelled));
        if let Err(error) = signed.await {
            tracing::warn!(error, "cannot find out which signatures may be needed");
        }
        if let Err(error) = self.fetch(&signer.missing()).await {
            tracing::debug!(error, "cannot fetch signatures ahead");
        }
    }

    /// Fetches the signatures that the active serving set has lacked, and returns how many of them are there now.
    pub(crate) async fn fetch_wanted(&self) -> usize {
        let wanted = self.strict.missing();
        if let Err(error) = self.fetch(&wanted).await {
            tracing::debug!(error, "cannot fetch the signatures of changed answers");
        }
        wanted.iter().filter(|signed| self.store.get(signed).is_some()).count()
    }

    /// Fetches signatures; how many there were.
    async fn fetch(&self, missing: &BTreeSet<Signed>) -> Result<usize, String> {
        /// Most signatures in one answer.
        const MOST: usize = 50_000;
        let mut count = 0;
        for part in missing.iter().collect::<Vec<_>>().chunks(MOST) {
            let signed = part.iter().flat_map(|signed| signed.iter().copied()).collect();
            count += self.store.take_in(&self.cluster.fetch_signatures(signed).await?);
        }
        Ok(count)
    }
}
