//! Generates the keys of signed zones, and re-encrypts them for a new cluster key.

use super::cluster_key::member_unable_to_decrypt;
use crate::context::Context;
use crate::tsig::keys::KeyRotation;
use crate::webhooks::receiver::Receiver;
use crate::{sso, tsig};
use gslb_api::{ErrorCode, ImportedKey, Keys, RequestError};
use gslb_data_path::compile::signing::key_tag;
use gslb_identity::{ClusterKey, Identity, IdentityError, ZoneKey};
use gslb_model::digest::unhex;
use gslb_model::{AppId, DnsName, SigningAlgorithm};
use gslb_state::State;
use gslb_state::dnssec::{SealZoneKeys, Zsk};
use gslb_state::sso::Provider;
use gslb_state::webhooks::NewWebhook;
use std::collections::BTreeSet;

/// Maximum number of attempts to generate a key with an unused key tag. Tags can collide, because they have only 16
/// bits.
const ATTEMPTS: usize = 8;

fn cannot_sign(message: impl ToString) -> RequestError {
    RequestError::new(503, ErrorCode::CannotSign, message.to_string())
}

/// Returns an error if some member would be unable to decrypt a new key.
fn check_all_members_can_decrypt(context: &Context) -> Result<(), RequestError> {
    let Some((node, reason)) = member_unable_to_decrypt(context) else { return Ok(()) };
    Err(cannot_sign(format!(
        "node {node} would answer for the zone with SERVFAIL, because it cannot decrypt its key: {reason}. Copy \
         cluster.key from the identity directory of a healthy node to that of this node (mode 0600)"
    )))
}

/// Generates and encrypts the keys that a requested change needs.
pub(crate) struct KeyGenerator<'a>(pub(crate) &'a Context);

impl Keys for KeyGenerator<'_> {
    fn seal_tsig(&self, secret: &[u8]) -> Result<Vec<u8>, RequestError> {
        check_all_members_can_decrypt(self.0)?;
        tsig::keys::seal(&own_cluster_key(self.0)?, secret).map_err(cannot_sign)
    }

    fn seal_webhook(
        &self,
        url: &str,
        key: &[u8],
        app: Option<AppId>,
    ) -> Result<NewWebhook, RequestError> {
        let (receiver, host) = Receiver::new(url, key).map_err(RequestError::bad_request)?;
        let sealed = receiver.seal(&own_cluster_key(self.0)?).map_err(cannot_sign)?;
        Ok(NewWebhook { sealed, host, app })
    }

    fn seal_provider(
        &self,
        provider: Provider,
        secrets: [Option<String>; 2],
    ) -> Result<Provider, RequestError> {
        sso::settings::check(&provider).map_err(RequestError::bad_request)?;
        if secrets.iter().all(Option::is_none) {
            return Ok(provider);
        }
        let sealed =
            sso::settings::seal(&own_cluster_key(self.0)?, &secrets).map_err(cannot_sign)?;
        Ok(Provider { sealed, ..provider })
    }

    fn next_key(
        &self,
        zone: &DnsName,
        algorithm: Option<SigningAlgorithm>,
    ) -> Result<Zsk, RequestError> {
        new_key(self.0, zone, algorithm)
    }

    fn first_key(
        &self,
        algorithm: SigningAlgorithm,
        import: Option<&ImportedKey>,
    ) -> Result<Zsk, RequestError> {
        let key = match import {
            None => ZoneKey::create(algorithm).map_err(cannot_sign)?,
            Some(key) => {
                let bytes = |text: &str| unhex(text.trim()).unwrap_or_default();
                ZoneKey::import(algorithm, &bytes(&key.private), &bytes(&key.public))
                    .map_err(|reason| RequestError::bad_request(format!("`key`: {reason}")))?
            }
        };
        sealed_key(self.0, &key)
    }
}

fn own_cluster_key(context: &Context) -> Result<ClusterKey, RequestError> {
    let cluster = context.identity.cluster_key().map_err(cannot_sign)?;
    cluster.ok_or_else(|| cannot_sign("this node has no cluster.key: use another one"))
}

