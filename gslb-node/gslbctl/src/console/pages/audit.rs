//! The audit page: a searchable list of the audit trail.

use crate::console::frame::{Frame, Page, filled, status};
use crate::console::serve::Console;
use crate::print;
use askama::Template;
use axum::extract::{Query, State};
use gslb_api::{AuditLine, AuditParams, AuditReply};
use serde::Deserialize;
use std::sync::Arc;

/// Number of audit records that are searched. The next constant limits how many the page shows.
const LOOKED_AT: usize = 10_000;
const SHOWN: usize = 200;

#[derive(Template)]
#[template(path = "audit.html")]
struct AuditPage<'s> {
    frame: Frame<'s>,
    asked: Asked,
    rows: Vec<AuditLine>,
    more: usize,
}

#[derive(Deserialize)]
pub(in crate::console) struct Asked {
    #[serde(default)]
    search: String,
}

pub(in crate::console) async fn audit(
    State(console): State<Arc<Console>>,
    Query(asked): Query<Asked>,
) -> Page {
    let all = AuditParams { limit: Some(LOOKED_AT), ..AuditParams::default() };
    let (status, audit) =
        tokio::join!(status(&console), console.client.get::<AuditReply>("/v1/audit", &all),);
    let (status, mut rows) = (status?, audit?.entries);
    let wanted = asked.search.trim().to_lowercase();
    rows.retain(|of| holds(of, &wanted));
    rows.reverse();
    let more = rows.len().saturating_sub(SHOWN);
    rows.truncate(SHOWN);
    filled(&AuditPage {
        frame: Frame { console: &console, page: "audit", status: &status },
        asked,
        rows,
        more,
    })
}

/// Returns whether every word of the search text occurs in some field of the record.
fn holds(of: &AuditLine, wanted: &str) -> bool {
    let revision = of.revision.to_string();
    let texts = [&of.actor, &of.change, &of.reason, &of.before, &of.after, &of.from, &revision];
    wanted.split_whitespace().all(|word| texts.iter().any(|of| of.to_lowercase().contains(word)))
}
