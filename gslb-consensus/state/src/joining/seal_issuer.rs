//! Stores the CA key with which nodes sign node certificates.

use super::SealedIssuer;
use crate::command::change::{Change, Sender, describe_both, or_none};
use crate::{Generation, Reply, State};
use gslb_model::limits::SEALED_LEN_MAX;
use serde::{Deserialize, Serialize};
use std::sync::Arc;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SealIssuer {
    /// The key, encrypted with the cluster key.
    pub sealed: Vec<u8>,
    /// Expiry of the signing key's CA certificate, in seconds since 1970.
    pub ends_s: u64,
    pub reason: String,
}

impl Change for SealIssuer {
    fn summary(&self, generation: Generation) -> String {
        worded!(
            generation,
            "new key that signs the certificates of nodes",
            "a key by which the nodes sign certificates"
        )
    }

    fn before_and_after(&self, before: &State, after: &State) -> (String, String) {
        let describe = |state: &State| {
            or_none(
                state.joining.issuer.as_ref().map(|issuer| format!("ends at {} s", issuer.ends_s)),
            )
        };
        describe_both(before, after, describe)
    }

    fn apply(&self, state: &mut State, _: Sender<'_>) -> Result<Option<u64>, Reply> {
        if self.sealed.is_empty() || self.sealed.len() > SEALED_LEN_MAX {
            refuse!(Invalid, "a sealed key has 1 to {SEALED_LEN_MAX} bytes");
        }
        let issuer = SealedIssuer { sealed: self.sealed.clone(), ends_s: self.ends_s };
        Arc::make_mut(&mut state.joining).issuer = Some(issuer);
        Ok(None)
    }
}
