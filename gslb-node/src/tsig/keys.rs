//! The secrets of TSIG keys, encrypted with the cluster key. A rotation of that key also covers other services.

use crate::context::{ApiError, Context};
use aws_lc_rs::hmac;
use gslb_identity::{ClusterKey, Identity, IdentityError};
use gslb_model::DnsName;
use gslb_state::tsig::{SealTsigKeys, SetTsigKey, TsigAlgorithm};
use gslb_state::{Command, State};

const PURPOSE: &str = ClusterKey::TSIG_SECRET;

pub(crate) fn seal(cluster: &ClusterKey, secret: &[u8]) -> Result<Vec<u8>, IdentityError> {
    cluster.seal(PURPOSE, secret)
}

/// A TSIG key with its decrypted secret, which signs and verifies messages.
pub(crate) struct Signer {
    pub(crate) name: DnsName,
    /// Name of the HMAC algorithm, in DNS wire format.
    pub(crate) algorithm: Vec<u8>,
    key: hmac::Key,
}

impl Signer {
    pub(crate) fn for_key(context: &Context, name: &DnsName) -> Result<Self, String> {
        let state = context.cluster.state();
        let missing = || format!("there is no key {name}: add it (gslbctl key add --import)");
        let key = state.tsig_keys.get(name).ok_or_else(missing)?;
        let cluster = context.identity.cluster_key().ok().flatten();
        let secret = cluster.and_then(|cluster| cluster.open(PURPOSE, &key.sealed).ok());
        let secret =
            secret.ok_or_else(|| format!("the cluster key does not open the key {name}"))?;
        Ok(Self::from_secret(name.clone(), key.algorithm, &secret))
    }

    pub(crate) fn from_secret(name: DnsName, algorithm: TsigAlgorithm, secret: &[u8]) -> Self {
        let label = algorithm.as_str();
        let hash = match algorithm {
            TsigAlgorithm::HmacSha256 => hmac::HMAC_SHA256,
            TsigAlgorithm::HmacSha384 => hmac::HMAC_SHA384,
            TsigAlgorithm::HmacSha512 => hmac::HMAC_SHA512,
        };
        let algorithm = [&[label.len() as u8], label.as_bytes(), &[0]].concat();
        Self { name, algorithm, key: hmac::Key::new(hash, secret) }
    }

    pub(crate) fn sign(&self, bytes: &[u8]) -> Vec<u8> {
        hmac::sign(&self.key, bytes).as_ref().to_vec()
    }

    pub(crate) fn verifies(&self, bytes: &[u8], signature: &[u8]) -> bool {
        hmac::verify(&self.key, bytes, signature).is_ok()
    }
}

/// Returns the time for TSIG signatures, in seconds since the Unix epoch. It is derived from the clocks of the voters.
pub(crate) fn now_s(context: &Context) -> u64 {
    context.cluster.voters_ms() / 1_000
}

/// Refuses an undo that would restore a TSIG secret that is encrypted with an earlier cluster key.
pub(crate) fn check_decryptable(identity: &Identity, command: &Command) -> Result<(), ApiError> {
    let Command::SetTsigKey(SetTsigKey { name, key: Some(key), .. }) = command else {
        return Ok(());
    };
    let cluster = identity.cluster_key().ok().flatten();
    if cluster.is_some_and(|cluster| cluster.open(PURPOSE, &key.sealed).is_ok()) {
        return Ok(());
    }
    let reason = format!(
        "the secret that {name} had is encrypted with an earlier cluster.key: add the key again \
         (gslbctl key add --import)"
    );
    Err(ApiError::conflict(reason))
}

/// Returns whether two encrypted secrets differ. Returns `false` if one cannot be decrypted, because no client can use
/// such a secret.
pub(crate) fn secrets_differ(cluster: &ClusterKey, old: &[u8], new: &[u8]) -> bool {
    match (cluster.open(PURPOSE, old), cluster.open(PURPOSE, new)) {
        (Ok(old), Ok(new)) => old != new,
        _ => false,
    }
}

/// The two cluster keys during a rotation.
#[derive(Clone, Copy)]
pub(crate) struct KeyRotation<'a> {
    /// The cluster key in use.
    pub(crate) cluster: &'a ClusterKey,
    pub(crate) next: &'a ClusterKey,
}

/// Returns the encrypted secrets of the TSIG keys and other services, each with its purpose.
pub(crate) fn sealed_secrets(state: &State) -> impl Iterator<Item = (&'static str, &[u8])> {
    let services = state.service_secrets().map(|(_, sealed)| (ClusterKey::SERVICE_SECRET, sealed));
    state.tsig_keys.values().map(|key| (PURPOSE, key.sealed.as_slice())).chain(services)
}

/// Encrypts all these secrets under both the current and the next cluster key, so that a node with either key can
/// decrypt them.
pub(crate) fn seal_for_both(
    state: &State,
    KeyRotation { cluster, next }: KeyRotation<'_>,
    reason: String,
) -> Result<SealTsigKeys, IdentityError> {
    seal_all(state, cluster, reason, |purpose, secret| cluster.seal_for_both(next, purpose, secret))
}

/// Encrypts the secrets under this node's cluster key only, to finish a key rotation. Returns `None` if no secret is
/// encrypted under two keys, or on an error.
pub(crate) fn seal_for_one(state: &State, identity: &Identity) -> Option<SealTsigKeys> {
    if !sealed_secrets(state).any(|(_, sealed)| ClusterKey::is_for_both(sealed)) {
        return None;
    }
    let cluster = identity.cluster_key().ok().flatten()?;
    let reason = "every node has the new cluster.key".to_owned();
    seal_all(state, &cluster, reason, |purpose, secret| cluster.seal(purpose, secret)).ok()
}

/// Returns whether `next` is acceptable as the next cluster key. During an unfinished rotation, only the new key of
/// that rotation is acceptable.
pub(crate) fn is_valid_next_key(state: &State, next: &ClusterKey) -> bool {
    sealed_secrets(state).all(|(purpose, sealed)| {
        !ClusterKey::is_for_both(sealed) || next.open(purpose, sealed).is_ok()
    })
}

fn seal_all(
    state: &State,
    cluster: &ClusterKey,
    reason: String,
    seal: impl Fn(&str, &[u8]) -> Result<Vec<u8>, IdentityError>,
) -> Result<SealTsigKeys, IdentityError> {
    // If a secret cannot be decrypted, leave it unchanged, so that it does not block the rotation of the other secrets.
    let reseal = |purpose, sealed: &[u8]| {
        cluster
            .open(purpose, sealed)
            .map_or_else(|_| Ok(sealed.to_vec()), |secret| seal(purpose, &secret))
    };
    let mut all = SealTsigKeys { sealed: [].into(), reason, services: [].into() };
    for (name, key) in state.tsig_keys.iter() {
        all.sealed.insert(name.clone(), reseal(PURPOSE, &key.sealed)?);
    }
    for (owner, sealed) in state.service_secrets() {
        all.services.insert(owner, reseal(ClusterKey::SERVICE_SECRET, sealed)?);
    }
    Ok(all)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_are_compared_after_decryption() {
        let (cluster, lost) = (ClusterKey::create().unwrap(), ClusterKey::create().unwrap());
        let new = seal(&cluster, b"one").unwrap();

        assert!(secrets_differ(&cluster, &seal(&cluster, b"two").unwrap(), &new));
        assert!(!secrets_differ(&cluster, &seal(&cluster, b"one").unwrap(), &new));
        assert!(!secrets_differ(&cluster, &seal(&lost, b"two").unwrap(), &new));
    }
}
