//! Builds drill reports.

use super::result::{judge, per_mille};
use crate::context::text::node_name;
use crate::context::{Context, Params, Result, now_ms};
use axum::Json;
use gslb_api::{
    Basis, CountedAnswers, DrillEnd, DrillRefusal, DrillReport, DrillStep, DrillTraffic,
    DrillsReply, SettingsParams, TrafficShares,
};
use gslb_state::State;
use gslb_state::anycast::SiteDrill;
use gslb_state::drill::plan::FULL_SHARE;
use gslb_state::drill::{Drill, Ended, Measurement, Note, Period, Phase, Refusal, TakenStep};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Handles the operation `ListDrills`.
pub(crate) async fn list(
    context: Arc<Context>,
    Params(params): Params<SettingsParams>,
) -> Result<Json<DrillsReply>> {
    let (state, read) = context.read_settings(&params).await?;
    Ok(Json(DrillsReply {
        revision: state.revision(),
        read,
        now_ms: now_ms(&state),
        running: running(&state),
        ended: ended(&state),
    }))
}

pub(crate) fn running(state: &State) -> Vec<DrillReport> {
    let regions = state.drills.running.values().map(|drill| report(state, drill));
    regions.chain(state.site_drills.running.iter().map(site_report)).collect()
}

fn ended(state: &State) -> Vec<DrillReport> {
    let regions = state.drills.ended.iter().map(|drill| report(state, drill));
    let sites = state.site_drills.ended.iter().map(|drill| site_report(drill));
    let mut ended: Vec<DrillReport> = regions.chain(sites).collect();
    ended.sort_by_key(|drill| drill.ended.as_ref().map(|ended| ended.at_ms));
    ended
}

fn report(state: &State, drill: &Drill) -> DrillReport {
    let measured = |period| drill.measurements.get(&period).map(measured_traffic);
    let step = |(position, step): (u32, &TakenStep)| {
        let note = step.note.clone().unwrap_or_default();
        DrillStep {
            kept_per_mille: step.keep,
            at_ms: step.at_ms,
            revision: step.revision,
            served_ms: note.served_ms.iter().map(|(id, ms)| (node_name(state, *id), *ms)).collect(),
            traffic: measured(Period::Step(position)).unwrap_or_else(|| forecast_traffic(&note)),
        }
    };
    let refused = |Refusal { at_ms, actor, change, reason }| DrillRefusal {
        at_ms,
        actor,
        change,
        why: reason,
    };
    DrillReport {
        id: drill.id,
        region: drill.region.to_string(),
        site: None,
        app: drill.app_id().cloned(),
        pool: drill.pool.as_ref().map(ToString::to_string),
        owner: drill.owner.clone(),
        reason: drill.reason.clone(),
        schedule: drill.schedule.clone(),
        phase: drill.phase().to_string(),
        kept_per_mille: drill.keep,
        for_ms: drill.for_ms,
        ramp_ms: drill.ramp_ms,
        abort_if: drill.abort_if.as_ref().map(ToString::to_string),
        started_ms: drill.started_ms,
        started: drill.started,
        next_ms: drill.next_ms(),
        ends_ms: drill.ends_ms(),
        result: Some(judge(drill)),
        before: measured(Period::MinuteBefore),
        steps: (0..).zip(&drill.taken).map(step).collect(),
        refused: drill.refused.iter().cloned().map(refused).collect(),
        refused_more: drill.refused_more,
        ended: drill.ended.as_ref().map(end),
        record: drill.record,
        seal: (drill.phase() == Phase::Ended).then(|| drill.report_hash()),
    }
}

fn measured_traffic(measurement: &Measurement) -> DrillTraffic {
    let answers: BTreeMap<String, u64> =
        measurement.answers.iter().map(|(region, count)| (region.to_string(), *count)).collect();

    let total = measurement.total();
    let mut shares = BTreeMap::new();
    if total > 0 {
        for (region, count) in &answers {
            shares.insert(region.clone(), per_mille(*count as f64 / total as f64));
        }
    }

    let counted = CountedAnswers {
        answers,
        samples: measurement.samples,
        missing: measurement.missing.clone(),
    };
    DrillTraffic { shares: TrafficShares::new(Basis::Measured, shares), counted: Some(counted) }
}

fn forecast_traffic(note: &Note) -> DrillTraffic {
    let shares = note.shares.iter().map(|(region, share)| (region.to_string(), *share));
    DrillTraffic { shares: TrafficShares::new(Basis::Forecast, shares.collect()), counted: None }
}

/// Builds the report of a drill on an anycast site. Such a drill has no steps, and the site gets no traffic while it
/// runs.
fn site_report(drill: &SiteDrill) -> DrillReport {
    let is_over = drill.ended.is_some();
    DrillReport {
        id: drill.id,
        region: String::new(),
        site: Some(drill.site.clone()),
        pool: None,
        owner: drill.owner.clone(),
        reason: drill.reason.clone(),
        schedule: None,
        phase: if is_over { Phase::Ended } else { Phase::Holding }.to_string(),
        kept_per_mille: if is_over { FULL_SHARE } else { 0 },
        for_ms: drill.for_ms,
        ramp_ms: 0,
        abort_if: None,
        started_ms: drill.started_ms,
        started: drill.started,
        next_ms: (!is_over).then(|| drill.ends_ms()),
        ends_ms: (!is_over).then(|| drill.ends_ms()),
        result: None,
        before: None,
        steps: Vec::new(),
        refused: Vec::new(),
        refused_more: 0,
        ended: drill.ended.as_ref().map(end),
        record: drill.record,
        seal: is_over.then(|| drill.report_hash()),
        app: None,
    }
}

fn end(ended: &Ended) -> DrillEnd {
    let Ended { how, reason, at_ms, revision } = ended.clone();
    DrillEnd { how, why: reason, at_ms, revision }
}
