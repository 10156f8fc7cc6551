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
            if settled.0 == self.history.gaps(now_ms) && settled.1 == members {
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
            match is_complete {
                true => settled = (self.history.gaps(now_ms), members),
                false => sleep(RETRY_DELAY).await,
            }
        }
    }

    async fn fill(&self, member: u64, mut gap: Span) -> Result<(), String> {
        let peer = self.context.cluster.peer(member);
        while gap.0 < gap.1 {
            let path = format!("{PEER_PATH}?from_ms={}&to_ms={}", gap.0, gap.1);
            let (200, body) = peer.download(&path).await.map_err(|error| error.to_string())? else {
                return Err("the request was refused".to_owned());
            };
            let history = Arc::clone(&self.history);
            let store = move || -> io::Result<u64> {
                let Some(Page { span, records }) = serde_json::from_slice(&body)? else {
                    return Ok(gap.1);
                };
                if span.overlap(gap) != Some(span) {
                    return Err(io::Error::other("the page is outside the requested period"));
                }
                history.append(&records, Some(span)).map(|()| span.1)
            };
            let stored = spawn_blocking(store).await.map_err(io::Error::other).flatten();
            gap.0 = stored.map_err(|error| error.to_string())?;
        }
        Ok(())
    }
}
