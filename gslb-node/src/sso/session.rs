//! The token that a person gets by signing in. It is the sign-in itself, encrypted with the cluster key, so no node
//! stores it. The cluster records only the sign-outs.

use crate::context::{ApiError, Context, Principal, now_ms};
use axum::{Extension, Json};
use data_encoding::BASE64URL_NOPAD;
use gslb_api::{SIGN_IN_PREFIX, WhoReply};
use gslb_consensus::raft::Origin;
use gslb_identity::ClusterKey;
use gslb_model::moment::utc;
use gslb_state::sso::{EndSignIn, ProviderUse, SignIn, identity_of};
use gslb_state::{Command, Proof, State};
use serde::{Deserialize, Serialize};
use std::sync::Arc;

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

    /// Decrypts a token without its prefix, and checks that it has neither expired nor been ended.
    pub(super) fn open(context: &Context, sealed: &str, state: &State) -> Result<Self, String> {
        let key = cluster_key(context)?;
        let text = BASE64URL_NOPAD
            .decode(sealed.as_bytes())
            .ok()
            .and_then(|it| key.open(ClusterKey::SIGN_IN, &it).ok());
        let session = text.and_then(|text| serde_json::from_slice::<Self>(&text).ok());
        match session.filter(|session| session.cluster == context.identity.cluster_uuid) {
            None => Err("this sign-in is damaged, or is from another cluster or an earlier cluster.key: run gslbctl login".to_owned()),
            Some(session) if session.expires_ms <= now_ms(state) => {
                Err(format!("this sign-in expired at {}: run gslbctl login", utc(session.expires_ms)))
            }
            Some(session) if state.has_signed_out(&session.actor, session.sign_in) => {
                Err(format!("this sign-in of {} has ended: run gslbctl login", session.actor))
            }
            Some(session) => Ok(session),
        }
    }
}

/// Handles the operation `SignOut`.
pub(crate) async fn sign_out(
    context: Arc<Context>,
    Extension(principal): Extension<Principal>,
) -> Result<Json<WhoReply>, ApiError> {
    let Some(sign_in) = sign_in_of_person(&context.cluster.state(), &principal) else {
        let message = format!("{} has not signed in with gslbctl login", principal.name);
        return Err(ApiError::bad_request(message));
    };

    // The node proposes the command, because even the lowest role may sign out.
    let command = Command::EndSignIn(EndSignIn::new(&principal.name, sign_in));
    context.commit(command, Origin::new("leader")).await?;
    tracing::info!(actor = principal.name, from = principal.caller.from, "signed out");
    Ok(Json(principal.describe()))
}

/// Returns the caller's sign-in, or `None` for a certificate, a token or the ID token of a workload.
fn sign_in_of_person(state: &State, principal: &Principal) -> Option<SignIn> {
    let Proof::Provider(sign_in) = principal.caller.proof else { return None };
    let (provider, _) = identity_of(&principal.name)?.split_once(':')?;
    let usage = &state.providers.get(provider)?.usage;
    matches!(usage, ProviderUse::People { .. }).then_some(sign_in)
}
