//! The error page.

use super::filter::Filter;
use super::serve::Console;
use crate::CtlError;
use askama::Template;
use axum::Form;
use axum::body::{Body, to_bytes};
use axum::extract::{FromRequest, Request, State};
use axum::http::header::REFRESH;
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{Html, IntoResponse, Response};
use gslb_api::{ErrorCode, SafetyFinding};
use std::sync::Arc;

const RETRY_AFTER_S: u16 = 3;
const FORM_BYTES_MAX: usize = 64 << 10;

#[derive(Clone, Debug)]
pub(super) struct Failure {
    pub(super) status: StatusCode,
    pub(super) message: String,
    /// The individual errors that the API reported, one per line.
    details: Vec<String>,
}

/// The top bar of a page that needs no node.
pub(super) struct Navigation {
    pub(super) page: &'static str,
    pub(super) filter: Filter,
    pub(super) can_sign_out: bool,
}

impl Navigation {
    pub(super) fn new(console: &Console) -> Self {
        Self { page: "", filter: Filter::default(), can_sign_out: console.until.is_some() }
    }
}

#[derive(Template)]
#[template(path = "failure.html")]
struct FailurePage<'f> {
    failure: &'f Failure,
    /// `None` for a visitor who is not signed in.
    navigation: Option<Navigation>,
    /// The fields of a submitted form that may be sent again.
    fields: Vec<(String, String)>,
}

impl Failure {
    pub(super) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), details: Vec::new() }
    }

    pub(super) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    fn render(&self, navigation: Option<Navigation>, fields: Vec<(String, String)>) -> Response {
        match (FailurePage { failure: self, navigation, fields }).render() {
            Ok(text) => (self.status, Html(text)).into_response(),
            Err(_) => (self.status, self.message.clone()).into_response(),
        }
    }
}

impl From<CtlError> for Failure {
    fn from(error: CtlError) -> Self {
        let status = match &error {
            CtlError::Refused { status, .. } => StatusCode::from_u16(*status).ok(),
            CtlError::Usage(_) => Some(StatusCode::BAD_REQUEST),
            _ => None,
        };

        let body = error.body();
        let message =
            describe_findings(describe(body.code.as_str(), &body.message), &body.findings);
        Self {
            status: status.unwrap_or(StatusCode::BAD_GATEWAY),
            details: body.faults.iter().map(ToString::to_string).collect(),
            message,
        }
    }
}

/// Describes the refusal that a preview predicts.
pub(super) fn predicted_refusal(
    refused: Option<&str>,
    findings: &[SafetyFinding],
) -> Option<String> {
    refused.map(|message| describe_findings(message, findings))
}

/// Describes a refusal by its findings, if it has any. Its own message also advises flags, which the console lacks.
fn describe_findings(message: &str, findings: &[SafetyFinding]) -> String {
    if findings.is_empty() {
        return message.to_owned();
    }
    let lines = findings.iter().map(|finding| describe(&finding.code, &finding.message));
    Vec::from_iter(lines).join("\n")
}

/// Returns the message of an error, or the console's own text where that message advises `--emergency`.
fn describe<'m>(code: &str, message: &'m str) -> &'m str {
    match ErrorCode::from(code) {
        ErrorCode::NoQuorum => "there is no quorum, so only emergency changes are possible",
        ErrorCode::NoLeader => "the cluster has no leader at the moment: try again",
        ErrorCode::UnknownOutcome => "the cluster did not respond in time",
        _ => message,
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut response = self.render(None, Vec::new());
        response.extensions_mut().insert(self);
        response
    }
}

/// Adds the navigation to the error pages of a session. A page that failed for lack of a node reloads itself, and a form
/// can be submitted again.
pub(super) async fn add_navigation(
    State(console): State<Arc<Console>>,
    request: Request,
    next: Next,
) -> Response {
    let (head, body) = request.into_parts();
    let Ok(body) = to_bytes(body, FORM_BYTES_MAX).await else {
        return Failure::new(StatusCode::PAYLOAD_TOO_LARGE, "the form is too large")
            .into_response();
    };
    let request = || Request::from_parts(head.clone(), Body::from(body.clone()));
    let response = next.run(request()).await;
    let Some(failure) = response.extensions().get::<Failure>() else { return response };

    let is_temporary =
        failure.status.is_server_error() || failure.status == StatusCode::TOO_MANY_REQUESTS;
    let mut fields = Vec::new();
    if is_temporary && head.method == Method::POST {
        fields = Form::from_request(request(), &()).await.map(|Form(all)| all).unwrap_or_default();
    }

    let mut response = failure.render(Some(Navigation::new(&console)), fields);
    if is_temporary && head.method == Method::GET {
        response.headers_mut().insert(REFRESH, RETRY_AFTER_S.into());
    }
    response
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn refusal_has_every_finding_and_no_advice() {
        let finding = |code: &str, message: &str| SafetyFinding {
            code: code.to_owned(),
            message: message.to_owned(),
            accept: None,
            expect: None,
            undo: None,
            needs_admin: false,
        };
        let findings = [
            finding("freeze", "changes are frozen"),
            finding("no_quorum", "add --emergency"),
            finding("forbidden", "you cannot make this change"),
        ];
        let expected = "changes are frozen\n\
                        there is no quorum, so only emergency changes are possible\n\
                        you cannot make this change";
        assert_eq!(describe_findings("If this is intended, add --accept", &findings), expected);
        assert_eq!(describe_findings("there is no region x", &[]), "there is no region x");
    }
}
