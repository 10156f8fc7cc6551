//! Starts a drill, and projects its effect for the reply. Also notes the drills that other changes abort.

use super::make::change;
use super::{Changes, summaries};
use crate::capacity::projection::with_region_out;
use crate::context::finding::Finding;
use crate::context::{Body, Operator, Result};
use axum::Json;
use gslb_api::{Applied, Basis, ChangeRequest, DrillRequest, DrillStarted, TrafficShares};
use gslb_state::drill::{End, Ended};
use gslb_state::{Command, State};
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::time::timeout;

/// Handles the operation `StartDrill`.
pub(crate) async fn start(
    changes: Arc<Changes>,
    operator: Operator,
    Body(request): Body<DrillRequest>,
) -> Result<Json<DrillStarted>> {
    let start = request.to_start_drill()?;
    let before = changes.context.cluster.served_state();
    let Json(Applied { id, revision, change, stays, harm, notes, .. }) =
        change(&changes, operator, &ChangeRequest::Drill(request)).await?;
    let after = with_region_out(&before, start.effect(&before));
    let projection = timeout(summaries::TIMEOUT, changes.features.capacity.project(after))
        .await
        .ok()
        .and_then(Result::ok);
    let projection =
        projection.unwrap_or_else(|| TrafficShares::new(Basis::Assumed, BTreeMap::new()));
    let (basis, projected) = projection.parts();

    Ok(Json(DrillStarted {
        id: id.unwrap_or(0),
        revision,
        change,
        projected: projected.clone(),
        basis,
        stays,
        harm,
        notes,
    }))
}

/// Returns a note for each drill that a change aborts. The preview of a file lists those drills by itself.
pub(super) fn ended_drill_notes(before: &State, after: &State, command: &Command) -> Vec<Finding> {
    if matches!(command, Command::PutConfig(_)) {
        return Vec::new();
    }

    let mut notes = Vec::new();
    for drill in before.drills.running.keys().filter_map(|id| after.drills.find(*id)) {
        if let Some(Ended { how: End::Aborted, reason, .. }) = &drill.ended {
            let id = drill.id;
            let scope = drill.scope();
            notes.push(Finding::reply(format!(
                "this aborts drill {id}, so traffic returns to {scope}: {reason}"
            )));
        }
    }
    notes
}
