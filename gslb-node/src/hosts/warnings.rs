//! Warnings about endpoints whose host names have no usable addresses.

use super::Lookups;
use super::own_names::own_name_warnings;
use crate::context::finding::Finding;
use gslb_api::WarningCode;
use gslb_model::{DnsName, Endpoint, Target};
use gslb_state::State;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of host names that the reply to a change lists.
const NOTES_MAX: usize = 10;

/// Returns the notes for the reply to a change that produces the state `after`.
pub(crate) fn waiting_notes(after: &State, lookups: &Lookups) -> Vec<Finding> {
    let reason = |name: &DnsName| lookups.failures.get(name).map(|it| it.reason.as_str());
    let mut notes = waiting(after, &reason);
    notes.extend(own_name_warnings(after));

    if !lookups.failures.is_empty() {
        let others = after.config.endpoints().map(|(_, endpoint)| endpoint);
        let others = others.filter(|endpoint| !after.previous_targets.contains_key(&endpoint.id));
        notes.extend(others.filter_map(|endpoint| {
            let (name, failure) = lookups.failure_of(after, endpoint)?;
            let kept = match after.resolves(name) {
                true => "; until the name resolves, the endpoint keeps its addresses",
                false => "",
            };
            let id = &endpoint.id;
            let reason = &failure.reason;
            let problem = format!("{name} of endpoint {id} does not resolve ({reason}){kept}");
            Some(Finding::reply(problem))
        }));
    }
    if let Some(more) = notes.len().checked_sub(NOTES_MAX).filter(|more| *more > 0) {
        notes.truncate(NOTES_MAX);
        let problem = format!("more endpoints with host names that have not resolved: {more}");
        notes.push(Finding::reply(problem));
    }
    notes
}

/// Returns a warning for each endpoint that follows its previous target. `reason` returns why a name does not resolve.
pub(super) fn waiting<'r>(
    state: &State,
    reason: &dyn Fn(&DnsName) -> Option<&'r str>,
) -> Vec<Finding> {
    let mut warnings = Vec::new();
    for (id, previous) in state.previous_targets.iter() {
        let Some((_, endpoint)) = state.config.endpoint(id) else { continue };
        let Some(name) = previous.waits_for.iter().find(|name| !state.resolves(name)) else {
            continue;
        };
        let kept = match previous.target == endpoint.target {
            true => {
                format!("the endpoint is probed at {}", state.followed(endpoint).probe_target())
            }
            false => format!("the endpoint follows {}", previous.target),
        };
        let problem = match reason(name) {
            Some(reason) => format!(
                "{name} of endpoint {id} does not resolve ({reason}); until the name resolves, {kept}"
            ),
            None => format!("until {name} of endpoint {id} has resolved, {kept}"),
        };
        warnings.push(host_warning("waiting", problem).object(id));
    }
    warnings
}

pub(super) fn host_warning(topic: &'static str, problem: String) -> Finding {
    Finding::warning(WarningCode::HostNames, topic, problem)
}

/// Returns the IDs of the endpoints whose answers or probes need the addresses of each external host name.
pub(super) fn endpoints_by_name(state: &State) -> BTreeMap<DnsName, BTreeSet<&str>> {
    let mut found: BTreeMap<DnsName, BTreeSet<&str>> = BTreeMap::new();
    let aliases = |endpoint: &Endpoint| {
        [endpoint.target.clone(), endpoint.probe_target()].into_iter().filter_map(|it| match it {
            Target::Alias(host) => Some(host),
            Target::Address(_) => None,
        })
    };
    for (_, endpoint, host) in state.config.hosts_to_resolve() {
        let hosts = match state.previous_targets.contains_key(&endpoint.id) {
            true => aliases(&state.followed(endpoint)).collect(),
            false => vec![host],
        };
        for name in hosts.iter().flat_map(|host| state.foreign_names_behind(host)) {
            found.entry(name).or_default().insert(endpoint.id.as_str());
        }
    }
    found
}
