//! The parts that all pages share: the request context, the layout and the HTTP response.

use super::failure::Failure;
use super::filter::Filter;
use super::forms::FormId;
use super::serve::Console;
use super::serve::home;
use crate::client::Client;
use crate::config::rollback::time_left;
use crate::print::utc;
use askama::Template;
use axum::extract::rejection::QueryRejection;
use axum::extract::{FromRequestParts, Query};
use axum::http::StatusCode;
use axum::http::request::Parts;
use axum::response::{Html, IntoResponse, Redirect, Response};
use gslb_api::{NameLine, StatusReply, WarningCode};
use gslb_model::PoolId;
use gslb_state::Revision;
use std::sync::Arc;
use std::time::Duration;

const BRAKE_WARNINGS_MAX: usize = 5;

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

    /// Returns the ID for a form that is being rendered.
    pub(super) fn form_id(&self) -> FormId {
        FormId::new()
    }

    /// Returns the warnings about the pools whose failed endpoints the mass-failure brake keeps in the answers.
    pub(super) fn brake_warnings(&self, names: &[NameLine]) -> Vec<&str> {
        let is_shown =
            |pool: &PoolId| names.iter().flat_map(NameLine::pool_ids).any(|id| id == pool.as_str());
        let frozen = self
            .status
            .findings
            .iter()
            .filter(|finding| finding.code == WarningCode::VerdictsFrozen);
        let shown = frozen.filter(|finding| finding.pool.as_ref().is_none_or(is_shown));
        shown.take(BRAKE_WARNINGS_MAX).map(|finding| finding.text.as_str()).collect()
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
    /// The status that was just polled, if the script requests the page to update it.
    polled: Option<Arc<StatusReply>>,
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
            polled: parts.extensions.get().cloned(),
        })
    }
}

impl Visit {
    pub(super) fn client(&self) -> &Client {
        &self.console.client
    }

    pub(super) fn is_update(&self) -> bool {
        self.polled.is_some()
    }

    /// Returns the cluster status, which every page needs.
    pub(super) async fn status(&self) -> Result<Arc<StatusReply>, Failure> {
        match &self.polled {
            Some(status) => Ok(Arc::clone(status)),
            None => self.console.polled.get(self.client(), Duration::ZERO).await,
        }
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

pub(super) type Page = Result<Response, Failure>;

pub(super) fn render(template: &impl Template) -> Page {
    let text = template.render().map_err(|error| {
        let message = format!("cannot render the page: {error}");
        Failure::new(StatusCode::INTERNAL_SERVER_ERROR, message)
    })?;
    Ok(Html(text).into_response())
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
