//! Warnings about drills that are running, were aborted or were skipped.

use crate::context::finding::Finding;
use crate::context::text::format_span;
use gslb_api::WarningCode;
use gslb_state::State;
use gslb_state::anycast::SiteDrill;
use gslb_state::drill::{Drill, End, ScheduleOutcome};

/// How long the warning about an aborted drill is shown, in ms.
const ABORT_WARNING_MS: u64 = 3_600_000;

pub(crate) fn findings(state: &State, now_ms: u64) -> Vec<Finding> {
    let drills = &state.drills;
    let of_regions = drills.running.values().map(|drill| running_warning(drill, now_ms));
    let of_sites = state.site_drills.running.iter().map(|drill| site_warning(drill, now_ms));
    let aborted = drills.ended.iter().filter_map(|drill| aborted_warning(state, drill, now_ms));
    let mut findings: Vec<Finding> = of_regions.chain(of_sites).chain(aborted).collect();

    for (name, schedule) in drills.schedules.iter() {
        if let Some(ScheduleOutcome::Skipped(reason)) = &schedule.last_outcome {
            let problem = format!("the last drill of schedule {name} was skipped: {reason}");
            findings
                .push(Finding::warning(WarningCode::DrillSkipped, "skipped", problem).object(name));
        }
    }
    findings
}

fn running_warning(drill: &Drill, now_ms: u64) -> Finding {
    let remaining = drill.ends_ms().unwrap_or(now_ms).saturating_sub(now_ms);
    let remaining = format_span(remaining.div_ceil(1_000));
    let scope = drill.scope();
    let phase = drill.phase();
    let kept = f64::from(drill.keep) / 10.0;
    let Drill { id, owner, reason, .. } = drill;

    let problem = format!(
        "drill {id} is running on {scope}: {phase}, traffic at {kept:.1} %, ends in {remaining} (by {owner}: {reason})"
    );
    Finding::warning(WarningCode::Drill, "running", problem).object(id)
}

fn site_warning(drill: &SiteDrill, now_ms: u64) -> Finding {
    let remaining = format_span(drill.ends_ms().saturating_sub(now_ms).div_ceil(1_000));
    let SiteDrill { id, site, owner, reason, .. } = drill;
    let problem =
        format!("drill {id} is running on site {site}, ends in {remaining} (by {owner}: {reason})");
    Finding::warning(WarningCode::Drill, "running-on-site", problem).object(id)
}

/// Returns a warning if the drill was aborted recently, and is the latest drill of its region.
fn aborted_warning(state: &State, drill: &Drill, now_ms: u64) -> Option<Finding> {
    let end = drill.ended.as_ref().filter(|ended| ended.how == End::Aborted)?;
    let ago_ms = now_ms.saturating_sub(end.at_ms);
    let ended = state.drills.ended.iter().map(|drill| &**drill);
    let mut others = ended.chain(state.drills.running.values());
    let is_superseded = others.any(|other| other.region == drill.region && other.id > drill.id);
    if is_superseded || ago_ms >= ABORT_WARNING_MS {
        return None;
    }

    let (id, scope, reason) = (drill.id, drill.scope(), &end.reason);
    let ago = format_span(ago_ms / 1_000);
    let problem = format!("drill {id} on {scope} was aborted {ago} ago: {reason}");
    let warning = Finding::warning(WarningCode::Drill, "aborted", problem).object(id);
    Some(warning.command("To see its report", format!("gslbctl drill report {id}")))
}
