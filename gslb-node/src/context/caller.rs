//! The caller of a change, and the id of its request.

use super::error::{ApiError, Result};
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use gslb_api::ErrorCode;
use gslb_consensus::raft::Origin;
use gslb_state::{Caller, Grant};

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

#[derive(Clone, Debug)]
pub(crate) struct Who {
    /// Its name: of a certificate or of a token.
    pub(crate) name: String,
    pub(crate) caller: Caller,
    pub(crate) grant: Grant,
    /// The number, if it is a node: nodes only read here.
    pub(crate) node: Option<u64>,
}

impl Who {
    /// What tells callers apart where each has its own share.
    pub(crate) fn key(&self) -> String {
        format!("{:?} {}", self.caller.proof, self.name)
    }
}

/// 401: nobody knows who asks.
pub(crate) fn nobody(message: &str) -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, ErrorCode::Unauthorized, message)
}

/// What a change and its repeats have in common, as the agreed state remembers it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ChangeId {
    pub(crate) client: u128,
    pub(crate) seq: u64,
}
