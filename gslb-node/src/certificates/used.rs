//! Collects the certificates and tokens that callers present. Certificates are issued offline, so their use is the only
//! source of their expiry times.

use crate::context::Principal;
use gslb_state::{Credential, Credentials, Proof, State};
use parking_lot::Mutex;

/// The lifetime from which a token's expiry is announced, in ms. Shorter tokens are meant to expire.
const LONG_LIVED_MS: u64 = 28 * 86_400_000;

/// The credentials that this node has seen and that are not committed yet.
#[derive(Default)]
pub(crate) struct UsedCredentials(Mutex<Credentials>);

impl UsedCredentials {
    /// Notes the credential of an authenticated caller.
    pub(crate) fn note(&self, state: &State, caller: &Principal, certificate_ends_s: Option<i64>) {
        let (name, mut used) = (caller.name.clone(), self.0.lock());
        match (caller.caller.proof, certificate_ends_s) {
            (Proof::AdminCertificate | Proof::UserCertificate, Some(ends_s)) => {
                let latest_s = used.entry(Credential::Certificate(name)).or_default();
                *latest_s = ends_s.unsigned_abs().max(*latest_s);
            }
            (Proof::Token, _) => {
                let token = state.access.tokens.get(&name);
                let ends_ms =
                    token.and_then(|it| it.expires_ms.filter(|ms| *ms >= it.at_ms + LONG_LIVED_MS));
                used.extend(ends_ms.map(|ms| (Credential::Token(name), ms / 1_000)));
            }
            _ => {}
        }
    }

    /// Returns the credentials that would change `state`, and forgets the others.
    pub(super) fn uncommitted(&self, state: &State) -> Credentials {
        let mut used = self.0.lock();
        let merged = state.credentials_with(&used);
        used.retain(|it, ends_s| {
            merged.get(it) == Some(ends_s) && state.credentials.get(it) != Some(ends_s)
        });
        used.clone()
    }
}
