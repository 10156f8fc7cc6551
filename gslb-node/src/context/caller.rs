//! The authenticated caller of a request, and the ID by which a repeated change is recognised.

use super::error::{ApiError, Result};
use axum::extract::FromRequestParts;
use axum::http::StatusCode;
use axum::http::request::Parts;
use gslb_api::WhoReply;
use gslb_api::operations::{Operation, PlanChange};
use gslb_api::{ACCEPT_HEADER, Accepted, ErrorCode};
use gslb_consensus::raft::Origin;
use gslb_model::AppId;
use gslb_model::document::Secrecy;
use gslb_state::access::Action;
use gslb_state::{Caller, Grant, Proof, Role};
use gslb_state::{Sender, State};

/// Extractor for the user or token that requests a change. It includes the origin of the request, which is recorded
/// with the change. The caller's role is checked later, because the required role depends on the change.
#[derive(Clone)]
pub(crate) struct Operator {
    pub(crate) principal: Principal,
    pub(crate) origin: Origin,
    /// `None` if the client does not know `--accept`.
    pub(crate) accepted: Option<Accepted>,
}

impl<S: Send + Sync> FromRequestParts<S> for Operator {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _state: &S) -> Result<Self, ApiError> {
        let Some(principal) = parts.extensions.get::<Principal>().cloned() else {
            return Err(unauthorized("no credentials"));
        };
        // A plan changes nothing, so a node may request it.
        if principal.node.is_some() && parts.uri.path() != PlanChange::PATH {
            let message = "this is the certificate of a node; only operators can make changes";
            return Err(ApiError::forbidden(message));
        }
        let mut origin = Origin::new(&principal.name);
        origin.caller = principal.caller.clone();
        if let Some(ChangeId { client, seq }) = parts.extensions.get().copied() {
            (origin.client, origin.seq) = (client, seq);
        }
        let accepted = accept_header(parts).map(|text| text.parse::<Accepted>()).transpose();
        Ok(Self { principal, origin, accepted: accepted.map_err(ApiError::bad_request)? })
    }
}

/// Returns the joined values of the header with the accepted findings.
pub(crate) fn accept_header(parts: &Parts) -> Option<String> {
    let values = parts.headers.get_all(ACCEPT_HEADER).iter();
    let values = values.map(|value| String::from_utf8_lossy(value.as_bytes()).into_owned());
    values.reduce(|all, next| format!("{all},{next}"))
}

impl Operator {
    /// Returns the author of the leader's scheduled changes.
    pub(crate) fn leader() -> Self {
        let origin = Origin::new("leader");
        let (name, caller) = (origin.actor.clone(), origin.caller.clone());
        let principal = Principal { name, caller, grant: Grant::new(Role::Admin), node: None };
        Self { principal, origin, accepted: None }
    }

    /// Returns a copy of this operator without the change ID. Used when one request needs a second change, which would
    /// otherwise be mistaken for a retry of the first.
    pub(crate) fn for_additional_change(&self) -> Self {
        let Origin { actor, caller, .. } = self.origin.clone();
        Self { origin: Origin { caller, ..Origin::new(actor) }, ..self.clone() }
    }
}

#[derive(Clone, Debug)]
pub(crate) struct Principal {
    /// Name of the caller's certificate or token.
    pub(crate) name: String,
    pub(crate) caller: Caller,
    pub(crate) grant: Grant,
    /// Node ID if the caller is a node. Nodes have read-only access to the operator API.
    pub(crate) node: Option<u64>,
}

impl Principal {
    /// Returns the key that identifies this caller in per-caller rate limits and queues.
    pub(crate) fn key(&self) -> String {
        match self.caller.proof {
            // All sign-ins of an identity share one key.
            Proof::Provider(_) => format!("Provider {}", self.name),
            proof => format!("{proof:?} {}", self.name),
        }
    }

    pub(crate) fn sender(&self) -> Sender<'_> {
        Sender { name: &self.name, caller: Some(&self.caller) }
    }

    /// Checks the caller's rights for an action.
    pub(crate) fn permit(&self, state: &State, action: Action<'_>) -> Result<(), ApiError> {
        Ok(state.permit(&self.name, &self.grant, action)?)
    }

    /// Returns what is hidden from the caller in the monitors of an app, or of the main file for `None`.
    pub(crate) fn secrecy_of(&self, owner: Option<&AppId>) -> Secrecy {
        let is_own = owner.is_some_and(|app| self.grant.apps.contains(app));
        if is_own || self.grant.covers_whole_config() {
            Secrecy::Headers
        } else {
            Secrecy::Requests
        }
    }

    pub(crate) fn describe(self) -> WhoReply {
        let (proof, grant) = (self.caller.to_string(), (&self.grant).into());
        WhoReply { name: self.name, proof, from: self.caller.from, grant }
    }
}

/// Returns a 401 error, for a caller that is not authenticated.
pub(crate) fn unauthorized(message: &str) -> ApiError {
    ApiError::new(StatusCode::UNAUTHORIZED, ErrorCode::Unauthorized, message)
}

/// ID that a change shares with its retries. The replicated state stores it, so that the change applies only once.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ChangeId {
    pub(crate) client: u128,
    pub(crate) seq: u64,
}

/// Details of an API connection that the listener adds to each request, in addition to the `Peer`.
#[derive(Clone, Debug)]
pub(crate) struct ConnectionInfo {
    /// Remote IP address, without the port.
    pub(crate) from: String,
    /// First 16 hexadecimal digits of the SHA-256 hash of the client certificate. Empty without a certificate.
    pub(crate) certificate: String,
}
