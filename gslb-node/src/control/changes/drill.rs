//! Starts a drill, and projects its effect for the reply.

use super::Changes;
use super::make::{proposal, propose};
use super::staying::staying_after;
use crate::capacity::loads::{DEMAND_TIMEOUT, shares_per_mille};
use crate::capacity::projection::{Projection, check_abort_shares, with_region_out};
use crate::context::{Body, Operator, Result};
use axum::Json;
use gslb_api::{ChangeRequest, DrillRequest, DrillStarted};
use gslb_state::State;
use std::sync::Arc;

/// `POST /v1/drills`: starts a drill.
pub(crate) async fn start(
    changes: Arc<Changes>,
    operator: Operator,
    Body(request): Body<DrillRequest>,
) -> Result<Json<DrillStarted>> {
    let start = request.to_start_drill()?;
    let checked = check_abort_shares(&changes.capacity, &start).await?;
    let proposal = proposal(&changes, &ChangeRequest::Drill(request))?;
    let change = proposal.summary();
    let before = changes.context.cluster.state();
    let (revision, id) = propose(&changes, proposal, operator).await?;
    let (id, after) =
        (id.unwrap_or(0), with_region_out(&before, 0, &start.region, start.pool.as_ref()));
    let find_stays = {
        let after = after.clone();
        move || staying_after(&before, &after, Some(&start.region))
    };
    let projection =
        async { if checked.is_some() { checked } else { project(&changes, after).await } };
    let (stays, projection) = tokio::join!(changes.summaries.compute(find_stays), projection);
    let Projection { shares: projected, is_measured: measured } = projection.unwrap_or_default();
    let stays = stays.unwrap_or_default();
    Ok(Json(DrillStarted { id, revision, change, projected, measured, stays }))
}

/// Estimates each region's share of the traffic in a state. Returns `None` if the estimate is not ready in time.
async fn project(changes: &Changes, state: State) -> Option<Projection> {
    let measured = changes
        .capacity
        .recent_demand(DEMAND_TIMEOUT)
        .await
        .filter(|cells| cells.is_representative());
    let uniform = Arc::clone(&changes.capacity.uniform_demand);
    let work = move || {
        let is_measured = measured.is_some();
        let cells = measured.unwrap_or_else(|| uniform.cells(&state));
        Projection { shares: shares_per_mille(&cells, &state), is_measured }
    };
    changes.summaries.compute(work).await
}
