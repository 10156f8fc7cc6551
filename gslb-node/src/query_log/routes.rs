//! The API route that searches this node's query log.

use super::{QueryLogs, SearchFilter};
use crate::context::{ApiError, Context, Params, Principal, Result};
use axum::{Extension, Json};
use gslb_api::{QueriesParams, QueriesReply, duration};
use gslb_clock as clock;
use gslb_state::access::Action;
use std::sync::Arc;
use tokio::task::spawn_blocking;

/// Handles the operation `SearchQueries`.
pub(crate) async fn queries(
    context: Arc<Context>,
    logs: Arc<QueryLogs>,
    Extension(who): Extension<Principal>,
    Params(params): Params<QueriesParams>,
) -> Result<Json<QueriesReply>> {
    let name = params.name.trim().parse();
    let name = name.map_err(|error| ApiError::bad_request(format!("`name`: {error}")))?;
    let since = duration("since", params.since.as_deref().unwrap_or("1h"))?;
    let wanted = SearchFilter {
        name,
        below: params.below,
        since_ms: clock::unix_ms().saturating_sub(since),
    };
    who.permit(&context.cluster.state(), Action::ReadQueries(Some((&wanted.name, wanted.below))))?;
    let node = context.identity.name.clone();
    let Some(log) = logs.searchable.clone() else {
        return Ok(Json(QueriesReply { node, logged: None }));
    };
    let turn = context.queues.turn(format!("queries of {}", who.key())).await;
    // Keep the caller's next search waiting until this search ends, even if the caller disconnects.
    let (found, _) =
        spawn_blocking(move || (log.search(&wanted), turn)).await.map_err(ApiError::internal)?;
    let unreadable = |error| ApiError::internal(format!("cannot read the query log: {error}"));
    Ok(Json(QueriesReply { node, logged: Some(found.map_err(unreadable)?) }))
}
