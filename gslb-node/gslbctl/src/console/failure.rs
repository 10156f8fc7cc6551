//! The error page.

use super::filter::Filter;
use super::serve::Console;
use crate::CtlError;
use askama::Template;
use axum::extract::State;
use axum::http::header::REFRESH;
use axum::http::{Method, StatusCode};
use axum::response::{Html, IntoResponse, Response};
use std::sync::Arc;

const RETRY_AFTER_S: u16 = 3;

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
}

impl Failure {
    pub(super) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), details: Vec::new() }
    }

    pub(super) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }

    fn render(&self, navigation: Option<Navigation>) -> Response {
        match (FailurePage { failure: self, navigation }).render() {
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
        Self {
            status: status.unwrap_or(StatusCode::BAD_GATEWAY),
            details: body.faults.iter().map(ToString::to_string).collect(),
            message: without_flags(&body.message),
        }
    }
}

/// Removes the advice about `--accept` from a refusal, because the console has no such flag.
pub(super) fn without_flags(refusal: &str) -> String {
    Vec::from_iter(refusal.lines().filter(|line| !line.contains("--accept"))).join("\n")
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let mut response = self.render(None);
        response.extensions_mut().insert(self);
        response
    }
}

/// Adds the navigation to the error pages of a session. A page that failed for lack of a node reloads itself, unless
/// that would repeat a change.
pub(super) async fn add_navigation(
    State(console): State<Arc<Console>>,
    method: Method,
    response: Response,
) -> Response {
    let Some(failure) = response.extensions().get::<Failure>() else { return response };
    let mut response = failure.render(Some(Navigation::new(&console)));
    let is_temporary =
        failure.status.is_server_error() || failure.status == StatusCode::TOO_MANY_REQUESTS;
    if method == Method::GET && is_temporary {
        response.headers_mut().insert(REFRESH, RETRY_AFTER_S.into());
    }
    response
}
