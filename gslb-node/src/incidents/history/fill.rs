//! Copies the periods that this node has not recorded from the other members: after a restart, a replacement or a
//! lost quorum.

use super::record::Record;
use super::{DAY_MS, History, Span};
use crate::context::{ApiError, Params, Result, now_ms};
use crate::incidents::Incidents;
use axum::Json;
use serde::{Deserialize, Serialize};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::spawn_blocking;
use tokio::time::sleep;

pub(crate) const PEER_PATH: &str = "/v1/recorded-events";

/// A page ends after this many records, but never between two records of the same time.
const PAGE_RECORDS: usize = 2_000;
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The delay before a member that did not reply is tried again.
const RETRY_DELAY: Duration = Duration::from_secs(30);

#[derive(Deserialize)]
pub(crate) struct PageParams {
    from_ms: u64,
    to_ms: u64,
}

/// All records of a recorded period.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Page {
    pub(super) span: Span,
    pub(super) records: Vec<Record>,
}

impl History {
    /// Returns the start of what this node has recorded of `wanted`, or `None` if it has recorded nothing of it.
    pub(super) fn page(&self, wanted: Span) -> io::Result<Option<Page>> {
        let Some(mut span) = self.recorded().within(wanted).first() else { return Ok(None) };
        let day = span.0 / DAY_MS;
        span.1 = span.1.min((day + 1) * DAY_MS);
        let mut records = self.day(day)?;
        records.retain(|record| span.contains(record.at_ms) && !record.alone);
        span.1 = records.get(PAGE_RECORDS).map_or(span.1, |last| last.at_ms + 1);
        records.retain(|record| span.contains(record.at_ms));
        Ok(Some(Page { span, records }))
    }

    /// Returns the unrecorded periods before the last recorded one.
    pub(super) fn gaps(&self, now_ms: u64) -> Vec<Span> {
        let mut gaps = self.recorded().gaps(Span(self.floor_ms(), now_ms + DAY_MS));
        gaps.pop();
        gaps
    }
}

/// Returns a page of the history to another member.
pub(crate) async fn page(
    incidents: Arc<Incidents>,
    Params(params): Params<PageParams>,
) -> Result<Json<Option<Page>>> {
    let read = move || incidents.history.page(Span(params.from_ms, params.to_ms));
    Ok(Json(spawn_blocking(read).await.map_err(ApiError::internal)?.map_err(ApiError::internal)?))
}

impl Incidents {
    /// Fills each gap as far as the other members can, until the node stops.
    pub(crate) async fn fill_gaps(self: Arc<Self>) {
        // The gaps that remained although every member has replied, and those members.
        let mut settled = (Vec::new(), Vec::new());
        loop {
            sleep(POLL_INTERVAL).await;
            let state = self.context.cluster.state();
            let now_ms = state.record_ms(now_ms(&state));
            drop(state);
            let members = self.context.other_serving_members();
            let requested = self.history.gaps(now_ms);
            if settled.0 == requested && settled.1 == members {
                continue;
            }
            let mut is_complete = true;
            for member in &members {
                for gap in self.history.gaps(now_ms).into_iter().rev() {
                    if let Err(reason) = self.fill(*member, gap).await {
                        tracing::debug!(member, reason, "cannot copy the history of incidents");
                        is_complete = false;
                        break;
                    }
                }
            }
            if is_complete {
                self.history.note_missing_everywhere(requested);
                settled = (self.history.gaps(now_ms), members);
            } else {
                sleep(RETRY_DELAY).await;
            }
        }
    }

    async fn fill(&self, member: u64, mut gap: Span) -> Result<(), String> {
        while let Some(page) = self.fetch_page(member, gap).await? {
            gap.0 = page.span.1;
            let history = Arc::clone(&self.history);
            let stored = spawn_blocking(move || history.append(&page.records, Some(page.span)));
            stored.await.map_err(io::Error::other).flatten().map_err(|error| error.to_string())?;
        }
        Ok(())
    }

    /// Returns the first part of a member's records within `wanted`, or `None` if it has no such records.
    pub(super) async fn fetch_page(
        &self,
        member: u64,
        wanted: Span,
    ) -> Result<Option<Page>, String> {
        if wanted.0 >= wanted.1 {
            return Ok(None);
        }
        let path = format!("{PEER_PATH}?from_ms={}&to_ms={}", wanted.0, wanted.1);
        let response = self.context.cluster.peer(member).download(&path).await;
        let (200, body) = response.map_err(|error| error.to_string())? else {
            return Err("the request was refused".to_owned());
        };

        let decoded = spawn_blocking(move || serde_json::from_slice::<Option<Page>>(&body)).await;
        let page =
            decoded.map_err(|error| error.to_string())?.map_err(|error| error.to_string())?;
        if page.as_ref().is_some_and(|page| page.span.overlap(wanted) != Some(page.span)) {
            return Err("the page is outside the requested period".to_owned());
        }
        Ok(page)
    }
}
