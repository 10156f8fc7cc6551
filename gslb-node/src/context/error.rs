//! API errors and their HTTP status.

use super::Context;
use axum::Json;
use axum::http::StatusCode;
use axum::http::header::RETRY_AFTER;
use axum::response::{IntoResponse, Response};
use gslb_api::{ErrorBody, ErrorCode, LeaderHint, RequestError};
use gslb_consensus::raft::ProposeError;
use gslb_model::moment::format_timestamps;
use gslb_model::{Fault, Faults};
use gslb_state::{RefusalCode, Reply};

pub(crate) type Result<T, E = ApiError> = std::result::Result<T, E>;

/// The last line of every refusal for a missing quorum.
pub(crate) const EMERGENCY_HINT: &str = "Without a quorum, `drain`, `force`, `set-weight REGION WEIGHT` and `clear` work if you add --emergency";

#[derive(Clone, Debug)]
pub(crate) struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) body: ErrorBody,
    /// Value of the `Retry-After` header, in seconds.
    retry_after_s: Option<f32>,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, code: ErrorCode, message: impl ToString) -> Self {
        let body = ErrorBody::new(code, message.to_string());
        Self { status, body, retry_after_s: None }
    }

    pub(crate) fn is_safety_refusal(&self) -> bool {
        self.body.code == ErrorCode::SafetyRule
    }

    pub(crate) fn message(&self) -> &str {
        &self.body.message
    }

    /// Returns a 500 error, for an internal failure of this node.
    pub(crate) fn internal(message: impl ToString) -> Self {
        Self::new(StatusCode::INTERNAL_SERVER_ERROR, ErrorCode::Internal, message)
    }

    /// Returns a 503 error. The request may succeed on another node, or later on this node.
    pub(crate) fn unavailable(code: ErrorCode, message: impl ToString) -> Self {
        Self::new(StatusCode::SERVICE_UNAVAILABLE, code, message)
    }

    /// Returns a 429 error with a `Retry-After` header of `retry_after_s` seconds.
    pub(crate) fn too_many_requests(
        code: ErrorCode,
        message: impl ToString,
        retry_after_s: f64,
    ) -> Self {
        let error = Self::new(StatusCode::TOO_MANY_REQUESTS, code, message);
        Self { retry_after_s: Some(retry_after_s as f32), ..error }
    }

    pub(crate) fn conflict(message: impl ToString) -> Self {
        Self::new(StatusCode::CONFLICT, ErrorCode::Conflict, message)
    }

    pub(crate) fn bad_request(message: impl ToString) -> Self {
        Self::new(StatusCode::BAD_REQUEST, ErrorCode::BadRequest, message)
    }

    pub(crate) fn not_found(message: impl ToString) -> Self {
        Self::new(StatusCode::NOT_FOUND, ErrorCode::NotFound, message)
    }

    pub(crate) fn forbidden(message: impl ToString) -> Self {
        Self::new(StatusCode::FORBIDDEN, ErrorCode::Forbidden, message)
    }

    /// Returns a 422 error for input that fails validation, with a diagnostic for each violation.
    pub(crate) fn invalid(message: impl ToString, diagnostics: Faults) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, ErrorCode::Invalid, message)
            .with_diagnostics(diagnostics.0)
    }

    /// Returns a 503 error for a request that observers do not support. `members` are the API addresses to use instead.
    pub(crate) fn observer(members: &[String]) -> Self {
        let alternatives =
            if members.is_empty() { "a member".to_owned() } else { members.join(", ") };
        let message = format!(
            "this node is an observer, which only answers DNS queries and reports its status: use {alternatives}"
        );
        Self::unavailable(ErrorCode::Observer, message)
    }

    /// Returns a 503 error for a request that witnesses do not support. `members` are the API addresses to use instead.
    pub(crate) fn witness(members: &[&str]) -> Self {
        let alternatives =
            if members.is_empty() { "another member".to_owned() } else { members.join(", ") };
        let message = format!("this node is a witness, which only votes: use {alternatives}");
        Self::unavailable(ErrorCode::Witness, message)
    }

    /// Returns the error for a change that was refused and had no effect.
    pub(crate) fn refused(code: RefusalCode, message: impl AsRef<str>) -> Self {
        let status = match code {
            RefusalCode::Conflict
            | RefusalCode::NotStaged
            | RefusalCode::UpgradeUnfinished
            | RefusalCode::Drill
            | RefusalCode::SafetyRule
            | RefusalCode::Overload => StatusCode::CONFLICT,
            RefusalCode::NotFound => StatusCode::NOT_FOUND,
            RefusalCode::NoSpace => StatusCode::INSUFFICIENT_STORAGE,
            RefusalCode::Forbidden => StatusCode::FORBIDDEN,
            RefusalCode::Invalid | RefusalCode::Limit => StatusCode::UNPROCESSABLE_ENTITY,
        };
        Self::new(status, code.into(), format_timestamps(message.as_ref()))
    }

    fn with_diagnostics(mut self, diagnostics: Vec<Fault>) -> Self {
        self.body.faults = diagnostics;
        self
    }

    /// Returns the error for a proposal that the cluster did not commit, or whose outcome is unknown.
    pub(crate) fn from_propose_error(context: &Context, error: ProposeError) -> Self {
        let (code, message) = match error {
            ProposeError::NoQuorum { .. } => (
                ErrorCode::NoQuorum,
                format!(
                    "no quorum: too few nodes are reachable; nothing was changed; {}. See gslbctl status\n{EMERGENCY_HINT}",
                    context.when_stale.describe()
                ),
            ),
            ProposeError::NoLeader => (
                ErrorCode::NoLeader,
                format!(
                    "the cluster has no leader right now; nothing was changed: try again\n{EMERGENCY_HINT}"
                ),
            ),
            ProposeError::Stopped { reason } => (
                ErrorCode::Stopped,
                format!("this node is not taking part in the cluster ({reason}): use another node"),
            ),
            ProposeError::Unsupported { reason } => (
                ErrorCode::Unsupported,
                format!("not every node supports this change yet ({reason}): upgrade them first"),
            ),
            ProposeError::Observer { members } => return Self::observer(&members),
            ProposeError::Unknown { reason } => {
                let message = format!(
                    "the cluster did not answer in time ({reason}): the change may or may not have been \
                     made. Check gslbctl audit before you try again, and gslbctl status if there is no quorum\n{EMERGENCY_HINT}"
                );
                return Self::new(StatusCode::GATEWAY_TIMEOUT, ErrorCode::UnknownOutcome, message);
            }
            ProposeError::Busy => {
                let message = "this node has too many changes in progress; nothing was changed: try again in a second";
                return Self::too_many_requests(ErrorCode::Busy, message, 1.0);
            }
        };
        let mut error = Self::unavailable(code, message);
        error.body.leader = leader_hint(context);
        error
    }
}

impl From<Reply> for ApiError {
    fn from(reply: Reply) -> Self {
        match reply {
            Reply::Refused { code, message, faults } => {
                Self::refused(code, message).with_diagnostics(faults)
            }
            Reply::Done { .. } => Self::bad_request("nothing was refused"),
        }
    }
}

impl From<RequestError> for ApiError {
    fn from(RequestError { status, body }: RequestError) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
        Self { status, body, retry_after_s: None }
    }
}

fn leader_hint(context: &Context) -> Option<Box<LeaderHint>> {
    let id = context.cluster.status().leader?;
    let state = context.cluster.state();
    if state.is_witness(id) {
        return None;
    }
    let record = state.nodes.get(&id);
    Some(Box::new(LeaderHint {
        id,
        name: record.map(|r| r.name.clone()),
        api: record.map(|r| r.api.clone()),
    }))
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let retry_after = self.retry_after_s.map(|seconds| [(RETRY_AFTER, seconds.to_string())]);
        (self.status, retry_after, Json(self.body)).into_response()
    }
}
