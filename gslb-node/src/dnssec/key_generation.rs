//! Generates the keys of signed zones, and re-encrypts them for a new cluster key.

use super::cluster_key::cannot_open_keys;
use crate::context::Context;
use crate::tsig;
use crate::tsig::keys::KeyRotation;
use gslb_api::{ErrorCode, ImportedKey, Keys, RequestError};
use gslb_data_path::compile::signing::key_tag;
use gslb_identity::{ClusterKey, Identity, IdentityError, ZoneKey};
use gslb_model::digest::unhex;
use gslb_model::{DnsName, SigningAlgorithm};
use gslb_state::State as Agreed;
use gslb_state::dnssec::{RecordKey, SealZoneKeys};
use std::collections::BTreeSet;

/// A key for another one's tag is made anew so often: tags are short.
const ATTEMPTS: usize = 8;

fn unable(what: impl ToString) -> RequestError {
    RequestError::new(503, ErrorCode::CannotSign, what.to_string())
}

/// Refuses while a node could not open a key that is made now.
fn all_nodes_open_keys(context: &Context) -> Result<(), RequestError> {
    let Some((node, why)) = cannot_open_keys(context) else { return Ok(()) };
    Err(unable(format!(
        "node {node} would answer for the zone with SERVFAIL, for it cannot open its key: {why}. Copy cluster.key \
         from the identity folder of a healthy node to its own (mode 0600)"
    )))
}

/// Generates and encrypts the keys that a requested change needs.
pub(crate) struct KeyGenerator<'a>(pub(crate) &'a Context);

impl Keys for KeyGenerator<'_> {
    fn seal_tsig(&self, secret: &[u8]) -> Result<Vec<u8>, RequestError> {
        all_nodes_open_keys(self.0)?;
        tsig::keys::seal(&own_cluster_key(self.0)?, secret).map_err(unable)
    }

    fn next(
        &self,
        zone: &DnsName,
        algorithm: Option<SigningAlgorithm>,
    ) -> Result<RecordKey, RequestError> {
        new_key(self.0, zone, algorithm)
    }

    fn first(
        &self,
        algorithm: SigningAlgorithm,
        import: Option<&ImportedKey>,
    ) -> Result<RecordKey, RequestError> {
        let key = match import {
            None => ZoneKey::create(algorithm).map_err(unable)?,
            Some(key) => {
                let bytes = |text: &str| unhex(text.trim()).unwrap_or_default();
                ZoneKey::import(algorithm, &bytes(&key.private), &bytes(&key.public))
                    .map_err(|why| RequestError::bad(format!("`key`: {why}")))?
            }
        };
        sealed_key(self.0, &key)
    }
}

fn own_cluster_key(context: &Context) -> Result<ClusterKey, RequestError> {
    let cluster = context.identity.cluster_key().map_err(unable)?;
    cluster.ok_or_else(|| unable("this node has no cluster.key: use another one"))
}

fn sealed_key(context: &Context, key: &ZoneKey) -> Result<RecordKey, RequestError> {
    all_nodes_open_keys(context)?;
    let cluster = own_cluster_key(context)?;
    Ok(RecordKey { public: key.public(), sealed: key.seal(&cluster).map_err(unable)? })
}

/// A new key for a zone that is signed; by default of the algorithm that it has.
pub(crate) fn new_key(
    context: &Context,
    zone: &DnsName,
    algorithm: Option<SigningAlgorithm>,
) -> Result<RecordKey, RequestError> {
    let state = context.cluster.state();
    let signed = state.dnssec.get(zone);
    let signed = signed.ok_or_else(|| RequestError::not_found(format!("{zone} is not signed")))?;
    let algorithm = algorithm.unwrap_or(signed.algorithm);
    let create = || ZoneKey::create(algorithm).map_err(unable);
    let taken = tags(&state);
    let mut key = create()?;
    for _ in 1..ATTEMPTS {
        // Signatures name their key by its tag.
        if tags_of(&key.public()).is_disjoint(&taken) {
            break;
        }
        key = create()?;
    }
    sealed_key(context, &key)
}

fn tags(state: &Agreed) -> BTreeSet<u16> {
    state.zone_secrets().into_iter().flat_map(|(public, _)| tags_of(public)).collect()
}

/// Those that a key has if it signs keys, and if it signs records only.
fn tags_of(public: &[u8]) -> BTreeSet<u16> {
    let for_records = RecordKey { public: public.to_vec(), sealed: Vec::new() }.dnskey();
    [key_tag(&SigningAlgorithm::dnskey(public)), key_tag(&for_records)].into()
}

/// The keys of all signed zones, for nodes that have this cluster key, and for those that have the next one already.
pub(crate) fn seal_for_both(
    state: &Agreed,
    KeyRotation { cluster, next }: KeyRotation<'_>,
    reason: String,
) -> Result<SealZoneKeys, IdentityError> {
    seal_all(state, cluster, reason, |key| key.seal_for_both(cluster, next))
}

/// Whether this can be the next cluster key: while nodes still need the last one, only the one that follows it now.
pub(crate) fn may_follow(state: &Agreed, next: &ClusterKey) -> bool {
    let opens = |(public, sealed): (&[u8], &[u8])| {
        !ClusterKey::is_for_both(sealed)
            || ZoneKey::open(next, SigningAlgorithm::of_key(public), sealed).is_ok()
    };
    state.zone_secrets().into_iter().all(opens)
}

/// The same for the cluster key of this node alone, if they are for two; none: they are not.
pub(crate) fn seal_for_one(state: &Agreed, identity: &Identity) -> Option<SealZoneKeys> {
    if !state.zone_secrets().iter().any(|(_, of)| ClusterKey::is_for_both(of)) {
        return None;
    }
    let cluster = identity.cluster_key().ok().flatten()?;
    let reason = "every node has the new cluster.key".to_owned();
    seal_all(state, &cluster, reason, |key| key.seal(&cluster)).ok()
}

fn seal_all(
    state: &Agreed,
    cluster: &ClusterKey,
    reason: String,
    seal: impl Fn(&ZoneKey) -> Result<Vec<u8>, IdentityError>,
) -> Result<SealZoneKeys, IdentityError> {
    let anew = |(public, sealed): (&[u8], &[u8])| {
        let key = ZoneKey::open(cluster, SigningAlgorithm::of_key(public), sealed)?;
        Ok((public.to_vec(), seal(&key)?))
    };
    let sealed = state.zone_secrets().into_iter().map(anew).collect::<Result<_, _>>()?;
    Ok(SealZoneKeys { sealed, reason })
}
