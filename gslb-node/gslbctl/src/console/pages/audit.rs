//! The audit page: a searchable list of the audit trail.

use super::confirmation::undoable;
use crate::console::filter::Filter;
use crate::console::frame::{Frame, Page, Visit, render};
use crate::print;
use askama::Template;
use axum::extract::Query;
use gslb_api::operations::{ListAudit, ListHistory};
use gslb_api::{AuditLine, AuditParams};
use gslb_state::Revision;
use serde::Deserialize;
use std::collections::BTreeSet;

/// Maximum number of audit records that are searched. The page shows at most `SHOWN_MAX` of them.
const SEARCHED_MAX: usize = 10_000;
const SHOWN_MAX: usize = 200;

#[derive(Template)]
#[template(path = "audit.html")]
struct AuditPage<'s> {
    frame: Frame<'s>,
    asked: SearchParams,
    rows: Vec<AuditLine>,
    more: usize,
    /// The revisions that the user can undo.
    undoable: BTreeSet<Revision>,
}

#[derive(Deserialize)]
pub(in crate::console) struct SearchParams {
    #[serde(default)]
    search: String,
}

pub(in crate::console) async fn audit(visit: Visit, Query(params): Query<SearchParams>) -> Page {
    let all = AuditParams { limit: Some(SEARCHED_MAX), ..AuditParams::default() };
    let client = visit.client();
    let (status, audit, history) =
        tokio::join!(visit.status(), client.get_with(ListAudit, &all), client.get(ListHistory));
    let undoable = if visit.console.may_change() { undoable(&history?) } else { BTreeSet::new() };
    let (status, mut rows) = (status?, audit?.entries);
    let search = params.search.trim().to_lowercase();
    rows.retain(|record| matches(record, &search, &visit.filter));
    rows.reverse();
    let more = rows.len().saturating_sub(SHOWN_MAX);
    rows.truncate(SHOWN_MAX);
    render(&AuditPage { frame: visit.frame("audit", &status), asked: params, rows, more, undoable })
}

/// Returns whether the filter matches, and every word of the search text occurs in some field of the record.
fn matches(record: &AuditLine, search: &str, filter: &Filter) -> bool {
    // Drill reports cite a record in this form.
    if let Some(Ok(number)) = search.strip_prefix("record ").map(str::parse::<u64>) {
        return record.number == number;
    }

    let revision = record.revision.to_string();
    let texts = [
        &record.actor,
        &record.change,
        &record.reason,
        &record.before,
        &record.after,
        &record.from,
        &revision,
    ];
    filter.matches(texts)
        && search.split_whitespace().all(|word| {
            word.parse() == Ok(record.number)
                || texts.iter().any(|text| text.to_lowercase().contains(word))
        })
}
