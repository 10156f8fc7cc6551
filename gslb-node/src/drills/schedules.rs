//! Lists the weekly drill schedules, and warns about skipped drills.

use crate::context::{Context, Params, Result, now_ms};
use axum::Json;
use gslb_api::{ReadParams, ScheduleLine, SchedulesReply};
use gslb_state::State as Agreed;
use gslb_state::drill::{Came, Schedule};
use gslb_state::safety::week::WEEK_MS;
use std::sync::Arc;

/// `GET /v1/drill-schedules`: lists the weekly drill schedules.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(ask): Params<ReadParams>,
) -> Result<Json<SchedulesReply>> {
    let (state, read) = context.read(ask.consistency).await?;
    let now_ms = now_ms(&state);
    let schedules = state.drills.schedules.iter().map(|(name, of)| line(name, of, now_ms));
    let (revision, schedules) = (state.revision(), schedules.collect());
    Ok(Json(SchedulesReply { revision, read, now_ms, schedules }))
}

pub(crate) fn skipped_warnings(state: &Agreed) -> Vec<String> {
    let told = state.drills.schedules.iter().filter_map(|(name, of)| match &of.came {
        Some(Came::Skipped(why)) => {
            Some(format!("the last drill of schedule {name} was skipped: {why}"))
        }
        _ => None,
    });
    told.collect()
}

fn line(name: &str, of: &Schedule, now_ms: u64) -> ScheduleLine {
    let plan = &of.plan;
    let (last_drill, skipped) = match &of.came {
        Some(Came::Started(id)) => (Some(*id), None),
        Some(Came::Skipped(why)) => (None, Some(why.clone())),
        None => (None, None),
    };
    ScheduleLine {
        name: name.to_owned(),
        at: plan.at.to_string(),
        offset: plan.offset.to_string(),
        windows: plan.windows.iter().map(ToString::to_string).collect(),
        region: plan.region.to_string(),
        pool: plan.pool.as_ref().map(ToString::to_string),
        for_ms: plan.for_ms,
        ramp_ms: plan.ramp_ms,
        abort_if: plan.abort_if.as_ref().map(ToString::to_string),
        owner: of.owner.clone(),
        reason: plan.reason.clone(),
        next_ms: plan.at.last_before(now_ms, plan.offset) + WEEK_MS,
        last_ms: of.came.is_some().then_some(of.done_ms),
        last_drill,
        skipped,
    }
}
