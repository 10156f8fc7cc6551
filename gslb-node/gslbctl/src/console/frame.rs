//! The parts that all pages share: the request context, the layout and the HTTP response.

use super::delta::VERSION_HEADER;
use super::filter::Filter;
use super::serve::Console;
use super::serve::home;
use crate::CtlError;
use crate::client::Client;
use crate::config::rollback::time_left;
use crate::print::utc;
use askama::Template;
use axum::extract::rejection::QueryRejection;
use axum::extract::{FromRequestParts, Query};
use axum::http::header::REFRESH;
use axum::http::request::Parts;
use axum::http::{Method, StatusCode};
use axum::response::{Html, IntoResponse, Redirect, Response};
use gslb_api::{StatusReply, WarningCode};
use gslb_state::Revision;
use serde::Deserialize;
use std::sync::Arc;
use std::time::Instant;

const RETRY_AFTER_S: u16 = 3;

/// The data for the layout around every page: the current page, the signed-in user and the cluster status.
pub(super) struct Frame<'s> {
    pub(super) console: &'s Console,
    /// The page that is highlighted in the navigation.
    pub(super) page: &'static str,
    pub(super) status: &'s StatusReply,
    pub(super) filter: &'s Filter,
}

impl Frame<'_> {
    pub(super) fn has_quorum(&self) -> bool {
        self.status.has_quorum()
    }

    /// Returns the warnings about the other sides of a split cluster.
    pub(super) fn split_warnings(&self) -> Vec<&str> {
        let coded = self.status.codes.iter().zip(&self.status.warnings);
        let split = coded.filter(|(code, _)| **code == WarningCode::ClusterSplit);
        split.map(|(_, warning)| warning.as_str()).collect()
    }

    /// Describes when the unconfirmed change is rolled back. Returns an empty string if there is no such change.
    pub(super) fn rollback_time(&self) -> String {
        self.status.rollback.as_ref().map_or_else(String::new, |rollback| {
            format!("{} ({})", time_left(rollback, self.status.now_ms), utc(rollback.deadline_ms))
        })
    }

    /// Returns the current revision and the number of nodes that serve it, as text.
    pub(super) fn agreed(&self) -> String {
        let (revision, nodes) =
            (&self.status.revision, Vec::from_iter(self.status.serving_nodes()));
        let reports = nodes.iter().filter_map(|node| Some((node, node.report.as_ref()?)));
        let serving =
            reports.filter(|(node, report)| node.heard && report.served >= *revision).count();
        let quorum = if self.has_quorum() { "" } else { ", no quorum" };
        format!("revision {revision} on {serving} of {} nodes{quorum}", nodes.len())
    }
}

/// The context of one page request: the user's console, and the filter in the URL.
pub(super) struct Visit {
    pub(super) console: Arc<Console>,
    pub(super) filter: Filter,
    /// Whether the script requests the page to update it.
    is_update: bool,
}

impl FromRequestParts<Arc<Console>> for Visit {
    type Rejection = QueryRejection;

    async fn from_request_parts(
        parts: &mut Parts,
        console: &Arc<Console>,
    ) -> Result<Self, Self::Rejection> {
        let Query(parameters) = Query::try_from_uri(&parts.uri)?;
        Ok(Self {
            console: Arc::clone(console),
            filter: Filter::from_parameters(parameters),
            is_update: parts.headers.contains_key(VERSION_HEADER),
        })
    }
}

impl Visit {
    pub(super) fn client(&self) -> &Client {
        &self.console.client
    }

    /// Returns the cluster status, which every page needs. The updates of open pages share the status of the last poll.
    pub(super) async fn status(&self) -> Result<Arc<StatusReply>, Failure> {
        let polled = &self.console.polled;
        if self.is_update
            && let Some(status) = polled.recent()
        {
            return Ok(status);
        }

        let requested = Instant::now();
        let status = Arc::new(self.client().status().await?);
        polled.keep(requested, &status);
        Ok(status)
    }

    pub(super) fn frame<'s>(&'s self, page: &'static str, status: &'s StatusReply) -> Frame<'s> {
        Frame { console: &self.console, page, status, filter: &self.filter }
    }

    /// Redirects the browser to the user's start page, which confirms the change of `revision`.
    pub(super) fn done(&self, revision: Revision) -> Page {
        self.redirect(&format!("{}?done={revision}", home(&self.console.who)))
    }

    /// Redirects the browser to `url`, and keeps the filter.
    pub(super) fn redirect(&self, url: &str) -> Page {
        let filter = if url.contains('?') { self.filter.and_query() } else { self.filter.query() };
        Ok(Redirect::to(&format!("{url}{filter}")).into_response())
    }
}

