//! The caller of a change, and the id of its request.

use super::error::ApiError;
use crate::control::http::authenticate::{Who, nobody};
use crate::control::http::repeats::ChangeId;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use gslb_consensus::raft::Origin;

/// A person or machine with a role, and the origin of what it asks for. Whether the role is enough depends on
/// the change.
#[derive(Clone)]
pub(crate) struct Operator {
    pub(crate) who: Who,
    pub(crate) origin: Origin,
}

impl<S: Send + Sync> FromRequestParts<S> for Operator {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        let Some(who) = parts.extensions.get::<Who>().cloned() else {
            return Err(nobody("no credentials"));
        };
        if let Some(id) = who.node {
            let message =
                format!("this is the certificate of node {id}; only operators can make changes");
            return Err(ApiError::forbidden(message));
        }
        let mut origin = Origin::new(&who.name);
        origin.caller = who.caller.clone();
        if let Some(ChangeId { client, seq }) = parts.extensions.get().copied() {
            (origin.client, origin.seq) = (client, seq);
        }
        Ok(Self { who, origin })
    }
}

impl Operator {
    /// The same one, for a second change that its request needs.
    pub(crate) fn for_another(&self) -> Self {
        let Origin { actor, caller, .. } = self.origin.clone();
        Self { who: self.who.clone(), origin: Origin { caller, ..Origin::new(actor) } }
    }
}
