//! Describes the clients that broken paths have moved, for `status` and previews.

use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_list, without_dot};
use gslb_api::WarningCode;
use gslb_data_path::compile::changed_pools;
use gslb_data_path::outlook::{Detour, DetourEffect, detours};
use gslb_model::EndpointId;
use gslb_state::{DownCause, ServedState, State};

/// Returns the warnings, followed by the notes on paths that move no client to another region.
pub(crate) fn findings(state: &ServedState) -> Vec<Finding> {
    detours(state, None).iter().map(|detour| finding(state, detour)).collect()
}

fn finding(state: &State, detour: &Detour<'_>) -> Finding {
    let code = WarningCode::RegionUnreachable;
    let problem = describe(state, detour);
    let cause = &detour.cause;
    let finding = match detour.effect {
        DetourEffect::Stuck => {
            Finding::warning(code, "stuck", problem).pool(cause.pool).region(cause.region)
        }
        DetourEffect::Moved => {
            Finding::warning(code, "moved", problem).pool(cause.pool).region(cause.region)
        }
        DetourEffect::MovedWithinRegion => Finding::note(code, "moved_within_region", problem),
        DetourEffect::Unused => Finding::note(code, "unused", problem),
    };
    let finding = with_obstacle(finding, state, detour);

    finding.group(format!("{},{:?}", cause.region, cause.reason))
}

/// Returns the notes on the broken paths that affect the names of a change.
pub(crate) fn preview_notes(before: &ServedState, after: &ServedState) -> Vec<Finding> {
    let all = detours(after, changed_pools(before, after).as_ref());
    all.iter()
        .filter(|detour| detour.effect <= DetourEffect::Moved)
        .map(|detour| {
            let problem = format!("after this change, {}", describe(after, detour));
            with_obstacle(Finding::reply(problem), after, detour)
        })
        .collect()
}

/// Adds the reason why stuck clients cannot move.
fn with_obstacle(finding: Finding, state: &State, detour: &Detour<'_>) -> Finding {
    if detour.effect != DetourEffect::Stuck {
        finding
    } else if state.has_manual_failback(detour.cause.pool) {
        finding.advice("Names with manual failback do not switch")
    } else {
        finding.advice("Their other endpoints are missing, unreachable, full or not permitted")
    }
}

/// Returns the error of a node that cannot reach an endpoint. An observer has none.
fn error<'s>(state: &'s State, id: &EndpointId) -> Option<&'s str> {
    let mut votes = state.health.votes.get(id)?.values();
    Some(&votes.find(|vote| vote.degraded == Some(DownCause::Unreachable.into()))?.reason)
}

fn describe(state: &State, detour: &Detour<'_>) -> String {
    let Detour { effect, continent, cause, endpoints, names, instead } = detour;
    let names = first_and_more(names.iter().copied().map(without_dot));
    let clients = format!("clients of {names} in {}", continent.name());
    let error = error(state, cause.endpoint).map(|error| format!(": {error}")).unwrap_or_default();
    let region =
        format!("{}, which {} ({}{error})", cause.region, cause.reason, first_and_more(endpoints));

    match effect {
        DetourEffect::Stuck => format!("{clients} still get {region}"),
        DetourEffect::Moved => {
            let instead = format_list(&Vec::from_iter(instead), "or", "regions");
            format!("{clients} get {instead} instead of {region}. Other clients stay")
        }
        DetourEffect::MovedWithinRegion => {
            format!("{clients} get other addresses than those in {region}")
        }
        DetourEffect::Unused => format!("{clients} cannot fail over to {region}"),
    }
}
