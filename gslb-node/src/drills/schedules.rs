//! Lists the weekly drill schedules.

use crate::context::now_ms;
use crate::context::{Context, Params, Result};
use axum::Json;
use gslb_api::SettingsParams;
use gslb_api::{ScheduleLine, SchedulesReply};
use gslb_state::drill::{Schedule, ScheduleOutcome};
use gslb_state::safety::week::WEEK_MS;
use std::sync::Arc;

/// Handles the operation `ListSchedules`.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(params): Params<SettingsParams>,
) -> Result<Json<SchedulesReply>> {
    let (state, read) = context.read_settings(&params).await?;
    let now_ms = state.calendar_ms(now_ms(&state));
    let schedules =
        state.drills.schedules.iter().map(|(name, schedule)| line(name, schedule, now_ms));
    let (revision, schedules) = (state.revision(), schedules.collect());
    Ok(Json(SchedulesReply { revision, read, now_ms, schedules }))
}

fn line(name: &str, schedule: &Schedule, now_ms: u64) -> ScheduleLine {
    let plan = &schedule.plan;
    let (last_drill, skipped) = match &schedule.last_outcome {
        Some(ScheduleOutcome::Started(id)) => (Some(*id), None),
        Some(ScheduleOutcome::Skipped(reason)) => (None, Some(reason.clone())),
        None => (None, None),
    };
    ScheduleLine {
        name: name.to_owned(),
        at: plan.at.to_string(),
        offset: plan.offset.to_string(),
        windows: plan.windows.iter().map(ToString::to_string).collect(),
        region: plan.region.to_string(),
        pool: plan.pool.as_ref().map(ToString::to_string),
        app: plan.app.clone(),
        for_ms: plan.for_ms,
        ramp_ms: plan.ramp_ms,
        abort_if: plan.abort_if.as_ref().map(ToString::to_string),
        owner: schedule.owner.clone(),
        reason: plan.reason.clone(),
        next_ms: plan.at.last_before(now_ms, plan.offset) + WEEK_MS,
        last_ms: schedule.last_outcome.is_some().then_some(schedule.done_ms),
        last_drill,
        skipped,
    }
}