/// Makes the browser reload a page that failed because no node responded. Never repeats a change.
pub(super) async fn retry_unreachable(method: Method, mut response: Response) -> Response {
    if method == Method::GET && response.status() == StatusCode::BAD_GATEWAY {
        response.headers_mut().insert(REFRESH, RETRY_AFTER_S.into());
    }
    response
}

/// A form whose only field is a reason.
#[derive(Deserialize)]
pub(super) struct ReasonForm {
    #[serde(default)]
    pub(super) reason: String,
}

pub(super) type Page = Result<Response, Failure>;

pub(super) fn render(template: &impl Template) -> Page {
    let text = template.render().map_err(|error| {
        let message = format!("cannot render the page: {error}");
        Failure::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    })?;
    Ok(Html(text).into_response())
}

#[derive(Debug)]
pub(super) struct Failure {
    status: StatusCode,
    message: String,
    /// The individual errors that the API reported, one per line.
    details: Vec<String>,
}

#[derive(Template)]
#[template(path = "failure.html")]
struct FailurePage<'f> {
    what: &'f str,
    details: &'f [String],
}

impl Failure {
    pub(super) fn new(status: StatusCode, message: impl Into<String>) -> Self {
        Self { status, message: message.into(), details: Vec::new() }
    }

    pub(super) fn not_found(message: impl Into<String>) -> Self {
        Self::new(StatusCode::NOT_FOUND, message)
    }
}

impl From<CtlError> for Failure {
    fn from(error: CtlError) -> Self {
        let status = match &error {
            CtlError::Refused { status, .. } => StatusCode::from_u16(*status).ok(),
            _ => None,
        };
        let body = error.body();
        Self {
            status: status.unwrap_or(StatusCode::BAD_GATEWAY),
            message: body.message,
            details: body.faults.iter().map(ToString::to_string).collect(),
        }
    }
}

impl IntoResponse for Failure {
    fn into_response(self) -> Response {
        let page = FailurePage { what: &self.message, details: &self.details };
        match page.render() {
            Ok(text) => (self.status, Html(text)).into_response(),
            Err(_) => (self.status, self.message).into_response(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::context::{Context, FILE_NAME};
    use crate::test_replies;
    use serde_json::json;

    #[derive(Template)]
    #[template(path = "base.html")]
    struct EmptyPage<'s> {
        frame: Frame<'s>,
    }

    fn console() -> Console {
        let dir = tempfile::tempdir().unwrap();
        crate::cluster::init(dir.path(), "prod", "ann").unwrap();
        let context = Context::load(&dir.path().join(FILE_NAME)).unwrap();
        let who = json!({ "name": "ann", "proof": "", "from": "", "grant": { "role": "admin" } });
        let client = Client::new(&context.with_only_server("https://192.0.2.1:8053")).unwrap();
        Console::new(client, serde_json::from_value(who).unwrap(), None)
    }

    #[test]
    fn split_cluster_is_shown_on_every_page() {
        let console = console();
        for (code, is_shown) in [("cluster_split", true), ("lost_nodes", false)] {
            let status =
                test_replies::status(&json!({ "warnings": ["<i>other side"], "codes": [code] }));
            let frame = Frame {
                console: &console,
                page: "audit",
                status: &status,
                filter: &Filter::default(),
            };
            let page = EmptyPage { frame }.render().unwrap();
            assert_eq!(page.contains(r#"id="split" data-live>"#), is_shown, "{page}");
            assert_eq!(page.contains("other side"), is_shown, "{page}");
            assert!(!page.contains("<i>"), "{page}");
        }
    }

    #[test]
    fn pending_rollback_offers_confirm_and_undo_only_with_a_quorum() {
        let console = console();
        for leader in [Some(1), None] {
            let rollback =
                json!({ "revision": "1.40", "actor": "ann", "since_ms": 0, "deadline_ms": 60_000 });
            let status = test_replies::status(&json!({ "leader": leader, "rollback": rollback }));
            let frame = Frame {
                console: &console,
                page: "overview",
                status: &status,
                filter: &Filter::default(),
            };
            let page = EmptyPage { frame }.render().unwrap();
            for offer in ["/confirm/1.40", "/undo/1.40", "gslbctl confirm 1.40"] {
                assert_eq!(page.contains(offer), leader.is_some(), "{offer}: {page}");
            }
            assert_eq!(page.contains("Restore the quorum first"), leader.is_none(), "{page}");
        }
    }
}
