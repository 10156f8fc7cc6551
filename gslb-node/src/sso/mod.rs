//! Single sign-on with OpenID Connect.
//!
//! ```text
//! person:   code --> sign_in: redeemed at the provider --> id_token --> claims --> rules --> session token
//! request:  session token --> decrypted with the cluster key ------------------------------> Principal
//!           ID token of a workload --> id_token --> claims --> rules ----------------------> Principal
//!                                         ^-- discovery: endpoints and keys, cached
//! ```
//!
//! Only nodes contact the provider, so client secrets never leave them. A session token needs neither the provider nor
//! a quorum.

mod claims;
mod discovery;
mod id_token;
pub(crate) mod session;
pub(crate) mod settings;
pub(crate) mod sign_in;

use crate::context::caller::unauthorized;
use crate::context::{ApiError, Context, Principal, Result, now_ms};
use claims::Claims;
use discovery::{Discoveries, REFRESH_AGE};
use futures::future::join_all;
use gslb_api::{ErrorCode, SIGN_IN_PREFIX};
use gslb_state::sso::{Provider, ProviderUse, SignIn};
use gslb_state::{Caller, Proof, State};
use id_token::IdToken;
use session::Session;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

/// Interval at which a member looks for new providers and old keys.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Sso {
    context: Arc<Context>,
    discoveries: Discoveries,
}

/// Returns whether a bearer token is a session token or a JSON Web Token.
pub(crate) fn is_sso_token(token: &str) -> bool {
    token.starts_with(SIGN_IN_PREFIX) || token.split('.').count() == 3
}

impl Sso {
    pub(crate) fn new(context: Arc<Context>) -> Self {
        Self { discoveries: Discoveries::new(context.outbound.clone()), context }
    }

    /// Returns whether this node's last attempt to get the keys of a provider failed.
    pub(crate) fn is_failing(&self, provider: &Provider) -> bool {
        self.discoveries.is_failing(provider)
    }

    /// Keeps the keys of all providers fresh, so that every member has them when a provider fails.
    pub(crate) async fn refresh_keys(self: Arc<Self>) {
        let mut ticks = gslb_clock::ticks(POLL_INTERVAL);
        loop {
            ticks.tick().await;
            let providers = Arc::clone(&self.context.cluster.state().providers);
            join_all(providers.values().map(|it| self.discoveries.refresh(it, REFRESH_AGE))).await;
        }
    }

    /// Returns the caller behind a session token or the ID token of a workload.
    pub(crate) async fn authenticate(&self, token: &str, from: String) -> Result<Principal> {
        let state = self.context.cluster.state();
        let (actor, sign_in) = match token.strip_prefix(SIGN_IN_PREFIX) {
            Some(sealed) => {
                let session = Session::open(&self.context, sealed, &state)
                    .map_err(|reason| unauthorized(&reason))?;
                (session.actor, session.sign_in)
            }
            None => {
                let token = IdToken::parse(token).map_err(refused)?;
                let (name, provider, audience) =
                    provider_of_workload(&state, &token).map_err(refused)?;
                let claims = self.verify(provider, token, audience, false).await?;
                claims.sign_in(name, provider, now_ms(&state)).map_err(ApiError::forbidden)?
            }
        };
        principal(&state, actor, sign_in, from)
    }

    /// Verifies a token. `is_trusted` is set if it comes directly from the provider.
    async fn verify(
        &self,
        provider: &Provider,
        token: IdToken<'_>,
        audience: &str,
        is_trusted: bool,
    ) -> Result<Claims> {
        let keys = match &provider.usage {
            ProviderUse::Workloads { keys: Some(keys), .. } => {
                id_token::parse_keys(keys.as_bytes()).map_err(refused)?
            }
            _ => self
                .discoveries
                .get(provider, |keys| token.is_signed_by(keys), is_trusted)
                .await
                .map_err(unavailable)?
                .keys
                .clone(),
        };
        token
            .verify(&keys, &provider.issuer, audience, gslb_clock::unix_ms() / 1_000)
            .map_err(refused)
    }
}

fn refused(reason: impl Display) -> ApiError {
    unauthorized(&format!("the ID token is refused: {reason}"))
}

/// Returns an error after which a client tries another node, which may reach the provider.
fn unavailable(reason: String) -> ApiError {
    let advice = "Existing sign-ins, certificates and tokens keep working";
    ApiError::unavailable(ErrorCode::ProviderUnavailable, format!("{reason}. {advice}"))
}

/// Returns the name, the settings and the audience of the provider that has issued a workload's token.
fn provider_of_workload<'s>(
    state: &'s State,
    token: &IdToken<'_>,
) -> Result<(&'s str, &'s Provider, &'s str), String> {
    let has_signed = |provider: &Provider| match &provider.usage {
        ProviderUse::Workloads { keys: Some(keys), .. } => {
            id_token::parse_keys(keys.as_bytes()).is_ok_and(|it| token.is_signed_by(&it))
        }
        _ => false,
    };
    // The key selects among the providers of one issuer. The caller verifies the token in any case.
    let mut all = state.providers.iter().filter(|(_, provider)| token.has_issuer(&provider.issuer));
    let first = all.next();
    let found = all.find(|(_, provider)| has_signed(provider)).or(first);
    let (name, provider) =
        found.ok_or_else(|| format!("no provider has its issuer {}", token.issuer()))?;
    match &provider.usage {
        ProviderUse::Workloads { audience, .. } => Ok((name, provider, audience)),
        ProviderUse::People { .. } => {
            Err(format!("provider {name} is for people: run gslbctl login"))
        }
    }
}

fn principal(state: &State, actor: String, sign_in: SignIn, from: String) -> Result<Principal> {
    let proof = Proof::Provider(sign_in);
    // The status is 401, because the sign-in has ended, and a console must end its session too.
    let grant = state.grant_for(&actor, proof).map_err(|reason| unauthorized(&reason))?;
    Ok(Principal {
        name: actor,
        caller: Caller { proof, certificate: String::new(), from },
        grant,
        node: None,
    })
}
