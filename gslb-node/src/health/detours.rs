//! Describes the clients that broken paths have moved, for `status` and previews.

use crate::context::finding::Finding;
use crate::context::text::{first_and_more, format_list, without_dot};
use gslb_data_path::compile::changed_pools;
use gslb_data_path::outlook::{Detour, DetourEffect, detours};
use gslb_model::EndpointId;
use gslb_state::{Degradation, ServedState, State};

/// Returns the warnings, or with `are_harmless` the notes on paths that move no client to another region.
pub(crate) fn findings(state: &ServedState, are_harmless: bool) -> Vec<Finding> {
    let wanted = detours(state, None)
        .into_iter()
        .filter(|it| (it.effect > DetourEffect::Moved) == are_harmless);
    let finding = |it: Detour<'_>| match it.effect {
        DetourEffect::Stuck | DetourEffect::Moved => {
            Finding::about(it.cause.pool, Some(it.cause.region), describe(state, &it))
        }
        _ => describe(state, &it).into(),
    };
    wanted.map(finding).collect()
}

/// Returns the notes on the broken paths that affect the names of a change.
pub(crate) fn preview_notes(before: &ServedState, after: &ServedState) -> Vec<String> {
    let all = detours(after, changed_pools(before, after).as_ref());
    all.iter()
        .filter(|it| it.effect <= DetourEffect::Moved)
        .map(|it| format!("after this change, {}", describe(after, it)))
        .collect()
}

/// Returns the error of a node that cannot reach an endpoint. An observer has none.
fn error<'s>(state: &'s State, id: &EndpointId) -> Option<&'s str> {
    let mut votes = state.health.votes.get(id)?.values();
    Some(&votes.find(|it| it.degraded == Some(Degradation::Unreachable))?.reason)
}

fn describe(
    state: &State,
    Detour { effect, continent, cause, endpoints, names, instead }: &Detour<'_>,
) -> String {
    let (region, reason) = (cause.region, cause.reason);
    let clients = format!(
        "clients of {} in {}",
        first_and_more(names.iter().map(|it| without_dot(it))),
        continent.name()
    );
    let error = error(state, cause.endpoint).map(|it| format!(": {it}")).unwrap_or_default();
    let problem = format!("which {reason} ({}{error})", first_and_more(endpoints));
    match effect {
        DetourEffect::Stuck if state.has_manual_failback(cause.pool) => format!(
            "{clients} still get {region}, {problem}. Names with manual failback do not switch."
        ),
        DetourEffect::Stuck => format!(
            "{clients} still get {region}, {problem}. Their other endpoints are missing, unreachable, full or not permitted."
        ),
        DetourEffect::Moved => {
            let instead = format_list(&Vec::from_iter(instead), "or", "regions");
            format!("{clients} get {instead} instead of {region}, {problem}. Other clients stay.")
        }
        DetourEffect::MovedWithinRegion => {
            format!("{clients} get other addresses than those in {region}, {problem}")
        }
        DetourEffect::Unused => format!("{clients} cannot fail over to {region}, {problem}"),
    }
}
