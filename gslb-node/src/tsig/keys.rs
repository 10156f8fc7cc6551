//! The secrets of TSIG keys, encrypted with the cluster key.

use crate::context::{ApiError, Context};
use aws_lc_rs::hmac;
use gslb_identity::{ClusterKey, Identity, IdentityError};
use gslb_model::DnsName;
use gslb_state::tsig::{SealTsigKeys, SetTsigKey, TsigAlgorithm, TsigKey};
use gslb_state::{Command, State as Agreed};

const PURPOSE: &str = ClusterKey::TSIG_SECRET;

pub(crate) fn seal(cluster: &ClusterKey, secret: &[u8]) -> Result<Vec<u8>, IdentityError> {
    cluster.seal(PURPOSE, secret)
}

/// A key with its secret.
pub(crate) struct Signer {
    pub(crate) name: DnsName,
    /// Its name in wire form.
    pub(crate) algorithm: Vec<u8>,
    key: hmac::Key,
}

impl Signer {
    pub(crate) fn named(context: &Context, name: &DnsName) -> Result<Self, String> {
        let state = context.cluster.state();
        let missing = || format!("there is no key {name}: add it (gslbctl key add --import)");
        let key = state.tsig_keys.get(name).ok_or_else(missing)?;
        let cluster = context.identity.cluster_key().ok().flatten();
        let secret = cluster.and_then(|cluster| cluster.open(PURPOSE, &key.sealed).ok());
        let secret =
            secret.ok_or_else(|| format!("the cluster key does not open the key {name}"))?;
        Ok(Self::of_secret(name.clone(), key.algorithm, &secret))
    }

    pub(crate) fn of_secret(name: DnsName, algorithm: TsigAlgorithm, secret: &[u8]) -> Self {
        let word = algorithm.as_str();
        let hash = match algorithm {
            TsigAlgorithm::HmacSha256 => hmac::HMAC_SHA256,
            TsigAlgorithm::HmacSha384 => hmac::HMAC_SHA384,
            TsigAlgorithm::HmacSha512 => hmac::HMAC_SHA512,
        };
        let algorithm = [&[word.len() as u8], word.as_bytes(), &[0]].concat();
        Self { name, algorithm, key: hmac::Key::new(hash, secret) }
    }

    pub(crate) fn sign(&self, bytes: &[u8]) -> Vec<u8> {
        hmac::sign(&self.key, bytes).as_ref().to_vec()
    }

    pub(crate) fn verifies(&self, bytes: &[u8], signature: &[u8]) -> bool {
        hmac::verify(&self.key, bytes, signature).is_ok()
    }
}

/// The time of signatures: by the clocks of the voters, seconds since 1970.
pub(crate) fn now_s(context: &Context) -> u64 {
    context.cluster.voters_ms() / 1_000
}

/// Refuses an undo that would bring back a secret which is encrypted with an earlier cluster key.
pub(crate) fn check_opens(identity: &Identity, command: &Command) -> Result<(), ApiError> {
    let Command::SetTsigKey(SetTsigKey { name, key: Some(key), .. }) = command else {
        return Ok(());
    };
    let cluster = identity.cluster_key().ok().flatten();
    if cluster.is_some_and(|cluster| cluster.open(PURPOSE, &key.sealed).is_ok()) {
        return Ok(());
    }
    let why = format!(
        "the secret that {name} had is encrypted with an earlier cluster.key: add the key again \
         (gslbctl key add --import)"
    );
    Err(ApiError::conflict(why))
}

/// The two cluster keys during a rotation.
#[derive(Clone, Copy)]
pub(crate) struct KeyRotation<'a> {
    /// The cluster key in use.
    pub(crate) cluster: &'a ClusterKey,
    pub(crate) next: &'a ClusterKey,
}

/// All of them, for nodes that have this cluster key, and for those that have the next one already.
pub(crate) fn seal_for_both(
    state: &Agreed,
    KeyRotation { cluster, next }: KeyRotation<'_>,
    reason: String,
) -> Result<SealTsigKeys, IdentityError> {
    seal_all(state, cluster, reason, |secret| cluster.seal_for_both(next, PURPOSE, secret))
}

/// The same for the cluster key of this node alone, if they are for two; none: they are not.
pub(crate) fn seal_for_one(state: &Agreed, identity: &Identity) -> Option<SealTsigKeys> {
    if !state.tsig_keys.values().any(|key| ClusterKey::is_for_both(&key.sealed)) {
        return None;
    }
    let cluster = identity.cluster_key().ok().flatten()?;
    let reason = "every node has the new cluster.key".to_owned();
    seal_all(state, &cluster, reason, |secret| seal(&cluster, secret)).ok()
}

/// Whether this can be the next cluster key: while nodes still need the last one, only the one that follows it now.
pub(crate) fn may_follow(state: &Agreed, next: &ClusterKey) -> bool {
    let opens = |key: &TsigKey| {
        !ClusterKey::is_for_both(&key.sealed) || next.open(PURPOSE, &key.sealed).is_ok()
    };
    state.tsig_keys.values().all(opens)
}

fn seal_all(
    state: &Agreed,
    cluster: &ClusterKey,
    reason: String,
    seal: impl Fn(&[u8]) -> Result<Vec<u8>, IdentityError>,
) -> Result<SealTsigKeys, IdentityError> {
    let anew = |(name, key): (&DnsName, &TsigKey)| {
        // What nothing opens any more must not keep the others from it.
        let secret = cluster.open(PURPOSE, &key.sealed).ok();
        let sealed = secret.map(|secret| seal(&secret)).transpose()?;
        Ok((name.clone(), sealed.unwrap_or_else(|| key.sealed.clone())))
    };
    let sealed = state.tsig_keys.iter().map(anew).collect::<Result<_, _>>()?;
    Ok(SealTsigKeys { sealed, reason })
}
