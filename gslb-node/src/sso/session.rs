//! The token that a person gets by signing in. It is the sign-in itself, encrypted with the cluster key, so no node
//! stores it.

use crate::context::Context;
use data_encoding::BASE64URL_NOPAD;
use gslb_api::SIGN_IN_PREFIX;
use gslb_identity::ClusterKey;
use gslb_model::moment::utc;
use gslb_state::sso::SignIn;
use serde::{Deserialize, Serialize};

#[derive(Serialize, Deserialize)]
pub(super) struct Session {
    /// The UUID of the cluster. A restored copy of a cluster may have the same key.
    pub(super) cluster: String,
    pub(super) actor: String,
    pub(super) sign_in: SignIn,
    pub(super) expires_ms: u64,
}

pub(super) fn cluster_key(context: &Context) -> Result<ClusterKey, String> {
    let missing = || format!("node {} has no cluster.key", context.identity.name);
    context.identity.cluster_key().ok().flatten().ok_or_else(missing)
}

impl Session {
    pub(super) fn token(&self, context: &Context) -> Result<String, String> {
        let text = serde_json::to_vec(self).map_err(|error| error.to_string())?;
        let sealed = cluster_key(context)?
            .seal(ClusterKey::SIGN_IN, &text)
            .map_err(|error| error.to_string())?;
        Ok(format!("{SIGN_IN_PREFIX}{}", BASE64URL_NOPAD.encode(&sealed)))
    }

    /// Decrypts a token without its prefix, and checks its expiry.
    pub(super) fn open(context: &Context, sealed: &str, now_ms: u64) -> Result<Self, String> {
        let key = cluster_key(context)?;
        let text = BASE64URL_NOPAD
            .decode(sealed.as_bytes())
            .ok()
            .and_then(|it| key.open(ClusterKey::SIGN_IN, &it).ok());
        let session = text.and_then(|text| serde_json::from_slice::<Self>(&text).ok());
        match session.filter(|session| session.cluster == context.identity.cluster_uuid) {
            None => Err("this sign-in is damaged, or is from another cluster or an earlier cluster.key: run gslbctl login".to_owned()),
            Some(session) if session.expires_ms <= now_ms => {
                Err(format!("this sign-in expired at {}: run gslbctl login", utc(session.expires_ms)))
            }
            Some(session) => Ok(session),
        }
    }
}
