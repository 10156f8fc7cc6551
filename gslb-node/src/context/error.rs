//! API errors and their HTTP status.

use super::Context;
use axum::Json;
use axum::http::StatusCode;
use axum::http::header::RETRY_AFTER;
use axum::response::{IntoResponse, Response};
use gslb_api::{ErrorBody, ErrorCode, LeaderHint, RequestError};
use gslb_consensus::raft::ProposeError;
use gslb_model::moment::dated;
use gslb_model::{Fault, Faults};
use gslb_state::{RefusalCode, Reply};

pub(crate) type Result<T, E = ApiError> = std::result::Result<T, E>;

#[derive(Clone, Debug)]
pub(crate) struct ApiError {
    pub(crate) status: StatusCode,
    pub(crate) body: ErrorBody,
    /// Value of the `Retry-After` header, in seconds.
    again_s: Option<f64>,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, code: ErrorCode, message: impl ToString) -> Self {
        let body = ErrorBody::new(code, message.to_string());
        Self { status, body, again_s: None }
    }

    pub(crate) fn is_by_rule(&self) -> bool {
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
    pub(crate) fn too_many(code: ErrorCode, message: impl ToString, again_s: f64) -> Self {
        let error = Self::new(StatusCode::TOO_MANY_REQUESTS, code, message);
        Self { again_s: Some(again_s), ..error }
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
    pub(crate) fn invalid(message: impl ToString, faults: Faults) -> Self {
        Self::new(StatusCode::UNPROCESSABLE_ENTITY, ErrorCode::Invalid, message).with(faults.0)
    }

    /// Returns a 503 error for a request that observers do not support. `members` are the API addresses to use instead.
    pub(crate) fn observer(members: &[String]) -> Self {
        let at = if members.is_empty() { "a member".to_owned() } else { members.join(", ") };
        let what = format!(
            "this node is an observer, which only answers DNS queries and reports its status: use {at}"
        );
        Self::unavailable(ErrorCode::Observer, what)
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
        Self::new(status, code.into(), dated(message.as_ref()))
    }

    fn with(mut self, faults: Vec<Fault>) -> Self {
        self.body.faults = faults;
        self
    }

    /// Returns the error for a proposal that the cluster did not commit, or whose outcome is unknown.
    pub(crate) fn propose(context: &Context, error: ProposeError) -> Self {
        let (code, message) = match error {
            ProposeError::NoQuorum { .. } => (
                ErrorCode::NoQuorum,
                format!(
                    "no quorum: too few nodes are reachable; nothing was changed; {}. See gslbctl status",
                    context.when_stale.in_words()
                ),
            ),
            ProposeError::NoLeader => (
                ErrorCode::NoLeader,
                "the cluster has no leader right now; nothing was changed: try again".to_owned(),
            ),
            ProposeError::Stopped { why } => (
                ErrorCode::Stopped,
                format!("this node is not taking part in the cluster ({why}): use another node"),
            ),
            ProposeError::Unsupported { why } => (
                ErrorCode::Unsupported,
                format!("not every node supports this change yet ({why}): upgrade them first"),
            ),
            ProposeError::Observer { members } => return Self::observer(&members),
            ProposeError::Unknown { why } => {
                let what = format!(
                    "the cluster did not answer in time ({why}): the change may or may not have been \
                     made. Check gslbctl audit before you try again"
                );
                return Self::new(StatusCode::GATEWAY_TIMEOUT, ErrorCode::UnknownOutcome, what);
            }
            ProposeError::Busy => {
                let what = "this node has too many changes in progress; nothing was changed: try again in a second";
                return Self::too_many(ErrorCode::Busy, what, 1.0);
            }
        };
        let mut error = Self::unavailable(code, message);
        error.body.leader = leader(context);
        error
    }
}

impl From<Reply> for ApiError {
    fn from(reply: Reply) -> Self {
        match reply {
            Reply::Refused { code, message, faults } => Self::refused(code, message).with(faults),
            Reply::Done { .. } => Self::bad_request("nothing was refused"),
        }
    }
}

impl From<RequestError> for ApiError {
    fn from(RequestError { status, body }: RequestError) -> Self {
        let status = StatusCode::from_u16(status).unwrap_or(StatusCode::BAD_REQUEST);
        Self { status, body, again_s: None }
    }
}

fn leader(context: &Context) -> Option<Box<LeaderHint>> {
    let id = context.cluster.status().leader?;
    let state = context.cluster.state();
    let record = state.nodes.get(&id);
    Some(Box::new(LeaderHint {
        id,
        name: record.map(|r| r.name.clone()),
        api: record.map(|r| r.api.clone()),
    }))
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let again = self.again_s.map(|seconds| [(RETRY_AFTER, seconds.to_string())]);
        (self.status, again, Json(self.body)).into_response()
    }
}