fn sealed_key(context: &Context, key: &ZoneKey) -> Result<Zsk, RequestError> {
    check_all_members_can_decrypt(context)?;
    let cluster = own_cluster_key(context)?;
    Ok(Zsk { public: key.public(), sealed: key.seal(&cluster).map_err(cannot_sign)? })
}

/// Generates a new key for a signed zone. The algorithm defaults to the zone's current algorithm.
pub(crate) fn new_key(
    context: &Context,
    zone: &DnsName,
    algorithm: Option<SigningAlgorithm>,
) -> Result<Zsk, RequestError> {
    let state = context.cluster.state();
    let signed = state.dnssec.get(zone);
    let signed = signed.ok_or_else(|| RequestError::not_found(format!("{zone} is not signed")))?;
    let algorithm = algorithm.unwrap_or(signed.algorithm);
    let create = || ZoneKey::create(algorithm).map_err(cannot_sign);
    let taken = tags_in_use(&state);
    let mut key = create()?;
    for _ in 1..ATTEMPTS {
        // Avoid duplicate tags, because signatures identify their key by its tag.
        if tags_of(&key.public()).is_disjoint(&taken) {
            break;
        }
        key = create()?;
    }
    sealed_key(context, &key)
}

fn tags_in_use(state: &State) -> BTreeSet<u16> {
    state.zone_secrets().into_iter().flat_map(|(public, _)| tags_of(public)).collect()
}

/// Returns the key tags that a public key has as a KSK and as a ZSK.
fn tags_of(public: &[u8]) -> BTreeSet<u16> {
    let zsk = Zsk { public: public.to_vec(), sealed: Vec::new() }.dnskey();
    [key_tag(&SigningAlgorithm::dnskey(public)), key_tag(&zsk)].into()
}

/// Encrypts the keys of all signed zones for both the current and the next cluster key.
pub(crate) fn seal_for_both(
    state: &State,
    KeyRotation { cluster, next }: KeyRotation<'_>,
    reason: String,
) -> Result<SealZoneKeys, IdentityError> {
    seal_all(state, cluster, reason, |key| key.seal_for_both(cluster, next))
}

/// Returns whether `next` may become the next cluster key. While a rotation is in progress, only the new key of that
/// rotation is allowed.
pub(crate) fn is_allowed_next_key(state: &State, next: &ClusterKey) -> bool {
    let opens = |(public, sealed): (&[u8], &[u8])| {
        !ClusterKey::is_for_both(sealed)
            || ZoneKey::open(next, SigningAlgorithm::from_public_key(public), sealed).is_ok()
    };
    state.zone_secrets().into_iter().all(opens)
}

/// Re-encrypts the zone keys for this node's cluster key only, to finish a rotation of the cluster key. Returns `None`
/// on failure, or if no zone key is encrypted for two cluster keys.
pub(crate) fn seal_for_one(state: &State, identity: &Identity) -> Option<SealZoneKeys> {
    if !state.zone_secrets().iter().any(|(_, sealed)| ClusterKey::is_for_both(sealed)) {
        return None;
    }
    let cluster = identity.cluster_key().ok().flatten()?;
    let reason = "every node has the new cluster.key".to_owned();
    seal_all(state, &cluster, reason, |key| key.seal(&cluster)).ok()
}

fn seal_all(
    state: &State,
    cluster: &ClusterKey,
    reason: String,
    seal: impl Fn(&ZoneKey) -> Result<Vec<u8>, IdentityError>,
) -> Result<SealZoneKeys, IdentityError> {
    let reseal = |(public, sealed): (&[u8], &[u8])| {
        let key = ZoneKey::open(cluster, SigningAlgorithm::from_public_key(public), sealed)?;
        Ok((public.to_vec(), seal(&key)?))
    };
    let sealed = state.zone_secrets().into_iter().map(reseal).collect::<Result<_, _>>()?;
    Ok(SealZoneKeys { sealed, reason })
}
